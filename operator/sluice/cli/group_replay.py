"""The steps that the commands on a group share: find the group, try a ReplayJob, create it, and follow it.

A dry run comes first, so that a refusal leaves no ReplayJob that somebody has to delete.
"""

import shlex
from dataclasses import replace
from typing import Any

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import ConsumerGroup, Key, ReplayJob, cluster_key
from sluice.api.replay import ENDED
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.replay.create import ReplayFlags, replay_manifest, run_create
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.replay.plan_output import describe_after_phase, print_plan
from sluice.cli.replay.prompts import plan_dry_run
from sluice.cli.replay.watch import is_finished_dry_run, run_watch
from sluice.cli.usage_errors_and_suggestions import (
    describe_bad_name,
    fail,
    list_place_flags,
    print_failure,
    suggest_name,
)
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError


async def find_group(kube: Kube, namespace: str, name: str, cluster: Key | None) -> ConsumerGroup | None:
    """The ConsumerGroup with this name, or else with this group id; None if the namespace has none on the cluster."""
    kind = "ConsumerGroup"
    can_be_object_name = not describe_bad_name("", name)
    if cluster is None and can_be_object_name and await kube.get(API_VERSION, kind, namespace, name):
        return await get_resource(kube, kind, namespace, name)
    found = await _list_groups_called(kube, namespace, name)
    if cluster is not None:
        found = [group for group in found if cluster_key(group.spec.cluster_ref, namespace) == cluster]
    for group in found:
        if group.name == name:
            return group
    if len(found) > 1:
        fail(
            f"several ConsumerGroups refer to group {name} ({', '.join(group.name for group in found)}): specify one"
            " of them by name"
        )
    return found[0] if found else None


async def _list_groups_called(kube: Kube, namespace: str, name: str) -> list[ConsumerGroup]:
    """The namespace's ConsumerGroups that have this name or this group id."""
    try:
        bodies = await kube.list(API_VERSION, "ConsumerGroup", namespace)
        return [
            await get_resource(kube, "ConsumerGroup", namespace, body["metadata"]["name"])
            for body in bodies
            if name in (body["metadata"]["name"], body["spec"].get("groupId"))
        ]
    except ForbiddenError:  # then the name is taken for the group's id
        return []


def place_job(request: ReplayFlags, group: str, verb: str, cluster: Key, namespace: str) -> ReplayFlags:
    """Add a name for the ReplayJob and its cluster to the flags."""
    name = request.name or suggest_name(f"{group[:35]}-{verb}-{request.now:%Y%m%d-%H%M%S}")
    if refusal := describe_bad_name("ReplayJob", name):
        fail(refusal)
    return replace(request, name=name, cluster=f"{cluster.namespace}/{cluster.name}".removeprefix(f"{namespace}/"))


@with_kubernetes
async def try_replay(kube: Kube, request: ReplayFlags, namespace: str) -> ReplayJob:
    """Let the operator plan the replay as a dry run, and return that dry run."""
    return await plan_dry_run(kube, make_trial_manifest(request, namespace))


def make_trial_manifest(request: ReplayFlags, namespace: str) -> dict[str, Any]:
    """The manifest of the ReplayJob that a dry run stands for. Flags that don't fit together end the command."""
    try:
        body = replay_manifest(request)
    except ValueError as error:
        fail(str(error))
    body["metadata"]["namespace"] = namespace
    return body


def find_refusal(trial: ReplayJob) -> str | None:
    """The reason that the operator refused a dry run, or None."""
    if trial.status.phase not in ENDED:
        return None
    return describe_after_phase(trial)


def print_refusal(why: str) -> int:
    """Print a refusal with the flags that would avoid it; return the exit code."""
    return print_failure(f"nothing was changed: {add_flag_names(why)}")


def note_missing_plan(trial: ReplayJob) -> None:
    """Say why a dry run has no plan, if it has none."""
    if not is_finished_dry_run(trial):
        typer.echo(f"there is no plan yet: {describe_after_phase(trial)}", err=True)


def print_trial(trial: ReplayJob) -> int:
    """Print the plan of a dry run; return the exit code."""
    return print_plan(trial) if is_finished_dry_run(trial) else 1


def create_and_follow(request: ReplayFlags, namespace: str, context: str | None, *, yes: bool) -> int:
    """Create the ReplayJob, whose warnings were already printed, and follow it to its end; return the exit code."""
    if code := run_create(request, None, namespace, context, yes=yes, has_warned=True):
        return code
    return follow_replay(request.name, namespace, context)


def follow_replay(name: str, namespace: str, context: str | None) -> int:
    """Follow a ReplayJob that was just created to its end; return the exit code."""
    try:
        return run_watch(name, namespace, context)
    except KeyboardInterrupt:
        where = shlex.join(list_place_flags(namespace, context))
        typer.echo(
            f"{name} is still running. To stop it, run: kubectl sluice replay cancel {name} {where}",
            err=True,
        )
        raise
