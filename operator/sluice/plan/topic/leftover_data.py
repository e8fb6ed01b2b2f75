"""Records that a topic's retention doesn't reach: in stray folders, on unused volumes, and on brokers that are down."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.cluster_status import MessagingClusterStatus
from sluice.api.reasons import Reason
from sluice.api.retention import AppliedRetention
from sluice.api.storage_status import BrokerStrayFolders, BrokerVolumeState
from sluice.plan.replicas.broker_volumes import name_unused_volume
from sluice.plan.replicas.stray_folders import StrayFolder
from sluice.plan.text import join_some, name_items
from sluice.plan.topic.retention_check_findings import RetentionVerdict

_LONGEST_RESTART: Final = timedelta(minutes=15)
"""A shorter absence of a broker isn't reported, because every rolling restart would otherwise cause warnings."""


@dataclass(frozen=True)
class LeftoverData:
    """The places in a cluster where records outlive their retention.

    Attributes:
        folders: the stray folders that the status lists, each with its broker.
        unchecked: a clause for each kind of place that may contain records of any topic, with the solution.
    """

    folders: tuple[tuple[int, StrayFolder], ...] = ()
    unchecked: tuple[str, ...] = ()


def find_leftover_data(status: MessagingClusterStatus, now: datetime) -> LeftoverData:
    """The leftover data that a cluster's status reports."""
    folders = tuple(
        (
            entry.broker,
            StrayFolder(name=folder.name, topic=folder.topic, partition=folder.partition, topic_id="", size_bytes=0),
        )
        for entry in status.stray_folders
        for folder in entry.largest
    )
    return LeftoverData(folders, tuple(_describe_unchecked(status, now)))


def assess_leftover_data(topic: str, retention: AppliedRetention, data: LeftoverData) -> RetentionVerdict | None:
    """The ``CeilingKept`` condition of a topic with ``atMost``, if leftover data may contain its records."""
    opening = f"atMost: {retention.at_most} of retention class {retention.class_} isn't guaranteed, because"
    if brokers := sorted({broker for broker, folder in data.folders if folder.may_be_of(topic)}):
        message = (
            f"{opening} {name_items('broker', [str(broker) for broker in brokers], 'have')} stray folders of the topic "
            "(leftover replica data), from which Kafka deletes no records. status.strayFolders of the "
            "MessagingCluster lists the folders. To delete them, run kubectl sluice node delete-stray"
        )
        return RetentionVerdict(ConditionType.CEILING_KEPT, False, Reason.STRAY_FOLDERS, message)
    if not data.unchecked:
        return None
    message = f"{opening} older records may remain where Sluice can't check for them: {'; '.join(data.unchecked)}"
    return RetentionVerdict(ConditionType.CEILING_KEPT, None, Reason.UNCHECKED_DISKS, message)


def _describe_unchecked(status: MessagingClusterStatus, now: datetime) -> Iterator[str]:
    """Phrases for the places where a topic's data may remain without Sluice being able to check."""
    if status.brokers is None:
        # The rest of the status is from the last time that Sluice could look.
        yield "on any broker, because Sluice isn't checking the disks (see the MessagingCluster's Ready condition)"
    if unused := [name_unused_volume(one) for one in status.volumes if one.state is not BrokerVolumeState.IN_USE]:
        yield f"on volumes that no broker uses any longer, until you delete {join_some(unused)}"
    down = [
        str(node.id)
        for node in status.nodes
        if node.away_since is not None and now - datetime.fromisoformat(node.away_since) >= _LONGEST_RESTART
    ]
    if down:
        yield f"on {name_items('broker', down)}, because a broker that is down deletes nothing"
    if unlisted := [str(entry.broker) for entry in status.stray_folders if not _lists_all_topics(entry)]:
        yield f"in stray folders on {name_items('broker', unlisted)} (see status.strayFolders of the MessagingCluster)"


def _lists_all_topics(entry: BrokerStrayFolders) -> bool:
    return entry.topics == len({folder.topic for folder in entry.largest})
