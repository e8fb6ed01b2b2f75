"""The observations from which the next step of an upgrade is decided."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, without_idle_probes
from sluice.plan.cluster.upgrade.client_samples import ClientSample
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults, SoakWindow
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.maintenance_windows import ALWAYS, RestartPermission


@dataclass(frozen=True, kw_only=True)
class ObservedUpgrade:
    """The inputs for deciding the next step of an upgrade.

    Attributes:
        target: see `format_target`.
        retry: the value of the retry annotation.
        accept: the value of the annotation that accepts the failures of clients.
        permission: whether nodes may restart for a new Sluice release alone.
        vetoes: reasons to delay restarts briefly, by node id.
        has_probe: the probe is turned on.
        measured_before: the probe's recent results, if no broker has been upgraded yet.
        leftover: nodes that run but get no updates, such as those of a removed pool.
        returning: the name of a node that is ready after a requested restart, but may still be catching up.
        gaining: ids of the brokers whose lag is falling.
        awaiting_leadership: ids of the brokers that are about to be elected for partitions that they usually lead.
        samples: the samples of nodes and clients, from before the canary's restart or from the running soak.
        settings: the time at which each dynamic setting was last changed.
    """

    target: str
    members: Sequence[UpgradeNode]
    kafka: KafkaState | None
    window: SoakWindow
    from_version: str | None = None
    to_version: str | None = None
    retry: str | None = None
    permission: RestartPermission = ALWAYS
    vetoes: Mapping[int, str] = field(default_factory=dict)
    has_probe: bool = False
    measured_before: Mapping[int, ProbeResults] = field(default_factory=dict)
    leftover: Sequence[UpgradeNode] = ()
    returning: str | None = None
    gaining: Collection[int] = ()
    accept: str | None = None
    awaiting_leadership: Collection[int] = ()
    samples: Sequence[ClientSample] = ()
    settings: Mapping[str, str] = field(default_factory=dict)

    @property
    def all_nodes(self) -> list[UpgradeNode]:
        """The members, and the leftover nodes, which never get the new revision."""
        return [*self.members, *self.leftover]

    @property
    def is_cluster_broken(self) -> bool:
        """Whether nodes don't work or partitions refuse writes, so that a change may be an urgent repair."""
        if self.kafka is None:
            return True
        nodes = [member.node for member in self.members if not member.node.idle]
        if any(not node.is_working or node.is_broken or node.sick_since for node in nodes):
            return True
        partitions = without_idle_probes(self.kafka, (member.node for member in self.all_nodes)).partitions
        return any(len(part.isr) < min(part.min_isr, part.copies) for part in partitions)
