"""The analyses of a soak, applied to an observed upgrade: which brokers and which measurements each of them gets."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from typing import NamedTuple

from sluice.api.upgrade import Upgrade, UpgradeStatus
from sluice.plan.cluster.upgrade.baseline import (
    has_client_baseline,
    recall_loads,
    recall_own_latencies,
    recall_own_loads,
)
from sluice.plan.cluster.upgrade.client_analysis import assess_clients, describe_recent_settings
from sluice.plan.cluster.upgrade.client_samples import (
    ENOUGH_SAMPLED_SECONDS,
    LONGEST_JUDGED_SECONDS,
    PARTS,
    ClientSample,
    count_sampled_seconds,
    select_latest,
)
from sluice.plan.cluster.upgrade.health_analysis import count_lagging_replicas
from sluice.plan.cluster.upgrade.load_analysis import assess_loads
from sluice.plan.cluster.upgrade.observed_upgrade import ObservedUpgrade
from sluice.plan.cluster.upgrade.probe_analysis import assess_probe_failures, assess_probes
from sluice.plan.cluster.upgrade.prometheus_analysis import assess_answers, assess_query_failures
from sluice.plan.cluster.upgrade.rollback_cause import list_disturbances
from sluice.plan.cluster.upgrade.soak import (
    UpgradeNode,
    find_compared_brokers,
    find_peers,
    undisturbed_since,
    watched_since,
)
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict, gravest_verdict


class ClientCheck(NamedTuple):
    """The verdict on the clients. One that isn't ``conclusive`` only says why Sluice has to keep observing them."""

    verdict: AnalysisVerdict
    conclusive: bool = True

    @property
    def are_clients_failing(self) -> bool:
        """Whether clients have failed on the upgraded brokers for a whole period."""
        return self.conclusive and self.verdict.result is not AnalysisResult.PASSED


def list_soak_obstacles(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, now: datetime
) -> list[str]:
    """The reasons why the clock of a soak can't start, although the upgraded nodes are ready."""
    if state.kafka is None:
        return ["Kafka isn't responding, so the state of its partitions is unknown"]
    lagging = count_lagging_replicas(state.all_nodes, state.kafka)
    ids = [member.node.id for member in upgraded]
    if behind := [f"node {node} is catching up" for node in ids if lagging[node]]:
        return behind
    # If the elections keep failing, the soak has to do without them, and reports that no client tested the brokers.
    caught_up = [datetime.fromisoformat(node.waited_until) for node in record.nodes if node.waited_until]
    if now - max([watched_since(upgraded) or now, *caught_up]) > timedelta(seconds=policy.progress_deadline_seconds):
        return []
    return [f"node {node} doesn't lead its partitions again yet" for node in ids if node in state.awaiting_leadership]


def list_soak_disturbances(record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade) -> list[str]:
    """The circumstances that could explain bad measurements, so that the new revision isn't blamed for them."""
    disturbances = list_disturbances(state.all_nodes, state.kafka)
    excused = {node.id for node in record.nodes if node.waits_for or (node.behind_since and node.id in state.gaining)}
    disturbances += [f"{member.node.name} is catching up" for member in upgraded if member.node.id in excused]
    if state.returning:
        disturbances.append(f"{state.returning} is catching up after a requested restart")
    return disturbances


def assess_early_failures(state: ObservedUpgrade, policy: Upgrade) -> AnalysisVerdict:
    """The verdict on failed probes and queries, which can end a soak before its time is over."""
    brokers, others = find_compared_brokers(state.members)
    return gravest_verdict(
        assess_probe_failures(brokers, others, state.window.measured, policy.analysis),
        assess_query_failures(state.window.answers, policy.analysis.failure_limit),
    )


def assess_measurements(
    record: UpgradeStatus, upgraded: Sequence[UpgradeNode], state: ObservedUpgrade, policy: Upgrade, *, warm: bool
) -> AnalysisVerdict:
    """The verdict on the probe, the nodes' load and the Prometheus queries at the end of a soak."""
    brokers, others = find_compared_brokers(state.members)
    baseline = record.baseline
    probes = assess_probes(
        brokers,
        others,
        state.window,
        policy.analysis,
        down={member.node.id for member in state.members if member.hopeless},
        warm=warm,
        millis_before=baseline.latency_millis if baseline else None,
        own_millis_before=recall_own_latencies(baseline),
    )
    loads = assess_loads(
        find_peers(upgraded, state.members),
        state.window.loads,
        policy.analysis.load,
        warm=warm,
        before=recall_loads(baseline, upgraded),
        own_before=recall_own_loads(baseline),
    )
    return gravest_verdict(probes, loads, assess_answers(state.window.answers, policy.analysis.failure_limit))


