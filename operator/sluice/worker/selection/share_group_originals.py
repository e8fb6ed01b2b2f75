"""Replaces a share group's dead letters by the original records, before any rule is applied.

Kafka writes a pointer with neither key nor value, or a copy with only key and value. Both have the broker's time, and
no headers but Kafka's own, which name the original.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from typing import Final

import numpy as np

from sluice.api.choices import DeadLetterFormat
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.column_row_conversion import RecordRow, read_row, rows_to_columns
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import read_headers
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.selection.dead_letter_origin import RecordOrigin, failure_header_prefixes, read_origin
from sluice.worker.selection.deduplication_hash_table import EntryBudget, KeyTable

(ERROR_HEADERS,) = failure_header_prefixes(DeadLetterFormat.SHARE_GROUP)
"""Prefix of the names of Kafka's headers."""
_PREFIX: Final = ERROR_HEADERS.encode()
_CLOCKS_APART_MS: Final = 60_000
"""Maximum by which a record's timestamp (producer's clock) may be later than its pointer's (broker's clock)."""


class MissingOriginal(Enum):
    """The reason that a dead letter wasn't replaced by its original."""

    GONE = auto()
    YOUNGER = auto()
    """There is a record at the offset, which can't be the one that is meant."""
    RESTORED = auto()
    """The dead letter is from before a restore, which gave the records other offsets."""
    ONLY_COPY = auto()
    """The original is gone, and the dead letter has its key and value."""


class OriginalRestorer:
    """Replaces the dead letters of one partition. ``topic_ids``: Kafka's ids of the topics that they may point to.

    ``restored_ms``: for those that were restored from an archive, the time of that.
    """

    def __init__(self, topic_ids: Mapping[str, str], restored_ms: Mapping[str, int]) -> None:
        self.topic_ids = topic_ids
        self._restored_ms = restored_ms
        self.found: dict[RecordOrigin, RecordRow] = {}
        """Existing records that dead letters refer to. Must be filled before these are restored."""
        self.begins_ms: dict[TopicPartition, int] = {}
        """Time of the first record of each partition that dead letters point to."""
        self.lacks: dict[int, MissingOriginal] = {}
        """The reason that a dead letter of the last `restore` has no original, by its offset."""
        self.codecs: dict[int, int] = {}
        """Codec of each original of the last `restore`, by offset: it may fit its topic only with that compression."""
        self.last = KeyTable(EntryBudget().take)
        """Offset of the last dead letter of each record, as far as `learn` was given them."""

    def find_origins(self, columns: RecordColumns, among: Mask) -> Iterator[tuple[int, RecordOrigin]]:
        """Yield index and origin of each dead letter ``among`` that points to an offset in a known topic."""
        indexes = np.flatnonzero(among)
        places = (c[indexes].tolist() for c in (columns.headers_at, columns.ends, columns.counts))
        for index, at, end, count in zip(indexes.tolist(), *places, strict=True):
            origin = read_origin(DeadLetterFormat.SHARE_GROUP, columns.data, read_headers(columns.data, at, end, count))
            if origin is not None and origin.offset is not None and origin.topic in self.topic_ids:
                yield index, origin

    def restore(self, letters: RecordColumns, among: Mask) -> tuple[RecordColumns, Mask]:
        """Replace dead letters by their originals. Returns the records, and a mask of pointers without an original.

        Raises:
            CorruptBatchError: headers are damaged.
        """
        self.lacks = {}
        self.codecs = {}
        rows = [read_row(letters, index) for index in range(len(letters))]
        nowhere = np.zeros(len(letters), np.bool_)
        for index, origin in self.find_origins(letters, among):
            letter = rows[index]
            offset = int(letters.offsets[index])
            original = self._find_original(letter, origin)
            if isinstance(original, MissingOriginal):
                self.lacks[offset] = original
                nowhere[index] = original is not MissingOriginal.ONLY_COPY
                continue
            # The record keeps the original's own headers, and gets those that Kafka has added to the dead letter.
            own = [
                original.cut_out(header) for header in original.read_headers() if not header.name.startswith(_PREFIX)
            ]
            added = [letter.cut_out(header) for header in letter.read_headers() if header.name.startswith(_PREFIX)]
            rows[index] = original.with_headers([*own, *added])
            self.codecs[offset] = original.codec
        if not self.codecs:  # no dead letter was replaced
            return letters, nowhere
        return rows_to_columns(rows, letters.offsets), nowhere

    def _find_original(self, letter: RecordRow, origin: RecordOrigin) -> RecordRow | MissingOriginal:
        """Return the record that a dead letter refers to, or the reason that it can't be used.

        The record at the origin's offset may be a different record, for example after a restore. If the dead letter has
        a key or a value, they are compared. Otherwise only the timestamps can show a difference.
        """
        at_origin = self.found.get(origin)
        if letter.key_size >= 0 or letter.value_size >= 0:
            if at_origin is not None and at_origin.key_and_value == letter.key_and_value:
                return at_origin
            return MissingOriginal.ONLY_COPY
        if origin.topic in self._restored_ms and letter.timestamp < self._restored_ms[origin.topic]:
            return MissingOriginal.RESTORED
        if at_origin is None:
            return MissingOriginal.GONE
        # An original is older than its dead letter. A single timestamp may be in the future, so a record is only
        # rejected if the start of its partition is also newer.
        latest_plausible = letter.timestamp + _CLOCKS_APART_MS
        partition_start_ms = self.begins_ms.get(TopicPartition(origin.topic, origin.partition))
        return (
            MissingOriginal.YOUNGER
            if at_origin.timestamp > latest_plausible
            and partition_start_ms is not None
            and partition_start_ms > latest_plausible
            else at_origin
        )

    def learn(self, columns: RecordColumns, selected: Mask) -> None:
        """Remember the last selected dead letter of each record. Raises as `EntryBudget.take`."""
        indexes, hashes = self._hash_origins(columns, selected)
        self.last.add(hashes, columns.offsets[indexes])

    def find_repeated(self, columns: RecordColumns, among: Mask) -> Mask:
        """Mask of the dead letters whose original a later dead letter also points to. Only the last is sent."""
        indexes, hashes = self._hash_origins(columns, among)
        repeated = np.zeros(len(columns), np.bool_)
        repeated[indexes] = self.last.largest(hashes) > columns.offsets[indexes]
        return repeated

    def _hash_origins(self, columns: RecordColumns, among: Mask) -> tuple[Ints, Ints]:
        """With key and value, since a topic that was created again has the same offsets."""
        found = [
            (index, hash(repr(origin).encode() + read_row(columns, index).key_and_value))
            for index, origin in self.find_origins(columns, among)
        ]
        table = np.array(found, np.int64).reshape(-1, 2)
        return table[:, 0], table[:, 1]
