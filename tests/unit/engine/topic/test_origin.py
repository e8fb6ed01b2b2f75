"""What Sluice didn't create, it neither deletes nor gives fewer replicas, however the creation of a topic ended."""

import json
import shlex
from typing import Any

import pytest

from harness.simulated_engine.world import (
    KilledError,
    World,
    before_next_write,
    die,
    edit_replies,
    lose_connection,
    once_at,
)
from harness.simulation.kafka.errors import CODES
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError, UserError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.topic.adoption import CREATING

DELETE: dict[str, Any] = {"replicas": 1, "deletionPolicy": "Delete"}


@pytest.fixture
def world() -> World:
    return World(TopicReconciler, allowed=["ns", "sandbox"])


def earlier_release(world: World, key: Key) -> None:
    """Have the status as the first release writes it."""
    body = world.get(key)
    status = {name: value for name, value in body["status"].items() if name != "origin"}
    world.store({**body, "status": status})


def annotations_of(world: World, key: Key) -> dict[str, str]:
    """Those of an object."""
    return dict(world.get(key)["metadata"].get("annotations") or {})


def count_replicas(world: World) -> list[int]:
    return [len(partition.replicas) for partition in world.kafka.topics["events"].partitions]


async def delete(world: World, key: Key) -> list[str]:
    """Delete an object; what was deleted in Kafka with it."""
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    return world.deleted_topics


# Topics that were there


async def test_an_adopted_topic_stays_and_the_event_has_a_command_that_deletes_it(world: World) -> None:
    found = world.kafka.create_topic("events", 6, replicas=1)
    key = world.put("Topic", "events", {**DELETE, "partitions": 6}, namespace="sandbox")
    await world.settle(key)
    assert world.status(key)["origin"] == "Adopted"
    assert world.condition(key) == ("True", "Ready")
    assert "won't be deleted with this object, though deletionPolicy is Delete" in world.message(key)
    assert world.message(key).endswith(f"To have it deleted, set spec.allowRemovalOf: {found.id}")
    assert await delete(world, key) == []
    (message,) = world.find_events("TopicKept")
    # The command: `echo MANIFEST | kubectl create -f - && kubectl delete -n NAMESPACE topics.sluice.dev/NAME`
    words = shlex.split(message.partition("all its records: ")[2])
    assert words[0] == "echo"
    assert words[-2:] == ["sandbox", "topics.sluice.dev/events"]
    manifest = json.loads(words[1])
    meta = {"finalizers": manifest["metadata"]["finalizers"], "uid": "another"}
    again = world.put("Topic", "events", manifest["spec"], namespace="sandbox", **meta)
    assert await delete(world, again) == ["events"]


async def test_the_confirmation_is_for_one_topic_and_not_for_the_next_of_its_name(world: World) -> None:
    found = world.kafka.create_topic("events", replicas=1)
    key = world.put("Topic", "events", {**DELETE, "allowRemovalOf": found.id})
    await world.settle(key)
    assert world.message(key) == ""
    world.kafka.delete_topic("events")
    world.kafka.create_topic("events", replicas=1)
    await world.settle(key)
    assert "won't be deleted" in world.message(key)
    assert await delete(world, key) == []


async def test_a_topic_of_an_earlier_release_stays_and_needs_the_confirmation(world: World) -> None:
    key = world.put("Topic", "events", DELETE)
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"
    earlier_release(world, key)
    await world.settle(key)
    assert "origin" not in world.status(key)
    assert "didn't record whether it was created for this object" in world.message(key)
    assert await delete(world, key) == []


async def test_an_adopted_topic_keeps_its_replicas_and_gets_all_else_of_the_spec(world: World) -> None:
    found = world.kafka.create_topic("events", 2, replicas=3)
    spec = {"replicas": 1, "partitions": 2, "config": {"segment.ms": "5"}}
    key = world.put("Topic", "events", spec)
    refused = await world.try_reconcile(key)
    assert isinstance(refused, UserError)
    assert refused.reason is Reason.FEWER_REPLICAS_REFUSED
    assert f"set spec.allowRemovalOf: {found.id}. To keep them, set spec.replicas: 3" in refused.message
    assert world.kafka.topics["events"].config == {"segment.ms": "5"}
    assert count_replicas(world) == [3, 3]
    world.put("Topic", "events", {**spec, "allowRemovalOf": found.id})
    await world.settle(key)
    assert count_replicas(world) == [1, 1]


async def test_an_adopted_topic_may_get_more_replicas(world: World) -> None:
    world.kafka.create_topic("events", 2, replicas=1)
    await world.settle(world.put("Topic", "events", {"replicas": 2, "partitions": 2}))
    assert count_replicas(world) == [2, 2]


# Topics that Sluice created, wherever that was interrupted


@pytest.mark.parametrize("moment", ["before the request", "before the answer", "before the status"])
async def test_a_topic_is_sluices_own_wherever_the_operator_died_while_it_created_it(world: World, moment: str) -> None:
    key = world.put("Topic", "orders", DELETE)
    if moment == "before the status":
        once_at(
            world.kafka, "after_write", "CreateTopics", lambda: once_at(world.kafka, "before_request", "Metadata", die)
        )
    else:
        once_at(world.kafka, "before_request" if moment == "before the request" else "after_write", "CreateTopics", die)
    with pytest.raises(KilledError):
        await world.reconcile(key)
    assert CREATING in annotations_of(world, key)
    world.restart()
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"
    assert await delete(world, key) == ["orders"]


