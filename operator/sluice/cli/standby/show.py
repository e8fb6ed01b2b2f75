"""``kubectl sluice standby show``: the state of a standby, of a primary, or of a previous primary."""

import shlex
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from sluice.api.archive import HandoverStatus
from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.body import status_of
from sluice.api.objects import Archive, Cluster, Key, key_of
from sluice.api.restore import RestoreStatus
from sluice.api.standby import PreviousPrimaryState, StandbyState, StandbyStatus, StrandedRange
from sluice.cli.kubernetes import get_resource, list_visible, with_kubernetes
from sluice.cli.printing import (
    INCOMPLETE,
    format_documents,
    format_fields,
    format_output,
    format_table,
    join_sections,
    print_note,
)
from sluice.cli.standby import objects
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.browse.standby_view import StandbySummary, describe_kept_copies, summarise_standby
from sluice.plan.handover.status_messages import format_listed_standbys
from sluice.plan.handover.stranded_replays import build_stranded_replays
from sluice.plan.standby.handover import HandoverStage
from sluice.plan.text import format_count, join_some, name_items

_NEW_PRIMARY: Final = "new-primary"
"""The target of the replays while no MessagingCluster here connects to the new primary."""


class _StandbySection(NamedTuple):
    """One role of the cluster as text and as JSON, with its exit code."""

    text: str
    data: dict[str, Any]
    code: int


@with_kubernetes
async def run_standby_show(kube: Kube, name: str, output: str | None, namespace: str) -> int:
    """Print the cluster's roles, and return the exit code. A promoted standby may have standbys of its own."""
    cluster: Cluster = await get_resource(kube, objects.KIND, namespace, name)
    standby = objects.get_standby(cluster)
    is_following = standby is not None and standby.state is not StandbyState.PROMOTED
    handovers = [] if is_following else await objects.list_handovers(kube, cluster)
    own = await _show_own_role(kube, cluster, [handover for _, handover in handovers])
    archives = [await _show_primary(kube, cluster, archive, handover) for archive, handover in handovers]
    sections = [own, *archives] if own else archives
    if not sections:
        fail(f"{objects.explain_missing_standby(cluster)}. None of its Archives reports a standby either")
    if output is None:
        print(join_sections(*(section.text for section in sections)))
    else:
        roles = {"standby": own.data if own else None, "archives": [section.data for section in archives]}
        print(format_output({"cluster": f"{namespace}/{name}", **roles}, output))
    return max(section.code for section in sections)


async def _show_own_role(kube: Kube, cluster: Cluster, handovers: Sequence[HandoverStatus]) -> _StandbySection | None:
    """The section on the cluster as a standby or as a promoted standby. ``handovers`` are from its own Archives.

    Returns None if the cluster has never been a standby, or if the sections on its Archives describe it instead. They
    do so when another cluster has replaced it, or when it has standbys of its own and no ``restoreFrom`` any more.
    """
    restore = cluster.status.restore
    standby = objects.get_standby(cluster)
    is_replaced = any(handover.stage == HandoverStage.PROMOTED for handover in handovers)
    if restore is None or standby is None or is_replaced:
        return None
    summary = summarise_standby(restore, datetime.now(UTC))
    if not summary:
        return None
    if standby.state is not StandbyState.PROMOTED:
        return _show_standby(cluster, restore, standby, summary)
    if handovers and cluster.spec.restore_from is None:
        return None
    await _require_archive(kube, cluster, restore)
    return _show_promoted(cluster, restore, standby)


@with_kubernetes
async def run_stranded_replays(kube: Kube, name: str, output: str | None, namespace: str) -> int:
    """Print only the ReplayJobs of a previous primary, and return the exit code."""
    cluster: Cluster = await get_resource(kube, objects.KIND, namespace, name)
    handovers = [handover for _, handover in await objects.list_handovers(kube, cluster)]
    if (handover := next((each for each in handovers if each.stage == HandoverStage.PROMOTED), None)) is None:
        fail(
            f"no standby has replaced {name}. Use --replays with the cluster that was the primary before the promotion"
        )
    replays = await _build_replays(kube, cluster, handover)
    if output == "json":
        print(format_output({"apiVersion": "v1", "kind": "List", "items": replays}, output))
    else:
        print(format_documents(replays), end="")
    if not replays:
        print_note(handover.message)
    return _check_completeness(handover)


async def _require_archive(kube: Kube, cluster: Cluster, restore: RestoreStatus) -> None:
    """The result of a promotion remains in the status, and only an Archive reports that it no longer applies."""
    if not await objects.list_archives(kube, cluster):
        fail(
            f"{cluster.name} was promoted at {restore.completion_time}, but it has no Archive, so Sluice can't check"
            " whether another cluster has replaced it since",
            INCOMPLETE,
        )


def _label_lines(label: str, lines: Iterable[str]) -> list[tuple[str, str]]:
    return [("" if number else label, line) for number, line in enumerate(lines)]


