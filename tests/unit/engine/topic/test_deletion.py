"""Deleted Topics that are reconciled together: each topic is deleted, kept or postponed for its own reasons."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World, once_at, refuse_writes
from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from harness.simulation.kubernetes import ApiError
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime import deletion
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.plan.topic.adoption import CREATING

LEGAL = {"retention": {"class": "legal"}}
WINDOW = {"deletionWindow": "1d"}
TWIN = {"clusterRef": {"namespace": "kafka", "name": "twin"}}


@pytest.fixture
def world():
    made = World(TopicReconciler, allowed=["ns", "other"])
    change_cluster(made, retention={"classes": [{"name": "legal", "keep": "40d", "atLeast": "30d"}]})
    return made


def change_cluster(world, **spec):
    world.put("MessagingCluster", CLUSTER.name, world.get(CLUSTER)["spec"] | spec, namespace=CLUSTER.namespace)


def put_topic(world, name, *, namespace="ns", **spec):
    return world.put("Topic", name, {"replicas": 1, "deletionPolicy": "Delete", **spec}, namespace=namespace)


async def create(world, name, records=("record",), **spec):
    key = put_topic(world, name, **spec)
    await world.settle(key)
    for record in records:
        world.kafka.produce(spec.get("topicName", name), 0, record)
    return key


async def delete(world, *keys, after=timedelta(0)):
    """Delete Topics and reconcile them together; returns the errors by name."""
    for key in keys:
        world.delete(key)
    world.now += after
    results = await world.reconcile(*keys)
    errors = {key.name: result for key, result in results.items() if not isinstance(result, Outcome)}
    assert {key.name for key in keys if world.exists(key)} == errors.keys()
    return errors


def list_deleted_topics(world):
    """The window of each DeletedTopic by its topic, and whether the object has a finalizer."""
    bodies = world.kubernetes.peek_all("DeletedTopic")
    return {b["spec"]["topicName"]: (b["spec"].get("window"), bool(b["metadata"].get("finalizers"))) for b in bodies}


def list_warned(world):
    return sorted(name for name, reason, _ in world.events if reason == "TopicKept")


def list_audited(world):
    return sorted(name for entry in world.read_facts() if entry["fact"] == "TopicDeleted" for name in entry["topics"])


async def test_each_topic_of_a_batch_meets_its_own_end(world):
    world.kafka.create_topic("adopted", replicas=1)
    names = ("adopted", "claimed", "held", "denied", "hidden", "gone", "changed", "plain", "second")
    keys = [await create(world, name) for name in names]
    keys.insert(0, await create(world, "windowed", **WINDOW))
    put_topic(world, "successor", topicName="claimed")
    world.put("RetentionHold", "case", {"topics": ["held"], "reason": "case 4711"})
    world.deny("Describe", "Topic", "hidden")
    world.kafka.add_acl("User:*", "Delete", "Topic", "denied", permission="Deny")
    world.kafka.delete_topic("gone")
    retain = {"spec": {"deletionPolicy": "Retain"}}
    once_at(
        world.kafka, "before_request", "DescribeAcls", lambda: world.kubernetes.merge("Topic", "ns", "changed", retain)
    )
    errors = await delete(world, *keys)
    assert {name: error.reason for name, error in errors.items()} == {
        "held": Reason.HELD,
        "denied": Reason.HELD,
        "hidden": Reason.KAFKA_REFUSED,
        "changed": Reason.PROGRESSING,
    }
    assert sorted(world.deleted_topics) == ["plain", "second"]
    assert list_audited(world) == ["gone", "plain", "second"]
    assert (list_warned(world), list_deleted_topics(world)) == (["adopted"], {"windowed": ("1d", True)})


async def test_a_deletion_that_kafka_refuses_is_retried_and_not_audited(world):
    refused, plain = await create(world, "refused"), await create(world, "plain")
    world.deny("Delete", "Topic", "refused")
    world.deny("Delete", "Cluster")
    errors = await delete(world, refused, plain)
    assert isinstance(errors["refused"], KafkaRefusedError)
    assert world.deleted_topics == list_audited(world) == ["plain"]


async def test_a_late_deletion_keeps_used_topics_and_waits_for_those_that_it_cannot_check(world):
    keys = [await create(world, name) for name in ("offline", "used", "early", "idle", "punctual")]
    for key in keys[:-1]:
        world.delete(key)
    world.now += timedelta(minutes=15, milliseconds=-1)
    world.kafka.produce("early", 0, "in time")
    world.now += timedelta(milliseconds=1)
    world.kafka.produce("used", 0, "at the deadline")
    world.kafka.offline |= {("offline", 0), ("punctual", 0)}
    errors = await delete(world, *keys, after=timedelta(minutes=15))
    assert {name: error.reason for name, error in errors.items()} == {"offline": Reason.KAFKA_UNREACHABLE}
    assert (sorted(world.deleted_topics), list_warned(world)) == (["early", "idle", "punctual"], ["used"])


async def test_a_late_deletion_keeps_a_used_topic_whose_newest_record_was_compacted_away(world):
    key = await create(world, "used", records=[], config={"cleanup.policy": "compact"})
    world.delete(key)
    world.now += timedelta(hours=1)
    world.kafka.produce("used", 0, ("tombstone", None))
    world.kafka.produce("used", 0, NewRecord("key", "after the deadline", (), world.kafka.now_ms() - 1))
    for _ in range(2):  # the second cleaning removes the tombstone
        world.now += timedelta(days=1)
        world.kafka.clean()
    assert world.kafka.find_partition("used", 0).find_newest() is None
    assert (await delete(world, key), world.deleted_topics, list_warned(world)) == ({}, [], ["used"])


async def test_a_late_deletion_does_not_describe_each_topic_again_to_read_its_last_batch(world):
    await delete(world, await create(world, "first"))  # creates the audit log
    requests = []
    for names in ("a", "bcd"):
        keys = [await create(world, name, records=[NewRecord(None, "undated", (), NO_TIMESTAMP)]) for name in names]
        world.asked.clear()
        assert await delete(world, *keys, after=timedelta(hours=1)) == {}
        requests.append(world.asked["Metadata"])
    assert (sorted(world.deleted_topics), requests[1]) == ([*"abcd", "first"], requests[0])


async def test_a_topic_that_is_kept_for_its_objects_sake_needs_no_kafka(world):
    claimed, retained = await create(world, "claimed"), await create(world, "retained", deletionPolicy="Retain")
    put_topic(world, "successor", topicName="claimed")
    world.kafka.unreachable = True
    assert await delete(world, claimed) == await delete(world, retained) == {}


@pytest.mark.parametrize(("spec", "left"), [({}, {}), (WINDOW, {}), (LEGAL, {"orders": (None, False)})])
@pytest.mark.parametrize(
    "change", [{"allowedNamespaces": ["other"]}, {"tenants": [{"namespace": "ns", "prefixes": ["ns."]}]}]
)
async def test_a_topic_that_its_namespace_may_no_longer_use_is_kept_with_a_warning(world, change, spec, left):
    lost, plain = await create(world, "orders", **spec), await create(world, "plain", namespace="other")
    change_cluster(world, **change)
    assert await delete(world, lost, plain) == {}
    assert (world.deleted_topics, list_warned(world), list_deleted_topics(world)) == (["plain"], ["orders"], left)
    assert "InDeletionWindow" not in world.reasons


async def test_a_standby_deletes_no_topic_for_a_topic_object(world):
    key = await create(world, "orders")
    standby = {"id": "a1", "state": "Following", "primaryKafkaId": "primary", "timeline": 1}
    restore = {"phase": "Running", "kafkaId": "cluster", "startTime": "2026-01-01T00:00:00Z", "standby": standby}
    world.merge(CLUSTER, {"status": {"clusterId": "cluster", "restore": restore}})
    assert await delete(world, key) == {}
    assert (world.deleted_topics, list_warned(world)) == ([], ["orders"])


@pytest.mark.parametrize("spec", [{}, WINDOW])
@pytest.mark.parametrize("deleted", [None, "object", "cluster"])
async def test_only_a_living_topic_object_of_another_living_cluster_object_keeps_a_topic(world, spec, deleted):
    key = await create(world, "orders", **spec)
    twin = world.put("MessagingCluster", "twin", world.get(CLUSTER)["spec"], namespace="kafka")
    put_topic(world, "lost", clusterRef={"namespace": "kafka", "name": "absent"})
    manager = put_topic(world, "manager", topicName="orders", **TWIN)
    await world.settle(manager)
    if deleted:
        world.delete(manager if deleted == "object" else twin)
    assert await delete(world, key) == {}
    assert bool(world.deleted_topics or list_deleted_topics(world)) is bool(deleted)
    assert list_warned(world) == ([] if deleted else ["orders"])


async def test_a_hold_of_another_cluster_object_keeps_the_topic_by_its_id(world):
    key = await create(world, "orders")
    hold = world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "case 4711", **TWIN})
    held = {"name": "orders", "topicId": world.kafka.topics["orders"].id, "cleanupPolicy": "", "overridden": False}
    world.merge(hold, {"status": {"topics": [held]}})
    assert (await delete(world, key))["orders"].reason is Reason.HELD


async def test_a_deleted_topic_records_its_deleter_and_is_created_only_once(world):
    key = await create(world, "orders", **WINDOW)
    spec = world.get(key)["spec"]
    world.merge(key, {"status": {"deletion": {"by": "ann", "at": "2026-11-24T00:00:00Z"}}})
    refuse_writes(world.kubernetes, key, 403, "Forbidden", "no")
    assert (await delete(world, key, after=timedelta(milliseconds=5))).keys() == {"orders"}
    (window,) = world.find_keys("DeletedTopic")
    stored = world.resource(window).spec
    assert (stored.deleted_by, stored.former.spec, stored.former.origin) == ("ann", spec, "Created")
    assert (stored.topic_id, stored.deleted_at.microsecond) == (world.kafka.topics["orders"].id, 0)
    world.context.index.remove(window, world.resource(window).uid)
    world.kubernetes.before_write = None
    await world.settle(key)
    assert (world.reasons.count("InDeletionWindow"), world.deleted_topics) == (1, [])


async def test_a_window_opens_only_for_an_unchanged_object_and_its_failure_stops_no_other(world):
    changed, opened, plain = [await create(world, name, **WINDOW) for name in ("changed", "opened")] + [
        await create(world, "plain")
    ]
    for key in (changed, opened, plain):
        world.delete(key)
    world.kubernetes.merge(*changed, {"spec": {"deletionPolicy": "Retain"}})
    results = await world.reconcile(changed, opened, plain)
    assert isinstance(results[changed], WaitingError)
    assert (list_deleted_topics(world), world.deleted_topics) == ({"opened": ("1d", True)}, ["plain"])


@pytest.mark.parametrize("spec", [WINDOW, LEGAL])
async def test_a_namespace_waits_without_a_time_limit_until_the_deleted_topic_exists(world, monkeypatch, spec):
    key = await create(world, "orders", **spec)
    monkeypatch.setattr(deletion, "LAST_TRY_SECONDS", 0)
    world.delete(Key("Namespace", "", "ns"))
    assert await delete(world, key) == {}
    assert list_deleted_topics(world).keys() == {"orders"}


@pytest.mark.parametrize(
    ("namespace", "has_topic", "opens"), [("ns", False, False), ("other", False, True), ("other", True, False)]
)
async def test_no_window_opens_if_a_successor_is_in_the_same_namespace_or_has_the_topic(
    world, namespace, has_topic, opens
):
    key = await create(world, "orders", **WINDOW)
    successor = put_topic(world, "successor", topicName="orders", namespace=namespace)
    if has_topic:
        world.merge(successor, {"status": {"topicName": "orders"}})
    assert await delete(world, key) == {}
    assert (bool(list_deleted_topics(world)), world.deleted_topics, list_warned(world)) == (opens, [], [])


@pytest.mark.parametrize("spec", [WINDOW, LEGAL])
async def test_an_object_that_never_had_the_topic_cannot_bypass_the_owners_protection(world, spec):
    owner = await create(world, "orders", **spec)
    plain = await create(world, "plain")
    stranger = put_topic(world, "stranger", topicName="orders", allowRemovalOf=world.kafka.topics["orders"].id)
    world.merge(stranger, {"metadata": {"finalizers": ["sluice.dev/topic"]}})
    world.delete(owner)
    assert await delete(world, stranger, plain) == {}
    assert (world.deleted_topics, list_deleted_topics(world)) == (["plain"], {})


@pytest.mark.parametrize(
    ("name", "origin", "left", "deleted"),
    [
        ("orders", "requested", {"orders": ("0s", True)}, []),
        ("orders", "foreign", {}, ["orders"]),
        ("orders", "missing", {}, []),
        ("sluice-own", "requested", {}, []),
    ],
)
async def test_without_a_status_a_class_binds_only_a_topic_that_was_created_for_the_object(
    world, name, origin, left, deleted
):
    topic_id = "none" if origin == "missing" else world.kafka.create_topic(name, replicas=1).id
    key = put_topic(world, name, allowRemovalOf=topic_id, **LEGAL)
    request = {CREATING: f"1 partitions with 1 replicas for {world.resource(key).uid}"} if origin == "requested" else {}
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/topic"], "annotations": request}})
    assert await delete(world, key) == {}
    assert (list_deleted_topics(world), world.deleted_topics) == (left, deleted)


async def test_the_window_of_a_topic_that_sluice_was_creating_again_has_the_new_id(world):
    key = await create(world, "orders", **WINDOW)
    request = f"1 partitions with 1 replicas for {world.resource(key).uid}, instead of {world.status(key)['topicId']}"
    world.merge(key, {"metadata": {"annotations": {CREATING: request}}})
    world.kafka.delete_topic("orders")
    new_id = world.kafka.create_topic("orders", replicas=1).id
    await delete(world, key)
    assert [body["spec"]["topicId"] for body in world.kubernetes.peek_all("DeletedTopic")] == [new_id]


@pytest.mark.parametrize("cluster", [{}, TWIN], ids=["same cluster object", "another one"])
async def test_a_remembered_minimum_retention_binds_an_object_that_is_deleted_before_it_learns_of_it(world, cluster):
    await delete(world, await create(world, "orders", deletionPolicy="Retain", **LEGAL))
    world.put("MessagingCluster", "twin", world.get(CLUSTER)["spec"], namespace="kafka")
    key = put_topic(world, "next", topicName="orders", allowRemovalOf=world.kafka.topics["orders"].id, **cluster)
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/topic"]}})
    assert await delete(world, key) == {}
    windows = {body["spec"].get("window") for body in world.kubernetes.peek_all("DeletedTopic")}
    assert (windows, world.deleted_topics) == ({None, "0s"}, [])


@pytest.mark.parametrize("namespace_stays", [True, False])
async def test_without_its_cluster_only_a_minimum_retention_is_remembered(world, namespace_stays):
    keys = [await create(world, "windowed", **WINDOW), await create(world, "no-id", **LEGAL)]
    keys.append(await create(world, "legal", **LEGAL))
    world.merge(keys[1], {"status": {"topicId": None}})
    world.delete(CLUSTER if namespace_stays else Key("Namespace", "", "kafka"))
    assert await delete(world, *keys) == {}
    assert list_deleted_topics(world) == ({"legal": (None, False)} if namespace_stays else {})


async def take_over(world, **spec):
    """The namespace of a topic's owner is no longer allowed, and another namespace claims the topic."""
    previous = await create(world, "orders", **spec)
    change_cluster(world, allowedNamespaces=["other"])
    return previous, put_topic(world, "orders", namespace="other", config={"retention.ms": "-1"})


