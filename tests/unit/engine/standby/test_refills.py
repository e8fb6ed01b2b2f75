"""A standby gives up a copy only if the archive can replace it, and one topic doesn't hold up the others."""

import asyncio
from unittest.mock import patch

import pytest

from sluice.archive.erased_keys import erase_key
from sluice.engine.standby import refill_verification
from sluice.plan.archive.commits import PartitionId
from sluice.worker.restore import chunk_reader
from sluice.worker.standby.source import StandbySource
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import advance, pass_time, read_records, read_restore, run_workers, story
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_restore_from,
    check_copy,
    find_topic_id,
    follow,
    promote,
    read_standby,
    start_standby,
)

COMPACTED = {"cleanup.policy": "compact"}


async def copy_accounts(world, config=COMPACTED):
    """Return the name of the pack that contains the last records of the topic ``accounts``."""
    world.kafka.create_topic("accounts", 1, config)
    world.kafka.produce("accounts", 0, (b"ann", b"1"))
    primary = await start_standby(world)
    before = set(world.bucket().objects)
    primary.produce("accounts", 0, (b"bob", b"2"), (b"cat", b"3"))
    await follow(world)
    (pack,) = (name for name in world.bucket().objects.keys() - before if name.startswith("packs/"))
    return pack


def read_keys(world):
    return [record[0] for record in read_records(world.kafka, "accounts")[0]]


def place_hold(world):
    world.primary.set_config("accounts", {"cleanup.policy": ""})


def add_partitions(world):
    world.kafka.add_partitions("accounts", 2)


@pytest.mark.parametrize("harm", ["lose", "damage"])
@pytest.mark.parametrize("cause", [place_hold, add_partitions])
@story
async def test_a_failover_gets_the_records_that_the_archive_has_lost(world, cause, harm):
    pack = await copy_accounts(world)
    getattr(world.bucket(), harm)(pack)
    cause(world)
    assert f"because object {pack} of the archive is missing or damaged" in str((await follow(world))["warnings"])
    assert read_standby(world)["switchoverBlockers"]
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    assert (read_keys(world), read_standby(world)["incomplete"]) == ([b"ann", b"bob", b"cat"], ["accounts"])


@story
async def test_the_refill_starts_when_the_object_is_back(world):
    pack = await copy_accounts(world)
    stored = world.bucket().objects.pop(pack)
    place_hold(world)
    await follow(world)
    assert world.deleted_topics == []
    world.bucket().objects[pack] = stored
    await follow(world)
    await follow(world)
    check_copy(world)
    assert (world.deleted_topics, "switchoverBlockers" in read_standby(world)) == (["accounts"], False)
    assert "filled again" not in str(read_restore(world).get("warnings"))


@story
async def test_a_long_verification_continues_in_the_next_reconciliation(world):
    pack = await copy_accounts(world)
    world.bucket().damage(pack)
    place_hold(world)
    await archive_primary(world)
    with patch.object(refill_verification, "TURN_SECONDS", -1), patch.object(chunk_reader, "_GROUP_CHUNKS", 1):
        assert pack not in str((await advance(world, 1)).get("warnings"))
        assert pack in str((await advance(world, 4))["warnings"])
    assert world.deleted_topics == []


@story
async def test_lost_positions_stop_only_the_topic_that_cannot_be_filled_again(world):
    world.bucket().lose(await copy_accounts(world))
    world.kafka.delete_group(next(name for name in world.kafka.groups if name.startswith("sluice-restore")))
    await follow(world)
    world.primary.produce("orders", 2, b"later")
    assert "Sluice keeps the copy instead" in (await follow(world))["message"]
    check_copy(world)
    assert world.deleted_topics == ["orders"]
    change_restore_from(world, allowMissing=["topics/accounts"])
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    assert read_keys(world) == [b"ann", b"bob", b"cat"]


