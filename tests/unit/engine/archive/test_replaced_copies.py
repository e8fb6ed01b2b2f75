"""An archive's cost follows its data, also with an Erasure every night."""

import itertools
from collections import Counter
from datetime import timedelta

import pytest

from harness.archive_checks.independent_reader import IndependentReader
from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    LOCKED,
    VAULT,
    assert_sound,
    can_open,
    commit,
    go_on,
    open_archive,
    pass_days,
    put_hold,
    read_values,
    survive_kill,
)
from harness.simulation.archive_builder import read_archived
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format import replacement_chunk_lists
from sluice.archive.format.chain import AmendmentChain
from sluice.archive.upkeep.reencryption import remove_erased_records
from sluice.engine.erasure.archives import _list_previous_keys
from sluice.plan.archive.commits import DamagedCopy
from tests.unit.engine.archive.nightly_erasures import (
    CUSTOMERS,
    archive_days,
    count_objects,
    erase_overnight,
    read_amendments,
)


async def rewrite_without_cleanup(world, name):
    """What release 0.3.0 did in a night."""
    repository = await open_archive(world)
    await world.writer.erase(world.orders, name, f"erasure-of-{name.decode()}")
    await repository.catalog.refresh()
    arguments = {"erasures": [len(repository.catalog.amendments.erased) - 1], "open_day": f"{world.now:%F}"}
    await remove_erased_records(repository, arguments, lambda _: None)
    await repository.keyrings.drop(one.key for one in repository.catalog.amendments.replaced)


async def list_listings_read(world):
    repository = await open_archive(world)
    world.bucket().requests.clear()
    await read_archived(repository, world.orders, 0)
    return [name for _, name in world.bucket().requests if name.startswith("listings/")]


@pytest.mark.parametrize("spec", [{}, VAULT])
async def test_after_each_night_the_bucket_has_one_copy_and_one_listing_of_each_day(spec):
    world = await archive_days(**spec)
    for erased, name in enumerate(CUSTOMERS[:3], 1):
        await erase_overnight(world, name)
        assert count_objects(world) == (3, 6)
        assert len((await read_amendments(world)).replaced) == 3
        assert await read_values(world, world.orders) == CUSTOMERS[erased:] * 6
    await assert_sound(world)
    if not spec:
        objects = {name: world.bucket().read(name) for name in world.bucket().objects}
        assert [row[1] for row in IndependentReader(objects, b"\1" * 32).read(world.orders, 0)] == CUSTOMERS[3:] * 6


async def test_the_records_of_later_days_are_read_without_the_listing_of_an_earlier_day():
    world = await archive_days(days=2)
    await erase_overnight(world, b"ann")
    world.bucket().lose(min((await read_amendments(world)).replaced, key=lambda one: one.key).listing)
    repository, second_day = await open_archive(world), 2 * len(CUSTOMERS)
    assert [one.value for one in await read_archived(repository, world.orders, 0, second_day)] == CUSTOMERS[1:] * 2
    with pytest.raises(DamagedArchiveError, match="listings/"):
        await read_archived(repository, world.orders, 0, second_day - 1)


async def test_a_job_that_meets_a_lost_pack_again_does_not_copy_all_other_days_again():
    world = await archive_days()
    last = world.chunks[-1].pack.name
    stored = world.bucket().objects[last]
    world.bucket().lose(last)
    await world.writer.erase(world.orders, b"ann", "erasure")
    counts = []
    for _ in range(3):
        repository = await open_archive(world)
        arguments = {"erasures": [0], "open_day": f"{world.now:%F}"}
        assert last in (await remove_erased_records(repository, arguments, lambda _: None))["unreadable"]["error"]
        counts.append((count_objects(world), len(await repository.keyrings.list_keys([world.orders]))))
    assert counts[1:] == counts[:-1]

    world.bucket().objects[last] = stored
    await erase_overnight(world, b"bob")
    assert await read_values(world, world.orders) == CUSTOMERS[2:] * 6
    assert not any([await can_open(world, chunk) for chunk in world.chunks])


async def test_a_pack_stays_until_the_last_topic_in_it_was_written_again():
    world = await archive_days(shared=True)
    await erase_overnight(world, b"ann")
    assert count_objects(world)[0] == 6 + 3
    assert await read_values(world, world.clicks) == [b"click"] * 6
    await erase_overnight(world, b"ann", world.clicks)
    assert count_objects(world)[0] == 3 + 3
    await assert_sound(world)


