"""``sluice archive read``: an archive's topics, restore points or records, for people or as lines of JSON."""

import asyncio
import time
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.duration import milliseconds
from sluice.archive.catalog.offsets_and_chunks import MAX_OFFSET, OffsetRanges, PartitionExtent
from sluice.archive.catalog.points import PointSpans, assess_points
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.summaries import ArchivedTopic
from sluice.archive.repository import ArchiveRepository
from sluice.browse.reading import build_record
from sluice.cli.archive.bucket import BucketWork
from sluice.cli.browse.record_output import RecordPrinter, format_entry
from sluice.cli.printing import INCOMPLETE, format_table, join_sections, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kafka.records.records import Record
from sluice.plan.archive.commits import ArchiveCommit, Gap, GapCause, PartitionId, RestorePoint
from sluice.plan.archive.health import GAP_CAUSES
from sluice.plan.archive.purged_records import warn_of_purged_records
from sluice.plan.browse.decoding import RecordDecoder, format_timestamp
from sluice.plan.browse.positions import explain_time_of_day, parse_position, replace_positions
from sluice.plan.replay.range_parsing import EARLIEST, LATEST, UnknownBoundError, names_snapshot, parse_copy_bound
from sluice.plan.text import format_bytes, format_count, join_some
from sluice.plan.warnings.warning_codes import list_texts

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
_CHUNKS_AHEAD: Final = 8
_AMENDMENTS_SECONDS: Final = 5.0
"""Seconds after which a long read looks for newly erased keys."""


class ReadBound(NamedTuple):
    """One end of a range: an offset, a time, or neither for the archive's own end."""

    offset: int | None = None
    time_ms: int | None = None


def choose_reading(
    topic: str | None, partitions: Sequence[int], start: str, end: str, *, points: bool, output: str | None
) -> BucketWork:
    """The work that the flags ask for. Ends the command if they don't fit together."""
    now = datetime.now(UTC)
    for flag, text in (("--from", start), ("--to", end)):
        if note := explain_time_of_day(flag, text, now):
            print_note(note)
    if topic is None:
        topic = _find_topic_in_bounds(start, end)
    try:
        bounds = replace_positions(topic, start, end, partitions)
    except ValueError as error:
        fail(str(error), 2)
    partitions = bounds.partitions or ()
    first = _parse_bound("--from", bounds.start or start, EARLIEST, now)
    last = _parse_bound("--to", bounds.end or end, LATEST, now)
    if _is_empty(first, last):
        fail(
            f"the range is empty, because --from {start} isn't before --to {end} and the end is exclusive. Specify a"
            " wider range",
            2,
        )
    _check_selection(topic, partitions, first, last, points=points)

    async def work(repository: ArchiveRepository) -> int:
        await repository.catalog.refresh()
        await repository.missing.require_last_amendment()
        for loss in repository.describe_losses():
            print_note(loss)
        if topic is not None:
            return await _print_topic(repository, topic, partitions, first, last, output)
        if points:
            return await _list_points(repository, first, last, output)
        return await _list_topics(repository, output)

    return work


def _find_topic_in_bounds(start: str, end: str) -> str | None:
    """The topic of the first bound that is a record's position with a topic's name."""
    for text in (start, end):
        position = parse_position(text)
        if position and position.topic is not None:
            return position.topic
    return None


def _is_empty(start: ReadBound, end: ReadBound) -> bool:
    """Whether a range is certainly empty. An offset can't be compared with a time."""
    if start.offset is not None and end.offset is not None:
        return start.offset >= end.offset
    if start.time_ms is not None and end.time_ms is not None:
        return start.time_ms >= end.time_ms
    return False


def _check_selection(
    topic: str | None, partitions: Sequence[int], start: ReadBound, end: ReadBound, *, points: bool
) -> None:
    """End the command if a flag that selects records is used for a list of restore points or of topics."""
    has_offset = start.offset is not None or end.offset is not None
    if points and (topic is not None or partitions or has_offset):
        fail(
            "--points can't be combined with --topic, --partition or offsets, because a restore point covers all"
            " topics. Use times in --from and --to",
            2,
        )
    has_bound = start != ReadBound() or end != ReadBound()
    if topic is None and not points and (partitions or has_bound):
        fail("--partition, --from and --to select records from a topic, so they require --topic NAME", 2)


