"""A key that Kafka goes on refusing doesn't enter and leave the status at each try."""

from __future__ import annotations

from sluice.engine.topic.reconciler import TopicReconciler
from tests.unit.engine.world import World


async def test_a_second_refusal_writes_nothing_and_the_key_is_remembered_once_it_is_accepted():
    here = World(TopicReconciler)
    await here.settle(here.put("Topic", "orders", {"replicas": 1}))
    here.kafka.refuses["IncrementalAlterConfigs"] = "INVALID_CONFIG"
    key = here.put("Topic", "orders", {"replicas": 1, "config": {"segment.ms": "1"}})
    await here.reconcile(key)
    version = here.get(key)["metadata"]["resourceVersion"]
    await here.reconcile(key)
    assert (here.condition(key)[1], here.get(key)["metadata"]["resourceVersion"]) == ("KafkaRefused", version)
    here.kafka.refuses.clear()
    await here.settle(key)
    assert here.status(key)["configKeys"] == ["segment.ms"]