@pytest.mark.parametrize(("spec", "left"), [({}, {}), (LEGAL, {"orders": (None, False)})])
async def test_a_previous_owner_loses_all_claims_to_its_topic_and_passes_its_minimum_retention_on(world, spec, left):
    previous, heir = await take_over(world, **spec)
    await world.settle(heir)
    assert not world.status(previous).keys() & {"topicName", "topicId", "origin", "floors"}
    assert CREATING not in world.resource(previous).annotations
    assert list_deleted_topics(world) == left


async def test_a_previous_owner_keeps_its_topic_until_its_minimum_retention_is_saved(world):
    def refuse(request):
        if request.key.kind == "DeletedTopic":
            raise ApiError(403, "Forbidden", "no")

    previous, heir = await take_over(world, **LEGAL)
    world.kubernetes.before_write = refuse
    assert isinstance(await world.try_reconcile(heir), KubeError)
    assert world.status(previous)["floors"]
    assert "topicName" not in world.status(heir)


async def test_a_previous_owner_that_has_vanished_delays_nothing(world):
    previous, heir = await take_over(world)
    world.kubernetes.delete(*previous, force=True)
    await world.settle(heir)
    assert world.status(heir)["topicName"] == "orders"


@pytest.mark.parametrize(("policy", "ours"), [("Delete", ["sluice.dev/topic"]), ("Retain", [])])
async def test_a_new_topic_that_is_to_be_deleted_has_the_finalizer_before_kafka_has_it(world, policy, ours):
    key = world.put("Topic", "orders", {"replicas": 1, "deletionPolicy": policy}, finalizers=["other/one"])
    seen = []
    once_at(world.kafka, "before_request", "CreateTopics", lambda: seen.append(world.get(key)["metadata"]))
    await world.settle(key)
    assert seen[0]["finalizers"] == ["other/one", *ours]
    assert seen[0]["annotations"] == {CREATING: f"1 partitions with 1 replicas for {seen[0]['uid']}"}


