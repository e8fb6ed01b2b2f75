"""Records without a timestamp may be of any age, so ``untilConsumedBy`` leaves them to Kafka."""

import pytest

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from sluice.api.retention import UntilConsumedBy
from sluice.engine.topic.undated_records import add_undated_records
from sluice.kafka import offset_at_time
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.topic.until_consumed import Backlog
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


async def test_each_partition_gets_its_own_limit_and_only_undated_batches_get_another_time():
    world = make_retention_world()
    times = [[], [5, 6], [5, 6, NO_TIMESTAMP, 7], [NO_TIMESTAMP, 8, 9], [NO_TIMESTAMP], [5, 6]]
    world.kafka.create_topic("orders", len(times), replicas=1)
    places = [TopicPartition("orders", number) for number in range(len(times))]
    _, unconsumed, mixed, undated_first, only_undated, consumed = places
    for place, its_times in zip(places, times, strict=True):
        if its_times:
            world.kafka.produce(*place, *[NewRecord(timestamp=time) for time in its_times])
    ends = {place: PartitionEnds(0, len(times[place.partition])) for place in places}
    backlog = Backlog(
        rule=UntilConsumedBy(groups=["billing"], at_most="7d"),
        keep="1d",
        ends=ends,
        older={place: end for place, (_, end) in ends.items()},
        committed={"billing": {mixed: 4, consumed: 1}},
        batches={
            unconsumed: BatchTime(0, 1, 4, False),
            undated_first: BatchTime(0, 2, NO_TIMESTAMP, False),
            only_undated: BatchTime(0, 0, NO_TIMESTAMP, False),
        },
    )
    admin = await world.admin()
    topic = (await admin.describe_topics())["orders"]

    found = await add_undated_records(admin, topic, backlog, {unconsumed: 0, mixed: 0, undated_first: 1, consumed: 0})

    assert found.limits == {mixed: (2, True), undated_first: (0, True), only_undated: (0, True), consumed: (1, False)}
    assert [batch.timestamp_ms for batch in found.batches.values()] == [4, 8, NO_TIMESTAMP]