async def test_a_reader_that_has_not_heard_of_the_job_yet_finds_its_objects_for_an_hour():
    world = await archive_days(1)
    await erase_overnight(world, b"ann")
    before = {name for name in world.bucket().objects if name.startswith(("packs", "listings"))}
    await world.writer.erase(world.orders, b"bob")
    for minutes in (0, 13 * 60, 1, 57):
        await go_on(world, minutes=minutes)
    assert before < world.bucket().objects.keys()
    await go_on(world, minutes=5)
    assert not before & world.bucket().objects.keys()


async def test_an_archive_that_has_grown_reads_only_its_newest_listings_and_then_shrinks(monkeypatch):
    monkeypatch.setattr(replacement_chunk_lists, "_PAGE_CHUNKS", 1)
    world = await archive_days()
    for name in CUSTOMERS[:4]:
        await rewrite_without_cleanup(world, name)
    assert count_objects(world) == (6 + 4 * 3, 4 * 9)
    assert len(await list_listings_read(world)) == 9
    follower = AmendmentChain(world.writer.store, world.status(ARCHIVE)["archiveId"], {})
    follower.objects.index_keys = await world.writer.repository.keyrings.index_keys()
    assert len((await follower.refresh()).replaced) == 12
    world.restart()
    for hours in (0, 2):
        await go_on(world, hours=hours)
    assert count_objects(world) == (3, 9)
    assert len((await follower.refresh()).replaced) == 3
    assert await read_values(world, world.orders) == [b"eve"] * 6
    await assert_sound(world)


async def test_a_day_on_which_the_writer_had_two_keys_stops_growing_too():
    world = await archive_days(0)
    writer = world.writer
    for _ in range(2):
        writer.append(world.orders, 0, [(name, name) for name in CUSTOMERS])
        await writer.repository.keyrings.replace([(await commit(world)).chunks[0].key])
        writer._keys.clear()
    for name in CUSTOMERS[:4]:
        await erase_overnight(world, name)
    assert count_objects(world) == (1, 6)
    assert await read_values(world, world.orders) == [b"eve"] * 2
    await assert_sound(world)


async def test_a_hold_keeps_the_copy_with_the_erased_records_until_its_release():
    world = await archive_days(1)
    await erase_overnight(world, b"ann")
    held = [chunk async for _, chunk in (await open_archive(world)).catalog.stored_chunks(world.orders)]
    await world.writer.erase(world.orders, b"bob")
    hold = put_hold(world, "orders")
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/replace-keys": "topic orders"}}})
    await pass_days(world, 2)
    assert (count_objects(world)[0], await can_open(world, held[0])) == (2, True)
    world.delete(hold)
    await pass_days(world, 2)
    assert (count_objects(world), await can_open(world, held[0])) == ((1, 2), False)
    await assert_sound(world)


async def test_with_locks_the_sum_is_short_and_each_erasure_waits_for_the_keyrings_of_its_own_night():
    world = await archive_days(keep_days=10, **LOCKED)

    async def find_lock_end(number):
        repository = await open_archive(world)
        return await repository.keyrings.destroy_previous(_list_previous_keys(repository.catalog.amendments, number))

    ends = []
    for number, name in enumerate(CUSTOMERS[:3]):
        await erase_overnight(world, name)
        ends.append(await find_lock_end(number))
    assert [await find_lock_end(number) for number in range(3)] == ends
    assert ends[0] < ends[2]
    assert len([one for one in (await read_amendments(world)).replaced if one.listing]) == 3
    assert count_objects(world)[0] == 6 + 3 * 3
    world.writer.starts[world.orders, 0] = 30
    await pass_days(world, 18)
    assert (count_objects(world), (await read_amendments(world)).replaced) == ((0, 0), ())


async def test_an_erased_key_is_forgotten_only_once_neither_the_archive_nor_kafka_has_its_offsets():
    world = await archive_days(1, keep_days=3)
    writer = world.writer
    await erase_overnight(world, b"ann")
    writer.delete_topic(world.orders)  # it is no longer selected
    await pass_days(world, 7)
    amendments = await read_amendments(world)
    assert (count_objects(world), amendments.replaced, bool(amendments.erased[0].ends)) == ((0, 0), (), True)
    await (await world.admin()).delete_topics(["orders"])
    await pass_days(world, 1)
    (forgotten,) = (await read_amendments(world)).erased
    assert (forgotten.erasure, forgotten.digest, forgotten.ends) == (amendments.erased[0].erasure, b"", {})
    await assert_sound(world)


