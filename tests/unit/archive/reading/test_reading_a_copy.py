"""The requests of the real S3 store for the packs of a bucket's copy, whose version ids differ from the original's."""

from collections import Counter
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from harness.simulation.archive_builder import ArchiveBuilder, parse_batches, read_archived
from harness.simulation.bucket import MemoryBucket
from sluice.archive.catalog.chunk_walk import DamagedOffsets
from sluice.archive.reading.stored_chunks import read_stored_chunks
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.commits import PartitionId
from sluice.worker.restore.chunk_reader import ChunkReader

PACKS = 12
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "hush"}
MODIFIED = "2027-01-01T00:00:00.000Z"
HEADERS = {"ETag": '"1"', "Last-Modified": "Fri, 01 Jan 2027 00:00:00 GMT"}
VALUES = [b"%d" % number for number in range(PACKS)]


class ServedBucket:
    """Answers S3's reading requests from a `MemoryBucket`, and counts those for packs."""

    def __init__(self, bucket):
        self.bucket = bucket
        self.pack_requests = Counter()

    async def respond(self, request):
        name = request.path.removeprefix("/acme").removeprefix("/")
        if (name or request.query["prefix"]).startswith("packs/"):
            self.pack_requests[request.method if name else "LIST"] += 1
        if not name:
            return self._list_versions(request.query) if "versions" in request.query else self._list(request.query)
        version = request.query.get("versionId")
        data = self.bucket.read(name, version)
        if data is None:
            status, code = (400, "InvalidArgument") if version else (404, "NoSuchKey")
            return web.Response(status=status, text=f"<Error><Code>{code}</Code></Error>")
        if "Range" not in request.headers:
            return web.Response(body=data, headers=HEADERS)
        start = request.http_range.start
        if not (part := data[request.http_range]):
            return web.Response(status=416, text="<Error><Code>InvalidRange</Code></Error>")
        span = {"Content-Range": f"bytes {start}-{start + len(part) - 1}/{len(data)}"}
        return web.Response(status=206, body=part, headers=HEADERS | span)

    def _find_names(self, query, marker):
        names = (name for name in self.bucket.objects if name.startswith(query["prefix"]))
        return sorted(name for name in names if name > query.get(marker, ""))

    def _list(self, query):
        rows = [
            f"<Contents><Key>{name}</Key><Size>1</Size><LastModified>{MODIFIED}</LastModified></Contents>"
            for name in self._find_names(query, "start-after")
        ]
        return web.Response(text=f"<ListBucketResult>{''.join(rows)}</ListBucketResult>")

    def _list_versions(self, query):
        rows = []
        for name in self._find_names(query, "key-marker"):
            for stored in reversed(self.bucket.objects[name]):
                kind = "DeleteMarker" if stored.data is None else "Version"
                rows.append(f"<{kind}><Key>{name}</Key><VersionId>{stored.version}</VersionId></{kind}>")
        return web.Response(text=f"<ListVersionsResult>{''.join(rows)}</ListVersionsResult>")


class CopiedArchive:
    """An archive with one record in each pack, as the real store reads it."""

    def __init__(self, served, repository, place, packs):
        self.served, self.repository, self.place, self.packs = served, repository, place, packs

    async def restore(self):
        """The values that a restore's worker reads, with the name of the pack in place of each damaged one."""
        walk = await self.repository.catalog.walk_for_restore({self.place: (0, PACKS)}, PACKS)
        reader = ChunkReader(self.repository, walk, lambda _: True)
        return [
            part.objects[0] if isinstance(part, DamagedOffsets) else parse_batches(part[1])[0].value
            async for group in reader.read()
            for part in group
        ]


@asynccontextmanager
async def serve_archive(*, is_copy):
    """Yield a `CopiedArchive` from which one pack has been read."""
    archive = await ArchiveBuilder.create(MemoryBucket().open())
    orders = archive.add_topic("orders")
    packs = []
    for value in VALUES:
        archive.append(orders, 0, [value])
        packs.append((await archive.commit(point=True)).chunks[0].pack)
    if is_copy:
        for (stored,) in archive.bucket.objects.values():
            stored.version = f"copy-of-{stored.version}"
    served = ServedBucket(archive.bucket)
    async with RawTestServer(served.respond, host="127.0.0.1") as server:
        store = open_store(BucketAddress(url="s3://acme", endpoint=str(server.make_url("")), credentials=CREDENTIALS))
        repository = await ArchiveRepository.open(store, archive.root_key)
        await read_archived(repository, orders, 0, end=1)
        served.pack_requests.clear()
        yield CopiedArchive(served, repository, PartitionId(orders, 0), packs)


@pytest.mark.parametrize("is_copy", [False, True])
async def test_a_restore_checks_and_reads_each_pack_with_one_request(is_copy):
    async with serve_archive(is_copy=is_copy) as archive:
        assert await archive.repository.missing.find_incomplete_commit() is None
        assert archive.served.pack_requests == {"GET": PACKS}
        archive.served.pack_requests.clear()

        assert await archive.restore() == VALUES
        assert archive.served.pack_requests == {"GET": PACKS}


async def test_a_verification_of_a_copy_reads_each_pack_with_one_request():
    async with serve_archive(is_copy=True) as archive:
        assert (await verify_archive(archive.repository)).findings == []
        assert archive.served.pack_requests == {"GET": PACKS}


@pytest.mark.parametrize("newer", [bytes(1000), b"short", None], ids=["overwritten", "shortened", "hidden"])
async def test_every_reader_of_a_copy_gets_the_oldest_version_of_a_pack_whose_newest_doesnt_decrypt(newer):
    async with serve_archive(is_copy=True) as archive:
        repository = archive.repository
        topic_id = archive.place.topic_id
        archive.served.bucket.overwrite(archive.packs[5].name, newer)

        assert await archive.restore() == VALUES
        assert archive.served.pack_requests["LIST"] == 1

        assert [record.value for record in await read_archived(repository, topic_id, 0)] == VALUES
        stored = read_stored_chunks(repository, repository.catalog.stored_chunks(topic_id))
        assert [parse_batches(data)[0].value async for _, _, data in stored] == VALUES
        assert (await verify_archive(repository)).findings == []
        assert await repository.missing.find_incomplete_commit() is None


@pytest.mark.parametrize("how", ["lose", "damage"])
async def test_a_pack_without_an_intact_version_is_reported_in_a_copy(how):
    async with serve_archive(is_copy=True) as archive:
        name = archive.packs[5].name
        getattr(archive.served.bucket, how)(name)

        assert await archive.restore() == [*VALUES[:5], name, *VALUES[6:]]


async def test_the_original_is_still_read_by_version_after_one_of_its_packs_was_lost():
    async with serve_archive(is_copy=False) as archive:
        archive.served.bucket.lose(archive.packs[0].name)
        await archive.restore()
        archive.served.bucket.overwrite(archive.packs[5].name, bytes(1000))
        archive.served.pack_requests.clear()

        await read_archived(archive.repository, archive.place.topic_id, 0, start=5, end=6)

        assert archive.served.pack_requests == {"GET": 1}
