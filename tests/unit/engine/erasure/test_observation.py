"""The objects that may forbid an erasure, also through another MessagingCluster or from before a restore."""

from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER, NOW, once_at
from sluice.engine.erasure.observation import observe_erasure
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.erasure.erasures import TOPIC, TOPIC_KEY, make_filled_world, put_erasure

SIBLING = {"clusterRef": {"namespace": "other", "name": "sibling"}}
FRAMED = {"schema": {"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"}}
TRIMMED = {"retention": {"class": "short", "untilConsumedBy": {"groups": ["a"], "atMost": "1d"}}}
MINIMUM = {"class": "books", "atLeast": "1d", "keep": "2d"}


@pytest.fixture
async def world():
    return await make_filled_world()


async def observe(world):
    erasure = world.resource(put_erasure(world))
    return await observe_erasure(world.context, erasure, world.resource(CLUSTER), await world.admin())


def add_sibling(world, own_id="cluster"):
    """Another MessagingCluster for the same Kafka cluster."""
    spec = {"external": {"bootstrapServers": [ADDRESS]}}
    world.merge(world.put("MessagingCluster", "sibling", spec, namespace="other"), {"status": {"clusterId": "cluster"}})
    world.merge(CLUSTER, {"status": {"clusterId": own_id}})


def note_restore(world):
    """The topic had the id ``previous`` before a restore."""
    world.context.restores.read = AsyncMock(return_value=RestoredTopics({"previous": world.customers.log.id}))


def put_deleted_topic(world, namespace=CLUSTER.namespace, **spec):
    usual = {"topicName": TOPIC, "topicId": world.customers.log.id, "deletedAt": f"{NOW:%FT%TZ}"}
    previous = {"former": {"namespace": "ns", "name": TOPIC, "spec": {}}}
    return world.put("DeletedTopic", "gone", usual | previous | spec, namespace=namespace)


async def test_a_plain_topic_has_only_its_owner(world):
    target = await observe(world)
    assert (target.owner, target.kafka, target.coming_window) == (TOPIC_KEY, "cluster", None)
    assert not any((target.hold, target.minimum_retentions, target.window, target.trimmed, target.framed_keys))


async def test_the_objects_of_another_cluster_for_the_same_kafka_count(world):
    add_sibling(world)
    world.merge(TOPIC_KEY, {"status": {"deletionWindow": "3d", "floors": [MINIMUM | {"class": "own"}]}})
    hold = world.put("RetentionHold", "case", SIBLING | {"topics": [TOPIC], "reason": "a lawsuit"}, namespace="other")
    topic = world.put("Topic", TOPIC, SIBLING | FRAMED | TRIMMED, namespace="other")
    world.merge(topic, {"status": {"floors": [MINIMUM]}})
    target = await observe(world)
    assert (target.hold, target.owner, target.trimmed, target.framed_keys) == (hold, TOPIC_KEY, True, True)
    assert ([one.class_ for one in target.minimum_retentions], target.coming_window) == (["own", "books"], "3d")


async def test_a_hold_counts_by_the_topics_id_even_if_its_cluster_object_is_gone(world):
    hold = world.put("RetentionHold", "case", SIBLING | {"topics": [TOPIC], "reason": "a lawsuit"}, namespace="other")
    held = {"name": TOPIC, "topicId": world.customers.log.id, "cleanupPolicy": "compact", "overridden": True}
    world.merge(hold, {"status": {"topics": [held]}})
    assert (await observe(world)).hold == hold


async def test_it_waits_while_it_is_unknown_which_clusters_are_for_the_same_kafka(world):
    add_sibling(world, own_id=None)
    with pytest.raises(ClusterNotReadyError):
        await observe(world)


async def test_it_waits_while_the_topics_retention_class_cannot_be_read(world):
    body = world.get(TOPIC_KEY)
    body["metadata"]["resourceVersion"] = "999999"
    world.context.index.put(body | {"spec": body["spec"] | {"partitions": "many"}})
    with pytest.raises(WaitingError):
        await observe(world)


async def test_a_topic_counts_as_trimmed_while_its_status_has_the_rule(world):
    world.merge(TOPIC_KEY, {"status": {"retention": {"class": "short", "keep": "1h"} | TRIMMED["retention"]}})
    assert (await observe(world)).trimmed


@pytest.mark.parametrize(("applied", "is_owner"), [(None, False), ("another", False), ("previous", True)])
async def test_a_topic_object_owns_only_the_topic_that_it_has_applied(world, applied, is_owner):
    note_restore(world)
    world.merge(TOPIC_KEY, {"status": {"topicId": applied}})
    target = await observe(world)
    assert (target.owner, target.previous_ids) == (TOPIC_KEY if is_owner else None, {"previous"})


async def test_a_topic_that_kafka_no_longer_has_keeps_its_owner_and_its_framing(world):
    world.merge(TOPIC_KEY, {"spec": FRAMED})
    world.kafka.delete_topic(TOPIC)
    target = await observe(world)
    assert (target.topic, target.owner, target.kafka) == (None, TOPIC_KEY, "cluster")
    assert (target.framed_keys, target.has_archives) == (True, False)
    world.merge(TOPIC_KEY, {"status": {"topicId": None}})
    assert (await observe(world)).owner is None


async def test_a_topic_that_is_deleted_before_its_settings_are_read_is_missing(world):
    once_at(world.kafka, "before_request", "DescribeConfigs", lambda: world.kafka.delete_topic(TOPIC))
    assert (await observe(world)).topic is None


async def test_the_minimum_retention_of_a_deleted_topic_object_ends_with_its_last_record(world):
    put_deleted_topic(world, floors=[MINIMUM])
    world.now += timedelta(days=1, seconds=-1)
    target = await observe(world)
    assert (len(target.minimum_retentions), target.window) == (1, None)
    world.now += timedelta(seconds=1)
    assert not (await observe(world)).minimum_retentions


@pytest.mark.parametrize(
    ("topic_id", "is_of_sibling", "is_kept"),
    [(None, True, True), ("previous", False, True), ("previous", True, False), ("another", False, False)],
)
async def test_only_this_clusters_deletion_window_continues_after_a_restore(world, topic_id, is_of_sibling, is_kept):
    note_restore(world)
    place = {"namespace": "other", **SIBLING} if is_of_sibling else {}
    window = put_deleted_topic(world, window="1d", topicId=topic_id or world.customers.log.id, **place)
    assert (await observe(world)).window == (window if is_kept else None)
