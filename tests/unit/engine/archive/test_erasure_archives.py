"""An Erasure deletes the previous keyrings that contain its encryption keys, and reports what prevents that."""

from datetime import timedelta

from harness.simulated_engine.archive_aging import LOCKED, can_open
from sluice.archive.errors import BucketRefusedError
from sluice.engine.erasure.archives import _list_previous_keys
from sluice.plan.archive.amendments import Amendments, ErasedKey, ReplacedKey
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.health import read_time
from sluice.plan.times import format_time
from tests.unit.engine.archive.erasures import erase, finish_day, follow, make_world
from tests.unit.engine.archive.scans import fail_requests


def test_an_erasure_waits_for_the_keys_of_its_topics_that_were_replaced_for_it_or_for_an_earlier_one():
    topics = {"first": "clicks", "second": "clicks", "own": "orders", "later": "clicks"}
    erased = tuple(ErasedKey(uid, b"", b"", {PartitionId(topic, 0): 1}) for uid, topic in topics.items())
    replaced = [
        ReplacedKey(KeyId("orders", "2027-01-01"), "", 0, ("first",)),
        ReplacedKey(KeyId("orders", "2027-01-02"), "", 0, ("later", "own")),
        ReplacedKey(KeyId("orders", "2027-01-03"), "", 0, ("later",)),
        ReplacedKey(KeyId("orders", "2027-01-04"), "", 0),
        ReplacedKey(KeyId("clicks", "2027-01-01"), "", 0, ("first",)),
    ]

    found = _list_previous_keys(Amendments(erased=erased, replaced=tuple(replaced)), 2)

    assert found == {replaced[0].key, replaced[1].key}


async def test_an_erasure_has_no_date_while_the_bucket_refuses_to_delete_its_keyrings():
    world = await make_world(in_kafka=False)
    key = await erase(world)
    fail_requests(world, "delete", "keys", BucketRefusedError("access denied"))
    await finish_day(world)

    part = await follow(world, key)
    assert ("unreadableFrom" in part, part.get("destroyed", False)) == (False, False)
    assert "access denied" in part["note"]

    world.bucket().before = None
    part = await follow(world, key)
    assert (part["destroyed"], "keysDeletedAt" in part) == (True, False)
    assert not await can_open(world, world.chunks[0])


async def test_locked_keyrings_move_the_date_to_two_hours_after_their_last_lock():
    world = await make_world(in_kafka=False, **LOCKED)
    key = await erase(world)
    await finish_day(world)

    part = await follow(world, key)

    until = read_time(await world.writer.repository.keyrings.destroy_previous([world.chunks[0].key]))
    assert (part["unreadableFrom"], part["delayedBy"]) == (format_time(until + timedelta(hours=2)), "Lock")
