"""The plan of a restore: topics, ranges and groups of a restore point, and what users are told about them."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final, NamedTuple

from sluice.api.archive import WRITER_GROUPS
from sluice.api.cluster import MESSAGING_CLUSTER
from sluice.api.restore import RestoreFrom
from sluice.api.topic import CLEANUP_POLICY
from sluice.manifests.names import content_hash
from sluice.plan.archive.application_topics import list_state_topics
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.open_transaction_delays import warn_of_held_back
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.kafka_types import AclBinding, TopicPartition
from sluice.plan.replay.ledger_key import RUN_PREFIX
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.restore.dropped_metadata import warn_of_dropped_metadata
from sluice.plan.restore.inherited_defaults import keep_possible_table, warn_of_unknown_defaults
from sluice.plan.restore.sizes import ArchivedBytes, expect_sizes
from sluice.plan.restore.unread_records import find_first_unread
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_ms, format_time, to_utc
from sluice.plan.topic.record_lifetime import REMOTE_STORAGE
from sluice.plan.workers.logins import run_prefix

NOUN: Final = "restore"
RESTORE: Final = replace(MESSAGING_CLUSTER, noun=NOUN)
"""The kind on which restores are approved, with the noun that messages about those approvals use."""
WORKERS_GROUPS: Final = (RUN_PREFIX, run_prefix(NOUN), WRITER_GROUPS)
"""Their offsets are positions of workers, which mean nothing in another Kafka."""
CAVEAT: Final = (
    "The records have new offsets, so any offsets that you store outside Kafka now refer to different records. A"
    " transaction that spanned several partitions may be only partly restored"
)


class NumberedPoint(NamedTuple):
    """A restore point, the number of the commit that has it, and the ids of topics that were ``compacted`` by then."""

    commit: int
    point: RestorePoint
    compacted: Collection[str] = ()


class ArchiveHole(NamedTuple):
    """The offsets ``[first, end)`` that a partition had at a restore point, and that the archive lacks."""

    topic: str
    topic_id: str
    partition: int
    first: int
    end: int


@dataclass(frozen=True, kw_only=True)
class TopicCoverage:
    """The part of a topic's range that the archive has.

    ``missing`` are offsets ``[first, end)`` by partition, and ``later`` counts archived offsets after the range.
    ``damaged`` are offsets that a verification couldn't read. A compacted topic that gets offsets from a copy of
    another time than the point's isn't exact.
    """

    missing: Mapping[int, Sequence[tuple[int, int]]] = field(default_factory=dict)
    may_lack_tombstones: bool = False
    oldest_ms: int | None = None
    later: int = 0
    archived: Mapping[int, ArchivedBytes] = field(default_factory=dict)
    damaged: Mapping[int, Sequence[tuple[int, int]]] = field(default_factory=dict)
    is_exact: bool = True


@dataclass(frozen=True, kw_only=True)
class RestoredTopic:
    """A topic to restore: its id in the archive, the settings that it gets in the end, and ranges by partition.

    ``later_ids`` are its ids before and after other restores. Records of restores store the field by this name.
    ``sizes`` are the bytes that its partitions will have, and ``archived_bytes`` those that workers read for it.
    ``was_compacted``: Kafka had compacted it at some time, also by its brokers' default or before a hold.
    ``is_exact`` is as in `TopicCoverage`. Plans of release 0.3.0 have none of these.
    """

    name: str
    source_id: str
    replicas: int
    config: Mapping[str, str]
    starts: Sequence[int]
    ends: Sequence[int]
    oldest_ms: int | None = None
    is_journal: bool = False
    later_ids: tuple[str, ...] = ()
    sizes: Sequence[int] = ()
    is_size_estimated: bool = False
    archived_bytes: int = 0
    was_compacted: bool = False
    is_exact: bool = True

    @property
    def size(self) -> int:
        """The bytes of one replica of each partition."""
        return sum(self.sizes)

    @property
    def is_compacted(self) -> bool:
        """Whether workers leave out its superseded records. A hold empties the policy, so a held topic keeps all."""
        return "compact" in self.config.get(CLEANUP_POLICY, "") and not self.is_journal

    @property
    def had_tiered_storage(self) -> bool:
        """Whether it had tiered storage in the lost Kafka."""
        return self.config.get(REMOTE_STORAGE, "").lower() == "true"

    @property
    def previous_ids(self) -> tuple[str, ...]:
        """The ids in lost Kafkas that the restored topic stands for."""
        return (self.source_id, *self.later_ids)

    @property
    def places(self) -> list[TopicPartition]:
        """Its partitions in the new Kafka."""
        return [TopicPartition(self.name, number) for number in range(len(self.ends))]


@dataclass(frozen=True, kw_only=True)
class RestorePlan:
    """All that a restore does. Sluice's journal and ``acls`` are those of ``newest_commit``, the rest of ``commit``.

    ``groups`` has offsets by group, topic and partition. ``missing`` counts the offsets that the archive lacks,
    and ``holes`` has them; it is None in plans of release 0.3.0. ``has_tiered_storage`` is about the new Kafka.
    ``streams_metadata`` is committed with ``groups``, and ``defaults`` are the known ones of the old brokers.
    """

    archive_id: str
    kafka_id: str
    commit: int
    newest_commit: int
    point_ms: int
    parallelism: int
    topics: Sequence[RestoredTopic]
    groups: Mapping[str, Mapping[str, Mapping[int, int]]]
    acls: Sequence[AclBinding]
    missing: int
    warnings: Sequence[str]
    holes: Sequence[ArchiveHole] | None = None
    has_tiered_storage: bool = False
    streams_metadata: Mapping[str, Mapping[str, Mapping[int, str]]] = field(default_factory=dict, kw_only=True)
    defaults: Mapping[str, str] = field(default_factory=dict, kw_only=True)
    held_back_ms: int | None = None
    """If the point has partitions only up to open transactions: the time of these, and of the groups' offsets."""

    @cached_property
    def size(self) -> int:
        """The bytes of one replica of each partition."""
        return sum(topic.size for topic in self.topics)

    def is_tiered(self, topic: RestoredTopic) -> bool:
        """Whether a topic is restored into tiered storage."""
        return self.has_tiered_storage and topic.had_tiered_storage

    @property
    def hash(self) -> str:
        """The hash that approvals name. Commits never change, so their numbers stand for their contents."""
        return content_hash([self.archive_id, self.kafka_id, self.commit, self.newest_commit, self.missing])

    @property
    def ranges(self) -> dict[TopicPartition, tuple[int, int]]:
        """The archived offsets ``[start, end)`` of each partition that has any."""
        return {
            place: (start, end)
            for topic in self.topics
            for place, start, end in zip(topic.places, topic.starts, topic.ends, strict=True)
            if start < end
        }

    def assign_shards(self) -> dict[TopicPartition, int]:
        """The worker of each partition that has records. Each, from the largest on, goes to the least loaded."""
        sizes = {place: end - start for place, (start, end) in self.ranges.items()}
        loads = [0] * self.parallelism
        shards = {}
        for place in sorted(sizes, key=lambda place: (-sizes[place], place)):
            least_loaded = loads.index(min(loads))
            shards[place] = least_loaded
            loads[least_loaded] += sizes[place]
        return shards

    def list_group_offsets(self) -> dict[TopicPartition, set[int]]:
        """The offsets of all groups in each partition."""
        offsets: dict[TopicPartition, set[int]] = {}
        for by_topic in self.groups.values():
            for topic, by_partition in by_topic.items():
                for number, offset in by_partition.items():
                    offsets.setdefault(TopicPartition(topic, number), set()).add(offset)
        return offsets

    def describe(self) -> str:
        """The plan in words."""
        topics, groups = sum(not topic.is_journal for topic in self.topics), len(omit_waiting_groups(self.groups))
        return f"{format_count(topics, 'topic')} and {format_count(groups, 'group')} as of {format_ms(self.point_ms)}"


