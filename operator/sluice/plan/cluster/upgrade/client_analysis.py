"""The verdict on upgraded brokers by what happens to the cluster's own clients.

Two witnesses are heard, because each alone can be wrong. A *refusal* (`client_refusals`) can be a new client with a
wrong password, and a *silence* (`client_silences`) can be a batch job that has ended.

=====================================================================  =============================================
Evidence                                                               Verdict
=====================================================================  =============================================
A refusal and any silence, or an error that only a change explains     FAILED: roll back
Failed logins alone, or silence on an upgraded broker alone            UNSETTLED: pause, roll back after the deadline
A topic or group has stopped on the first upgraded broker              UNSETTLED
Any other refusal alone                                                UNKNOWN: pause until it ends or is accepted
Any other silence alone, or nothing                                    PASSED
=====================================================================  =============================================

Silence is the only sign of a refusal that health checks hide, or of a broker that stops accepting connections. So the
canary has to answer for it, although a job may have ended. Later brokers don't: some job ends in every long upgrade.

A pause continues while the upgraded brokers' offsets remain silent. A refused producer soon fills its buffer or exits,
and its whole topic then falls silent without a refusal. That is a worse outage, and not the end of a batch job.
"""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.upgrade import UpgradeBaseline
from sluice.plan.cluster.upgrade.baseline import recall_failure_rates, recall_steady_offsets
from sluice.plan.cluster.upgrade.client_counters import FailureKind
from sluice.plan.cluster.upgrade.client_refusals import ClientRefusal, find_refusals, measure_failure_rates
from sluice.plan.cluster.upgrade.client_samples import ClientSample, count_sampled_seconds, select_latest
from sluice.plan.cluster.upgrade.client_silences import ClientSilence, describe_silences, find_silences, has_grown
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict
from sluice.plan.text import format_count, join_some, name_items

_RECENTLY: Final = timedelta(days=7)
_MOST_REFUSALS: Final = 4
"""The number of refusals that a message describes."""


def assess_clients(
    samples: Sequence[ClientSample],
    baseline: UpgradeBaseline,
    upgraded: Collection[int],
    unchanged: Collection[int],
    *,
    inherited: Collection[int] = (),
    is_paused: bool = False,
    is_hasty: bool = False,
) -> AnalysisVerdict:
    """The verdict on the ``upgraded`` brokers in the samples. A passed verdict says how well clients tested them.

    The ``inherited`` brokers are no canaries, as in `UpgradeNode`. ``is_paused`` is whether clients have already been
    found to fail in this soak. ``is_hasty`` gives groups no time to rebalance, so the verdict is only a suspicion.
    """
    earlier = recall_failure_rates(baseline)
    comparable = [broker for broker in sorted(upgraded) if broker in earlier]
    refusals = find_refusals(samples, comparable, unchanged, earlier)
    silences = find_silences(samples, recall_steady_offsets(baseline), upgraded, is_hasty=is_hasty)
    local = [silence for silence in silences if silence.local]
    in_use = _find_served(samples, baseline, upgraded)
    is_canary = len(set(upgraded).difference(inherited) or upgraded) == 1
    stopped = [
        silence
        for silence in silences
        if any(samples[-1].is_served_by(offset, upgraded) for offset in silence.offsets)
        and (is_paused or (is_canary and (silence.noun, silence.name) not in in_use))
    ]
    if not (refusals or local or stopped):
        unread = [one for one in upgraded if one not in earlier or measure_failure_rates(samples, one) is None]
        return AnalysisVerdict(AnalysisResult.PASSED, _describe_pass(samples, baseline, upgraded, silences, unread))

    why = [refusal.describe() for refusal in refusals[:_MOST_REFUSALS]]
    if not refusals and local:
        why = [f"{one}, although the partitions on unchanged brokers continue" for one in describe_silences(local)]
    elif not refusals:
        why = [f"{one} since the change of {_name_brokers(upgraded)}" for one in describe_silences(stopped)]
    elif silences:
        why += describe_silences(silences)
    elif in_use:
        why.append(f"the clients of {_name_brokers(upgraded)} use {_name_subjects(in_use)}, among others")
    return AnalysisVerdict(_weigh(refusals, silences), why)


def _weigh(refusals: Sequence[ClientRefusal], silences: Sequence[ClientSilence]) -> AnalysisResult:
    """The result if there is a refusal or a silence that counts, as in the table at the top."""
    if (refusals and silences) or any(refusal.failure.is_caused_by_broker for refusal in refusals):
        return AnalysisResult.FAILED
    if not refusals or any(refusal.failure.kind is FailureKind.LOGIN for refusal in refusals):
        return AnalysisResult.UNSETTLED
    return AnalysisResult.UNKNOWN


def describe_recent_settings(changed: Mapping[str, str], now: datetime) -> list[str]:
    """A message on the dynamic settings that changed recently. ``changed`` has the time of each setting's change.

    A limit on connections spares those that are open, so it takes effect at the next restart, whatever its reason is.
    """
    latest_first = sorted(((at, name) for name, at in changed.items()), reverse=True)
    recent = [f"{name} ({at})" for at, name in latest_first if now - datetime.fromisoformat(at) <= _RECENTLY]
    if not recent:
        return []
    return [f"these settings changed recently, and a rollback doesn't undo them: {join_some(recent)}"]


def _describe_pass(
    samples: Sequence[ClientSample],
    baseline: UpgradeBaseline,
    upgraded: Collection[int],
    silences: Sequence[ClientSilence],
    unread: Sequence[int],
) -> list[str]:
    """Messages on the clients that have tested the upgraded brokers, and on the limits of that test."""
    brokers = _name_brokers(upgraded)
    # A client that stopped early in the soak hasn't kept using a broker.
    later = select_latest(samples, count_sampled_seconds(samples) / 2)
    in_use = _find_served(later, baseline, upgraded)
    stopped = _find_served(samples, baseline, upgraded) - in_use
    if baseline.steady_offsets is None:
        messages = [f"only the counters of {brokers} were checked, because Sluice couldn't read the clients' offsets"]
    elif in_use:
        messages = [f"clients kept using {_name_subjects(in_use)} on {brokers}"]
    else:
        messages = [f"no client with steady traffic tested {brokers}" + (" to the end of the soak" if stopped else "")]
    if stopped:
        messages.append(f"the traffic of {_name_subjects(stopped)} stopped there during the soak")
    messages += [f"{one}, but Sluice saw no lasting refusal" for one in describe_silences(silences)]
    if unread:
        counters = f"the counters of {format_count(len(unread), 'broker')} on port 9404"
        messages.append(f"only offsets were checked, because Sluice couldn't read {counters}")
    return messages


def _find_served(
    samples: Sequence[ClientSample], baseline: UpgradeBaseline, upgraded: Collection[int]
) -> set[tuple[str, str]]:
    """The steady topics and groups whose offsets grew on the upgraded brokers, as in `WatchedOffset.subject`."""
    return {
        offset.subject
        for offset in recall_steady_offsets(baseline)
        if samples[-1].is_served_by(offset, upgraded) and has_grown(samples, offset)
    }


def _name_subjects(subjects: Collection[tuple[str, str]]) -> str:
    by_noun = {noun: sorted(name for kind, name in subjects if kind == noun) for noun in ("topic", "group")}
    return " and ".join(name_items(noun, names) for noun, names in by_noun.items() if names)


def _name_brokers(brokers: Collection[int]) -> str:
    return name_items("broker", [str(broker) for broker in sorted(brokers)])
