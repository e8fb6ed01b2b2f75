"""Applies a replay's rules to a few sample batches, for a dry run: ``python -m sluice.worker.dry_run``.

The operator starts this as a short-lived process, since decompressing and filtering batches can take much memory.
It reads a `DryRunInput` as JSON, and writes a `DryRunResult`.
"""

import base64
import contextlib
import errno
import json
import os
import sys
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from sluice.kafka.record_errors import RefusedError, ReplayError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.estimate import MOST_SAMPLES, SampledBatch
from sluice.plan.replay.position.offset_metadata import invalid_sample
from sluice.schema.child_process import MOST_MEMORY, limit_own_process
from sluice.worker.migration_samples import MigrationSample, choose_samples, sample_migration
from sluice.worker.selection.record_rules import RecordRules, RedriveRules

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Mask
    from sluice.kafka.records.columns import RecordColumns

OUT_OF_MEMORY: Final = 3
"""The exit code of a process that has reached its memory limit."""
_ANY: Final = 2**62
_SAMPLES_EACH: Final = 2
"""Sample records taken from one batch; few, so that samples come from all over the range."""


@dataclass(frozen=True, kw_only=True)
class DryRunBatch:
    """A sampled batch of ``topic``, with its partition's range. ``met`` counts the sampled offsets that lay in it.

    ``start`` and ``end`` are offsets, times are Unix milliseconds; ``end`` and ``to_ms`` are exclusive. ``gaps``
    is the text of the `OffsetRanges` that the plan leaves out.
    """

    topic: str
    partition: int
    data: bytes
    from_ms: int | None = None
    to_ms: int | None = None
    met: int = 1
    start: int = 0
    end: int = _ANY
    gaps: str = ""


@dataclass(frozen=True)
class DryRunInput:
    """Input of a dry run: sampled batches, and rules by topic. With ``full``, samples show keys and values in part.

    ``redrive``: destinations of the records, if they are dead letters.
    """

    rules: Mapping[str, RecordRules]
    specimens: tuple[DryRunBatch, ...]
    full: bool = False
    redrive: RedriveRules | None = None

    def to_json(self) -> str:
        """Serialize the input for the dry run's process."""
        rules = {topic: topic_rules.as_json() for topic, topic_rules in self.rules.items()}
        rows = [{**asdict(sample), "data": base64.b64encode(sample.data).decode()} for sample in self.specimens]
        redrive = None if self.redrive is None else asdict(self.redrive)
        return json.dumps({"rules": rules, "specimens": rows, "full": self.full, "redrive": redrive})

    @classmethod
    def from_json(cls, text: str) -> DryRunInput:
        """Parse the dry run's input."""
        value = json.loads(text)
        rows = [{**row, "data": base64.b64decode(row["data"])} for row in value["specimens"]]
        rules = {topic: RecordRules.read(topic_rules) for topic, topic_rules in value["rules"].items()}
        specimens, redrive = tuple(DryRunBatch(**row) for row in rows), RedriveRules.read(value["redrive"])
        return cls(rules, specimens, value["full"], redrive)


@dataclass(frozen=True)
class DryRunResult:
    """Result of a dry run. ``samples`` are `SampleRecord`s as JSON; ``problem`` is what would end the replay.

    ``migrated`` has the contents of records, and so is empty without `DryRunInput.full`.
    """

    batches: tuple[SampledBatch, ...]
    samples: tuple[dict[str, Any], ...]
    problem: str | None = None
    migrated: tuple[MigrationSample, ...] = ()

    def to_json(self) -> str:
        """Serialize the result for the operator."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> DryRunResult:
        """Parse the dry run's result."""
        value = json.loads(text)
        batches = tuple(map(SampledBatch.read, value["batches"]))
        migrated = tuple(MigrationSample(**row) for row in value["migrated"])
        return cls(batches, tuple(value["samples"]), value["problem"], migrated)


def run_trial(trial: DryRunInput) -> DryRunResult:
    """Apply the rules to every sampled batch. The first error that would end the replay is reported, not raised."""
    batches: list[SampledBatch] = []
    samples: list[dict[str, Any]] = []
    migrated: list[MigrationSample] = []
    problem: str | None = None
    for sample in trial.specimens:
        where = f"{sample.topic}-{sample.partition}"
        try:
            for batch in split_batches(memoryview(bytearray(sample.data)), where):
                sampled, shown = _sample_batch(trial, sample, batch, where, migrated)
                batches.append(sampled)
                samples += shown
        except ReplayError as error:
            problem = problem or str(error)
    return DryRunResult(tuple(batches), tuple(samples[:MOST_SAMPLES]), problem, choose_samples(migrated))


