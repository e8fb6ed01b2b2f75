"""The next step of an upgrade of nodes: a canary, soaks with analysis, further nodes, or a rollback.

Pure: it uses observations and one record in the status, which is written before anything relies on it, so the operator
may be killed between any two steps. A node's former revision is stored on its StatefulSet in the same write that
upgrades it, so a rollback is always possible.

Which node may go down at all is decided by the gate of every restart (`sluice.plan.cluster.restart_gate`), in its
order: nodes that don't work, followers among the controllers, the active controller, brokers. So the first node is a
controller that doesn't lead. A node that is controller and broker is canary for both; where controllers are nodes of
their own, the first broker is a canary too, once all controllers are upgraded.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.upgrade import Upgrade, UpgradeCause, UpgradePhase, UpgradeStatus
from sluice.plan.cluster.restart_gate import (
    KafkaState,
    NodeHealth,
    NodeState,
    NodesUpToDate,
    RestartNode,
    RestartWait,
    plan_restart,
)
from sluice.plan.cluster.upgrade.health_analysis import (
    describe_lagging_nodes,
    list_health_objections,
    reset_interruptions,
    track_upgraded_nodes,
)
from sluice.plan.cluster.upgrade.load_analysis import assess_loads
from sluice.plan.cluster.upgrade.probe_analysis import WARM_AFTER, SoakWindow, assess_probe_failures, assess_probes
from sluice.plan.cluster.upgrade.prometheus_analysis import (
    assess_answers,
    assess_query_failures,
    describe_silent_queries,
)
from sluice.plan.cluster.upgrade.soak import UpgradeNode, find_peers, soak_seconds, sort_upgraded, watched_since
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, gravest_verdict
from sluice.plan.maintenance_windows import ALWAYS, RestartPermission
from sluice.plan.text import format_count, is_or_are
from sluice.plan.times import format_time

_NO_LONGER: Final = "the spec no longer asks for it"


@dataclass(frozen=True)
class ObservedUpgrade:
    """The inputs for deciding the next step of an upgrade.

    ``target``: see `format_target`. ``retry``: value of the retry annotation. ``permission``: whether nodes may restart
    for a new Sluice release alone. ``vetoes``: reasons to delay restarts briefly, by node id.
    """

    target: str
    members: Sequence[UpgradeNode]
    kafka: KafkaState | None
    window: SoakWindow
    from_version: str | None = None
    to_version: str | None = None
    retry: str | None = None
    permission: RestartPermission = ALWAYS
    vetoes: Mapping[int, str] = field(default_factory=dict)


@dataclass(frozen=True)
class RecordUpgrade:
    """Write this upgrade status before the next step. ``message``: the text of its Event; empty for none."""

    status: UpgradeStatus
    message: str
    warning: bool = False


@dataclass(frozen=True)
class AdvanceNode:
    """Upgrade this node: restart it with the revision that the spec asks for."""

    node: NodeState
    why: str
    notes: Sequence[str] = ()


@dataclass(frozen=True)
class SoakNodes:
    """Keep watching the upgraded nodes. ``paused``: measurements are missing, or must improve first."""

    why: str
    paused: bool = False


@dataclass(frozen=True)
class DeferRestarts:
    """Postpone restarts, such as those for a new Sluice release until a maintenance window opens."""

    why: str


Decision = RecordUpgrade | AdvanceNode | RestartNode | SoakNodes | RestartWait | DeferRestarts | NodesUpToDate


def format_target(asked: str, release: str) -> str:
    """An upgrade's target, made of two hashes: of the spec's request, and of the release of Sluice that runs it."""
    return f"{asked} {release}"


def needs_rollback(record: UpgradeStatus | None, target: str) -> bool:
    """Whether the recorded upgrade to ``target`` has failed, so that nodes must run their former revision.

    A failed change of the spec isn't retried under another Sluice release. If only a release was the cause, the next
    release is a new target.
    """
    if record is None or record.phase not in (UpgradePhase.ROLLING_BACK, UpgradePhase.ROLLED_BACK):
        return False
    if record.cause is UpgradeCause.SPEC:
        return _spec_part(record.target) == _spec_part(target)
    return record.target == target


def is_upgrade_in_charge(record: UpgradeStatus | None, target: str) -> bool:
    """Whether a running or failed upgrade decides which nodes run ``target``, rather than the spec alone."""
    return is_upgrading(record) or needs_rollback(record, target)


def is_upgrading(record: UpgradeStatus | None) -> bool:
    """Whether an upgrade has begun and neither completed nor been rolled back."""
    return record is not None and record.phase in (UpgradePhase.PROGRESSING, UpgradePhase.ROLLING_BACK)


def plan_upgrade_step(record: UpgradeStatus | None, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """The next step of an upgrade or a plain restart, as for a new certificate. ``record``: ``status.upgrade``."""
    wanted = [member for member in state.members if member.why_target is not None]
    back = needs_rollback(record, state.target)
    if record is not None:
        match record.phase:
            case UpgradePhase.PROGRESSING if record.target == state.target:
                return _progress(record, state, policy, now)
            case UpgradePhase.ROLLING_BACK if back:
                return _roll_back_nodes(record, state, now)
            case UpgradePhase.ROLLED_BACK if back and wanted and state.retry in (None, record.retry):
                return _decide_restarts(state)
    if record is not None and is_upgrading(record):
        return _change_target(record, state, now)
    if record is not None and record.phase is UpgradePhase.ROLLED_BACK and not (back and wanted):
        reverted = record.model_copy(update={"phase": UpgradePhase.REVERTED})
        return RecordUpgrade(reverted, f"the spec no longer asks for the upgrade: {record.what}")
    first = _decide_restarts(state)
    if not isinstance(first, NodesUpToDate) or not wanted:
        return first
    release_only = all(member.release_only for member in wanted)
    works = any(member.node.health is NodeHealth.READY for member in state.members)
    # While no node works, a canary would wait for a quorum in vain. Only the roll annotation restarts all at once.
    if release_only and not (state.permission.forced or (state.permission.open and works)):
        return _defer_restarts(wanted, state.permission)
    what = wanted[0].why_target or ""
    begun = UpgradeStatus(
        phase=UpgradePhase.PROGRESSING,
        target=state.target,
        what=what,
        cause=UpgradeCause.RELEASE if release_only else UpgradeCause.SPEC,
        at_once=release_only and state.permission.forced,
        from_version=state.from_version,
        to_version=state.to_version,
        started_at=format_time(now),
        nodes=track_upgraded_nodes(sort_upgraded(state.members), (), state.kafka, now),
        retry=state.retry,
    )
    return RecordUpgrade(begun, f"an upgrade of {format_count(len(wanted), 'node')} begins: {what}")


def _progress(record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, now: datetime) -> Decision:
    """The next step of a running upgrade, beginning with the health of the nodes that are upgraded already."""
    upgraded = sort_upgraded(state.members)
    nodes = track_upgraded_nodes(upgraded, record.nodes, state.kafka, now)
    updated = record.model_copy(update={"nodes": nodes})
    if failed := list_health_objections(upgraded, nodes, policy, now):
        return _begin_rollback(updated, failed)
    if nodes != record.nodes:
        return RecordUpgrade(updated, "")
    decision = _continue_upgrade(record, upgraded, state, policy, now)
    if (
        isinstance(decision, RestartWait)
        and not decision.brief
        and (failed := describe_lagging_nodes(upgraded, nodes, policy, now))
    ):
        return _begin_rollback(record, failed)
    return decision


def _continue_upgrade(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> Decision:
    """The next step of an upgrade without objections: restarts for other reasons, a soak, or another node."""
    waiting = _decide_restarts(state)
    if not isinstance(waiting, NodesUpToDate):
        return waiting
    unready = [member.node for member in upgraded if not member.ready]
    if unready:
        stuck = any(node.health is NodeHealth.STUCK for node in unready)
        return RestartWait([f"{node.name} isn't ready: {node.trouble or node.health.value}" for node in unready], stuck)
    if record.soaked != len(upgraded):
        soaked = _soak(record, upgraded, state, policy, now)
        if soaked is not None:
            return soaked
    return _choose_next_node(record, state, now)


def _choose_next_node(record: UpgradeStatus, state: ObservedUpgrade, now: datetime) -> Decision:
    """Upgrade the node that the restart gate chooses, or complete the upgrade if none is left."""
    candidates = [
        dataclasses.replace(member.node, why_stale=member.why_target, lacks=member.target_lacks)
        for member in state.members
    ]
    permitted = record.cause is not UpgradeCause.RELEASE or record.at_once or state.permission.open
    chosen = plan_restart(candidates, state.kafka, vetoes=state.vetoes if permitted else {})
    if isinstance(chosen, RestartNode):
        if not permitted:
            if state.permission.forced:
                return RecordUpgrade(
                    record.model_copy(update={"at_once": True}), f"the upgrade continues: {record.what}"
                )
            return _defer_restarts(
                [member for member in state.members if member.why_target is not None], state.permission
            )
        return AdvanceNode(chosen.node, chosen.why, chosen.notes)
    if isinstance(chosen, NodesUpToDate):
        ended = record.model_copy(update={"phase": UpgradePhase.COMPLETE, "ended_at": format_time(now)})
        return RecordUpgrade(ended, f"the upgrade is complete: {record.what}")
    return chosen


def _defer_restarts(members: Sequence[UpgradeNode], permission: RestartPermission) -> DeferRestarts:
    what = next((member.why_target for member in members if member.why_target), "the former pod template")
    return DeferRestarts(
        f"{format_count(len(members), 'node', 'run')} the pod template of another Sluice release. The restart "
        f"({what}) comes {permission.describe_next_chance()}"
    )


def _soak(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> Decision | None:
    """The soak that is due after the latest upgraded node, or None if there is none."""
    seconds = soak_seconds(upgraded, state.members, policy)
    if seconds == 0:
        return None
    since = watched_since(upgraded) or now
    probed = {member.node.id for member in state.members if member.node.broker and not member.node.leaving}
    brokers = probed & {member.node.id for member in upgraded}
    others = probed - brokers
    window, analysis = state.window, policy.analysis
    early = gravest_verdict(
        assess_probe_failures(brokers, others, window.measured, analysis),
        assess_query_failures(window.answers, analysis.failure_limit),
    )
    if early.result is AnalysisResult.FAILED:
        return _begin_rollback(record, early.why)
    end = since + timedelta(seconds=seconds)
    if now < end:
        watched = f"{_share(state, upgraded)}, and observed until {format_time(end)}"
        unanswered = describe_silent_queries(window.answers)
        return SoakNodes(f"{watched}; {unanswered}" if unanswered else watched, paused=bool(unanswered))
    down, warm = {member.node.id for member in state.members if member.hopeless}, now - since >= WARM_AFTER
    verdict = gravest_verdict(
        assess_probes(brokers, others, window, analysis, down, warm=warm),
        assess_loads(find_peers(upgraded, state.members), window.loads, analysis.load, warm=warm),
        assess_answers(window.answers, analysis.failure_limit),
    )
    match verdict.result:
        case AnalysisResult.FAILED:
            return _begin_rollback(record, verdict.why)
        case AnalysisResult.UNSETTLED if now - end > timedelta(seconds=policy.progress_deadline_seconds):
            return _begin_rollback(record, verdict.why)
        case AnalysisResult.UNSETTLED | AnalysisResult.UNKNOWN:
            return SoakNodes(f"{_share(state, upgraded)}: {'; '.join(verdict.why)}", paused=True)
    passed = record.model_copy(update={"soaked": len(upgraded), "nodes": reset_interruptions(record.nodes)})
    return RecordUpgrade(
        passed, f"{len(upgraded)} of {_count_nodes(state)} upgraded nodes passed {seconds} s of observation"
    )


def _begin_rollback(record: UpgradeStatus, why: Sequence[str]) -> RecordUpgrade:
    back = record.model_copy(update={"phase": UpgradePhase.ROLLING_BACK, "evidence": list(why)})
    return RecordUpgrade(back, f"the upgrade is rolled back ({record.what}): {'; '.join(why)}", warning=True)


def _roll_back_nodes(record: UpgradeStatus, state: ObservedUpgrade, now: datetime) -> Decision:
    """Roll upgraded nodes back: broken nodes at once, the others through the restart gate."""
    waiting = _decide_restarts(state)
    if not isinstance(waiting, NodesUpToDate):
        return waiting
    # An upgrade that a change of the spec has undone didn't fail, so the spec may ask for it again.
    phase = UpgradePhase.REVERTED if record.evidence == [_NO_LONGER] else UpgradePhase.ROLLED_BACK
    ended = record.model_copy(update={"phase": phase, "ended_at": format_time(now), "nodes": []})
    return RecordUpgrade(ended, f"the upgrade has been rolled back: {record.what}", warning=True)


def _change_target(record: UpgradeStatus, state: ObservedUpgrade, now: datetime) -> Decision:
    """Roll a running upgrade back first, because the target has changed.

    If only the Sluice release differs, healthy nodes stay as they are until a restart is permitted.
    """
    release_only = record.cause is UpgradeCause.RELEASE and _spec_part(record.target) == _spec_part(state.target)
    stuck = any(member.node.health is NodeHealth.STUCK or member.node.certificate_expired for member in state.members)
    if release_only and not stuck and record.phase is UpgradePhase.PROGRESSING and not state.permission.granted:
        return _defer_restarts([member for member in state.members if not member.current], state.permission)
    if record.phase is UpgradePhase.PROGRESSING and any(member.rolling_back for member in state.members):
        back = record.model_copy(update={"phase": UpgradePhase.ROLLING_BACK, "evidence": [_NO_LONGER]})
        return RecordUpgrade(back, f"the upgrade is rolled back ({record.what}): {_NO_LONGER}")
    waiting = _decide_restarts(state)
    if not isinstance(waiting, NodesUpToDate):
        return waiting
    ended = record.model_copy(update={"phase": UpgradePhase.REVERTED, "ended_at": format_time(now), "nodes": []})
    return RecordUpgrade(ended, f"the upgrade has been undone, since the spec no longer asks for it: {record.what}")


def _decide_restarts(state: ObservedUpgrade) -> RestartNode | RestartWait | NodesUpToDate:
    """The restart gate's decision on nodes whose pods are out of date.

    A broken node that is being rolled back is restarted without waiting: it won't recover by itself.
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
    return plan_restart(nodes, state.kafka, back, state.vetoes)


def _share(state: ObservedUpgrade, upgraded: Sequence[UpgradeNode]) -> str:
    return f"{len(upgraded)} of {format_count(_count_nodes(state), 'node')} {is_or_are(len(upgraded))} upgraded"


def _count_nodes(state: ObservedUpgrade) -> int:
    """Nodes that this upgrade is about."""
    return sum(member.since is not None or member.why_target is not None for member in state.members)


def _spec_part(target: str) -> str:
    """The part of a target that the spec decides."""
    return target.partition(" ")[0]
