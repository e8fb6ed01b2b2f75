"""The harness of the integration tests: a namespace on a real API server, and reconcilers that are called by hand.

What a subject needs beyond it are functions that take a world, as in ``clusters.py`` and ``replay_world.py``.
"""

import base64
import uuid
from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from harness.integration.played_nodes import PlayedNodes
from harness.integration.served_crds import serve_crds
from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster
from harness.simulation.played_kafka import PlayedProbing, calm_node, no_recovery
from sluice.api.base import API_VERSION, ClusterReference
from sluice.api.objects import KINDS, Cluster, Key, key_of
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.cluster.keys.broker_certificate_secrets import ShakeHands
from sluice.engine.cluster.log_levels import ReadLogLevels
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.cluster.replicas.cordons import uncordon_through_controllers
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.reconciler import Context, Outcome, Reconciler
from sluice.engine.runtime.settings import Settings
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.log_levels import read_log_levels
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tls_handshake import shake_hands
from sluice.kube.client import Kube
from sluice.observability.events import Events
from sluice.observability.metrics import Metrics
from sluice.observability.node_metrics import read_log_recovery, read_node
from sluice.plan.replicas import cordons

CLUSTER = "demo"
Spec = Mapping[str, Any]
Body = dict[str, Any]


class Killed(BaseException):
    """The operator's process has ended at this point."""


@dataclass
class CountingFence:
    """The operator's fence: it counts writes, and kills the operator after as many as a test allows."""

    writes: int = 0
    limit: int | None = None

    def __call__(self) -> None:
        if self.limit is not None and self.writes >= self.limit:
            raise Killed
        self.writes += 1


class ReadyClusters(KafkaClients):
    """Connects to a Kafka on loopback, whatever the MessagingCluster's own pods would be called."""

    def __init__(self, world: World) -> None:
        super().__init__(world.kube, world.index, lambda _: world.admin)
        self._world = world

    async def connect(self, reference: ClusterReference, namespace: str, *, allow_standby: bool = False) -> KafkaAdmin:
        """As ``KafkaClients.connect``, for a cluster that has no pods."""
        self.resolve(reference, namespace)
        return self._world.admin

    async def connect_for_cleanup(self, key: Key, *, allow_standby: bool = False) -> tuple[Cluster, KafkaAdmin]:
        """As ``KafkaClients.connect_for_cleanup``, likewise."""
        return self._get_cluster(key), self._world.admin