def _describe_restore(restore: RestoreStatus) -> dict[str, Any]:
    steps = None if restore.applications is None else [step.manifest() for step in restore.applications]
    return {"message": restore.message, "warnings": restore.warnings, "applications": steps}


def _show_standby(
    cluster: Cluster, restore: RestoreStatus, standby: StandbyStatus, summary: StandbySummary
) -> _StandbySection:
    stale = objects.explain_stale_status(cluster)
    is_promoting = standby.promotion is not None or objects.find_requested_promotion(cluster) is not None
    is_opening = objects.is_opening(cluster)
    switchover = _describe_readiness(standby.switchover_blockers, _describe_unblocked_switchover(standby), stale)
    failover = _describe_readiness(standby.failover_blockers, _describe_unblocked_failover(standby), stale)
    fields = [
        ("Standby", f"{cluster.namespace}/{cluster.name}, id {standby.id}"),
        ("Out of date", stale),
        ("State", standby.state.value),
        ("Opening" if is_opening else "Promotion", restore.message if is_promoting or is_opening else None),
        ("Emergency", _describe_break_glass(cluster)),
        ("Primary", f"Kafka cluster {standby.primary_kafka_id}"),
        ("Delay", summary.describe_delay()),
        ("Records", standby.complete_until and f"complete until {standby.complete_until}"),
        ("Filling", join_some(standby.filling) if standby.filling else None),
        ("Groups", standby.groups_time and f"offsets as of {standby.groups_time}"),
        *_label_lines("Switchover", switchover),
        *_label_lines("Failover", failover),
        ("Transactions", None if stale else objects.describe_transactions(standby)),
        *_label_lines("Applications", objects.list_application_messages(restore)),
        *_label_lines("Warnings", restore.warnings),
    ]
    data = _dump_standby(restore, standby, summary, stale)
    if stale or is_promoting or is_opening:
        code = INCOMPLETE
    elif standby.switchover_blockers or standby.failover_blockers:
        code = 1
    else:
        code = 0
    return _StandbySection(format_fields(fields), data, code)


def _describe_break_glass(cluster: Cluster) -> str | None:
    if not objects.is_awaiting_approval(cluster):
        return None
    reason = shlex.quote(objects.suggest_glass_reason(cluster))
    command = f"kubectl sluice restore approve {cluster.name} --break-glass {reason} -n {cluster.namespace}"
    return f"to skip the approvals, run: {command}"


def _dump_standby(
    restore: RestoreStatus, standby: StandbyStatus, summary: StandbySummary, stale: str | None
) -> dict[str, Any]:
    return {
        **standby.manifest(),
        "delaySeconds": summary.delay_seconds,
        "staleBecause": stale,
        "canSwitchOver": None if stale else not standby.switchover_blockers,
        "canFailOver": None if stale else not standby.failover_blockers,
        "longTransactions": None if stale else standby.long_transactions,
        **_describe_restore(restore),
    }


def _describe_readiness(blockers: Sequence[str] | None, unblocked: str, stale: str | None) -> list[str]:
    """The lines that report whether a switchover or a failover could start."""
    if stale:
        return ["unknown, because the status is out of date"]
    if blockers:
        return [f"blocked: {blocker}" for blocker in blockers]
    return [unblocked]


def _describe_unblocked_switchover(standby: StandbyStatus) -> str:
    if standby.state is StandbyState.SWITCHING_OVER:
        return "in progress"
    if why := standby.stop_clients_because:
        return f"possible with standby switchover --clients-stopped. Sluice can't close the primary, because {why}"
    return "possible"


def _describe_unblocked_failover(standby: StandbyStatus) -> str:
    limits = []
    if standby.lost_on_primary:
        limits.append(describe_kept_copies(standby.lost_on_primary))
    if standby.filling:  # a topic that is really being filled is a blocker, so these wait for a refill
        limits.append(f"the incomplete {name_items('topic', standby.filling)}")
    return f"possible, but with {', and with '.join(limits)}. See the warnings" if limits else "possible"


def _show_promoted(cluster: Cluster, restore: RestoreStatus, standby: StandbyStatus) -> _StandbySection:
    """The section on a standby that has become the primary. Its code is 1 if the previous primary needs attention."""
    # Removing `restoreFrom` is how a user declares that the previous primary no longer matters.
    is_tracked = cluster.spec.restore_from is not None
    previous = standby.previous_primary if is_tracked else None
    archived = (
        "has a restore point of this cluster"
        if standby.has_restore_point
        else "has no restore point of this cluster yet"
    )
    fields = [
        ("Primary", f"{cluster.namespace}/{cluster.name}, promoted at {restore.completion_time}"),
        ("Result", restore.message),
        ("Old primary", previous.message if previous else None),
        ("Archive", archived if is_tracked else None),
        *_label_lines("Applications", objects.list_application_messages(restore) if is_tracked else ()),
        *_label_lines("Warnings", restore.warnings),
    ]
    text = join_sections(format_fields(fields), _format_stranded(previous.stranded if previous else None))
    has_problem = previous and (previous.state is PreviousPrimaryState.MAY_BE_OPEN or previous.stranded_offsets)
    data = {**standby.manifest(), **_describe_restore(restore)}
    return _StandbySection(text, data, 1 if has_problem else 0)


