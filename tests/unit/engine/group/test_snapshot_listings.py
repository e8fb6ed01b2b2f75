"""When the list of a group's snapshots is read from Kafka again, and for how long that read is used."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.group.snapshot_listings import ListingCache
from tests.unit.engine.group.groups import list_kept, put_group

GROUP = Key("ConsumerGroup", "ns", "g")


@pytest.fixture
async def world(world: World) -> World:
    """The group got its first hourly snapshot at 00:10. ``world.listings`` is the cache of a new operator."""
    await world.settle(put_group(world))
    world.listings, world.snapshots.reads = ListingCache(world.context), 0
    return world


def is_doubtful(world: World, cluster_id: str = "cluster", **later: float) -> bool:
    world.now += timedelta(**later)
    return world.listings.is_doubtful(world.resource(GROUP), cluster_id)


async def read(world: World, *keys: Key, cluster_id: str = "cluster") -> dict:
    return await world.listings.read(await world.admin(), cluster_id, list(map(world.resource, keys or [GROUP])))


async def compare_with_kafka(world: World) -> None:
    await read(world)
    assert world.listings.take(GROUP, "cluster")


async def test_a_status_is_doubted_if_it_is_of_another_kafka_or_more_than_a_period_behind(world):
    assert is_doubtful(world, "another")
    assert [is_doubtful(world, hours=hours) for hours in (0, 1, 1)] == [False, False, True]


async def test_a_status_without_a_schedule_is_compared_with_kafka_once_a_day(world):
    put_group(world, snapshots=None)
    assert [is_doubtful(world, hours=hours) for hours in (0, 23, 1)] == [False, False, True]
    await compare_with_kafka(world)
    assert not is_doubtful(world, hours=1)


async def test_writes_that_keep_failing_cause_one_read_in_ten_minutes(world):
    world.listings.mark_doubtful(GROUP)
    assert is_doubtful(world)
    await compare_with_kafka(world)
    assert not is_doubtful(world, minutes=10)
    await compare_with_kafka(world)
    world.listings.mark_doubtful(GROUP)
    assert [is_doubtful(world, seconds=seconds) for seconds in (599, 1)] == [False, True]


async def test_a_doubt_lasts_until_a_listing_is_taken(world):
    world.listings.mark_doubtful(GROUP)
    assert (world.listings.take(GROUP, "cluster"), is_doubtful(world)) == (None, True)


@pytest.mark.parametrize(
    ("seconds", "cluster_id", "is_used"), [(599, "cluster", True), (600, "cluster", False), (0, "b", False)]
)
async def test_a_listing_is_used_once_within_ten_minutes_and_for_the_same_kafka(world, seconds, cluster_id, is_used):
    listing = (await read(world))[GROUP]
    assert listing.names == list_kept(world, GROUP)
    world.now += timedelta(seconds=seconds)
    assert world.listings.take(GROUP, cluster_id) == (listing if is_used else None)
    assert world.listings.take(GROUP, "cluster") is None


async def test_one_read_serves_the_other_doubtful_groups_and_a_fresh_listing_is_not_read_again(world):
    new = put_group(world, "new")
    assert list(await read(world)) == [GROUP]
    assert (list(await read(world, GROUP, new)), world.snapshots.reads) == ([GROUP, new], 1)
    await read(world, cluster_id="another")
    assert world.snapshots.reads == 2
