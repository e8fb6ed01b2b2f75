"""The next step of a trial: one broker gets tightened limits, and its clients decide whether the others follow.

A trial never pauses, as an upgrade does, because taking a limit back needs no restart. If clients fail, the limits are
rolled back at once. If anything else could explain that, the trial is *reverted*, and begins again later.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial

from sluice.api.settings_trial import SettingsTrial
from sluice.api.upgrade import Upgrade, UpgradeBaseline, UpgradePhase
from sluice.plan.cluster.config.client_limits import read_limits
from sluice.plan.cluster.config.settings_in_effect import BrokerSettings
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.cluster.upgrade import baseline
from sluice.plan.cluster.upgrade.client_analysis import assess_clients
from sluice.plan.cluster.upgrade.client_samples import ENOUGH_SAMPLED_SECONDS, ClientSample, seconds_of_client_baseline
from sluice.plan.cluster.upgrade.health_analysis import count_lagging_replicas
from sluice.plan.cluster.upgrade.rollback_cause import list_disturbances
from sluice.plan.cluster.upgrade.soak import UpgradeNode, find_compared_brokers
from sluice.plan.cluster.upgrade.soak_analysis import judge_clients
from sluice.plan.times import format_time


@dataclass(frozen=True, kw_only=True)
class ObservedTrial:
    """The inputs for deciding the next step of a trial.

    Attributes:
        settings: the brokers' settings; None if Kafka doesn't respond.
        tightened: the limits of the spec that the brokers don't have yet.
        pod_uid: of the present pod of the trial's broker.
        unseen_seconds: for how long the trial's broker has been ready, while it or the offsets couldn't be read.
    """

    members: Sequence[UpgradeNode]
    kafka: KafkaState | None
    settings: BrokerSettings | None
    tightened: Mapping[str, str] = field(default_factory=dict)
    is_upgrading: bool = False
    retry: str | None = None
    accept: str | None = None
    pod_uid: str | None = None
    samples: Sequence[ClientSample] = ()
    unseen_seconds: float | None = None


@dataclass(frozen=True)
class TrialStep:
    """The trial's next record. ``message`` explains a new phase, or what a running trial is waiting for.

    ``applies``: all brokers get the limits now. ``restarts``: the trial's broker has to restart.
    """

    record: SettingsTrial | None
    message: str = ""
    applies: bool = False
    restarts: bool = False


def plan_trial_step(record: SettingsTrial | None, state: ObservedTrial, policy: Upgrade, now: datetime) -> TrialStep:
    """The next step of a trial. ``record``: ``status.settingsTrial``."""
    if record is None or record.phase in (UpgradePhase.COMPLETE, UpgradePhase.REVERTED):
        return _begin(record, state, now)
    if record.phase is UpgradePhase.ROLLING_BACK:
        return TrialStep(record)
    if state.settings is not None and state.tightened != record.values:
        if record.values.items() <= read_limits(state.settings.defaults).items():
            return end_trial(record, UpgradePhase.COMPLETE, "all brokers have the limits", now)
        return end_trial(record, UpgradePhase.REVERTED, "the limits in the spec have changed", now)
    if state.settings is not None and state.accept == record.started_at:
        return _apply(record, "failures of clients are accepted", now)
    if record.phase is UpgradePhase.ROLLED_BACK:
        return TrialStep(record) if state.retry in (None, record.retry) else _begin(record, state, now)
    return _progress(record, state, policy, now)


def end_trial(record: SettingsTrial, phase: UpgradePhase, why: str, now: datetime) -> TrialStep:
    """The step that ends a trial in this phase."""
    ended = record.model_copy(update={"phase": phase, "ended_at": format_time(now), "baseline": None})
    return TrialStep(ended, f"the trial of {record.what} has ended, because {why}")


def list_trial_disturbances(record: SettingsTrial, state: ObservedTrial) -> list[str]:
    """The circumstances in which clients can't judge the limits. A broker's restart for the trial isn't one."""
    members = [one for one in state.members if not (record.outdated_pod and one.node.id == record.broker)]
    disturbances = list_disturbances(members, state.kafka)
    _, brokers = find_compared_brokers(members)
    if state.kafka is not None:
        disturbances += [f"Kafka has fenced broker {broker}" for broker in sorted(brokers - state.kafka.brokers)]
    if record.broker is not None and record.broker not in find_compared_brokers(state.members)[1]:
        disturbances.append(f"broker {record.broker} no longer serves clients")
    return disturbances


def _begin(previous: SettingsTrial | None, state: ObservedTrial, now: datetime) -> TrialStep:
    if not state.tightened or state.is_upgrading:
        return TrialStep(previous)
    record = SettingsTrial(
        phase=UpgradePhase.PROGRESSING, values=dict(state.tightened), started_at=format_time(now), retry=state.retry
    )
    return TrialStep(record, f"starting a trial of {record.what} on one broker")


def _progress(record: SettingsTrial, state: ObservedTrial, policy: Upgrade, now: datetime) -> TrialStep:
    if state.is_upgrading:
        return end_trial(record, UpgradePhase.REVERTED, "an upgrade goes first", now)
    disturbances = ", ".join(list_trial_disturbances(record, state))
    if record.broker is None or record.baseline is None:
        return TrialStep(record, disturbances) if disturbances else _choose_broker(record, state, policy, now)
    if disturbances:
        return end_trial(record, UpgradePhase.REVERTED, disturbances, now)
    tried = state.settings.tried.get(record.broker) if state.settings else None
    if record.pod_uid is None and tried == set(record.values):
        record = record.model_copy(update={"pod_uid": state.pod_uid})
        return TrialStep(record, f"broker {record.broker} has got the limits")
    if record.pod_uid is not None and tried is not None and tried != set(record.values):
        return end_trial(record, UpgradePhase.REVERTED, f"broker {record.broker} has lost the limits", now)
    canary = next(member for member in state.members if member.node.id == record.broker)
    return _watch_broker(record, canary, state, policy, now) or _soak(record, canary, state, policy, now)


