"""Decompresses batches, selects and changes their records, and packs the records into new batches."""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain
from operator import attrgetter
from typing import Final, NamedTuple

import numpy as np

from sluice.api.dead_letters import SOURCE_HEADER
from sluice.kafka.record_errors import CorruptBatchError, RefusedError
from sluice.kafka.records.codec import ByteRanges, Ints, Mask
from sluice.kafka.records.columns import BatchColumns, ExpansionFactor, RecordColumns, TooMuchError, scan_columns
from sluice.kafka.records.compression import choose_codec
from sluice.kafka.records.packing import pack_batches
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.position.expression_problems import ProblemCount, sum_problems
from sluice.worker.pace.original_timing import Grain, no_grain
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.selection.deduplication import Deduplicator, SiftedRecords, keep_all
from sluice.worker.selection.expression_match import compile_expressions
from sluice.worker.selection.header_changes import HeaderEdit
from sluice.worker.selection.key_and_header_match import compile_matcher
from sluice.worker.selection.record_rules import RecordRules
from sluice.worker.selection.schema_conversion import TOO_LARGE, convert_and_validate
from sluice.worker.selection.schema_validation import Wrong, compile_validators, dead_letters
from sluice.worker.selection.selected_batches import NOTHING, OutputBatch
from sluice.worker.selection.share_group_originals import ERROR_HEADERS
from sluice.worker.selection.split_by_rate_limit import pack_portions
from sluice.worker.selection.target_partition_choice import RoutedRecords, Routing

_ONE_EMPTY_BATCH: Final = ((NOTHING, 0),)
"""Takes the place of the packed batches if there are no records to write, so that the position still moves."""


class _Opened(NamedTuple):
    """Opened batches: the records as they were ``fetched``, and as rules judge them, with the rules' results."""

    batches: BatchColumns
    fetched: RecordColumns
    columns: RecordColumns
    in_range: Mask
    selected: Mask
    sifted: SiftedRecords
    problems: Sequence[ProblemCount]


