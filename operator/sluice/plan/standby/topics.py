"""The topics that a standby needs, their settings, and the reasons to fill one again.

There is one solution for a topic that has stopped being a true copy: delete it, and copy it again from the newest
restore point. This is called a *refill*. The standby may have the last good copy of a record, so it deletes a topic
only if the archive has been read and can replace it, or if the primary has confirmed that nobody needs it.
The archive can't replace a copy with records that the primary has lost, so only a person or an Erasure removes that.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.replay.position.restore_stall_reason import TARGET_TRUNCATED
from sluice.plan.restore import targets
from sluice.plan.restore.inherited_defaults import assume_missing_defaults, inherit_defaults, keep_possible_table
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.lost_records import PRIMARY_LOSS
from sluice.plan.standby.needed_input import NeededStarts
from sluice.plan.standby.record import KeyRemoval, PartitionFill, StandbyRecord, StandbyTopic

TRUNCATED: Final = "the standby has lost records that it had copied"
EXTRA_PARTITIONS: Final = "somebody has added partitions on the standby"
RECREATED: Final = "it was deleted and created again on the primary"
POSITIONS_LOST: Final = "the workers' committed offsets were deleted or have expired"
_OUTDATED: Final = {
    TARGET_TRUNCATED: TRUNCATED,
    "Replaced": PRIMARY_LOSS,
    "Compacted": "the archive may have missed tombstones",
    "Expired": "records expired from the archive before the standby had copied them",
}
"""The reasons for which a worker stops following a partition, by the word in its note."""


class TopicRemoval(NamedTuple):
    """The reason to delete a topic.

    Attributes:
        is_urgent: not even a failover can use the copy as it is.
        needs_replacement: the archive has to be verified first, because the records are still wanted.
    """

    reason: str
    is_urgent: bool
    needs_replacement: bool = True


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


def explain_outdated(topic: StandbyTopic, positions: Positions) -> str:
    """The reason why a topic is no longer a true copy; empty if it is one."""
    words = (positions[place].note.outdated for place in topic.places if place in positions)
    reasons = [_OUTDATED.get(word, word) for word in words if word]
    # The primary's loss has messages of its own, which must not hide another reason.
    return topic.outdated or min(reasons, key=PRIMARY_LOSS.__eq__, default="")


def is_kept_for_loss(topic: StandbyTopic, found: TopicDescription | None) -> bool:
    """Whether the standby still has its copy of a topic of which the primary has lost records."""
    return bool(topic.losses) and found is not None and found.id == topic.target_id and is_restorable(topic.name)


def decide_removal(
    topic: StandbyTopic,
    wanted: TopicAtPoint | None,
    found: TopicDescription | None,
    newest: ArchiveCommit,
    positions: Positions,
    removed: Collection[str],
    given_up: Collection[str],
) -> TopicRemoval | None:
    """The reason to delete the standby's copy of a topic, or None to keep it.

    ``removed`` are the ids of the topics that the primary has confirmed to be gone or no longer archived. ``given_up``
    are the names of those that a failover opens as they are, even with an erased key.

    ``wanted`` is the topic in the restore point of the commit ``newest``, and ``found`` is the topic in the standby's
    Kafka. Each is None if the topic isn't there. The second field of a `TopicRemoval` says whether it is urgent, which
    means that not even a failover could use the copy.
    """
    must_erase = topic.key_removal is KeyRemoval.REFILLING and topic.name not in given_up
    # Somebody who deletes the damaged topic on the primary, or creates it again, may count on this copy.
    if is_kept_for_loss(topic, found) and not must_erase:
        return None
    if topic.archived_until and topic.source_id in removed:
        return TopicRemoval("it was deleted on the primary, or is no longer archived", True, needs_replacement=False)
    if not is_restorable(topic.name):  # an earlier release has copied it
        return TopicRemoval("it is an internal topic of the primary's brokers", True, needs_replacement=False)
    if wanted is not None and wanted.topic_id != topic.source_id:
        return TopicRemoval(RECREATED, True, needs_replacement=False)
    if found is None or found.id != topic.target_id:
        return TopicRemoval("it was deleted on the standby", True, needs_replacement=False)
    if topic.name in given_up:
        return None
    if must_erase:
        return TopicRemoval("a key was erased", True)
    if wanted is None:
        return None
    return _decide_refill(topic, wanted, found, newest, positions)


def _decide_refill(
    topic: StandbyTopic, wanted: TopicAtPoint, found: TopicDescription, newest: ArchiveCommit, positions: Positions
) -> TopicRemoval | None:
    """The removal of a topic that the restore point ``wanted`` can replace by a better copy; otherwise None."""
    if not has_positions(topic, positions):
        return TopicRemoval(POSITIONS_LOST, True)
    if len(found.partitions) > max(len(wanted.ends), len(topic.fills)):  # a cancelled failover may have added some
        return TopicRemoval(EXTRA_PARTITIONS, False)
    if why := explain_outdated(topic, positions):
        # A refill from a restore point before the gap would only stop at the same gap again. The standby's own
        # losses are no such gap, and a primary that is closed for a switchover writes no newer restore point.
        stops = [
            max(positions[place].note.followed_commit, fill.commit)
            for place, fill in zip(topic.places, topic.fills, strict=True)
            if positions[place].note.outdated not in ("", TARGET_TRUNCATED)
        ]
        return TopicRemoval(why, False) if newest.number > max(stops, default=0) else None
    for place, start, end in zip(topic.places, wanted.starts, wanted.ends, strict=False):
        # The catalog doesn't know which objects are damaged, so a refill because of damage could repeat for ever.
        missing = None if positions[place].counts.invalid else positions[place].note.missing
        # The skipped offsets end within the restore point's range, so a new copy can get some of them.
        if missing is not None and start < missing[1] <= end:
            return TopicRemoval("the archive now contains records that it was missing", False)
    return None


def has_positions(topic: StandbyTopic, positions: Positions) -> bool:
    """Whether the workers know where to continue in all of its partitions."""
    return all(place in positions for place in topic.places)


def is_scanning_keys(record: StandbyRecord, positions: Positions, unassigned: Collection[str]) -> bool:
    """Whether a worker fills a compacted topic by a scan that is only in its memory, so that a restart repeats it."""
    topics = [topic for name, topic in record.topics.items() if name not in unassigned]
    return any(
        not note.commit and note.scanned > record.fills[place].start and note.damage is None and not note.is_refused
        for topic in topics
        if not explain_outdated(topic, positions)
        for place in topic.places
        if place in positions and (note := positions[place].note)
    )


def add_fills(
    record: StandbyRecord,
    topics: Collection[StandbyTopic],
    wanted: Mapping[str, TopicAtPoint],
    newest: ArchiveCommit,
    needed: NeededStarts,
    earlier_ends: Mapping[PartitionId, FillEnd],
) -> StandbyRecord:
    """The record with a fill for each ``wanted`` partition that has none, given to the worker that has the fewest.

    A fill ends with the commit ``newest``, unless its partition is in ``earlier_ends``.

    A fill is the first copy of a partition. It starts at the restore point's first offset, unless ``needed`` has
    another offset from which groups may need records.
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
