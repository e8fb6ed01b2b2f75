"""The state that a standby keeps in its own Kafka cluster: its topics, and the promotion that was approved."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from typing import NamedTuple

from sluice.api.replay_approval import ReplayApproval
from sluice.api.restore import ApplicationStep
from sluice.api.topic import CLEANUP_POLICY
from sluice.manifests.names import content_hash
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.standby.handover import OffsetsByTopic, PromotionRequest
from sluice.plan.standby.offset_map import MappedPartition


class PartitionFill(NamedTuple):
    """The offsets ``[start, end)`` that worker ``shard`` copies as of ``commit``, before it follows later commits."""

    start: int
    end: int
    commit: int
    shard: int


class KeyRemoval(StrEnum):
    """The stages of a topic that may contain an erased key. `sluice.plan.standby.key_removal` explains them."""

    SEARCHING = "Searching"
    ROLLING = "Rolling"
    COMPACTING = "Compacting"
    REFILLING = "Refilling"


@dataclass(frozen=True, kw_only=True)
class KeyFingerprint:
    """An erased key, in a form by which Sluice recognizes a repetition of its Erasure.

    Attributes:
        erasures: the key is among this many of the archive's erased keys, counted from the first.
        plan_hash: the hash of the Erasure's plan.
        noticed: when the standby learned of the Erasure.
        value: the HMAC of the key's digest under ``salt``, computed with the secret that ``secret_id`` identifies.
    """

    erasures: int
    plan_hash: str
    noticed: str
    salt: str
    secret_id: str
    value: str


class SavedOffset(NamedTuple):
    """A group's committed offset on the primary, with the metadata of Kafka Streams."""

    offset: int
    metadata: str


@dataclass(frozen=True)
class PrimaryLoss:
    """The state of a partition before the primary lost records of it. None stands for a value that is unknown.

    Attributes:
        first: the first offset that the primary has lost.
        commit: the last archive commit whose records the copy gets.
        complete_ms: the time of the last restore point up to that commit.
        start: the first offset that the groups could need before the loss.
        groups: the groups' offsets before the loss.
    """

    first: int | None
    commit: int
    complete_ms: int | None = None
    start: int = 0
    groups: Mapping[str, SavedOffset] | None = None


@dataclass(frozen=True)
class VanishedGroup:
    """A group's ``offsets`` by topic id and partition, from the last restore point before all groups disappeared."""

    time_ms: int
    expires_ms: int
    offsets: Mapping[str, Mapping[int, SavedOffset]]


@dataclass(frozen=True, kw_only=True)
class StandbyTopic:
    """A topic of the standby, which is a copy of the primary's topic with the id ``source_id``.

    Attributes:
        config: the settings that it gets at the promotion.
        erasures: the number of the archive's erased keys that it is known not to contain, counted from the first.
        outdated: the reason why it has to be filled again, if only the operator has noticed that reason.
        has_other_records: a client of the standby has written to it.
        uncompacted_until: the archive commit up to which it has to accept records without a key, or 0.
        ends_at_point: it contains an application's state, so it is copied only up to the newest restore point.
        archived_until: if it has left the archive, the last commit that follows it; otherwise 0.
        key_removal: set while it may contain an erased key.
        erased_keys: the fingerprints of those keys.
        residency: the regions that the primary last allowed, for when the topic has left the archive.
        losses: by number, the partitions in which the primary has lost records. Such a topic isn't filled again.
    """

    name: str
    source_id: str
    target_id: str
    replicas: int
    config: Mapping[str, str]
    erasures: int
    is_journal: bool
    fills: tuple[PartitionFill, ...] = ()
    outdated: str = ""
    has_other_records: bool = False
    uncompacted_until: int = 0
    ends_at_point: bool = False
    archived_until: int = 0
    key_removal: KeyRemoval | None = None
    residency: tuple[str, ...] = ()
    erased_keys: tuple[KeyFingerprint, ...] = ()
    losses: Mapping[int, PrimaryLoss] = field(default_factory=dict)

    @property
    def places(self) -> list[TopicPartition]:
        """Its partitions."""
        return [TopicPartition(self.name, number) for number in range(len(self.fills))]

    @property
    def is_compacted(self) -> bool:
        """Whether Kafka compacts it."""
        return "compact" in self.config.get(CLEANUP_POLICY, "")

    def find_applied_commit(self, note: RestoreNote) -> int:
        """The archive commit through which the partition with this note has all the records that it needs."""
        return note.followed_commit if self.ends_at_point else note.commit

    def as_restored(self) -> RestoredTopic:
        """The topic for the steps that a standby shares with a restore."""
        starts, ends = [fill.start for fill in self.fills], [fill.end for fill in self.fills]
        return RestoredTopic(
            name=self.name,
            source_id=self.source_id,
            replicas=self.replicas,
            config=self.config,
            starts=starts,
            ends=ends,
            is_journal=self.is_journal,
        )