@pytest.mark.parametrize("is_changed", [False, True])
async def test_a_repeated_creation_writes_nothing_but_checks_the_object_again(world, is_changed):
    key = put_topic(world, "orders")
    request = {CREATING: f"1 partitions with 1 replicas for {world.resource(key).uid}"}
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/topic"], "annotations": request}})
    if is_changed:
        world.kubernetes.merge(*key, {"spec": {"partitions": 2}})
    writes = []
    once_at(world.kafka, "before_request", "CreateTopics", lambda: writes.extend(world.writes))
    await world.reconcile(key)
    assert (writes, "orders" in world.kafka.topics) == ([], not is_changed)


async def test_no_topic_is_created_while_its_request_cannot_be_recorded(world):
    key = put_topic(world, "orders")
    refuse_writes(world.kubernetes, key, 409, "Conflict", "modified")
    await world.reconcile(key)
    assert "orders" not in world.kafka.topics


@pytest.mark.parametrize(("is_repeated", "origin"), [(True, "Created"), (False, "Adopted")])
async def test_a_topic_that_exists_already_is_ours_only_after_an_earlier_request(world, is_repeated, origin):
    key = put_topic(world, "orders")
    if is_repeated:
        request = {CREATING: f"1 partitions with 1 replicas for {world.resource(key).uid}"}
        world.merge(key, {"metadata": {"annotations": request}})
    once_at(world.kafka, "before_request", "CreateTopics", lambda: world.kafka.create_topic("orders", replicas=1))
    await world.reconcile(key)
    await world.settle(key)
    assert world.status(key)["origin"] == origin


async def test_a_namespace_does_not_wait_for_a_slow_deletion_in_kafka(world, monkeypatch):
    key = await create(world, "orders")
    monkeypatch.setattr(deletion, "LAST_TRY_SECONDS", 0)
    world.delete(Key("Namespace", "", "ns"))
    assert await delete(world, key) == {}
    assert world.deleted_topics == []
