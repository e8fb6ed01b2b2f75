"""What the reconciler of deletion windows reads from Kafka."""

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.engine.window.observation import observe_window_topics, read_config_of_each_broker
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.window.write_block_and_settings import deny_write_acl
from tests.unit.engine.window.windows import EXTERNAL, OWN, make_window_world
from tests.unit.plan.window.deleted_topics import make_window


async def observe(world, *names):
    return await observe_window_topics(world.resource(CLUSTER), await world.admin(), names)


async def test_offsets_are_summed_and_only_partitions_with_records_have_a_first_offset(world):
    topic = world.kafka.create_topic("orders", 3)
    for partition, records, deleted in ((0, 5, 2), (1, 4, 4)):
        world.kafka.produce("orders", partition, *["record"] * records)
        world.kafka.delete_records("orders", partition, deleted)
    topics = await observe(world, "orders")
    found = topics.topic(make_window(topicId=topic.id))
    assert (topics.offsets(found), topics.first_offsets(found)) == ((6, 9), {("orders", 0): 2})
    for errors in (topics.starts.errors, topics.ends.errors):
        errors["orders", 2] = KafkaUnreachableError("no leader")
        for read in (topics.offsets, topics.first_offsets):
            with pytest.raises(KafkaUnreachableError):
                read(found)
        errors.clear()


async def test_a_topic_counts_as_gone_only_if_kafka_has_none_with_its_id(world):
    topic = world.kafka.create_topic("orders")
    world.kafka.create_topic("hidden")
    world.deny("Describe", "Topic", "hidden")
    topics = await observe(world, "orders", "hidden", "gone")
    windows = [make_window(topicId=topic.id), make_window(topicId="earlier"), make_window(topicName="gone")]
    assert [topics.topic(window) is None for window in windows] == [False, True, True]
    assert [topics.has_other_id(window) for window in windows] == [False, True, False]
    with pytest.raises(KafkaRefusedError):
        topics.topic(make_window(topicName="hidden"))


async def test_settings_that_kafka_does_not_return_are_an_error(world):
    world.kafka.create_topic("orders")
    world.deny("DescribeConfigs", "Topic", "orders")
    topics = await observe(world, "orders")
    with pytest.raises(KafkaRefusedError):
        topics.config("orders")
    with pytest.raises(KafkaUnreachableError):
        topics.config("unasked")
    assert await read_config_of_each_broker(await world.admin(), "orders") == []


async def test_a_kafka_that_cannot_describe_settings_is_observed_without_them(world):
    world.kafka.create_topic("orders")
    world.kafka.unsupported.add("DescribeConfigs")
    assert (await observe(world, "orders")).config("orders") == {}


@pytest.mark.parametrize("kind", [OWN, EXTERNAL], ids=["own", "external"])
async def test_only_in_an_external_cluster_other_acls_and_sluices_permissions_matter(kind):
    world, is_external = make_window_world(kind), kind is EXTERNAL
    world.add_acls([deny_write_acl("orders")])
    world.kafka.add_acl("User:shop", "Read", "Topic", "orders")
    rules = (await observe(world)).rules
    assert (len(rules.acls), rules.external, rules.refused) == (1 + is_external, is_external, "")
    world.deny("Alter", "Cluster")
    rules = (await observe(world)).rules
    assert (deny_write_acl("orders") in rules.acls, rules.external, bool(rules.refused)) == (
        True,
        is_external,
        is_external,
    )
    world.deny("Describe", "Cluster")
    assert "allowed" in (await observe(world)).rules.refused
    world.kafka.authorizer = False
    assert "authorizer" in (await observe(world)).rules.refused
