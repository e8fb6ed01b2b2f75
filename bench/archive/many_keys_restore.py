"""The part ``many-keys``: the restore of a compacted partition with more keys than a default worker tracks in a pass.

The partition has 5 million keys and ten updates of each key in random order, and is measured as in the part
``compacted``. Keys and values have 8 bytes each, and the archive is generated with the archive writer's own code. The
compacted size is calculated from the batches, with only the records that compaction leaves in each, and doesn't include
Kafka's indexes. The result file also contains the duration, the worker's memory, and the passes of its scan, which the
copy follows.
"""

import asyncio
import threading
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

import numpy as np

from bench.archive.compacted_restore import watch_disk
from bench.archive.operated_restore import restore_by_operator, start_api_server
from bench.archive.scene import ArchiveServers, require_count
from harness.scenarios.kafka import read_in_batches
from harness.simulation.bucket import make_root_key
from sluice.archive.format.packs import PackBuilder
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import open_store, read_clock_ms
from sluice.kafka.records.batch import assemble_batch, place_batch
from sluice.kafka.records.codec import ByteRanges, Ints, pack_records
from sluice.kafka.records.compression import NONE
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.worker.restore.source import SCAN_MESSAGE

_UPDATES: Final = 10
_TOPIC: Final = "many-keys"
_PLACE: Final = PartitionId(f"{1:021}A", 0)
_KAFKA_ID: Final = "generated"
_BATCH_RECORDS: Final = 4000
_CHUNK_RECORDS: Final = 10 * _BATCH_RECORDS
_COMMIT_RECORDS: Final = 10 * _CHUNK_RECORDS
_CONTENT: Final = np.dtype(
    [("key_size", "u1"), ("key", ">i8"), ("value_size", "u1"), ("value", ">i8"), ("count", "u1")]
)
"""A record from its key on. It has no headers."""
_EIGHT: Final = 16
"""The size of a key or value, as a zigzag varint."""


class RandomUpdates:
    """A log that updates each of so many ``keys`` equally often, in random order. A record's value is its offset."""

    def __init__(self, keys: int) -> None:
        self._keys = np.arange(keys, dtype=np.uint32).repeat(_UPDATES)
        np.random.default_rng(1).shuffle(self._keys)
        self.end = len(self._keys)
        self.time_ms = read_clock_ms()
        last = np.zeros(keys, np.int64)
        for first in range(0, self.end, _COMMIT_RECORDS):
            end = min(first + _COMMIT_RECORDS, self.end)
            np.maximum.at(last, self._keys[first:end], np.arange(first, end))
        self.last_offsets = np.sort(last)

    def make_batches(self, first: int, end: int) -> Iterator[memoryview]:
        """The batches of the offsets ``[first, end)``."""
        for base in range(first, end, _BATCH_RECORDS):
            batch = self._make_batch(np.arange(base, min(base + _BATCH_RECORDS, end)))
            place_batch(batch, base, 0)
            yield batch

    def measure_compacted(self) -> int:
        """The bytes of the batches if each contains only the records that compaction leaves in it."""
        bounds = self.last_offsets.searchsorted(np.arange(0, self.end, _BATCH_RECORDS))
        return sum(len(self._make_batch(offsets)) for offsets in np.split(self.last_offsets, bounds) if len(offsets))

    def join_last_records(self) -> bytes:
        """The key and the value of each key's last record, in the order of their offsets."""
        return np.column_stack((self._keys[self.last_offsets], self.last_offsets)).astype(">i8").tobytes()

    def _make_batch(self, offsets: Ints) -> memoryview:
        contents = np.zeros(len(offsets), _CONTENT)
        contents["key_size"] = contents["value_size"] = _EIGHT
        contents["key"] = self._keys[offsets]
        contents["value"] = offsets
        begins = np.arange(len(offsets)) * _CONTENT.itemsize
        zeros = np.zeros(len(offsets), np.int64)
        payload = pack_records(zeros, zeros, [ByteRanges(contents.tobytes(), begins, begins + _CONTENT.itemsize)])
        return assemble_batch(payload, NONE, len(offsets), self.time_ms, self.time_ms)