@pytest.mark.parametrize(("start", "is_kept"), [(9, True), (10, False)])
async def test_an_erased_key_stays_while_the_writer_may_copy_its_records_again(start, is_kept):
    world = await archive_days(1, keep_days=2)
    await erase_overnight(world, b"ann")
    world.writer.starts[world.orders, 0] = start
    world.writer.copy_base(world.orders, 0, start, 10)
    await pass_days(world, 7)
    assert bool((await read_amendments(world)).erased[0].ends) == is_kept


async def test_without_the_right_to_delete_a_condition_says_so():
    world = await archive_days(1)
    world.context.archives.open_store = lambda _, lock: world.bucket().open(lock, may_delete=False)
    world.context.archives.forget(ARCHIVE)
    for name in CUSTOMERS[:2]:
        await erase_overnight(world, name)
    assert "spec.storage.operatorSecretName" in world.message(ARCHIVE, "ReplacedCopiesDeleted")
    assert (world.condition(ARCHIVE), count_objects(world)[0]) == (("True", "Ready"), 4)
    world.context.archives.open_store = lambda _, lock: world.bucket().open(lock)
    world.context.archives.forget(ARCHIVE)
    await pass_days(world, 1)
    assert "ReplacedCopiesDeleted" not in [one["type"] for one in world.status(ARCHIVE)["conditions"]]
    assert count_objects(world)[0] == 1


async def test_what_a_job_has_written_but_not_named_yet_is_not_deleted():
    world = await archive_days(1)
    await erase_overnight(world, b"ann")

    async def clean_up(action, name):
        if (action, name.partition("/")[0]) == ("create", "amendments") and count_objects(world)[1] > 2:
            world.bucket().before = None
            world.restart()
            for hours in (0, 2):
                await go_on(world, hours=hours)

    world.bucket().before = clean_up
    await rewrite_without_cleanup(world, b"bob")
    assert world.bucket().before is None
    assert await read_values(world, world.orders) == CUSTOMERS[2:] * 2


async def test_the_operator_may_die_after_any_write_of_a_cleanup(monkeypatch):
    monkeypatch.setattr("sluice.archive.format.chain.FAN_OUT", 8)
    monkeypatch.setattr("sluice.archive.upkeep.verify.FAN_OUT", 8)
    for writes in itertools.count():
        world = await archive_days(1)
        for name in CUSTOMERS[:2]:
            await rewrite_without_cleanup(world, name)
        world.merge(ARCHIVE, {"status": {"erasures": {"done": 2}}})

        async def clean_up(world=world):
            for _ in range(2):
                await world.settle(ARCHIVE)
                world.now += timedelta(hours=2)

        was_killed = await survive_kill(world, writes, clean_up())
        assert await read_values(world, world.orders) == CUSTOMERS[2:] * 2
        await clean_up()
        assert count_objects(world) == (1, 2), writes
        await assert_sound(world)
        if not was_killed:
            break
    assert writes > 6


async def test_a_lost_pack_keeps_its_key_only_until_the_writer_has_copied_its_records_again():
    world = await archive_days(1)
    lost = world.chunks[0]
    world.bucket().lose(lost.pack.name)
    await rewrite_without_cleanup(world, b"ann")
    assert await can_open(world, world.chunks[1])
    await world.writer.catalog.record_damage([DamagedCopy(lost.place, lost.first, lost.end, False, 1, 1)])
    world.writer.copy_base(world.orders, 0, lost.first, lost.end)
    await go_on(world, minutes=1)
    for name in CUSTOMERS[1:3]:
        await erase_overnight(world, name)
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("True", "Applied")
    assert await read_values(world, world.orders) == CUSTOMERS[3:] * 2
    assert not await can_open(world, world.chunks[1])


async def test_a_job_reads_a_day_that_it_has_written_before_in_one_request_and_changes_few_keyrings():
    world = await archive_days(7)
    await rewrite_without_cleanup(world, b"ann")
    world.bucket().requests.clear()
    await rewrite_without_cleanup(world, b"bob")
    requests = Counter((action, name.partition("/")[0]) for action, name in world.bucket().requests)
    assert requests["get_range", "packs"] == 2 * 7  # the search, and the copy
    assert requests["create", "keys"] < 7