def explain_missing_confirmation(spec: RestoreFrom, chosen: NumberedPoint, newest: NumberedPoint) -> str | None:
    """The reason not to restore an older point than the newest, with the remedy; None if it may be restored."""
    latest = format_ms(newest.point.time_ms)
    given = spec.allow_older_than and format_time(to_utc(spec.allow_older_than))
    if chosen.commit == newest.commit or given == latest:
        return None
    outdated = f" allowOlderThan is set to {given}, which isn't the time of the newest restore point." if given else ""
    return (
        f"spec.restoreFrom.time selects the restore point from {format_ms(chosen.point.time_ms)}, but the archive has"
        f" a newer restore point from {latest}.{outdated} To restore the newest one, remove time and allowOlderThan."
        f' To confirm that you want to leave out all later records, set spec.restoreFrom.allowOlderThan: "{latest}"'
    )


def choose_topics(chosen: RestorePoint, newest: RestorePoint, journal: Collection[str]) -> list[TopicAtPoint]:
    """The topics to restore. Those of the ``journal`` are the newest: what was revoked or audited stays so."""
    own = [topic for topic in newest.topics if topic.name in journal]
    others = [topic for topic in chosen.topics if topic.name not in journal and is_restorable(topic.name)]
    return sorted([*own, *others], key=lambda topic: topic.name)


