"""Topics, their windows and holds on the doubles, with a clock that tests move."""

from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Any
from unittest.mock import patch

from harness.simulated_engine.patches import UNTIL_TEST_ENDS
from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes.values import omit
from sluice.api.objects import Key, key_of
from sluice.engine.hold import reconciler as holds
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.plan.kafka_types import ConfigValue, TopicDescription, TopicPartition
from sluice.plan.window.deleted_topic import restoring_topic

OWN = {"nodePools": [{"name": "kafka", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}]}
EXTERNAL = {"external": {"bootstrapServers": ["a:1"]}}
CLASSES = (
    {"name": "standard", "keep": "7d", "deletionWindow": "30d"},
    {"name": "plain", "keep": "7d"},
    {"name": "payments", "keep": "400d", "atLeast": "365d"},
    {"name": "personal", "keep": "20d", "atMost": "30d", "deletionWindow": "10d"},
)
ORDERS = TopicPartition("orders", 0)
DAY = 86_400_000
_OF_THE_SERVER = ("uid", "generation", "resourceVersion", "creationTimestamp", "managedFields")


def make_window_world(kind: Mapping[str, Any] = OWN) -> World:
    """Namespace ``ns`` has its Topics in a cluster of another namespace, which allows ``other`` as well.

    ``world.results`` has the last outcome or error of each key in `settle_all`.
    """
    world = World(holds.RetentionHoldReconciler, TopicReconciler, DeletedTopicReconciler, allowed=["ns", "other"])
    UNTIL_TEST_ENDS.enter_context(patch.object(holds, "_PAUSE", 0.0))
    world.results = {}
    set_classes(world, *CLASSES, kind=kind)
    if kind is OWN:
        world.start_nodes()
    return world


def set_classes(world: World, *classes: Mapping[str, str], kind: Mapping[str, Any] | None = None) -> None:
    """Change the cluster's classes."""
    kind = kind or (EXTERNAL if "external" in world.get(CLUSTER)["spec"] else OWN)
    spec = {**kind, "allowedNamespaces": ["ns", "other"], "retention": {"classes": list(classes)}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)


def restart_and_relist(world: World) -> None:
    """A new process lists everything."""
    world.restart()
    world.relist(*world.reconcilers)


def create_copy(world: World, body: Mapping[str, Any]) -> dict[str, Any]:
    """Create an object, which may be a copy of a previous one."""
    assert not world.exists(key_of(body))
    return world.kubernetes.put({**body, "metadata": omit(body["metadata"], *_OF_THE_SERVER)})


def put_topic(
    world: World, of: str | None = "standard", *, namespace: str = "ns", name: str = "orders", **spec: Any
) -> Key:
    """Create a Topic for topic ``orders`` that deletes it, or change the Topic."""
    old = (world.get(Key("Topic", namespace, name)) or {}).get("metadata", {})
    full = {"topicName": "orders", "replicas": 1, "deletionPolicy": "Delete", **spec}
    if of:
        full |= {"retention": {"class": of}}
    return world.put("Topic", name, full, namespace=namespace, annotations=old.get("annotations", {}))


async def put_used_topic(world: World, of: str | None = "standard", **spec: Any) -> Key:
    """A Topic whose topic has records, of which group ``billing`` has read some."""
    key = put_topic(world, of, **spec)
    await settle_all(world)
    if "another" not in world.kafka.topics:
        world.kafka.create_topic("another")
    world.kafka.produce(*ORDERS, *[("key", "value")] * 100)
    world.kafka.commit("billing", {ORDERS: 40, ("another", 0): 7})
    return key


def commit(world: World, offset: int) -> None:
    world.kafka.commit("billing", {ORDERS: offset})


def list_offsets(world: World) -> dict[str, dict[TopicPartition, int]]:
    return {name: dict(group.offsets) for name, group in world.kafka.groups.items()}


def read_config(world: World) -> dict[str, str]:
    """The own settings of topic ``orders``."""
    return world.kafka.topics["orders"].config


def find_topic_id(world: World) -> str:
    return world.kafka.topics["orders"].id


async def describe_config(world: World, keys: Iterable[str]) -> dict[str, ConfigValue]:
    """Settings of topic ``orders`` as the operator sees them."""
    return (await (await world.admin()).describe_topic_configs({"orders": list(keys)}))["orders"]


async def describe_topic(world: World) -> TopicDescription:
    """Topic ``orders`` as the operator sees it."""
    return (await (await world.admin()).describe_topics(["orders"]))["orders"]


async def open_window(world: World, of: str | None = "standard", **spec: Any) -> Key:
    """The DeletedTopic of such a Topic."""
    world.delete(await put_used_topic(world, of, **spec))
    await settle_all(world)
    (window,) = list_windows(world)
    return window


def list_windows(world: World, namespace: str = CLUSTER.namespace) -> list[Key]:
    """The DeletedTopics of a namespace."""
    return world.find_keys("DeletedTopic", namespace)


def restore_topic(world: World, window: Key, **metadata: Any) -> Key:
    """Create the Topic that the command creates."""
    body = restoring_topic(world.resource(window))
    if not world.exists(key := Key("Topic", metadata.get("namespace", "ns"), body["metadata"]["name"])):
        create_copy(world, {**body, "metadata": {**body["metadata"], **metadata}})
    return key


async def settle_all(world: World, *, days: float = 0, topics: bool = True) -> None:
    """Let time pass, then reconcile everything, or all but ``topics``, until nothing changes any more."""
    world.now += timedelta(days=days)
    for _ in range(10):
        before = world.kubernetes.version
        for reconciler in (one for one in world.reconcilers.values() if topics or one.kind != "Topic"):
            world.relist(*world.reconcilers)
            lanes: dict[str, list[Key]] = {}
            for key in world.context.index.keys(reconciler.kind):
                lanes.setdefault(reconciler.lane(key), []).append(key)
            for keys in lanes.values():
                world.results |= dict.fromkeys(keys, Outcome()) | dict(await reconciler.reconcile(keys))
        if before == world.kubernetes.version:
            return
    raise AssertionError("the reconcilers don't come to rest")


def read_retention_days(world: World) -> float:
    """``retention.ms`` of topic ``orders``."""
    return int(read_config(world)["retention.ms"]) / DAY
