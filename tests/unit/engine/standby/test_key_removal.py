"""The search of a standby's replicas for erased keys, and the markers that close their segments."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import edit_replies
from sluice.archive.erased_keys import erase_key
from sluice.engine.standby import key_removal
from sluice.engine.standby.key_removal import remove_erased_keys
from sluice.plan.archive.commits import PointTail
from sluice.plan.standby.record import KeyRemoval
from tests.unit.engine.standby.standby_passes import (
    add_copy,
    approve_failover,
    archive,
    identify,
    make_pass_world,
    read_topic,
    set_notes,
)

SEARCHING, ROLLING, COMPACTING, REFILLING = KeyRemoval
COMPACTED = {"cleanup.policy": "compact"}
ANN, BOB, TOMBSTONE = (b"ann", b"secret"), (b"bob", b"ann"), (b"ann", None)


async def make_world(*records, partitions=1):
    """The key ``ann`` is erased in ``orders``. ``world.fetched`` has the broker of each fetch from that topic."""
    world = await make_pass_world()
    await add_copy(world, partitions=partitions, config=COMPACTED, records=records)
    await erase(world)
    topic = world.kafka.topics["orders"]
    world.log, world.fetched = topic.partitions[0], []
    world.follower = world.log.replicas[-1]

    def note_fetch(reply, node):
        world.fetched += [node for one in reply.responses if one.topic_id == topic.uuid]

    edit_replies(world.kafka, "Fetch", note_fetch)
    return world


async def erase(world, key=b"ann", name="orders", end=99):
    await world.writer.catalog.amend(erase_key("plan", key, {identify(world, name): end}))


async def take_turn(world, seconds=0):
    """Returns the stage of ``orders`` afterwards."""
    world.now += timedelta(seconds=seconds)
    world.fetched.clear()
    found = await world.step.current.admin.describe_topics(list(world.step.record.topics))
    await remove_erased_keys(world.step, await world.writer.catalog.find_point(), found)
    return read_topic(world).key_removal


def compact(world):
    world.log.roll()
    world.kafka.clean()


def read_warnings(world):
    return world.step.known.warnings["erasures"]


async def test_a_topic_with_only_a_tombstone_and_other_keys_is_clean_after_one_reading_of_each_replica():
    world = await make_world(BOB, TOMBSTONE)
    assert (await take_turn(world), read_topic(world).erasures, read_warnings(world)) == (None, 1, [])
    assert (sorted(world.fetched), world.step.known.checks.erasures) == (sorted(world.log.replicas), {})


async def test_records_without_a_key_are_passed():
    world = await make_world(BOB)
    world.kafka.set_config("orders", {"cleanup.policy": "delete"})
    world.kafka.produce("orders", 0, (None, b"ann"))
    assert await take_turn(world) is None


async def test_followers_are_read_only_after_all_leaders_are_clean():
    world = await make_world(ANN, TOMBSTONE)
    assert (await take_turn(world), world.fetched) == (ROLLING, [world.log.leader])
    world.log.stop_compaction(world.follower)
    compact(world)
    assert (await take_turn(world), set(world.fetched)) == (ROLLING, set(world.log.replicas))
    assert (await take_turn(world), world.fetched) == (ROLLING, [world.follower])
    world.log.uncompacted.clear()
    assert await take_turn(world) is None


async def test_an_earlier_value_that_outlives_the_last_one_is_still_found():
    world = await make_world(ANN, BOB, ANN, TOMBSTONE)
    await take_turn(world)
    del world.log.batches[2]
    assert await take_turn(world) is ROLLING


async def test_every_erased_key_is_searched_also_after_the_first_has_been_seen():
    world = await make_world(TOMBSTONE, (b"cat", b"secret"))
    await erase(world, b"cat")
    assert await take_turn(world) is SEARCHING
    world.kafka.produce("orders", 0, (b"cat", None))
    assert await take_turn(world) is ROLLING


async def test_three_markers_are_written_twenty_seconds_apart_once_the_settings_are_lowered():
    world = await make_world(ANN, TOMBSTONE)
    turns = [(await take_turn(world, seconds), world.log.end - 2) for seconds in (0, 0, 19, 1, -20, 20)]
    assert turns == [(ROLLING, 0), (ROLLING, 1), (ROLLING, 1), (ROLLING, 2), (COMPACTING, 3), (COMPACTING, 3)]


async def test_a_wait_of_fifteen_minutes_since_the_last_progress_causes_a_refill():
    world = await make_world(ANN)
    await take_turn(world)
    world.kafka.produce("orders", 0, TOMBSTONE)
    assert [await take_turn(world, seconds) for seconds in (900, 899, 1)] == [ROLLING, ROLLING, REFILLING]
    assert (await take_turn(world), world.fetched, world.step.known.checks.erasures) == (REFILLING, [], {})


async def test_a_tombstone_is_not_overdue_while_the_workers_have_commits_to_apply():
    world = await make_world(ANN)
    await take_turn(world)
    newer = await archive(world)
    assert await take_turn(world, 60) is SEARCHING
    set_notes(world, commit=newer.number)
    assert await take_turn(world) is REFILLING


async def test_the_search_waits_for_the_newest_commit_and_that_wait_is_no_stall():
    world = await make_world(BOB)
    newer = await archive(world, refresh=False)
    assert (await take_turn(world), await take_turn(world, 900), world.fetched) == (SEARCHING, SEARCHING, [])
    set_notes(world, commit=newer.number)
    world.kafka.fall_behind(world.follower, [("orders", 0)])
    world.log.batches.clear()
    assert await take_turn(world) is SEARCHING


async def test_a_failover_does_not_wait_for_commits_after_its_last_one():
    world = await make_world(BOB)
    approve_failover(world, last_commit=1)
    await archive(world)
    assert await take_turn(world) is None


async def test_a_topic_that_waits_for_its_workers_does_not_stop_the_next_one():
    world = await make_world(BOB)
    set_notes(world, commit=(await add_copy(world, "clicks", config=COMPACTED)).number)
    set_notes(world, "clicks", commit=1)
    await erase(world, name="clicks")
    assert (await take_turn(world), read_topic(world, "clicks").key_removal) == (None, SEARCHING)


async def test_a_topic_without_a_turn_is_not_overdue(monkeypatch):
    world = await make_world(ANN, TOMBSTONE)
    await take_turn(world)
    monkeypatch.setattr(key_removal, "TURN_SECONDS", -1)
    assert (await take_turn(world, 900), world.fetched) == (ROLLING, [])
    monkeypatch.undo()
    assert await take_turn(world, 899) is ROLLING


async def test_a_key_that_is_erased_during_a_search_gets_the_next_search():
    world = await make_world((b"cat", b"secret"), ANN, TOMBSTONE)
    await take_turn(world)
    await erase(world, b"cat")
    compact(world)
    assert (await take_turn(world), read_topic(world).erasures) == (SEARCHING, 1)
    assert (await take_turn(world), read_topic(world).erasures) == (SEARCHING, 1)


async def test_the_second_hiding_of_a_key_extends_the_search_to_the_new_commits():
    world = await make_world(ANN, TOMBSTONE)
    await take_turn(world)
    newer = await archive(world)
    await erase(world, end=100)
    compact(world)
    assert (await take_turn(world), world.fetched) == (ROLLING, [])
    set_notes(world, commit=newer.number)
    world.kafka.produce("orders", 0, ANN, TOMBSTONE)
    assert await take_turn(world) is ROLLING
    compact(world)
    assert (await take_turn(world), read_topic(world).erasures) == (None, 2)


async def test_a_replica_that_is_out_of_sync_is_not_read_and_is_reported():
    world = await make_world(BOB, partitions=2)
    world.kafka.fall_behind(world.follower, [("orders", 0)])
    assert await take_turn(world) is SEARCHING
    assert (world.fetched.count(world.follower), len(read_warnings(world))) == (1, 1)
    world.kafka.catch_up(world.follower)
    assert (await take_turn(world), read_warnings(world)) == (None, [])


async def test_a_partition_without_a_leader_is_a_warning_and_no_error():
    world = await make_world(BOB, partitions=2)
    world.kafka.offline.add(("orders", 1))
    assert (await take_turn(world), world.fetched, bool(read_warnings(world))) == (SEARCHING, [], True)


@pytest.mark.parametrize("is_created_again", [False, True])
async def test_a_topic_that_is_no_longer_the_copy_is_not_searched(is_created_again):
    world = await make_world(ANN)
    world.kafka.delete_topic("orders")
    if is_created_again:
        world.kafka.create_topic("orders", 1, COMPACTED)
    assert (await take_turn(world), read_warnings(world), world.step.known.checks.erasures) == (SEARCHING, [], {})


async def test_the_search_waits_at_an_open_transaction_and_counts_aborted_values():
    world = await make_world(BOB)
    world.kafka.produce("orders", 0, ANN, transaction=(transaction := world.kafka.begin("worker")))
    assert await take_turn(world) is SEARCHING
    world.kafka.abort(transaction)
    assert await take_turn(world) is SEARCHING


async def test_deleted_offsets_are_passed():
    world = await make_world(ANN, BOB)
    world.kafka.set_config("orders", {"cleanup.policy": "compact,delete"})
    world.kafka.delete_records("orders", 0, 1)
    assert await take_turn(world) is None


async def test_a_slow_search_continues_where_its_turn_has_ended_and_is_not_taken_for_a_stall(monkeypatch):
    world = await make_world(BOB, BOB)
    monkeypatch.setattr(key_removal, "_FETCH_BYTES", 1)
    monkeypatch.setattr(key_removal, "time", SimpleNamespace(monotonic=lambda: 60 * len(world.fetched)))
    turns = [(await take_turn(world, 900), len(world.fetched)) for _ in range(6)]
    assert turns == [(SEARCHING, 1)] * 5 + [(None, 1)]


async def test_once_all_keys_were_seen_only_the_batches_with_their_bytes_are_parsed(monkeypatch):
    world = await make_world(ANN, (b"dan", b"other"))
    await erase(world, b"cat")
    world.kafka.produce("orders", 0, (b"cat", None))
    await take_turn(world)
    for record in ((b"dan", b"other"), TOMBSTONE):
        world.kafka.produce("orders", 0, record)
    monkeypatch.setattr(key_removal, "each_record", parse := Mock(wraps=key_removal.each_record))
    assert (await take_turn(world), parse.call_count) == (ROLLING, 1)


async def test_a_value_in_the_middle_of_a_batch_is_awaited_until_it_is_compacted():
    world = await make_world(BOB)
    world.kafka.produce("orders", 0, ANN, TOMBSTONE, ANN, TOMBSTONE, BOB)
    assert [await take_turn(world) for _ in range(2)] == [ROLLING] * 2
    assert world.fetched == [world.log.leader]
    compact(world)
    assert await take_turn(world) is None


async def test_the_search_waits_for_the_tail_of_a_failover():
    world = await make_world(BOB)
    newest = await world.writer.catalog.find_point()
    tail = PointTail([newest.chunks[0]._replace(first=11, end=12)], {}, None)
    approve_failover(world, last_commit=1, tail_commit=1)
    found = await world.step.current.admin.describe_topics(["orders"])
    await remove_erased_keys(world.step, replace(newest, point=replace(newest.point, tail=tail)), found)
    assert (read_topic(world).key_removal, world.fetched) == (SEARCHING, [])


async def test_a_rejected_reading_is_a_warning_and_no_error():
    world = await make_world(BOB)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    assert (await take_turn(world), len(read_warnings(world))) == (SEARCHING, 1)


async def test_the_second_hiding_of_a_key_keeps_the_markers_that_were_written():
    world = await make_world(ANN, TOMBSTONE)
    for _ in range(3):
        await take_turn(world, 20)
    await erase(world, end=100)
    assert await take_turn(world, 20) is COMPACTING