async def _write_archive(repository: ArchiveRepository, log: RandomUpdates, kafka_bytes: int) -> int:
    """Archive the log with the writer's own packs and commits, and return the bytes of its records."""
    await repository.catalog.amend(NewTimeline(1, _KAFKA_ID))
    day = format_key_day(log.time_ms)
    names = {_PLACE.topic_id: _TOPIC}
    ((key_id, key),) = (await repository.keyrings.ensure(names, [day])).items()
    head = ArchiveCommit(number=0, previous="", writer="generator", time_ms=0, timeline=1, kafka_id=_KAFKA_ID)
    pack = None
    archived_bytes = 0
    for commit_first in range(0, log.end, _COMMIT_RECORDS):
        commit_end = min(commit_first + _COMMIT_RECORDS, log.end)
        pack = PackBuilder(repository.identity.archive_id, day, pack)
        for first in range(commit_first, commit_end, _CHUNK_RECORDS):
            end = min(first + _CHUNK_RECORDS, commit_end)
            pack.add(
                list(log.make_batches(first, end)),
                key_id,
                key,
                place=_PLACE,
                first=first,
                end=end,
                records=end - first,
                min_ms=log.time_ms,
                max_ms=log.time_ms,
                epoch=0,
            )
        archived_bytes += pack.size
        topic = TopicAtPoint(
            topic_id=_PLACE.topic_id,
            name=_TOPIC,
            replicas=1,
            config={"cleanup.policy": "compact"},
            starts=[0],
            ends=[commit_end],
            sizes=[kafka_bytes],
        )
        commit = ArchiveCommit(
            number=head.number + 1,
            previous=head.digest,
            writer="generator",
            time_ms=log.time_ms,
            timeline=1,
            kafka_id=_KAFKA_ID,
            names=names,
            positions={_PLACE: ArchivePosition(commit_end, 0, caught_up_ms=log.time_ms)},
            chunks=await pack.upload(repository.store),
            point=RestorePoint(time_ms=log.time_ms, topics=[topic], groups={}),
            point_commit=head.number + 1,
        )
        head = await repository.catalog.commit_chain.append(commit)
    return archived_bytes


def _join_restored_records(servers: ArchiveServers) -> bytes:
    found = read_in_batches({"bootstrap.servers": servers.plain.bootstrap}, _TOPIC)
    return b"".join(b"".join(message.key() + message.value() for message in messages) for messages in found)


def _count_passes(servers: ArchiveServers) -> int:
    """The passes of the newest worker's scan. Its copy reads the archive once more."""
    newest = max(servers.folder.glob("*/worker.log"), key=lambda log: log.stat().st_mtime)
    return newest.read_text().count(SCAN_MESSAGE)


async def _measure(servers: ArchiveServers, kubeconfig: Path, keys: int) -> dict[str, Any]:
    log = RandomUpdates(keys)
    compacted_bytes = log.measure_compacted()
    with servers.make_bucket() as bucket:
        address = servers.locate(bucket)
        repository = await ArchiveRepository.create(open_store(address), make_root_key())
        archived_bytes = await _write_archive(repository, log, compacted_bytes)
        stop = threading.Event()
        watching = asyncio.create_task(asyncio.to_thread(watch_disk, servers, _TOPIC, stop))
        try:
            async with restore_by_operator(servers, kubeconfig, address, [_TOPIC]) as restored:
                stop.set()
                largest_bytes = await watching
                require_count("the restore's status", restored.records, keys)
                if _join_restored_records(servers) != log.join_last_records():
                    raise RuntimeError("the restored topic has other records than the last one of each key")
        finally:
            stop.set()
    return {
        "keys": keys,
        "archived_bytes": archived_bytes,
        "compacted_bytes": compacted_bytes,
        "largest_bytes": largest_bytes,
        "seconds": restored.seconds,
        "passes": _count_passes(servers),
        "costs": {"restore": [asdict(restored.worker)]},
    }


def measure_many_keys_restore(servers: ArchiveServers, keys: int) -> dict[str, Any]:
    """Generate the archive of a partition with so many keys, and restore it with the default worker."""
    with start_api_server(servers) as kubeconfig:
        return asyncio.run(_measure(servers, kubeconfig, keys))
