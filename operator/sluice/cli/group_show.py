"""``sluice group show``: the operator measures a ConsumerGroup's lag on request, so that a kubeconfig is enough.

That request is an annotation, so ``-w`` asks Kafka instead, with a User's credentials. So does a group without an
object, and a person who may not annotate it.
"""

import asyncio
import secrets
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

import typer

from sluice.api.base import API_VERSION, ConditionType
from sluice.api.body import Body
from sluice.api.group import ConsumerGroupStatus
from sluice.api.group_dead_letters import DeadLettersReport
from sluice.api.group_lag import REPORT_ANNOTATION, LagReport, MembershipStatus
from sluice.api.objects import ConsumerGroup, Key, cluster_key, find_condition, parse
from sluice.api.reasons import Reason
from sluice.cli.browse.options import AccessFlags
from sluice.cli.kubernetes import annotate_resource, get_resource, with_kubernetes
from sluice.cli.printing import format_fields, format_line, format_output, format_table, join_sections
from sluice.cli.usage_errors_and_suggestions import describe_bad_name, fail, split_namespace
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.group.error_budget import compute_budget, describe_budget, update_breaches
from sluice.plan.group.lag import unknown_since
from sluice.plan.group.start_positions import group_id
from sluice.plan.group.stuck_partitions import format_next_record, format_skip_command
from sluice.plan.text import format_count
from sluice.plan.times import format_duration

if TYPE_CHECKING:
    from sluice.plan.browse.group_views import GroupDetails

ANSWER_SECONDS: Final = 30.0
_FIRST_POLL_SECONDS: Final = 0.02
_POLL_SECONDS: Final = 0.2
"""The pauses between reads of the ConsumerGroup grow to this length. Most reports arrive much sooner."""
_RECOVERY_SECONDS: Final = 1.0
"""Time to wait for a report although Ready says that the cluster is down: it may have recovered since."""
_MAY_NOT_ASK: Final = (
    "you need permission to patch the ConsumerGroup, because this command requests the lag from the operator through "
    "an annotation. Alternatively, the command queries Kafka directly if you have access to a User whose ACLs allow "
    "describing the group"
)
_NO_CLUSTER: Final = (
    Reason.CLUSTER_NOT_FOUND,
    Reason.CLUSTER_NOT_READY,
    Reason.CLUSTER_REFUSES_NAMESPACE,
    Reason.KAFKA_UNREACHABLE,
)


def run_show(name: str, flags: AccessFlags, output: str | None = None, *, watch: bool = False) -> int:
    """Print a consumer group's lag and members; return exit code 1 if the operator couldn't measure the lag.

    The operator measures the lag if the group has a ConsumerGroup object. Kafka is queried directly for other groups,
    with ``-w``, ``--user`` or ``--config``, and if the person may not ask the operator.
    """
    group = None
    if flags.config is None or flags.cluster is not None:
        result = _try_operator(name, flags, output, watch, flags.namespace, flags.context)
        if isinstance(result, int):
            return result
        name, flags, group = result
    if group is not None:
        name = group_id(group)
        flags = replace(flags, cluster=_name_cluster(group))
    return _show_from_kafka(name, flags, group, output, watch=watch)


@with_kubernetes
async def _try_operator(
    kube: Kube, text: str, flags: AccessFlags, output: str | None, watch: bool, namespace: str
) -> int | tuple[str, AccessFlags, ConsumerGroup | None]:
    """Print the operator's report and return the exit code. If Kafka is to be queried, return what `_look_up` found."""
    name, flags, group = await _look_up(kube, text, flags, namespace)
    code = None
    if group is not None and not watch and flags.user is None and flags.config is None:
        code = await _show_report(kube, group, output)
    return (name, flags, group) if code is None else code