@dataclass(frozen=True, slots=True, kw_only=True)
class BatchOpener:
    """Filters and repacks a partition's batches, for offsets before ``end`` and times in ``[from_ms, to_ms)``.

    ``limit`` is the target's largest batch in bytes, and ``expansion`` tracks the compression ratio. The other fields
    are those of `PartitionSelection`.
    """

    end: int
    from_ms: int | None
    to_ms: int | None
    rules: RecordRules
    limit: int
    where: str
    source: str
    deduplicator: Deduplicator | None = None
    routing: Routing | None = None
    grain_ms: Grain = no_grain
    expansion: ExpansionFactor = field(default_factory=ExpansionFactor)
    codecs: Sequence[int | None] = ()
    maximum_rate: MaximumRate | None = None
    select: Callable[[Ints], Mask] | None = None
    lists_offsets: bool = False
    gaps: OffsetRanges = NO_OFFSETS
    lists_passed_over: bool = False

    def output_batches(self, batches: BatchColumns, position: int, following: int) -> Iterator[OutputBatch]:
        """Batches to write from ``batches``, after which the position is ``following``.

        Unchanged batches that are available ``whole`` are sent as they are; the rest is packed into as few as possible.

        Raises:
            CorruptBatchError: the bytes are damaged.
            RefusedError: a record is too large for the target.
            InvalidRecordError: a value is invalid, or can't be judged by, and the replay is to fail then.
        """
        while True:  # with a maximum rate, the batches are opened again for each few portions
            try:
                outputs = self._open_batches(batches, position, following)
                output = next(outputs)  # the steps that need much memory run before the first output
            except TooMuchError:  # the batches don't fit in memory together, so process each half separately
                if len(batches.records) == 1:
                    raise RefusedError(f"{self.where}, offset {batches.base_offsets[0]}: {TOO_LARGE}") from None
                first_half, second_half = batches.halves()
                between = min(max(first_half.next_offset, position), following)
                yield from self.output_batches(first_half, position, between)
                yield from self.output_batches(second_half, between, following)
                return
            for batch in chain((output,), outputs):
                position = batch.next_offset
                yield batch
            if self.maximum_rate is None or position >= following:
                return

    def _open_batches(self, batches: BatchColumns, position: int, following: int) -> Iterator[OutputBatch]:
        """Decompress ``batches``, select and deduplicate their records, and return the batches to write.

        The result has at least one batch, and moves the position from ``position`` to ``following``. With a maximum
        rate it may stop earlier. `TooMuchError` is only raised before the first batch.
        """
        fetched = self._scan(batches)
        columns, in_range, selected, nowhere, problems = self._select(fetched, batches, position)
        try:
            if self.deduplicator is None:
                sifted = keep_all(selected)
            else:
                sifted = self.deduplicator.sift_with_tombstones(columns, selected, in_range)
        except CorruptBatchError as error:
            raise self._locate_error(error, batches) from None
        # These dead letters have no original record, or are another group's. Routing counts them.
        if nowhere is not None:
            sifted = replace(sifted, wanted=sifted.wanted | nowhere)
        opened = _Opened(batches, fetched, columns, in_range, selected, sifted, problems)
        if self.maximum_rate is None:
            return self._pack_opened(opened, position, following)
        offsets = columns.offsets[sifted.wanted].tolist()
        return iter(pack_portions(self.maximum_rate, partial(self._pack_between, opened), offsets, position, following))

    def _pack_between(self, opened: _Opened, position: int, following: int) -> Iterator[OutputBatch]:
        """As `_pack_opened`, for those of the records that lie between the two positions."""
        offsets, sifted = opened.columns.offsets, opened.sifted
        within = (offsets >= position) & (offsets < following)
        some = SiftedRecords(sifted.wanted & within, sifted.superseded & within, sifted.present & within)
        return self._pack_opened(opened._replace(in_range=opened.in_range & within, sifted=some), position, following)

    def _pack_opened(self, opened: _Opened, position: int, following: int) -> Iterator[OutputBatch]:
        """Convert, validate, route and pack the wanted records, and yield the batches to write.

        A position is the source offset up to which the partition is copied. Together, the batches move it from
        ``position`` to ``following``. Each record that isn't written, and each problem of the replay's expression, is
        counted in the batch that moves the position past it, so that the count is committed exactly once.
        """
        # `fetched` keeps the records as they were read, because invalid ones become dead letters in that form.
        batches, fetched, columns, in_range, _, sifted, expression_problems = opened
        wanted = sifted.wanted
        invalid: Wrong = ()  # each invalid record's index and violation, in the order of the offsets
        try:
            # Validation comes after selection, because a record that isn't written doesn't have to be valid. In a
            # redrive, the schema depends on the record's destination, so routing validates it.
            has_one_schema = self.rules.values is not None and self.rules.values.schema is not None
            if self.rules.mappings or has_one_schema:
                columns, wanted, invalid = convert_and_validate(
                    self.rules, columns, wanted, self._partition, self.where
                )
            chosen = np.nonzero(wanted)[0]  # the indexes of the records to write
            if self.routing is None:
                routed = None
                new_headers = self._tails(columns, chosen)
            else:
                routed = self.routing.route(columns, chosen)
                new_headers = self._tails(routed.columns, routed.chosen)
        except CorruptBatchError as error:
            raise self._locate_error(error, batches) from None

        # A record is left out because a rule filtered it, because a later record supersedes it, or because it is
        # already present. For each of these reasons, count such records before each chosen record.
        filtered = in_range & ~(sifted.wanted | sifted.superseded | sifted.present)
        left_out_before = [_passed(mask, chosen) for mask in (filtered, sifted.superseded, sifted.present)]

        # Routed records are grouped by target partition, and so aren't in offset order. Only the last batch can move
        # the position, and it gets all counts.
        if self.routing is not None and routed is not None:
            totals = _count_routed(routed, left_out_before, following)
            totals.problems = _sum_between(expression_problems, position, following)
            if self.lists_passed_over:
                totals.passed_over = self._list_passed_over(opened, routed.unsent, position, following)
            self._add_invalid(totals, fetched, [*invalid, *routed.wrong], batches.codec)
            routed_batches = self._pack_routed(routed, new_headers, batches.codec, self.routing)
            yield from _ending_together(routed_batches, position, totals)
            return

        # Without routing, every batch moves the position: after n chosen records are written, it is positions[n].
        positions = [*columns.offsets[chosen].tolist(), following]
        packed = self._pack(batches, columns, wanted, new_headers) if len(chosen) else _ONE_EMPTY_BATCH
        for output in self._count_packed(packed, positions, left_out_before):
            output.problems = _sum_between(expression_problems, position, output.next_offset)
            position = output.next_offset
            invalid_in_output = [finding for finding in invalid if columns.offsets[finding[0]] < position]
            invalid = invalid[len(invalid_in_output) :]
            self._add_invalid(output, fetched, invalid_in_output, batches.codec)
            yield output

    def _list_passed_over(self, opened: _Opened, unsent: Sequence[int], position: int, following: int) -> OffsetRanges:
        """The offsets between the two positions whose dead letters weren't selected, or have the indexes ``unsent``.

        A range continues up to the next record, so that transaction markers and gaps don't split it.
        """
        offsets = opened.fetched.offsets
        # With latestPerKey, a key's older dead letters must stop waiting too, or they would later follow its latest.
        is_handled = opened.sifted.wanted | (opened.selected & (opened.columns.key_sizes >= 0))
        is_handled[list(unsent)] = False
        between = (offsets >= position) & (offsets < following) & ~self.find_in_gaps(offsets)
        changes = np.flatnonzero(np.diff(~is_handled[between], prepend=False, append=False))
        bounds = np.append(offsets[between], following)[changes].tolist()
        return OffsetRanges.of(zip(bounds[::2], bounds[1::2], strict=True))

    def find_in_gaps(self, offsets: Ints) -> Mask:
        """A mask of those of the ascending ``offsets`` that are in a gap."""
        if not self.gaps or not len(offsets):
            return np.zeros(len(offsets), np.bool_)
        nearby = self.gaps.within(int(offsets[0]), int(offsets[-1]) + 1)
        bounds = np.fromiter(chain.from_iterable(nearby), np.int64)
        # Starts and ends alternate, so an offset in a gap has an odd number of bounds at or before it.
        in_gaps: Mask = np.searchsorted(bounds, offsets, side="right") % 2 == 1
        return in_gaps

    def _count_packed(
        self, packed: Iterable[tuple[memoryview, int]], positions: list[int], passed: Sequence[Ints]
    ) -> Iterator[OutputBatch]:
        """Yield each packed batch with its position, and with the counts of the records that were left out.

        ``packed`` has each batch's bytes and number of records. After n records are written, the partition is at
        ``positions[n]``. ``passed`` has three arrays, for the filtered, the superseded and the already present records.
        Entry n of each is the number of such records before that position.
        """
        written = 0
        totals_before = [0, 0, 0]
        for view, count in packed:
            first = written
            written += count
            totals = [int(sums[written]) for sums in passed]
            left_out, superseded, present = (now - before for now, before in zip(totals, totals_before, strict=True))
            totals_before = totals
            output = OutputBatch(view, count, positions[written], left_out, superseded, present)
            if self.lists_offsets and count:
                span = range(positions[first], positions[written - 1] + 1)
                output.offsets = span if len(span) == count else array("q", positions[first:written])
            yield output

    def opened(self, batches: BatchColumns, position: int) -> tuple[RecordColumns, tuple[ProblemCount, ...], Mask]:
        """Parse ``batches``. Returns their records, the expression's problems, and a mask of the selected records.

        Raises:
            CorruptBatchError: the bytes are damaged.
            InvalidRecordError: an expression says nothing about a record, and the replay is to fail then.
            TooMuchError: as `BatchColumns.unpacked`.
        """
        columns, _, selected, _, problems = self._select(self._scan(batches), batches, position)
        return columns, sum_problems(problems), selected

    @property
    def _partition(self) -> int:
        return int(self.source.rpartition("/")[2])

    def _scan(self, batches: BatchColumns) -> RecordColumns:
        columns = scan_columns(batches, self.where)
        self.expansion.factor = max(1.0, len(columns.data) / max(1, batches.packed_bytes))
        return columns

    def _select(
        self, columns: RecordColumns, batches: BatchColumns, position: int
    ) -> tuple[RecordColumns, Mask, Mask, Mask | None, Sequence[ProblemCount]]:
        """Apply the range, the key and header rules, and the expression to the records.

        Return the records, a mask of those in the range, a mask of those selected, the mask ``nowhere``, and the
        problems of evaluating the expression.

        A share group's dead letters only point to their original records, and are first replaced by them. ``nowhere``
        marks those whose original is gone, if they match the rules for Kafka's error headers, because nothing else is
        known about them. It also marks the dead letters of other groups, and is None for other replays.
        """
        among = in_range = self._in_range(columns, position)
        nowhere = None
        problems: Sequence[ProblemCount] = ()
        try:
            if self.routing is not None and self.routing.originals is not None:
                columns, nowhere = self.routing.originals.restore(columns, in_range)
                among = in_range & ~nowhere
                error_header_rules = tuple(rule for rule in self.rules.headers if rule.name.startswith(ERROR_HEADERS))
                nowhere = compile_matcher(RecordRules(headers=error_header_rules)).select(columns, nowhere)
            # Another group's dead letter must not fail the expression, or take the place of one with the same key.
            if self.routing is not None and (foreign := self.routing.find_foreign(columns, in_range)) is not None:
                among = among & ~foreign
                nowhere = foreign if nowhere is None else nowhere | foreign
            selected = compile_matcher(self.rules).select(columns, among)
            if self.rules.expression is not None:
                evaluator = compile_expressions(self.rules.expression, self.rules.read_by)
                selected, problems = evaluator.select(
                    columns, selected, self._partition, self.where, spares_tombstones=self.rules.keeps_tombstones
                )
        except CorruptBatchError as error:
            raise self._locate_error(error, batches) from None
        return columns, in_range, selected, nowhere, problems

    def _locate_error(self, error: CorruptBatchError, batches: BatchColumns) -> CorruptBatchError:
        where = f"{self.where}, offset {batches.base_offsets[0]} or after"
        return CorruptBatchError(f"{where}: {error.cause}", advice=error.advice)

    def _add_invalid(self, output: OutputBatch, columns: RecordColumns, wrong: Wrong, codec: int) -> None:
        """Attach count, samples and dead letters of invalid records to the batch that moves the position past them."""
        if wrong and self.rules.values is not None:
            validators = compile_validators(self.rules.values)
            output.invalid = len(wrong)
            output.samples = output.samples or validators.samples(columns, wrong)
            if (dead := self.rules.values.dead_letters) is not None:
                # A Redrive of Sluice's own dead letters adds no further source, because the latest is their origin.
                source = None if SOURCE_HEADER.startswith(self.rules.drop_prefixes) else self.source
                output.letters = dead_letters(dead, columns, wrong, codec, source, self.where)

    def _in_range(self, columns: RecordColumns, position: int) -> Mask:
        in_range = (columns.offsets >= position) & (columns.offsets < self.end)
        if self.from_ms is not None:
            in_range &= columns.timestamps >= self.from_ms
        if self.to_ms is not None:
            in_range &= columns.timestamps < self.to_ms
        if self.select is not None:
            in_range &= self.select(columns.offsets)
        if self.gaps:
            in_range &= ~self.find_in_gaps(columns.offsets)
        return in_range

    def _pack(
        self, batches: BatchColumns, columns: RecordColumns, wanted: Mask, tails: Sequence[ByteRanges] | None
    ) -> Iterator[tuple[memoryview, int]]:
        """Yield batches with the wanted records, each with its number of records.

        ``tails`` are the records' new headers, or None if those don't change. A fetched batch is reused as it is if all
        its records are wanted and unchanged, and it suits the target. All other records are packed again.
        """
        chosen = np.nonzero(wanted)[0]
        grain_ms = self.grain_ms()
        if not batches.whole or tails is not None or self.rules.mappings:
            yield from self._encode(columns, chosen, tails, batches.codec)
            return
        # Each fetched batch has the records chosen[first:end]. If those are all its records, it may stay as it is.
        wanted_before = np.concatenate((np.zeros(1, np.int64), np.cumsum(wanted)))
        bounds = wanted_before[columns.firsts].tolist()
        packed = 0
        for batch, first, end in zip(batches.whole, bounds[:-1], bounds[1:], strict=True):
            stays = (
                end - first == batch.records
                and batch.intact(self.limit)
                and self._choose_codec(batch.codec) == batch.codec
                and (grain_ms is None or batch.span_ms <= grain_ms)
            )
            if stays and end > first:
                yield from self._encode(columns, chosen[packed:first], None, batch.codec)
                yield batch.view, batch.records
                packed = end
        yield from self._encode(columns, chosen[packed:], None, batches.codec)

    def _pack_routed(
        self, ways: RoutedRecords, tails: Sequence[ByteRanges] | None, codec: int, routing: Routing
    ) -> Iterator[OutputBatch]:
        """Batches of each target partition, with no position yet; records keep their order within a partition."""
        if not len(ways.destinations):
            return
        by_destination = np.argsort(ways.destinations, kind="stable")
        if ways.codecs is None:
            codecs = np.full(len(ways.chosen), codec)
        else:
            codecs = np.where(ways.codecs < 0, codec, ways.codecs)
        # A new batch starts wherever the destination or the codec changes.
        changes = np.diff(ways.destinations[by_destination]) | np.diff(codecs[by_destination])
        edges = np.flatnonzero(changes) + 1
        for indexes in np.split(by_destination, edges.tolist()):
            destination = int(ways.destinations[indexes[0]])
            codec = self._choose_codec(int(codecs[indexes[0]]), destination)
            some = None if tails is None else [part.of(indexes) for part in tails]
            limit = routing.limit(destination) or self.limit
            for view, count in pack_batches(ways.columns, ways.chosen[indexes], some, codec, limit, self.where):
                yield OutputBatch(view, count, 0, destination=destination)

    def _choose_codec(self, codec: int, destination: int = 0) -> int:
        return choose_codec(codec, self.codecs[destination] if self.codecs else None)

    def _tails(self, columns: RecordColumns, chosen: Ints) -> Sequence[ByteRanges] | None:
        return HeaderEdit(self.rules, self.source).tails(columns, chosen) if len(chosen) else None

    def _encode(
        self, columns: RecordColumns, chosen: Ints, tails: Sequence[ByteRanges] | None, codec: int
    ) -> Iterator[tuple[memoryview, int]]:
        for begin, end in _together(columns.timestamps[chosen], self.grain_ms()):
            some = slice(begin, end)
            parts = None if tails is None else [part.of(some) for part in tails]
            yield from pack_batches(columns, chosen[some], parts, self._choose_codec(codec), self.limit, self.where)


