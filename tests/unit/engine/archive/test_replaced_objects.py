"""The times at which the operator cleans up after rewritten records."""

from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import BucketRefusedError, NameTakenError
from sluice.engine.archive import replaced_objects
from sluice.engine.archive.replaced_objects import ReplacedObjectsStep
from sluice.plan.archive.amendments import ReplacedKey
from sluice.plan.archive.commits import KeyId, PartitionId
from tests.unit.engine.archive.scans import fail_requests, format_from_now, run_step, set_status, start_with_topics

LEFTOVER = "listings/of-a-job-that-died.0"


async def start(*topics):
    world = await start_with_topics(*topics)
    world.step = ReplacedObjectsStep()
    return world


async def run(world, **time):
    world.now += timedelta(**time)
    return await run_step(world, world.step)


async def cleans_up(world):
    """Whether a cleanup starts now, and deletes a new leftover."""
    world.bucket().overwrite(LEFTOVER, b"x")
    for hours in (0, 1):
        await run(world, hours=hours)
    return LEFTOVER not in world.bucket().objects


@pytest.mark.parametrize(("seconds", "remains"), [(0, True), (3599, True), (3600, False), (-1, False)])
async def test_readers_get_one_hour_which_a_clock_that_is_set_back_does_not_extend(seconds, remains):
    world = await start()
    world.bucket().overwrite(LEFTOVER, b"x")
    await run(world)

    assert await run(world, seconds=seconds) is None
    assert (LEFTOVER in world.bucket().objects) == remains


async def test_a_cleanup_starts_only_after_a_change_and_not_while_a_job_is_running():
    world = await start()
    await run(world)
    assert not await cleans_up(world), "it has found nothing to clean up, and nothing has changed"

    for change in (
        {"spec": {"keep": "20d"}},
        {"status": {"retention": {"checkedAt": format_from_now(world)}}},
        {"status": {"erasures": {"due": 1}}},
        {"status": {"keyReplacement": {"request": "index", "by": "ann"}}},
    ):
        world.merge(ARCHIVE, change)
        set_status(world, rewriting="erase")
        assert not await cleans_up(world)
        set_status(world, rewriting=None)
        assert await cleans_up(world), change


async def test_an_archive_that_is_created_again_does_not_continue_the_cleanup_of_its_predecessor():
    world = await start()
    world.bucket().overwrite(LEFTOVER, b"x")
    await run(world)
    world.delete(ARCHIVE, force=True)
    world.put_archive(**world.archive_spec)

    await run(world, hours=1)

    assert LEFTOVER in world.bucket().objects


async def test_a_long_cleanup_continues_in_later_passes_and_the_next_one_does_not_repeat_its_days(monkeypatch):
    monkeypatch.setattr(replaced_objects, "_PIECES", 1)
    world = await start("orders")
    (chunk,) = world.chunks
    await world.writer.replace_key(chunk.key)
    await world.keyrings.drop([chunk.key])

    for keep in ("20d", "30d"):
        world.merge(ARCHIVE, {"spec": {"keep": keep}})
        for minutes in (0, 0, 0, 60, *[0] * 8):
            await run(world, minutes=minutes)
        assert world.bucket().requests.count(("delete", chunk.pack.name)) == 1


async def test_a_rejected_deletion_is_reported_and_is_not_tried_again_until_the_next_change():
    world = await start()
    fail_requests(world, "delete", "listings", BucketRefusedError("access denied"))
    assert not await cleans_up(world)
    world.bucket().before = None

    condition = await run(world, hours=1)

    assert (condition.type, condition.status, condition.reason) == ("ReplacedCopiesDeleted", "False", "BucketRefused")
    assert LEFTOVER in world.bucket().objects


async def test_a_shortening_is_repeated_after_another_amendment_or_a_rejection_got_in_its_way():
    world = await start()
    await world.writer.catalog.amend(ReplacedKey(KeyId("orders", "2026-01-01"), "", 0))

    fail_requests(world, "create", "amendments", NameTakenError("taken"))
    assert await run(world) is None
    fail_requests(world, "create", "amendments", BucketRefusedError("full"))
    with pytest.raises(BucketRefusedError):
        await run(world)
    world.bucket().before = None
    await run(world)

    assert (await world.writer.catalog.refresh_amendments()).replaced == ()


async def test_only_erased_keys_that_are_removed_and_whose_topics_have_left_kafka_are_forgotten():
    world = await start()
    world.kafka.create_topic("orders")
    for number, topic_id in enumerate(("deleted", world.kafka.topics["orders"].id, "deleted", "deleted")):
        await world.writer.catalog.amend(erase_key(f"erasure-{number}", b"ann", {PartitionId(topic_id, 0): 1}))
    set_status(world, erasures={"done": 3, "held": [2]})

    await run(world)

    erased = (await world.writer.catalog.refresh_amendments()).erased
    assert [bool(key.ends) for key in erased] == [False, True, True, True]
