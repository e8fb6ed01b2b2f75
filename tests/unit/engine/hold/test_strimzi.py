"""A hold isn't ready while a KafkaTopic of Strimzi manages one of its topics."""

from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes import ApiError
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from tests.unit.engine.hold.holds import make_hold_world, no_pauses, policy, put_hold

__all__ = ["no_pauses"]

MANAGED = ("False", "ManagedByStrimzi")
UNMANAGED = {"annotations": {"strimzi.io/managed": "false"}}
SELECTED = {"conditions": [{"type": "Ready", "status": "True"}]}


def make_external_world(version="v1"):
    world = World(RetentionHoldReconciler, allowed=["ns", "legal"])
    world.merge(CLUSTER, {"status": {"clusterId": "cluster"}})
    for name in ("orders", "plain"):
        world.kafka.create_topic(name, replicas=1)
    install_strimzi(world, version)
    return world


def install_strimzi(world, version="v1"):
    for kind in ("Kafka", "KafkaTopic"):
        world.kubernetes.serve(f"kafka.strimzi.io/{version}", kind)


@pytest.fixture
def world():
    return make_external_world()


def put_kafka_topic(world, name="orders", *, spec=None, status=SELECTED, namespace="strimzi", **metadata):
    metadata |= {"name": name, "namespace": namespace, "labels": {"strimzi.io/cluster": "my-cluster"}}
    world.kubernetes.put({"kind": "KafkaTopic", "metadata": metadata, "spec": spec or {}, "status": status})


async def check_later(world, *keys):
    world.now += timedelta(seconds=30)
    await world.settle(*keys)


async def start_hold(world):
    key = put_hold(world)
    await check_later(world, key)
    return key


def fail_lists(world, code, reason):
    def refuse(request):
        if request.key.kind == "KafkaTopic":
            raise ApiError(code, reason, "no")

    world.kubernetes.before_read = refuse


@pytest.mark.parametrize("version", ["v1", "v1beta2"])
async def test_a_hold_is_in_force_but_not_ready_until_the_kafka_topic_is_unmanaged(version):
    world = make_external_world(version)
    put_kafka_topic(world, "shop-orders", spec={"topicName": "orders"})

    key = await start_hold(world)
    await check_later(world, key)
    assert world.condition(key) == MANAGED
    assert "kafkatopics.kafka.strimzi.io shop-orders strimzi.io/managed=false -n strimzi" in world.message(key)
    assert policy(world) == ""
    assert world.reasons == ["ManagedByStrimzi"]

    put_kafka_topic(world, "shop-orders", spec={"topicName": "orders"}, **UNMANAGED)
    await check_later(world, key)
    assert world.condition(key)[0] == "True"


@pytest.mark.parametrize(
    ("topic_id", "kafka_id", "is_managed"),
    [
        ("same", None, True),
        ("other", None, False),
        ("other", "cluster", True),
        ("other", "elsewhere", False),
        (None, "cluster", True),
        (None, "elsewhere", False),
        (None, None, True),
    ],
)
async def test_only_a_kafka_topic_of_the_same_kafka_cluster_counts(world, topic_id, kafka_id, is_managed):
    ids = {"same": {"topicId": world.kafka.topics["orders"].id}, "other": {"topicId": "another"}}
    put_kafka_topic(world, status=SELECTED | ids.get(topic_id, {}))
    if kafka_id:
        metadata = {"name": "my-cluster", "namespace": "strimzi"}
        world.kubernetes.put({"kind": "Kafka", "metadata": metadata, "status": {"clusterId": kafka_id}})

    key = await start_hold(world)

    assert (world.condition(key) == MANAGED) is is_managed


@pytest.mark.parametrize(
    ("fields", "is_managed"),
    [
        ({"annotations": {"strimzi.io/pause-reconciliation": "true"}}, True),
        ({"annotations": {"strimzi.io/managed": "False"}}, True),
        ({"spec": {"topicName": "plain"}}, False),
        ({"status": {}}, False),
    ],
)
async def test_a_kafka_topic_counts_if_strimzi_would_act_on_it(world, fields, is_managed):
    put_kafka_topic(world, **fields)

    key = await start_hold(world)

    assert (world.condition(key) == MANAGED) is is_managed


@pytest.mark.parametrize("has_id", [True, False])
async def test_in_a_cluster_that_sluice_runs_only_the_topics_id_counts(has_id):
    world = make_hold_world()
    install_strimzi(world)
    put_kafka_topic(world, status={"topicId": world.kafka.topics["orders"].id} if has_id else SELECTED)

    key = await start_hold(world)

    assert (world.condition(key) == MANAGED) is has_id


async def test_an_operator_for_some_namespaces_finds_kafka_topics_in_the_others(world):
    world.context.settings = replace(world.context.settings, watch_namespaces=("legal", "kafka"))
    put_kafka_topic(world, namespace="strimzi")

    key = await start_hold(world)

    assert world.condition(key) == MANAGED


async def test_without_the_permission_a_hold_on_an_external_cluster_is_in_force_but_not_ready(world):
    fail_lists(world, 403, "Forbidden")

    key = await start_hold(world)

    assert world.condition(key) == ("False", "StrimziUnchecked")
    assert "isn't allowed to list KafkaTopics" in world.message(key)
    assert policy(world) == ""


async def test_a_hold_becomes_ready_at_its_next_check_after_the_permission_is_granted(world):
    fail_lists(world, 403, "Forbidden")
    key = await start_hold(world)
    world.kubernetes.before_read = lambda _: None

    await check_later(world, key)

    assert world.condition(key)[0] == "True"


async def test_without_the_permission_a_hold_on_a_cluster_that_sluice_runs_is_ready():
    world = make_hold_world()
    install_strimzi(world)
    fail_lists(world, 403, "Forbidden")

    key = await start_hold(world)

    assert world.condition(key)[0] == "True"
    assert "isn't allowed to list KafkaTopics" in world.message(key)


async def test_without_strimzi_a_hold_needs_no_permission():
    world = World(RetentionHoldReconciler, allowed=["ns", "legal"])
    world.kafka.create_topic("orders", replicas=1)
    fail_lists(world, 403, "Forbidden")

    key = await start_hold(world)

    assert world.condition(key)[0] == "True"
    assert "Strimzi" not in world.message(key)


async def test_a_failed_list_delays_only_the_readiness_of_a_new_hold(world):
    old = await start_hold(world)
    new = put_hold(world, "new", ("plain",))
    fail_lists(world, 503, "ServiceUnavailable")
    world.now += timedelta(minutes=10)

    await world.settle(old, new)

    assert world.condition(old)[0] == "True"
    assert world.condition(new)[0] == "False"
    assert policy(world, "plain") == ""


async def test_holds_share_a_list_for_five_minutes_but_a_new_hold_gets_a_new_one(world):
    reads = []
    world.kubernetes.before_read = lambda request: reads.append(request.key.kind)
    keys = [put_hold(world, f"case-{number}") for number in range(3)]
    for _ in range(9):
        await check_later(world, *keys)
    assert reads.count("KafkaTopic") == 1

    put_kafka_topic(world, "plain")
    new = put_hold(world, "new", ("plain",))
    await check_later(world, new)
    assert world.condition(new) == MANAGED