def _parse_bound(flag: str, text: str, named: str, now: datetime) -> ReadBound:
    if names_snapshot(text):
        fail(f"{flag} {text}: snapshots can't be used without Kafka. Specify an offset, a time or an age", 2)
    try:
        found = parse_copy_bound(flag, text, named, now)
    except UnknownBoundError as error:
        fail(error.without_snapshots, 2)
    except ValueError as error:
        fail(str(error), 2)
    if "ago" in found:
        return ReadBound(time_ms=(now - _EPOCH) // _MILLISECOND - milliseconds(found["ago"]))
    if "time" in found:
        # The two negations round up to a whole millisecond.
        return ReadBound(time_ms=-((_EPOCH - datetime.fromisoformat(found["time"])) // _MILLISECOND))
    return ReadBound(found.get("offset"))


def _write_time(time_ms: int) -> str:
    """A time to the millisecond. Producers may write none, which is -1, or any other number."""
    return "-" if time_ms == -1 else format_timestamp(time_ms) or str(time_ms)


async def _list_topics(repository: ArchiveRepository, output: str | None) -> int:
    catalog = repository.catalog
    rows = []
    for topic in await catalog.topics():
        extents = await catalog.extents(topic.topic_id)
        if output:
            parts = [_describe_extent(number, extent) for number, extent in extents.items()]
            entry = {"topic": topic.name, "id": topic.topic_id, "timeline": topic.timeline, "partitions": parts}
            print(format_entry(entry, output))
        else:
            rows.append(_build_topic_row(topic, list(extents.values())))
    if not output:
        table = format_table(("TOPIC", "ID", "GENERATION", "PARTITIONS", "RECORDS", "SIZE", "FROM", "TO", "GAPS"), rows)
        commit = await catalog.find_point()
        newest = _write_time(commit.point.time_ms) if commit and commit.point else "none"
        print(join_sections(table, f"Archive {repository.identity.archive_id}. Newest restore point: {newest}"))
    return 0


def _build_topic_row(topic: ArchivedTopic, extents: Sequence[PartitionExtent]) -> tuple[str, ...]:
    records = sum(extent.records for extent in extents)
    size = sum(extent.size for extent in extents)
    gaps = sum(len(extent.gaps) for extent in extents)
    times = [at for extent in extents for at in (extent.min_ms, extent.max_ms) if at >= 0]
    return (
        topic.name,
        topic.topic_id,
        str(topic.timeline),
        str(topic.partitions),
        f"{records:,}",
        format_bytes(size),
        _write_time(min(times, default=-1)),
        _write_time(max(times, default=-1)),
        str(gaps),
    )


def _describe_extent(number: int, extent: PartitionExtent) -> Mapping[str, object]:
    gaps = [{"from": gap.first, "to": gap.end, "cause": gap.cause.value} for gap in extent.gaps]
    amounts = {"records": extent.records, "bytes": extent.size, "firstTime": extent.min_ms, "lastTime": extent.max_ms}
    return {"partition": number, "from": extent.start, "to": extent.end, **amounts, "gaps": gaps}


async def _list_points(repository: ArchiveRepository, start: ReadBound, end: ReadBound, output: str | None) -> int:
    catalog = repository.catalog
    first, code = await _find_first_commit(repository, start)
    try:
        spans = await assess_points(catalog)
    except DamagedArchiveError as error:  # the points before a lost commit are still of use
        spans = PointSpans()
        code = print_note(f"Sluice can't determine which restore points are complete: {error}", INCOMPLETE)
    has_points = False
    async with aclosing(catalog.points(first, end.time_ms)) as commits:
        async for commit in commits:
            point = commit.point
            if point is None or (start.time_ms is not None and point.time_ms < start.time_ms):
                continue
            has_points = True
            print(_format_point(commit, point, spans, output))
    if not has_points:
        print_note("the archive has no restore point in this range")
    return code


async def _find_first_commit(repository: ArchiveRepository, start: ReadBound) -> tuple[int, int]:
    """The commit from which to list restore points, and the exit code. Prints a note if earlier points have expired."""
    catalog = repository.catalog
    oldest_kept = catalog.amendments.expiry.first_commit
    if start.time_ms is None:
        return oldest_kept, 0
    before = await catalog.commit_at(start.time_ms - 1)
    code = 0
    if oldest_kept > 1 and (before is None or before.number < oldest_kept):
        oldest = await catalog.read_commit(oldest_kept)
        code = print_note(f"the restore points before {_write_time(oldest.time_ms)} have expired", INCOMPLETE)
    return max(oldest_kept, before.number if before else 0), code


def _format_point(commit: ArchiveCommit, point: RestorePoint, spans: PointSpans, output: str | None) -> str:
    """Format a restore point as one entry of the list.

    ``spans`` gives the first commit from which restore points are whole (no record is missing), and the first from
    which they are also exact for compacted topics.
    """
    at = _write_time(point.time_ms)
    facts = {
        "commit": commit.number,
        "timeline": commit.timeline,
        "kafkaId": commit.kafka_id,
        "topics": len(point.topics),
        "groups": len(point.groups),
    }
    is_whole = spans.whole is not None and spans.whole.commit <= commit.number
    is_exact = spans.exact is not None and spans.exact.commit <= commit.number
    if output:
        return format_entry({"time": at, **facts, "whole": is_whole, "exact": is_exact}, output)
    text = " ".join([at, *(f"{name}={value}" for name, value in facts.items())])
    if is_exact:
        return text
    if is_whole:
        return f"{text} (not exact for compacted topics)"
    return f"{text} (may be missing records)"


def _find_topic(topics: Sequence[ArchivedTopic], name: str) -> ArchivedTopic:
    found = [topic for topic in topics if name in (topic.name, topic.topic_id)]
    if not found:
        names = join_some(sorted({topic.name for topic in topics})) or "none"
        fail(
            f"the archive doesn't contain topic {name}, or all of the topic's records have expired. Topics in the"
            f" archive: {names}"
        )
    if len(found) > 1:
        each = [f"{t.topic_id} (archived from {_write_time(t.first_ms)} to {_write_time(t.last_ms)})" for t in found]
        fail(f"the archive contains several topics named {name}. Set --topic to one of their ids: {', '.join(each)}")
    return found[0]


async def _print_topic(
    repository: ArchiveRepository,
    name: str,
    numbers: Sequence[int],
    start: ReadBound,
    end: ReadBound,
    output: str | None,
) -> int:
    """Print a topic's records between two bounds, from the partitions ``numbers`` or from all if that is empty.

    Notes on missing offsets are printed first. If there are any, the exit code is `INCOMPLETE`.
    """
    catalog = repository.catalog
    topic = _find_topic(await catalog.topics(), name)
    extents = await catalog.extents(topic.topic_id)
    has_offset = start.offset is not None or end.offset is not None
    _check_partitions(name, numbers, extents, has_offset=has_offset)
    chosen = {PartitionId(topic.topic_id, number): extents[number] for number in sorted(numbers or extents)}
    offsets = await _look_up_offsets(repository, dict.fromkeys(chosen, (0, MAX_OFFSET)), start, end)
    missed_tombstones = await catalog.compaction.find_missed_tombstones(topic)
    ranges, missing = _resolve_ranges(topic.name, chosen, offsets, missed_tombstones)
    latest_asked_ms = max(start.time_ms or 0, end.time_ms or 0)
    if latest_asked_ms > topic.last_ms:
        missing.append(
            f"{topic.name} is only archived up to {_write_time(topic.last_ms)}, but the range extends to"
            f" {_write_time(latest_asked_ms)}"
        )
    for note in (*list_texts(warn_of_purged_records(topic.name)), *missing):
        print_note(note)
    await _print_records(repository, ranges, output)
    return INCOMPLETE if missing else 0


def _resolve_ranges(
    topic_name: str,
    extents: Mapping[PartitionId, PartitionExtent],
    offsets: _BoundOffsets,
    missed_tombstones: Sequence[Gap],
) -> tuple[OffsetRanges, list[str]]:
    """Return the offsets to print in each partition, and the notes on what the archive lacks of them.

    Without ``--from``, this also prints the first offset of each partition whose archive doesn't start at 0.
    """
    has_start = offsets.start != ReadBound()
    ranges = {}
    missing: list[str] = []
    for place, extent in extents.items():
        label = f"{topic_name}-{place.partition}"
        first, stop, checked_from = offsets.resolve(place, extent)
        if first and not has_start:
            print_note(f"{label}: the archive starts at offset {first}")
        if first < stop:
            ranges[place] = first, stop
        missing += [f"{label}: {text}" for text in _describe_missing(extent, checked_from, stop)]
        own_gaps = [gap for gap in missed_tombstones if gap.place == place]
        missing += [f"{label}: {text}" for text in _describe_missed_tombstones(own_gaps, first, stop)]
    return ranges, missing


def _check_partitions(
    name: str, numbers: Sequence[int], extents: Mapping[int, PartitionExtent], *, has_offset: bool
) -> None:
    if unknown := sorted(set(numbers) - set(extents)):
        fail(
            f"topic {name} has no partition {unknown[0]} in the archive. It has"
            f" {format_count(len(extents), 'partition')}, numbered from 0"
        )
    if has_offset and not numbers and len(extents) > 1:
        fail(
            f"an offset applies to a single partition of {name}, so add --partition. If you meant a Unix timestamp,"
            " write time:NUMBER",
            2,
        )


class _BoundOffsets(NamedTuple):
    """The bounds of a range, and each partition's offsets for the bounds that are times."""

    start: ReadBound
    end: ReadBound
    at_start: Mapping[PartitionId, int]
    at_end: Mapping[PartitionId, int]
    before_start: Mapping[PartitionId, int]

    def resolve(self, place: PartitionId, extent: PartitionExtent) -> tuple[int, int, int]:
        """Return a partition's first offset to print, its end, and the offset from which missing records are reported.

        Each bound is a time, an offset, or empty for the archive's own start or end. ``extent`` describes the offsets
        that the archive contains. If a range ends before the archive starts, all of it is reported as missing.
        """
        stop = self.end.offset
        if stop is None:
            stop = self.at_end.get(place, extent.end)
        if self.start.time_ms is not None:
            first = self.at_start.get(place, extent.end)
            # A hole just before the first record may have had records of the range.
            return first, stop, min(first, self.before_start.get(place, 0))
        if self.start.offset is not None:
            return self.start.offset, stop, self.start.offset
        first = min([extent.start, *(gap.first for gap in extent.gaps)])
        ends_before_archive = stop <= first and self.end != ReadBound()
        return first, stop, 0 if ends_before_archive else first


async def _look_up_offsets(
    repository: ArchiveRepository, whole: OffsetRanges, start: ReadBound, end: ReadBound
) -> _BoundOffsets:
    at_start = {} if start.time_ms is None else await repository.offsets_for_time(whole, start.time_ms)
    at_end = {} if end.time_ms is None else await repository.offsets_for_time(whole, end.time_ms)
    before_start = {} if start.time_ms is None else await repository.catalog.last_offsets(whole, start.time_ms)
    return _BoundOffsets(start, end, at_start, at_end, before_start)


def _describe_missed_tombstones(gaps: Sequence[Gap], start: int, end: int) -> Iterator[str]:
    for gap in gaps:
        first = max(start, gap.first)
        stop = min(end, gap.end)
        if first < stop:
            yield (
                f"offsets {first} to {stop - 1} come from a copy of the partition that was archived later. Kafka may"
                " already have removed tombstones from these offsets by then"
            )


def _describe_missing(extent: PartitionExtent, start: int, end: int) -> Iterator[str]:
    """A sentence for each part of ``[start, end)`` that the archive doesn't have as Kafka had it."""
    for gap in extent.gaps:
        first = max(start, gap.first)
        stop = min(end, gap.end)
        if first < stop:
            yield f"offsets {first} to {stop - 1} are a gap: {GAP_CAUSES[gap.cause]}"
    reported = sorted((gap.first, gap.end) for gap in extent.gaps if gap.cause is GapCause.EXPIRED)
    # Subtract the gaps that were reported above. `missing` returns the parts of a range that `covered` leaves out.
    for hole in extent.missing(start, min(end, extent.end)):
        for first, stop in replace(extent, covered=reported).missing(*hole):
            yield (
                f"offsets {first} to {stop - 1} have expired from the archive, or were deleted before archiving started"
            )
    if max(start, end) > extent.end:
        yield f"offsets {extent.end} and higher haven't been archived"


async def _print_records(repository: ArchiveRepository, ranges: OffsetRanges, output: str | None) -> None:
    """Print the records in ``ranges``, while the next few chunks are already being read.

    The amendments are read again every few seconds, so that a key which is erased during a long read is left out.
    """
    positions = {place: first for place, (first, _) in ranges.items()}
    ahead: deque[tuple[int, asyncio.Task[Iterator[Record]]]] = deque()
    decoder = RecordDecoder()
    printer = RecordPrinter(output)
    refreshed_at = time.monotonic()

    async def print_chunk() -> None:
        partition, task = ahead.popleft()
        printer.print(decoder.decode(build_record(partition, *record)) for record in await task)

    try:
        async with aclosing(repository.catalog.chunks(ranges)) as chunks:
            async for chunk in chunks:
                if time.monotonic() - refreshed_at >= _AMENDMENTS_SECONDS:
                    await repository.catalog.refresh_amendments()
                    refreshed_at = time.monotonic()
                task = asyncio.create_task(repository.read_records(chunk, positions[chunk.place]))
                ahead.append((chunk.place.partition, task))
                positions[chunk.place] = chunk.end
                if len(ahead) >= _CHUNKS_AHEAD:
                    await print_chunk()
        while ahead:
            await print_chunk()
    finally:  # the first failure is told, and ends the reads behind it
        for _, task in ahead:
            task.cancel()
        await asyncio.gather(*(task for _, task in ahead), return_exceptions=True)
