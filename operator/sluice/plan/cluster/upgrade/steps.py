"""The next step of an upgrade of nodes: a canary, soaks with analysis, further nodes, or a rollback.

Pure: it uses observations and one record in the status, which is written before anything relies on it, so the operator
may be killed between any two steps. A node's previous revision is stored on its StatefulSet in the same write that
upgrades it, so a rollback is always possible. If the spec changes meanwhile, the upgrade goes on from where the nodes
are, with a new canary (see `node_revisions`).

Which node may go down at all is decided by the gate of every restart (`sluice.plan.cluster.restarts.restart_gate`), in
its order: nodes that don't work, followers among the controllers, the active controller, brokers. So the first node is
a controller that doesn't lead. A node that is controller and broker is canary for both; where controllers are nodes of
their own, the first broker is a canary too, once all controllers are upgraded.
"""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.upgrade import Upgrade, UpgradeCause, UpgradePhase, UpgradeStatus
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState, find_lagging_nodes
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode, RestartWait, plan_restart
from sluice.plan.cluster.upgrade import baseline
from sluice.plan.cluster.upgrade.client_samples import (
    ENOUGH_SAMPLED_SECONDS,
    count_sampled_seconds,
    seconds_of_client_baseline,
)
from sluice.plan.cluster.upgrade.health_analysis import (
    describe_lagging_nodes,
    describe_sick_leaders,
    list_health_objections,
    reset_interruptions,
    track_upgraded_nodes,
)
from sluice.plan.cluster.upgrade.node_revisions import (
    WITHDRAWN,
    asks_for_same_spec,
    is_progressing_to,
    is_upgrading,
    needs_rollback,
)
from sluice.plan.cluster.upgrade.observed_upgrade import ObservedUpgrade
from sluice.plan.cluster.upgrade.probe_analysis import WARM_AFTER
from sluice.plan.cluster.upgrade.prometheus_analysis import describe_silent_queries
from sluice.plan.cluster.upgrade.soak import (
    UpgradeNode,
    find_compared_brokers,
    has_changed_broker,
    is_soak_due,
    soak_seconds,
    sort_upgraded,
    undisturbed_since,
    watched_since,
)
from sluice.plan.cluster.upgrade.soak_analysis import (
    ClientCheck,
    assess_early_failures,
    assess_measurements,
    check_clients,
    list_client_disturbances,
    list_soak_disturbances,
    list_soak_obstacles,
)
from sluice.plan.cluster.upgrade.soak_clock import find_soak_end, start_soak_clock, stop_soak_clock
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult
from sluice.plan.maintenance_windows import RestartPermission
from sluice.plan.text import format_count, is_or_are, join_sentences
from sluice.plan.times import format_time

_NO_SOAK: Final = {"soak": None, "clients_failing_since": None}
_CLIENTS_ADVICE: Final = (
    "The upgrade continues when that ends. To roll the change back, restore the previous spec. If you intend to break "
    "these clients, run: kubectl sluice upgrade accept"
)


@dataclass(frozen=True)
class RecordUpgrade:
    """Write this upgrade status before the next step. ``message``: the text of its Event; empty for none."""

    status: UpgradeStatus
    message: str
    warning: bool = False


@dataclass(frozen=True)
class AdvanceNode:
    """Upgrade this node: restart it with the revision that the spec asks for. ``lags``: it is behind the others."""

    node: NodeState
    why: str
    notes: Sequence[str] = ()
    lags: bool = False


@dataclass(frozen=True)
class SoakNodes:
    """Keep watching the upgraded nodes. ``paused``: measurements are missing, or must improve first."""

    why: str
    paused: bool = False


@dataclass(frozen=True)
class SampleBaseline(SoakNodes):
    """Sample the nodes and their clients before the canary restarts, and decide again with the samples."""

    client_seconds: int = 0
    """The time for which clients are sampled; 0 if only the nodes' load is needed."""


@dataclass(frozen=True)
class DeferRestarts:
    """Postpone restarts, such as those for a new Sluice release until a maintenance window opens."""

    why: str


Decision = RecordUpgrade | AdvanceNode | RestartNode | SoakNodes | RestartWait | DeferRestarts | NodesUpToDate


