"""Decides from the probe's measurements and the ISR whether upgraded nodes perform as well as the other nodes.

Pure. A missing measurement is no success: without enough measurements the upgrade pauses.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from statistics import median
from typing import Final

from sluice.api.upgrade_analysis import Analysis
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.cluster.upgrade.load_analysis import NodeLoads
from sluice.plan.cluster.upgrade.prometheus_analysis import QueryResults
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict
from sluice.plan.text import format_occurrences, join_some, name_items

ENOUGH: Final = 3
"""The fewest measurements of one operation through one broker that give a usable median."""
NEVER_SLOW: Final = 0.05
"""Median latency in seconds up to which a broker isn't compared with others: differences are mostly noise."""
ABOUT_AS_SLOW: Final = 1.25
"""Factor by which a latency beyond the absolute limit may exceed that before the upgrade, and still pass."""
WARM_AFTER: Final = timedelta(minutes=1)
"""Time for which a broker may be slow after its start (cold JIT and caches), however short its soak."""


@dataclass(frozen=True)
class ProbeResults:
    """The probe's results for one broker in a window: seconds by operation, in order, and the number of failures."""

    seconds: Mapping[str, Sequence[float]] = field(default_factory=dict)
    failures: int = 0
    last_failure: str = ""


MeasuredSince = Callable[[datetime], Mapping[int, ProbeResults]]
"""A function that returns the measurements from a given time on, by broker."""


def with_latest_failures(
    measured: Mapping[int, ProbeResults], latest: Mapping[int, ProbeResults]
) -> dict[int, ProbeResults]:
    """The ``measured`` results, with the failures of the ``latest`` part only: failures that are over don't count."""
    return {
        broker: replace(results, failures=last.failures, last_failure=last.last_failure)
        for broker, results in measured.items()
        for last in (latest.get(broker, ProbeResults()),)
    }


@dataclass(frozen=True)
class SoakWindow:
    """Measurements since the soak began: the time in which upgraded nodes are watched before the next upgrade.

    Attributes:
        measured: the probe's results by broker; None if the probe is turned off.
        kafka: the state of partitions, if Kafka answers.
        loads: the nodes' own metrics; None if that analysis is turned off.
        answers: results of the user's Prometheus queries.
    """

    measured: Mapping[int, ProbeResults] | None
    kafka: KafkaState | None
    loads: NodeLoads | None = None
    answers: Sequence[QueryResults] = ()


def assess_probes(
    upgraded: Collection[int],
    others: Collection[int],
    window: SoakWindow,
    policy: Analysis,
    down: Collection[int] = (),
    *,
    warm: bool = True,
    millis_before: Mapping[str, int] | None = None,
    own_millis_before: Mapping[int, Mapping[str, int]] | None = None,
) -> AnalysisVerdict:
    """Assess upgraded brokers at the end of their soak, by the probe's failures and latencies, and by the ISR.

    Args:
        others: ids of brokers that aren't upgraded.
        down: ids among ``others`` that can't run until they are upgraded too, so no measurements are expected.
        warm: whether the upgraded brokers have run for `WARM_AFTER`; until then being slow is no failure.
        millis_before: the probe's latencies before the upgrade, by operation.
        own_millis_before: the same through each broker, by its id.
    """
    failed = assess_probe_failures(upgraded, others, window.measured, policy)
    if failed.result is not AnalysisResult.PASSED or not upgraded:
        return failed
    unknown: list[str] = []
    slow: list[str] = []
    if window.measured is not None:
        slow = _describe_slow(upgraded, others, window.measured, policy, millis_before or {}, own_millis_before or {})
        unknown += _describe_unmeasured(upgraded, set(others) - set(down), window.measured)
    if slow:
        return AnalysisVerdict(AnalysisResult.FAILED if warm else AnalysisResult.UNSETTLED, slow)
    if window.kafka is None:
        unknown.append("Kafka isn't responding, so the state of its partitions is unknown")
    else:
        # These only pause the upgrade: whether an upgraded node can catch up at all is judged in `health_analysis`.
        unknown += [*_describe_out_of_sync(upgraded, window.kafka), *_describe_below_minimum(upgraded, window.kafka)]
    return AnalysisVerdict(AnalysisResult.UNKNOWN, unknown) if unknown else AnalysisVerdict(AnalysisResult.PASSED)


