"""Creation of a ReplayJob in place of a dry run with the same name, so that a preview needs no cleanup."""

import asyncio
import time
from collections.abc import Mapping
from typing import Any, Final

import typer

from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import AlreadyExistsError, ConflictError, ForbiddenError
from sluice.plan.importing.strimzi_objects import is_owner_mark

_REPLACE_SECONDS: Final = 20.0
"""Timeout for the dry run's deletion."""
_POLL_SECONDS: Final = 0.2


async def create_replacing_dry_run(kube: Kube, body: Mapping[str, Any]) -> None:
    """Create the ReplayJob ``body``. A dry run with its name is deleted first, unless a tool tracks that dry run.

    The creation is tried before the deletion, so that a manifest which admission rejects leaves the dry run in place.

    Raises:
        AlreadyExistsError: the name belongs to a ReplayJob that isn't a dry run.
    """
    name = body["metadata"]["name"]
    until = time.monotonic() + _REPLACE_SECONDS
    has_deleted = False
    while True:
        try:
            await kube.create(body)
            break
        except AlreadyExistsError:
            found = await kube.get(body["apiVersion"], body["kind"], body["metadata"]["namespace"], name)
            if found is not None and not found["spec"].get("dryRun"):
                raise
        if time.monotonic() > until:
            fail(
                f"{name}: not created, because the dry run with this name still exists. Check that the operator is "
                "running and repeat this command, or choose another name"
            )
        if found is not None:
            has_deleted |= await _delete_dry_run(kube, found)
        await asyncio.sleep(_POLL_SECONDS)
    if has_deleted:
        typer.echo(f"{name}: the earlier dry run with this name was replaced", err=True)


async def _delete_dry_run(kube: Kube, found: Mapping[str, Any]) -> bool:
    """Delete a dry run if it is still exactly as it was read; return whether this call has deleted it."""
    metadata = found["metadata"]
    name = metadata["name"]
    if metadata.get("deletionTimestamp"):
        return False
    if (tracker := _find_tracker(metadata)) is not None:
        fail(
            f"ReplayJob {name} already exists as a dry run that another tool manages: choose another name, or change "
            f"the ReplayJob in that tool. The tool would undo a replacement (the ReplayJob has {tracker})"
        )
    place = (found["apiVersion"], found["kind"], metadata["namespace"], name)
    try:
        return await kube.delete(*place, uid=metadata["uid"], resource_version=metadata["resourceVersion"])
    except ConflictError:  # the next attempt examines the object that has the name now
        return False
    except ForbiddenError as error:
        fail(f"ReplayJob {name} already exists as a dry run that you can't delete: choose another name ({error})")


def _find_tracker(metadata: Mapping[str, Any]) -> str | None:
    """The label, annotation or owner by which a GitOps tool or a controller tracks an object, in words; or None."""
    for kind in ("label", "annotation"):
        for mark in metadata.get(f"{kind}s") or ():
            if is_owner_mark(mark):
                return f"the {kind} {mark}"
    for owner in metadata.get("ownerReferences") or ():
        return f"the owner {owner['kind']} {owner['name']}"
    return None