def _show_from_kafka(
    name: str, flags: AccessFlags, group: ConsumerGroup | None, output: str | None, *, watch: bool
) -> int:
    """Print a group as Kafka describes it. The imports are late, because a report needs no client of Kafka."""
    from sluice.browse.listings import describe_group
    from sluice.browse.listings_sources import ListingSources
    from sluice.browse.session import BrowseError
    from sluice.cli.browse.listing_session import ListingTarget, run_listing

    async def read(target: ListingTarget) -> GroupDetails:
        body = None
        if group and target.kube:
            body = await target.kube.get(API_VERSION, *group.key)
            if body is None:
                raise BrowseError(f"{group.key} has been deleted")
        return await describe_group(ListingSources(*target[:4]), name, body)

    return run_listing(flags, None, read, _format_details, output, watch=watch)


async def _look_up(
    kube: Kube, text: str, flags: AccessFlags, namespace: str
) -> tuple[str, AccessFlags, ConsumerGroup | None]:
    """The group that a person means: its name or id, the flags with its namespace, and its ConsumerGroup.

    ``a/b`` is ``b`` in namespace ``a`` if that object exists, or without ``-n`` that namespace. Otherwise it is an id.
    """
    prefix, name = split_namespace(text)
    group = None
    if prefix and flags.namespace in (None, prefix):
        group = await _find_group(kube, prefix, name)
    if group or (prefix and flags.namespace is None and await _is_namespace(kube, prefix, namespace)):
        flags = replace(flags, namespace=prefix)
    else:
        name = text
        group = await _find_group(kube, namespace, name)
    if group and flags.cluster not in (None, group.spec.cluster_ref.name, _name_cluster(group)):
        group = None  # --cluster selects a group with the same name in another cluster
    return name, flags, group


async def _is_namespace(kube: Kube, name: str, current: str) -> bool:
    with suppress(ForbiddenError):
        return await kube.get("v1", "Namespace", None, name) is not None
    return name == current


async def _find_group(kube: Kube, namespace: str, name: str) -> ConsumerGroup | None:
    """The namespace's ConsumerGroup with this name, or else with this group id."""
    kind = "ConsumerGroup"
    with suppress(ForbiddenError):  # then only Kafka can tell
        if not describe_bad_name(kind, name) and await kube.get(API_VERSION, kind, namespace, name):
            return await get_resource(kube, kind, namespace, name)
        for body in await kube.list(API_VERSION, kind, namespace):
            if body["spec"].get("groupId") == name:
                owner = body["metadata"]["name"]
                typer.echo(f"{escape_controls(name)} is the groupId of ConsumerGroup {owner}", err=True)
                return await get_resource(kube, kind, namespace, owner)
    return None


def _name_cluster(group: ConsumerGroup) -> str:
    return "/".join(cluster_key(group.spec.cluster_ref, group.namespace)[1:])


async def _show_report(kube: Kube, group: ConsumerGroup, output: str | None) -> int | None:
    """Print a ConsumerGroup as the operator measures it now, and return the exit code.

    Returns None without printing if the person may not ask the operator, but can use a User that may ask Kafka.
    """
    group, missing = await _request_report(kube, group)
    if missing == _MAY_NOT_ASK:
        from sluice.browse.user_directory import read_user_directory  # late: it loads the client of Kafka

        users = await read_user_directory(kube, group.namespace, cluster_key(group.spec.cluster_ref, group.namespace))
        if (await users.combine(KafkaPermission("Describe", "Group", (group_id(group),)))).users:
            return None
    status = group.status.model_copy(update={"lag_report": None}) if missing else group.status
    print(format_output(status.manifest(), output) if output else _format_group(replace(group, status=status)))
    if missing:
        typer.echo(f"couldn't get the lag for each partition: {missing}", err=True)
    elif not output and (note := _explain_unmeasured_topics(group)):
        typer.echo(format_line("note: ", note), err=True)
    return 1 if missing else 0


def _explain_unmeasured_topics(group: ConsumerGroup) -> str | None:
    """A note that the group may read topics that aren't measured; None if its members show that it doesn't."""
    listed = set(group.spec.topics)
    report = group.status.lag_report
    measured = listed | {part.topic for part in report.partitions} if report else listed
    membership = group.status.membership
    assigned = {topic for member in membership.members for topic in member.partitions} if membership else set()
    if assigned and assigned <= measured:
        return None
    repartition = ", and the repartition topics of Kafka Streams" if measured != listed else ""
    return f"The lag covers only the topics in spec.topics{repartition}. For other topics, add --user or --config."


