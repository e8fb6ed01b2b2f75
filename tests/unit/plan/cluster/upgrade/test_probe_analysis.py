"""Whether upgraded brokers do as well as the others."""

from dataclasses import replace

import pytest

from sluice.api.upgrade_analysis import Analysis
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, PartitionState
from sluice.plan.cluster.upgrade.baseline import measure_latencies
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults, SoakWindow, assess_probes, with_latest_failures
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict
from sluice.plan.kafka_types import QuorumDescription, TopicPartition


def measured(seconds: float, times: int = 5, failures: int = 0) -> ProbeResults:
    return ProbeResults({"produce": [seconds] * times, "end_to_end": [seconds] * times}, failures, "produce: no answer")


def kafka(*isr: int, min_isr: int = 2) -> KafkaState:
    all_of_them = frozenset({0, 1, 2})
    part = PartitionState(
        name=TopicPartition("orders", 0), replicas=all_of_them, isr=frozenset(isr), min_isr=min_isr, staying=all_of_them
    )
    return KafkaState(all_of_them, QuorumDescription(0, 1, 0, (), ()), [part])


def of(canary: ProbeResults | None, other: ProbeResults | None, seen: KafkaState | None = None) -> AnalysisVerdict:
    found = {broker: m for broker, m in ((1, canary), (0, other), (2, other)) if m is not None}
    return assess_probes({1}, {0, 2}, SoakWindow(found, seen or kafka(0, 1, 2)), Analysis())


def test_a_broker_that_is_as_fast_as_the_others_passes() -> None:
    assert of(measured(0.01), measured(0.008)).result is AnalysisResult.PASSED


def test_a_missing_measurement_is_no_success_and_no_failure() -> None:
    assert of(None, measured(0.01)).result is AnalysisResult.UNKNOWN
    assert of(measured(0.01, times=2), measured(0.01)).result is AnalysisResult.UNKNOWN
    assert assess_probes({1}, {0}, SoakWindow({1: measured(0.01)}, None), Analysis()).result is AnalysisResult.UNKNOWN


def test_slow_is_what_is_beyond_the_limit_or_far_beyond_the_others() -> None:
    assert of(measured(1.5), measured(1.4)).result is AnalysisResult.FAILED, "whatever the others do"
    assert of(measured(0.4), measured(0.1)).result is AnalysisResult.FAILED
    assert of(measured(0.4), measured(0.2)).result is AnalysisResult.PASSED, "all are slow just now"
    assert of(measured(0.04), measured(0.002)).result is AnalysisResult.PASSED, "milliseconds are noise"


def test_a_broker_may_be_slow_while_it_warms_up() -> None:
    times = [2.0, 1.0, 0.5, 0.2, 0.04, 0.04, 0.04, 0.04]
    warming, slowing = (ProbeResults({"end_to_end": order, "produce": order}) for order in (times, times[::-1]))
    assert of(warming, measured(0.01)).result is AnalysisResult.PASSED
    assert of(slowing, measured(0.01)).result is AnalysisResult.FAILED


def test_a_broker_that_has_just_started_may_get_faster_yet() -> None:
    window = SoakWindow({1: measured(0.4), 0: measured(0.1)}, kafka(0, 1, 2))
    assert assess_probes({1}, {0}, window, Analysis(), warm=False).result is AnalysisResult.UNSETTLED
    assert assess_probes({1}, {0}, window, Analysis()).result is AnalysisResult.FAILED


def test_without_others_only_the_limit_counts() -> None:
    assert (
        assess_probes({1}, set(), SoakWindow({1: measured(0.4)}, kafka(0, 1, 2)), Analysis()).result
        is AnalysisResult.PASSED
    )


def test_others_that_were_not_measured_are_no_success_unless_one_of_them_was() -> None:
    assert of(measured(0.4), None) == AnalysisVerdict(
        AnalysisResult.UNKNOWN, ["the probe has measured brokers 0, 2 fewer than 3 times"]
    )
    found = {1: measured(0.1), 2: measured(0.1)}
    assert assess_probes({1}, {0, 2}, SoakWindow(found, kafka(0, 1, 2)), Analysis()).result is AnalysisResult.PASSED


