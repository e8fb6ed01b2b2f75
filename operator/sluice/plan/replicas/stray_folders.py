"""Stray folders: which of them may be deleted, and what is reported about the others.

A broker that starts renames the folder of each replica that it no longer has, because the replica was moved away or its
topic was deleted meanwhile. Kafka never uses or deletes such a folder, and retention doesn't reach it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cached_property
from typing import Final

from sluice.api.failover import UncleanElection
from sluice.api.storage_status import BrokerStrayFolders
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.text import describe_bytes, format_bytes, format_count, name_items

_LONGEST_NAME: Final = 255


@dataclass(frozen=True, slots=True)
class StrayFolder:
    """A stray folder on a broker's disk. ``topic_id`` is empty if the folder has none."""

    name: str
    topic: str
    partition: int
    topic_id: str
    size_bytes: int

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
    HELD = "are kept until their RetentionHold ends"
    NOT_IN_SYNC = "are kept until all replicas of their partitions are in sync"
    UNCLEAN_ELECTION = (
        "may contain records that were lost in an unclean election, and are kept until you remove their partitions "
        "from spec.failover.uncleanElection"
    )
    UNKNOWN = "are kept until Kafka reports the state of their partitions"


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
        absent: names that the controller confirms no topic has. A broker that lags leaves out topics that exist.
        complete: ``described`` has all topics of the cluster.
    """

    described: Mapping[str, TopicDescription]
    absent: Collection[str] = frozenset()
    complete: bool = False

    @cached_property
    def by_id(self) -> Mapping[str, TopicDescription]:
        """The described topics, by id."""
        return {topic.id: topic for topic in self.described.values() if topic.id}


def judge_stray_folder(
    folder: StrayFolder, topics: StrayTopics, held: HeldNames, elections: Iterable[UncleanElection] = ()
) -> StrayVerdict:
    """Decide whether a stray folder is deleted. ``elections``: the unclean elections that the spec allows."""
    if held.cover(folder):
        return StrayVerdict.HELD
    topic = topics.by_id.get(folder.topic_id) if folder.topic_id else topics.described.get(folder.topic)
    if topic is None:
        return StrayVerdict.DELETE if _is_topic_deleted(folder, topics) else StrayVerdict.UNKNOWN
    if any((allowed.topic, allowed.partition) == (topic.name, folder.partition) for allowed in elections):
        return StrayVerdict.UNCLEAN_ELECTION
    partition = next((part for part in topic.partitions if part.id == folder.partition), None)
    if partition is None:
        return StrayVerdict.UNKNOWN
    in_sync = partition.leader is not None and not partition.offline and set(partition.replicas) <= set(partition.isr)
    return StrayVerdict.DELETE if in_sync else StrayVerdict.NOT_IN_SYNC


def _is_topic_deleted(folder: StrayFolder, topics: StrayTopics) -> bool:
    """Whether the topic of a folder is deleted, given that no described topic has its id."""
    if folder.is_shortened:
        namesakes = [topic for name, topic in topics.described.items() if folder.may_be_of(name)]
        return topics.complete and all(folder.topic_id and topic.id for topic in namesakes)
    successor = topics.described.get(folder.topic)
    return folder.topic in topics.absent if successor is None else bool(successor.id)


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
    return BrokerStrayFolders(broker=broker, folders=len(left), size=format_bytes(size), message=message)


def report_unseen_folders(broker: int, why: str, before: BrokerStrayFolders | None) -> BrokerStrayFolders:
    """The status entry of a broker that can't be asked. It keeps the numbers of the last answer."""
    return BrokerStrayFolders(
        broker=broker,
        folders=before.folders if before else None,
        size=before.size if before else None,
        message=f"Sluice can't see or delete stray folders on the disk of broker {broker}: {why}",
    )


def list_stray_warnings(entries: Iterable[BrokerStrayFolders], short_of_room: Collection[int]) -> list[str]:
    """Warnings for the Ready message: on stray folders, and on unseen ones only where a broker may lack their room.

    Nodes can run the image of an earlier release for months, and most of them have no stray folders.
    """
    relevant = [entry for entry in entries if entry.folders or entry.broker in short_of_room]
    warnings = [entry.message for entry in relevant[:2]]
    if others := [str(entry.broker) for entry in relevant[2:]]:
        warnings.append(f"see status.strayFolders for {name_items('broker', others)}")
    return warnings