class World:
    """A namespace with the MessagingCluster ``demo``, and an operator in this process.

    The cluster's Kafka is real if ``bootstrap`` is given, and otherwise that of the played ``nodes``.

    Attributes:
        kube: the operator's client, which is fenced and counted.
        as_user: a client that is neither, and has another field manager.
        admin: a client of the real Kafka, in plain text. Reconcilers use it too, unless the world ``connects``.
        connect: makes the operator's clients of Kafka otherwise.
        now: the operator's clock, which only the test moves.
    """

    kube: Kube
    as_user: Kube
    nodes: PlayedNodes

    def __init__(self, kubeconfig: Path, namespace: str, bootstrap: str | None, *, connects: bool = False) -> None:
        self.kubeconfig = kubeconfig
        self.namespace = namespace
        self.cluster = Key("MessagingCluster", namespace, CLUSTER)
        self.now = datetime.now(UTC)
        self.fence = CountingFence()
        self.kube_requests: Counter[str] = Counter()
        self.kafka_requests: Counter[str] = Counter()
        self.woken: list[Key] = []
        self.probing = PlayedProbing()
        self.settings = Settings(namespace=namespace if bootstrap else "sluice-system", identity="test")
        self.connect: Callable[[ConnectionSettings], KafkaAdmin] = KafkaAdmin
        self.shake_hands: ShakeHands = shake_hands
        self.read_loggers: ReadLogLevels = read_log_levels
        self.controllers: list[str] = []
        """Addresses of real controllers, if only the pods are played."""
        self.reconcilers: dict[str, Reconciler] = {}
        self._is_played, self._connects = bootstrap is None, connects
        if bootstrap is not None:
            servers = ConnectionSettings(bootstrap_servers=tuple(bootstrap.split(",")))
            self.admin = KafkaAdmin(servers, on_request=lambda name: self.kafka_requests.update([name]))

    async def __aenter__(self) -> World:
        config = str(self.kubeconfig)
        self.as_user = await Kube.connect(kubeconfig=config, field_manager="test")
        self.kube = await Kube.connect(
            kubeconfig=config, fence=self.fence, count=lambda verb, kind, code: self.kube_requests.update([verb])
        )
        self.nodes = PlayedNodes(self.as_user, self.namespace, lambda: self.now, self.fence)
        if self._is_played:
            self.connect, self.shake_hands = self.nodes.connect, self.nodes.shake_hands
            self.read_loggers = self.nodes.read_loggers
        self.restart_operator()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.events.flush()
        if self._connects:
            await self.clusters.close()
        if not self._is_played:
            await self.admin.close()
        await self.kube.close()
        await self.as_user.close()

    def restart_operator(self, **settings: Any) -> None:
        """Begin a new process, with these changes of its settings: index, connections and metrics are new too."""
        self.settings = replace(self.settings, **settings)
        self.index, self.metrics = Index(), Metrics()
        self.clusters = (
            KafkaClients(self.kube, self.index, lambda settings: self.connect(settings))
            if self._is_played or self._connects
            else ReadyClusters(self)
        )
        # Events are written in the background, where no test could catch `Killed`.
        self.events = Events(self.as_user if self._is_played else self.kube, instance="test")
        self.context = Context(
            kube=self.kube,
            clusters=self.clusters,
            index=self.index,
            events=self.events,
            metrics=self.metrics,
            settings=self.settings,
            clock=lambda: self.now,
            enqueue=self.woken.append,
            fence=self.fence,
        )
        self.restart_reconcilers()

    def restart_reconcilers(self, *kinds: str) -> None:
        """Have the reconcilers of these kinds, or all, forget what is only in their memory."""
        read = calm_node if self._is_played else read_node
        read_recovery = no_recovery if self._is_played else read_log_recovery
        makers: dict[str, Callable[[Context], Reconciler]] = {
            "MessagingCluster": lambda context: ClusterReconciler(
                context, self.probing, read, self.shake_hands, read_recovery, self._uncordon_stopped, self.read_loggers
            ),
            "Topic": TopicReconciler,
            "User": UserReconciler,
            "ConsumerGroup": ConsumerGroupReconciler,
            "ReplayJob": ReplayJobReconciler,
            "RetentionHold": RetentionHoldReconciler,
            "Erasure": ErasureReconciler,
            "Archive": ArchiveReconciler,
        }
        self.reconcilers |= {kind: makers[kind](self.context) for kind in kinds or makers}

    async def _uncordon_stopped(
        self, context: Context, settings: ConnectionSettings, _addresses: Sequence[str], broker: int
    ) -> None:
        """The host names that the operator gives its nodes don't exist here."""
        if self.controllers:
            await uncordon_through_controllers(context, settings, self.controllers, broker)
        else:
            await self.nodes.kafka.alter_broker_configs(dict(cordons.LIFT), broker=broker)

    def manifest(self, kind: str, name: str, spec: Spec, **metadata: Any) -> Body:
        """An object of Sluice's in this namespace; ``clusterRef`` is filled in."""
        full = dict(spec) if kind == "MessagingCluster" else {"clusterRef": {"name": CLUSTER}, **spec}
        meta = {"name": name, "namespace": self.namespace, **metadata}
        return {"apiVersion": API_VERSION, "kind": kind, "metadata": meta, "spec": full}

    async def apply(self, kind: str, name: str, spec: Spec, **metadata: Any) -> Key:
        """Apply such an object."""
        return key_of(await self.kube.apply(self.manifest(kind, name, spec, **metadata)))

    async def body(self, key: Key) -> dict[str, Any]:
        """The object as the API server has it."""
        found = await self.kube.get(API_VERSION, key.kind, key.namespace, key.name)
        assert found is not None, f"{key} is gone"
        return found

    async def status(self, key: Key) -> dict[str, Any]:
        """Its status."""
        return dict((await self.body(key)).get("status") or {})

    async def condition(self, key: Key, type_: str = "Ready") -> tuple[str, str]:
        """Status and reason of one of its conditions."""
        found = {c["type"]: (c["status"], c["reason"]) for c in (await self.status(key)).get("conditions", ())}
        return found[type_]

    async def delete(self, key: Key) -> None:
        """Delete it, as a user does."""
        await self.kube.delete(API_VERSION, key.kind, key.namespace, key.name)

    async def watch(self) -> None:
        """Fill the index, as a watch would."""
        for kind in KINDS:
            self.index.replace(kind, await self.kube.list(API_VERSION, kind, self.namespace))

    async def reconcile(self, *keys: Key) -> dict[Key, Outcome | Exception]:
        """Reconcile objects of one kind as the engine would, after it has heard of everything."""
        await self.watch()
        reconciler = self.reconcilers[keys[0].kind]
        assert len({reconciler.lane(key) for key in keys}) == 1
        return dict(await reconciler.reconcile(keys))

    async def settle(self, *keys: Key) -> None:
        """Reconcile, and insist on success; where Kafka isn't ready yet, once more, as the queue does."""

        async def answers() -> dict[Key, Outcome | Exception] | None:
            results = await self.reconcile(*keys)
            return None if any(isinstance(result, KafkaUnreachableError) for result in results.values()) else results

        for key, result in (await eventually(answers)).items():
            assert isinstance(result, Outcome), f"{key}: {result!r}"

    async def secret(self, name: str) -> dict[str, str] | None:
        """Values of a Secret, or None."""
        found = await self.kube.get("v1", "Secret", self.namespace, name)
        return None if found is None else {k: base64.b64decode(v).decode() for k, v in found["data"].items()}

    async def make_secret(self, name: str, values: Mapping[str, str]) -> None:
        """A Secret of somebody else's."""
        data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
        await self.kube.create(
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": name, "namespace": self.namespace},
                "data": data,
            }
        )

    def writes(self) -> int:
        """Writes to the API server so far."""
        return sum(count for verb, count in self.kube_requests.items() if verb in ("POST", "PATCH", "DELETE"))

    async def list(self, kind: str, version: str = "v1") -> list[Body]:
        """The objects of a kind in the namespace."""
        return await self.as_user.list(version, kind, self.namespace)


