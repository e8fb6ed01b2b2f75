"""The topics that a standby needs, their settings, and the reasons to fill one again.

A standby is only a cache of the archive. So there is one solution for a topic that has stopped being a true copy:
delete it, and copy it again from the newest restore point. This is called a *refill*.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, TopicAtPoint
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.restore import targets
from sluice.plan.restore.inherited_defaults import assume_missing_defaults, inherit_defaults, keep_possible_table
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.needed_input import NeededStarts
from sluice.plan.standby.record import PartitionFill, StandbyRecord, StandbyTopic

TRUNCATED: Final = "the standby has lost records that it had copied"
EXTRA_PARTITIONS: Final = "somebody has added partitions on the standby"
_OUTDATED: Final = {
    "Truncated": TRUNCATED,
    "Replaced": "the primary has lost records in an unclean leader election",
    "Compacted": "the archive may have missed tombstones",
    "Expired": "records expired from the archive before the standby had copied them",
}
"""The reasons for which a worker stops following a partition, by the word in its note."""


class TopicRemoval(NamedTuple):
    """The reason to delete a topic. Unless it ``is_urgent``, the archive must be able to fill it again completely."""

    reason: str
    is_urgent: bool


class FillEnd(NamedTuple):
    """The offset up to which a partition is archived as of a commit."""

    offset: int
    commit: int


ENLARGES_MAP: Final = TopicRemoval("it prevents trimming the offset map, which has grown larger than the topic", False)


def list_wanted_topics(
    topics: Sequence[TopicAtPoint],
    primary_defaults: Mapping[str, str],
    own_defaults: Mapping[str, str],
    compacted: Collection[str],
) -> dict[str, TopicAtPoint]:
    """The ``topics`` of a restore point by name, with the primary's defaults wherever the standby has other ones.

    ``compacted`` has the ids of the topics that the archive writer has ever seen compacted.
    """
    wanted = {}
    for topic in topics:
        config = keep_possible_table(topic.config, primary_defaults, was_compacted=topic.topic_id in compacted)
        config = inherit_defaults(config, assume_missing_defaults(config, primary_defaults), own_defaults)
        wanted[topic.name] = replace(topic, config=config)
    return wanted


def list_standby_settings(topic: StandbyTopic, lifted: Mapping[str, str], replicas: int) -> dict[str, str]:
    """A topic's settings until the promotion.

    Kafka compacts the topic, but applies no retention. Instead, the operator deletes the records that the primary has
    deleted. So the standby can't lose records to a retention that the primary has raised, or while the primary is down.
    """
    restored = topic.as_restored()
    settings = targets.list_final_settings(restored, replicas)
    if restored.had_tiered_storage:
        settings = targets.TIERED | settings
    settings |= targets.list_running_settings(restored, lifted, replicas)
    if topic.is_compacted and not topic.is_journal and not topic.uncompacted_until:
        settings[CLEANUP_POLICY] = "compact,delete"  # without "delete", Kafka rejects requests to delete records
    return settings


def follow_settings(topic: StandbyTopic, wanted: TopicAtPoint) -> StandbyTopic:
    """The topic with the primary's newest settings."""
    changed = replace(topic, config=wanted.config, replicas=wanted.replicas)
    if topic.is_compacted and not changed.is_compacted:
        # The standby learns of this late, and may have compacted records that the primary now keeps.
        return replace(changed, outdated="the primary has stopped compacting it, for example for a hold")
    return changed


def follow_rejections(topic: StandbyTopic, positions: Positions, newest: int) -> StandbyTopic:
    """Suspend compaction while a topic catches up with records that it has rejected.

    A compacted topic rejects records without a key, but the primary may have some from before it was compacted.
    """
    notes = [positions[place].note for place in topic.places if place in positions]
    if topic.is_compacted and any(note.is_refused for note in notes):
        return replace(topic, uncompacted_until=topic.uncompacted_until or newest)
    has_caught_up = topic.uncompacted_until and all(note.commit >= topic.uncompacted_until for note in notes)
    return replace(topic, uncompacted_until=0) if has_caught_up else topic


def find_truncated_topics(
    record: StandbyRecord,
    positions: Positions,
    starts: Mapping[TopicPartition, int],
    firsts: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, int],
) -> set[str]:
    """The topics whose logs, from ``firsts`` to ``ends``, don't reach from ``starts`` to the last copied record."""
    short = {at.topic for at, end in ends.items() if positions[at].bookmarks and end < positions[at].bookmarks[-1]}
    late = {at.topic for at, start in starts.items() if firsts.get(at, 0) > start}
    return short | {name for name in late if not record.topics[name].is_compacted}  # compaction may raise the start


