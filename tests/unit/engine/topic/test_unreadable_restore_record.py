"""Only Topics with a new topic id need the record of a restore."""

from unittest.mock import patch

from harness.simulated_engine.world import World
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaUnreachableError


async def test_other_topics_are_applied_while_the_record_can_not_be_read():
    world = World(TopicReconciler)
    recreated = world.put("Topic", "recreated", {"replicas": 1})
    await world.settle(recreated)
    world.merge(recreated, {"status": {"topicId": "another"}})
    new = world.put("Topic", "new", {"replicas": 1})
    with patch.object(world.context.restores, "read", side_effect=KafkaUnreachableError("it has no leader")):
        results = await world.reconcile(recreated, new)
    assert isinstance(results[recreated], KafkaUnreachableError)
    assert isinstance(results[new], Outcome)
    assert "new" in world.kafka.topics
