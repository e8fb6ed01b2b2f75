"""``sluice group show``: the operator measures a ConsumerGroup's lag on request, so that a kubeconfig is enough.

A group without an object is looked up in Kafka, with a User's credentials.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

import typer

from sluice.api.base import API_VERSION, ConditionType
from sluice.api.group import ConsumerGroupStatus
from sluice.api.group_dead_letters import DeadLettersReport
from sluice.api.group_lag import REPORT_ANNOTATION, LagReport, MembershipStatus
from sluice.api.objects import ConsumerGroup, Key, cluster_key, parse
from sluice.api.reasons import Reason
from sluice.browse.listings import describe_group
from sluice.browse.session import BrowseError
from sluice.cli.browse.listing_session import ListingTarget, run_listing
from sluice.cli.browse.live import keep_live
from sluice.cli.browse.options import AccessFlags
from sluice.cli.kubectl_flags import describe_bad_name, fail
from sluice.cli.kubernetes import annotate_resource, get_resource, with_kubernetes
from sluice.cli.printing import format_duration, format_fields, format_line, format_output, format_rows, join_sections
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.browse.group_views import GroupDetails
from sluice.plan.browse.safe_text import escape_controls
from sluice.plan.group.error_budget import compute_budget, describe_budget, update_breaches
from sluice.plan.group.lag import condition_of, unknown_since
from sluice.plan.group.start_positions import group_id
from sluice.plan.text import format_count

WATCH_SECONDS: Final = 5.0
"""Pause between the measurements of ``-w``, each of which the operator writes to the object."""
ANSWER_SECONDS: Final = 30.0
_MISSING: Final = "the lag of each partition is missing"
_POLL_SECONDS: Final = 0.2
_RECOVERY_SECONDS: Final = 1.0
"""Time to wait for a report although Ready says that the cluster is down: it may have recovered since."""
_NO_CLUSTER: Final = (
    Reason.CLUSTER_NOT_FOUND,
    Reason.CLUSTER_NOT_READY,
    Reason.CLUSTER_REFUSES_NAMESPACE,
    Reason.KAFKA_UNREACHABLE,
)


def run_show(name: str, flags: AccessFlags, output: str | None = None, *, watch: bool = False) -> int:
    """Print a consumer group's lag and members; return exit code 1 if the operator couldn't measure the lag."""
    if flags.config is None or flags.cluster is not None:
        shown = _show_object(name, flags, output, watch, flags.namespace, flags.context)
        if isinstance(shown, int):
            return shown
        name, flags = shown

    async def read(target: ListingTarget) -> GroupDetails:
        if target.session is None:
            raise BrowseError(
                f"you can see no ConsumerGroup {target.namespace}/{name}, and Kafka can't be asked. Name another"
                " namespace with -n, or have kubectl sluice import CLUSTER write an object for the group"
            )
        return await describe_group(target.session, name)

    return run_listing(flags, None, read, _format_details, output, watch=watch)


@with_kubernetes
async def _show_object(
    kube: Kube, name: str, flags: AccessFlags, output: str | None, watch: bool, namespace: str
) -> int | tuple[str, AccessFlags]:
    """Show a ConsumerGroup, and return the exit code. If Kafka has to be asked, return the group's id and flags."""
    group = await _find_group(kube, namespace, name)
    if group is None:
        return name, flags
    cluster = cluster_key(group.spec.cluster_ref, namespace)
    place = f"{cluster.namespace}/{cluster.name}"
    if flags.cluster not in (None, cluster.name, place):
        return name, flags
    if flags.user is not None or flags.config is not None:
        return group_id(group), replace(flags, cluster=place)

    async def render() -> str:
        measured, missing = await request_report(kube, await _read_group(kube, group.key))
        lack = "" if missing is None or output else format_line("", f"{_MISSING}: {missing}")
        return join_sections(_format_group(measured, output, measured=missing is None), lack)

    try:
        if watch:
            await keep_live(render, output=output, seconds=WATCH_SECONDS)
        measured, missing = await request_report(kube, group)
    except BrowseError as error:
        fail(str(error))
    print(_format_group(measured, output, measured=missing is None))
    if missing:
        typer.echo(f"{_MISSING}: {missing}", err=True)
    return 1 if missing else 0


