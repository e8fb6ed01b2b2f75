"""Topics that are kept for ever are read without being held in memory."""

import asyncio
import random
import time
import uuid

import pytest

from harness.simulation.kafka import Kafka, Network
from sluice.journal import internal_topic
from sluice.journal.group_snapshots import TOPIC as SNAPSHOTS
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings

NAME = "sluice-replay-ledger"


@pytest.fixture
def kafka():
    return Kafka(time.time, random.Random(0))  # noqa: S311


@pytest.fixture
async def topic(kafka):
    network = Network()
    network.add("kafka:9092", kafka)
    with network.installed():
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=("kafka:9092",)))
        yield InternalTopic(admin, lambda: None, NAME, ())
        await admin.close()


def fill(kafka, batches, per_batch):
    """Create the topic with records whose values are their offsets. A Fetch gets two batches."""
    kafka.rolls_every_batch = False
    (partition,) = kafka.create_topic(NAME).partitions
    for number in range(batches):
        if number % 2 == 0:
            partition.roll()
        kafka.produce(NAME, 0, *map(str, range(partition.end, partition.end + per_batch)))


async def test_a_kafka_that_is_too_old_says_so_before_a_topic_is_made(kafka, topic):
    kafka.max_versions["Produce"] = 7
    told = r"own topics need Kafka 3\.1 or newer.* Produce only up to version 7, but 9 is needed.*upgrade the"
    with pytest.raises(KafkaRefusedError, match=told):
        await topic.ensure()
    assert kafka.topics == {}


async def test_a_kafka_whose_topics_have_no_ids_says_so_before_a_topic_is_made(kafka, topic):
    kafka.find_coordinator("any")
    kafka.topics["__consumer_offsets"].uuid = uuid.UUID(int=0)
    told = r"topic __consumer_offsets has no id.*inter\.broker\.protocol\.version"
    with pytest.raises(KafkaRefusedError, match=told):
        await topic.ensure()
    assert NAME not in kafka.topics


async def test_who_may_not_see_kafkas_own_topics_can_have_sluices(kafka, topic):
    kafka.find_coordinator("any")
    kafka.authorizer = True
    kafka.add_acl("User:ANONYMOUS", "All", "Topic", NAME)
    assert (await topic.ensure()).topic.name == NAME


async def test_a_topic_goes_without_the_precautions_that_kafka_refuses_and_keeps_the_others(kafka, topic, caplog):
    kafka.protected_settings = {"min.insync.replicas", "unclean.leader.election.enable"}
    await topic.append((await topic.ensure()).topic_id, [(b"key", b"value")])
    assert kafka.topics[NAME].config == {"max.message.bytes": "8388608"}
    assert "has min.insync.replicas=1, so it can lose its newest records" in caplog.text
    await topic.ensure()
    assert await topic.read() == [(b"key", b"value")]


async def test_a_trial_that_times_out_is_not_taken_for_a_refusal_of_the_precaution(kafka, topic):
    def time_out_trials(call):
        is_trial = call.api == "CreateTopics" and call.request.validate_only
        kafka.refuses = {"CreateTopics": "REQUEST_TIMED_OUT"} if is_trial else {}

    kafka.protected_settings, kafka.before_request = {"max.message.bytes"}, time_out_trials
    with pytest.raises(KafkaUnreachableError, match="REQUEST_TIMED_OUT"):
        await topic.ensure()
    kafka.refuses, kafka.before_request = {}, None
    await topic.ensure()
    assert kafka.topics[NAME].config.keys() == {"min.insync.replicas", "unclean.leader.election.enable"}


async def test_a_topic_that_somebody_has_created_with_several_partitions_is_of_use(kafka, topic):
    kafka.create_topic(NAME, 6)
    await topic.append((await topic.ensure()).topic_id, [(b"key", b"value")])
    assert await topic.read() == [(b"key", b"value")]


@pytest.mark.parametrize("policy", ["delete", "compact,delete"])
async def test_no_snapshot_is_stored_in_a_topic_that_deletes_by_age(kafka, topic, policy):
    kafka.create_topic(SNAPSHOTS, 1, {"cleanup.policy": policy})
    with pytest.raises(
        KafkaRefusedError, match=f"has cleanup.policy={policy}, .* cleanup.policy=compact on the topic$"
    ):
        await SnapshotTopic(topic._admin, lambda: None).write([], [("shop", "any")])


async def test_a_topic_is_of_use_where_its_replicas_cant_be_raised(kafka, topic):
    kafka.create_topic(NAME, replicas=1)
    kafka.unsupported.add("AlterPartitionReassignments")
    assert len((await topic.ensure()).topic.partitions[0].replicas) == 1


async def test_a_refusal_of_what_a_topic_needs_says_how_to_create_it_by_hand(kafka, topic):
    kafka.protected_settings = {"cleanup.policy"}
    topic._config = (("cleanup.policy", "compact"),)
    with pytest.raises(
        KafkaRefusedError,
        match=r"ask an administrator to create the topic \S+, with 1 partition and cleanup\.policy=compact",
    ):
        await topic.ensure()
    assert NAME not in kafka.topics


async def test_only_what_is_wanted_of_a_topic_is_kept(kafka, topic):
    fill(kafka, 10, 10)
    assert await topic.read(lambda _, value: value in (b"7", b"93")) == [(None, b"7"), (None, b"93")]
    assert len(await topic.read()) == 100


async def test_other_tasks_run_in_the_middle_of_one_fetch(kafka, topic):
    fill(kafka, 1, 5_000)
    in_step, most = [], 0
    async for record in topic.records():
        if not in_step:
            asyncio.get_running_loop().call_soon(in_step.clear)
        in_step.append(record)
        most = max(most, len(in_step))
    assert 1 < most <= 256


async def test_a_throttled_read_waits_and_misses_nothing(kafka, topic, monkeypatch):
    monkeypatch.setattr(internal_topic, "_EMPTY_SECONDS", 0.0)
    fill(kafka, 1, 10)
    calls = []
    kafka.throttles, kafka.throttle_ms = 2, 50
    kafka.before_request = lambda call: calls.append((call.api, time.monotonic()))
    assert len(await topic.read()) == 10
    fetched = [at for api, at in calls if api == "Fetch"]
    assert len(fetched) == 3
    assert fetched[2] - fetched[0] >= 0.09


async def test_a_read_that_gets_nothing_fails_rather_than_end_early(kafka, topic, monkeypatch):
    monkeypatch.setattr(internal_topic, "_EMPTY_SECONDS", 0.0)
    monkeypatch.setattr(internal_topic, "_STALLED_SECONDS", 0.01)
    fill(kafka, 1, 10)
    kafka.throttles, kafka.throttle_ms = True, 50
    with pytest.raises(KafkaUnreachableError, match="no records at offset 0"):
        await topic.read()