def make_restore_plan(
    archive_id: str,
    kafka_id: str,
    parallelism: int,
    chosen: NumberedPoint,
    newest: NumberedPoint,
    journal: Collection[str],
    coverage: Mapping[str, TopicCoverage],
    other_ids: Mapping[str, tuple[str, ...]],
    held: Collection[str],
) -> RestorePlan:
    """Plan the restore of the ``chosen`` point. ``coverage`` is by topic id, for the topics of `choose_topics`.

    Topics that are ``held`` in the new cluster keep their superseded records.

    The topics in ``journal`` are Sluice's own, and come from the ``newest`` point, as the ACLs do. ``other_ids`` has
    the ids that each topic had before or after other restores.
    """
    latest = {topic.name: topic for topic in newest.point.topics}
    at_point = choose_topics(chosen.point, newest.point, journal)
    # The newest point has the default policy for a topic that only the chosen one has under a hold.
    defaults = {} if chosen.point.defaults is None else {**(newest.point.defaults or {}), **chosen.point.defaults}
    first_unread = find_first_unread(chosen.point)
    topics = []
    for topic in at_point:
        covered = coverage[topic.topic_id]
        was_compacted = topic.topic_id in chosen.compacted
        config = _follow_holds(topic.config, latest.get(topic.name, topic).config)
        restored = RestoredTopic(
            name=topic.name,
            source_id=topic.topic_id,
            replicas=topic.replicas,
            config=keep_possible_table(config, defaults, was_compacted=was_compacted),
            starts=topic.starts,
            ends=topic.ends,
            oldest_ms=covered.oldest_ms,
            is_journal=topic.name in journal,
            later_ids=other_ids.get(topic.topic_id, ()),
            was_compacted=was_compacted,
            is_exact=covered.is_exact,
        )
        topics.append(_add_sizes(restored, topic, covered.archived, first_unread, is_held=topic.name in held))
    groups, incomplete_groups = _choose_groups(chosen.point, topics)
    holes = list_holes(at_point, coverage)
    warnings = _warn_of_coverage(topics, coverage, holes)
    warnings += _warn_of_later_records(topics, coverage, chosen.point)
    warnings += warn_of_held_back(chosen.point)
    warnings += warn_of_dropped_metadata(chosen.point, WORKERS_GROUPS)
    of_clients = [topic for topic in at_point if topic.name not in journal]
    warnings += warn_of_unknown_defaults(of_clients, defaults, chosen.compacted, is_standby=False)
    warnings += _warn_of_chosen_point(chosen, newest)
    if incomplete_groups:
        warnings.append(
            f"{name_items('group', incomplete_groups)} had committed offsets in topics that aren't restored. These"
            " offsets aren't restored either"
        )
    plan = RestorePlan(
        archive_id=archive_id,
        kafka_id=kafka_id,
        commit=chosen.commit,
        newest_commit=newest.commit,
        point_ms=chosen.point.time_ms,
        parallelism=parallelism,
        topics=topics,
        groups=groups,
        acls=sorted(newest.point.acls),
        missing=sum(hole.end - hole.first for hole in holes),
        warnings=warnings,
        holes=holes,
        held_back_ms=chosen.point.complete_ms if chosen.point.held_back else None,
        streams_metadata=_name_metadata(chosen.point, topics),
        defaults=defaults,
    )
    return replace(plan, warnings=[*warnings, *_warn_of_many_offsets(plan)])