async def _find_group(kube: Kube, namespace: str, name: str) -> ConsumerGroup | None:
    """The namespace's ConsumerGroup with this name, or else with this group id."""
    with suppress(ForbiddenError):  # then only Kafka can tell
        if describe_bad_name("ConsumerGroup", name) or not await kube.get(
            API_VERSION, "ConsumerGroup", namespace, name
        ):
            bodies = await kube.list(API_VERSION, "ConsumerGroup", namespace)
            owner = next((body["metadata"]["name"] for body in bodies if body["spec"].get("groupId") == name), None)
            if owner is None:
                return None
            typer.echo(f"{escape_controls(name)} is the groupId of ConsumerGroup {owner}", err=True)
            name = owner
        return await get_resource(kube, "ConsumerGroup", namespace, name)
    return None


async def _read_group(kube: Kube, key: Key) -> ConsumerGroup:
    if (body := await kube.get(API_VERSION, *key)) is None:
        raise BrowseError(f"{key} has been deleted")
    return parse(body, to_act=False, to_stop=True)


def _format_group(group: ConsumerGroup, output: str | None, *, measured: bool) -> str:
    status = group.status if measured else group.status.model_copy(update={"lag_report": None})
    if output is not None:
        return format_output(status.manifest(), output)
    lines = group_summary_lines(group, status.lag_report, datetime.now(UTC))
    return join_sections("\n".join(format_line(line[:15], line[15:]) for line in lines), *_format_tables(status))


def _format_details(group: GroupDetails) -> str:
    fields = [("Group", group.group_id + _describe_members(group.membership)), ("Lag", _describe_lag(group.lag_report))]
    status = ConsumerGroupStatus(membership=group.membership, lag_report=group.lag_report)
    return join_sections(format_fields(fields), *_format_tables(status, with_stuck=False))


async def request_report(
    kube: Kube, group: ConsumerGroup, seconds: float = ANSWER_SECONDS
) -> tuple[ConsumerGroup, str | None]:
    """Ask the operator to measure the lag; return the ConsumerGroup, and the reason if it has no new report.

    Raises:
        BrowseError: the ConsumerGroup was deleted meanwhile.
    """
    if group.paused:
        return group, "the ConsumerGroup is paused"
    try:
        await annotate_resource(kube, group, {REPORT_ANNOTATION: secrets.token_hex(4)})
    except ForbiddenError:
        return group, (
            "you need the right to patch the ConsumerGroup, because this command asks the operator by an annotation."
            " kubectl sluice group list asks Kafka instead, and so does group show with --user"
        )
    try:
        return await _await_report(kube, group, seconds)
    finally:
        patch = {"metadata": {"annotations": {REPORT_ANNOTATION: None}}}
        with suppress(NotFoundError):  # the annotation has gone with the object
            await kube.patch(API_VERSION, *group.key, patch)


async def _await_report(kube: Kube, before: ConsumerGroup, seconds: float) -> tuple[ConsumerGroup, str | None]:
    began = time.monotonic()
    while True:
        group = await _read_group(kube, before.key)
        if group.status.lag_report not in (None, before.status.lag_report):
            return group, None
        waited = time.monotonic() - began
        if waited >= _RECOVERY_SECONDS and (cause := _explain_no_cluster(group)) is not None:
            return group, cause
        if waited > seconds:
            return group, (
                f"the operator didn't answer within {seconds:g} s. The condition Ready says whether it can read"
                " the group; if it can, the operator may not be running, or be an earlier release"
            )
        if REPORT_ANNOTATION not in group.annotations:  # another user's ``group show`` has removed it
            await annotate_resource(kube, group, {REPORT_ANNOTATION: secrets.token_hex(4)})
        await asyncio.sleep(_POLL_SECONDS)


def _explain_no_cluster(group: ConsumerGroup) -> str | None:
    """The reason that the operator can't reach the group's cluster, if it has reported one for the present spec."""
    ready = condition_of(group, ConditionType.READY)
    if ready is None or ready.reason not in _NO_CLUSTER or ready.observed_generation not in (None, group.generation):
        return None
    return escape_controls(ready.message or ready.reason)


def group_summary_lines(group: ConsumerGroup, report: LagReport | None, now: datetime) -> Iterator[str]:
    """The summary of ``group show``: state, lag, objective, error budget and dead letters."""
    yield f"Group:         {group_id(group)}{_describe_members(group.status.membership)}"
    if report is not None:
        yield f"Lag:           {_describe_lag(report)}"
    objective = group.spec.lag_objective
    if objective is not None:
        limits = {"maxRecords": objective.max_records, "maxSeconds": objective.max_seconds}
        text = ", ".join(f"{name} {limit:,}" for name, limit in limits.items() if limit is not None)
        yield f"Objective:     {text or 'none'}"
    if objective and objective.target_percent and condition_of(group, ConditionType.WITHIN_ERROR_BUDGET):
        breaches = group.status.breaches
        if (since := unknown_since(group)) is not None:
            breaches = update_breaches(breaches, None, now, unknown_since=since)
        budget = compute_budget(breaches, objective.target_percent, now)
        rates = ", ".join(f"{rate:.1f} ({window})" for window, rate in budget.rates.items())
        yield f"Error budget:  {max(budget.left, 0):.1%} of {describe_budget(objective.target_percent)} is left"
        yield f"Burn rate:     {rates}"
    yield from dead_letter_lines(group, measured=report is not None)


