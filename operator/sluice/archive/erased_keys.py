"""Removes records from a chunk's batches if their key was erased, or if they are after the chunk's end offset."""

import hashlib
import hmac
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import ClassVar

from crc32c import crc32c

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import (
    ATTRIBUTES_AT,
    CRC_AT,
    DELETE_HORIZON,
    FRAME_BYTES,
    HEADER,
    HEADER_BYTES,
    RecordBatch,
    make_empty_batch,
    split_batches,
)
from sluice.kafka.records.compression import compress
from sluice.kafka.records.leader_epochs import epoch_of
from sluice.kafka.records.records import ERASURE_HEADER, Record, each_record, key_and_value, read_varint, varint
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import PartitionId

_ByDigest = Mapping[bytes, Mapping[bytes, Sequence[ErasedKey]]]
"""Erased keys by salt and digest."""


class _ErasedKeyIndex:
    """Erased keys, arranged so that a chunk costs the same however many there are."""

    last: ClassVar[_ErasedKeyIndex | None] = None

    def __init__(self, erased: Sequence[ErasedKey]) -> None:
        self._erased = erased
        self._by_digest: dict[bytes, dict[bytes, list[ErasedKey]]] = {}
        self._places: dict[PartitionId, tuple[int, _ByDigest]] = {}
        for key in erased:
            self._by_digest.setdefault(key.salt, {}).setdefault(key.digest, []).append(key)

    @classmethod
    def of(cls, erased: Iterable[ErasedKey]) -> _ErasedKeyIndex:
        """The index of these keys. That of the last tuple is kept, since readers pass the same for each chunk."""
        if not isinstance(erased, tuple) or not erased:
            return cls(list(erased))
        if cls.last is None or cls.last._erased is not erased:
            cls.last = cls(erased)
        return cls.last

    def find(self, place: PartitionId) -> tuple[int, _ByDigest]:
        """The highest end in a partition, and the keys under the salts that occur there."""
        if place not in self._places:
            own = [key for key in self._erased if place in key.ends]
            by_digest = {key.salt: self._by_digest[key.salt] for key in own}
            self._places[place] = max((key.ends[place] for key in own), default=0), by_digest
        return self._places[place]


def find_erased_end(place: PartitionId, erased: Iterable[ErasedKey]) -> int:
    """The offset from which a partition has no erased records."""
    return _ErasedKeyIndex.of(erased).find(place)[0]


def erase_key(erasure: str, key: bytes, ends: Mapping[PartitionId, int]) -> ErasedKey:
    """The amendment that hides the records of ``key`` below ``ends``.

    Erasures in the same topics share their salt, so that readers hash each record once. A topic with only ends of 0
    doesn't count: Erasures name those that have just expired, which differ from night to night.
    """
    salt = hashlib.sha256(" ".join(sorted({place.topic_id for place, end in ends.items() if end})).encode()).digest()
    return ErasedKey(erasure, salt, hmac.digest(salt, key, "sha256"), ends)


def remove_erased(
    data: memoryview,
    place: PartitionId,
    erased: Iterable[ErasedKey],
    found: set[str] | None = None,
    *,
    keeps_tombstones: bool = False,
) -> memoryview:
    """A chunk's batches without the records of erased keys: ``data`` itself, if it has none.

    A batch with such a record keeps its range of offsets and its codec, as if Kafka had compacted it; one with nothing
    else is left out. All other batches stay as they are. The Erasures that had records are added to ``found``.
    With ``keeps_tombstones``, the tombstones that an Erasure has written remain.

    Raises:
        CorruptBatchError: a batch can't be read, so it is unknown whether it has such a record.
    """
    erased_end, by_digest = _ErasedKeyIndex.of(erased).find(place)
    if not erased_end:
        return data
    if found is None:
        found = set()
    parts: list[memoryview | bytearray] = []
    changed = False
    for batch in split_batches(data, f"partition {place.partition} of the topic with the id {place.topic_id}"):
        if batch.base_offset >= erased_end:
            parts.append(batch.view)
            continue
        kept = list(_keep_records(batch, place, by_digest, found, keeps_tombstones))
        if len(kept) >= batch.records:
            parts.append(batch.view)
            continue
        changed = True
        if kept:
            parts.append(_rebuild(batch, kept, batch.next_offset))
    return memoryview(bytearray().join(parts)) if changed else data


def cut_batches(data: memoryview, end: int) -> bytearray:
    """Batches of which the last begins before ``end`` and reaches beyond it, cut there. Raises `CorruptBatchError`."""
    *_, last = split_batches(data, "a chunk")
    kept = [record for record in each_record(last) if record.offset < end]
    cut = _rebuild(last, kept, end) if kept else make_empty_batch(end - 1, epoch_of(last.view))
    return bytearray(data[: -len(last.view)]) + cut


def _keep_records(
    batch: RecordBatch, place: PartitionId, erased: _ByDigest, found: set[str], keeps_tombstones: bool
) -> Iterator[Record]:
    """Yield the records that no erasure covers, and add the erasures that cover a record to ``found``.

    An erasure covers a record if the key's salted digest matches and the offset is before the erasure's end in this
    partition. With ``keeps_tombstones``, an erasure's own tombstone is kept although it is covered.
    """
    for record in each_record(batch):
        try:
            length, at = read_varint(record.content, 0)
        except IndexError:
            raise CorruptBatchError(f"offset {record.offset}: the record ends before its key") from None
        key = record.content[at : at + length]
        # A negative length means that the record has no key.
        if length >= 0 and (
            erasures := [
                erased_key.erasure
                for salt, by_digest in erased.items()
                for erased_key in by_digest.get(hmac.digest(salt, key, "sha256"), ())
                if record.offset < erased_key.ends.get(place, 0)
            ]
        ):
            found.update(erasures)
            if keeps_tombstones and _is_erasure_tombstone(record):
                yield record
        else:
            yield record


def _is_erasure_tombstone(record: Record) -> bool:
    return key_and_value(record.content)[1] is None and ERASURE_HEADER in bytes(record.content)


def _rebuild(batch: RecordBatch, records: Sequence[Record], end: int) -> bytearray:
    """Build a copy of a batch that contains only ``records`` and ends before the offset ``end``.

    The header gets the timestamps of these records, because readers select batches by time. It keeps the codec, the
    leader epoch and the producer's fields.
    """
    base_ms = records[0].timestamp
    payload = bytearray()
    for record in records:
        head = b"\0" + varint(record.timestamp - base_ms) + varint(record.offset - batch.base_offset)
        payload += varint(len(head) + len(record.content)) + head + record.content
    data = bytearray(HEADER_BYTES) + compress(batch.codec, payload)
    base_offset, _, epoch, magic, _, attributes, _, _, _, *producer, _ = HEADER.unpack_from(batch.view)
    last_delta = end - 1 - base_offset
    frame = (base_offset, len(data) - FRAME_BYTES, epoch, magic, 0)
    times = (base_ms, max(record.timestamp for record in records))
    HEADER.pack_into(data, 0, *frame, attributes & ~DELETE_HORIZON, last_delta, *times, *producer, len(records))
    data[CRC_AT:ATTRIBUTES_AT] = crc32c(memoryview(data)[ATTRIBUTES_AT:]).to_bytes(4, "big")
    return data
