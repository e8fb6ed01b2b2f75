"""Observed state of Kafka: plain values that the clients return and that plans decide on.

Workers and some commands need only a few of these classes, and import them from their own modules to start sooner.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.plan.group_description import SHARE as SHARE
from sluice.plan.group_description import STREAMS as STREAMS
from sluice.plan.group_description import GroupDescription as GroupDescription
from sluice.plan.topic_partition import OffsetAndTime as OffsetAndTime
from sluice.plan.topic_partition import TopicPartition as TopicPartition
from sluice.plan.topic_partition import format_kafka_id as format_kafka_id
from sluice.plan.topic_partition import kafka_uuid as kafka_uuid
from sluice.plan.topic_partition import partitions_by_topic as partitions_by_topic
from sluice.plan.topic_partition import shared_partition as shared_partition


@dataclass(frozen=True, slots=True)
class Broker:
    """A registered broker. A ``fenced`` one serves no clients; brokers before 4.0 don't report that."""

    id: int
    host: str
    port: int
    rack: str | None = None
    fenced: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterDescription:
    """A cluster's identity and brokers. In KRaft ``controller_id`` is only a broker that forwards to the controller.

    ``may_alter``: whether we may alter it, as it takes to make passwords; True where Kafka doesn't tell.
    ``may_alter_configs``: whether Kafka says that we may alter its configuration.
    ``lists_permissions``: whether Kafka has listed our permissions on the cluster.
    """

    cluster_id: str
    controller_id: int | None
    brokers: tuple[Broker, ...]
    may_alter: bool = True
    may_alter_configs: bool = True
    lists_permissions: bool = True

    @property
    def active_brokers(self) -> tuple[Broker, ...]:
        """The brokers that aren't fenced."""
        return tuple(broker for broker in self.brokers if not broker.fenced)


FETCH_TIMEOUT_MS: Final = 2_000
"""Kafka's default of ``controller.quorum.fetch.timeout.ms``: a follower that hears nothing from the leader for longer
starts an election, if not earlier. One that works fetches at least every 0.5 s, also when there is nothing new, and its
times only advance then."""


@dataclass(frozen=True, slots=True)
class QuorumReplica:
    """A controller (voter) or an observer of the metadata log. Times are Unix milliseconds, -1 if unknown."""

    id: int
    directory_id: str
    log_end_offset: int
    last_fetch_ms: int
    last_caught_up_ms: int


@dataclass(frozen=True, slots=True)
class QuorumDescription:
    """The KRaft quorum as its leader sees it."""

    leader_id: int
    leader_epoch: int
    high_watermark: int
    voters: tuple[QuorumReplica, ...]
    observers: tuple[QuorumReplica, ...]

    @property
    def leader(self) -> QuorumReplica | None:
        """The active controller's entry among the voters. Its timestamps show its clock when it answered."""
        return next((voter for voter in self.voters if voter.id == self.leader_id), None)

    @property
    def caught_up(self) -> frozenset[int]:
        """Ids of the leader and of the voters that had its whole log within the fetch timeout, and could lead."""
        leader = self.leader
        if leader is None:
            return frozenset()
        since = leader.last_caught_up_ms - FETCH_TIMEOUT_MS
        return frozenset(voter.id for voter in self.voters if voter.id == leader.id or voter.last_caught_up_ms >= since)

    @property
    def majority(self) -> int:
        """The number of voters needed for a decision."""
        return len(self.voters) // 2 + 1

    def lag(self, replica: QuorumReplica) -> int:
        """Records of the metadata log that ``replica`` is behind the leader."""
        end = self.leader.log_end_offset if self.leader is not None else self.high_watermark
        return max(0, end - replica.log_end_offset)


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionDescription:
    """A partition's placement; ``leader`` is None while there is none."""

    id: int
    leader: int | None
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    offline: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderCandidates:
    """The leader of a partition, and the replicas that could become leader (KIP-966).

    Attributes:
        leader: None while there is none.
        leader_epoch: counts leaders, and times without one.
        replicas: brokers that should have it, in order of preference.
        isr: brokers in sync, also if they are gone.
        eligible: brokers that aren't in sync and have all that was acknowledged.
        last_known: the last leader, if no replica is in sync or eligible.
    """

    topic_id: str
    leader: int | None
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    eligible: tuple[int, ...] = ()
    last_known: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class TopicDescription:
    """A topic and its partitions, in order of their numbers; ``id`` is empty before Kafka 2.8."""

    name: str
    id: str
    partitions: tuple[PartitionDescription, ...]
    internal: bool = False

    @property
    def replication_factor(self) -> int:
        """The highest number of replicas of any partition."""
        return max((len(partition.replicas) for partition in self.partitions), default=0)


