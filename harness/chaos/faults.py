"""Faults that are injected into a cluster under load, and are always undone afterwards."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import ClassVar, Final, Protocol

from harness.local_kubernetes.embedded.disasters import Disasters
from harness.local_kubernetes.provider import choose
from harness.local_kubernetes.state import ClusterError
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import OPERATOR_LABELS, SYSTEM_NAMESPACE
from harness.scenarios.kubectl import Body

CONTROLLER_PORT: Final = 9090
REPLICATION_PORT: Final = 9091
_JUMPS: Final = (-1200, -30, 30, 1200)
"""Seconds. Brokers refuse records that are more than an hour ahead of them, which isn't what is tried here."""
FIND_JVM: Final = 'for p in /proc/[0-9]*; do [ "$(cat $p/comm 2>/dev/null)" = java ] && jvm="$jvm ${p#/proc/}"; done; '
"""Finds the broker's process with what the image has: a shell and cat."""


@dataclass(frozen=True)
class Target:
    """The cluster, and the pod of it that a fault is for."""

    cluster: KafkaCluster
    pod: Body

    @property
    def name(self) -> str:
        """Name of the pod."""
        return str(self.pod["metadata"]["name"])

    @property
    def node(self) -> str:
        """The Kubernetes node that it is on."""
        return str(self.pod["spec"]["nodeName"])

    def volume(self) -> str:
        """Name of its PersistentVolume."""
        (claim,) = (v["persistentVolumeClaim"]["claimName"] for v in self.pod["spec"]["volumes"] if v["name"] == "data")
        found = self.cluster.space.get("persistentvolumeclaim", claim)
        assert found is not None, f"the claim {claim} is gone"
        return str(found["spec"]["volumeName"])

    def others(self) -> set[str]:
        """The nodes of the cluster's other pods. Raises ClusterError if none has one now."""
        found = {pod["spec"]["nodeName"] for pod in self.cluster.pods() if "nodeName" in pod["spec"]} - {self.node}
        if not found:
            raise ClusterError(f"no pod but {self.name} has a node")
        return found

    def shell(self, script: str) -> None:
        """Run a script in the pod's Kafka container."""
        self.cluster.space.run("exec", self.name, "--container=kafka", "--", "sh", "-c", script)


class Fault(Protocol):
    """``heal`` may be called at any time, and again. What is ``momentary`` is over as soon as it has happened."""

    momentary: ClassVar[bool]

    def inject(self) -> None:
        """Let it happen. Raises KubectlError or ClusterError if it can't."""

    def heal(self) -> None:
        """Undo what doesn't end by itself."""


class _Momentary:
    """What follows from these is for Kubernetes and Sluice to mend."""

    momentary: ClassVar[bool] = True

    def heal(self) -> None:
        """Nothing is left to undo."""


class _Lasting:
    momentary: ClassVar[bool] = False


@dataclass
class PodKilled(_Momentary):
    """The pod is deleted without grace."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """Delete it."""
        _delete_pod(self.target.cluster, self.target.name)


@dataclass
class ProcessKilled(_Momentary):
    """The broker's process is killed; its container's first process lives."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """SIGKILL."""
        self.target.shell(f"{FIND_JVM} kill -KILL $jvm")


@dataclass
class ContainerKilled(_Momentary):
    """All processes of the container are killed at once, as for want of memory."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """By the node's containerd."""
        (status,) = (s for s in self.target.pod["status"]["containerStatuses"] if s["name"] == "kafka")
        choose().kill_container(self.target.node, status["containerID"].partition("://")[2])


@dataclass
class ProcessPaused(_Lasting):
    """The broker's process stands still, and then goes on as if nothing had been: whatever it believes is old."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """SIGSTOP, and SIGCONT by the container itself, whatever becomes of who asked for it."""
        later = f"(kill -STOP $jvm; sleep {self.seconds:.1f}; kill -CONT $jvm) >/dev/null 2>&1 &"
        self.target.shell(f"{FIND_JVM} {later}")

    def heal(self) -> None:
        """It heals itself."""


@dataclass
class OperatorKilled(_Momentary):
    """The operator is gone without a word, in the middle of whatever it did."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """Delete its pods without grace."""
        system = self.target.cluster.space.within(SYSTEM_NAMESPACE)
        for pod in system.list("pods", labels=OPERATOR_LABELS):
            _delete_pod(KafkaCluster(system, "", ""), pod["metadata"]["name"])


@dataclass
class Isolated(_Lasting):
    """The node can't reach the others, nor they the node. Clients still reach all of them."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """Both ways."""
        Disasters().cut([self.target.node], self.target.others())
        Disasters().cut(self.target.others(), [self.target.node])

    def heal(self) -> None:
        """Undo all cuts."""
        Disasters().mend()