async def test_a_topic_whose_object_is_deleted_before_its_status_tells_of_it_is_deleted(world: World) -> None:
    await _answered_late(world)
    assert await delete(world, Key("Topic", "ns", "orders")) == ["orders"]


async def test_a_topic_that_was_created_though_the_answer_got_lost_is_sluices_own(world: World) -> None:
    key = await _answered_late(world)

    def hide_topic(reply, _):  # brokers don't show it yet, and refuse to create it again
        for one in reply.topics:
            one.error_code, one.partitions = CODES["UNKNOWN_TOPIC_OR_PARTITION"], []

    edit_replies(world.kafka, "Metadata", hide_topic)
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    del world.kafka.answer
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"


async def _answered_late(world: World) -> Key:
    """A Topic whose request was carried out, and not answered."""
    key = world.put("Topic", "orders", DELETE)
    once_at(world.kafka, "after_write", "CreateTopics", lose_connection)
    with pytest.raises(KafkaUnreachableError):
        await world.reconcile(key)
    return key


async def test_a_topic_that_somebody_else_creates_after_a_refusal_is_theirs(world: World) -> None:
    world.kafka.refuses["CreateTopics"] = "POLICY_VIOLATION"
    key = world.put("Topic", "orders", DELETE)
    await world.reconcile(key)
    assert CREATING not in annotations_of(world, key)
    world.kafka.refuses.clear()
    world.kafka.create_topic("orders", replicas=1)
    await world.settle(key)
    assert world.status(key)["origin"] == "Adopted"
    assert await delete(world, key) == []


async def test_a_topic_that_somebody_else_creates_at_the_same_moment_is_theirs(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    _overtake(world)
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    await world.settle(key)
    assert world.status(key)["origin"] == "Adopted"


def _overtake(world: World) -> None:
    """Have Sluice's next request come after somebody else's."""
    once_at(world.kafka, "before_request", "CreateTopics", lambda: world.kafka.create_topic("orders", replicas=1))


async def test_a_topic_that_somebody_else_creates_after_sluices_own_was_deleted_is_theirs(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", replicas=1)  # of the same size, and with another id
    await world.settle(key)
    assert world.status(key)["origin"] == "Adopted"
    assert await delete(world, key) == []


async def test_a_topic_that_somebody_else_creates_while_sluice_creates_its_own_again_is_theirs(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    await world.settle(key)
    world.kafka.delete_topic("orders")
    _overtake(world)
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    await world.settle(key)
    assert world.status(key)["origin"] == "Adopted"
    assert await delete(world, key) == []


async def test_a_topic_isnt_of_an_object_that_got_the_annotation_of_another(world: World) -> None:
    key = await _answered_late(world)
    copied = annotations_of(world, key)
    world.delete(key, force=True)
    again = world.put("Topic", "orders", DELETE, uid="another", annotations=copied)
    await world.settle(again)
    assert world.status(again)["origin"] == "Adopted"
    assert await delete(world, again) == []


async def test_a_topic_is_created_with_one_write_before_and_one_after(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    before = len(world.writes)
    await world.reconcile(key)
    assert world.condition(key) == ("True", "Ready")
    assert world.get(key)["metadata"]["finalizers"] == ["sluice.dev/topic"]
    assert len(world.writes) == before + 2


async def test_no_topic_is_created_for_an_object_that_has_changed_meanwhile(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    before_next_write(world.kubernetes, lambda: world.kubernetes.merge(*key, {"spec": {"partitions": 2}}))
    assert isinstance(await world.try_reconcile(key), ChangedError)
    assert "orders" not in world.kafka.topics


async def test_a_topic_is_created_for_an_object_that_gets_a_label_meanwhile(world: World) -> None:
    key = world.put("Topic", "orders", DELETE)
    before_next_write(world.kubernetes, lambda: world.kubernetes.merge(*key, {"metadata": {"labels": {"team": "web"}}}))
    await world.reconcile(key)
    assert world.status(key)["origin"] == "Created"
    assert world.get(key)["metadata"]["labels"] == {"team": "web"}


async def test_a_topic_that_kafka_goes_on_refusing_has_its_status_left_alone(world: World) -> None:
    world.kafka.refuses["CreateTopics"] = "POLICY_VIOLATION"
    key = world.put("Topic", "orders", DELETE)
    result = await world.try_reconcile(key)
    assert isinstance(result, KafkaError)
    condition = {
        "type": "Ready",
        "status": "False",
        "reason": "KafkaRefused",
        "message": "no",
        "lastTransitionTime": "2026-11-24T00:00:00Z",
    }
    body = world.get(key)
    world.store({**body, "status": {"conditions": [condition]}})
    before = len(world.writes)
    await world.reconcile(key)
    assert len(world.writes) == before
    world.kafka.refuses.clear()
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"
