"""``group rewind`` and ``group redrive``: work out the flags of ``replay create``, try them, and follow the replay.

A dry run comes first, so that a refusal leaves no ReplayJob that somebody has to delete.
"""

from __future__ import annotations

import shlex
from contextlib import suppress
from dataclasses import replace
from typing import Final

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import ConsumerGroup, Key, ReplayJob, cluster_key
from sluice.api.replay import ENDED
from sluice.api.replay_plan import ReplayPlan
from sluice.browse.session import BrowseError
from sluice.browse.user_secret_access import locate_cluster
from sluice.cli.kubernetes import current_namespace, get_resource, with_kubernetes
from sluice.cli.replay.create import ReplayFlags, replay_manifest, run_create
from sluice.cli.replay.plan_output import describe_after_phase, list_plan_warnings, print_plan
from sluice.cli.replay.prompts import asks_about_skips, plan_dry_run, print_warnings
from sluice.cli.replay.watch import is_finished_dry_run, run_watch
from sluice.cli.usage_errors_and_suggestions import (
    describe_bad_name,
    fail,
    is_interactive,
    list_place_flags,
    print_failure,
    suggest_name,
)
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.group.start_positions import group_id
from sluice.plan.replay.planning.duplicate_warnings import find_repeats
from sluice.plan.replay.planning.redrive import warn_of_other_targets
from sluice.plan.replay.planning.redrive_start_offsets import list_unsent_warnings, name_takers
from sluice.plan.text import format_count

_WAIT_FIELD: Final = "waitForInactiveSeconds"
_FLAGS: Final = {
    _WAIT_FIELD: "--wait DURATION",
    "AcceptReordering": "--accept-reordering",
    "allowRepeatsIn": "--allow-repeats-in TOPIC",
    "rewind.onExpired": "--skip-expired",
}
"""Fields that the operator's refusals name, and the flags that set them."""


@with_kubernetes
async def fill_in_rewind(kube: Kube, name: str, request: ReplayFlags, namespace: str) -> ReplayFlags:
    """Add the group's id, its cluster and a name to the flags of a Rewind. The group needs no object."""
    try:
        named = await locate_cluster(kube, namespace, request.cluster) if request.cluster else None
        if group := await _find_group(kube, namespace, name, named):
            name, named = group_id(group), cluster_key(group.spec.cluster_ref, namespace)
        cluster = named or await locate_cluster(kube, namespace, None)
    except BrowseError as error:
        fail(str(error))
    return replace(_place_job(request, name, "rewind", cluster, namespace), rewind=name)


@with_kubernetes
async def fill_in_redrive(kube: Kube, name: str, request: ReplayFlags, namespace: str) -> tuple[ReplayFlags, str]:
    """Add what the ConsumerGroup knows to the flags of a Redrive; also return the topic with the dead letters."""
    group = await _find_group(kube, namespace, name, None) or await get_resource(kube, "ConsumerGroup", namespace, name)
    letters, form = group.spec.dead_letters, group.spec.dead_letter_format
    if letters is None or form is None:
        fail(
            f"{group.key} has no spec.deadLetters{'' if letters is None else '.format'}: set it there, or use kubectl"
            " sluice replay create with --redrive FORMAT and --source TOPIC"
        )
    request = _place_job(request, group.name, "redrive", cluster_key(group.spec.cluster_ref, namespace), namespace)
    topics = request.topics or tuple(group.spec.topics)
    return replace(request, dead_letters_of=group.name, redrive=str(form), topics=topics), letters.topic


async def _find_group(kube: Kube, namespace: str, name: str, cluster: Key | None) -> ConsumerGroup | None:
    """The ConsumerGroup with this name, or else with this group id; None if the namespace has none on the cluster."""
    if (
        cluster is None
        and not describe_bad_name("", name)
        and await kube.get(API_VERSION, "ConsumerGroup", namespace, name)
    ):
        return await get_resource(kube, "ConsumerGroup", namespace, name)
    found: list[ConsumerGroup] = []
    with suppress(ForbiddenError):  # then the name is taken for the group's id
        found = [
            await get_resource(kube, "ConsumerGroup", namespace, body["metadata"]["name"])
            for body in await kube.list(API_VERSION, "ConsumerGroup", namespace)
            if name in (body["metadata"]["name"], body["spec"].get("groupId"))
        ]
    found = [group for group in found if cluster in (None, cluster_key(group.spec.cluster_ref, namespace))]
    found = [group for group in found if group.name == name] or found
    if len(found) > 1:
        fail(
            f"several ConsumerGroups refer to group {name} ({', '.join(group.name for group in found)}): specify one"
            " of them by name"
        )
    return found[0] if found else None