def assess_probe_failures(
    upgraded: Collection[int], others: Collection[int], measured: Mapping[int, ProbeResults] | None, policy: Analysis
) -> AnalysisVerdict:
    """Fail an upgrade immediately if the probe fails through upgraded brokers, but not through the ``others``.

    ``measured`` has the probe's results by broker, or is None if the probe is turned off. If all brokers are upgraded
    and all fail, the network or Kafka may be the cause, so the verdict is UNSETTLED.
    """
    if measured is None:
        return AnalysisVerdict(AnalysisResult.PASSED)
    failing = {broker: results for broker, results in measured.items() if results.failures > policy.failure_limit}
    ill = sorted(failing.keys() & set(upgraded))
    if not ill:
        return AnalysisVerdict(AnalysisResult.PASSED)
    if also := sorted(failing.keys() & set(others)):
        return AnalysisVerdict(
            AnalysisResult.UNKNOWN,
            [
                f"the probe fails on brokers {', '.join(map(str, [*ill, *also]))}, including brokers that aren't "
                "upgraded, so the upgrade may not be the cause"
            ],
        )
    do_all_fail = len(ill) > 1 and not others and set(ill) == set(upgraded)
    return AnalysisVerdict(
        AnalysisResult.UNSETTLED if do_all_fail else AnalysisResult.FAILED,
        [
            (
                f"the probe failed {format_occurrences(failing[broker].failures)} on broker {broker}; the limit is "
                f"{policy.failure_limit}. The last error was: {failing[broker].last_failure.rstrip('.')}"
            )
            for broker in ill
        ],
    )


def _describe_unmeasured(
    upgraded: Collection[int], others: Collection[int], measured: Mapping[int, ProbeResults]
) -> list[str]:
    """A message on upgraded brokers with too few measurements, and on the ``others`` if none has enough."""
    few = {
        broker
        for broker in (*upgraded, *others)
        if len(measured.get(broker, ProbeResults()).seconds.get("end_to_end", ())) < ENOUGH
    }
    missing = few if few.issuperset(others) else few & set(upgraded)
    if not missing:
        return []
    brokers = name_items("broker", [str(broker) for broker in sorted(missing)])
    return [f"the probe has measured {brokers} fewer than {ENOUGH} times"]


def _describe_slow(
    upgraded: Collection[int],
    others: Collection[int],
    measured: Mapping[int, ProbeResults],
    policy: Analysis,
    millis_before: Mapping[str, int],
    own_millis_before: Mapping[int, Mapping[str, int]],
) -> list[str]:
    """A message for each of the probe's operations that is too slow on an upgraded broker.

    Latencies are compared with those on the ``others``, which aren't upgraded, and with those before the upgrade.
    """
    reference: dict[str, list[float]] = {}
    for broker in others:
        for operation, seconds in measured.get(broker, ProbeResults()).seconds.items():
            reference.setdefault(operation, []).extend(_warm_samples(seconds))
    reasons: list[str] = []
    for broker in sorted(upgraded):
        for operation, seconds in measured.get(broker, ProbeResults()).seconds.items():
            if len(seconds) < ENOUGH:
                continue
            latency = median(_warm_samples(seconds))
            own_before = own_millis_before.get(broker, {}).get(operation, 0)
            limit = _describe_exceeded_limit(
                latency, millis_before.get(operation, 0), own_before, reference.get(operation, []), policy
            )
            if limit is not None:
                reasons.append(
                    f"the probe's median {operation} latency on broker {broker} was {_millis(latency)}; the limit is "
                    f"{limit}"
                )
    return reasons


def _describe_exceeded_limit(
    latency: float, millis_before: int, own_millis_before: int, on_other_brokers: Sequence[float], policy: Analysis
) -> str | None:
    """The absolute or relative limit that a median ``latency`` in seconds exceeds; None if it is within both."""
    if latency * 1000 > max(policy.max_latency_millis, max(millis_before, own_millis_before) * ABOUT_AS_SLOW):
        return f"{policy.max_latency_millis} ms"
    if latency <= NEVER_SLOW or len(on_other_brokers) < ENOUGH:
        return None
    usual = median(on_other_brokers)
    source = "the latency on other brokers"
    if own_millis_before / 1000 > usual:
        usual = own_millis_before / 1000
        source = "its latency before the upgrade"
    if latency > usual * policy.max_latency_percent / 100:
        return f"{policy.max_latency_percent} % of {source} ({_millis(usual)})"
    return None


def _warm_samples(seconds: Sequence[float]) -> Sequence[float]:
    """The later half of the samples, if it is large enough: a broker is slower just after its start."""
    later = seconds[len(seconds) // 2 :]
    return later if len(later) >= ENOUGH else seconds


def _describe_out_of_sync(upgraded: Collection[int], kafka: KafkaState) -> list[str]:
    """A message on out-of-sync replicas of upgraded brokers, except those that a reassignment adds."""
    behind = [
        f"{partition.name} on broker {broker}"
        for partition in kafka.partitions
        for broker in sorted((partition.staying - partition.adding - partition.isr) & set(upgraded))
    ]
    return [f"replicas on upgraded brokers aren't in sync: {join_some(behind)}"] if behind else []


def _describe_below_minimum(upgraded: Collection[int], kafka: KafkaState) -> list[str]:
    """A message on upgraded brokers' partitions that are below min ISR and have replicas out of sync."""
    short = [
        f"{partition.name} ({len(partition.isr)} of {partition.min_isr} in sync)"
        for partition in kafka.partitions
        if partition.replicas & set(upgraded) and len(partition.isr) < min(partition.min_isr, len(partition.replicas))
    ]
    return [f"partitions are below min.insync.replicas: {join_some(short)}"] if short else []


def _millis(seconds: float) -> str:
    return f"{seconds * 1000:.0f} ms"