@dataclass(frozen=True, slots=True)
class ConfigValue:
    """The value of one setting of a topic or broker; None if Kafka keeps it secret.

    ``overridden``: it is set on the topic or broker itself. ``default``: the value otherwise, if that was requested.
    """

    value: str | None
    overridden: bool
    read_only: bool = False
    default: str | None = None


@dataclass(frozen=True, slots=True)
class SpecBrokers:
    """The number of brokers in a cluster's spec, and the ids of the nodes that the spec no longer has."""

    count: int
    leaving: frozenset[int]


@dataclass(frozen=True, slots=True)
class NewTopic:
    """A topic to be made; Kafka places the replicas, spread over racks."""

    name: str
    partitions: int
    replicas: int
    config: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True)
class Reassignment:
    """A running reassignment of a partition."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]

    @property
    def grows(self) -> bool:
        """Whether the partition gets more replicas than it had."""
        return len(self.adding) > len(self.removing)


class LogDirReplica(NamedTuple):
    """A replica on a broker's disk."""

    broker: int
    topic: str
    partition: int
    size_bytes: int


@dataclass(frozen=True, slots=True)
class LogDir:
    """A broker's log folder. Size and free bytes are those of its volume, None before Kafka 3.3 (KIP-827)."""

    broker: int
    volume_bytes: int | None
    free_bytes: int | None
    replicas: Collection[LogDirReplica]


@dataclass(frozen=True, slots=True)
class GroupMember:
    """A client in a group; ``host`` is its address as the coordinator saw it, ``instance_id`` a static member's id."""

    member_id: str
    client_id: str
    host: str
    instance_id: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ProducerState:
    """An active producer of a partition; ``transaction_start`` is None when no transaction is open.

    ``last_timestamp_ms`` is the time of its last records, which the client chose.
    """

    producer_id: int
    producer_epoch: int
    last_timestamp_ms: int
    coordinator_epoch: int
    transaction_start: int | None
    last_sequence: int = -1


@dataclass(frozen=True, slots=True)
class TransactionListing:
    """A transactional id known to a coordinator, and the state of its last transaction."""

    transactional_id: str
    producer_id: int
    state: str
    coordinator: int
    """Id of the broker that listed it."""


@dataclass(frozen=True, slots=True)
class TransactionDescription:
    """An open transaction, with its start (Unix milliseconds), timeout and partitions.

    While it commits or aborts, only the partitions that lack its marker are listed.
    """

    transactional_id: str
    producer_id: int
    start_ms: int
    timeout_ms: int
    partitions: frozenset[TopicPartition]


class AclBinding(NamedTuple):
    """One ACL, with the names that the User kind uses (``Topic``, ``Literal``, ``Read``, ``Allow``)."""

    resource: str
    name: str
    pattern: str
    principal: str
    host: str
    operation: str
    permission: str


def list_leaderless(topics: Iterable[TopicDescription]) -> list[TopicPartition]:
    """The partitions of these topics that have no leader, in order."""
    return sorted(TopicPartition(t.name, part.id) for t in topics for part in t.partitions if part.leader is None)
