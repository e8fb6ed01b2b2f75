"""``group redrive``: derives the flags of ``replay create``, makes a dry run, and then follows the Redrive."""

import shlex
from collections.abc import Mapping
from functools import partial
from typing import Final

import typer

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import ReplayPlan
from sluice.cli.group_replay import (
    create_and_follow,
    find_group,
    find_refusal,
    make_trial_manifest,
    note_missing_plan,
    place_job,
    print_refusal,
    print_trial,
)
from sluice.cli.kubernetes import current_namespace, get_resource, with_kubernetes
from sluice.cli.redrive_trial import add_dead_letters, describe_none_waiting, try_redrive
from sluice.cli.replay.create import ReplayFlags, run_create
from sluice.cli.replay.plan_output import list_plan_warnings, print_plan
from sluice.cli.replay.prompts import plan_dry_run, print_warnings
from sluice.cli.usage_errors_and_suggestions import (
    fail,
    is_interactive,
    list_place_flags,
)
from sluice.kube.client import Kube
from sluice.plan.offset_ranges import OffsetRanges, RangesByPartition
from sluice.plan.replay.planning.gaps import count_with_gaps, list_planned_offsets
from sluice.plan.replay.planning.redrive_start_offsets import list_unsent_warnings
from sluice.plan.text import format_count

_MOST_COMMANDS: Final = 8
"""Above this number of commands, a plan with gaps is shown by one command for each partition."""


@with_kubernetes
async def fill_in_redrive(kube: Kube, name: str, request: ReplayFlags, namespace: str) -> tuple[ReplayFlags, str]:
    """Add what the ConsumerGroup knows to the flags of a Redrive; also return the topic with the dead letters."""
    group = await find_group(kube, namespace, name, None) or await get_resource(kube, "ConsumerGroup", namespace, name)
    try:
        request, topic = add_dead_letters(request, group)
    except ValueError as error:
        fail(str(error))
    return place_job(request, group.name, "redrive", cluster_key(group.spec.cluster_ref, namespace), namespace), topic


def run_redrive(
    request: ReplayFlags, topic: str, output: str | None, namespace: str | None, context: str | None, *, yes: bool
) -> int:
    """Print the manifest or the plan, or send back the dead letters in ``topic``; return the exit code."""
    if output is not None:
        return run_create(request, output, namespace, context)
    namespace = namespace or current_namespace(context)
    trial = _try_redrive(request, namespace, context)
    if (why := find_refusal(trial)) is not None:
        if request.dry_run and trial.status.plan is not None:
            print_plan(trial)
        return print_refusal(why)
    note_missing_plan(trial)
    if (plan := trial.status.plan) is not None:
        if not plan.offsets:
            typer.echo(describe_none_waiting(plan, topic))
            print_warnings(list_unsent_warnings(plan))
            return 0
        where = shlex.join(list_place_flags(namespace, context))
        print_tail_commands(plan, topic, f"--cluster {request.cluster} {where}")
    if request.dry_run:
        return print_trial(trial)
    print_warnings(list_plan_warnings(trial))
    if not yes and is_interactive() and not typer.confirm("Send them back?", err=True):
        return 1
    return create_and_follow(request, namespace, context, yes=yes)


@with_kubernetes
async def _try_redrive(kube: Kube, request: ReplayFlags, namespace: str) -> ReplayJob:
    return await try_redrive(make_trial_manifest(request, namespace), partial(plan_dry_run, kube))


def print_tail_commands(plan: ReplayPlan, topic: str, place_flags: str, *, is_part: bool = False) -> None:
    """Print how many dead letters a plan has, and the commands that show them. ``is_part``: more may be waiting."""
    waiting = format_count(plan.offsets, "dead letter", "are")
    where = f"this range of {topic}" if is_part else topic
    typer.echo(f"up to {waiting} waiting in {where}. To inspect them first, run:", err=True)
    # A range that reaches the topic's end needs no --to, so that one command can cover many partitions.
    open_ends = {} if is_part else {part.partition: part.end for part in plan.partitions}
    flags = _list_tail_flags(list_planned_offsets(plan), open_ends)
    is_scattered = len(flags) > _MOST_COMMANDS and bool(plan.gaps)
    if is_scattered:
        spans = {part.partition: OffsetRanges.between(part.start, part.end) for part in plan.partitions}
        flags = _list_tail_flags(spans, open_ends)
    for part in flags:
        typer.echo(f"  kubectl sluice topic tail {topic} {part} {place_flags}", err=True)
    if is_scattered:
        others = format_count(count_with_gaps(plan) - plan.offsets, "record")
        typer.echo(f"The output also includes up to {others} between them that the plan leaves out.", err=True)


def _list_tail_flags(offsets: RangesByPartition, open_ends: Mapping[int, int]) -> list[str]:
    """Flags of the ``topic tail`` commands that together show exactly these offsets: one for each range."""
    partitions_by_range: dict[str, list[str]] = {}
    for number, ranges in offsets.items():
        for start, end in ranges:
            to_flag = "" if end == open_ends.get(number) else f" --to offset:{end}"
            partitions_by_range.setdefault(f"--from offset:{start}{to_flag}", []).append(f"-p {number}")
    return [" ".join([*partitions, bounds]) for bounds, partitions in partitions_by_range.items()]
