"""The conditions of Topics with ``delivery`` and ``partitioner``."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World, edit_replies
from harness.simulation.kafka import NewRecord
from harness.simulation.kafka.errors import CODES
from sluice.api.objects import Key
from sluice.engine.erasure.search_and_tombstones import ErasureReader
from sluice.engine.erasure.shared_key_searches import ErasureProgress, OtherErasures
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.doctor.object_advice import diagnose_object
from tests.unit.engine.topic.keyed_logs import HASHES, KEY, SAFE, make_topic_world, sample_again, write_keys


async def test_a_topic_without_the_fields_is_neither_read_nor_watched():
    world = await make_topic_world()
    write_keys(world)
    assert await world.try_reconcile(KEY) == Outcome()
    assert not world.asked["Fetch"] + world.asked["ListOffsets"]
    assert [one["type"] for one in world.status(KEY)["conditions"]] == ["Ready"]


@pytest.mark.parametrize(
    ("spec", "in_kafka", "cause"),
    [
        ({"replicas": 1, "config": {}}, {}, "has 1 replica"),
        ({"config": {}}, {"min.insync.replicas": "1"}, "min.insync.replicas is 1"),
        ({}, {"unclean.leader.election.enable": "true"}, "unclean.leader.election.enable is true"),
    ],
)
async def test_replication_is_judged_by_the_settings_in_kafka(spec, in_kafka, cause):
    world = await make_topic_world(delivery="AtLeastOnce", **spec)
    world.kafka.set_broker_config(in_kafka)
    await world.settle(KEY)
    assert world.condition(KEY, "ReplicationFits") == ("False", "UnsafeReplication")
    assert cause in world.message(KEY, "ReplicationFits")
    assert world.condition(KEY) == ("True", "Ready")
    assert len(world.find_events("UnsafeReplication")) == 1


async def test_an_empty_log_and_one_that_may_not_be_read_are_unknown():
    world = await make_topic_world(delivery="AtLeastOnce", partitioner="Murmur2")
    assert world.condition(KEY, "ReplicationFits") == ("True", "Kept")
    assert world.condition(KEY, "WritersFit") == world.condition(KEY, "KeysFit") == ("Unknown", "NoEvidence")
    write_keys(world)
    await sample_again(world)
    assert world.condition(KEY, "WritersFit") == world.condition(KEY, "KeysFit") == ("True", "Kept")
    assert "60 committed records near the ends of 6 of 6 partitions" in world.message(KEY, "WritersFit")
    assert "Sluice can't check" in world.message(KEY, "WritersFit")
    assert world.read_metric("sluice_topic_sampled_records", namespace="ns", name="orders", writer="Idempotent") == 60
    world.deny("Read", "Topic", "orders")
    await sample_again(world)
    assert world.condition(KEY, "WritersFit") == world.condition(KEY, "KeysFit") == ("Unknown", "KafkaRefused")
    assert world.read_metric("sluice_topic_misplaced_records", namespace="ns", name="orders") is None


def fail_offsets(world, code):
    edit_replies(
        world.kafka, "ListOffsets", lambda reply, _: vars(reply.topics[0].partitions[0]).update(error_code=CODES[code])
    )


@pytest.mark.parametrize("code", ["UNKNOWN_TOPIC_OR_PARTITION", "LEADER_NOT_AVAILABLE", "NOT_LEADER_OR_FOLLOWER"])
async def test_a_new_topic_whose_leaders_are_not_ready_is_sampled_again_soon(code):
    world = World(TopicReconciler)
    world.put("Topic", KEY.name, {"partitions": 6, "partitioner": "Murmur2", **SAFE})
    fail_offsets(world, code)
    assert await world.try_reconcile(KEY) == Outcome(requeue_after=5)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "Progressing")
    del world.kafka.answer
    world.now += timedelta(seconds=5)
    await world.settle(KEY)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "NoEvidence")


async def test_a_leader_that_is_still_not_ready_after_a_minute_is_reported():
    world = World(TopicReconciler)
    world.put("Topic", KEY.name, {"partitions": 6, "partitioner": "Murmur2", **SAFE})
    fail_offsets(world, "NOT_LEADER_OR_FOLLOWER")
    await world.settle(KEY)
    world.now += timedelta(minutes=1)
    assert await world.try_reconcile(KEY) == Outcome(requeue_after=60)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "KafkaUnreachable")


@pytest.mark.parametrize(
    ("delivery", "producer", "expected"),
    [
        ("AtLeastOnce", -1, ("False", "NotIdempotent")),
        ("ExactlyOnce", 7, ("False", "NotTransactional")),
        ("AtMostOnce", -1, ("Unknown", "NoEvidence")),
        ("AtMostOnce", 7, ("True", "Kept")),
    ],
)
async def test_a_writer_is_held_to_the_guarantee(delivery, producer, expected):
    world = await make_topic_world(delivery=delivery)
    transaction = world.kafka.begin("good")
    write_keys(world, transaction=transaction)
    world.kafka.commit(transaction)
    write_keys(world, keys=range(5), producer=producer, compression="zstd")
    await sample_again(world)
    assert world.condition(KEY, "WritersFit") == expected
    assert expected[0] == "True" or "5 of 65 records came from" in world.message(KEY, "WritersFit")


async def test_aborted_and_open_transactions_and_erasures_tombstones_accuse_nobody():
    world = await make_topic_world(delivery="ExactlyOnce", partitioner="Murmur2")
    for partitioner, end in (("CRC32", world.kafka.abort), ("Murmur2", world.kafka.commit)):
        transaction = world.kafka.begin("shop")
        write_keys(world, partitioner, transaction=transaction)
        end(transaction)
    admin = await world.admin()
    described = (await admin.each_topic(["orders"])).found["orders"]
    await ErasureReader(world.context, admin, ErasureProgress(), OtherErasures(), 0).write_tombstones(
        described, range(6), {b"customer-1": None}
    )
    write_keys(world, "CRC32", transaction=world.kafka.begin("open"))
    await sample_again(world)
    assert world.condition(KEY, "WritersFit") == world.condition(KEY, "KeysFit") == ("True", "Kept")
    assert "checked 60 records" in world.message(KEY, "WritersFit")


@pytest.mark.parametrize(("declared", "other"), [("Murmur2", "CRC32"), ("CRC32", "FNV1a"), ("FNV1a", "Murmur2")])
async def test_the_writer_and_its_partitioner_are_named_and_no_key_is(declared, other):
    world = await make_topic_world(partitioner=declared)
    write_keys(world, declared)
    write_keys(world, other, range(20), producer=8)
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("False", "WrongPartitioner")
    message = world.message(KEY, "KeysFit")
    assert f"match {other} (" in message
    assert "the records of producer 8 (partition" in message
    assert "producer 7" not in message
    assert "customer" not in str(world.status(KEY))
    assert world.read_metric("sluice_topic_misplaced_records", namespace="ns", name="orders") > 10
    assert [finding.what for finding in diagnose_object(world.get(KEY), world.now)] == [message]


async def test_two_clients_without_producer_ids_are_told_apart():
    world = await make_topic_world(partitioner="Murmur2")
    for partitioner in ("Murmur2", "CRC32", "FNV1a"):
        write_keys(world, partitioner, producer=-1)
    await sample_again(world)
    assert all(f"({name}'s default)" in world.message(KEY, "KeysFit") for name in ("librdkafka", "Sarama"))


async def test_producers_of_one_record_each_are_judged_together():
    world = await make_topic_world(partitioner="Murmur2")
    for number in range(30):
        write_keys(world, "CRC32", [number], producer=number)
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("False", "WrongPartitioner")


@pytest.mark.parametrize("partitions", [2, 3, 6, 40])
async def test_a_custom_partitioner_is_unknown_not_broken(partitions):
    world = await make_topic_world(partitions, partitioner="Murmur2")
    write_keys(world, "Custom", range(200))
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "UnknownPartitioner")


async def test_a_declared_custom_partitioner_needs_no_reading():
    world = await make_topic_world(partitioner="Custom")
    assert world.condition(KEY, "KeysFit") == ("Unknown", "UnknownPartitioner")
    assert not world.asked["ListOffsets"]


@pytest.mark.parametrize("before", [1, 3, 4])
async def test_records_from_before_partitions_were_added_are_recognized_until_newer_ones_come(before):
    world = await make_topic_world(before, partitioner="CRC32")
    write_keys(world, "CRC32")
    world.put("Topic", "orders", {"partitions": 6, "allowPartitions": 6, "partitioner": "CRC32", **SAFE})
    await world.settle(KEY)
    write_keys(world, "CRC32")
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "PartitionsAdded")
    assert f"CRC32 over {before} partition" in world.message(KEY, "KeysFit")
    write_keys(world, "CRC32", range(900))
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("True", "Kept")


async def test_keys_over_fewer_partitions_than_the_topic_ever_had_are_not_blamed_on_its_growth():
    world = await make_topic_world(12, partitioner="Murmur2")
    for key in (b"customer-%d" % number for number in range(60)):
        world.kafka.produce("orders", HASHES["Murmur2"](key) % 3, NewRecord(key, b"v"))
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("False", "WrongPartitioner")
    assert "Murmur2 over 3 partitions" in world.message(KEY, "KeysFit")
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", 12)
    await sample_again(world)
    assert "initialPartitions" not in world.status(KEY)


async def test_old_keys_that_are_all_in_the_first_partition_are_blamed_on_growth():
    world = await make_topic_world(3, partitioner="Murmur2")
    write_keys(world, keys=[n for n in range(200) if HASHES["Murmur2"](b"customer-%d" % n) % 3 == 0])
    world.put("Topic", "orders", {"partitions": 6, "allowPartitions": 6, "partitioner": "Murmur2", **SAFE})
    await world.settle(KEY)
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "PartitionsAdded")


async def test_null_and_empty_keys_and_a_single_partition_prove_nothing():
    world = await make_topic_world(partitioner="Murmur2")
    for number in range(6):
        world.kafka.produce("orders", number, NewRecord(None), NewRecord(b""))
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "NoEvidence")
    world = await make_topic_world(1, partitioner="Murmur2")
    write_keys(world)
    await sample_again(world)
    assert world.condition(KEY, "KeysFit") == ("Unknown", "NoEvidence")


async def test_many_topics_share_one_rate_and_keep_their_conditions_over_a_restart():
    world = World(TopicReconciler)
    keys = [world.put("Topic", f"t{number}", {"delivery": "AtMostOnce", "replicas": 1}) for number in range(60)]
    for key in keys:
        world.kafka.create_topic(key.name, 1, replicas=1)
        write_keys(world, keys=[1], topic=key.name)
    outcomes = await world.reconcile(*keys)
    waiting = [key for key in keys if world.condition(key, "WritersFit") == ("Unknown", "Progressing")]
    assert 30 <= world.asked["Fetch"] == 60 - len(waiting) <= 31
    world.now += timedelta(seconds=max(outcomes[key].requeue_after for key in waiting) + 0.001)
    await world.settle(*keys)
    assert world.asked["Fetch"] == 60
    world.restart()
    world.kubernetes.journal.clear()
    await world.settle(*keys)
    assert {world.condition(key, "WritersFit") for key in keys} == {("True", "Kept")}
    assert not world.writes


async def test_a_wide_topic_is_sampled_in_turns():
    world = await make_topic_world(20, delivery="AtLeastOnce")
    write_keys(world, keys=range(300))
    world.kafka.produce("orders", 5, b"plain")
    seen = set()
    for _ in range(2):
        await sample_again(world)
        seen.add(world.condition(KEY, "WritersFit")[0])
        assert "16 of 20 partitions" in world.message(KEY, "WritersFit")
    assert "False" in seen


async def test_conditions_and_metrics_go_with_the_fields():
    world = await make_topic_world(delivery="AtLeastOnce", partitioner="CRC32")
    world.put("Topic", "orders", SAFE)
    assert await world.try_reconcile(Key("Topic", "ns", "orders")) == Outcome()
    assert [one["type"] for one in world.status(KEY)["conditions"]] == ["Ready"]
    assert world.read_metric("sluice_topic_misplaced_records", namespace="ns", name="orders") is None
