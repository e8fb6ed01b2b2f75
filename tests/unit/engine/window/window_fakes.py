"""Topics, their windows and holds on the doubles, with a clock that tests move."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Any
from unittest.mock import patch

from sluice.api.objects import Key, key_of
from sluice.engine.hold import reconciler as holds
from sluice.engine.runtime.reconciler import Outcome, Reconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.plan.kafka_types import ConfigValue, TopicDescription, TopicPartition
from sluice.plan.window.opening import restoring_topic
from tests.simulation.kubernetes.values import omit
from tests.unit.engine.world import CLUSTER, World
from tests.unit.patches import UNTIL_TEST_ENDS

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


class Shop(World):
    """Namespace ``ns`` has its Topics in a cluster of another namespace, which allows ``other`` as well."""

    def __init__(self, kind: Mapping[str, Any] = OWN) -> None:
        super().__init__(TopicReconciler, allowed=["ns", "other"])
        UNTIL_TEST_ENDS.enter_context(patch.object(holds, "_PAUSE", 0.0))
        self._kind = kind
        self.results: dict[Key, Outcome | Exception] = {}
        self.classes(*CLASSES)
        if kind is OWN:
            self.start_nodes()
        self.restart()

    def classes(self, *said: Mapping[str, str]) -> None:
        """Change the cluster's classes."""
        spec = {**self._kind, "allowedNamespaces": ["ns", "other"], "retention": {"classes": list(said)}}
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)

    def restart(self) -> None:
        """A new process lists everything."""
        made = (holds.RetentionHoldReconciler, TopicReconciler, DeletedTopicReconciler)
        self._all: list[Reconciler] = [make(self.context) for make in made]
        self.relist("RetentionHold", "Topic", "DeletedTopic")

    def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Create an object, which may be a copy of a former one."""
        assert not self.exists(key_of(body))
        return self.kubernetes.put({**body, "metadata": omit(body["metadata"], *_OF_THE_SERVER)})

    def topic(self, of: str | None = "standard", *, namespace: str = "ns", name: str = "orders", **spec: Any) -> Key:
        """Create a Topic for topic ``orders`` that deletes it, or change the Topic."""
        old = (self.get(Key("Topic", namespace, name)) or {}).get("metadata", {})
        said = {"topicName": "orders", "replicas": 1, "deletionPolicy": "Delete", **spec}
        said |= {"retention": {"class": of}} if of else {}
        return self.put("Topic", name, said, namespace=namespace, annotations=old.get("annotations", {}))

    async def in_use(self, of: str | None = "standard", **spec: Any) -> Key:
        """A Topic whose topic has records, of which group ``billing`` has read some."""
        key = self.topic(of, **spec)
        await self.run()
        if "another" not in self.kafka.topics:
            self.kafka.create_topic("another")
        self.kafka.produce(*ORDERS, *[("key", "value")] * 100)
        self.kafka.commit("billing", {ORDERS: 40, ("another", 0): 7})
        return key

    def commit(self, offset: int) -> None:
        self.kafka.commit("billing", {ORDERS: offset})

    @property
    def offsets(self) -> dict[str, dict[TopicPartition, int]]:
        return {name: dict(group.offsets) for name, group in self.kafka.groups.items()}

    @property
    def config(self) -> dict[str, str]:
        """The own settings of topic ``orders``."""
        return self.kafka.topics["orders"].config

    @property
    def topic_id(self) -> str:
        return self.kafka.topics["orders"].id

    async def describe_config(self, keys: Iterable[str]) -> dict[str, ConfigValue]:
        """Settings of topic ``orders`` as the operator sees them."""
        return (await (await self.admin()).describe_topic_configs({"orders": list(keys)}))["orders"]

    async def describe(self) -> TopicDescription:
        """Topic ``orders`` as the operator sees it."""
        return (await (await self.admin()).describe_topics(["orders"]))["orders"]

    async def deleted(self, of: str | None = "standard", **spec: Any) -> Key:
        """The DeletedTopic of such a Topic."""
        self.delete(await self.in_use(of, **spec))
        await self.run()
        (window,) = self.windows()
        return window

    def windows(self, namespace: str = CLUSTER.namespace) -> list[Key]:
        """The DeletedTopics of a namespace."""
        return self.find_keys("DeletedTopic", namespace)

    def restore(self, window: Key, **metadata: Any) -> Key:
        """Create the Topic that the command creates."""
        found = self.context.index.resource(window)
        assert found is not None
        body = restoring_topic(found)
        if not self.exists(key := Key("Topic", metadata.get("namespace", "ns"), body["metadata"]["name"])):
            self.create({**body, "metadata": {**body["metadata"], **metadata}})
        return key

    async def run(self, *, days: float = 0, topics: bool = True) -> None:
        """Let time pass, then reconcile everything, or all but ``topics``, until nothing changes any more."""
        self.now += timedelta(days=days)
        for _ in range(10):
            before = self.kubernetes.version
            for reconciler in (one for one in self._all if topics or one.kind != "Topic"):
                self.relist("RetentionHold", "Topic", "DeletedTopic")
                lanes: dict[str, list[Key]] = {}
                for key in self.context.index.keys(reconciler.kind):
                    lanes.setdefault(reconciler.lane(key), []).append(key)
                for keys in lanes.values():
                    self.results |= dict.fromkeys(keys, Outcome()) | dict(await reconciler.reconcile(keys))
            if before == self.kubernetes.version:
                return
        raise AssertionError("the reconcilers don't come to rest")

    def said(self) -> list[str]:
        """Facts in the audit log."""
        return [entry["fact"] for entry in self.read_facts()]

    def days(self) -> float:
        """``retention.ms`` of topic ``orders``."""
        return int(self.config["retention.ms"]) / DAY
