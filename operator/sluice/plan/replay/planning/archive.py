"""Plans a replay from an archive: which topic id it reads, who may read it, and which offsets are missing."""

from collections.abc import Container, Mapping, Sequence
from dataclasses import replace
from typing import Final

from sluice.api.choices import OnExpired
from sluice.api.objects import Key
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.archive.purged_records import warn_of_purged_records
from sluice.plan.replay.planning.plan_input import (
    Incarnation,
    PlanInput,
    SourceInArchive,
    SourcePartition,
)
from sluice.plan.replay.planning.range import AskedBounds
from sluice.plan.replay.planning.range_warnings import Ranges
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_ms, round_to_ms, round_to_ms_or_none
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_SKIP: Final = "To replay the available records, set spec.source.onExpired to Skip"


def choose_incarnation(ids: Sequence[str], asked: str | None, live_id: str | None) -> str | None:
    """The id to read among the ``ids`` of a name, which are oldest first; None if the right one is missing."""
    if asked is not None:
        return asked if asked in ids else None
    return live_id if live_id in ids else next(reversed(ids), None)


def describe_missing_topic(archive: Key, name: str, asked: str | None, ids: Sequence[str]) -> str:
    """The message for a topic that `choose_incarnation` doesn't find."""
    if ids:
        return (
            f"{archive} doesn't contain a topic {name} with the id {asked}, only with {name_items('id', ids[::-1])}. "
            "Create a ReplayJob with one of these ids in spec.source.archive.topicId, or without that field"
        )
    return (
        f"{archive} doesn't contain topic {name}. Add the topic to the Archive's spec.topics, or create another"
        " ReplayJob with the correct topic name or without spec.source.archive"
    )


def describe_unrecorded_loss(archive: str, name: str, numbers: Sequence[int]) -> str:
    """The message for partitions in which an archive still has records that Kafka has lost."""
    return (
        f"Kafka has lost records of topic {name} in {name_items('partition', [str(n) for n in numbers])}, for example "
        f"in an unclean leader election. Archive {archive} still contains these records, at offsets that Kafka reuses "
        "for new records. The replay will be planned after the archive writer has recorded the loss. If this takes "
        "too long, check that the Archive is Ready and selects the topic, or create a ReplayJob without "
        "spec.source.archive"
    )


def explain_denied_topic(archive: Key, namespace: str, name: str, *, is_live: bool) -> str | None:
    """The reason that a namespace may not read an archived topic, or None.

    The owner, policy and residency of a topic that is gone aren't known, and its name may be somebody else's by now.
    """
    if is_live or namespace == archive.namespace:
        return None
    return (
        f"topic {name} in {archive} has been deleted from Kafka or is in its deletion window, so only ReplayJobs in"
        f" namespace {archive.namespace} may read it. Ask the cluster's owner to create this ReplayJob there"
    )


def find_seam_gaps(place: PartitionId, start: int, end: int, live_start: int) -> tuple[list[Gap], list[Gap]]:
    """The gaps before and after an archive's offsets ``[start, end)``, if Kafka's log begins at ``live_start``.

    Workers read only the archive below its end, so they also miss what Kafka alone has before its start.
    """
    before = [Gap(place, live_start, start, GapCause.EXPIRED)] if live_start < start else []
    return before, [Gap(place, end, live_start, GapCause.EXPIRED)] if end < live_start else []


def list_later_gaps(archived: SourceInArchive | None, needed: Ranges, ranges: Ranges) -> list[Gap]:
    """The gaps in those parts of the ``ranges`` that follow the ``needed`` offsets, and are only read for late records.

    Workers step over these gaps, each of which would otherwise refuse every earlier range for good.
    """
    later = {number: (needed[number][1], end) for number, (_, end) in ranges.items()}
    return _cut_gaps(archived.gaps, later, GapCause.EXPIRED) if archived else []


def include_lost_starts(
    asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges
) -> tuple[PlanInput, Ranges]:
    """Extend a replay's ranges back over offsets that the archive is missing and that may belong to them.

    The replay is then refused or counts these offsets as expired, instead of skipping them silently. ``asked`` has the
    requested bounds by partition. The result is a copy of ``observed`` with any new gaps, and the extended ranges.
    """
    if (archived := observed.archived) is None:
        return observed, ranges
    gaps = list(archived.gaps)
    partitions = dict(observed.partitions)
    extended = {}
    first_by_end = {(gap.place.partition, gap.end): gap.first for gap in gaps if gap.cause is GapCause.EXPIRED}
    for number, (start, end) in ranges.items():
        bounds = asked[number]
        partition = partitions[number]
        if bounds.from_time is not None:
            # Missing records have no times, so each gap directly before the start may belong to the range.
            while first_by_end.get((number, start), start) < start:
                start = first_by_end[number, start]
        elif bounds.from_offset is not None and bounds.from_offset < partition.earliest and number in archived.numbers:
            # The requested offset is before the first archived one, so the offsets in between are a gap.
            start = bounds.from_offset
            if bounds.to_offset is not None:
                end = min(end, bounds.to_offset)
            gaps.append(Gap(PartitionId(observed.source.id, number), start, partition.earliest, GapCause.EXPIRED))
            partitions[number] = replace(partition, earliest=start)
        extended[number] = start, max(start, end)
    return replace(observed, partitions=partitions, archived=replace(archived, gaps=gaps)), extended


