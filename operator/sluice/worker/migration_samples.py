"""A few records of a dry run before and after their migration, decoded."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from sluice.plan.browse.decoding import decode_part
from sluice.schema.framing import VALUE_HEADER
from sluice.schema.record_schema_version_lookup import VersionFinder

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Mask
    from sluice.kafka.records.columns import RecordColumns
    from sluice.worker.selection.record_rules import RecordRules

MOST_MIGRATED: Final = 6


@dataclass(frozen=True, kw_only=True)
class MigrationSample:
    """A value as JSON, and either what the migration makes of it or the ``reason`` that it is invalid."""

    topic: str
    partition: int
    offset: int
    version: int | None
    before: str
    after: str | None = None
    reason: str | None = None


def sample_migration(
    rules: RecordRules, columns: RecordColumns, taken: Mask, topic: str, partition: int
) -> Iterator[MigrationSample]:
    """Two valid records and an invalid one of each version among the ``taken``; none unless the rules migrate."""
    from sluice.kafka.records.columns import TooMuchError
    from sluice.worker.selection.decode_by_schema_version import compile_versions
    from sluice.worker.selection.schema_conversion import compile_converter, migrates

    if not migrates(rules) or rules.read_by is None or rules.read_there is None:
        return
    converter = compile_converter(rules.read_by, rules.read_there, rules.mappings)
    try:
        written, wrong = converter.convert(columns, taken, partition)
    except TooMuchError:  # the dry run reports that as its problem
        return
    source_versions = compile_versions(rules.read_by)
    target_finder = VersionFinder(rules.read_there)
    violations = dict(wrong)
    # An id stays in its header, whatever the target's Topic lists.
    target_finder.reads_headers = target_finder.framed
    for group in source_versions.group(columns, taken):
        rows = group.rows.tolist()
        converted_rows = [row for row in rows if row not in violations]
        failed_rows = [row for row in rows if row in violations]
        for row in converted_rows[:2] + failed_rows[:1]:
            in_header = group.header is not None
            version, before = _decode(columns, row, source_versions.finder, in_header)
            offset = int(columns.offsets[row])
            if row in violations:
                yield MigrationSample(
                    topic=topic,
                    partition=partition,
                    offset=offset,
                    version=version,
                    before=before,
                    reason=violations[row][0],
                )
            else:
                _, after = _decode(written, row, target_finder, in_header)
                yield MigrationSample(
                    topic=topic, partition=partition, offset=offset, version=version, before=before, after=after
                )


def _decode(columns: RecordColumns, row: int, finder: VersionFinder, in_header: bool) -> tuple[int | None, str]:
    from sluice.kafka.records.headers import read_headers

    data = columns.data
    headers = read_headers(data, int(columns.headers_at[row]), int(columns.ends[row]), int(columns.counts[row]))
    frames = [
        data[header.begin : header.end] for header in headers if in_header and header.name == VALUE_HEADER.encode()
    ]
    value = data[int(columns.values[row]) : int(columns.count_at[row])]
    part = decode_part(value, finder, frames[-1] if frames else None, guess_json=True)
    return part.schema_version, part.as_json("value", as_text=True)["value"]


def choose_samples(samples: Sequence[MigrationSample]) -> tuple[MigrationSample, ...]:
    """At most `MOST_MIGRATED`, of as many versions and reasons as possible, in the order of their offsets."""
    seen = Counter[tuple[str, int | None, str | None]]()
    ranks: dict[MigrationSample, int] = {}
    for sample in dict.fromkeys(samples):
        kind = (sample.topic, sample.version, sample.reason)
        seen[kind] += 1
        is_repeated_failure = sample.reason is not None and seen[kind] > 1
        if not is_repeated_failure:
            ranks[sample] = seen[kind]
    # The first sample of every kind is chosen before the second sample of any kind.
    chosen = sorted(ranks, key=lambda sample: ranks[sample])[:MOST_MIGRATED]
    return tuple(sorted(chosen, key=lambda sample: (sample.topic, sample.partition, sample.offset)))
