"""The progress that an erasure stores after each step, and the time until its next one."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, NOW
from sluice.engine.erasure import reconciler
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.feature_support import NOT_OFFERED
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO, LOWERED, MAX_LAG
from sluice.plan.erasure.key_search import MOST_SCHEMAS
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    KEY,
    TOPIC,
    TOPIC_KEY,
    compact_all,
    find_tombstones,
    has_secret,
    list_certificates,
    make_erasure_world,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    run_round,
    write_record,
)

FRAMED = {"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"}


@pytest.fixture
async def world():
    return await make_filled_world()


def frame(schema_id):
    return b"\0" + schema_id.to_bytes(4) + b"*"


async def reconcile_at(world, key, seconds):
    """Reconcile so many seconds after the start. Kafka compacts nothing."""
    world.now = NOW + timedelta(seconds=seconds)
    return await world.try_reconcile(key)


def read_compaction(world, key):
    return world.status(key)["compaction"]


async def roll_once(world, **options):
    """Both tombstones are written after 10 s."""
    key = put_erasure(world, **options)
    for seconds in (0, 10):
        await reconcile_at(world, key, seconds)
    return key


async def test_it_wakes_just_after_the_lag_and_then_checks_ever_less_often(world):
    key = put_erasure(world)
    assert [await reconcile_at(world, key, seconds) for seconds in (0, 3)] == [Outcome(7.1), Outcome(4.1)]
    assert (read_phase(world, key), read_config(world)[MAX_LAG]) == ("Compacting", LOWERED[MAX_LAG])
    assert [await reconcile_at(world, key, seconds) for seconds in (10, 210)] == [Outcome(1), Outcome(20)]
    assert read_compaction(world, key)["awaited"] == {"partition": 0, "offset": 2}


async def test_a_roll_that_was_missed_ends_without_tombstones_and_is_repeated_later(world):
    key = put_erasure(world)
    for seconds in (0, 120):
        await reconcile_at(world, key, seconds)
    assert (find_tombstones(world), MAX_LAG in read_config(world)) == ([0, 2], False)
    assert await reconcile_at(world, key, 421) == Outcome(7.1)
    await reconcile_at(world, key, 430)
    assert find_tombstones(world) == [0, 0, 2, 2]


async def test_settings_that_somebody_has_raised_are_lowered_again_before_the_second_tombstones(world):
    await reconcile_at(world, key := put_erasure(world), 0)
    world.kafka.set_config(TOPIC, {DIRTY_RATIO: "0.9", MAX_LAG: None})
    lags = []
    world.kafka.before_request = lambda call: call.api == "Produce" and lags.append(read_config(world).get(MAX_LAG))
    await reconcile_at(world, key, 10)
    assert lags == [LOWERED[MAX_LAG]] * 2


async def test_tombstones_that_kafka_rejects_for_a_day_are_given_up(world):
    key = put_erasure(world)

    def reject_after_start():
        if "compaction" in world.status(key):
            world.kafka.refuses["Produce"] = "NOT_ENOUGH_REPLICAS"

    world.customers.effect = reject_after_start
    assert isinstance(await reconcile_at(world, key, 0), KafkaError)
    world.customers.effect = lambda: None
    world.kafka.refuses.clear()
    await reconcile_at(world, key, 86_401)
    assert (read_phase(world, key), find_tombstones(world), read_config(world)) == ("NotErased", [], COMPACTED)


async def test_a_proof_that_fails_is_an_error_until_the_day_has_passed(world):
    key = await roll_once(world)
    world.kafka.stop_broker(1)
    assert isinstance(await reconcile_at(world, key, 86_400), Exception)
    assert "result" not in world.status(key)
    await reconcile_at(world, key, 86_401)
    assert world.status(key)["result"]["phase"] == "NotErased"


@pytest.mark.parametrize(("seconds", "is_named"), [(4.999, False), (5, True)])
async def test_a_record_is_ahead_if_the_second_tombstone_was_too_early_to_close_its_segment(world, seconds, is_named):
    write_record(world, 2, b"other", time_ms=round((NOW.timestamp() + seconds) * 1000))
    assert ("offset 2 of partition 2" in world.message(await roll_once(world))) is is_named


async def test_the_record_that_is_furthest_ahead_brings_the_next_roll_forward(world):
    for partition, seconds in ((0, 1400), (1, 3000), (2, 1500)):
        write_record(world, partition, b"other", time_ms=int(NOW.timestamp() + seconds) * 1000)
    key = await roll_once(world)
    for seconds in (990, 1000, 1500):
        await reconcile_at(world, key, seconds)
    assert "rollingSince" not in read_compaction(world, key)
    await reconcile_at(world, key, 1501)
    assert "rollingSince" in read_compaction(world, key)


async def test_a_timeout_names_the_record_that_has_kept_its_segment_open():
    world = await make_filled_world(COMPACTED | {"message.timestamp.after.max.ms": str(2**63 - 1)})
    write_record(world, 2, b"other", time_ms=2**62)
    await reconcile_at(world, key := await roll_once(world), 86_401)
    assert (read_phase(world, key), "offset 2 of partition 2" in world.message(key)) == ("NotErased", True)


async def test_a_future_timestamp_after_the_first_tombstone_keeps_no_value_from_compaction(world):
    await reconcile_at(world, key := put_erasure(world), 0)
    write_record(world, 0, b"other", time_ms=int(NOW.timestamp() + 60) * 1000)
    await reconcile_at(world, key, 10)
    assert "in the future" not in world.message(key)


async def test_the_proof_reads_only_the_known_records_while_they_are_there(world):
    write_record(world, 0, b"large", b"x" * 10_000)
    key = await roll_once(world)
    world.customers.fetched_bytes = 0
    await reconcile_at(world, key, 20)
    assert 0 < world.customers.fetched_bytes < 10_000


async def test_an_unfinished_proof_remains_in_the_phase_of_compaction(world, monkeypatch):
    key = await roll_once(world)
    monkeypatch.setattr(reconciler, "READ_SECONDS", -1.0)
    assert await reconcile_at(world, key, 20) == Outcome(0.05)
    assert read_phase(world, key) == "Compacting"


async def test_the_start_adds_the_tombstones_and_schema_ids_that_came_during_the_approval():
    world = await make_filled_world(schema=FRAMED, replayPolicy={"approvals": 1})
    write_record(world, 0, frame(1))
    await reconcile_at(world, key := put_erasure(world, key=frame(1)), 0)
    write_record(world, 1, frame(2), None)
    world.merge(TOPIC_KEY, {"spec": {"replayPolicy": None, "schema": None}})
    await reconcile_at(world, key, 30)
    plan = world.status(key)["plan"]
    assert (plan["schemaIds"], plan["ends"], plan["searchedAt"]) == ([1, 2], [4, 2, 2], "2026-11-24T00:00:30Z")
    assert [one["partition"] for one in plan["partitions"]] == [0, 1]


async def test_an_approval_for_one_schema_id_does_not_cover_all():
    plans = []
    for spec in ({}, {"schema": FRAMED}):
        world = await make_filled_world(**spec)
        await world.settle(key := put_erasure(world))
        plans.append(world.status(key)["plan"])
    assert plans[0]["topicId"] == plans[1]["topicId"]
    assert plans[0]["hash"] != plans[1]["hash"]


@pytest.mark.parametrize(("ids", "phase"), [(MOST_SCHEMAS - 1, "Compacting"), (MOST_SCHEMAS, "Refused")])
async def test_bytes_with_too_many_values_are_not_taken_for_schema_ids(ids, phase):
    world = await make_filled_world(schema=FRAMED)
    world.kafka.produce(TOPIC, 1, *((frame(number + 1), b"value") for number in range(ids)))
    await world.settle(key := put_erasure(world, key=frame(1)))
    assert (read_phase(world, key), bool(find_tombstones(world))) == (phase, phase == "Compacting")


async def test_a_value_that_only_a_follower_has_after_the_tombstones_is_reported(world):
    key = await roll_once(world)
    compact_all(world)
    write_record(world, 2, KEY, b"new")
    write_record(world, 2, b"other")
    partition = world.customers.log.partitions[2]
    partition.stop_compaction(1)
    partition.batches[:] = [batch for batch in partition.batches if batch.records[0].key != KEY]
    await reconcile_at(world, key, 20)
    assert read_phase(world, key) == "WrittenAgain"


async def test_an_erasure_from_a_namespace_that_is_not_allowed_waits_without_a_result(world):
    key = put_erasure(world)
    world.cluster(["other"])
    assert isinstance(await world.try_reconcile(key), Exception)
    assert ("result" in world.status(key), has_secret(world, key)) == (False, True)


async def test_a_namespace_that_is_shut_out_later_ends_the_erasure_with_a_certificate(world):
    await run_round(world, key := put_erasure(world))
    world.cluster(["other"])
    await world.settle(key)
    assert (read_phase(world, key), read_config(world), len(list_certificates(world))) == ("NotErased", COMPACTED, 1)


@pytest.mark.parametrize("change", [{"allowedNamespaces": ["other"]}, {"external": {"readOnly": True}}])
async def test_an_erasure_that_has_not_begun_writes_no_certificate_where_it_may_not_write(change):
    world = await make_filled_world(replayPolicy={"approvals": 1})
    await world.settle(key := put_erasure(world))
    world.merge(CLUSTER, {"spec": change})
    await world.settle(key)
    assert (read_phase(world, key), list_certificates(world)) == ("Refused", [])


async def test_deleting_an_erasure_that_has_not_begun_needs_no_kafka():
    world = await make_filled_world(replayPolicy={"approvals": 1})
    await world.settle(key := put_erasure(world))
    world.kafka.unreachable = True
    world.delete(key)
    await world.settle(key)
    assert (world.exists(key), has_secret(world, key)) == (False, False)


async def test_a_rejected_certificate_delays_the_phase_but_not_the_deletion(world):
    key = await roll_once(world)
    compact_all(world)
    world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"
    assert isinstance(await world.try_reconcile(key), KafkaError)
    assert (read_phase(world, key), world.status(key)["result"]["phase"]) == ("Compacting", "ValuesErased")
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)


async def test_a_deleted_erasure_keeps_a_result_that_it_has_reached(world):
    key = await roll_once(world)
    compact_all(world)
    world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"
    await world.try_reconcile(key)
    world.kafka.refuses.clear()
    world.delete(key)
    await world.settle(key)
    assert [one["result"]["phase"] for one in list_certificates(world)] == ["ValuesErased"]


async def test_an_erasure_without_anything_to_follow_is_not_reconciled_again(world):
    assert await world.try_reconcile(put_erasure(world, key=b"unknown")) == Outcome()


async def test_each_long_reading_first_lets_the_topics_other_erasures_join_it():
    world = await make_filled_world(replayPolicy={"approvals": 1})
    await world.settle(key := put_erasure(world))
    put_erasure(world, "second", b"bob@example.com")
    write_record(world, 1, b"other")
    world.merge(TOPIC_KEY, {"spec": {"replayPolicy": None}})
    assert [await reconcile_at(world, key, at) for at in (0, 0, 10)] == [Outcome(0.05), Outcome(7.1), Outcome(1)]
    compact_all(world)
    assert [await reconcile_at(world, key, 20) for _ in range(2)] == [Outcome(0.05)] * 2
    await world.settle(key)
    assert read_phase(world, key) == "ValuesErased"


async def test_a_hold_just_before_the_tombstones_is_looked_at_again_immediately(world):
    def hold_after_start():
        if read_config(world) != COMPACTED:
            world.put("RetentionHold", "case", {"topics": [TOPIC], "reason": "a lawsuit"})

    world.customers.effect = hold_after_start
    error = await world.try_reconcile(put_erasure(world))
    assert (type(error), error.retry_after, find_tombstones(world)) == (WaitingError, 0.1, [])


async def test_a_search_that_an_open_transaction_stops_is_repeated_soon(world):
    write_record(world, 1, KEY, transaction=world.kafka.begin("shop"))
    assert (await world.try_reconcile(put_erasure(world))).retry_after == 5


@pytest.mark.parametrize("api", ["DescribeConfigs", "Fetch"])
async def test_a_kafka_without_a_needed_request_is_reported_even_if_the_topic_is_empty(api):
    world = make_erasure_world()
    world.kafka.unsupported.add(api)
    error = await world.try_reconcile(put_erasure(world, namespace="kafka"))
    assert (type(error), error.code) == (KafkaRefusedError, NOT_OFFERED)
