"""Counts the producers, the keys' partitions and the schema ids in fetched batches. This module imports numpy."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

import numpy as np

from sluice.api.choices import Partitioner
from sluice.api.topic_verification import MAX_KEYS, MAX_SCHEMA_IDS, WriterKind
from sluice.kafka.record_errors import CorruptBatchError, OversizeError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import BatchColumns, RecordColumns, TooMuchError, scan_columns
from sluice.kafka.records.key_hashes import hash_for_partitions
from sluice.kafka.records.records import ERASURE_HEADER, control_type
from sluice.kafka.records.schema_id_framing import group_by_frame
from sluice.plan.records.partitioner_inference import HASHES, PlacedKey
from sluice.plan.topic.full_scan import LogCounts
from sluice.plan.topic.partitioners import MOST_EVIDENCE, WriterTally

_MOST_WRITERS: Final = 1000
_RECORDS_TOGETHER: Final = 20_000
_MOST_RECORDS: Final = 500_000
"""Of one batch. Their columns take some 100 MB."""
_MERGED_TOGETHER: Final = 200_000
_EXAMPLES: Final = 5
_ABORT: Final = 0
_KEY: Final = np.dtype([("hash", np.int64), ("offset", np.int64), ("partition", np.int32), ("split", np.bool_)])


class KeyPlaces:
    """One place of each key, by 63 bits of its hashes. Beyond ``most`` keys, it keeps every second, and so on."""

    def __init__(self, counts: LogCounts, most: int = MAX_KEYS) -> None:
        self._counts = counts
        self._most = most
        self._known = np.zeros(0, _KEY)
        self._new: list[np.typing.NDArray[np.void]] = []
        self._waiting = 0

    def add(self, hashes: Ints, partition: int, offsets: Ints) -> None:
        """Note records of one partition."""
        kept = self._is_kept(hashes)
        rows = np.zeros(np.count_nonzero(kept), _KEY)
        rows["hash"] = hashes[kept]
        rows["offset"] = offsets[kept]
        rows["partition"] = partition
        self._new.append(rows)
        self._waiting += len(rows) + 10  # an array's own size
        if self._waiting > _MERGED_TOGETHER:
            self.merge()

    def _is_kept(self, hashes: Ints) -> Mask:
        return hashes <= (2**63 - 1) // self._counts.one_key_in

    def merge(self) -> None:
        """Merge the new records into the known keys, and count the keys that are in more than one partition.

        Each key keeps the partition and offset of its first record. It is marked as ``split`` when a record of it is
        found in another partition.
        """
        rows = np.concatenate([self._known, *self._new])
        counts = self._counts
        self._known = np.zeros(0, _KEY)
        self._new = []
        self._waiting = 0
        # The sort is stable, so a key's known row remains its first. `key_of` maps each row to its index in `known`.
        rows = rows[np.argsort(rows["hash"], kind="stable")]
        is_first = np.diff(rows["hash"], prepend=-1) != 0
        known = rows[is_first]
        key_of = np.cumsum(is_first) - 1
        # Find the rows in another partition than their key's first row, for the keys that aren't marked as split yet.
        elsewhere = np.flatnonzero(rows["partition"] != known["partition"][key_of])
        elsewhere = elsewhere[~known["split"][key_of[elsewhere]]]
        split_keys, first_elsewhere = np.unique(key_of[elsewhere], return_index=True)
        known["split"][split_keys] = True
        for key, row in zip(
            split_keys[: _EXAMPLES - len(counts.split_examples)], elsewhere[first_elsewhere], strict=False
        ):
            earlier, other = ((int(place["partition"]), int(place["offset"])) for place in (known[key], rows[row]))
            counts.split_examples.append((earlier, other))
        # To limit the memory, halve the sample of keys until it fits.
        while len(known) > self._most:
            counts.one_key_in *= 2
            known = known[self._is_kept(known["hash"])]
        self._known = known
        counts.keys = len(known)
        counts.split_keys = int(np.count_nonzero(known["split"]))


class LogTally:
    """Adds the committed records of one topic to ``counts``. Only a ``whole`` one remembers keys."""

    def __init__(self, baseline: Partitioner, partitions: int, *, whole: bool = False, framed: bool = False) -> None:
        self.counts = LogCounts(versions=(Counter(), Counter()) if framed else None)
        self.keys = KeyPlaces(self.counts) if whole else None
        self._baseline = HASHES.index(baseline)
        self._partitions = partitions

    def add(
        self, data: memoryview, aborted: Sequence[tuple[int, int]], partition: int | None, start: int, end: int
    ) -> int:
        """Count the committed records in ``[start, end)``, and return the offset after the last batch.

        If ``partition`` is None, the records are from an archive, and only their versions are counted, separately from
        those of the records in Kafka.

        Raises:
            CorruptBatchError: a batch can't be read.
        """
        where = "the archive" if partition is None else f"partition {partition}"
        fetched = list(split_batches(data, where))
        batches = [batch for batch in fetched if batch.base_offset < end]
        for _, same_codec in groupby(_keep_committed(batches, aborted), lambda batch: batch.codec):
            for opened, columns in _open_batches(list(same_codec), where):
                in_range = (columns.offsets >= start) & (columns.offsets < end)
                # `versions` is a pair of counters: the first is for Kafka, and the second for archives.
                if self.counts.versions is not None:
                    self._count_versions(columns, in_range, self.counts.versions[partition is None])
                if partition is not None:
                    self.counts.records += int(np.count_nonzero(in_range))
                    self._count_writers(opened, columns, _drop_erasures(columns, in_range), partition)
        return max(start, fetched[-1].next_offset) if fetched else start

    def finish(self) -> None:
        """Complete the counts of keys."""
        if self.keys is not None:
            self.keys.merge()

    def _count_versions(self, columns: RecordColumns, among: Mask, versions: Counter[int | str | None]) -> None:
        for group in group_by_frame(columns, among):
            name = None if group.frame is None else group.frame.name
            if name is None or name in versions or len(versions) < MAX_SCHEMA_IDS:
                versions[name] += len(group.rows)
            else:
                self.counts.has_more_versions = True

    def _count_writers(self, batches: Sequence[RecordBatch], columns: RecordColumns, rows: Ints, number: int) -> None:
        """Add the records in ``rows`` of partition ``number`` to the tallies of their producers.

        A record is misplaced if the topic's expected partitioner (``_baseline``) would put its key into another
        partition.
        """
        offsets = columns.offsets[rows]
        keyed = columns.key_sizes[rows] > 0
        # One row for each record, and one column for each partitioner.
        hashes = np.stack([hash_for_partitions(columns, rows, partitioner) for partitioner in HASHES], 1)
        misplaced = keyed & (hashes[:, self._baseline] % self._partitions != number)
        if self.keys is not None:
            self.keys.add(hashes[keyed, 0] << 32 | hashes[keyed, 1], number, offsets[keyed])

        for producer, is_transactional, own in _group_by_producer(batches, columns, rows):
            writer = self._find_writer(producer, is_transactional, (number, int(offsets[own[0]])))
            writer.records += len(own)
            writer.keyed += int(np.count_nonzero(keyed[own]))
            own_misplaced = own[misplaced[own]]
            if len(own_misplaced) == 0:
                continue
            if not writer.misplaced:
                writer.example = (number, int(offsets[own_misplaced[0]]))
            writer.misplaced += len(own_misplaced)
            # The evidence consists of the distinct keys with the lowest hashes.
            _, first_of_each_key = np.unique(hashes[own_misplaced, 0], return_index=True)
            lowest = own_misplaced[first_of_each_key[:MOST_EVIDENCE]]
            new = (PlacedKey(tuple(row), number) for row in hashes[lowest].tolist())
            writer.evidence = sorted({*writer.evidence, *new})[:MOST_EVIDENCE]

    def _find_writer(self, producer: int, is_transactional: bool, example: tuple[int, int]) -> WriterTally:
        writers = self.counts.writers
        kind = WriterKind.IDEMPOTENT if producer >= 0 else WriterKind.PLAIN
        kind = WriterKind.TRANSACTIONAL if is_transactional else kind
        named = producer if producer >= 0 and ((producer, kind) in writers or len(writers) < _MOST_WRITERS) else None
        return writers.setdefault((named, kind), WriterTally(producer_id=named, kind=kind, example=example))


def _keep_committed(batches: Sequence[RecordBatch], aborted: Sequence[tuple[int, int]]) -> Iterator[RecordBatch]:
    """The batches with records, without markers and ``aborted`` transactions (producer id and first offset)."""
    coming = sorted(aborted, key=lambda transaction: -transaction[1])
    aborting = set[int]()
    for batch in batches:
        while coming and coming[-1][1] < batch.next_offset:
            aborting.add(coming.pop()[0])
        if batch.control and batch.records and control_type(batch) == _ABORT:
            aborting.discard(batch.producer_id)
        elif batch.records and not batch.control and not (batch.transactional and batch.producer_id in aborting):
            yield batch


def _open_batches(batches: Sequence[RecordBatch], where: str) -> Iterator[tuple[Sequence[RecordBatch], RecordColumns]]:
    """Decode batches of one codec, and yield them with their records, in parts that fit in memory.

    If the batches are too large together, each half is tried separately.

    Raises:
        CorruptBatchError: a batch can't be read, or is too large even on its own.
    """
    records = sum(batch.records for batch in batches)
    too_large = f"{where}, offset {batches[0].base_offset}: the batch is too large for the operator's memory"
    limit = _RECORDS_TOGETHER if len(batches) > 1 else _MOST_RECORDS
    if records <= limit:
        try:
            columns = scan_columns(BatchColumns.of(batches), where)
        except TooMuchError:
            pass  # fewer at a time may fit
        except CorruptBatchError as error:
            raise CorruptBatchError(too_large if isinstance(error.__cause__, OversizeError) else str(error)) from error
        else:
            yield batches, columns
            return
    if len(batches) == 1:
        raise CorruptBatchError(too_large)
    yield from _open_batches(batches[: len(batches) // 2], where)
    yield from _open_batches(batches[len(batches) // 2 :], where)


def _drop_erasures(columns: RecordColumns, among: Mask) -> Ints:
    """The rows ``among`` without the tombstones of Erasures, which go to each partition that has their key."""
    kept = among.copy()
    for row in np.flatnonzero(among & (columns.value_sizes < 0) & (columns.counts > 0)).tolist():
        kept[row] = not columns.data.startswith(ERASURE_HEADER, int(columns.headers_at[row]))
    return np.flatnonzero(kept)


def _group_by_producer(
    batches: Sequence[RecordBatch], columns: RecordColumns, rows: Ints
) -> Iterator[tuple[int, bool, Ints]]:
    """Yield each producer's id, whether it uses transactions, and the indexes in ``rows`` of its records."""
    if len(rows) == 0:
        return
    # A label combines both facts in one number, so that NumPy can sort by it.
    batch_labels = np.array([2 * max(-1, batch.producer_id) + batch.transactional for batch in batches], np.int64)
    labels = np.repeat(batch_labels, np.diff(columns.firsts))[rows]
    order = np.argsort(labels, kind="stable")
    group_starts = np.flatnonzero(np.diff(labels[order])) + 1
    for indexes in np.split(order, group_starts):
        producer, is_transactional = divmod(int(labels[indexes[0]]), 2)
        yield producer, bool(is_transactional), indexes
