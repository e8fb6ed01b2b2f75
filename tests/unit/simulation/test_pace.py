"""A replay's limits are maximum rates for consumers, and backpressure spares producers for a replay's lag."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.pace.arrivals import check_maximum_rates, list_arrivals


@pytest.mark.parametrize(
    ("limit", "way", "workers", "trouble"),
    [
        ("records", "Copy", 1, None),
        ("bytes", "ByKey", 2, None),
        ("records", "Redrive", 2, "slow worker"),
        ("both", "Redrive", 2, "kill"),
        ("records", "Copy", 2, "slow broker"),
        ("bytes", "Copy", 1, "suspend"),
        ("records", "ByKey", 1, "lower pace"),
    ],
)
def test_large_compressed_batches_reach_consumers_at_the_pace(limit, way, workers, trouble):
    with story("pace", 1) as simulation:
        simulation.paces.copy_at_pace(limit=limit, way=way, workers=workers, codec="zstd", trouble=trouble)


def test_a_replay_from_an_archive_keeps_its_pace():
    with story("archives", 1) as simulation:
        for then in (0, 0, 12):
            simulation.clients.produce(name="orders", kind="plain", age="0s", then=then)
        simulation.replays.replay(source="orders", span="all", option="slow", skips=False, then=30)
        arrivals = list_arrivals(simulation.kafka.topics[simulation.replays.all[0].key.name])
        assert [arrival.records for arrival in arrivals] == [1] * 16
        check_maximum_rates(simulation, arrivals, {"recordsPerSecond": 1})


def test_nobody_is_slowed_for_a_backfill_whose_markers_count_as_lag_too():
    with story("pace", 1) as simulation:
        simulation.backpressure.backfill(way="Copy", follows_advice=False, pace={"recordsPerSecond": 5})


def test_the_hold_that_a_plan_prints_keeps_a_group_within_its_objective():
    with story("pace", 1) as simulation:
        simulation.backpressure.backfill(way="from another cluster", follows_advice=True)


def test_nobody_is_slowed_for_a_group_that_catches_up_after_a_rewind():
    with story("pace", 1) as simulation:
        simulation.backpressure.rewind()
