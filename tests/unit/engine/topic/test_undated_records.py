"""Records without a timestamp may be of any age, so ``untilConsumedBy`` leaves them to Kafka."""

import pytest

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from sluice.kafka import offset_at_time
from tests.unit.engine.topic.retention import (
    KEY,
    commit,
    fill_disk,
    find_start,
    make_retention_world,
    put_topic,
    reconcile_later,
    write_records,
    write_undated,
)

TYPE = "KeptUntilConsumed"
NOTE = "In partition 0, records have no timestamp"


@pytest.fixture
async def world():
    made = make_retention_world()
    put_topic(made, until={"groups": ["billing"], "atMost": "7d", "whileDiskBelow": "80%"})
    await reconcile_later(made)
    return made


@pytest.mark.parametrize("ages", [(0,), (9, 0), (9,), ()], ids=["new", "backfill and new", "backfill", "nothing"])
@pytest.mark.parametrize("percent", [50, 90])
async def test_consumed_undated_records_stay_whatever_follows_them(world, ages, percent):
    fill_disk(world, percent)
    write_undated(world, 10)
    write_records(world, *ages)
    commit(world, billing=10 + len(ages))
    await reconcile_later(world)
    assert find_start(world) == 0
    assert NOTE in world.message(KEY, TYPE)


@pytest.mark.parametrize("old", [3, 200], ids=["read whole", "sampled"])
async def test_old_records_before_undated_ones_are_deleted(world, old):
    write_records(world, *[9] * old)
    write_undated(world, 2)
    write_records(world, 0)
    commit(world, billing=old + 3)
    for _ in range(4):
        await reconcile_later(world)
    assert find_start(world) == old


async def test_a_large_range_of_dated_records_is_deleted_at_once(world):
    write_records(world, *[9] * 200, 0)
    commit(world, billing=201)
    await reconcile_later(world)
    assert find_start(world) == 200
    assert "no timestamp" not in world.message(KEY, TYPE)


@pytest.mark.parametrize(("age", "reason"), [(0, "Kept"), (12, "UnconsumedAtRisk")])
async def test_an_unconsumed_undated_record_is_at_risk_when_the_next_dated_one_is(world, age, reason):
    write_undated(world, 1)
    write_records(world, age, 0)
    commit(world, billing=0)
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("True", reason)


async def test_nothing_is_deleted_that_sluice_may_not_read(world):
    write_records(world, 9, 0)
    commit(world, billing=2)
    world.deny("Read", "Topic", "orders")
    await reconcile_later(world)
    assert (find_start(world), world.condition(KEY, TYPE)) == (0, ("Unknown", "KafkaRefused"))


async def test_undated_records_stay_after_other_partitions_have_used_up_the_records_that_are_read(world, monkeypatch):
    monkeypatch.setattr(offset_at_time, "_RECORDS", 0)
    write_records(world, *[9] * 200)
    world.kafka.produce("orders", 0, *[NewRecord(timestamp=NO_TIMESTAMP)] * 5)
    write_records(world, 0)
    commit(world, billing=206)
    for _ in range(4):
        await reconcile_later(world)
    assert find_start(world) == 200
    assert NOTE in world.message(KEY, TYPE)