@dataclass(frozen=True, kw_only=True)
class ApprovedPromotion:
    """A promotion that is in the audit log. ``commit`` was the archive's newest, which a failover has to reach.

    ``last_commit`` is the commit at which a failover ends. It is 0 until the workers have reached ``commit``.
    ``tail_commit`` is the commit of its restore point, if it appends that point's tail.
    If it ``is_opening``, it has no entry in the agreement, so ``opened_commit`` is its point of no return.
    If it ``skips_tail``, it no longer waits for that tail, because the workers have made no progress.
    """

    request: PromotionRequest
    approval: ReplayApproval | None
    commit: int
    last_commit: int = 0
    tail_commit: int = 0
    is_opening: bool = False
    opened_commit: int = 0
    skips_tail: bool = False


@dataclass(frozen=True, kw_only=True)
class ForcedEnd:
    """The findings of a standby that opens with the records that it has. Storing them is its point of no return.

    Attributes:
        copied: as in a `Handover`, and so are ``incomplete``, ``copied_commit`` and ``state_topics``.
        commit: the archive commit with the restore point that all following partitions have reached; 0 if unknown.
        newest_commit: the archive commit with the primary's last restore point; 0 if the archive couldn't be read.
        complete_until: as in the status, and so are ``groups_time``, ``groups`` and ``applications``.
        is_failover: it is meant to replace the primary. Otherwise, it becomes an independent copy.
        successor: the Kafka cluster that had already replaced the primary, if the standby was meant to.
    """

    incomplete: tuple[str, ...]
    warnings: tuple[str, ...]
    copied: OffsetsByTopic
    copied_commit: int
    state_topics: tuple[str, ...]
    commit: int = 0
    newest_commit: int = 0
    complete_until: str | None = None
    groups_time: str | None = None
    groups: int | None = None
    applications: list[ApplicationStep] | None = None
    is_failover: bool = False
    successor: str = ""


@dataclass(frozen=True)
class RequestExtension:
    """The entries of ``allowMissing``, or the ``openNow``, that a user added to the failover with ``plan_hash``."""

    plan_hash: str
    user: str
    allow_missing: tuple[str, ...]
    opens_now: bool


class TakeoverAttempt(NamedTuple):
    """The time and the random token with which the standby writes itself into the agreement's entry ``number``."""

    number: int
    time_ms: int
    token: str