def explain_unchecked_clients(record: UpgradeStatus, members: Sequence[UpgradeNode], policy: Upgrade) -> str | None:
    """The reason why this soak doesn't judge the clients; empty if it is obvious, and None if the soak does."""
    brokers, others = find_compared_brokers(members)
    if not policy.analysis.clients.enabled or not brokers or (not others and record.clients):
        return ""
    if record.client_failures_accepted:
        return "clients weren't checked, because their failures are accepted for this upgrade"
    if not others:
        return "clients weren't checked, because there is no unchanged broker to compare with"
    if record.baseline is None or not has_client_baseline(record.baseline):
        return (
            "clients weren't checked, because Sluice couldn't sample them in a healthy cluster before the first broker "
            "restarted"
        )
    return None


def check_clients(
    record: UpgradeStatus, state: ObservedUpgrade, policy: Upgrade, seconds: int, now: datetime
) -> ClientCheck:
    """Judge the upgraded brokers by what has happened to their clients in the last ``seconds``."""
    unchecked = explain_unchecked_clients(record, state.members, policy)
    if unchecked is not None or record.baseline is None:
        return ClientCheck(AnalysisVerdict(AnalysisResult.PASSED, [unchecked] if unchecked else []))
    # Another node's absence can make clients fail, so only the time since its return counts against the change.
    since = (undisturbed_since(record, state.members) or now).timestamp()
    brokers, others = find_compared_brokers(state.members)
    is_paused = record.clients_failing_since is not None
    inherited = {member.node.id for member in state.members if member.inherited}
    assess = partial(assess_clients, baseline=record.baseline, upgraded=brokers, unchanged=others, inherited=inherited)
    check = judge_clients(state.samples, assess, seconds, since=since, is_paused=is_paused)
    if not check.are_clients_failing:
        return check
    why = [*check.verdict.why, *describe_recent_settings(state.settings, now)]
    return ClientCheck(replace(check.verdict, why=why))


def judge_clients(
    taken: Sequence[ClientSample],
    assess: Callable[..., AnalysisVerdict],
    seconds: int,
    *,
    since: float = 0,
    is_paused: bool = False,
) -> ClientCheck:
    """Apply ``assess`` to the last ``seconds`` of the samples. Only failures ``since`` that time are conclusive."""
    fewest = taken[-PARTS - 1 :]
    samples = max(select_latest(taken, min(seconds, LONGEST_JUDGED_SECONDS)), fewest, key=len)
    enough = min(seconds, ENOUGH_SAMPLED_SECONDS)
    if count_sampled_seconds(samples) < enough:
        return _keep_observing("Sluice hasn't sampled the clients for long enough yet")

    undisturbed = [sample for sample in samples if sample.at >= since - 1]
    is_undisturbed = len(undisturbed) > PARTS and count_sampled_seconds(undisturbed) >= enough
    verdict = assess(undisturbed if is_undisturbed else samples, is_paused=is_paused)
    if verdict.result is not AnalysisResult.PASSED and is_undisturbed:
        return ClientCheck(verdict)
    if samples[-1].error:
        return _keep_observing(
            f"the clients' offsets can't be read: {samples[-1].error} (to upgrade without them, set "
            "upgrade.analysis.clients.enabled: false)"
        )
    # Failures that have only just begun may turn out to last. A short soak can never confirm that of a group.
    is_hasty = seconds >= ENOUGH_SAMPLED_SECONDS
    suspected = assess(fewest, is_hasty=is_hasty) if verdict.result is AnalysisResult.PASSED else verdict
    if suspected.result is AnalysisResult.PASSED:
        return ClientCheck(verdict)
    return _keep_observing(f"{'; '.join(suspected.why)}. Sluice is observing whether that lasts")


def list_client_disturbances(state: ObservedUpgrade) -> list[str]:
    """The unchanged brokers whose lag makes partitions refuse writes, whichever broker leads them."""
    partitions = state.kafka.partitions if state.kafka is not None else ()
    missed = {broker for part in partitions if len(part.isr) < part.min_isr for broker in part.replicas - part.isr}
    return [f"{one.node.name} is out of sync" for one in state.members if one.proven and one.node.id in missed]


def _keep_observing(why: str) -> ClientCheck:
    return ClientCheck(AnalysisVerdict(AnalysisResult.UNKNOWN, [why]), conclusive=False)
