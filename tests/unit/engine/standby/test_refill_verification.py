"""The reading that proves, before a copy is deleted, that the archive can replace it."""

from datetime import timedelta

import pytest

from sluice.archive.format.chain import commit_name
from sluice.engine.standby import refill_verification
from sluice.engine.standby.refill_verification import verify_refills
from sluice.plan.archive.commits import DamagedCopy
from sluice.plan.standby.refill_obstacles import INCOMPLETE
from sluice.worker.restore import chunk_reader
from tests.unit.engine.standby.standby_passes import RECORDS, add_copy, archive, identify, make_pass_world

BOTH = {"orders", "clicks"}


@pytest.fixture
async def world():
    """``world.packs`` has the names of the packs, of which the first two have one topic each."""
    world = await make_pass_world()
    world.packs = [(await add_copy(world, name)).chunks[0].pack.name for name in ("orders", "clicks")]
    return world


@pytest.fixture
def one_chunk_a_turn(monkeypatch):
    monkeypatch.setattr(refill_verification, "TURN_SECONDS", -1)
    monkeypatch.setattr(chunk_reader, "_GROUP_CHUNKS", 1)


async def add_pack(world, name="orders", records=RECORDS, **options):
    world.writer.append(*identify(world, name), records)
    added = await archive(world, **options)
    world.packs.append(added.chunks[0].pack.name)
    return added


async def verify(world, names=BOTH):
    newest = await world.writer.catalog.find_point()
    world.bucket().requests.clear()
    return await verify_refills(world.step, newest, [topic for topic in newest.point.topics if topic.name in names])


def list_read_packs(world):
    return sorted({world.packs.index(name) for _, name in world.bucket().requests if name in world.packs})


async def test_only_new_records_are_read_unless_the_topic_has_stopped_waiting_for_a_refill(world):
    assert (await verify(world), list_read_packs(world)) == ((BOTH, {}), [0, 1])
    await add_pack(world)
    assert (await verify(world, ["orders"]), list_read_packs(world)) == (({"orders"}, {}), [2])
    assert (await verify(world), list_read_packs(world)) == ((BOTH, {}), [1])
    assert (await verify(world, []), world.bucket().requests) == ((set(), {}), [])
    assert (await verify(world), list_read_packs(world)) == ((BOTH, {}), [0, 1, 2])


@pytest.mark.parametrize("point", [True, False], ids=["in the restore point", "after it"])
async def test_damage_blocks_only_its_own_topic_and_the_first_object_is_reported(world, point):
    for _ in range(2):
        await add_pack(world, point=point)
        world.bucket().damage(world.packs[-1])
    verified, obstacles = await verify(world)
    assert (verified, list(obstacles), world.packs[2] in obstacles["orders"]) == ({"clicks"}, ["orders"], True)


async def test_a_gap_in_the_restore_point_blocks_its_topic_and_discards_its_progress(world):
    await verify(world)
    place = identify(world)
    world.writer.miss(*place, 2)
    world.writer.starts[place] = 10
    await archive(world)
    assert await verify(world) == ({"clicks"}, {"orders": INCOMPLETE})
    assert not world.step.known.checks.refills[place.topic_id].offsets


@pytest.mark.parametrize(("start", "verified"), [(15, {"clicks"}), (16, BOTH)])
async def test_damage_in_records_that_the_primary_has_deleted_does_not_count(world, start, verified):
    world.bucket().damage(world.packs[0])
    await add_pack(world)
    await verify(world)
    world.writer.starts[identify(world)] = start
    await archive(world)
    world.now += timedelta(seconds=30)
    assert (await verify(world)).verified == verified


async def test_deleted_input_that_an_application_still_needs_is_verified(world):
    name = "shop-by-user-repartition"
    world.bucket().damage((await add_copy(world, name)).chunks[0].pack.name)
    world.writer.starts[place := identify(world, name)] = 16
    await add_pack(world, name, groups={"shop": {place: 15}})
    assert list((await verify(world, [name])).obstacles) == [name]


async def test_damage_is_read_again_every_thirty_seconds_and_a_repair_repeats_the_whole_verification(world):
    await add_pack(world)
    await add_pack(world, records=RECORDS[:1])
    await add_pack(world)
    stored = world.bucket().objects.pop(world.packs[3])
    await verify(world)
    for seconds, packs in ((29, []), (1, [3]), (29, [])):
        world.now += timedelta(seconds=seconds)
        assert ((await verify(world)).verified, list_read_packs(world)) == ({"clicks"}, packs)
    world.bucket().objects[world.packs[3]] = stored
    world.now += timedelta(seconds=1)
    assert (await verify(world), list_read_packs(world)) == ((BOTH, {}), [0, 2, 3, 4])


@pytest.mark.usefixtures("one_chunk_a_turn")
async def test_a_topic_is_verified_only_when_the_turns_have_read_its_last_record(world):
    await add_pack(world)
    await add_pack(world, records=RECORDS[:1], point=False)
    assert [await verify(world, ["orders"]) for _ in range(3)] == [(set(), {}), (set(), {}), ({"orders"}, {})]


async def test_offsets_without_records_at_the_end_do_not_delay_the_verification(world):
    world.writer.miss(*identify(world), 2)
    await archive(world, point=False)
    assert await verify(world) == (BOTH, {})


async def test_a_damaged_commit_blocks_all_refills_without_an_error(world):
    await archive(world)
    world.bucket().damage(commit_name(1))
    world.step.repository = await world.writer.reopen()
    verified, obstacles = await verify(world)
    assert (verified, obstacles.keys(), commit_name(1) in obstacles["orders"]) == (set(), BOTH, True)


async def test_damage_that_the_archive_has_recorded_blocks_its_topic_without_a_reading(world):
    await world.writer.catalog.record_damage([DamagedCopy(identify(world), 10, 16, False, 1, 1)])
    assert (await verify(world), list_read_packs(world)) == (({"clicks"}, {"orders": INCOMPLETE}), [1])
