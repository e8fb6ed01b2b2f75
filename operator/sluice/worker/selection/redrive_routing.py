"""Routing in a redrive: each dead letter goes to the partition of its key or of its headers, or is left out."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from enum import IntEnum
from itertools import accumulate
from typing import Final, NamedTuple

import numpy as np

from sluice.api.choices import DeadLetterFormat, Partitioner
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import Header, read_headers
from sluice.kafka.records.key_hashes import find_partitions
from sluice.plan.records.dead_letter_owners import LetterOwner, collect_listed_topics
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.position.offset_metadata import MOST_SAMPLES, InvalidSample, invalid_sample
from sluice.plan.streams_applications import has_internal_name
from sluice.schema.format_interface import Violation
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.dead_letter_origin import (
    RecordOrigin,
    find_failure_and_owner,
    format_of,
    read_letter_failure,
)
from sluice.worker.selection.header_changes import count_replays
from sluice.worker.selection.record_rules import RedriveRules, ValueRule
from sluice.worker.selection.schema_validation import Wrong, compile_validators
from sluice.worker.selection.share_group_originals import MissingOriginal, OriginalRestorer
from sluice.worker.selection.target_partition_choice import RoutedRecords

_LONGEST_NAME: Final = 249
"""Most characters of a topic's name in a message, since a header may contain anything."""


class UnroutedReason(IntEnum):
    """The reason that a record gets no target partition."""

    EXHAUSTED = -1
    UNROUTABLE = -2
    UNRESOLVABLE = -3
    INVALID = -4
    REPEATED = -5
    FOREIGN = -6


_UNRESOLVABLE: Final = (MissingOriginal.GONE, MissingOriginal.YOUNGER, MissingOriginal.RESTORED)
_SAMPLED: Final = frozenset({UnroutedReason.UNROUTABLE, UnroutedReason.UNRESOLVABLE})
"""The reasons for which sample records are reported."""


class _Letter(NamedTuple):
    """A dead letter: how often it was replayed, the original's timestamp if a header has it, and what it lacks."""

    origin: RecordOrigin | None
    replays: int
    time_ms: int | None
    lack: MissingOriginal | None
    has_key: bool
    is_without_content: bool
    """Kafka Streams no longer had the key and value. Sending the dead letter would write an empty record."""
    owner: LetterOwner


class _Target(NamedTuple):
    """The target topic of one origin. ``first`` is the index of its partition 0 among those of all targets."""

    first: int
    placement: KeyPlacement
    by_key: bool

    def keeps(self, partition: int) -> bool:
        """Whether the records of this partition of the origin go to the partition of the same number."""
        return not self.by_key and partition < self.placement.partitions

    def can_move(self, letter: _Letter) -> bool:
        """Whether Sluice can choose a partition for a record that doesn't keep its number."""
        if self.by_key:
            return self.placement.can_place_keys or not letter.has_key
        return self.placement.known is not Partitioner.CUSTOM