@story
async def test_an_erased_key_that_cannot_be_removed_blocks_the_failover_until_its_topic_is_given_up(world):
    pack = await copy_accounts(world, {})
    world.bucket().lose(pack)
    ends = {PartitionId(find_topic_id(world.primary, "accounts"), 0): 3}
    await (await open_bucket(world)).catalog.amend(erase_key("plan", b"ann", ends))
    await follow(world)
    assert pack in str(read_standby(world)["failoverBlockers"])
    promote(world, "Failover")
    assert "You then have to repeat the Erasure" in (await advance(world, 3))["message"]
    assert read_keys(world) == [b"ann", b"bob", b"cat"]
    change_restore_from(world, allowMissing=["topics/accounts"])
    assert (await advance(world))["phase"] == "Completed"
    assert (read_keys(world), read_standby(world)["incomplete"]) == ([b"ann", b"bob", b"cat"], ["accounts"])


@story
async def test_a_topic_that_is_given_up_no_longer_stops_the_others(world):
    world.kafka.create_topic("payments", 1)
    primary = await start_standby(world, {"archive": {"name": "main"}, "follow": True, "parallelism": 1})
    world.kafka.offline.add(("orders", 0))
    primary.produce("orders", 0, b"never copied")
    primary.produce("payments", 0, b"last payment")
    await archive_primary(world)
    change_restore_from(world, allowMissing=["topics/orders"])
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    assert (await advance(world))["phase"] == "Completed", read_restore(world)
    assert read_records(world.kafka, "payments") == read_records(primary, "payments")
    assert read_standby(world)["incomplete"] == ["orders"]


@story
async def test_a_topic_that_was_given_up_continues_after_the_failover_is_cancelled(world):
    primary = await start_standby(world)
    primary.create_topic("clicks", 1)
    primary.produce("clicks", 0, b"click")
    primary.produce("orders", 2, b"later")
    await archive_primary(world)
    change_restore_from(world, allowMissing=["topics/orders"])
    promote(world, "Failover")
    await advance(world, 2, workers=False)
    change_restore_from(world, promote=None)
    await follow(world)
    check_copy(world)
    assert world.deleted_topics == []


@story
async def test_a_new_topic_waits_for_the_workers_that_have_scanned_a_compacted_topic(world):
    async def copy_slowly(*_):
        await asyncio.Event().wait()

    def identify_job():
        (job,) = world.kubernetes.peek_all("Job")
        return job["metadata"]["uid"]

    primary = await start_standby(world)
    primary.create_topic("accounts", 1, COMPACTED)
    primary.produce("accounts", 0, (b"ann", b"1"), (b"bob", b"2"))
    with patch.object(StandbySource, "_copy", copy_slowly):
        await follow(world)
        job = identify_job()
        primary.create_topic("clicks", 1)
        primary.produce("clicks", 0, b"click")
        await follow(world)
        assert (identify_job(), read_standby(world)["filling"]) == (job, ["accounts", "clicks"])
    await pass_time(world, 5)
    await follow(world)
    check_copy(world)


@story
async def test_a_fill_continues_where_it_was_when_a_new_topic_restarts_the_workers(world):
    primary, objects = await start_standby(world), world.bucket().objects
    primary.create_topic("accounts", 1)
    packs = []
    for key in (b"ann", b"bob"):
        before = set(objects)
        primary.produce("accounts", 0, (key, b"1"))
        await archive_primary(world)
        packs += [name for name in objects.keys() - before if name.startswith("packs/")]
    first, second = packs
    stored = objects.pop(second)
    await follow(world)
    assert (read_keys(world), read_standby(world)["filling"]) == ([b"ann"], ["accounts"])
    del objects[first]  # a fill that started again would need it
    primary.create_topic("clicks", 1)
    primary.produce("clicks", 0, b"click")
    await follow(world)
    assert (read_records(world.kafka, "clicks"), read_keys(world)) == (read_records(primary, "clicks"), [b"ann"])
    objects[second] = stored
    await follow(world)
    check_copy(world)
    assert (world.deleted_topics, read_standby(world)["state"]) == ([], "Following")


@story
async def test_records_that_the_standby_has_lost_come_back_without_a_newer_restore_point(world):
    await copy_accounts(world, {})
    world.primary.produce("accounts", 0, (b"dan", b"4"))
    await archive_primary(world)
    world.kafka.topics["accounts"].partitions[0].elect_unclean(0)
    await run_workers(world)
    for _ in range(3):
        await pass_time(world, 30)
        await advance(world, 2)
    assert read_keys(world) == [b"ann", b"bob", b"cat", b"dan"]
