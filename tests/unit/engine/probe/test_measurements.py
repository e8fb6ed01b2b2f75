"""What is remembered of the probe's measurements."""

from datetime import UTC, datetime, timedelta

from sluice.api.objects import Key
from sluice.engine.probe import prober
from sluice.engine.probe.prober import ProbeMemory
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults

BEGIN = datetime(2026, 11, 25, tzinfo=UTC)
DEMO = Key("MessagingCluster", "here", "demo")


def test_what_was_before_a_window_is_not_in_it_and_no_more_than_a_bound_is_kept() -> None:
    now = BEGIN
    memory = ProbeMemory(lambda: now)
    for number in range(prober.REMEMBERED + 10):
        now = BEGIN + timedelta(seconds=number)
        memory.record(DEMO, 1, "produce", float(number))
    memory.record(DEMO, 2, "produce", None, "no answer")
    assert memory.results_since(DEMO, now) == {
        1: ProbeResults({"produce": [float(prober.REMEMBERED + 9)]}),
        2: ProbeResults({}, 1, "produce: no answer"),
    }
    assert len(memory.results_since(DEMO, BEGIN)[1].seconds["produce"]) == prober.REMEMBERED
    memory.forget(DEMO)
    assert memory.results_since(DEMO, BEGIN) == {}


def test_removed_brokers_are_forgotten() -> None:
    memory = ProbeMemory(lambda: BEGIN)
    for broker in (100, 200):
        memory.record(DEMO, broker, "produce", 0.01)
    memory.keep_brokers(DEMO, [200, 201])
    assert memory.results_since(DEMO, BEGIN).keys() == {200}


def test_the_first_failed_write_of_a_series_is_announced_and_remembered() -> None:
    now = BEGIN
    memory = ProbeMemory(lambda: now)
    announced: list[Key] = []
    memory.on_failing_writes = announced.append
    memory.record(DEMO, 1, "commit", None)
    assert (announced, memory.writes_fail_since(DEMO)) == ([], None)
    memory.record(DEMO, 1, "produce", None)
    now += timedelta(seconds=5)
    memory.record(DEMO, 1, "produce", None)
    memory.record(DEMO, 2, "produce", 0.01)
    assert (announced, memory.writes_fail_since(DEMO)) == ([DEMO], BEGIN)
    memory.record(DEMO, 1, "produce", 0.01)
    assert memory.writes_fail_since(DEMO) is None