class RedriveRouting:
    """Routes the dead letters of one partition. Target partitions are numbered through each way's target in turn."""

    def __init__(self, rules: RedriveRules, where: str, asked: ValueRule | None = None) -> None:
        """``where`` names the partition in errors; ``asked`` is what values must be where they go."""
        self._rules = rules
        self._values = compile_validators(asked) if asked is not None else None
        self._moves_invalid = asked is not None and asked.dead_letters is not None
        self._format = DeadLetterFormat(rules.format)
        self._where = where
        # A way leads from one origin topic to its target. The partitions of all targets are numbered in one sequence,
        # and `firsts` has the number at which each target starts.
        firsts = [0, *accumulate(way.partitions for way in rules.ways)]
        self.destinations: int = firsts[-1]
        self._ways = {
            way.origin: _Target(
                first,
                KeyPlacement(way.partitions, Partitioner(way.partitioner) if way.partitioner else None),
                way.by_key,
            )
            for way, first in zip(rules.ways, firsts, strict=False)
        }
        self._listed = collect_listed_topics(self._ways, rules.sharing)
        origin_ids = {way.origin: way.origin_id for way in rules.ways if way.origin_id is not None}
        restored_ms = {way.origin: way.restored_ms for way in rules.ways if way.restored_ms is not None}
        self.originals = OriginalRestorer(origin_ids, restored_ms) if origin_ids else None
        self._limits = [way.max_batch_bytes for way in rules.ways for _ in range(way.partitions)]

    def limit(self, destination: int) -> int:
        """The largest batch that a target partition takes, in bytes."""
        return self._limits[destination]

    def find_foreign(self, columns: RecordColumns, among: Mask) -> Mask | None:
        """Mask of the dead letters of other groups; None unless the topic is shared."""
        if self._rules.sharing is None:
            return None
        foreign = np.zeros(len(columns), np.bool_)
        foreign[among] = [one.owner is LetterOwner.OTHER for one in self._letters(columns, np.flatnonzero(among))]
        return foreign

    def route(self, columns: RecordColumns, chosen: Ints) -> RoutedRecords:
        """Target partitions of the ``chosen`` records.

        Raises:
            CorruptBatchError: headers are damaged.
            InvalidRecordError: a record is unroutable or invalid for its target, and the replay is set to fail then.
        """
        letters = self._letters(columns, chosen)
        # A destination is the index of a target partition, or a negative `UnroutedReason`. Later steps change it.
        destinations = np.array([self._destination(letter) for letter in letters], np.int64)
        samples = self._sample_unrouted(columns, chosen, letters, destinations)
        if not self._rules.skip:
            self._require_routable(columns, chosen, letters, destinations)
        columns = _restore_timestamps(columns, chosen, letters)
        self._by_key(columns, chosen, letters, destinations)
        wrong = self._wrong(columns, chosen, destinations)
        wrong_numbers = np.searchsorted(chosen, [index for index, _ in wrong])
        destinations[wrong_numbers] = UnroutedReason.INVALID
        if self._values is not None:
            samples += self._values.samples(columns, wrong)
            samples.sort(key=lambda sample: sample.offset)
        codecs = None
        if self.originals is not None:
            codecs = _leave_out_repeated(self.originals, columns, chosen, destinations)
        goes = destinations >= 0
        is_unsent = ~goes & ~np.isin(destinations, (UnroutedReason.REPEATED, UnroutedReason.FOREIGN))
        if self._moves_invalid:
            is_unsent[wrong_numbers] = False
        counts = {reason: int(np.count_nonzero(destinations == reason)) for reason in UnroutedReason}
        return RoutedRecords(
            columns,
            chosen[goes],
            destinations[goes],
            exhausted=counts[UnroutedReason.EXHAUSTED],
            unroutable=counts[UnroutedReason.UNROUTABLE],
            unresolvable=counts[UnroutedReason.UNRESOLVABLE],
            foreign=counts[UnroutedReason.FOREIGN],
            repeated=counts[UnroutedReason.REPEATED],
            copies=sum(letters[index].lack is MissingOriginal.ONLY_COPY for index in np.flatnonzero(goes).tolist()),
            codecs=codecs,
            samples=tuple(samples),
            wrong=[(place, why) for place, (_, why) in zip(chosen[wrong_numbers].tolist(), wrong, strict=True)],
            unsent=chosen[is_unsent].tolist(),
        )

    def _sample_unrouted(
        self, columns: RecordColumns, chosen: Ints, letters: Sequence[_Letter], destinations: Ints
    ) -> list[InvalidSample]:
        """Describe the first few records that have no destination for a reason that users need to see."""
        unrouted = [number for number, destination in enumerate(destinations.tolist()) if destination in _SAMPLED]
        samples = []
        for number in unrouted[:MOST_SAMPLES]:
            index = int(chosen[number])
            why = self._why(letters[number], columns, index)
            samples.append(invalid_sample(int(columns.offsets[index]), why))
        return samples

    def _require_routable(
        self, columns: RecordColumns, chosen: Ints, letters: Sequence[_Letter], destinations: Ints
    ) -> None:
        """Raise `InvalidRecordError` for the first unroutable record."""
        unroutable = np.flatnonzero(destinations == UnroutedReason.UNROUTABLE)
        if unroutable.size:
            number = int(unroutable[0])
            index = int(chosen[number])
            why = self._why(letters[number], columns, index)
            raise InvalidRecordError(_explain_unroutable(self._where, int(columns.offsets[index]), why))

    def _letters(self, columns: RecordColumns, chosen: Ints) -> list[_Letter]:
        """Read what routing needs from each ``chosen`` dead letter, such as its origin and its replay count."""
        data = columns.data
        lacks = self.originals.lacks if self.originals else {}
        empty = (columns.key_sizes < 0) & (columns.value_sizes < 0)
        keyed = columns.key_sizes >= 0
        needed = (columns.headers_at, columns.ends, columns.counts, columns.offsets, empty, keyed)
        rows = zip(*(column[chosen].tolist() for column in needed), strict=True)
        letters = []
        for at, end, count, offset, is_empty, has_key in rows:
            headers = read_headers(data, at, end, count)
            origin, time_ms, _ = read_letter_failure(self._format, data, headers, self._listed)
            owner = self._find_owner(data, headers)
            # Without a key and a value, it only points to its original, which is impossible without an offset.
            if is_empty and self.originals is not None and origin is not None and origin.offset is None:
                origin = None
            is_without_content = is_empty and self._format is DeadLetterFormat.STREAMS
            replays = count_replays(data, headers)
            letters.append(_Letter(origin, replays, time_ms, lacks.get(offset), has_key, is_without_content, owner))
        return letters

    def _find_owner(self, data: bytes, headers: Sequence[Header]) -> LetterOwner:
        if self._rules.sharing is None:
            return LetterOwner.OWN
        values = [(header.name, data[header.begin : header.end]) for header in headers if not header.null]
        return find_failure_and_owner(self._format, values, self._rules.sharing, self._listed)[1]

    def _destination(self, letter: _Letter) -> int:
        """Index of a record's target partition. `_by_key` then corrects it where the key decides."""
        origin = letter.origin
        if letter.owner is not LetterOwner.OWN:
            return UnroutedReason.FOREIGN if letter.owner is LetterOwner.OTHER else UnroutedReason.UNROUTABLE
        if letter.replays >= self._rules.max_replays:
            return UnroutedReason.EXHAUSTED
        if origin is None or origin.topic not in self._ways or letter.is_without_content:
            return UnroutedReason.UNROUTABLE
        if letter.lack in _UNRESOLVABLE:
            return UnroutedReason.UNRESOLVABLE
        target = self._ways[origin.topic]
        if target.keeps(origin.partition):
            return target.first + origin.partition
        if not target.can_move(letter):
            return UnroutedReason.UNROUTABLE
        return target.first + target.placement.place_keyless(origin.partition)

    def _by_key(self, columns: RecordColumns, chosen: Ints, letters: Sequence[_Letter], destinations: Ints) -> None:
        """Choose target partitions by key for the records that don't keep their partition number."""
        moved: dict[_Target, list[int]] = defaultdict(list)
        for index, (letter, destination) in enumerate(zip(letters, destinations.tolist(), strict=True)):
            if destination >= 0 and letter.has_key and letter.origin is not None:
                target = self._ways[letter.origin.topic]
                if not target.keeps(letter.origin.partition):
                    moved[target].append(index)
        for target, indexes in moved.items():
            destinations[indexes] = target.first + find_partitions(columns, chosen[indexes], target.placement)

    def _wrong(self, columns: RecordColumns, chosen: Ints, destinations: Ints) -> Wrong:
        """The ``chosen`` records that violate the schema of their target topic."""
        if self._values is None:
            return ()
        findings: list[tuple[int, Violation]] = []
        for way in self._rules.ways:
            first, count = self._ways[way.origin].first, way.partitions
            among = np.zeros(len(columns), np.bool_)
            among[chosen[(destinations >= first) & (destinations < first + count)]] = True
            findings += self._values.validate(columns, among, way.target)
        findings.sort()
        self._values.fail_if_asked(columns, findings, self._where)
        return findings

    def _why(self, letter: _Letter, columns: RecordColumns, at: int) -> str:
        """Explain why the dead letter at the index ``at`` can't be sent back, for a sample or an error message."""
        origin = letter.origin
        if origin is None:
            return self._explain_unknown_origin(letter, columns, at)
        topic = origin.topic[:_LONGEST_NAME]
        if letter.owner is LetterOwner.UNCLEAR:
            return (
                "it may belong to another group that reads its origin, and spec.accept doesn't list SharedDeadLetters"
            )
        if letter.is_without_content:
            return f"Kafka Streams wrote it without the key and value of its record from {quote_record_text(topic)}"
        if origin.topic not in self._ways:
            is_internal = self._format is DeadLetterFormat.STREAMS and has_internal_name(topic)
            advice = " (list it without a target, since its records differ from the input)" if is_internal else ""
            return f"it comes from topic {quote_record_text(topic)}, which isn't in spec.redrive.topics{advice}"
        if letter.lack not in _UNRESOLVABLE:
            differs = self._ways[origin.topic].by_key
            why = "isn't partitioned like its origin" if differs else f"has no partition {origin.partition}"
            return f"its target {why}, and has partitioner: Custom, so Sluice can't choose a partition"
        pointer = f"it points to offset {origin.offset} of {topic}-{origin.partition}"
        if letter.lack is MissingOriginal.RESTORED:
            return f"{pointer}, but the topic was restored from an archive since then, which changed its offsets"
        if letter.lack is MissingOriginal.YOUNGER:
            return f"{pointer}, where there is a newer record: the topic was deleted and created again since then"
        return f"{pointer}, where there is no record (it may have been deleted)"

    def _explain_unknown_origin(self, letter: _Letter, columns: RecordColumns, at: int) -> str:
        headers = read_headers(
            columns.data, int(columns.headers_at[at]), int(columns.ends[at]), int(columns.counts[at])
        )
        found_format = format_of(columns.data, headers)
        if found_format is None and letter.is_without_content:
            return "it has no source record, as after a failure in a punctuation of Kafka Streams"
        why = f"its headers don't identify its origin (format {self._format.value})"
        if found_format and found_format is not self._format:
            why += f"; they match the format {found_format.value}: set spec.redrive.format to it"
        return why