@dataclass(frozen=True, kw_only=True)
class StandbyRecord:
    """A standby that has started. The workers' progress isn't in here, but in their committed positions.

    Attributes:
        archive: the name of the Archive object, for when ``restoreFrom`` has been removed.
        cancellations: increases when a request is cancelled, withdrawn or changed, which invalidates its approvals.
        requested: a hash of the promotion that the spec last requested, approved or not. Empty without a request.
        extensions: the additions to that request since it was made, oldest first, which a break-glass covers.
        allow_missing: the spec's entries, for when ``restoreFrom`` has been removed.
        primary_approvals: the number of approvals that the primary last required, for when the bucket is lost.
        has_late_erasure: a key was erased while it took over, so it has to remove that key before it opens.
        random_id: the id that it got at its start. Empty if release 0.4.0 has started it, or has written the record.
        takeover: its last attempt to become the primary. A cancellation keeps it, since the write may yet arrive.
        vanished_groups: the groups that it keeps although the primary no longer has them.
        forced_end: set once it opens with the records that it has, whatever the spec requests afterwards.
    """

    archive: str
    archive_id: str
    timeline: int
    primary_kafka_id: str
    kafka_id: str
    parallelism: int
    start_time: str
    approval: ReplayApproval | None
    map_topic_id: str = ""
    topics: Mapping[str, StandbyTopic] = field(default_factory=dict)
    promotion: ApprovedPromotion | None = None
    cancellations: int = 0
    requested: str = ""
    has_late_erasure: bool = False
    random_id: str = ""
    allow_missing: tuple[str, ...] = ()
    primary_approvals: int = 0
    takeover: TakeoverAttempt | None = None
    extensions: tuple[RequestExtension, ...] = ()
    vanished_groups: Mapping[str, VanishedGroup] = field(default_factory=dict)
    forced_end: ForcedEnd | None = None

    @property
    def id(self) -> str:
        """The id by which a promotion refers to this standby."""
        return self.random_id or self.start_hash

    @property
    def start_hash(self) -> str:
        """The hash that the approvals of its start refer to."""
        return hash_standby_start(self.archive_id, self.timeline, self.kafka_id)

    @property
    def last_commit(self) -> int:
        """The archive commit after which a failover copies nothing; 0 while the standby follows all commits."""
        return self.promotion.last_commit if self.promotion else 0

    @property
    def tail_commit(self) -> int:
        """The archive commit whose restore point's tail a failover appends, or 0."""
        return self.promotion.tail_commit if self.promotion else 0

    @property
    def skips_tail(self) -> bool:
        """Whether a failover has given up its tail."""
        return self.promotion is not None and self.promotion.skips_tail

    @property
    def opened_commit(self) -> int:
        """The archive commit with the restore point of an opening that can no longer be cancelled, or 0."""
        return self.promotion.opened_commit if self.promotion else 0

    @cached_property
    def fills(self) -> dict[TopicPartition, PartitionFill]:
        """The fill of each partition."""
        topics = self.topics.values()
        return {place: fill for topic in topics for place, fill in zip(topic.places, topic.fills, strict=True)}

    @cached_property
    def losses(self) -> dict[TopicPartition, PrimaryLoss]:
        """The partitions in which the primary has lost records."""
        topics = self.topics.items()
        return {TopicPartition(name, number): loss for name, topic in topics for number, loss in topic.losses.items()}

    @cached_property
    def mapped(self) -> dict[TopicPartition, MappedPartition]:
        """Each partition as the offset map refers to it."""
        return {
            place: MappedPartition(self.topics[place.topic].target_id, place.partition, fill.commit, fill.shard)
            for place, fill in self.fills.items()
        }

    @cached_property
    def plan(self) -> RestorePlan:
        """The topics, for the steps that a standby shares with a restore. It has no restore point and no groups."""
        topics = [topic.as_restored() for _, topic in sorted(self.topics.items())]
        return RestorePlan(
            archive_id=self.archive_id,
            kafka_id=self.kafka_id,
            commit=0,
            newest_commit=0,
            point_ms=0,
            parallelism=self.parallelism,
            topics=topics,
            groups={},
            acls=(),
            missing=0,
            warnings=(),
        )

    def identify(self, place: TopicPartition) -> PartitionId:
        """The id of one of its partitions in the archive."""
        return PartitionId(self.topics[place.topic].source_id, place.partition)

    def index_by_source(self, offsets: Mapping[TopicPartition, int]) -> OffsetsByTopic:
        """Offsets of its partitions by the primary's topic ids, as the agreement stores them."""
        return {
            topic.source_id: {place.partition: offsets[place] for place in topic.places if place in offsets}
            for topic in self.topics.values()
        }

    def list_state_topics(self) -> list[str]:
        """The names of the topics that contain an application's state."""
        return sorted(name for name, topic in self.topics.items() if topic.ends_at_point)

    def with_topics(self, *topics: StandbyTopic) -> StandbyRecord:
        """The record with these topics added or replaced."""
        return replace(self, topics={**self.topics, **{topic.name: topic for topic in topics}})

    def without_topics(self, names: Collection[str]) -> StandbyRecord:
        """The record without these topics."""
        return replace(self, topics={name: topic for name, topic in self.topics.items() if name not in names})


def hash_standby_start(archive_id: str, timeline: int, kafka_id: str) -> str:
    """The plan hash of a new standby. It makes a poor id, because a copy of the bucket results in the same hash."""
    return content_hash([archive_id, timeline, kafka_id])
