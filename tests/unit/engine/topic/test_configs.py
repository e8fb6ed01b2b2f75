"""One key that Kafka refuses or ignores keeps no other from being applied, and the Topic names it."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaRefusedError

SPEC: dict[str, Any] = {"replicas": 1}


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setattr("sluice.engine.topic.config_changes.PAUSE_SECONDS", 0.0)
    return World(TopicReconciler)


async def test_a_brokers_key_is_named_with_the_topics_own_and_the_rest_is_applied(world: World) -> None:
    world.kafka.create_topic("mixed", replicas=1)
    config = {"max.message.bytes": "2097152", "log.retention.hours": "48", "segment.ms": "5"}
    key = world.put("Topic", "mixed", {**SPEC, "config": config})
    refused = await world.try_reconcile(key)
    assert isinstance(refused, KafkaRefusedError)
    assert 'log.retention.hours is a broker setting: for a topic, set retention.ms: "172800000".' in refused.message
    assert refused.message.endswith("The rest of spec.config is applied.")
    assert world.kafka.topics["mixed"].config == {"max.message.bytes": "2097152", "segment.ms": "5"}
    assert world.condition(key) == ("False", "KafkaRefused")
    status = world.status(key)
    assert (status["topicName"], status["origin"]) == ("mixed", "Adopted")
    assert status["configKeys"] == ["max.message.bytes", "segment.ms"]


async def test_a_refused_key_does_not_hide_that_a_shorter_retention_waits(world: World) -> None:
    world.kafka.create_topic("bills", replicas=1)
    world.kafka.produce("bills", 0, "a")
    key = world.put("Topic", "bills", {**SPEC, "config": {"retention.ms": "1d", "segment.ms": "5", "colour": "red"}})
    refused = await world.try_reconcile(key)
    assert world.kafka.topics["bills"].config == {"segment.ms": "5"}
    assert refused.message == world.message(key)
    assert "remove it. In addition, the shorter retention of topic bills needs confirmation" in refused.message


async def test_a_topic_without_replicas_on_few_brokers_is_told_of_the_default(world: World) -> None:
    for broker in sorted(world.kafka.brokers)[1:]:
        world.kafka.stop_broker(broker)
    key = world.put("Topic", "plain", {})
    await world.reconcile(key)
    assert "needs 3 replicas unless spec.replicas is set, but only 1 broker is available: set" in world.message(key)


async def test_a_topic_is_not_created_without_a_key_that_may_keep_its_records(world: World) -> None:
    key = world.put("Topic", "mixed", {**SPEC, "config": {"log.cleanup.policy": "compact"}})
    refused = await world.try_reconcile(key)
    assert isinstance(refused, KafkaRefusedError)
    assert 'for a topic, set cleanup.policy: "compact".' in refused.message
    assert refused.message.endswith("The topic isn't created until Kafka accepts all its settings.")
    assert world.kafka.topics == {}


async def test_what_topics_keep_is_changed_as_a_whole_or_not_at_all(world: World) -> None:
    world.kafka.create_topic("orders", replicas=1)
    config = {"cleanup.policy": "compact", "retention.bytes": "many", "segment.ms": "5"}
    key = world.put("Topic", "orders", {**SPEC, "config": config})
    assert isinstance(await world.try_reconcile(key), KafkaRefusedError)
    assert world.kafka.topics["orders"].config == {"segment.ms": "5"}


async def test_a_change_that_kafka_ignores_is_told_and_sent_once_for_each_spec(world: World) -> None:
    world.kafka.create_topic("orders", replicas=1)

    def ignore_key(call):
        if call.api == "IncrementalAlterConfigs":
            for resource in call.request.resources:
                resource.configs = [one for one in resource.configs if one.name != "segment.ms"]

    world.kafka.before_request = ignore_key
    config = {"segment.ms": "5", "max.message.bytes": "7"}
    key = world.put("Topic", "orders", {**SPEC, "config": config})
    first = await world.try_reconcile(key)
    assert isinstance(first, KafkaRefusedError)
    assert first.reason is Reason.CONFIG_IGNORED
    assert "segment.ms is still 604800000" in first.message
    assert world.condition(key) == ("False", "ConfigIgnored")
    assert world.kafka.topics["orders"].config == {"max.message.bytes": "7"}
    # Later looks, also by another process, say the same, correct other keys and don't try this one again.
    world.restart()
    world.kafka.topics["orders"].config["max.message.bytes"] = "8"
    for changes in (1, 0):
        world.asked.clear()
        again = await world.try_reconcile(key)
        assert isinstance(again, UserError)
        assert (again.reason, again.message) == (first.reason, first.message)
        assert world.asked["IncrementalAlterConfigs"] == changes
    assert world.kafka.topics["orders"].config == {"max.message.bytes": "7"}
    # The provider allows it, and the spec is changed.
    world.kafka.before_request = None
    world.put("Topic", "orders", {**SPEC, "config": {**config, "flush.ms": "9"}})
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")
    assert world.kafka.topics["orders"].config == {"max.message.bytes": "7", "segment.ms": "5", "flush.ms": "9"}
