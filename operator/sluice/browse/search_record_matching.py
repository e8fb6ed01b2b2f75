"""Decides which records match a search, with the same matching code as a replay's workers."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import repeat

import numpy as np
from numpy.typing import NDArray

from sluice.api.choices import OnError
from sluice.browse.reading import build_record
from sluice.browse.session import BrowseError
from sluice.cel.operations import TypeMismatch
from sluice.kafka.records.batch import RecordBatch
from sluice.kafka.records.columns import BatchColumns, RecordColumns, scan_columns
from sluice.kafka.records.compression import NONE
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_progress import ALL_CAUSES
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.replay.position.expression_problems import ProblemCount, sum_problems
from sluice.schema.schema import Schema
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.expression_match import ExpressionMatcher
from sluice.worker.selection.key_and_header_match import RecordMatcher
from sluice.worker.selection.record_rules import BytesMatch, ExpressionRule, HeaderRule, RecordRules


@dataclass(frozen=True)
class JudgedRecords:
    """The outcome for the records before the offset ``reached``."""

    reached: int
    matches: int
    records: Sequence[RawRecord]
    unjudged: int
    first_unjudged: str | None
    times: tuple[int, ...]
    """The earliest and the latest timestamp of the matches; empty if none has one."""
    problems: tuple[ProblemCount, ...] = ()
    """The ``unjudged`` records by cause."""
    mismatched: int = 0
    first_mismatch: str | None = None


class RecordJudge:
    """A compiled selection, with the times of its range. ``unevaluated`` is as for `search_topic`."""

    def __init__(
        self, selection: SearchSelection, schema: Schema | None, times: ResolvedRange, unevaluated: str | None = None
    ) -> None:
        self._unevaluated = unevaluated
        self._times = times
        self._matcher = RecordMatcher(_build_rules(selection))
        self._text = selection.encode(selection.text or "")
        bytes_cel = selection.bytes_cel
        self._bytes = ExpressionMatcher(ExpressionRule(bytes_cel, False, OnError.FAIL), None) if bytes_cel else None
        rule = ExpressionRule(selection.where, False, OnError.EXCLUDE) if selection.where else None
        try:
            self._expression = ExpressionMatcher(rule, schema) if rule else None
        except ValueError as error:
            raise BrowseError(f"the topic's schema is invalid: {error}; correct spec.schema of its Topic") from error

    def select(
        self,
        group: Sequence[tuple[RecordBatch, bytes | memoryview]],
        span: PartitionSpan,
        room: int | None,
        *,
        count_only: bool,
    ) -> JudgedRecords:
        """Judge the records of these batches within ``span``, up to ``room`` matches. Raises as `scan_columns`."""
        batches = BatchColumns.of([batch for batch, _ in group])
        payloads = [memoryview(data) for _, data in group]
        columns = scan_columns(replace(batches, codec=NONE, payloads=payloads), f"partition {span.partition}")
        wanted = self._matcher.select(columns, self._select_by_range_and_text(columns, span))
        mismatches: dict[int, TypeMismatch] = {}
        try:
            self._apply_bytes_expression(columns, wanted, span.partition)
            errors = self._apply_expression(columns, wanted, span.partition, mismatches)
        except InvalidRecordError as error:
            raise BrowseError(f"{error.cause}. Use a simpler expression") from error
        rows = np.flatnonzero(wanted)[:room]
        is_cut = room is not None and room < np.count_nonzero(wanted)
        reached = int(columns.offsets[rows[-1]]) + 1 if is_cut else min(batches.next_offset, span.end)
        # Records after the last match that fits count as unread, so their problems aren't reported.
        errors = [error for error in errors if error.offset < reached]
        mismatches = {row: mismatch for row, mismatch in mismatches.items() if columns.offsets[row] < reached}
        return JudgedRecords(
            reached=reached,
            matches=len(rows),
            records=[] if count_only else _build_records(columns, rows, span.partition),
            unjudged=len(errors),
            first_unjudged=_describe_first_error(errors, span.partition),
            times=_find_time_span(columns, rows),
            problems=sum_problems(errors),
            mismatched=len(mismatches),
            first_mismatch=_describe_first_mismatch(columns, mismatches, span.partition),
        )

    def _select_by_range_and_text(self, columns: RecordColumns, span: PartitionSpan) -> NDArray[np.bool_]:
        """For each record, whether it is in the range and its value contains the text."""
        wanted = (columns.offsets >= span.start) & (columns.offsets < span.end)
        if self._times.from_ms is not None:
            wanted &= columns.timestamps >= self._times.from_ms
        if self._times.to_ms is not None:
            wanted &= columns.timestamps < self._times.to_ms
        if self._text:
            rows = np.flatnonzero(wanted)
            value_starts = columns.values[rows].tolist()
            value_ends = columns.count_at[rows].tolist()
            positions = map(columns.data.find, repeat(self._text), value_starts, value_ends)
            wanted[rows] = np.fromiter(positions, np.int64, len(rows)) >= 0
        return wanted

    def _apply_bytes_expression(self, columns: RecordColumns, wanted: NDArray[np.bool_], partition: int) -> None:
        if not self._bytes:
            return
        for row, result in self._bytes.judge(columns, wanted.copy(), partition):
            wanted[row] = result is True

    def _apply_expression(
        self, columns: RecordColumns, wanted: NDArray[np.bool_], partition: int, mismatches: dict[int, TypeMismatch]
    ) -> list[ProblemCount]:
        """Clear the rows in ``wanted`` that the user's expression rejects, and return the evaluations that failed.

        If the search is for unevaluated records, it instead keeps exactly the rows that fail for the requested cause.
        Comparisons of incompatible types are added to ``mismatches`` by row.
        """
        errors: list[ProblemCount] = []
        if not self._expression:
            return errors
        for row, result in self._expression.judge(columns, wanted.copy(), partition, mismatches):
            if self._unevaluated:
                wanted[row] = not isinstance(result, bool) and self._unevaluated in (ALL_CAUSES, result.problem)
            elif result is False:
                wanted[row] = False
            elif result is not True:
                wanted[row] = False
                errors.append(ProblemCount(result.problem, 1, int(columns.offsets[row]), str(result)))
        return errors


def _build_rules(selection: SearchSelection) -> RecordRules:
    """The conditions on keys and headers, as a replay's workers receive them."""
    select = selection.build_select()
    keys = select.get("key", {})
    hash_range = keys.get("hashRange")
    key = BytesMatch(tuple(keys.get("exact", ())), tuple(keys.get("prefix", ())), keys.get("regex"))
    headers = []
    for header in select.get("headers", ()):
        value = BytesMatch(tuple(header["exact"])) if "exact" in header else None
        headers.append(HeaderRule(header["name"], value))
    return RecordRules(
        key=None if key == BytesMatch() else key,
        hash_range=(hash_range["from"], hash_range["to"]) if hash_range else None,
        headers=tuple(headers),
        exclude_replayed=selection.exclude_replayed,
    )


def _build_records(columns: RecordColumns, rows: NDArray[np.intp], partition: int) -> list[RawRecord]:
    data = memoryview(columns.data)
    parts = [column[rows].tolist() for column in (columns.offsets, columns.timestamps, columns.content, columns.ends)]
    return [
        build_record(partition, offset, time, data[begin:end]) for offset, time, begin, end in zip(*parts, strict=True)
    ]


def _find_time_span(columns: RecordColumns, rows: NDArray[np.intp]) -> tuple[int, ...]:
    times = columns.timestamps[rows]
    times = times[times >= 0]
    return (int(times.min()), int(times.max())) if len(times) else ()


def _describe_first_error(errors: Sequence[ProblemCount], partition: int) -> str | None:
    if not errors:
        return None
    return f"offset {errors[0].offset} of partition {partition}: {errors[0].reason}"


def _describe_first_mismatch(
    columns: RecordColumns, mismatches: Mapping[int, TypeMismatch], partition: int
) -> str | None:
    if not mismatches:
        return None
    row = next(iter(mismatches))
    return f"offset {columns.offsets[row]} of partition {partition}: {mismatches[row]}"
