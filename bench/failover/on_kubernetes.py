"""The effects on clients when a cluster of three Kafka nodes on Kubernetes restarts or fails.

It covers planned restarts, an upgrade, an upgrade whose operator is killed at each step, killed containers, and lost
Kubernetes nodes.
"""

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime
from itertools import pairwise
from typing import Any, Final

from confluent_kafka.admin import AdminClient

from bench.failover.results import Noticed
from bench.failover.timeline import Timeline
from bench.failover.writers import Writer
from harness.chaos.faults import Maker, OperatorKilled, Target
from harness.chaos.unaware import Unaware
from harness.local_kubernetes.provider import choose
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body
from sluice.versions import KAFKA_VERSIONS

NAMESPACE: Final = "e2e-failover"
EVENTS: Final = "events"
ORDERS: Final = "orders"
PARTITIONS: Final = 6
_ACCESS: Final = ("bootstrap.", "security.", "ssl.", "sasl.")
_SETTLED_SECONDS: Final = 2.0
_WHOLE_SECONDS: Final = 300.0
_LOOK_SECONDS: Final = 2.0
"""The interval between two checks of the cluster. Each check takes a tenth of a second of CPU time from the brokers."""


@contextmanager
def small_cluster(environment: Environment) -> Iterator[KafkaCluster]:
    """Three combined nodes of the older version in a namespace of their own, which is deleted at the end."""
    environment.kubectl.delete("namespace", NAMESPACE)  # of an earlier run, which may still be on its way out
    environment.kubectl.apply(objects.namespace(NAMESPACE))
    space = environment.kubectl.within(NAMESPACE)
    reference, config = {"name": "failover"}, {"min.insync.replicas": "2"}
    host, version = environment.node_address, min(KAFKA_VERSIONS)
    probe = {"intervalSeconds": 1}
    space.apply(objects.cluster("failover", host=host, nodes=3, config={}, version=version, probe=probe))
    space.apply(objects.user("tester", reference))
    topics = [EVENTS, ORDERS]
    space.apply([objects.topic(one, reference, partitions=PARTITIONS, replicas=3, config=config) for one in topics])
    try:
        space.wait_ready("messagingcluster", "failover", timeout=300)
        for kind, name in (("user.sluice.dev", "tester"), ("topic", EVENTS), ("topic", ORDERS)):
            space.wait_ready(kind, name, timeout=60)
        cluster = KafkaCluster(space, "failover", "tester")
        cluster.produce(EVENTS, numbered(20))  # waits until every broker knows what a new user may
        yield cluster
    finally:
        environment.kubectl.delete("namespace", NAMESPACE, wait=False)


class Clients:
    """A producer, a transactional producer and a consumer, all with default settings apart from their credentials."""

    def __init__(self, cluster: KafkaCluster) -> None:
        config = {name: value for name, value in cluster.client().items() if name.startswith(_ACCESS)}
        self.writer = Writer(EVENTS, PARTITIONS, {**config, "acks": "all", "enable.idempotence": True})
        self._others = Unaware(config, ORDERS, EVENTS, rate=20)

    def close(self) -> list[str]:
        """Stop the clients, and return their errors. Raises RuntimeError if one of the clients did nothing."""
        self.writer.close()
        return [*self.writer.lost, *self._others.close()]


