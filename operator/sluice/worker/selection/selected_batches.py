"""Batches selected for the target, with the position after them and the counts of what was left out."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.kafka.records.batch import HEADER_BYTES
from sluice.kafka.records.zero_copy import Pipe
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.position.expression_problems import ProblemCount, sum_problems
from sluice.plan.replay.position.offset_metadata import Counts, InvalidSample, limit_samples

NOTHING: Final = memoryview(b"")


class DeadLetterBatch(NamedTuple):
    """A batch for the dead-letter topic."""

    view: memoryview
    records: int


@dataclass(slots=True)
class OutputBatch:
    """A batch to write, or ``NOTHING`` if only the position advances. ``next_offset`` is the position after it.

    ``filtered``: records that rules left out on the way to that position; ``superseded`` to ``problems`` as in
    `Counts`. ``letters`` go to the dead-letter topic, in the transaction that commits that position.

    ``first_offset``: the position before it, known once it is sent; for error messages. ``piped`` as in `RecordBatch`.

    ``destination``: which of its source's target partitions it goes to. Where records were routed to several, only
    the last batch ``ends`` them: before it is sent, the position stays, and nothing may be committed.

    ``pace_seconds``: the time in which the worker's `MaximumRate` allows this batch and all that must be committed with
    it. It is 0 for the later ones of those batches, and without a maximum rate.

    ``offsets``: the source offset of each of its records, if the selection ``lists_offsets``.

    ``passed_over``: in a Redrive, the offsets on the way to ``next_offset`` whose dead letters still wait.
    """

    view: memoryview
    records: int
    next_offset: int
    filtered: int = 0
    superseded: int = 0
    present: int = 0
    invalid: int = 0
    samples: tuple[InvalidSample, ...] = ()
    letters: tuple[DeadLetterBatch, ...] = ()
    exhausted: int = 0
    unroutable: int = 0
    unresolvable: int = 0
    expired: int = 0
    foreign: int = 0
    copies: int = 0
    problems: tuple[ProblemCount, ...] = ()
    destination: int = 0
    ends: bool = True
    first_offset: int = 0
    piped: Pipe | None = None
    pace_seconds: float = 0.0
    offsets: Sequence[int] = ()
    passed_over: OffsetRanges = NO_OFFSETS

    def load(self) -> None:
        """Move the batch's piped bytes, if any, into ``view``."""
        if self.piped is not None:
            self.piped.read_into(self.view[HEADER_BYTES:])
            self.piped = None

    @property
    def size(self) -> int:
        """Bytes of the batch and of its dead letters."""
        return len(self.view) + sum(len(letter.view) for letter in self.letters)

    def counts(self) -> Counts:
        """Counts to add once the batch is written."""
        return Counts(
            records=self.records,
            bytes=len(self.view),
            filtered=self.filtered,
            superseded=self.superseded,
            present=self.present,
            invalid=self.invalid,
            exhausted=self.exhausted,
            unroutable=self.unroutable,
            unresolvable=self.unresolvable,
            expired=self.expired,
            foreign=self.foreign,
            copies=self.copies,
            samples=self.samples,
            problems=self.problems,
        )

    def absorb(self, step: OutputBatch) -> None:
        """Add the position, counts and dead letters of a following ``step`` that has no records to write."""
        self.next_offset = step.next_offset
        self.filtered += step.filtered
        self.superseded += step.superseded
        self.present += step.present
        self.invalid += step.invalid
        self.exhausted += step.exhausted
        self.unroutable += step.unroutable
        self.unresolvable += step.unresolvable
        self.expired += step.expired
        self.foreign += step.foreign
        self.copies += step.copies
        if step.samples:
            self.samples = limit_samples(self.samples + step.samples)
        if step.problems:
            self.problems = sum_problems(self.problems + step.problems)
        self.letters += step.letters
        self.passed_over |= step.passed_over