def plan_upgrade_step(record: UpgradeStatus | None, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """The next step of an upgrade or a plain restart, as for a new certificate. ``record``: ``status.upgrade``.

    A running upgrade continues first, and a new one starts only when no plain restart is due. If the nodes are outdated
    only because of a new release of Sluice, the upgrade needs ``state.permission``, such as an open maintenance window.
    """
    outdated = [member for member in state.members if member.why_target is not None]
    if record is not None:
        decision = _follow_record(record, state, policy, now, has_outdated=bool(outdated))
        if decision is not None:
            return decision
    restart = _decide_restarts(state)
    if not isinstance(restart, NodesUpToDate) or not outdated:
        return restart
    release_only = all(member.release_only for member in outdated)
    is_any_node_ready = any(member.node.health is NodeHealth.READY for member in state.members)
    # While no node works, a canary would wait for a quorum in vain. Only the roll annotation restarts all at once.
    may_apply_release = state.permission.forced or (state.permission.open and is_any_node_ready)
    if release_only and not may_apply_release:
        return _defer_restarts(outdated, state.permission)
    begun = _begin_upgrade(None, state, policy, now)
    if record is not None and needs_rollback(record, state.target) and state.accept == record.started_at:
        begun = begun.model_copy(update={"client_failures_accepted": True})
    return RecordUpgrade(begun, f"starting an upgrade of {format_count(len(outdated), 'node')}: {begun.what}")


def _follow_record(
    record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime, *, has_outdated: bool
) -> Decision | None:
    """The next step of the recorded upgrade; None if it is over, so that a new one may start.

    ``has_outdated`` is whether any node differs from the spec. A change that was rolled back isn't tried again until
    the retry annotation gets a new value.
    """
    is_target_rejected = needs_rollback(record, state.target)
    if record.phase is UpgradePhase.PROGRESSING:
        can_continue = is_progressing_to(record, state.target) and not _has_lost_nodes(record, state)
        if can_continue:
            return _progress(record, state, policy, now)
    if record.phase is UpgradePhase.ROLLING_BACK and is_target_rejected:
        return _roll_back_nodes(record, state, now)
    if is_upgrading(record):
        return _change_target(record, state, policy, now)
    if record.phase is not UpgradePhase.ROLLED_BACK:
        return None
    if not is_target_rejected or not has_outdated:
        reverted = record.model_copy(update={"phase": UpgradePhase.REVERTED})
        return RecordUpgrade(reverted, f"the change that was rolled back ({record.what}) is no longer in the spec")
    is_retry_requested = state.retry not in (None, record.retry)
    return None if is_retry_requested else _decide_restarts(state)


def _begin_upgrade(
    unfinished: UpgradeStatus | None, state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> UpgradeStatus:
    """The status of a new upgrade to the present target, with the nodes and baseline of an ``unfinished`` one."""
    outdated = [member for member in state.members if member.why_target is not None]
    release_only = bool(outdated) and all(member.release_only for member in outdated)
    what = unfinished.what if unfinished else None
    if outdated:
        what = outdated[0].why_target
    before = baseline.inherit_baseline(unfinished) if unfinished else baseline.measure_latencies(state.measured_before)
    return UpgradeStatus(
        phase=UpgradePhase.PROGRESSING,
        target=state.target,
        what=what or "",
        cause=UpgradeCause.RELEASE if release_only else UpgradeCause.SPEC,
        at_once=release_only and state.permission.forced,
        from_version=state.from_version,
        to_version=state.to_version,
        started_at=format_time(now),
        nodes=track_upgraded_nodes(state.all_nodes, unfinished.nodes if unfinished else (), state.kafka, policy, now),
        baseline=before,
        retry=state.retry,
    )


def _has_lost_nodes(record: UpgradeStatus, state: ObservedUpgrade) -> bool:
    """Whether upgraded nodes need yet another revision though the spec is the same, as for a new address."""
    recorded = {node.id for node in record.nodes}
    return any(member.superseded and member.node.id in recorded for member in state.members)


def _progress(record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """The next step of a running upgrade, beginning with the health of the nodes that are upgraded already.

    Changes of the nodes' status entries are stored before anything else happens. A node that doesn't catch up fails the
    upgrade only if the upgrade can't continue.
    """
    upgraded = sort_upgraded(state.members)
    is_soaking = is_soak_due(record, state.members, policy)
    nodes = track_upgraded_nodes(
        state.all_nodes, record.nodes, state.kafka, policy, now, is_soaking=is_soaking, gaining=state.gaining
    )
    updated = record.model_copy(
        update={
            "nodes": nodes,
            "soak": stop_soak_clock(record.soak, upgraded, now) if is_soaking else None,
            "clients_failing_since": record.clients_failing_since if is_soaking else None,
        }
    )
    failed = list_health_objections(upgraded, nodes, policy, now)
    failed = failed or describe_sick_leaders(state.members, now, is_soaking=is_soaking)
    if failed:
        return _begin_rollback(updated, failed)
    if state.accept == record.started_at and not record.client_failures_accepted:
        accepted = updated.model_copy(update={"client_failures_accepted": True, "clients_failing_since": None})
        return RecordUpgrade(
            accepted, "failures of clients are accepted for this upgrade. The other checks still apply"
        )
    if updated != record:
        return RecordUpgrade(updated, "")
    decision = _continue_upgrade(record, upgraded, state, policy, now)
    is_blocked = isinstance(decision, RestartWait) and not decision.brief
    is_paused = isinstance(decision, SoakNodes) and decision.paused
    if (is_blocked or is_paused) and (failed := describe_lagging_nodes(upgraded, nodes, policy, now)):
        return _begin_rollback(record, failed)
    return decision


def _continue_upgrade(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> Decision:
    """The next step of an upgrade without objections: restarts for other reasons, a soak, or another node."""
    restart = _decide_restarts(state)
    # A node that an earlier change has broken would block other restarts for ever: only the present change can help.
    is_in_the_way = any(_is_left_broken(member, policy, now) for member in state.members)
    if isinstance(restart, RestartNode) or (isinstance(restart, RestartWait) and not is_in_the_way):
        return restart
    unready = [member.node for member in upgraded if not member.ready]
    if unready:
        stuck = any(node.health is NodeHealth.STUCK for node in unready)
        return RestartWait([f"{node.name} isn't ready: {node.trouble or node.health.value}" for node in unready], stuck)
    # `soaked` is the number of nodes that were upgraded when the last soak passed.
    if record.soaked != len(upgraded):
        soak_step = _soak(record, upgraded, state, policy, now)
        if soak_step is not None:
            return soak_step
    return _choose_next_node(record, state, policy, now)


def _is_left_broken(member: UpgradeNode, policy: Upgrade, now: datetime) -> bool:
    """Whether a node runs an earlier, unfinished change, and is broken or has missed the progress deadline."""
    if not member.superseded or member.node.health is NodeHealth.READY:
        return False
    since = max(filter(None, (member.unready_since, member.progress_at)), default=now)
    return member.node.is_broken or now - since > timedelta(seconds=policy.progress_deadline_seconds)


def _choose_next_node(record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """Upgrade the node that the restart gate chooses, or complete the upgrade if none is left.

    An upgrade that only a new release of Sluice has caused waits for a maintenance window. A node that an earlier,
    unfinished change has left broken doesn't wait.
    """
    broken = {member.node.id for member in state.members if _is_left_broken(member, policy, now)}
    ranks = baseline.recall_canary_ranks(record.baseline)
    candidates = [
        _compare_with_target(member, ranks.get(member.node.id, 0), is_broken=member.node.id in broken)
        for member in state.members
    ]
    leftover = [member.node for member in state.leftover]
    outdated = [member for member in state.members if member.why_target is not None]
    # A node may get a new address while the rest of a release waits for the next window.
    is_urgent = any(not member.release_only for member in outdated)
    needs_window = record.cause is UpgradeCause.RELEASE and not record.at_once and not is_urgent
    may_restart_now = not needs_window or state.permission.open

    chosen = plan_restart([*candidates, *leftover], state.kafka, vetoes=state.vetoes if may_restart_now else {})
    if isinstance(chosen, NodesUpToDate):
        ended = record.model_copy(update={"phase": UpgradePhase.COMPLETE, "ended_at": format_time(now)})
        return RecordUpgrade(ended, f"the upgrade is complete: {record.what}")
    if not isinstance(chosen, RestartNode):
        return chosen
    if may_restart_now or chosen.node.id in broken:
        if sampling := _sample_baseline(record, state, policy, now):
            return sampling
        lags = state.kafka is not None and any(find_lagging_nodes([chosen.node], state.kafka))
        return AdvanceNode(chosen.node, chosen.why, chosen.notes, lags)
    # The maintenance window is closed, and only the roll annotation overrides that.
    if state.permission.forced:
        return RecordUpgrade(
            record.model_copy(update={"at_once": True}),
            f"continuing the upgrade without waiting for a maintenance window: {record.what}",
        )
    return _defer_restarts(outdated, state.permission)


def _sample_baseline(record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision | None:
    """The next step of sampling the cluster before the first broker gets the change; None if the node may restart."""
    # Once a broker has the change, new samples would hide the silences that it causes.
    is_inherited = bool(record.baseline and record.baseline.steady_offsets and not record.baseline.sampled_at)
    if (has_changed_broker(state.members) and not is_inherited) or state.is_cluster_broken:
        return None
    _, brokers = find_compared_brokers(state.members)
    awaits_probe = state.has_probe and not baseline.has_own_latencies(record.baseline, brokers)
    if not baseline.needs_samples(record.baseline, policy, now, awaits_probe=awaits_probe):
        return None
    client_seconds = seconds_of_client_baseline(policy) if len(brokers) > 1 or is_inherited else 0
    with_latencies = baseline.add_latencies(record.baseline, state.measured_before)
    # The probe of an operator that has just started needs a few rounds, also if there are no clients to sample.
    is_probe_done = (
        not awaits_probe
        or baseline.has_own_latencies(with_latencies, brokers)
        or count_sampled_seconds(state.samples) >= ENOUGH_SAMPLED_SECONDS
    )
    if not (is_probe_done and baseline.has_enough_samples(state.samples, client_seconds)):
        why = "Sluice is measuring the nodes and their clients for up to a minute, before it restarts the canary"
        return SampleBaseline(why, client_seconds=client_seconds)
    sampled = baseline.add_samples(with_latencies, state.samples, state.members, client_seconds, now)
    return RecordUpgrade(record.model_copy(update={"baseline": sampled}), "")


def _compare_with_target(member: UpgradeNode, canary_rank: int, *, is_broken: bool) -> NodeState:
    """The node as the restart gate should see it: stale if it lacks the upgrade's revision, and stuck if broken."""
    return dataclasses.replace(
        member.node,
        why_stale=member.why_target,
        lacks=member.target_lacks,
        canary_rank=canary_rank,
        health=NodeHealth.STUCK if is_broken else member.node.health,
    )


def _defer_restarts(members: Sequence[UpgradeNode], permission: RestartPermission) -> DeferRestarts:
    what = next((member.why_target for member in members if member.why_target), "the previous pod template")
    return DeferRestarts(
        f"{format_count(len(members), 'node', 'run')} pods from another Sluice release ({what}). The restart takes "
        f"place {permission.describe_next_chance()}"
    )


def _soak(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> Decision | None:
    """The next step of the soak, in which the upgraded nodes are observed before the upgrade continues.

    The step is to keep observing, to roll back, or to record that the checks have passed. It is None if no soak is due.
    Bad measurements only pause the upgrade while a disturbance, such as another node that is down, may explain them.
    """
    seconds = soak_seconds(upgraded, state.members, policy)
    if seconds == 0:
        return None
    early_verdict = assess_early_failures(state, policy)
    if early_verdict.result is AnalysisResult.FAILED and not list_soak_disturbances(record, upgraded, state):
        return _begin_rollback(record, early_verdict.why)
    progress = _share(state, upgraded)
    end = find_soak_end(record.soak, seconds)
    if end is None:
        if obstacles := list_soak_obstacles(record, upgraded, state, policy, now):
            is_late = now - (undisturbed_since(record, upgraded) or now) >= timedelta(seconds=seconds)
            return SoakNodes(f"{progress}: {'; '.join(obstacles)}", paused=is_late)
        return RecordUpgrade(record.model_copy(update={"soak": start_soak_clock(record.soak, upgraded, now)}), "")
    if now >= end:
        return _judge_soak(record, upgraded, state, policy, end, now)
    # Nobody should have to wait for the end of a long soak to learn that clients fail.
    clients = check_clients(record, state, policy, min(seconds, ENOUGH_SAMPLED_SECONDS), now)
    if paused := _pause_for_clients(record, clients, progress, now):
        return paused
    watched = f"{progress}; Sluice is observing the result until {format_time(end)}"
    unanswered = describe_silent_queries(state.window.answers)
    return SoakNodes(f"{watched}; {unanswered}" if unanswered else watched, paused=bool(unanswered))


def _judge_soak(
    record: UpgradeStatus,
    upgraded: Sequence[UpgradeNode],
    state: ObservedUpgrade,
    policy: Upgrade,
    end: datetime,
    now: datetime,
) -> Decision:
    """The step after a soak's ``end``. An UNSETTLED verdict causes a rollback only after the progress deadline."""
    seconds = soak_seconds(upgraded, state.members, policy)
    progress = _share(state, upgraded)
    deadline = timedelta(seconds=policy.progress_deadline_seconds)
    measured_since = max(end, undisturbed_since(record, state.members) or end)
    disturbances = list_soak_disturbances(record, upgraded, state)
    client_disturbances = list_client_disturbances(state)
    warm = now - (watched_since(upgraded) or now) >= WARM_AFTER
    measured = assess_measurements(record, upgraded, state, policy, warm=warm)
    clients = check_clients(record, state, policy, seconds, now)

    failing_since = datetime.fromisoformat(record.clients_failing_since) if record.clients_failing_since else now
    evidence = measured.list_evidence(overdue=now - measured_since > deadline)
    if not client_disturbances:
        evidence += clients.verdict.list_evidence(overdue=now - max(measured_since, failing_since) > deadline)
    if evidence and not disturbances:
        return _begin_rollback(record, evidence)

    causes = disturbances or client_disturbances
    excuse = f". That may be because {', '.join(causes)}" if causes else ""
    if paused := _pause_for_clients(record, clients, progress, now, excuse):
        return paused
    if measured.result is not AnalysisResult.PASSED:
        is_missing = measured.result is AnalysisResult.UNKNOWN
        return SoakNodes(f"{progress}: {'; '.join(measured.why)}{'' if is_missing else excuse}", paused=True)
    if not clients.conclusive:
        # The last sample follows the end of the soak by a few seconds, which isn't worth reporting as a pause.
        is_late = now - end > timedelta(seconds=ENOUGH_SAMPLED_SECONDS)
        return SoakNodes(f"{progress}: {'; '.join(clients.verdict.why)}", paused=is_late)
    return _record_passed_soak(record, upgraded, state, seconds, "; ".join(clients.verdict.why))


def _pause_for_clients(
    record: UpgradeStatus, clients: ClientCheck, progress: str, now: datetime, excuse: str = ""
) -> Decision | None:
    """Begin, continue or end the pause in which clients fail on the upgraded brokers; None if there is none."""
    is_paused = record.clients_failing_since is not None
    found = f"{progress}: {'; '.join(clients.verdict.why)}{excuse}"
    if clients.are_clients_failing and not is_paused:
        paused = record.model_copy(update={"clients_failing_since": format_time(now)})
        return RecordUpgrade(paused, f"the upgrade is paused, because clients fail. {found}. {_CLIENTS_ADVICE}", True)
    if not is_paused:
        return None
    if clients.verdict.result is AnalysisResult.PASSED:
        resumed = record.model_copy(update={"clients_failing_since": None})
        return RecordUpgrade(resumed, "the upgrade continues, because clients no longer fail on the upgraded brokers")
    return SoakNodes(f"{found}. {_CLIENTS_ADVICE}", paused=True)


def _record_passed_soak(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, seconds: int, clients: str
) -> RecordUpgrade:
    """Record that the ``upgraded`` nodes have passed a soak of ``seconds``. ``clients``: the result of their check."""
    with_loads = baseline.add_loads(record.baseline, state.members, state.window.loads)
    passed = record.model_copy(
        update={
            "soaked": len(upgraded),
            "soak": None,
            "clients": clients or record.clients,
            "nodes": reset_interruptions(record.nodes),
            "baseline": baseline.drop_unsteady_offsets(with_loads, state.samples),
        }
    )
    message = (
        f"the checks passed after {seconds} s of observation, with {len(upgraded)} of {_count_nodes(state)} nodes "
        "upgraded"
    )
    return RecordUpgrade(passed, join_sentences(filter(None, [message, clients])))


def _begin_rollback(record: UpgradeStatus, why: Sequence[str]) -> RecordUpgrade:
    changes = {"phase": UpgradePhase.ROLLING_BACK, "evidence": list(why), "withdrawn": None}
    back = record.model_copy(update=changes | _NO_SOAK)
    return RecordUpgrade(back, f"rolling back the upgrade ({record.what}): {'; '.join(why)}", warning=True)


def _roll_back_nodes(record: UpgradeStatus, state: ObservedUpgrade, now: datetime) -> Decision:
    """Roll upgraded nodes back: broken nodes at once, the others through the restart gate."""
    waiting = _decide_restarts(state)
    if not isinstance(waiting, NodesUpToDate):
        return waiting
    ended = record.model_copy(update={"phase": UpgradePhase.ROLLED_BACK, "ended_at": format_time(now), "nodes": []})
    return RecordUpgrade(ended, f"the upgrade has been rolled back: {record.what}", warning=True)


def _change_target(record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """The next step of an upgrade or rollback whose target has changed before it was finished.

    Nodes that have to be rolled back come first, which happens if the change has failed or the spec is as it was
    before. If nodes then still run the unfinished change (they aren't ``proven``), a new upgrade takes them directly to
    the new target. Otherwise the upgrade ends as reverted.
    """
    if any(member.rolling_back for member in state.members):
        if record.phase is UpgradePhase.PROGRESSING:
            return _withdraw(record, state)
        restart = _decide_restarts(state)
        if not isinstance(restart, NodesUpToDate):
            return restart
    if any(not member.proven and not member.rolling_back for member in state.members):
        begun = _begin_upgrade(record, state, policy, now)
        return RecordUpgrade(
            begun,
            "the upgrade's target has changed, so Sluice is upgrading the nodes directly to the new target: "
            f"{begun.what}",
        )
    restart = _decide_restarts(state)
    if not isinstance(restart, NodesUpToDate):
        return restart
    ended = record.model_copy(update={"phase": UpgradePhase.REVERTED, "ended_at": format_time(now), "nodes": []})
    return RecordUpgrade(
        ended, f"the upgrade has been undone, because its change is no longer in the spec ({record.what})"
    )


def _withdraw(record: UpgradeStatus, state: ObservedUpgrade) -> Decision:
    """Begin to undo an upgrade. If only the Sluice release was put back, healthy nodes wait for permission."""
    release_only = record.cause is UpgradeCause.RELEASE and asks_for_same_spec(record.target, state.target)
    stuck = any(member.node.health is NodeHealth.STUCK or member.node.certificate_expired for member in state.members)
    if release_only and not stuck and not state.permission.granted:
        return _defer_restarts([member for member in state.members if not member.current], state.permission)
    changes = {"phase": UpgradePhase.ROLLING_BACK, "evidence": [WITHDRAWN], "withdrawn": True}
    back = record.model_copy(update=changes | _NO_SOAK)
    return RecordUpgrade(back, f"rolling back the upgrade ({record.what}): {WITHDRAWN}")


def _decide_restarts(state: ObservedUpgrade) -> RestartNode | RestartWait | NodesUpToDate:
    """The restart gate's decision on nodes whose pods are out of date.

    A broken node that is being rolled back is restarted without waiting: it won't recover by itself. A broker
    that is recovering its logs finishes that first.
    """
    nodes, back = [], set()
    for member in state.members:
        node = member.node
        if (
            member.rolling_back
            and node.why_stale is not None
            and node.health is not NodeHealth.READY
            and not (node.recovering and node.health is NodeHealth.STARTING)
        ):
            node = dataclasses.replace(node, health=NodeHealth.STUCK)
            back.add(node.id)
        nodes.append(node)
    leftover = [member.node for member in state.leftover]
    return plan_restart([*nodes, *leftover], state.kafka, back, state.vetoes)


def _share(state: ObservedUpgrade, upgraded: Sequence[UpgradeNode]) -> str:
    return f"{len(upgraded)} of {format_count(_count_nodes(state), 'node')} {is_or_are(len(upgraded))} upgraded"


def _count_nodes(state: ObservedUpgrade) -> int:
    """Nodes that this upgrade is about."""
    return sum(member.since is not None or member.why_target is not None for member in state.members)
