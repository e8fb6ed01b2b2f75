"""Creation of a ReplayJob in place of a dry run or a refused replay with the same name, which has written nothing."""

import asyncio
import time
from collections.abc import Mapping
from typing import Any, Final

import typer

from sluice.api.body import status_of
from sluice.api.replay import ReplayPhase
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import AlreadyExistsError, ConflictError, ForbiddenError
from sluice.plan.importing.strimzi_objects import is_owner_mark

_REPLACE_SECONDS: Final = 20.0
"""Timeout for the deletion of the earlier ReplayJob."""
_POLL_SECONDS: Final = 0.2


async def create_or_replace(kube: Kube, body: Mapping[str, Any]) -> None:
    """Create the ReplayJob ``body``. A dry run or a refused replay with its name is deleted, unless a tool tracks it.

    The creation is tried before the deletion, so that a manifest which admission rejects deletes nothing.

    Raises:
        AlreadyExistsError: the name belongs to any other ReplayJob.
    """
    name = body["metadata"]["name"]
    until = time.monotonic() + _REPLACE_SECONDS
    replaced = None
    while True:
        try:
            await kube.create(body)
            break
        except AlreadyExistsError:
            found = await kube.get(body["apiVersion"], body["kind"], body["metadata"]["namespace"], name)
            if found is not None and _name_replaceable(found) is None:
                raise
        if time.monotonic() > until:
            fail(
                f"{name}: not created, because the earlier ReplayJob with this name still exists. Check that the "
                "operator is running and repeat this command, or choose another name"
            )
        if found is not None and await _delete_earlier(kube, found):
            replaced = _name_replaceable(found)
        await asyncio.sleep(_POLL_SECONDS)
    if replaced:
        typer.echo(f"{name}: the earlier {replaced} with this name was replaced", err=True)


def _name_replaceable(found: Mapping[str, Any]) -> str | None:
    """The noun for a ReplayJob that a command may replace; otherwise None."""
    if found["spec"].get("dryRun"):
        return "dry run"
    return "refused replay" if status_of(found).get("phase") == ReplayPhase.REFUSED else None


async def _delete_earlier(kube: Kube, found: Mapping[str, Any]) -> bool:
    """Delete a ReplayJob if it is still exactly as it was read; return whether this call has deleted it."""
    metadata = found["metadata"]
    name = metadata["name"]
    what = _name_replaceable(found)
    if metadata.get("deletionTimestamp"):
        return False
    if (tracker := _find_tracker(metadata)) is not None:
        fail(
            f"ReplayJob {name} already exists as a {what} that another tool manages: choose another name, or change "
            f"the ReplayJob in that tool. The tool would undo a replacement (the ReplayJob has {tracker})"
        )
    place = (found["apiVersion"], found["kind"], metadata["namespace"], name)
    try:
        return await kube.delete(*place, uid=metadata["uid"], resource_version=metadata["resourceVersion"])
    except ConflictError:  # the next attempt examines the object that has the name now
        return False
    except ForbiddenError as error:
        fail(f"ReplayJob {name} already exists as a {what} that you can't delete: choose another name ({error})")


def _find_tracker(metadata: Mapping[str, Any]) -> str | None:
    """The label, annotation or owner by which a GitOps tool or a controller tracks an object, in words; or None."""
    for kind in ("label", "annotation"):
        for mark in metadata.get(f"{kind}s") or ():
            if is_owner_mark(mark):
                return f"the {kind} {mark}"
    for owner in metadata.get("ownerReferences") or ():
        return f"the owner {owner['kind']} {owner['name']}"
    return None