def restarts(cluster: KafkaCluster, number: int) -> Noticed:
    """Change a static setting, for which every node is restarted."""
    change = {"config": {"queued.max.requests": str(400 + number)}}
    clients = Clients(cluster)
    pauses, _ = _rolled(cluster, clients, {**change, "upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0}})
    return Noticed(pauses, clients.close())


def upgrade(cluster: KafkaCluster) -> tuple[Noticed, Timeline]:
    """Upgrade to the newest Kafka version, with a canary."""
    clients = Clients(cluster)
    time.sleep(_SETTLED_SECONDS)
    watched = {"canary": {"soakSeconds": 15}, "soakSeconds": 5}
    begun = time.monotonic()
    pauses, ready = _rolled(cluster, clients, {"version": max(KAFKA_VERSIONS), "upgrade": watched})
    errors = clients.close()
    marks = [(moment - begun, f"{name} is back") for moment, name in ready]
    return Noticed(pauses, errors), Timeline(begun, clients.writer.latencies, marks)


def orphaned_upgrade(cluster: KafkaCluster) -> Noticed:
    """Roll out a static setting with a canary, and kill the operator after each step of the upgrade.

    There is one pause for each kill, which is the longest time without writes until the next kill.
    """
    clients, kill = Clients(cluster), OperatorKilled(Target(cluster, {}), 0)
    canary = {"soakSeconds": 5, "steps": [{"count": 1, "soakSeconds": 5}]}
    watched = {"canary": canary, "soakSeconds": 5}
    cluster.patch({"config": {"queued.max.requests": "390"}, "upgrade": watched})
    moments: list[float] = []
    known, deadline = _progress(cluster), time.monotonic() + 4 * _WHOLE_SECONDS
    while known[0] != "Complete" or not moments:
        if (now := _progress(cluster)) != known:
            known = now
            kill.inject()
            moments.append(time.monotonic())
        if known[0] in {"RollingBack", "RolledBack"} or time.monotonic() > deadline:
            raise RuntimeError(f"the upgrade is {known} after {len(moments)} kills of the operator")
        time.sleep(0.2)
    _until_whole(cluster)
    gap = clients.writer.longest_gap
    pauses = [gap(a, b, [*range(PARTITIONS)]) for a, b in pairwise([*moments, time.monotonic()])]
    return Noticed(pauses, clients.close())


def _progress(cluster: KafkaCluster) -> tuple[str, int, int, int, int]:
    """The phase of the latest upgrade, and the numbers of nodes that have reached each step of it."""
    status = cluster.body()["status"]
    record = status.get("upgrade") or {}
    nodes = record.get("nodes", [])
    made = sum(node["current"] for node in status["nodes"])
    ready = sum(node.get("ready", False) for node in nodes)
    return record.get("phase", ""), len(nodes), made, ready, record.get("soaked", 0)


def has_machines(environment: Environment) -> bool:
    """Whether each broker runs on its own Kubernetes node, and the cluster can simulate a power loss."""
    return choose().name == "embedded" and len(environment.kubectl.list("nodes")) >= 3


def death(cluster: KafkaCluster, number: int, make: Maker) -> Noticed:
    """Stop a broker with a fault, and end the fault when other brokers accept writes for all its partitions."""
    pods = cluster.pods()
    pod = pods[number % len(pods)]
    (running,) = (status for status in pod["status"]["containerStatuses"] if status["name"] == "kafka")
    nodes = cluster.body()["status"]["nodes"]
    node = next(node["id"] for node in nodes if pod["metadata"]["name"] == f"{node['name']}-0")
    clients = Clients(cluster)
    time.sleep(_SETTLED_SECONDS)
    found = AdminClient(cluster.client()).list_topics(EVENTS, timeout=30).topics[EVENTS].partitions.values()
    led = [partition.id for partition in found if partition.leader == node]
    fault, killed = make(Target(cluster, pod), 0.0), time.monotonic()
    try:
        fault.inject()
        # By then, no response of the dead broker is in flight, so an acknowledgement must come from another broker.
        silent = time.monotonic() + _SETTLED_SECONDS
        _until(lambda: clients.writer.acknowledged_since(silent, led))
    finally:
        fault.heal()
    _until(lambda: running["containerID"] not in _containers(cluster))
    _until_whole(cluster)
    pause = clients.writer.longest_gap(killed - 0.5, time.monotonic(), led)
    return Noticed([pause] if led else [], clients.close())


def _rolled(
    cluster: KafkaCluster, clients: Clients, change: Mapping[str, Any]
) -> tuple[list[float], list[tuple[float, str]]]:
    """Change the spec, and wait until every node has restarted.

    Returns the pauses of all partitions during each restart, and the time at which each node was ready again.
    """
    before, begun = cluster.pod_uids(), time.monotonic()
    cluster.patch(change)
    _until(lambda: all(uid != before[name] for name, uid in cluster.pod_uids().items()), 2 * _WHOLE_SECONDS)
    _until_whole(cluster)
    time.sleep(_SETTLED_SECONDS)
    ready = sorted((_ready_since(pod), str(pod["metadata"]["name"])) for pod in cluster.pods())
    bounds = [begun, *(moment for moment, _ in ready[:-1]), time.monotonic()]
    gap = clients.writer.longest_gap
    return [gap(a, b, [p]) for a, b in pairwise(bounds) for p in range(PARTITIONS)], ready


def _ready_since(pod: Body) -> float:
    """The time at which a pod became ready, as a ``time.monotonic`` value. Kubernetes reports only whole seconds."""
    (ready,) = (one for one in pod["status"]["conditions"] if one["type"] == "Ready")
    since = datetime.fromisoformat(ready["lastTransitionTime"]).timestamp()
    return since - time.time() + time.monotonic()


def _containers(cluster: KafkaCluster) -> set[str]:
    return {s.get("containerID", "") for pod in cluster.pods() for s in pod["status"].get("containerStatuses", [])}


def _until_whole(cluster: KafkaCluster) -> None:
    """Wait until the cluster is ready, all replicas are in sync, and all partitions have their preferred leaders."""
    cluster.wait_ready(_WHOLE_SECONDS)
    admin = AdminClient(cluster.client())

    def whole() -> bool:
        partitions = admin.list_topics(EVENTS, timeout=30).topics[EVENTS].partitions.values()
        return all(len(one.isrs) == 3 and one.leader == one.replicas[0] for one in partitions)

    _until(whole)


def _until(condition: Callable[[], bool], seconds: float = _WHOLE_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"the cluster hasn't recovered after {seconds:.0f} s")
        time.sleep(_LOOK_SECONDS)