def _place_job(request: ReplayFlags, group: str, verb: str, cluster: Key, namespace: str) -> ReplayFlags:
    name = request.name or suggest_name(f"{group[:35]}-{verb}-{request.now:%Y%m%d-%H%M%S}")
    if refusal := describe_bad_name("ReplayJob", name):
        fail(refusal)
    return replace(request, name=name, cluster=f"{cluster.namespace}/{cluster.name}".removeprefix(f"{namespace}/"))


def run_group_replay(
    request: ReplayFlags,
    output: str | None,
    namespace: str | None,
    context: str | None,
    *,
    yes: bool,
    dead_letter_topic: str | None = None,
) -> int:
    """Print the manifest or the plan, or create the ReplayJob and follow it to its end; return the exit code."""
    if output is not None:
        return run_create(request, output, namespace, context)
    namespace = namespace or current_namespace(context)
    where = shlex.join(list_place_flags(namespace, context))
    trial = _try_replay(request, namespace, context)
    if (why := _find_refusal(request, trial)) is not None:
        flags = [flag for field, flag in _FLAGS.items() if field in why]
        return print_failure(
            f"nothing was changed: {why}" + "".join(f". With this command, use {flag}" for flag in flags)
        )
    if not is_finished_dry_run(trial):
        typer.echo(f"there is no plan yet: {describe_after_phase(trial)}", err=True)
    if dead_letter_topic is not None and (plan := trial.status.plan) is not None:
        if not plan.offsets:
            typer.echo(
                ": ".join(filter(None, (f"no dead letters are waiting in {dead_letter_topic}", name_takers(plan))))
            )
            print_warnings(list_unsent_warnings(plan))
            return 0
        waiting = format_count(plan.offsets, "dead letter", "are")
        typer.echo(f"up to {waiting} waiting in {dead_letter_topic}. To inspect them first, run:", err=True)
        for part in _list_tail_flags(plan):
            look = f"kubectl sluice topic tail {dead_letter_topic} {part} --cluster {request.cluster} {where}"
            typer.echo(f"  {look}", err=True)
    if request.dry_run:
        return print_plan(trial) if is_finished_dry_run(trial) else 1
    if dead_letter_topic is not None:
        repeats = find_repeats(trial.status.plan) if trial.status.plan else []
        warnings = list_plan_warnings(trial) + warn_of_other_targets(trial.spec)
        print_warnings(warning for warning in dict.fromkeys(warnings) if warning not in repeats)
    elif yes or not asks_about_skips(trial):  # that question includes the warnings
        print_warnings(list_plan_warnings(trial))
    if dead_letter_topic and not yes and is_interactive() and not typer.confirm("Send them back?", err=True):
        return 1
    if code := run_create(request, None, namespace, context, yes=yes, has_warned=True):
        return code
    try:
        return run_watch(request.name, namespace, context)
    except KeyboardInterrupt:
        typer.echo(
            f"{request.name} is still running. To stop it, run: kubectl sluice replay cancel {request.name} {where}",
            err=True,
        )
        raise


@with_kubernetes
async def _try_replay(kube: Kube, request: ReplayFlags, namespace: str) -> ReplayJob:
    try:
        body = replay_manifest(request)
    except ValueError as error:
        fail(str(error))
    body["metadata"]["namespace"] = namespace
    trial = await plan_dry_run(kube, body, whole=True)
    if request.redrive and trial.status.phase in ENDED and "AcceptReordering" in describe_after_phase(trial):
        lenient = await plan_dry_run(kube, body)
        if lenient.status.plan is not None and not lenient.status.plan.offsets:
            return lenient  # nothing waits, so nothing could be reordered
    return trial


def _find_refusal(request: ReplayFlags, trial: ReplayJob) -> str | None:
    """The reason that the operator would refuse the replay, by its dry run. That only warns of a group's members."""
    if trial.status.phase in ENDED:
        return describe_after_phase(trial).partition(". To try again, delete this ReplayJob")[0]
    if trial.status.rewind is None or request.wait_seconds or request.dry_run:
        return None
    return next((warning for warning in trial.status.rewind.warnings if _WAIT_FIELD in warning), None)


def _list_tail_flags(plan: ReplayPlan) -> list[str]:
    """Flags of the ``topic tail`` commands that together show exactly the plan's records: one for each first offset."""
    by_start: dict[int, str] = {}
    for part in plan.partitions:
        if part.end > part.start:
            by_start[part.start] = f"{by_start.get(part.start, '')}-p {part.partition} "
    return [f"{partitions}--from offset:{start}" for start, partitions in by_start.items()]
