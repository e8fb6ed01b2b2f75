"""Damage that a verification finds reaches the writer, and ``Verified`` tells how the repair goes."""

import itertools

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    commit,
    go_on,
    open_archive,
    pass_days,
    read_values,
    start_archive,
)
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.repairs import Repair
from tests.unit.engine.archive.archives import play_verification, read_topics

_REQUESTS = itertools.count()


async def verify(world):
    world.put_archive(annotations={"sluice.dev/verify": str(next(_REQUESTS))}, **world.archive_spec)
    await world.settle(ARCHIVE)
    await play_verification(world)
    await go_on(world, seconds=11)
    return world.condition(ARCHIVE, "Verified")


@pytest.fixture
async def world():
    """The pack with offsets 1 and 2 of ``orders`` is lost."""
    world = await start_archive(keep_days=2)
    world.orders = world.writer.add_topic("orders")
    for values in ([b"a"], [b"b", b"c"], [b"d"]):
        world.writer.append(world.orders, 0, values)
        stored = await commit(world)
        if len(values) == 2:
            world.pack, world.number = stored.chunks[0].pack.name, stored.number
    world.lost = world.bucket().objects.pop(world.pack)
    return world


async def test_the_writer_copies_damaged_records_again_and_the_archive_is_sound_without_another_verification(world):
    assert await verify(world) == ("False", "RecordsDamaged")
    message = world.message(ARCHIVE, "Verified")
    assert world.pack in message
    assert "Kafka still has 2 offsets (1 to 2 of orders-0), which the archive writer is copying again" in message
    assert read_topics(world).repairs == {PartitionId(world.orders, 0): (Repair(1, 3, world.number),)}
    assert "wholeSince" not in world.status(ARCHIVE)["olderPoints"]

    world.restart()
    world.writer.copy_base(world.orders, 0, 1, 3)
    await go_on(world, seconds=11)
    assert world.condition(ARCHIVE, "Verified") == ("True", "Repaired")
    assert "read 2 offsets (1 to 2 of orders-0) from another copy" in world.find_events("Repaired")[0]
    assert read_topics(world).repairs == {}
    assert len(set(world.status(ARCHIVE)["olderPoints"].values())) == 1
    assert await read_values(world, world.orders) == [b"a", b"b", b"c", b"d"]
    assert await verify(world) == ("True", "Repaired")


async def test_what_kafka_has_deleted_stays_damaged_until_it_expires(world):
    world.writer.starts[world.orders, 0] = 2
    await verify(world)
    world.writer.copy_base(world.orders, 0, 2, 3)
    await go_on(world, seconds=11)
    assert world.condition(ARCHIVE, "Verified") == ("False", "RecordsDamaged")
    for part in (world.pack, "can't repair 1 offset (1 to 1 of orders-0)", "read 1 offset (2 to 2 of orders-0) from"):
        assert part in world.message(ARCHIVE, "Verified")
    world.writer.starts[world.orders, 0] = 4
    await pass_days(world, 4)
    assert world.condition(ARCHIVE, "Verified") == ("True", "Repaired")


async def test_a_pack_that_is_put_back_is_read_at_once_and_no_longer_counts_as_damaged_after_a_verification(world):
    await verify(world)
    world.bucket().objects[world.pack] = world.lost
    assert await read_values(world, world.orders) == [b"a", b"b", b"c", b"d"]
    assert await verify(world) == ("True", "Verified")
    assert read_topics(world).repairs == {}


async def test_records_are_repaired_beside_other_damage_but_the_archive_does_not_count_as_sound(world):
    for _ in range(64):
        await commit(world)
    await go_on(world, seconds=11)
    world.bucket().damage(f"summaries/1/{64:020}")
    assert await verify(world) == ("False", "VerificationFailed")
    assert read_topics(world).repairs
    world.writer.copy_base(world.orders, 0, 1, 3)
    await go_on(world, seconds=11)
    assert world.condition(ARCHIVE, "Verified") == ("False", "VerificationFailed")


async def test_the_verification_of_an_archive_that_another_kafka_writes_records_nothing(world):
    await world.writer.catalog.amend(NewTimeline(2, "another"))
    await world.try_reconcile(ARCHIVE)
    world.put_archive(annotations={"sluice.dev/verify": "now"}, **world.archive_spec)
    await world.try_reconcile(ARCHIVE)
    await play_verification(world)
    await world.try_reconcile(ARCHIVE)
    assert world.condition(ARCHIVE, "Verified") == ("False", "VerificationFailed")
    assert (await open_archive(world)).catalog.amendments.expiry.damaged == ()