def test_others_that_crash_until_they_are_upgraded_too_are_not_waited_for() -> None:
    window = SoakWindow({1: measured(0.01)}, kafka(0, 1, 2))
    assert assess_probes({1}, {0, 2}, window, Analysis(), down={0, 2}).result is AnalysisResult.PASSED
    assert assess_probes({1}, {0, 2}, window, Analysis(), down={0}).result is AnalysisResult.UNKNOWN


def test_failures_through_the_canary_alone_are_its_own() -> None:
    assert of(measured(0.01, failures=2), measured(0.01)).result is AnalysisResult.PASSED
    failed = of(measured(0.01, failures=3), measured(0.01))
    assert failed.result is AnalysisResult.FAILED
    assert failed.why == [
        "the probe failed 3 times on broker 1; the limit is 2. The last error was: produce: no answer"
    ]
    assert of(measured(0.01, failures=3), measured(0.01, failures=3)).result is AnalysisResult.UNKNOWN


def test_what_fails_through_all_brokers_gets_time_when_there_are_no_others_to_compare_with() -> None:
    failing = dict.fromkeys(range(3), measured(0.01, failures=3))
    assert (
        assess_probes({0, 1, 2}, set(), SoakWindow(failing, kafka(0, 1, 2)), Analysis()).result
        is AnalysisResult.UNSETTLED
    )
    failing[2] = measured(0.01)
    assert (
        assess_probes({0, 1, 2}, set(), SoakWindow(failing, kafka(0, 1, 2)), Analysis()).result is AnalysisResult.FAILED
    )


def test_failures_that_are_long_over_are_not_held_against_a_broker() -> None:
    found = with_latest_failures({1: measured(0.01, failures=3), 2: measured(0.01)}, {1: ProbeResults({}, 0)})
    assert found == {1: ProbeResults(measured(0.01).seconds), 2: ProbeResults(measured(0.01).seconds)}


def test_partitions_below_their_minimum_are_waited_for() -> None:
    verdict = of(measured(0.01), measured(0.01), kafka(1))
    assert verdict.result is AnalysisResult.UNKNOWN
    assert "orders-0 (1 of 2 in sync)" in verdict.why[0]


def test_a_broker_that_does_not_get_back_in_sync_is_waited_for_though_there_are_enough_others() -> None:
    verdict = of(measured(0.01), measured(0.01), kafka(0, 2))
    assert verdict == AnalysisVerdict(
        AnalysisResult.UNKNOWN, ["replicas on upgraded brokers aren't in sync: orders-0 on broker 1"]
    )
    assert of(measured(0.01), measured(0.01), kafka(0, 1)).result is AnalysisResult.PASSED, "that of another one"


@pytest.mark.parametrize("moving", [{"adding": frozenset({1})}, {"staying": frozenset({0, 2})}])
def test_a_replica_that_is_being_moved_says_nothing_of_the_upgrade(moving: dict[str, frozenset[int]]) -> None:
    seen = kafka(0, 2)
    moved = replace(seen, partitions=[replace(partition, **moving) for partition in seen.partitions])
    assert of(measured(0.01), measured(0.01), moved).result is AnalysisResult.PASSED


def test_without_a_probe_partitions_are_judged_alone() -> None:
    assert assess_probes({1}, {0}, SoakWindow(None, kafka(0, 1, 2)), Analysis()).result is AnalysisResult.PASSED
    assert assess_probes({1}, {0}, SoakWindow(None, kafka(0)), Analysis()).result is AnalysisResult.UNKNOWN


def test_a_latency_beyond_the_limit_passes_only_if_it_was_about_as_high_before_the_upgrade() -> None:
    """The other brokers prove nothing: their writes wait for a slow canary."""
    slow = ProbeResults({"end_to_end": [1.5] * 5})
    window = SoakWindow({0: slow, 1: slow}, kafka(0, 1))
    for seconds, result in ((1.4, AnalysisResult.PASSED), (0.01, AnalysisResult.FAILED)):
        before = measure_latencies({0: ProbeResults({"end_to_end": [seconds] * 5})})
        assert before is not None
        assert assess_probes({1}, {0}, window, Analysis(), millis_before=before.latency_millis).result is result
