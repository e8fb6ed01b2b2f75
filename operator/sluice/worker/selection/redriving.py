"""Dead letters on their way back: the target partition of each, by its headers, and which stay where they are."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import IntEnum
from itertools import accumulate
from typing import Final, NamedTuple

import numpy as np

from sluice.api.choices import DeadLetterFormat
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.record_text import quoted
from sluice.plan.replay.position.invalid_samples import MOST_SAMPLES, sample
from sluice.plan.schema.schema import Finding
from sluice.worker.errors import InvalidRecordError
from sluice.worker.records.arrays import Ints
from sluice.worker.records.columns import Columns
from sluice.worker.records.headers import read_headers
from sluice.worker.records.rows import Row, row, together
from sluice.worker.selection.dead_letter_origin import Origin, format_of, origin_of
from sluice.worker.selection.header_changes import replays_of
from sluice.worker.selection.key_and_header_match import hash_keys
from sluice.worker.selection.record_rules import ValueRule
from sluice.worker.selection.redrive_rules import RedriveRules
from sluice.worker.selection.routing import POSITIVE, Ways
from sluice.worker.selection.schema_validation import Wrong, values

_LONGEST_NAME: Final = 249
"""Characters of a topic's name that are told; whoever wrote the header may have written anything."""


_CLOCKS_APART_MS: Final = 60_000
"""Maximum by which a record's timestamp (producer's clock) may be later than its pointer's (broker's clock)."""


class Stays(IntEnum):
    """The reason that a record gets no target partition."""

    EXHAUSTED = -1
    UNROUTABLE = -2
    UNRESOLVABLE = -3
    INVALID = -4


_TOLD: Final = frozenset({Stays.UNROUTABLE, Stays.UNRESOLVABLE})
"""Of which there are samples."""


class _Letter(NamedTuple):
    """A dead letter: how often it was replayed, whether it points to a record, and that record, if it is there.

    ``younger``: there is a record, which can't be the one that is meant.
    """

    origin: Origin | None
    replays: int
    points: bool
    row: Row | None
    younger: bool = False