def _warn_of_chosen_point(chosen: NumberedPoint, newest: NumberedPoint) -> Iterator[str]:
    """Warnings if the ``chosen`` restore point doesn't include all topics, or isn't the newest one."""
    if others := chosen.point.others:
        named = chosen.point.other_names
        rest = f" and {others - len(named):,} more" if others > len(named) else ""
        yield (
            f"the restore point doesn't include {format_count(others, 'topic')} that existed in Kafka:"
            f" {', '.join(named)}{rest}. A topic is restored only if the Archive had selected it and finished copying"
            " it"
        )
    if chosen.commit != newest.commit:
        yield (
            f"this restore point is older than the newest one, from {format_ms(newest.point.time_ms)}. Sluice's replay"
            " ledger, audit log, snapshots and revocations are restored from the newest restore point, so replays that"
            " were completed in between don't run again"
        )


def _warn_of_many_offsets(plan: RestorePlan) -> Iterator[str]:
    """A warning if the groups have more offsets in a partition than a worker can translate exactly."""
    offsets = plan.list_group_offsets()
    if crowded := sorted(str(place) for place in offsets if len(offsets[place]) > MOST_BOOKMARKS):
        yield (
            f"consumer groups have more than {MOST_BOOKMARKS} different committed offsets in {join_some(crowded)}, so"
            " some groups will resume at an earlier record"
        )


def list_holes(topics: Iterable[TopicAtPoint], coverage: Mapping[str, TopicCoverage]) -> list[ArchiveHole]:
    """The holes in those of a point's ``topics`` that have a ``coverage``."""
    return [
        ArchiveHole(topic.name, topic.topic_id, number, first, end)
        for topic in topics
        if topic.topic_id in coverage
        for number, missing in sorted(coverage[topic.topic_id].missing.items())
        for first, end in missing
    ]


def describe_holes(holes: Iterable[ArchiveHole]) -> str:
    """The first few holes in words."""
    return join_some([f"{hole.first} to {hole.end - 1} of {hole.topic}-{hole.partition}" for hole in holes])


def _add_sizes(
    topic: RestoredTopic,
    at_point: TopicAtPoint,
    archived: Mapping[int, ArchivedBytes],
    first_unread: Mapping[PartitionId, int],
    *,
    is_held: bool,
) -> RestoredTopic:
    """The topic with the expected size of each partition after the restore, and the bytes to read from the archive.

    ``first_unread`` has the lowest committed offset of any group in each partition.
    """
    is_compacted = topic.is_compacted and not is_held
    # In these cases the restore writes records that weren't on the old brokers' disks, so the old size is no limit.
    had_less_on_disk = topic.had_tiered_storage or (topic.was_compacted and not is_compacted)
    sizes, is_estimated = expect_sizes(
        at_point, archived, first_unread, is_compacted=is_compacted, had_less_on_disk=had_less_on_disk
    )
    archived_bytes = sum(stored.size for stored in archived.values())
    return replace(topic, sizes=sizes, is_size_estimated=is_estimated, archived_bytes=archived_bytes)


def _follow_holds(config: Mapping[str, str], newest: Mapping[str, str]) -> dict[str, str]:
    """A topic's settings, with the newest ``cleanup.policy`` if a hold has emptied it at either point."""
    if "" not in (config.get(CLEANUP_POLICY), newest.get(CLEANUP_POLICY)):
        return dict(config)
    policy = {key: value for key, value in newest.items() if key == CLEANUP_POLICY}
    return {key: value for key, value in config.items() if key != CLEANUP_POLICY} | policy


