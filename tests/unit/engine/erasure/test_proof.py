"""What looks erased from one place, and isn't: on another replica, in another Kafka, in a file, or in a later copy."""

from __future__ import annotations

from datetime import timedelta

import pytest

from sluice.api.objects import Key
from sluice.plan.erasure.settings import MIN_LAG
from tests.unit.engine.erasure.erasure_world import COMPACTED, FOLLOWER, KEY, TOPIC, ErasureWorld
from tests.unit.engine.world import ADDRESS, CLUSTER

DAILY = {"retention.ms": "86400000", "segment.ms": "3600000"}


@pytest.fixture
async def world() -> ErasureWorld:
    return await ErasureWorld().fill()


async def expiring(world: ErasureWorld) -> Key:
    key = world.erase()
    await world.run(key)
    assert world.phase(key) == "Expiring"
    return key


async def test_a_value_that_only_a_follower_still_has_is_found_and_erased(world: ErasureWorld) -> None:
    offset = world.write(1, KEY)
    world.write(1, b"cyd@example.com")
    partition = world.log.partitions[1]
    partition.stop_compaction(FOLLOWER)
    del partition.batches[offset]  # the follower was away while the leader had the application's tombstone
    key = world.erase()
    await world.run(key)
    assert (world.phase(key), world.count_values()) == ("Compacting", 1)
    del partition.uncompacted[FOLLOWER]
    await world.run(key)
    assert (world.phase(key), world.count_values()) == ("ValuesErased", 0)
    assert "4 records in partitions 0, 1, 2" in world.message(key)


async def test_it_is_not_erased_while_a_follower_has_tombstones_that_the_leader_has_lost(world: ErasureWorld) -> None:
    key = world.erase()
    world.cleans = False
    await world.run(key)
    world.compact_all()
    world.stop_compaction(FOLLOWER)
    world.now += timedelta(days=8)
    for number in (0, 2):
        world.write(number, b"cyd@example.com")
    world.compact_all()
    await world.run(key)
    assert (world.phase(key), world.find_tombstones()) == ("ValuesErased", [])


async def test_a_record_that_comes_between_two_tries_at_the_second_tombstones_stays(world: ErasureWorld) -> None:
    key = world.erase()
    await world.look(key)
    ends, world.kafka.refuses["Produce"] = world.ends, "NOT_ENOUGH_REPLICAS"
    await world.look(key)
    assert (world.ends, world.phase(key)) == (ends, "Compacting")
    world.kafka.refuses.clear()
    offset = world.write(0, KEY, b"new")
    await world.run(key)
    assert world.phase(key) == "WrittenAgain"
    assert world.list_records(0)[-1].offset == offset, "no tombstone follows it"


async def test_another_kafka_under_the_clusters_name_does_not_prove_that_the_topic_was_deleted() -> None:
    world = await ErasureWorld(DAILY).fill()
    key = await expiring(world)
    another = world.add_kafka(ADDRESS, cluster_id="another")
    world.merge(CLUSTER, {"status": {"clusterId": "another"}})
    await world.context.clusters.forget(CLUSTER)  # as when the MessagingCluster is created again
    await world.settle(key)
    assert (world.phase(key), len(world.list_certificates()), world.read_audit(another)) == ("Expiring", 1, [])
    assert "points to another Kafka" in world.message(key)


async def test_records_that_sluice_has_cut_off_are_erased_only_when_their_files_are_due() -> None:
    world = await ErasureWorld(DAILY).fill()
    key = await expiring(world)
    world.put("Topic", TOPIC, {"retention": {"class": "short", "untilConsumedBy": {"groups": ["a"], "atMost": "1d"}}})
    world.lose_first_records()
    await world.reconcile(key)
    assert world.phase(key) == "Expiring"
    assert "files may have them until 2026-11-25T02:06:00Z" in world.message(key)
    world.now += timedelta(days=2)
    await world.reconcile(key)
    assert world.phase(key) == "Erased"


async def test_the_last_certificate_has_the_copies_that_were_made_while_the_records_expired() -> None:
    world = await ErasureWorld(DAILY).fill()
    await world.record_replay("early", "early", select={"key": {"exact": [KEY.decode()]}})
    key = await expiring(world)
    await world.record_replay("late", "late")
    world.lose_first_records()
    await world.reconcile(key)
    last = world.list_certificates()[-1]
    assert last["result"]["phase"] == "Erased"
    assert [one["where"] for one in last["copies"]] == ["topic early", "topic late", "the audit log"]


async def test_approvers_and_the_audit_are_told_that_other_keys_lose_their_history() -> None:
    world = await ErasureWorld({**COMPACTED, MIN_LAG: "3600000"}, replayPolicy={"approvals": 1}).fill()
    key = world.erase(allowEarlyCompaction=True)
    await world.look(key)
    assert world.phase(key) == "AwaitingApproval"
    assert "All other keys lose their superseded records of the last 1 hour" in world.message(key)
    world.put("Topic", TOPIC, {"config": world.config})
    await world.run(key)
    assert world.list_certificates()[0]["allowEarlyCompaction"] is True