def explain_refused_archive(
    spec: ReplayJobSpec, asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges
) -> str | None:
    """The reason to refuse a range of an archive, or None."""
    if (archived := observed.archived) is None:
        return None
    name, title = observed.source.name, f"Archive {archived.archive.name}"
    if observed.source.id == observed.target.id and not spec.target.cluster_ref:
        return (
            f"the id {observed.source.id} belongs to the target topic, and a topic can't be copied to itself. Choose"
            " another id or another target"
        )
    if stranded := _cut_gaps(archived.stranded, ranges, GapCause.EXPIRED):
        return (
            f"{title} no longer archives topic {name}, and Kafka has since deleted {_describe_gaps(stranded)}. Create"
            " one ReplayJob whose range ends before these offsets, and another without spec.source.archive for the"
            " rest"
        )
    if spec.source.on_expired is OnExpired.SKIP:
        return None
    if missing := _cut_gaps(archived.gaps, ranges, GapCause.EXPIRED):
        has_times = any(bounds.from_time or bounds.to_time for bounds in asked.values())
        doubt = ", and nothing shows that their records were outside the range's times" if has_times else ""
        return (
            f"{title} is missing {_describe_gaps(missing)} of topic {name}{doubt}. {_SKIP}, or choose a range without"
            " these offsets"
        )
    return _explain_start_before_archive(asked, observed, archived)


def _explain_start_before_archive(
    asked: Mapping[int, AskedBounds], observed: PlanInput, archived: SourceInArchive
) -> str | None:
    """The reason to refuse a range that starts before the first archived record of a partition, or None."""
    affected = [
        str(number) for number, bounds in asked.items() if _begins_later(bounds, observed.partitions[number], archived)
    ]
    if not affected:
        return None
    oldest_ms = archived.chosen.min_ms
    oldest_note = f" (the topic's oldest archived record is from {format_ms(oldest_ms)})" if oldest_ms >= 0 else ""
    return (
        f"the range starts before the first record that Archive {archived.archive.name} contains in"
        f" {name_items('partition', affected)} of topic {observed.source.name}{oldest_note}. Earlier records have"
        f" expired, or were never archived. {_SKIP}, or start the range later or at Earliest"
    )


def list_archive_warnings(
    spec: ReplayJobSpec, asked: Mapping[int, AskedBounds], observed: PlanInput, needed: Ranges, in_times: Ranges
) -> list[ReplayWarning]:
    """Warnings about the parts of a range that a replay from an archive doesn't copy.

    Gaps count in the ``needed`` offsets. ``in_times`` lack the offsets that are only read to find late records.
    """
    if (archived := observed.archived) is None:
        return []
    name = observed.source.name
    warnings = warn_of_purged_records(name)
    if missing := _cut_gaps(archived.gaps, needed, GapCause.EXPIRED):
        warnings.append(warn_of_archive_gaps(missing))
    if compacted := _cut_gaps(archived.gaps, in_times, GapCause.COMPACTED):
        is_table = "compact" in observed.target_config.get("cleanup.policy", "")
        warnings.append(warn_of_revived_keys(compacted) if is_table else warn_of_missing_tombstones(compacted))
    if others := _find_reached(asked, archived):
        since = min((round_to_ms(bounds.from_time) for bounds in asked.values() if bounds.from_time), default=0)
        lacking = [other for other in others if _has_other_records(other, archived.chosen, asked, since)]
        if lacking and spec.archive is not None and spec.archive.topic_id is None:
            warnings.append(warn_of_unchosen_topic(name, lacking, _advise_on_others(archived.chosen, lacking, since)))
        else:
            warnings.append(warn_of_other_archived_topics(name, archived.chosen.topic_id, others))
    known_ids = {observed.target.id, archived.chosen.topic_id, *(other.topic_id for other in archived.others)}
    if archived.live_id is not None and archived.live_id not in known_ids:
        warnings.append(warn_of_unarchived_topic(name, archived.live_id))
    return warnings


@warning_sentence(WarningCode.ARCHIVE_GAPS)
def warn_of_archive_gaps(gaps: Sequence[Gap]) -> str:
    """Parts of the range aren't in the archive."""
    return f"the archive lacks {_describe_gaps(gaps)}. These offsets are skipped, and counted in progress.expired"


@warning_sentence(WarningCode.TOMBSTONES_MAY_BE_MISSING)
def warn_of_missing_tombstones(gaps: Sequence[Gap]) -> str:
    """Parts of the range were compacted before they were archived."""
    return f"Kafka may have removed tombstones from {_describe_gaps(gaps)} before they were copied to the archive"