def _choose_groups(
    point: RestorePoint, topics: Sequence[RestoredTopic]
) -> tuple[dict[str, dict[str, dict[int, int]]], list[str]]:
    """The groups' offsets in restored partitions, and the groups that had others too."""
    places = {PartitionId(t.source_id, place.partition): place for t in topics for place in t.places}
    groups: dict[str, dict[str, dict[int, int]]] = {}
    incomplete = set()
    for group, offsets in sorted(point.groups.items()):
        if group.startswith(WORKERS_GROUPS):
            continue
        for archived, offset in offsets.items():
            place = places.get(archived)
            if place is None:
                incomplete.add(group)
            else:
                groups.setdefault(group, {}).setdefault(place.topic, {})[place.partition] = offset
    return groups, omit_waiting_groups(sorted(incomplete))


def _name_metadata(point: RestorePoint, topics: Sequence[RestoredTopic]) -> dict[str, dict[str, dict[int, str]]]:
    """The metadata of Kafka Streams by group, topic name and partition."""
    names = {topic.source_id: topic.name for topic in topics}
    metadata: dict[str, dict[str, dict[int, str]]] = {}
    for group, texts in (point.streams_metadata or {}).items():
        for (topic_id, number), text in texts.items():
            if topic_id in names:
                metadata.setdefault(group, {}).setdefault(names[topic_id], {})[number] = text
    return metadata


def _warn_of_coverage(
    topics: Sequence[RestoredTopic], coverage: Mapping[str, TopicCoverage], holes: Sequence[ArchiveHole]
) -> list[str]:
    """Warnings about missing offsets, inexact copies of compacted topics, and tombstones that may be missing."""
    covered = [(topic.name, coverage[topic.source_id]) for topic in topics]
    warnings = []
    if holes:
        warnings.append(
            f"the archive is missing the offsets {describe_holes(holes)}, because they were never archived, have"
            " expired, or were given up because of a lost archive commit"
        )
    if names := [name for name, of in covered if not of.is_exact]:
        warnings.append(
            f"the archive has no exact copy of the compacted {name_items('topic', names)} as of this restore point."
            " Keys that changed around or after that time may be missing or have an older value, and deleted keys may"
            " reappear. The Archive's status.olderPoints shows how far back restore points are exact"
        )
    if names := [name for name, of in covered if of.may_lack_tombstones]:
        warnings.append(
            f"the archive may have missed tombstones of {name_items('topic', names)}, so deleted keys may reappear"
        )
    return warnings


def _warn_of_later_records(
    topics: Sequence[RestoredTopic], coverage: Mapping[str, TopicCoverage], point: RestorePoint
) -> list[str]:
    """Warnings about the archived records after the restore point, which the restore doesn't copy.

    The user can replay these records, except in topics that contain the state of applications.
    """
    state_ids = list_state_topics(point)
    continued = [topic for topic in topics if coverage[topic.source_id].later]
    warnings = []
    if replayable := [topic for topic in continued if topic.source_id not in state_ids]:
        names = [topic.name for topic in replayable]
        later = format_count(sum(coverage[topic.source_id].later for topic in replayable), "offset")
        ids = join_some([f"{topic.source_id} for {topic.name}" for topic in replayable])
        warnings.append(
            f"the archive contains {later} of {name_items('topic', names)} after the restore point. These offsets "
            f"aren't restored. To copy the records with timestamps from {format_ms(point.time_ms)} onward, replay them "
            f"from that time, with the topic's old id in source.archive.topicId: {ids}"
        )
    if names := [topic.name for topic in continued if topic.source_id in state_ids]:
        warnings.append(
            f"the archive has later records of {name_items('topic', names)}. The restore leaves them out, so that the"
            " applications' state matches the other topics and the consumer groups' offsets. Don't replay these records"
        )
    return warnings
