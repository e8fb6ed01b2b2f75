"""What looks erased from one place, and isn't: on another replica, in another Kafka, in a file, or in a later copy."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER, World
from harness.simulation.kafka import Call
from sluice.api.objects import Key
from sluice.plan.erasure.compaction_settings import MIN_LAG
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    FOLLOWER,
    KEY,
    REPLICAS,
    TOPIC,
    compact_all,
    count_values,
    find_tombstones,
    list_certificates,
    list_ends,
    list_records,
    lose_first_records,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    record_replay,
    run_round,
    run_to_end,
    stop_compaction,
    write_record,
)

DAILY = {"retention.ms": "86400000", "segment.ms": "3600000"}


@pytest.fixture
async def world() -> World:
    return await make_filled_world()


async def expiring(world: World) -> Key:
    key = put_erasure(world)
    await run_to_end(world, key)
    assert read_phase(world, key) == "Expiring"
    return key


async def test_a_value_that_only_a_follower_still_has_is_found_and_erased(world: World) -> None:
    offset = write_record(world, 1, KEY)
    write_record(world, 1, b"cyd@example.com")
    partition = world.customers.log.partitions[1]
    partition.stop_compaction(FOLLOWER)
    del partition.batches[offset]  # the follower was away while the leader had the application's tombstone
    key = put_erasure(world)
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("Compacting", 1)
    del partition.uncompacted[FOLLOWER]
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("ValuesErased", 0)
    assert "4 records in partitions 0, 1, 2" in world.message(key)


async def test_a_value_that_arrives_just_before_the_tombstone_is_awaited_too(world: World) -> None:
    key = put_erasure(world)
    late = []

    def write_before_tombstone(call: Call) -> None:
        if call.api == "Produce" and world.status(key).get("compaction") and not late:
            late.append(write_record(world, 0, KEY, b"unknown to the search"))

    world.kafka.before_request, world.customers.cleans = write_before_tombstone, False
    await run_to_end(world, key)
    assert world.status(key)["compaction"]["tombstones"][0] == {"partition": 0, "offset": late[0] + 1}
    for partition in world.customers.log.partitions:  # a cleaner that has removed only the records of the search
        partition.batches[:] = [batch for batch in partition.batches if batch.records[0].value != b"value"]
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("Compacting", len(REPLICAS))
    compact_all(world)
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("ValuesErased", 0)


async def test_it_is_not_erased_while_a_follower_has_tombstones_that_the_leader_has_lost(world: World) -> None:
    key = put_erasure(world)
    world.customers.cleans = False
    await run_to_end(world, key)
    compact_all(world)
    stop_compaction(world, FOLLOWER)
    world.now += timedelta(days=8)
    for number in (0, 2):
        write_record(world, number, b"cyd@example.com")
    compact_all(world)
    await run_to_end(world, key)
    assert (read_phase(world, key), find_tombstones(world)) == ("ValuesErased", [])


async def test_a_record_that_comes_between_two_tries_at_the_second_tombstones_stays(world: World) -> None:
    key = put_erasure(world)
    await run_round(world, key)
    ends, world.kafka.refuses["Produce"] = list_ends(world), "NOT_ENOUGH_REPLICAS"
    await run_round(world, key)
    assert (list_ends(world), read_phase(world, key)) == (ends, "Compacting")
    world.kafka.refuses.clear()
    offset = write_record(world, 0, KEY, b"new")
    await run_to_end(world, key)
    assert read_phase(world, key) == "WrittenAgain"
    assert list_records(world, 0)[-1].offset == offset, "no tombstone follows it"


async def test_another_kafka_under_the_clusters_name_does_not_prove_that_the_topic_was_deleted() -> None:
    world = await make_filled_world(DAILY)
    key = await expiring(world)
    another = world.add_kafka(ADDRESS, cluster_id="another")
    world.merge(CLUSTER, {"status": {"clusterId": "another"}})
    await world.context.clusters.forget(CLUSTER)  # as when the MessagingCluster is created again
    await world.settle(key)
    assert (read_phase(world, key), len(list_certificates(world)), world.read_audit(another)) == ("Expiring", 1, [])
    assert "points to another Kafka" in world.message(key)


async def test_records_that_sluice_has_cut_off_are_erased_only_when_their_files_are_due() -> None:
    world = await make_filled_world(DAILY)
    key = await expiring(world)
    world.put("Topic", TOPIC, {"retention": {"class": "short", "untilConsumedBy": {"groups": ["a"], "atMost": "1d"}}})
    lose_first_records(world)
    await world.reconcile(key)
    assert read_phase(world, key) == "Expiring"
    assert "files may contain them until 2026-11-25T02:06:00Z" in world.message(key)
    world.now += timedelta(days=2)
    await world.reconcile(key)
    assert read_phase(world, key) == "Erased"


async def test_the_last_certificate_has_the_copies_that_were_made_while_the_records_expired() -> None:
    world = await make_filled_world(DAILY)
    await record_replay(world, "early", "early", select={"key": {"exact": [KEY.decode()]}})
    key = await expiring(world)
    await record_replay(world, "late", "late")
    lose_first_records(world)
    await world.reconcile(key)
    last = list_certificates(world)[-1]
    assert last["result"]["phase"] == "Erased"
    assert [one["where"] for one in last["copies"]] == ["topic early", "topic late", "the audit log"]


async def test_approvers_and_the_audit_are_told_that_other_keys_lose_their_history() -> None:
    world = await make_filled_world({**COMPACTED, MIN_LAG: "3600000"}, replayPolicy={"approvals": 1})
    key = put_erasure(world, allowEarlyCompaction=True)
    await run_round(world, key)
    assert read_phase(world, key) == "AwaitingApproval"
    assert "superseded records of all other keys from the last 1 hour" in world.message(key)
    world.put("Topic", TOPIC, {"config": read_config(world)})
    await run_to_end(world, key)
    assert list_certificates(world)[0]["allowEarlyCompaction"] is True