async def create_namespace(kube: Kube, name: str, **metadata: Any) -> str:
    """Create a namespace with the ServiceAccount that its pods need, as a controller would; its name."""
    await kube.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **metadata}})
    account = {"name": "default", "namespace": name}
    await kube.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
    return name


@asynccontextmanager
async def open_world(
    kubeconfig: Path, kafka: KafkaCluster | None = None, cluster_spec: Spec | None = None, *, connects: bool = False
) -> AsyncIterator[World]:
    """A world in a new namespace, with the CRDs served.

    With ``kafka``, the MessagingCluster is applied: external and in plain text, unless ``cluster_spec`` is given.
    Reconcilers reach Kafka in plain text, whatever the spec says, unless the world ``connects``.
    """
    namespace, bootstrap = f"w-{uuid.uuid4().hex[:10]}", None if kafka is None else kafka.bootstrap
    async with World(kubeconfig, namespace, bootstrap, connects=connects) as world:
        await serve_crds(world.as_user)
        await create_namespace(world.as_user, namespace)
        if bootstrap is not None:
            spec = cluster_spec or {"external": {"bootstrapServers": bootstrap.split(",")}}
            await world.apply("MessagingCluster", CLUSTER, spec)
        yield world


def failed(results: Mapping[Key, Outcome | Exception], keys: Sequence[Key]) -> list[Exception]:
    """Errors among the results of these keys."""
    return [result for key in keys if isinstance(result := results[key], Exception)]