def _restore_timestamps(columns: RecordColumns, chosen: Ints, letters: Sequence[_Letter]) -> RecordColumns:
    """The records with the timestamps of their originals, where a dead letter includes that."""
    timestamps = columns.timestamps.copy()
    for index, letter in zip(chosen.tolist(), letters, strict=True):
        if letter.time_ms is not None:
            timestamps[index] = letter.time_ms
    return replace(columns, timestamps=timestamps)


def _leave_out_repeated(originals: OriginalRestorer, columns: RecordColumns, chosen: Ints, destinations: Ints) -> Ints:
    """Mark repeated originals in ``destinations``. Returns each remaining record's codec, or -1 if unknown."""
    routed = np.zeros(len(columns), np.bool_)
    routed[chosen[destinations >= 0]] = True
    repeated = originals.find_repeated(columns, routed)
    destinations[repeated[chosen]] = UnroutedReason.REPEATED
    sent_offsets = columns.offsets[chosen[destinations >= 0]].tolist()
    return np.array([originals.codecs.get(offset, -1) for offset in sent_offsets], np.int64)


def _explain_unroutable(where: str, offset: int, why: str) -> str:
    return (
        f"{where}, offset {offset}: the record can't be sent back: {why}. To continue and skip such records, "
        "delete this ReplayJob, and create it again with spec.redrive.onUnroutable: Skip or with "
        "kubectl sluice group redrive --skip-unroutable (replay create has the same flag). To send the record too, "
        "correct spec.redrive.topics or spec.redrive.format instead. A skipped record still waits, and stops later "
        "Redrives until you give it up with kubectl sluice group dismiss --only. Records that were already sent remain "
        "in their targets"
    )
