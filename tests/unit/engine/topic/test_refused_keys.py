"""A key that Kafka goes on refusing doesn't enter and leave the status at each try."""

from harness.simulated_engine.world import World
from sluice.engine.topic.reconciler import TopicReconciler


async def test_a_second_refusal_writes_nothing_and_the_key_is_remembered_once_it_is_accepted():
    world = World(TopicReconciler)
    await world.settle(world.put("Topic", "orders", {"replicas": 1}))
    world.kafka.refuses["IncrementalAlterConfigs"] = "INVALID_CONFIG"
    key = world.put("Topic", "orders", {"replicas": 1, "config": {"segment.ms": "1"}})
    await world.reconcile(key)
    version = world.get(key)["metadata"]["resourceVersion"]
    await world.reconcile(key)
    assert (world.condition(key)[1], world.get(key)["metadata"]["resourceVersion"]) == ("KafkaRefused", version)
    world.kafka.refuses.clear()
    await world.settle(key)
    assert world.status(key)["configKeys"] == ["segment.ms"]