@warning_sentence(WarningCode.TOMBSTONES_MISSING)
def warn_of_revived_keys(gaps: Sequence[Gap]) -> str:
    """A compacted target would keep the values whose tombstones the archive has missed."""
    return (
        f"{warn_of_missing_tombstones(gaps).text}, so deleted keys may reappear in the target. To avoid that, copy the"
        " topic from Kafka, without spec.source.archive"
    )


@warning_sentence(WarningCode.OTHER_TOPIC_UNREAD)
def warn_of_unchosen_topic(topic: str, others: Sequence[Incarnation], steps: str) -> str:
    """Several topics of the name have records of the range's times, and the spec doesn't choose one."""
    return (
        f"the range also includes records of {_describe_others(topic, others)}, but a replay can read only one of "
        f"these topics. {steps}. For each replay, set the id in spec.source.archive.topicId"
    )


@warning_sentence(WarningCode.OTHER_TOPIC_LEFT_OUT)
def warn_of_other_archived_topics(topic: str, chosen_id: str, others: Sequence[Incarnation]) -> str:
    """Other topics of the same name have records of the range's times."""
    return (
        f"the archive also contains {_describe_others(topic, others)}, which this replay doesn't read. The replay reads"
        f" the topic with the id {chosen_id} (spec.source.archive.topicId)"
    )


@warning_sentence(WarningCode.OTHER_TOPIC_LEFT_OUT)
def warn_of_unarchived_topic(topic: str, topic_id: str) -> str:
    """The topic was created again, and isn't archived."""
    return f"Kafka has a new topic {topic} (id {topic_id}) that isn't archived, which this replay doesn't read"


def _has_other_records(other: Incarnation, own: Incarnation, partitions: Container[int], since_ms: int) -> bool:
    """Whether ``other``, an archived topic of the same name, has records from ``since_ms`` on that ``own`` lacks.

    A restored topic has the records of its predecessor from its own first timestamp up to the restore point.
    """
    if other.restored_ms is None or other.max_ms > other.restored_ms:
        return True
    return any(
        number not in own.times or max(first_ms, since_ms) < own.times[number][0]
        for number, (first_ms, last_ms) in other.times.items()
        if number in partitions and last_ms >= since_ms
    )


def _advise_on_others(own: Incarnation, others: Sequence[Incarnation], since_ms: int) -> str:
    """The replays that together copy a range which spans several topics of the same name."""
    point = others[-1].restored_ms
    if point is None or point <= since_ms:
        return f"If you need the earlier records, replay them first, and then the id {own.topic_id}"
    return (
        f"The cluster was restored, so each topic contains some of the records. Replay the id {others[-1].topic_id} up"
        f" to {format_ms(point)}, and then the id {own.topic_id} from that time onward"
    )


def _begins_later(bounds: AskedBounds, partition: SourcePartition, archived: SourceInArchive) -> bool:
    """Whether records before a partition's first offset may belong to the range."""
    if bounds.from_time is not None:
        start = partition.stable if partition.from_time is None else partition.from_time
        return 0 < partition.earliest == start and round_to_ms(bounds.from_time) < archived.since_ms
    return bounds.from_offset is not None and bounds.from_offset < partition.earliest


def _cut_gaps(gaps: Sequence[Gap], ranges: Ranges, cause: GapCause) -> list[Gap]:
    """The parts of the gaps with a cause that lie within the ranges."""
    cut = (
        gap._replace(first=max(gap.first, bounds[0]), end=min(gap.end, bounds[1]))
        for gap in gaps
        if gap.cause is cause and (bounds := ranges.get(gap.place.partition)) is not None
    )
    return sorted(gap for gap in cut if gap.first < gap.end)


def _describe_gaps(gaps: Sequence[Gap]) -> str:
    places = join_some([f"{gap.first} to {gap.end - 1} in partition {gap.place.partition}" for gap in gaps])
    return f"{format_count(sum(gap.end - gap.first for gap in gaps), 'offset')} ({places})"


def _find_reached(asked: Mapping[int, AskedBounds], archived: SourceInArchive) -> list[Incarnation]:
    """The other incarnations that have records of the range's times. Offsets mean nothing there."""
    times = {
        (round_to_ms_or_none(bounds.from_time), round_to_ms_or_none(bounds.to_time))
        for bounds in asked.values()
        if bounds.from_offset is None and bounds.to_offset is None
    }
    return [
        other
        for other in archived.others
        if other.max_ms >= 0
        and any((since is None or since <= other.max_ms) and (to is None or other.min_ms < to) for since, to in times)
    ]


def _describe_others(name: str, others: Sequence[Incarnation]) -> str:
    each = [f"id {o.topic_id}, with records from {format_ms(o.min_ms)} to {format_ms(o.max_ms)}" for o in others]
    return f"{'another topic' if len(others) == 1 else 'other topics'} named {name} ({join_some(each)})"