def _sample_batch(
    trial: DryRunInput, sample: DryRunBatch, batch: RecordBatch, where: str, migrated: list[MigrationSample]
) -> tuple[SampledBatch, list[dict[str, Any]]]:
    """Apply the rules to one sampled batch, and return its counts and descriptions of its first selected records.

    Examples of migrated values are appended to ``migrated``, even if an invalid record then raises an error.
    """
    from sluice.kafka.records.columns import BatchColumns
    from sluice.worker.selection.decompress_and_repack import BatchOpener

    # A batch may reach beyond the range, at both ends: only what lies inside counts.
    gaps = OffsetRanges.parse(sample.gaps)
    planned = OffsetRanges.between(sample.start, sample.end) - gaps
    offsets = max(1, planned.within(batch.base_offset, batch.next_offset).count)
    if batch.control or not batch.records:
        return SampledBatch(
            offsets=offsets, records=0, taken=0, invalid=0, bytes=0, time_ms=batch.max_timestamp, met=sample.met
        ), []
    rules = trial.rules[sample.topic]
    opener = BatchOpener(
        end=sample.end,
        from_ms=sample.from_ms,
        to_ms=sample.to_ms,
        rules=rules,
        limit=_ANY,
        where=where,
        source=f"{sample.topic}/{sample.partition}",
        gaps=gaps,
    )
    columns, problems, taken = opener.opened(BatchColumns.of([batch]), sample.start)
    inside = (columns.offsets >= sample.start) & (columns.offsets < sample.end) & ~opener.find_in_gaps(columns.offsets)
    records = int(inside.sum())
    if trial.full:
        migrated += sample_migration(rules, columns, taken, sample.topic, sample.partition)
    columns, chosen, invalid = _choose_records(trial, sample, columns, taken, where)
    shown = [_describe_record(trial, sample, columns, index) for index in chosen[:_SAMPLES_EACH]]
    size = len(batch.view) * records // batch.records
    latest = int(columns.timestamps[inside].max()) if records else batch.max_timestamp
    place = (sample.topic if len(trial.rules) > 1 else "", sample.partition)
    located = tuple((place, problem) for problem in problems)
    return SampledBatch(
        offsets=offsets,
        records=records,
        taken=len(chosen),
        invalid=invalid,
        bytes=size,
        time_ms=latest,
        met=sample.met,
        problems=located,
    ), shown


def _choose_records(
    trial: DryRunInput, sample: DryRunBatch, columns: RecordColumns, taken: Mask, where: str
) -> tuple[RecordColumns, list[int], int]:
    """The records as they would be written, the indexes of the ``taken`` that would be, and the number of invalid."""
    rules = trial.rules[sample.topic]
    if trial.redrive is not None:
        from sluice.worker.selection.redrive_routing import RedriveRouting

        ways = RedriveRouting(trial.redrive, where, rules.values).route(columns, taken.nonzero()[0])
        return columns, ways.chosen.tolist(), len(ways.wrong)
    from sluice.kafka.records.columns import TooMuchError
    from sluice.worker.selection.schema_conversion import TOO_LARGE, convert_and_validate

    try:
        written, valid, wrong = convert_and_validate(rules, columns, taken, sample.partition, where)
    except TooMuchError:
        raise RefusedError(f"{where}, offset {columns.offsets[0]}: {TOO_LARGE}") from None
    return written, valid.nonzero()[0].tolist(), len(wrong)


def _cut_part(columns: RecordColumns, begin: int, size: int) -> bytes | None:
    """The bytes of a key or a value. A negative size stands for null."""
    return None if size < 0 else columns.data[begin : begin + size]


def _describe_record(trial: DryRunInput, sample: DryRunBatch, columns: RecordColumns, index: int) -> dict[str, Any]:
    from sluice.kafka.records.headers import read_headers

    key = _cut_part(columns, int(columns.keys[index]), int(columns.key_sizes[index]))
    value = _cut_part(columns, int(columns.values[index]), int(columns.value_sizes[index]))
    at = int(columns.headers_at[index])
    end = int(columns.ends[index])
    count = int(columns.counts[index])
    entry: dict[str, Any] = {
        "topic": sample.topic,
        "partition": sample.partition,
        "offset": int(columns.offsets[index]),
        "timestamp": _date(int(columns.timestamps[index])),
        "keyBytes": None if key is None else len(key),
        "valueBytes": None if value is None else len(value),
        "headers": [header.name.decode(errors="replace") for header in read_headers(columns.data, at, end, count)],
    }
    if trial.full:
        shown = invalid_sample(0, "", key, value)
        entry |= {"key": shown.key, "value": shown.value}
    return entry


def _date(time_ms: int) -> str | None:
    """RFC 3339; None for what no calendar has: producers write anything."""
    with contextlib.suppress(ValueError, OverflowError, OSError):
        return datetime.fromtimestamp(time_ms / 1000, UTC).isoformat()
    return None


def main() -> None:
    """Run the dry run from standard input, and write its result to standard output."""
    limit_own_process(DATA=MOST_MEMORY)
    # numpy's linear algebra, which nothing here uses, would start a thread for each core.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    try:
        sys.stdout.write(run_trial(DryRunInput.from_json(sys.stdin.read())).to_json())
    except MemoryError:
        sys.exit(OUT_OF_MEMORY)
    except OSError as error:  # of a buffer that is mapped
        if error.errno != errno.ENOMEM:
            raise
        sys.exit(OUT_OF_MEMORY)


if __name__ == "__main__":
    main()
