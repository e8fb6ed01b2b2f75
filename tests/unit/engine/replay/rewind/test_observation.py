"""The topics and the bounds that are read for the plan of a Rewind."""

import pytest

from sluice.engine.replay.rewind.observation import observe_rewind
from sluice.journal.rewind_positions import read_marked_positions
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds
from tests.unit.engine.replay.rewind.rewinds import GROUP, place
from tests.unit.plan.replay.rewind.rewind_inputs import rewind


async def observe(world, request, snapshot=None, declared=()):
    admin = await world.admin()
    return await observe_rewind(admin, request, await read_marked_positions(admin, GROUP), snapshot, declared)


async def test_an_open_transaction_separates_the_stable_end_from_the_high_watermark(world):
    world.kafka.produce("orders", 0, b"open", transaction=world.kafka.begin())
    bounds = (await observe(world, rewind({"offset": 40}))).bounds
    assert (bounds[place(0)], bounds[place(1)]) == (PartitionBounds(10, 100, 101), PartitionBounds(10, 100, 100))


async def test_a_time_is_looked_up_in_each_partition(world):
    bounds = (await observe(world, rewind({"time": "2026-01-01T00:00:00Z"}))).bounds
    assert [bound.at_time.offset for bound in bounds.values()] == [10, 10, 10]


@pytest.mark.parametrize(
    ("listed", "names"), [((), {"orders", "source"}), (({"topic": "target"},), {"orders", "target"})]
)
async def test_the_topics_of_the_consumer_group_are_read_unless_the_rewind_lists_its_own(world, listed, names):
    assert set((await observe(world, rewind({"offset": 40}, *listed), declared=["source"])).topics) == names


async def test_a_snapshot_adds_its_topics_and_decides_which_offsets_move(world):
    saved = {TopicPartition("source", 0): 5}
    snapshot = Snapshot(name="s", group=GROUP, taken_at="t", topic_ids={}, positions=saved)
    observed = await observe(world, rewind({"snapshot": "s"}), snapshot)
    assert set(observed.topics) == {"orders", "source"}
    assert set(observed.bounds) == {TopicPartition("source", number) for number in range(3)}


async def test_the_topics_are_described_only_once(world):
    await observe(world, rewind({"offset": 40}))
    world.asked.clear()
    await observe(world, rewind({"offset": 40}))
    assert world.asked["Metadata"] == 1
