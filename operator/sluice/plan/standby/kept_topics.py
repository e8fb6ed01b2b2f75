"""The topics that have left the archive, and that a standby keeps until the primary confirms that this was intended.

A topic also leaves the archive if an ACL hides it from the primary's operator, so its absence proves nothing. The
standby lists such topics in the agreement, and the primary's operator looks each one up by its name.
"""

from collections.abc import Collection
from dataclasses import replace
from typing import Final

from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.text import name_items

_RETURNED: Final = "it wasn't archived for some time"
ALL_TOPICS_LOST: Final = (
    "the archive no longer includes any of the copied topics, not even Sluice's own, so the primary may have lost its"
    " volumes. The standby keeps all its copies, even if the primary confirms their deletion, and copies no new topics."
    " To use these records, fail over. To follow the primary as it is now, delete the clients' topics on the standby"
)


def has_lost_all_topics(record: StandbyRecord, point: RestorePoint) -> bool:
    """Whether the primary may have started again without its data, which nobody has intended.

    Such a cluster keeps its id, and truthfully confirms that each topic is gone. Only Sluice's own topics tell that
    from a user who deletes topics.
    """
    copies, archived = record.topics.values(), {topic.topic_id for topic in point.topics}
    has_both_kinds = {topic.is_journal for topic in copies} == {True, False}
    return has_both_kinds and archived.isdisjoint(topic.source_id for topic in copies)


def is_still_archived(topic: StandbyTopic, newest: ArchiveCommit) -> bool:
    """For a short time, the archive writer keeps a deleted topic's positions, and reports the topic as stuck."""
    first = PartitionId(topic.source_id, 0)
    return first in newest.positions and first not in newest.stuck


def follow_return(topic: StandbyTopic) -> StandbyTopic:
    """The topic that is in a restore point. If it was away, tombstones or an unclean election may have been missed."""
    return replace(topic, archived_until=0, outdated=topic.outdated or _RETURNED) if topic.archived_until else topic


def list_kept_by(handover: Handover, record: StandbyRecord) -> Handover:
    """The agreement in which this standby lists the topics that it keeps now.

    These include the topics of which the primary has lost records, so that the primary's Erasures report the copies.
    """
    own = {topic.source_id: name for name, topic in record.topics.items() if topic.archived_until or topic.losses}
    listed = {**handover.kept_topics, record.kafka_id: own}
    return replace(handover, kept_topics={id_: of for id_, of in listed.items() if of and id_ in handover.standbys})


def list_kept_topics(handover: Handover) -> dict[str, str]:
    """By id, the names of the topics that any standby keeps."""
    lists = (topics for kafka_id, topics in handover.kept_topics.items() if kafka_id in handover.standbys)
    return {topic_id: name for topics in lists for topic_id, name in topics.items()}


def describe_kept_topics(names: Collection[str]) -> str:
    """The reason against a switchover."""
    return (
        f"the archive no longer includes {name_items('topic', sorted(names))}, and the primary's operator hasn't"
        " confirmed a deletion or a change of the Archive. The standby keeps its copy, which receives no new records,"
        " and which neither retention nor atMost limits. If this continues, check that Sluice's ACLs on the primary"
        " include the topic, that the AllTopicsArchived condition of the primary's Archive is true, and that the"
        " primary's operator is running and has release 0.6.0 or later. If you no longer need such a topic,"
        " delete it on the standby"
    )


def describe_copies_beyond_at_most(names: Collection[str]) -> str:
    """The message on the primary about kept topics that have an ``atMost``."""
    return (
        f"a standby keeps a copy of {name_items('topic', sorted(names))} that no longer follows the archive, so records"
        " remain there for longer than the atMost of the retention class. Run kubectl sluice standby show for the"
        " standby"
    )
