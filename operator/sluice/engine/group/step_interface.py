"""The steps of the ConsumerGroup reconciler: the scan that they get, and their base class."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from sluice.api.base import Condition
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.first_steps import ClusterScan
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import ReportingStep
from sluice.plan.group.lag import Lag, LagVerdict, PartitionEnds
from sluice.plan.group.lost_offsets import OffsetFinding
from sluice.plan.group.members import Membership
from sluice.plan.group.restored_starts import add_restored_topics
from sluice.plan.group.snapshot import OffsetMetadata
from sluice.plan.group.start_positions import KnownTopics, read_started_topics
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.restored_topics import NOT_RESTORED, RestoredTopics


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedGroup:
    """A consumer group's offsets, lag and members, as one reconciliation has read them.

    Attributes:
        group: the object, with the status that it had before the scan.
        id: group id in Kafka.
        committed: committed offsets after start positions were committed, also in topics outside of ``spec.topics``.
        lags: lag in each partition of ``spec.topics`` that exists.
        verdict: whether the lag is within ``spec.lagObjective``; None without an objective.
        membership: state and members, up to a minute old; None if Kafka didn't tell. Ask again before acting on it.
        finding: offsets that have vanished; only for a group that lacked some offset.
        absent: whether the group didn't exist when the scan began, before any start position was committed.
        metadata: the metadata of ``committed``.
        repartition_lags: lag in the repartition topics of Kafka Streams that aren't in ``spec.topics``.
    """

    group: ConsumerGroup
    id: str
    committed: Mapping[TopicPartition, int]
    lags: Mapping[TopicPartition, Lag]
    verdict: LagVerdict | None
    membership: Membership | None
    finding: OffsetFinding | None = None
    absent: bool = False
    metadata: OffsetMetadata = field(default_factory=dict, kw_only=True)
    repartition_lags: Mapping[TopicPartition, Lag] = field(default_factory=dict)

    @property
    def all_lags(self) -> Mapping[TopicPartition, Lag]:
        """The lag to report. Steps that act on offsets or on producers use only ``lags``."""
        return {**self.lags, **self.repartition_lags} if self.repartition_lags else self.lags

    @property
    def key(self) -> Key:
        """Key of the object."""
        return self.group.key


@dataclass(kw_only=True)
class GroupScan(ClusterScan[ConsumerGroup]):
    """The due groups of one cluster: all of them every 15 seconds, and in between those whose objects have changed.

    `GroupScanner.observe` sets the attributes.

    Attributes:
        cluster_id: Kafka's cluster id.
        read_only: whether Sluice must not write to the cluster.
        now: time at which the committed offsets were read.
        topics: the groups' ``spec.topics`` and repartition topics that exist, up to a minute old.
        ends: first and end offsets of their partitions, where the leader answered.
        withheld: numbers of partitions that get no start position, because the cluster is read-only.
        restored: the topics of the cluster's restore or promotion; only read if a group's start depends on them.
    """

    cluster_id: str = field(init=False)
    read_only: bool = field(init=False)
    now: datetime = field(init=False)
    topics: Mapping[str, TopicDescription] = field(init=False)
    ends: Mapping[TopicPartition, PartitionEnds] = field(init=False)
    withheld: Mapping[Key, int] = field(init=False)
    observed: dict[Key, ObservedGroup] = field(init=False)
    restored: RestoredTopics = field(init=False, default=NOT_RESTORED)

    def read_history(self, observed: ObservedGroup) -> KnownTopics:
        """A group's topics as Sluice knew them before this scan."""
        history = read_started_topics(observed.group, self.cluster, self.cluster_id, self.topics)
        return add_restored_topics(history, observed.group, self.topics, observed.committed, self.restored)

    @property
    def groups(self) -> list[ObservedGroup]:
        """The observed state of the groups that are still being reconciled."""
        return [self.observed[group.key] for group in self.resources]


class GroupStep(ReportingStep[ConsumerGroup, GroupScan]):
    """Base class of the steps that each report one feature of ConsumerGroups, such as lag or snapshots."""

    unmeasured: tuple[Reason, str] | None = None
    """If its first condition is a measurement: reason and message for when the group can't be scanned."""
    unguarded: Sequence[str] = ()
    """If its conditions say that Sluice acts for the group: for each of them, what Sluice doesn't do meanwhile."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def list_unknown_conditions(self, group: ConsumerGroup, reason: Reason, why: str) -> list[Condition]:
        """The step's present conditions as ``Unknown``, worded by `unmeasured` or `unguarded`, after a failed scan."""
        present = {condition.type: condition.status for condition in group.status.conditions}
        if self.unmeasured is not None and self.conditions[0].value in present:
            return [make_condition(self.conditions[0], None, self.unmeasured[0], f"{self.unmeasured[1]}: {why}")]
        return [
            make_condition(type_, None, reason, f"{effect} while Sluice can't read the group's state: {why}")
            for type_, effect in zip(self.conditions, self.unguarded, strict=False)
            if present.get(type_.value, "False") != "False"
        ]