def _format_tables(status: ConsumerGroupStatus, *, with_stuck: bool = True) -> Iterator[str]:
    """The tables of ``group show``: conditions, partitions and members. Only the operator finds stuck partitions."""
    conditions = ((entry.type, entry.status, entry.message or entry.reason) for entry in status.conditions)
    yield format_rows(("CONDITION", "STATUS", "MESSAGE"), conditions)
    if (report := status.lag_report) is not None:
        stuck = {
            (part.topic, part.partition): format_duration(int((report.time - part.since).total_seconds()))
            for part in status.stuck
        }
        yield format_rows(
            ("PARTITION", "COMMITTED", "END", "RECORDS", "AGE", "MEMBER", "STUCK" if with_stuck else ""),
            (
                (
                    f"{part.topic}-{part.partition}",
                    "none" if part.committed is None else part.committed,
                    part.end,
                    part.records,
                    None if part.seconds is None else format_duration(part.seconds),
                    "none" if part.client_id is None else part.client_id,
                    stuck.get((part.topic, part.partition), ""),
                )
                for part in report.partitions
            ),
        )
    members = (
        (peer.client_id, peer.host, peer.instance_id or "", "; ".join(map(": ".join, peer.partitions.items())))
        for peer in (status.membership.members if status.membership else ())
    )
    yield format_rows(("MEMBER", "HOST", "INSTANCE", "PARTITIONS"), members)


def _describe_members(membership: MembershipStatus | None) -> str:
    if membership is None:
        return ""
    members = "" if membership.count is None else f", {format_count(membership.count, 'member')}"
    listed = f" ({len(membership.members)} are listed)" if len(membership.members) < (membership.count or 0) else ""
    return f": {membership.state}{members}{listed}, protocol {membership.protocol}"


def _describe_lag(report: LagReport) -> str:
    known = [part.records for part in report.partitions if part.records is not None]
    unknown, partitions = len(report.partitions) - len(known), format_count(report.count, "partition")
    if report.records is not None:
        text = f"{format_count(report.records, 'record')} in {partitions}"
    elif len(report.partitions) < report.count:
        text = f"unknown in at least {max(unknown, 1):,} of {partitions}"
    elif known:
        text = f"unknown in {unknown:,} of {partitions}, and {format_count(sum(known), 'record')} in the rest"
    else:
        text = f"unknown in {partitions}"
    if len(report.partitions) < report.count:
        text += f" (the {len(report.partitions)} furthest behind are listed)"
    oldest = max(report.partitions, key=lambda part: part.seconds or 0, default=None)
    if oldest is not None and oldest.seconds:
        text += f"; the next record in {oldest.topic}-{oldest.partition} is {format_duration(oldest.seconds)} old"
    return text


def find_letters_report(group: ConsumerGroup) -> DeadLettersReport | None:
    """The numbers of a group's dead letters, if the operator has measured them together with its lag."""
    lag, letters = group.status.lag_report, group.status.dead_letters
    return letters.report if lag and letters and letters.report and letters.report.request == lag.request else None


def dead_letter_lines(group: ConsumerGroup, *, measured: bool) -> Iterator[str]:
    """The lines on a group's dead letters: number, age and reasons. ``measured``: the status has a fresh report."""
    letters, status = group.spec.dead_letters, group.status.dead_letters
    if letters is None:
        return
    report = find_letters_report(group) if measured else None
    if report is None:
        oldest = f"; the oldest is from {status.oldest}" if status is not None and status.oldest else ""
        yield f"Dead letters:  an unknown number in {letters.topic}{oldest}"
    else:
        text = f"{format_count(report.records, 'record', 'are')} waiting in {letters.topic}"
        text += f", {report.last_hour:,} of them from the last hour" if report.records else ""
        text += f"; the oldest is {format_duration(report.seconds)} old" if report.seconds else ""
        yield f"Dead letters:  {text}"
    for number, reason in enumerate((status and status.reasons) or ()):
        yield f"{'' if number else 'Reasons:':<15}{reason}"
