"""Searches a range of a topic for the records that a replay with the same selection would copy."""

import asyncio
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import aclosing, contextmanager
from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING, Final

from sluice.browse.reading import read_batches
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch
from sluice.kafka.records.byte_prefilter import RecordSieve
from sluice.kafka.records.compression import inspect_decompressed
from sluice.kafka.records.records import varint
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_progress import SearchProgress
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.replay.position.expression_problems import sum_problems

if TYPE_CHECKING:
    from sluice.browse.search_record_matching import JudgedRecords, RecordJudge
    from sluice.schema.schema import Schema

__all__ = ["SearchProgress", "SearchSelection", "SearchStep", "check_expression", "search_topic"]

Unpacked = tuple[RecordBatch, bytes | memoryview]
"""Some records of a batch without compression, and its header with their number."""
_RECORDS_TOGETHER: Final = 4096
_BYTES_TOGETHER: Final = 2 * 1024 * 1024
_BYTES_A_PAUSE: Final = 32 * 1024 * 1024
"""After sifting so much, a search can be cancelled."""


@dataclass(frozen=True)
class SearchStep:
    """The records that were found since the last step, of one partition and in its order, and the totals so far."""

    records: Sequence[RawRecord]
    progress: SearchProgress


async def check_expression(selection: SearchSelection, schema: Schema | None, found: ResolvedRange) -> ResolvedRange:
    """Raise BrowseError if the expression doesn't fit the schema; else return the range, with any warning as a note."""
    try:
        warning = await asyncio.to_thread(selection.check_fields, schema) if selection.where else None
    except ValueError as error:
        raise BrowseError(str(error)) from error
    return found.with_note(warning) if warning else found


async def search_topic(
    session: KafkaSession,
    topic: str,
    resolved_range: ResolvedRange,
    selection: SearchSelection,
    schema: Schema | None = None,
    limit: int | None = None,
    *,
    count_only: bool = False,
    unevaluated: str | None = None,
) -> AsyncGenerator[SearchStep]:
    """Yield steps up to one whose progress has ``ended``. Close the generator (`aclosing`) to stop earlier.

    ``schema``: that of the values, for an expression; None: they are JSON. With ``count_only``, steps have no records.
    ``unevaluated``: ``All`` or a cause. The matches are then the records for which the expression fails for that cause.
    """
    try:
        selection.check()
        selection.check_keys(schema)
    except ValueError as error:
        raise BrowseError(str(error)) from error
    sieve = RecordSieve(_list_needles(selection))

    @cache
    def load_judge() -> RecordJudge:
        from sluice.browse.search_record_matching import RecordJudge  # late, since it loads numpy

        return RecordJudge(selection, schema, resolved_range, unevaluated)

    progress = SearchProgress(
        offsets=resolved_range.offsets,
        pinned=resolved_range.pinned,
        unevaluated=unevaluated,
        expired=resolved_range.expired,
    )
    reading = read_batches(session, topic, resolved_range.spans, topic_id=resolved_range.topic_id)
    async with aclosing(reading) as parts:
        async for span, batches, deleted, _ in parts:
            read_before = progress.read
            groups = _group_candidates(batches, sieve, resolved_range.from_ms)
            with _explain_corruption(topic, span.partition):
                while group := await _sift_next_group(groups):
                    room = None if limit is None else limit - progress.matches
                    found = load_judge().select(group, span, room, count_only=count_only)
                    progress = _add_found(progress, found, read=read_before + found.reached - span.start)
                    if progress.matches == limit and progress.read + progress.deleted < progress.offsets:
                        yield SearchStep(found.records, replace(progress, ended="Limit"))
                        return
                    if found.records:
                        yield SearchStep(found.records, progress)
            progress = _finish_span(progress, read_before, span.end - span.start, is_deleted=deleted)
            yield SearchStep((), progress)
    yield SearchStep((), replace(progress, ended="EndOfRange"))


@contextmanager
def _explain_corruption(topic: str, partition: int) -> Iterator[None]:
    try:
        yield
    except CorruptBatchError as error:
        raise BrowseError(f"partition {partition} of topic {topic} can't be read: {error}") from error


async def _sift_next_group(groups: Iterator[list[Unpacked]]) -> list[Unpacked] | None:
    """The next group that contains records, or None after the last one."""
    while True:
        # Another core decompresses and sifts, while this one decrypts the next answer.
        group = await asyncio.to_thread(next, groups, None)
        if group is None or group:
            return group


def _add_found(progress: SearchProgress, found: JudgedRecords, *, read: int) -> SearchProgress:
    return replace(
        progress,
        read=read,
        matches=progress.matches + found.matches,
        unjudged=progress.unjudged + found.unjudged,
        first_unjudged=progress.first_unjudged or found.first_unjudged,
        problems=sum_problems(progress.problems + found.problems),
        mismatched=progress.mismatched + found.mismatched,
        first_mismatch=progress.first_mismatch or found.first_mismatch,
        times=progress.widen_times(found.times),
    )


def _finish_span(progress: SearchProgress, read_before: int, size: int, *, is_deleted: bool) -> SearchProgress:
    """Count all ``size`` offsets of a span as read, or as deleted."""
    if is_deleted:
        return replace(progress, read=read_before, deleted=progress.deleted + size)
    return replace(progress, read=read_before + size)


def _list_needles(selection: SearchSelection) -> list[list[bytes]]:
    """For each condition, bytes of which a matching record contains at least one."""

    def with_length(data: bytes) -> bytes:
        return varint(len(data)) + data

    needles = [
        [selection.encode(selection.text)] if selection.text else [],
        [with_length(selection.encode(key)) for key in selection.keys],
        [selection.encode(prefix) for prefix in selection.key_prefixes],
    ]
    for header in selection.headers:
        name, equals, value = header.partition("=")
        needle = with_length(name.encode())
        if equals:
            needle += with_length(selection.encode(value))
        needles.append([needle])
    return needles


def _group_candidates(
    batches: Sequence[RecordBatch], sieve: RecordSieve, from_ms: int | None
) -> Iterator[list[Unpacked]]:
    """Decompress the batches, and yield the records that pass the ``sieve`` in groups to be parsed together.

    The sieve quickly rules out records by their bytes. An empty group only lets the caller pause or cancel during a
    long stretch without candidates.
    """
    group: list[Unpacked] = []
    records = size = sifted = 0

    def sift(data: bytes | memoryview) -> tuple[int, bytes, int]:
        return len(data), *sieve.sift(data, batch.records)

    for batch in batches:
        if from_ms is not None and batch.max_timestamp < from_ms:
            continue
        length, data, count = inspect_decompressed(batch.codec, batch.view[HEADER_BYTES:], sift)
        if data or count:
            group.append((replace(batch, records=count), data))
        records += count
        size += len(data)
        sifted += length
        if records >= _RECORDS_TOGETHER or size >= _BYTES_TOGETHER:
            yield group
            group = []
            records = size = sifted = 0
        elif sifted >= _BYTES_A_PAUSE:
            yield []
            sifted = 0
    yield group
