"""Stray folders: which of them may be deleted, and what is reported about the others.

A broker that starts renames the folder of each replica that it no longer has, because the replica was moved away or its
topic was deleted meanwhile. Kafka never uses or deletes such a folder, and retention doesn't reach it.

A folder can be the last copy of its records. After the controllers go back to a backup, a moved partition starts again
with an empty log, which is in sync and uses the same offsets and leader epochs again, and a younger topic is absent.
So only content shows that a partition continues a folder's log, and only a record of it that a topic was deleted.
`sluice.plan.replicas.expired_stray_folders` has the rule for records that nobody wants to keep.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cached_property
from typing import Final

from sluice.api.storage_status import BrokerStrayFolders
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replicas.listed_stray_folders import list_largest_folders
from sluice.plan.text import describe_bytes, format_bytes, format_count, name_items

_LONGEST_NAME: Final = 255


@dataclass(frozen=True, slots=True)
class StrayBatch:
    """The last record batch in a stray folder.

    Attributes:
        header: its offsets, leader epoch, timestamps and producer, and the checksum of its records, as in the log.
    """

    last_offset: int
    size_bytes: int
    header: bytes


@dataclass(frozen=True, slots=True)
class StrayEvidence:
    """The facts that a supervisor reads from its disk about a stray folder.

    Attributes:
        last_batch: None if the folder is empty or damaged.
        topic_deleted: the broker's copy of the metadata log records the deletion of the folder's topic id.
        max_timestamp_ms: the greatest timestamp of all segments. None if the supervisor can't tell.
    """

    last_batch: StrayBatch | None
    topic_deleted: bool
    max_timestamp_ms: int | None = None


_NO_EVIDENCE: Final = StrayEvidence(None, topic_deleted=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class StrayFolder:
    """A stray folder on a broker's disk.

    Attributes:
        topic_id: empty if the folder has none.
    """

    name: str
    topic: str
    partition: int
    topic_id: str
    size_bytes: int
    evidence: StrayEvidence = _NO_EVIDENCE

    @property
    def is_shortened(self) -> bool:
        """Whether ``topic`` may be only the beginning of the topic's name: Kafka cuts it to fit a file name."""
        return len(self.name) >= _LONGEST_NAME

    def may_be_of(self, topic: str) -> bool:
        """Whether the folder's name fits a topic's."""
        return topic.startswith(self.topic) if self.is_shortened else topic == self.topic


class StrayVerdict(Enum):
    """The decision on a stray folder. Its value ends a sentence that begins with "the folders of topic a"."""

    DELETE = "are being deleted"
    NOT_CONTINUED = (
        "may be the only copy of some records, and are kept because their live partitions don't contain their last "
        "records"
    )
    NO_PARTITION = (
        "may be the only copy of their records, and are kept because their partitions don't exist and Kafka has no "
        "record that the topic was deleted"
    )
    UNREADABLE = (
        "are kept because their last segment is damaged, or the broker's image doesn't report it, so Sluice can't "
        "compare them with their partitions"
    )
    HELD = "are kept until their RetentionHold ends"
    NOT_IN_SYNC = "are kept until all replicas of their partitions are in sync"
    COMPARING = "are being compared with their live partitions"
    UNKNOWN = "are kept until Kafka reports the state of their partitions"


WITHOUT_EVIDENCE: Final = frozenset({StrayVerdict.NOT_CONTINUED, StrayVerdict.NO_PARTITION, StrayVerdict.UNREADABLE})
"""The verdicts that waiting doesn't change."""


@dataclass(frozen=True)
class HeldNames:
    """Names and ids of the topics that holds keep."""

    names: Collection[str] = frozenset()
    ids: Collection[str] = frozenset()

    def cover(self, folder: StrayFolder) -> bool:
        """Whether a hold keeps a folder. The name is enough: the folder may be all that is left of a held topic."""
        if folder.topic in self.names or folder.topic_id in self.ids:
            return True
        return folder.is_shortened and any(folder.may_be_of(name) for name in self.names)


@dataclass(frozen=True)
class StrayTopics:
    """Kafka's answers about the topics of stray folders.

    Attributes:
        described: the topics that a broker has described, by name.
        unanswered: the names for which the broker returned an error.
    """

    described: Mapping[str, TopicDescription]
    unanswered: Collection[str] = frozenset()

    @cached_property
    def _by_id(self) -> Mapping[str, TopicDescription]:
        return {topic.id: topic for topic in self.described.values() if topic.id}

    def find_topic(self, folder: StrayFolder) -> TopicDescription | None:
        """The live topic of a folder. A folder without an id is taken for the topic of its name."""
        return self._by_id.get(folder.topic_id) if folder.topic_id else self.described.get(folder.topic)