def _choose_broker(record: SettingsTrial, state: ObservedTrial, policy: Upgrade, now: datetime) -> TrialStep:
    """Sample the clients, and choose the broker that they use most. One with limits of its own keeps them."""
    seconds = seconds_of_client_baseline(policy)
    if state.settings is None or not baseline.has_enough_samples(state.samples, seconds):
        return TrialStep(record, "Sluice is measuring the clients for up to a minute")
    serving = sorted(find_compared_brokers(state.members)[1])
    if unanswered := [broker for broker in serving if broker not in state.settings.brokers]:
        return TrialStep(record, f"broker {unanswered[0]} isn't responding")
    candidates = [one for one in serving if not state.settings.has_own_value(one, record.values)]
    if not candidates:
        return _apply(record, "each broker has limits of its own, which take precedence", now)
    measured = baseline.add_samples(None, state.samples, state.members, seconds, now)
    ranks, led = baseline.recall_canary_ranks(measured), Counter(state.samples[-1].leaders.values())
    broker = max(candidates, key=lambda one: (ranks.get(one, 0), led[one]))
    chosen = record.model_copy(update={"broker": broker, "baseline": measured})
    return TrialStep(chosen, f"broker {broker} is getting the limits")


def _watch_broker(
    record: SettingsTrial, canary: UpgradeNode, state: ObservedTrial, policy: Upgrade, now: datetime
) -> TrialStep | None:
    """The step while the clients can't be judged. A limit on connections can lock out Sluice and other nodes too."""
    name = canary.node.name
    if (state.unseen_seconds or 0) >= ENOUGH_SAMPLED_SECONDS:
        why = f"Sluice can't reach {name} or read the clients' offsets"
        return _roll_back(record, [why]) if record.needs_restart else end_trial(record, UpgradePhase.REVERTED, why, now)
    if record.pod_uid is None:
        return TrialStep(record, f"broker {record.broker} is getting the limits")
    if canary.ready_since is not None:
        return None
    since = max(filter(None, (canary.unready_since, canary.progress_at)), default=now)
    if now - since > timedelta(seconds=policy.progress_deadline_seconds):
        return _roll_back(record, [f"{name} hasn't become ready within {policy.progress_deadline_seconds} s"])
    return TrialStep(record.model_copy(update={"soak_since": None}), f"{name} isn't ready")


def _soak(
    record: SettingsTrial, canary: UpgradeNode, state: ObservedTrial, policy: Upgrade, now: datetime
) -> TrialStep:
    """Judge the clients whenever the broker has the limits. Only a pass has to wait for a whole soak."""
    broker, seconds, before = canary.node.id, policy.canary.soak_seconds, record.baseline or UpgradeBaseline()
    end = datetime.fromisoformat(record.soak_since) + timedelta(seconds=seconds) if record.soak_since else None
    is_over = end is not None and now > end
    others = find_compared_brokers(state.members)[1] - {broker}
    assess = partial(assess_clients, baseline=before, upgraded={broker}, unchanged=others)
    clients = judge_clients(state.samples, assess, seconds if is_over else min(seconds, ENOUGH_SAMPLED_SECONDS))
    if clients.are_clients_failing:
        return _roll_back(record, clients.verdict.why)
    if record.outdated_pod == state.pod_uid:
        return TrialStep(record, f"{canary.node.name} has to restart, so that its clients connect again", restarts=True)
    if state.samples and _has_lost_clients(broker, before, state.samples[-1]):
        why = f"broker {broker} has to lead its partitions again. To skip the trial, run kubectl sluice upgrade accept"
        return TrialStep(record.model_copy(update={"soak_since": None}), why)
    if end is None:
        if state.kafka is None or count_lagging_replicas(state.members, state.kafka)[broker]:
            return TrialStep(record, f"{canary.node.name} is catching up")
        return TrialStep(record.model_copy(update={"soak_since": format_time(now)}), f"observing broker {broker}")
    if not is_over or not clients.conclusive or state.unseen_seconds is not None:
        return TrialStep(record, f"Sluice is observing the clients of broker {broker} until {format_time(end)}")
    result = "; ".join(clients.verdict.why)
    return _apply(record.model_copy(update={"clients": result}), f"the check has passed: {result}", now)


def _has_lost_clients(broker: int, before: UpgradeBaseline, sample: ClientSample) -> bool:
    """Whether the broker had steady clients, and only others have them now, so that a pass would prove nothing."""
    steady = baseline.recall_steady_offsets(before) & sample.offsets.keys()
    had_clients = baseline.recall_canary_ranks(before).get(broker)
    return bool(had_clients and steady) and not any(sample.is_served_by(offset, {broker}) for offset in steady)


def _apply(record: SettingsTrial, why: str, now: datetime) -> TrialStep:
    ended = end_trial(record, UpgradePhase.COMPLETE, why, now)
    return TrialStep(ended.record, f"{ended.message}. All brokers have the limits now", applies=True)


def _roll_back(record: SettingsTrial, why: Sequence[str]) -> TrialStep:
    back = record.model_copy(update={"phase": UpgradePhase.ROLLING_BACK, "evidence": list(why)})
    return TrialStep(back, f"rolling back {record.what} on broker {record.broker}: {'; '.join(why)}")