class Redriving:
    """Routes the dead letters of one partition. Target partitions are numbered through each way's target in turn."""

    def __init__(self, rules: RedriveRules, where: str, asked: ValueRule | None = None) -> None:
        """``where`` names the partition in errors; ``asked`` is what values must be where they go."""
        self._rules = rules
        self._values = values(asked) if asked is not None else None
        self._format = DeadLetterFormat(rules.format)
        self._where = where
        firsts = [0, *accumulate(way.partitions for way in rules.ways)]
        self.destinations: int = firsts[-1]
        self._ways = {way.origin: (first, way.partitions) for way, first in zip(rules.ways, firsts, strict=False)}
        self.origin_ids = {way.origin: way.origin_id for way in rules.ways if way.origin_id is not None}
        """Kafka's ids of the topics that pointers point to."""
        self.found: dict[Origin, Row] = {}
        """Existing records that pointers refer to. Must be filled before records with pointers are routed."""
        self.begins_ms: dict[TopicPartition, int] = {}
        """Time of the first record of each partition that pointers point to."""
        self._limits = [way.max_batch_bytes for way in rules.ways for _ in range(way.partitions)]

    def limit(self, destination: int) -> int:
        """The largest batch that a target partition takes, in bytes."""
        return self._limits[destination]

    def share_out(self, columns: Columns, chosen: Ints) -> Ways:
        """Target partitions of the ``chosen`` records.

        Raises:
            CorruptBatchError: headers are damaged.
            InvalidRecordError: a record is unroutable or invalid for its target, and the replay is set to fail then.
        """
        letters = self._letters(columns, chosen)
        destinations = np.array([self._destination(letter) for letter in letters], np.int64)
        places, offsets = chosen, columns.offsets[chosen]
        stays = [index for index, destination in enumerate(destinations.tolist()) if destination in _TOLD]
        reasons = {index: self._why(letters[index], columns, int(chosen[index])) for index in stays[:MOST_SAMPLES]}
        samples = [sample(int(offsets[index]), why) for index, why in reasons.items()]
        if not self._rules.skip and (lost := np.nonzero(destinations == Stays.UNROUTABLE)[0]).size:
            raise InvalidRecordError(
                _sentence(
                    self._where, int(offsets[lost[0]]), self._why(letters[lost[0]], columns, int(chosen[lost[0]]))
                )
            )
        if any(letter.row is not None for letter in letters):
            rows = [letter.row or row(columns, index) for letter, index in zip(letters, chosen.tolist(), strict=True)]
            columns, chosen = together(rows, offsets), np.arange(len(rows))
        self._by_key(columns, chosen, letters, destinations)
        wrong = self._wrong(columns, chosen, destinations)
        numbers = np.searchsorted(chosen, [index for index, _ in wrong])
        destinations[numbers] = Stays.INVALID
        if self._values is not None:
            samples = sorted([*samples, *self._values.samples(columns, wrong)], key=lambda one: one.offset)
        goes = destinations >= 0
        counts = {why: int(np.count_nonzero(destinations == why)) for why in Stays}
        return Ways(
            columns,
            chosen[goes],
            destinations[goes],
            exhausted=counts[Stays.EXHAUSTED],
            unroutable=counts[Stays.UNROUTABLE],
            unresolvable=counts[Stays.UNRESOLVABLE],
            samples=tuple(samples),
            wrong=[(place, why) for place, (_, why) in zip(places[numbers].tolist(), wrong, strict=True)],
        )

    def pointers(self, columns: Columns, chosen: Ints) -> Iterator[tuple[int, Origin]]:
        """Those of ``chosen`` that point to a record of a topic that is known, and to which."""
        for index, letter in zip(chosen.tolist(), self._letters(columns, chosen), strict=True):
            if letter.points and letter.origin is not None and letter.origin.topic in self.origin_ids:
                yield index, letter.origin

    def _letters(self, columns: Columns, chosen: Ints) -> list[_Letter]:
        data = columns.data
        points = (columns.key_sizes < 0) & (columns.value_sizes < 0) & bool(self.origin_ids)
        wanted = (columns.headers_at, columns.ends, columns.counts, points, columns.timestamps)
        places = (c[chosen].tolist() for c in wanted)
        letters = []
        for at, end, count, pointing, written_ms in zip(*places, strict=True):
            younger = False
            headers = read_headers(data, at, end, count)
            origin, replays, there = origin_of(self._format, data, headers), replays_of(data, headers), None
            if pointing:
                origin = origin if origin is not None and origin.offset is not None else None
                there = None if origin is None else self.found.get(origin)
                if there is not None and origin is not None and self._younger(there, origin, written_ms):
                    there, younger = None, True
                if there is not None:
                    headers = read_headers(there.data, there.headers_at, len(there.data), there.count)
                    replays = max(replays, replays_of(there.data, headers))
            letters.append(_Letter(origin, replays, pointing, there, younger))
        return letters

    def _younger(self, there: Row, origin: Origin, written_ms: int) -> bool:
        """Whether a record was written after the pointer to it, and with it all that its partition has.

        Records may be dated ahead, but hardly all of them.
        """
        latest = written_ms + _CLOCKS_APART_MS
        begins = self.begins_ms.get(TopicPartition(origin.topic, origin.partition))
        return there.timestamp > latest and begins is not None and begins > latest

    def _destination(self, letter: _Letter) -> int:
        """Index of a record's target partition: the original one, or the topic's first if the original is gone."""
        origin = letter.origin
        if letter.replays >= self._rules.max_replays:
            return Stays.EXHAUSTED
        if origin is None or origin.topic not in self._ways:
            return Stays.UNROUTABLE
        if letter.points and letter.row is None:
            return Stays.UNRESOLVABLE
        first, count = self._ways[origin.topic]
        return first + origin.partition if origin.partition < count else first

    def _by_key(self, columns: Columns, chosen: Ints, letters: Sequence[_Letter], destinations: Ints) -> None:
        """Choose target partitions by key where the original partition isn't there any more."""
        moved: list[tuple[int, int, int, int]] = []
        for index, letter in enumerate(letters):
            if destinations[index] >= 0 and letter.origin is not None:
                first, count = self._ways[letter.origin.topic]
                if letter.origin.partition >= count:
                    moved.append((index, first, count, letter.origin.partition))
        if not moved:
            return
        hashes = hash_keys(columns, chosen[[index for index, *_ in moved]])
        for (index, first, count, partition), hashed in zip(moved, hashes.tolist(), strict=True):
            keyed = columns.key_sizes[chosen[index]] >= 0
            destinations[index] = first + ((hashed & POSITIVE) if keyed else partition) % count

    def _wrong(self, columns: Columns, chosen: Ints, destinations: Ints) -> Wrong:
        """The ``chosen`` records that violate the schema of their target topic."""
        if self._values is None:
            return ()
        findings: list[tuple[int, Finding]] = []
        for way in self._rules.ways:
            first, count = self._ways[way.origin]
            among = np.zeros(len(columns), np.bool_)
            among[chosen[(destinations >= first) & (destinations < first + count)]] = True
            findings += self._values.invalid(columns, among, self._where, way.target)
        return sorted(findings)

    def _why(self, letter: _Letter, columns: Columns, at: int) -> str:
        origin = letter.origin
        if origin is None:
            headers = read_headers(
                columns.data, *(int(c[at]) for c in (columns.headers_at, columns.ends, columns.counts))
            )
            whose = format_of(columns.data, headers)
            other = whose is not None and whose is not self._format
            remedy = f"; they are those of {whose.value}: set redrive.format to it" if whose and other else ""
            return f"its headers don't say where it comes from (format {self._format.value}){remedy}"
        topic = origin.topic[:_LONGEST_NAME]
        if origin.topic not in self._ways:
            return f"it comes from topic {quoted(topic)}, which isn't in spec.redrive.topics"
        pointer = f"it points to offset {origin.offset} of {topic}-{origin.partition}"
        if letter.younger:
            return f"{pointer}, where there is a newer record: the topic was deleted and created again since then"
        return f"{pointer}, where there is no record (any more)"


def _sentence(where: str, offset: int, why: str) -> str:
    return (
        f"{where}, offset {offset}: the record can't be sent back: {why}. Records committed before it "
        "stay in the target. To continue there, delete this ReplayJob and apply it again with "
        "redrive.onUnroutable: Skip, which leaves such records where they are; or create another one "
        "with the right redrive.topics, whose range begins at status.progress.positions"
    )