async def _read_body(kube: Kube, key: Key) -> Body:
    if (body := await kube.get(API_VERSION, *key)) is None:
        fail(f"{key} has been deleted")
    return body


def _format_group(group: ConsumerGroup, waiting: int | None = None) -> str:
    lines = group_summary_lines(group, group.status.lag_report, datetime.now(UTC), waiting)
    summary = "\n".join(format_line(line[:15], line[15:]) for line in lines)
    return join_sections(summary, *_format_tables(group.status), offer_skip(group))


def offer_skip(group: ConsumerGroup) -> str:
    """The command that skips the record at which a group is stuck, on a line that is never wrapped; else empty."""
    condition = find_condition(group, ConditionType.STUCK)
    if condition is None or condition.reason != Reason.NO_COMMITS or not group.status.stuck:
        return ""
    stuck = group.status.stuck[0]  # the others may only be waiting for a transaction
    command = format_skip_command(group.name, group.namespace, stuck)
    if command is None:
        return ""
    return f"To skip the record at {format_next_record(stuck)}, run:\n  {command}"


def _format_details(group: GroupDetails) -> str:
    live: dict[str, Any] = {"membership": group.membership, "lag_report": group.lag_report}
    if (own := group.resource) is not None:
        return _format_group(replace(own, status=own.status.model_copy(update=live)), group.waiting_letters)
    fields = [("Group", group.group_id + _describe_members(group.membership)), ("Lag", _describe_lag(group.lag_report))]
    return join_sections(format_fields(fields), *_format_tables(ConsumerGroupStatus(**live), with_stuck=False))


async def _request_report(kube: Kube, group: ConsumerGroup) -> tuple[ConsumerGroup, str | None]:
    """Ask the operator to measure the lag; return the ConsumerGroup, and the reason if it has no new report.

    Raises:
        typer.Exit: the ConsumerGroup was deleted meanwhile.
    """
    if group.paused:
        return group, "the ConsumerGroup is paused"
    try:
        await annotate_resource(kube, group, {REPORT_ANNOTATION: secrets.token_hex(4)})
    except ForbiddenError:
        return group, _MAY_NOT_ASK
    try:
        return await _await_report(kube, group)
    finally:
        patch = {"metadata": {"annotations": {REPORT_ANNOTATION: None}}}
        with suppress(NotFoundError):  # the annotation has gone with the object
            await kube.patch(API_VERSION, *group.key, patch)


async def _await_report(kube: Kube, before: ConsumerGroup) -> tuple[ConsumerGroup, str | None]:
    """Wait until the ConsumerGroup has another lag report than ``before``, and return its last state.

    The second result is None if there is a new report, and otherwise the reason that there is none.
    """
    began = time.monotonic()
    while True:
        group = parse(await _read_body(kube, before.key), to_act=False, to_stop=True)
        if group.status.lag_report not in (None, before.status.lag_report):
            return group, None
        waited = time.monotonic() - began
        if waited >= _RECOVERY_SECONDS and (cause := _explain_no_cluster(group)) is not None:
            return group, cause
        if waited > ANSWER_SECONDS:
            return group, (
                f"the operator didn't respond within {format_duration(ANSWER_SECONDS)}. Check the Ready condition to"
                " see whether the operator can read the group. If it can, the operator may not be running, or may be"
                " from an earlier release"
            )
        if REPORT_ANNOTATION not in group.annotations:  # another user's ``group show`` has removed it
            await annotate_resource(kube, group, {REPORT_ANNOTATION: secrets.token_hex(4)})
        await asyncio.sleep(min(_FIRST_POLL_SECONDS + waited / 4, _POLL_SECONDS))


def _explain_no_cluster(group: ConsumerGroup) -> str | None:
    """The reason that the operator can't reach the group's cluster, if it has reported one for the present spec."""
    ready = find_condition(group, ConditionType.READY)
    if ready is None or ready.reason not in _NO_CLUSTER or ready.observed_generation not in (None, group.generation):
        return None
    return escape_controls(ready.message or ready.reason)


