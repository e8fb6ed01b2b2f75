"""Estimate of a replay's size and duration, from a few batches of its range."""

import math
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Any, Final

from sluice.api.choices import ExpressionProblem
from sluice.api.replay_estimate import ReplayEstimate, SampleRecord
from sluice.api.replay_plan import Place
from sluice.api.replay_selection import Provenance
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.expression_report import total_problems
from sluice.plan.replay.planning.selection import reads_target_values
from sluice.plan.replay.position.expression_problems import ProblemCount

MOST_SAMPLES: Final = 10
_BYTES_A_SECOND: Final = 50_000_000
"""Throughput of a worker, with brokers that have other work as well."""
_OPENED_SECONDS: Final = 4e-6
"""Time to decode a record, in order to filter it or change its headers."""
_VALUE_SECONDS: Final = 4e-6
"""Time to validate a value, or to read an id from one of its fields."""
_EXPRESSION_SECONDS: Final = 7e-5
"""Time to evaluate a CEL expression for a record."""


@dataclass(frozen=True, kw_only=True)
class SampledBatch:
    """A sampled batch: the offsets that it spans, its records, and how many of these would be copied or are invalid.

    ``bytes`` is the batch's size; ``time_ms`` its latest timestamp; ``met`` the batch's weight among the samples.
    """

    offsets: int
    records: int
    taken: int
    invalid: int
    bytes: int
    time_ms: int
    met: int = 1
    problems: tuple[tuple[Place, ProblemCount], ...] = ()

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> SampledBatch:
        """Parse a batch from the JSON of a dry run's result."""
        problems = tuple(
            ((topic, partition), ProblemCount(ExpressionProblem(cause), *rest))
            for (topic, partition), (cause, *rest) in value["problems"]
        )
        return cls(**{**value, "problems": problems})


def spread_samples(sizes: Sequence[int], count: int) -> list[tuple[int, int]]:
    """Up to ``count`` evenly spaced sample points in ranges of these ``sizes``: (index of range, offset in it)."""
    whole = sum(sizes)
    points, starts = min(count, whole), [0, *accumulate(sizes)]
    offsets = [(2 * step + 1) * whole // (2 * points) for step in range(points)]
    numbers = [bisect_right(starts, offset) - 1 for offset in offsets]
    return [(number, offset - starts[number]) for number, offset in zip(numbers, offsets, strict=True)]


def estimate_replay(
    spec: ReplayJobSpec,
    offsets: int,
    workers: int,
    batches: Sequence[SampledBatch],
    samples: Sequence[SampleRecord] = (),
    problem: str | None = None,
) -> ReplayEstimate:
    """Extrapolate a replay's records, bytes and duration from sampled batches to all of its ``offsets``.

    A batch is sampled with a chance in proportion to the offsets that it spans, so the batches' mean per offset is that
    of the range.
    """
    problems = []
    for count in total_problems(problem for batch in batches for problem in batch.problems):
        affected = _extrapolate(offsets, batches, [_count_affected(batch, count.cause) for batch in batches])
        problems.append(count.model_copy(update={"records": max(1, affected)}))
    records = _extrapolate(offsets, batches, [batch.taken for batch in batches])
    size = _extrapolate(offsets, batches, [batch.bytes * batch.taken / max(1, batch.records) for batch in batches])
    source_records = _extrapolate(offsets, batches, [batch.records for batch in batches])
    source_bytes = _extrapolate(offsets, batches, [batch.bytes for batch in batches])
    reading = source_bytes / _BYTES_A_SECOND + source_records * _estimate_seconds_per_record(spec)
    return ReplayEstimate(
        records=records,
        bytes=size,
        invalid=_extrapolate(offsets, batches, [batch.invalid for batch in batches]),
        expression_problems=problems or None,
        seconds=_seconds(spec, reading / workers, records, size, [batch.time_ms for batch in batches if batch.taken]),
        looked_at=sum(batch.records for batch in batches),
        problem=problem,
        samples=list(samples[:MOST_SAMPLES]),
    )


def _extrapolate(offsets: int, batches: Sequence[SampledBatch], amounts: Sequence[float]) -> int:
    """The total for a range of ``offsets``, from the amount in each batch. Each batch counts by its weight."""
    draws = sum(batch.met for batch in batches)
    if not draws:
        return 0
    per_offset = sum(batch.met * amount / batch.offsets for batch, amount in zip(batches, amounts, strict=True))
    return round(offsets * per_offset / draws)


def _count_affected(batch: SampledBatch, cause: ExpressionProblem) -> int:
    return sum(count.records for _, count in batch.problems if count.cause is cause)


def _seconds(spec: ReplayJobSpec, reading: float, records: int, size: int, times_ms: Sequence[int]) -> int | None:
    """The replay's duration, which the workers' speed or the pace decides; None if it can't be estimated.

    The workers need ``reading`` seconds at full speed, and copy ``records`` that take ``size`` bytes. ``times_ms`` has
    the timestamps of the sampled batches that have such records.
    """
    durations = [reading]
    pace = spec.pace
    if pace is None:
        return math.ceil(durations[0])
    if pace.records_per_second:
        durations.append(records / pace.records_per_second)
    if pace.bytes_per_second:
        durations.append(size / pace.bytes_per_second)
    if pace.original is not None:
        if pace.original.longest_gap_seconds is not None:
            # The samples don't show how many gaps between records the limit would shorten.
            return None
        original_ms = max(times_ms, default=0) - min(times_ms, default=0)
        durations.append(original_ms / 1000 / pace.original.factor)
    return math.ceil(max(durations))


def _estimate_seconds_per_record(spec: ReplayJobSpec) -> float:
    """The time that a worker spends on each record that it reads, in addition to copying its bytes."""
    seconds = 0.0
    changes_headers = spec.headers or spec.provenance is not Provenance.NONE
    if changes_headers or spec.select or spec.exclude_replayed or spec.skip_present:
        seconds += _OPENED_SECONDS
    if spec.validation:
        seconds += _OPENED_SECONDS + _VALUE_SECONDS
    if spec.select and spec.select.value:
        seconds += _EXPRESSION_SECONDS
    if reads_target_values(spec):
        seconds += _VALUE_SECONDS
    return seconds