@dataclass
class Deaf(Isolated):
    """The node reaches the others, and hears none of them."""

    def inject(self) -> None:
        """One way."""
        Disasters().cut(self.target.others(), [self.target.node])


@dataclass
class Bridged(Isolated):
    """Two nodes can't reach each other, and a third one reaches both: each of them sees a majority."""

    def inject(self) -> None:
        """Both ways, with one other node."""
        other = sorted(self.target.others())[0]
        Disasters().cut([self.target.node], [other])
        Disasters().cut([other], [self.target.node])


@dataclass
class ControllerUnreachable(Isolated):
    """What brokers and controllers say to the node's controller, and it to them, is lost; records flow."""

    def inject(self) -> None:
        """Both ways, at one port."""
        Disasters().cut([self.target.node], self.target.others(), CONTROLLER_PORT)
        Disasters().cut(self.target.others(), [self.target.node], CONTROLLER_PORT)


@dataclass
class Slow(Isolated):
    """What the node's broker asks of others, as a follower above all, takes half a second longer."""

    def inject(self) -> None:
        """By a proxy that holds back both questions and answers."""
        Disasters().delay(self.target.node, REPLICATION_PORT, 0.25)


@dataclass
class NodeLost(_Lasting):
    """The Kubernetes node has no power: kubelet, containerd and all pods are gone."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """All at once."""
        Disasters().lose_node(self.target.node)

    def heal(self) -> None:
        """It starts again."""
        Disasters().bring_node_back(self.target.node)


@dataclass
class DiskFull(_Lasting):
    """The node's volume has no room left."""

    target: Target
    seconds: float
    volume: str = ""

    def inject(self) -> None:
        """It is filled."""
        self.volume = self.target.volume()
        Disasters().fill_volume(self.volume)

    def heal(self) -> None:
        """It has room again."""
        if self.volume:
            Disasters().make_room(self.volume)


@dataclass
class ClockWrong(_Lasting):
    """The broker's clock jumps by some seconds or many minutes, forward or back, and later to where it should be."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """At once, in the running process."""
        Disasters().put_clock_wrong(self.target.node, _JUMPS[int(self.seconds * 100) % len(_JUMPS)])

    def heal(self) -> None:
        """It is right again."""
        Disasters().put_clock_wrong(self.target.node, 0)


@dataclass
class ApiServerGone(_Lasting):
    """Kubernetes can't be asked or told anything."""

    target: Target
    seconds: float

    def inject(self) -> None:
        """Connections are refused."""
        Disasters().stop_api_server(hangs=False)

    def heal(self) -> None:
        """It starts again."""
        Disasters().start_api_server()


@dataclass
class ApiServerHangs(ApiServerGone):
    """The same, and who asks gets no answer at all."""

    def inject(self) -> None:
        """Connections are taken, by the kernel."""
        Disasters().stop_api_server(hangs=True)


Maker = Callable[[Target, float], Fault]

_ANYWHERE: Final[Mapping[str, Maker]] = {
    "pod killed": PodKilled,
    "process killed": ProcessKilled,
    "process paused": ProcessPaused,
    "operator killed": OperatorKilled,
}
"""What kubectl is enough for."""
_MADE_HERE: Final[Mapping[str, Maker]] = {"container killed": ContainerKilled}
_EMBEDDED: Final[Mapping[str, Maker]] = {
    "node lost": NodeLost,
    "API server gone": ApiServerGone,
    "API server hangs": ApiServerHangs,
}
"""What takes hold of the machine."""
_BETWEEN_NODES: Final[Mapping[str, Maker]] = {
    "node isolated": Isolated,
    "node deaf": Deaf,
    "two nodes apart": Bridged,
    "controller cut off": ControllerUnreachable,
    "network slow": Slow,
}
"""What needs brokers on several Kubernetes nodes as well."""
PREPARED: Final[Mapping[str, Maker]] = {"disk full": DiskFull, "clock wrong": ClockWrong}
"""What needs a cluster that was made for it: volumes with a size of their own (StorageClass ``limited``), and clocks
that can be set (`Disasters.prepare_clocks`)."""


def known(cluster: KafkaCluster) -> dict[str, Maker]:
    """The faults that can be had with the local Kubernetes that there is, and with this cluster in it."""
    provider = choose()
    found = dict(_ANYWHERE)
    if provider.made_here:
        found |= _MADE_HERE
    if provider.name == "embedded":
        found |= _EMBEDDED
        if len({pod["spec"]["nodeName"] for pod in cluster.pods()}) > 1:
            found |= _BETWEEN_NODES
    return found


def _delete_pod(cluster: KafkaCluster, name: str) -> None:
    cluster.space.run("delete", "pod", name, "--grace-period=0", "--force", "--ignore-not-found", "--wait=false")
