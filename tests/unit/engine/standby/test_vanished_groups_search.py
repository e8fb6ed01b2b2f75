"""The search in the archive for the last offsets of groups that have all disappeared."""

import pytest

from harness.simulated_engine.world import spy_on
from sluice.archive.format.chain import commit_name
from sluice.engine.standby.vanished_groups import find_vanished_groups
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.standby.record import PartitionFill
from tests.unit.engine.standby.standby_passes import START, add_copy, archive, change_topic, identify, make_pass_world

MINUTE_MS = 60_000


@pytest.fixture
async def world():
    world = await make_pass_world()
    await add_copy(world, partitions=2)
    return world


async def commit_billing(world, offset=15):
    return await archive(world, groups={"billing": {identify(world, partition=number): offset for number in (0, 1)}})


async def find(world, point=None):
    """The search starts at a new restore point without groups, and nothing is cached."""
    point = point or (await archive(world)).point
    world.step.repository = await world.writer.reopen()
    return await find_vanished_groups(world.step, point, lambda earlier: "billing" in earlier.groups)


async def find_offsets(world, point=None):
    found = await find(world, point)
    return [at.offset for group in found.values() for offsets in group.offsets.values() for at in offsets.values()]


async def test_the_last_offsets_are_found_however_long_ago_the_groups_disappeared(world):
    for offset in range(8):
        await commit_billing(world, offset)
    for _ in range(10):
        assert await find_offsets(world) == [7, 7]


async def test_the_search_reads_few_commits(world):
    for _ in range(20):
        await commit_billing(world)
    for _ in range(20):
        point = (await archive(world)).point
    reads = spy_on(world.step, "read_point_before")
    assert await find_offsets(world, point) == [15, 15]
    assert reads.await_count <= 10


async def test_groups_that_return_after_the_restore_point_do_not_count(world):
    await commit_billing(world, 11)
    point = (await archive(world)).point
    await commit_billing(world)
    await archive(world)
    assert await find_offsets(world, point) == [11, 11]


@pytest.mark.parametrize("empty_points", [0, 3])
async def test_a_group_that_was_deleted_before_the_others_has_not_vanished(world, empty_points):
    await commit_billing(world)
    point = (await archive(world, groups={"mail": {identify(world): 11}})).point
    for _ in range(empty_points):
        point = (await archive(world)).point
    assert await find(world, point) == {}


@pytest.mark.parametrize(("expired", "offsets"), [(0, [15, 15]), (1, [])])
async def test_the_search_ends_at_the_oldest_restore_point(world, expired, offsets):
    last = await commit_billing(world)
    for _ in range(3):
        await archive(world)
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=last.number + expired))
    assert await find_offsets(world) == offsets


async def test_commits_before_the_first_restore_point_do_not_hide_it():
    world = await make_pass_world()
    place = PartitionId(world.writer.add_topic("orders"), 0)
    for _ in range(4):
        await archive(world, point=False)
    await archive(world, groups={"billing": {place: 15}})
    await archive(world)
    assert await find_offsets(world) == [15]


async def test_a_damaged_commit_is_passed(world):
    for offset in (14, 15):
        await commit_billing(world, offset)
    damaged = await archive(world)
    point = (await archive(world)).point
    await archive(world)
    world.bucket().damage(commit_name(damaged.number))
    assert await find_offsets(world, point) == [15, 15]


@pytest.mark.parametrize(("is_hidden", "minutes"), [(False, 90), (True, 7 * 24 * 60)])
async def test_offsets_expire_by_the_standbys_own_setting_or_by_kafkas_default(world, is_hidden, minutes):
    world.kafka.static_config["offsets.retention.minutes"] = "90"
    if is_hidden:
        world.kafka.refuses["DescribeConfigs"] = "CLUSTER_AUTHORIZATION_FAILED"
    last = await commit_billing(world)
    assert (await find(world))["billing"].expires_ms == last.point.time_ms + minutes * MINUTE_MS


async def test_groups_are_rewound_to_the_lowest_loss_between_their_offsets_and_the_fill(world):
    async def lose(partition, first, cause=GapCause.REPLACED, **options):
        world.writer.add_gap(Gap(identify(world, partition=partition), first, 16, cause))
        return (await archive(world, **{"point": False} | options)).number

    await lose(0, 1, point=True, groups={"billing": {identify(world, partition=number): 15 for number in (0, 1)}})
    await lose(0, 12)
    first_filled = await lose(0, 13)
    await lose(0, 2)
    await lose(1, 3, GapCause.COMPACTED, point=True)
    second_filled = await lose(1, 14)
    change_topic(world, fills=tuple(PartitionFill(START, 16, number, 0) for number in (first_filled, second_filled)))
    assert await find_offsets(world) == [12, 14]