def find_erased_topics(record: StandbyRecord, erased: Sequence[ErasedKey]) -> set[str]:
    """The topics that may contain a key that was erased after their fill had started.

    An entry stops listing its topics once the primary has deleted its offsets, and the standby deletes those too.
    """
    last = {place.topic_id: number for number, key in enumerate(erased) for place in key.ends}
    return {name for name, topic in record.topics.items() if last.get(topic.source_id, -1) >= topic.erasures}


def explain_outdated(topic: StandbyTopic, positions: Positions) -> str:
    """The reason why a topic is no longer a true copy; empty if it is one."""
    words = (positions[place].note.outdated for place in topic.places if place in positions)
    return topic.outdated or next((_OUTDATED.get(word, word) for word in words if word), "")


def decide_removal(
    topic: StandbyTopic,
    wanted: TopicAtPoint | None,
    found: TopicDescription | None,
    newest: ArchiveCommit,
    positions: Positions,
    erased: Collection[str],
) -> TopicRemoval | None:
    """Compare a topic with the ``wanted`` one of the restore point in ``newest``, and the one ``found`` in Kafka."""
    if wanted is None and not _is_still_archived(topic, newest):
        return TopicRemoval("it was deleted on the primary, or is no longer archived", True)
    if wanted is not None and wanted.topic_id != topic.source_id:
        return TopicRemoval("it was deleted and created again on the primary", True)
    if topic.name in erased:
        return TopicRemoval("a key was erased", True)
    if found is None or found.id != topic.target_id:
        return TopicRemoval("it was deleted on the standby", True)
    if any(place not in positions for place in topic.places):
        return TopicRemoval("the workers' committed offsets were deleted or have expired", True)
    if wanted is None:
        return None
    if len(found.partitions) > max(len(wanted.ends), len(topic.fills)):  # a cancelled failover may have added some
        return TopicRemoval(EXTRA_PARTITIONS, False)
    if why := explain_outdated(topic, positions):
        # A refill from a restore point before the gap would only stop at the same gap again.
        stops = [
            max(positions[place].note.followed_commit, fill.commit)
            for place, fill in zip(topic.places, topic.fills, strict=True)
            if positions[place].note.outdated
        ]
        return TopicRemoval(why, False) if newest.number > max(stops, default=0) else None
    for place, start, end in zip(topic.places, wanted.starts, wanted.ends, strict=False):
        # The catalog doesn't know which objects are damaged, so a refill because of damage could repeat for ever.
        missing = None if positions[place].counts.invalid else positions[place].note.missing
        if missing is not None and start < missing[1] <= end:
            return TopicRemoval("the archive now contains records that it was missing", False)
    return None


def _is_still_archived(topic: StandbyTopic, newest: ArchiveCommit) -> bool:
    """For a short time, the archive writer keeps a deleted topic's positions, and reports the topic as stuck."""
    first = PartitionId(topic.source_id, 0)
    return first in newest.positions and first not in newest.stuck


def add_fills(
    record: StandbyRecord,
    topics: Collection[StandbyTopic],
    wanted: Mapping[str, TopicAtPoint],
    newest: ArchiveCommit,
    needed: NeededStarts,
    earlier_ends: Mapping[PartitionId, FillEnd],
) -> StandbyRecord:
    """The record with all ``wanted`` partitions of these ``topics``. Each goes to the worker that has the fewest.

    A fill ends with the commit ``newest``, unless its partition is in ``earlier_ends``.
    """
    loads = Counter(fill.shard for fill in record.fills.values())
    extended = []
    for topic in topics:
        fills, at_point = list(topic.fills), wanted[topic.name]
        for number in range(len(fills), len(at_point.ends)):
            shard = min(range(record.parallelism), key=loads.__getitem__)
            loads[shard] += 1
            place = PartitionId(topic.source_id, number)
            start = needed.get(place, at_point.starts[number])
            # A commit can contain records after its restore point, and the next commit continues after these.
            newest_end = FillEnd(max(at_point.ends[number], newest.find_offset(place)), newest.number)
            end = earlier_ends.get(place, newest_end)
            fills.append(PartitionFill(start, max(start, end.offset), end.commit, shard))
        extended.append(replace(topic, fills=tuple(fills)))
    return record.with_topics(*extended)