def group_summary_lines(
    group: ConsumerGroup, report: LagReport | None, now: datetime, waiting: int | None = None
) -> Iterator[str]:
    """The summary of ``group show``: state, lag, objective, error budget, and the ``waiting`` dead letters."""
    yield f"Group:         {group_id(group)}{_describe_members(group.status.membership)}"
    yield f"Lag:           {_describe_lag(report)}"
    objective = group.spec.lag_objective
    if objective is not None:
        limits = {"maxRecords": objective.max_records, "maxSeconds": objective.max_seconds}
        text = ", ".join(f"{name} {limit:,}" for name, limit in limits.items() if limit is not None)
        yield f"Objective:     {text or 'none'}"
    if objective and objective.target_percent and find_condition(group, ConditionType.WITHIN_ERROR_BUDGET):
        breaches = group.status.breaches
        if (since := unknown_since(group)) is not None:
            breaches = update_breaches(breaches, None, now, unknown_since=since)
        budget = compute_budget(breaches, objective.target_percent, now)
        rates = ", ".join(f"{rate:.1f} ({window})" for window, rate in budget.rates.items())
        yield f"Error budget:  {max(budget.left, 0):.1%} of {describe_budget(objective.target_percent)} is left"
        yield f"Burn rate:     {rates}"
    yield from dead_letter_lines(group, measured=report is not None, waiting=waiting)


def _format_tables(status: ConsumerGroupStatus, *, with_stuck: bool = True) -> Iterator[str]:
    """The tables of ``group show``: conditions, partitions and members. Only the operator finds stuck partitions."""
    conditions = ((entry.type, entry.status, entry.message or entry.reason) for entry in status.conditions)
    yield format_table(("CONDITION", "STATUS", "MESSAGE"), conditions, wrap_last=True)
    if status.lag_report is not None:
        headings = ("PARTITION", "COMMITTED", "END", "LAG", "AGE", "MEMBER", "STUCK" if with_stuck else "")
        yield format_table(headings, _list_partition_rows(status, status.lag_report))
    yield format_table(("MEMBER", "HOST", "INSTANCE", "PARTITIONS"), _list_member_rows(status), wrap_last=True)


def _list_partition_rows(status: ConsumerGroupStatus, report: LagReport) -> Iterator[tuple[object, ...]]:
    """A row for each partition. A cell with None is printed as ``unknown``."""
    stuck_for = {
        (part.topic, part.partition): format_duration((report.time - part.since).total_seconds())
        for part in status.stuck
    }
    membership = status.membership
    are_members_hidden = membership is not None and membership.count is None and membership.state != "Empty"
    no_member = None if are_members_hidden else "none"
    for part in report.partitions:
        yield (
            f"{part.topic}-{part.partition}",
            "none" if part.committed is None else part.committed,
            part.end,
            part.records,
            None if part.seconds is None else format_duration(part.seconds),
            no_member if part.client_id is None else part.client_id,
            stuck_for.get((part.topic, part.partition), ""),
        )


def _list_member_rows(status: ConsumerGroupStatus) -> Iterator[tuple[object, ...]]:
    if status.membership is None:
        return
    for member in status.membership.members:
        assigned = "; ".join(f"{topic}: {partitions}" for topic, partitions in member.partitions.items())
        yield member.client_id, member.host, member.instance_id or "", assigned


def _describe_members(membership: MembershipStatus | None) -> str:
    if membership is None:
        return ""
    members = "" if membership.count is None else f", {format_count(membership.count, 'member')}"
    listed = f" ({len(membership.members)} are listed)" if len(membership.members) < (membership.count or 0) else ""
    return f": {membership.state}{members}{listed}, protocol {membership.protocol}"


