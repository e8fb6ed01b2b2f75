"""``python -m bench.archive.limit <bootstrap> <folder> <url> <endpoint> <topic id> <end>…``: fetch, and upload.

This is the raw uploader, whose name in the results is ``limit``. It is a reference and not an upper bound. It uses the
archive writer's clients, with fetches of 8 MiB and objects of 16 MiB. It is given the partitions' end offsets and
fetches ahead, and it doesn't verify, encrypt or commit anything.

``folder`` has a writer's credentials. The program prints the number of uploaded records, and the monotonic time of the
end of its last upload.
"""

import asyncio
import gc
import mmap
import struct
import sys
import time
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Final

from sluice.archive.store.interface import BucketAddress, ObjectStore, open_store
from sluice.kafka.errors import check_error_code
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_loop import fetch_partitions
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.plan.kafka_types import kafka_uuid

_FETCH_BYTES: Final = 8 * 1024 * 1024
_PACK_BYTES: Final = 16 * 1024 * 1024
_UPLOADS: Final = 3
_HEADER: Final = struct.Struct(">qi11xi30xi")
"""A batch's base offset, length, last offset delta and number of records."""
_FRAME_BYTES: Final = 12


async def fetch_all(
    settings: ConnectionSettings, topic_id: str, ends: Sequence[int]
) -> AsyncIterator[tuple[memoryview, int]]:
    """Runs of whole batches up to the partitions' ends, each with its number of records and markers."""
    host, _, port = settings.bootstrap_servers[0].rpartition(":")
    connection = await Connection.open(host, int(port), lambda: settings)
    positions = dict.fromkeys(range(len(ends)), 0)

    def fetch_next() -> asyncio.Task[list[FetchedPartition]] | None:
        behind = [number for number, at in positions.items() if at < ends[number]]
        if not behind:
            return None
        wanted = [WantedPartition(number, positions[number], _FETCH_BYTES) for number in behind]
        topics = [(kafka_uuid(topic_id), wanted)]
        return asyncio.create_task(fetch_partitions(connection, topics, _FETCH_BYTES, 500))

    fetching = fetch_next()
    while fetching is not None:
        runs = []
        for part in await fetching:
            check_error_code(part.error, f"fetching topic {topic_id}")
            at = records = 0
            while at + _HEADER.size <= len(part.records):
                base, length, last_delta, count = _HEADER.unpack_from(part.records, at)
                if at + _FRAME_BYTES + length > len(part.records):
                    break
                at, records = at + _FRAME_BYTES + length, records + count
                positions[part.partition] = base + last_delta + 1
            runs.append((part.records[:at], records))
        fetching = fetch_next()
        await asyncio.sleep(0)
        for run in runs:
            yield run
    connection.close()


async def upload_all(settings: ConnectionSettings, topic_id: str, ends: Sequence[int], store: ObjectStore) -> int:
    """Upload a topic's batches in packs, whose memory is used again. Returns the number of records."""
    free: asyncio.Queue[memoryview] = asyncio.Queue()
    for _ in range(_UPLOADS + 1):
        memory = mmap.mmap(-1, 2 * _PACK_BYTES, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
        memory.madvise(mmap.MADV_HUGEPAGE)
        free.put_nowait(memoryview(memory))

    async def upload(name: str, pack: memoryview, size: int) -> None:
        await store.create(name, pack[:size])
        free.put_nowait(pack)

    pack, size, total = free.get_nowait(), 0, 0
    async with asyncio.TaskGroup() as uploads:
        async for batches, records in fetch_all(settings, topic_id, ends):
            pack[size : size + len(batches)] = batches
            size, total = size + len(batches), total + records
            if size >= _PACK_BYTES:
                uploads.create_task(upload(f"packs/{total}", pack, size))
                pack, size = await free.get(), 0
        if size:
            uploads.create_task(upload("packs/last", pack, size))
    return total


def main(bootstrap: str, folder: str, url: str, endpoint: str, topic_id: str, *ends: str) -> None:
    """Fetch and upload the topic that the arguments specify."""
    gc.freeze()
    ca, certificate, key = ((Path(folder) / name).read_text() for name in ("ca.crt", "user.crt", "user.key"))
    settings = ConnectionSettings(
        bootstrap_servers=(bootstrap,), tls=True, ca_pem=ca, cert_pem=certificate, key_pem=key
    )
    store = open_store(BucketAddress.from_folder(url, Path(folder) / "bucket", endpoint=endpoint))
    print(asyncio.run(upload_all(settings, topic_id, list(map(int, ends)), store)), time.monotonic())


if __name__ == "__main__":
    main(*sys.argv[1:])