def _together(timestamps: Ints, grain_ms: int | None) -> Iterator[tuple[int, int]]:
    """Bounds of records that may be written together: the latest of them is so much later than the first, at most."""
    if grain_ms is None:
        yield 0, len(timestamps)
        return
    latest = np.maximum.accumulate(timestamps)
    begin = 0
    while begin < len(latest):
        end = int(np.searchsorted(latest, latest[begin] + grain_ms, side="right"))
        yield begin, end
        begin = end


def _passed(mask: Mask, chosen: Ints) -> Ints:
    """Number of records in ``mask`` before each chosen record, followed by the total."""
    sums = np.cumsum(mask)
    return np.append(sums[chosen], sums[-1:] if len(sums) else 0)


def _count_routed(ways: RoutedRecords, passed: Sequence[Ints], following: int) -> OutputBatch:
    """An empty batch that moves the position to ``following``, and counts the records that weren't routed."""
    left_out, superseded, present = (int(sums[-1]) for sums in passed)
    step = OutputBatch(NOTHING, 0, following, left_out, superseded, present + ways.repeated, copies=ways.copies)
    step.exhausted = ways.exhausted
    step.unroutable = ways.unroutable
    step.unresolvable = ways.unresolvable
    step.foreign = ways.foreign
    step.samples = ways.samples
    return step


def _sum_between(problems: Sequence[ProblemCount], position: int, following: int) -> tuple[ProblemCount, ...]:
    """The counts of the ``problems`` between two positions. They are committed with the second, and so only once."""
    if not problems:
        return ()
    begin, end = (bisect_left(problems, offset, key=attrgetter("offset")) for offset in (position, following))
    return sum_problems(problems[begin:end])


def _ending_together(shares: Iterable[OutputBatch], position: int, step: OutputBatch) -> Iterator[OutputBatch]:
    """``shares``, of which only the last brings the position from ``position`` to where ``step`` does."""
    last: OutputBatch | None = None
    for share in shares:
        if last is not None:
            yield last
        last = share
        last.next_offset, last.ends = position, False
    if last is None:
        yield step
    else:
        last.ends = True
        last.absorb(step)
        yield last
