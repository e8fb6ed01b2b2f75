"""The real store against a server on 127.0.0.1 that is slow, silent or busy."""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from harness.processes.lifecycle import free_port
from harness.servers.slow_relay import SlowRelay
from harness.simulated_engine.world import until
from harness.simulation.bucket import MemoryBucket
from harness.simulation.clock import VirtualLoop, use_virtual_clock
from harness.simulation.slow_link import SlowLink
from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format.packs import PACK_BYTES, PackBuilder
from sluice.archive.store import busy_retries, cloud_store, upload_deadlines
from sluice.archive.store.interface import BucketAddress, BucketLock, open_store
from sluice.archive.store.upload_deadlines import UploadDeadlines
from sluice.archive.transfer_window import TransferWindow
from sluice.plan.archive.commits import KeyId, PartitionId

AWS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
HEADERS = {"ETag": '"1"', "Last-Modified": "Fri, 01 Jan 2027 00:00:00 GMT"}
MIB = 1024 * 1024


class OneObjectServer:
    """Stores one object. The next ``slow_downs`` requests are rejected, and uploads wait for ``accepts``."""

    def __init__(self):
        self.data = None
        self.slow_downs = 0
        self.upload_connection = None
        self.accepts = asyncio.Event()
        self.accepts.set()

    async def respond(self, request):
        body = await request.content.read()
        if self.slow_downs:
            self.slow_downs -= 1
            return web.Response(status=503, text="<Error><Code>SlowDown</Code></Error>")
        if request.method == "PUT":
            self.upload_connection = request.transport
            await self.accepts.wait()
            self.data = body
            return web.Response(headers=HEADERS)
        if request.query and "X-Amz-Signature" not in request.query:
            root = "ListVersionsResult" if "versions" in request.query else "ListBucketResult"
            return web.Response(text=f"<{root}></{root}>")
        return web.Response(status=404) if self.data is None else web.Response(body=self.data, headers=HEADERS)


@asynccontextmanager
async def serve():
    server = OneObjectServer()
    async with RawTestServer(server.respond, host="127.0.0.1") as running:
        server.port = running.port
        yield server
        server.accepts.set()


def open_at(port, lock=None):
    return open_store(BucketAddress(url="s3://acme/main", endpoint=f"http://127.0.0.1:{port}", credentials=AWS), lock)


@pytest.fixture
def short_patience(monkeypatch):
    monkeypatch.setattr(upload_deadlines, "RESPONSE_SECONDS", 0.5)
    monkeypatch.setattr(cloud_store, "RESPONSE_SECONDS", 0.5)
    upload_deadlines.get_upload_deadlines.cache_clear()


@pytest.mark.parametrize("lock", [None, BucketLock("Compliance", 1)])
async def test_transfers_that_take_longer_than_a_response_may_are_finished(short_patience, lock):
    async with serve() as server:
        with SlowRelay(free_port(), server.port, MIB) as relay:
            store = open_at(relay.port, lock)
            await store.create("a", bytes(MIB))
            assert await store.get("a") == bytes(MIB)


async def test_an_upload_without_a_response_is_ended_and_fails_with_its_cause(short_patience):
    async with serve() as server:
        server.accepts.clear()
        store = open_at(server.port)
        with pytest.raises(BucketUnreachableError, match=r"can't write a .* didn't finish in time"):
            await store.create("a", b"small")
        await until(server.upload_connection.is_closing)


async def test_every_kind_of_request_is_repeated_after_slow_down(monkeypatch):
    monkeypatch.setattr(cloud_store, "RETRIES", 0)
    monkeypatch.setattr(busy_retries, "PAUSES", (0, 0))
    async with serve() as server:
        store = open_at(server.port)
        reader = store.open_signed_reader()
        url = await store.sign("a", None, 60)
        for request, expected in (
            (lambda: store.create("a", b"data"), None),
            (lambda: store.get("a"), b"data"),
            (lambda: store.list(""), []),
            (lambda: store.list("", hidden=True), []),
            (lambda: reader.read(url, 0, 4), b"data"),
        ):
            server.slow_downs = 2
            assert await request() == expected
        await reader.close()

        server.slow_downs = 3
        with pytest.raises(BucketUnreachableError, match="SlowDown"):
            await store.get("a")


def run_virtually(story):
    loop = VirtualLoop()
    with use_virtual_clock(loop, 1):
        loop.run_until_complete(story())
    loop.close()


def test_a_hanging_upload_is_noticed_soon_on_a_fast_link_and_the_next_one_gets_longer():
    deadlines = UploadDeadlines()

    async def upload(seconds):
        async with deadlines.limit(PACK_BYTES):
            await asyncio.sleep(seconds)

    async def story():
        await upload(0.5)
        began = time.monotonic()
        with pytest.raises(TimeoutError):
            await upload(400)
        assert time.monotonic() - began < 35
        await upload(400)

    run_virtually(story)


def test_a_job_stores_a_pack_through_a_link_that_is_slower_than_assumed():
    bucket = MemoryBucket(link=SlowLink(10_000))
    pack = PackBuilder("archive", "2027-01-01")
    offsets = {"first": 0, "end": 1, "records": 1, "min_ms": 0, "max_ms": 0, "epoch": 0}
    pack.add([bytes(MIB)], KeyId("topic", "2027-01-01"), bytes(32), place=PartitionId("topic", 0), **offsets)

    run_virtually(lambda: pack.upload_with_retries(bucket.open()))

    assert bucket.link.timeouts == 2
    assert len(bucket.objects) == 1


def test_packs_have_their_full_size_after_two_quick_uploads_and_keep_it_with_a_slow_store():
    window = TransferWindow()

    async def story():
        for seconds in (0.1, 0.1):
            with window.measure(window.transfer_bytes):
                await asyncio.sleep(seconds)
        assert window.transfer_bytes == PACK_BYTES
        with window.measure(1000):
            await asyncio.sleep(8)
        assert window.transfer_bytes == PACK_BYTES

    run_virtually(story)