def judge_stray_folder(folder: StrayFolder, topics: StrayTopics, held: HeldNames) -> StrayVerdict:
    """Decide whether a stray folder is deleted. After `StrayVerdict.COMPARING`, `judge_live_batch` decides."""
    if held.cover(folder):
        return StrayVerdict.HELD
    if folder.size_bytes == 0:
        return StrayVerdict.DELETE
    topic = topics.find_topic(folder)
    if topic is None:
        if any(folder.may_be_of(name) for name in topics.unanswered):
            return StrayVerdict.UNKNOWN
        return StrayVerdict.DELETE if folder.evidence.topic_deleted else StrayVerdict.NO_PARTITION
    partition = next((part for part in topic.partitions if part.id == folder.partition), None)
    if partition is None:
        return StrayVerdict.NO_PARTITION
    if folder.evidence.last_batch is None:
        return StrayVerdict.UNREADABLE
    in_sync = partition.leader is not None and not partition.offline and set(partition.replicas) <= set(partition.isr)
    return StrayVerdict.COMPARING if in_sync else StrayVerdict.NOT_IN_SYNC


def judge_live_batch(last: StrayBatch, live: bytes) -> StrayVerdict:
    """Decide on a folder by ``live``, the bytes that its partition's leader returns for its last offset.

    Replicas copy a log in order, so a log that has the folder's last batch has also had all batches before it. A batch
    that retention or compaction has removed proves nothing, because they also remove batches from a log that started
    again.
    """
    return StrayVerdict.DELETE if live.startswith(last.header) else StrayVerdict.NOT_CONTINUED


def describe_deletion(broker: int, deleted: Collection[StrayFolder]) -> str:
    """The message of the Event about deleted stray folders."""
    topics = name_items("topic", sorted({folder.topic for folder in deleted}))
    size = describe_bytes(sum(folder.size_bytes for folder in deleted))
    return (
        f"Sluice deleted {format_count(len(deleted), 'stray folder')} of {topics} on broker {broker}, which freed "
        f"{size}. Stray folders contain leftover data of replicas that were moved or deleted"
    )


def report_stray_folders(
    broker: int, left: Mapping[StrayFolder, StrayVerdict], failure: str = ""
) -> BrokerStrayFolders:
    """The status entry of a broker with stray folders. ``failure``: why those that may be deleted still exist."""
    size = sum(folder.size_bytes for folder in left)
    topics: dict[StrayVerdict, set[str]] = defaultdict(set)
    for folder, verdict in left.items():
        topics[verdict].add(folder.topic)
    reasons = [
        f"the folders of {name_items('topic', sorted(topics[verdict]))} "
        + (f"can't be deleted ({failure})" if failure and verdict is StrayVerdict.DELETE else verdict.value)
        for verdict in StrayVerdict
        if verdict in topics
    ]
    folders = format_count(len(left), "stray folder")
    message = (
        f"broker {broker} has {describe_bytes(size)} in {folders} (leftover replica data that Kafka no longer uses): "
        f"{'; '.join(reasons)}"
    )
    if not WITHOUT_EVIDENCE.isdisjoint(topics):
        message += (
            ". Rescue the records that you need (see the runbook SluiceStrayFoldersKept), and then delete the folders "
            "with kubectl sluice node delete-stray"
        )
    return BrokerStrayFolders(
        broker=broker,
        folders=len(left),
        size=format_bytes(size),
        topics=len({folder.topic for folder in left}),
        largest=list_largest_folders(left),
        message=message,
    )


def report_unseen_folders(broker: int, why: str, before: BrokerStrayFolders | None) -> BrokerStrayFolders:
    """The status entry of a broker that can't be asked. It keeps the numbers of the last answer."""
    return BrokerStrayFolders(
        broker=broker,
        folders=before.folders if before else None,
        size=before.size if before else None,
        largest=before.largest if before else [],
        message=f"Sluice can't see or delete stray folders on the disk of broker {broker}: {why}",
    )


def list_stray_warnings(entries: Iterable[BrokerStrayFolders], short_of_room: Collection[int]) -> list[str]:
    """Warnings for the Ready message: on stray folders, and on unseen ones only where a broker may lack their room.

    Nodes can run an image without a supervisor, and most of them have no stray folders.
    """
    relevant = [entry for entry in entries if entry.folders or entry.broker in short_of_room]
    warnings = [entry.message for entry in relevant[:2]]
    if others := [str(entry.broker) for entry in relevant[2:]]:
        warnings.append(f"see status.strayFolders for {name_items('broker', others)}")
    return warnings