def _describe_lag(report: LagReport | None) -> str:
    """Describe a group's total lag, how much of it is unknown, and the age of the oldest unread record.

    The report lists only the partitions that are furthest behind, and ``count`` is the number of all partitions.
    ``records`` is None where the lag is unknown. It is shown as offsets, because it includes transaction markers.
    """
    if report is None:
        return "unknown"
    known_lags = [part.records for part in report.partitions if part.records is not None]
    unknown_count = len(report.partitions) - len(known_lags)
    is_list_cut = len(report.partitions) < report.count
    partitions = format_count(report.count, "partition")
    lag_of_rest = f"{format_count(sum(known_lags), 'offset')} in the rest"
    if report.records is not None:
        text = f"{format_count(report.records, 'offset')} in {partitions}"
    elif is_list_cut:
        text = f"unknown in at least {max(unknown_count, 1):,} of {partitions}"
    elif not unknown_count:
        text = f"unknown in some topics, and {lag_of_rest}" if known_lags else "unknown"
    elif known_lags:
        text = f"unknown in {unknown_count:,} of {partitions}, and {lag_of_rest}"
    else:
        text = f"unknown in {partitions}"
    if is_list_cut:
        text += f" (the {len(report.partitions)} furthest behind are listed)"
    oldest = max(report.partitions, key=lambda part: part.seconds or 0, default=None)
    if oldest is not None and oldest.seconds:
        # Only the operator, which answers a request, sees records arrive. A redriven record keeps its old timestamp.
        basis = "its arrival time, if known" if report.request else "its timestamp"
        age = f"{format_duration(oldest.seconds)} old (by {basis})"
        text += f"; the next record in {oldest.topic}-{oldest.partition} is {age}"
    if report.deleted:
        text += f"; up to {format_count(report.deleted, 'record', 'were')} deleted before the group read them"
    return text


def dead_letter_lines(group: ConsumerGroup, *, measured: bool, waiting: int | None = None) -> Iterator[str]:
    """The lines on a group's dead letters: number, age and reasons, and the ReplayJobs that sent or gave up others.

    ``measured``: the status has a fresh report of the lag. ``waiting``: their number, if Kafka was asked instead.
    """
    if group.spec.dead_letters is None:
        return
    topic = group.spec.dead_letters.topic
    status = group.status.dead_letters
    lag = group.status.lag_report
    report = status.report if status and measured else None
    if report is not None and (lag is None or report.request != lag.request):
        report = None
    if report is not None:
        yield f"Dead letters:  {_describe_dead_letters(report, topic)}"
    else:
        count = "an unknown number" if waiting is None else _describe_waiting(waiting, is_exact=False)
        oldest = f"; the oldest is from {status.oldest}" if status is not None and status.oldest else ""
        yield f"Dead letters:  {count} in {topic}{oldest}"
    if status is None:
        return
    reasons = _list_counted_reasons(report) if report is not None else []
    yield from _label_lines("Reasons:", reasons or status.reasons or ())
    yield from _label_lines("Handled by:", status.redriven_by or ())


def _list_counted_reasons(report: DeadLettersReport) -> list[str]:
    """Each reason after its number of waiting dead letters; empty if these numbers are unknown."""
    counts = [(count.records, count.reason) for count in report.reason_counts or ()]
    if counts and (rest := report.records - sum(records for records, _ in counts)):
        counts.append((rest, "(other reasons)"))
    return [f"{records:,}  {reason}" for records, reason in counts]


def _describe_waiting(count: int, *, is_exact: bool) -> str:
    """Unless the records were read, the count is in offsets, which include transaction markers."""
    return f"{'' if is_exact or not count else 'up to '}{format_count(count, 'record', 'are')} waiting"


def _describe_dead_letters(report: DeadLettersReport, topic: str) -> str:
    text = f"{_describe_waiting(report.records, is_exact=bool(report.reason_counts))} in {topic}"
    if report.records:
        text += f" ({report.last_hour:,} of them arrived in the last hour)"
    if report.seconds:
        at_least = "at least " if report.may_be_older else ""
        text += f"; the oldest is {at_least}{format_duration(report.seconds)} old by its own timestamp"
    return text


def _label_lines(label: str, texts: Sequence[object]) -> Iterator[str]:
    """A line for each text. Only the first line shows the label."""
    for number, text in enumerate(texts):
        yield f"{'' if number else label:<15}{text}"
