"""Validation of values by the target's schema, and dead letters for invalid records.

A value is cut out only of records that all other rules take.
"""

from collections.abc import Sequence
from functools import cache

import numpy as np

from sluice.api.choices import OnInvalid
from sluice.api.dead_letters import JOB_HEADER, REASON_HEADER, SOURCE_HEADER
from sluice.kafka.records.codec import ByteRanges, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import encode_header
from sluice.kafka.records.packing import pack_batches
from sluice.kafka.records.records import varint
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.position.offset_metadata import MOST_SAMPLES, InvalidSample, invalid_sample
from sluice.schema.format_interface import Violation
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.decode_by_schema_version import Findings, compile_versions
from sluice.worker.selection.record_rules import DeadLetterTopic, ValueRule
from sluice.worker.selection.selected_batches import DeadLetterBatch

Wrong = Sequence[tuple[int, Violation]]
"""Indexes of invalid records, and why they are."""


class ValueValidator:
    """Compiled schema validators for records' values, one for each target topic."""

    def __init__(self, rule: ValueRule) -> None:
        self._rule = rule
        self._versions = {topic: compile_versions(schema) for topic, schema in rule.by_target}
        if rule.schema is not None:
            self._versions[""] = compile_versions(rule.schema)

    def validate(self, columns: RecordColumns, among: Mask, target: str = "") -> Findings:
        """The records of ``among`` whose values violate the schema, in order. Tombstones are valid.

        ``target``: the topic that they go to, where each has a schema of its own.
        """
        if not self._versions:
            return []
        named = f" (for topic {target})" if target else ""
        findings = self._versions[target].validate(columns, among)
        return sorted((index, (redacted + named, full + named)) for index, (redacted, full) in findings)

    def fail_if_asked(self, columns: RecordColumns, wrong: Wrong, where: str) -> None:
        """Raise an InvalidRecordError for the first of the invalid records, if ``onInvalid`` is Fail."""
        if wrong and self._rule.on_invalid == OnInvalid.FAIL:
            raise InvalidRecordError(_explain_invalid(where, self._sample(columns, *wrong[0])))

    def samples(self, columns: RecordColumns, wrong: Wrong) -> tuple[InvalidSample, ...]:
        """Samples of the first invalid records, for the ReplayJob's status."""
        return tuple(self._sample(columns, index, finding) for index, finding in wrong[:MOST_SAMPLES])

    def _sample(self, columns: RecordColumns, index: int, finding: Violation) -> InvalidSample:
        redacted, full = finding
        offset = int(columns.offsets[index])
        if not self._rule.full:
            return invalid_sample(offset, redacted)
        at, size = int(columns.keys[index]), int(columns.key_sizes[index])
        key = None if size < 0 else columns.data[at : at + size]
        at = int(columns.values[index])
        reason = redacted if redacted == full else f"{redacted}: {quote_record_text(full)}"
        return invalid_sample(offset, reason, key, columns.data[at : at + int(columns.value_sizes[index])])


@cache
def compile_validators(rule: ValueRule) -> ValueValidator:
    """Compile the validators of a value rule, cached for all partitions."""
    return ValueValidator(rule)


def _explain_invalid(where: str, bad: InvalidSample) -> str:
    key = "none" if bad.key is None else quote_record_text(bad.key)
    shown = f"; key {key}, value {quote_record_text(bad.value)}" if bad.value is not None else ""
    return (
        f"{where}, offset {bad.offset}: the value is invalid: {bad.reason}{shown}. It isn't copied, and neither is "
        "any later record of its partition; records committed before it stay in the target. To continue there, "
        "delete this ReplayJob and apply it again with spec.validation.onInvalid: Skip or DeadLetter. Or correct the "
        "schema of the target's Topic, or spec.target.migrations if there are any, and create another ReplayJob "
        "whose range begins at status.progress.positions"
    )


def dead_letters(
    rule: DeadLetterTopic, columns: RecordColumns, wrong: Wrong, codec: int, source: str | None, where: str
) -> tuple[DeadLetterBatch, ...]:
    """Batches with these records for the dead-letter topic. Added headers say why, and name their ``source``.

    Raises:
        RefusedError: a record is too large for it.
    """
    job = encode_header(JOB_HEADER, rule.job.encode())
    tails: list[bytes] = []
    for index, (_, reason) in wrong:
        offset = int(columns.offsets[index])
        present = columns.data[int(columns.headers_at[index]) : int(columns.ends[index])]
        why = encode_header(REASON_HEADER, invalid_sample(offset, reason).reason.encode())
        added = (
            (why, job) if source is None else (why, encode_header(SOURCE_HEADER, f"{source}/{offset}".encode()), job)
        )
        tails.append(varint(int(columns.counts[index]) + len(added)) + present + b"".join(added))
    chosen = np.array([index for index, _ in wrong], np.int64)
    parts = [ByteRanges.table(tails, np.arange(len(tails)))]
    written = pack_batches(columns, chosen, parts, codec, rule.max_batch_bytes, f"{where} to {rule.topic}")
    return tuple(DeadLetterBatch(view, count) for view, count in written)