async def _show_primary(kube: Kube, cluster: Cluster, archive: Archive, handover: HandoverStatus) -> _StandbySection:
    """The section on the cluster as the primary, or the previous primary, of one Archive."""
    is_replaced = handover.stage == HandoverStage.PROMOTED
    replays = await _build_replays(kube, cluster, handover)
    paused = f"the Archive is paused, so Sluice can't notice a promotion. Remove its {PAUSED_ANNOTATION} annotation"
    stale = paused if archive.paused and not is_replaced else None
    fields = [
        (
            "Old primary" if is_replaced else "Primary",
            f"{cluster.namespace}/{cluster.name}, with Archive {archive.name}",
        ),
        ("Out of date", stale),
        ("State", handover.message),
        ("Standbys", format_listed_standbys(handover)),
        *_label_lines("Warnings", (warning for warning in handover.warnings or () if warning != handover.message)),
    ]
    advice = "To copy these records to the new primary, apply the following, which --replays prints on its own:"
    manifests = f"{advice}\n{format_documents(replays).rstrip()}" if replays else ""
    text = join_sections(format_fields(fields), _format_stranded(handover.stranded), manifests)
    data = {"name": archive.name, **handover.manifest(), "replayJobs": replays}
    return _StandbySection(text, data, _judge_primary(handover, stale))


def _judge_primary(handover: HandoverStatus, stale: str | None) -> int:
    """The exit code for a primary or a previous primary. May print a note, as `_check_completeness` does."""
    if handover.stage == HandoverStage.PROMOTED:
        has_stranded = handover.stranded or handover.may_have_more
        return _check_completeness(handover) or (1 if has_stranded else 0)
    if handover.stage == HandoverStage.OPEN and not stale:
        # An open primary reports a new primary only if it has refused to close for it.
        return 1 if handover.new_primary else 0
    return INCOMPLETE


def _format_stranded(ranges: Sequence[StrandedRange] | None) -> str:
    rows = [(each.topic, each.partition, each.start, each.end - 1) for each in ranges or ()]
    return format_table(("TOPIC", "PARTITION", "FIRST MISSING", "LAST MISSING"), rows)


def _check_completeness(handover: HandoverStatus) -> int:
    """Print a note if the status doesn't list all stranded offsets, and return the exit code."""
    if handover.stranded_partitions is None:
        return print_note("Sluice hasn't counted yet which offsets the new primary is missing", INCOMPLETE)
    if unlisted := handover.stranded_partitions - len(handover.stranded or ()):
        message = (
            f"the status has no room for {format_count(unlisted, 'more partition')} with missing offsets, so these"
            " ReplayJobs don't copy all missing records"
        )
        return print_note(message, INCOMPLETE)
    return 0


async def _build_replays(kube: Kube, cluster: Cluster, handover: HandoverStatus) -> list[dict[str, Any]]:
    """The manifests of the ReplayJobs that copy the stranded records to the new primary."""
    state_topics = handover.state_topics or []
    if state_topics:
        print_note(
            f"Sluice offers no replay of {name_items('topic', state_topics)}, to keep applications' state consistent"
        )
    stranded = [each for each in handover.stranded or () if each.topic not in state_topics]
    if not stranded or handover.id is None:
        return []
    target = await _find_new_primary(kube, cluster, handover)
    return build_stranded_replays(
        stranded, handover.id, source=cluster.key, target=target, compacted=handover.compacted or ()
    )


async def _find_new_primary(kube: Kube, cluster: Cluster, handover: HandoverStatus) -> Key:
    """Find the target by its Kafka id, because in another Kubernetes cluster it may have this cluster's own name."""
    hidden = "you don't have permission to look for the new primary in other namespaces"
    targets = [
        key_of(body)
        for body in await list_visible(kube, [objects.KIND], cluster.namespace, hidden)
        if status_of(body).get("clusterId") == handover.new_primary_kafka_id
    ]
    if not targets:
        print_note(
            f"no MessagingCluster here connects to the new primary, Kafka cluster {handover.new_primary_kafka_id}."
            f" Before you apply the ReplayJobs, create one with spec.external, as {cluster.namespace}/{_NEW_PRIMARY}"
        )
        return Key(objects.KIND, cluster.namespace, _NEW_PRIMARY)
    with_same_name = [key for key in targets if f"{key.namespace}/{key.name}" == handover.new_primary]
    in_same_namespace = [key for key in targets if key.namespace == cluster.namespace]
    return min(with_same_name or in_same_namespace or targets)
