"""The check of a bucket, and what users read when a store fails."""

import asyncio
import base64
import traceback
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from harness.simulation.bucket import MemoryBucket
from sluice.archive.errors import BucketRefusedError, BucketUnreachableError, ForeignBucketError, NewerFormatError
from sluice.archive.store import cloud_store
from sluice.archive.store.bucket_check import check_bucket
from sluice.archive.store.identity import create_identity, read_identity
from sluice.archive.store.interface import DAY_MS, BucketAddress, BucketLock, open_signed_reader, open_store
from tests.support.loopback_tls import make_loopback_tls

AWS = {"AWS_ACCESS_KEY_ID": "AKIDMINE", "AWS_SECRET_ACCESS_KEY": "hush"}


@pytest.fixture(autouse=True)
def no_retries(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cloud_store, "RETRIES", 0)
    monkeypatch.setattr("sluice.archive.store.busy_retries.PAUSES", ())


@pytest.mark.parametrize(
    ("fault", "message"),
    [("ignores_conditions", "ignores If-None-Match"), ("ignores_locks", "without an object lock"), ("full", "is full")],
)
async def test_a_store_that_cannot_keep_an_archive_fails_each_check_and_is_not_littered(
    fault: str, message: str
) -> None:
    bucket = MemoryBucket()
    setattr(bucket, fault, True)
    for _ in range(3):
        with pytest.raises(BucketRefusedError, match=message):
            await check_bucket(bucket.open(BucketLock("Compliance", DAY_MS), may_delete=False), now_ms=0)
    assert set(bucket.objects) <= {"checks/0-compliance"}


@pytest.mark.parametrize(
    ("name", "data", "error"),
    [
        ("commits/1", b"x", ForeignBucketError),
        ("archive.json", b"\xff", ForeignBucketError),
        ("archive.json", b'{"format": 7, "id": "x"}', ForeignBucketError),
        ("archive.json", b'{"kind": "SluiceArchive", "format": 2}', NewerFormatError),
    ],
)
async def test_nothing_is_written_beside_what_sluice_cannot_read(
    name: str, data: bytes, error: type[Exception]
) -> None:
    bucket = MemoryBucket()
    bucket.overwrite(name, data)
    with pytest.raises(error):
        await check_bucket(bucket.open())
    assert list(bucket.objects) == [name]


async def test_operators_that_race_get_one_identity_which_hiding_does_not_change() -> None:
    bucket = MemoryBucket()
    first, second = await asyncio.gather(create_identity(bucket.open()), create_identity(bucket.open()))
    bucket.hide("archive.json")
    assert first == second == await read_identity(bucket.open()) == await create_identity(bucket.open())


@asynccontextmanager
async def serve_answer(status: int, body: str, **options: Any) -> AsyncIterator[str]:
    async def answer(request: web.BaseRequest) -> web.Response:
        await request.read()
        return web.Response(status=status, text=body)

    server = RawTestServer(answer, host="127.0.0.1")
    await server.start_server(**options)
    try:
        yield str(server.make_url(""))
    finally:
        await server.close()


@pytest.mark.parametrize(
    ("status", "code", "error", "remedy"),
    [
        (507, "XMinioStorageFull", BucketRefusedError, "is full"),
        (403, "QuotaExceeded", BucketRefusedError, "is full"),
        (403, "SignatureDoesNotMatch", BucketRefusedError, "Correct or renew"),
        (403, "AccessDenied", BucketRefusedError, "permission for this operation"),
        (403, "InvalidObjectState", BucketRefusedError, "offline storage"),
        (400, "AuthorizationHeaderMalformed", BucketRefusedError, "Set region"),
        (501, "NotImplemented", BucketRefusedError, "conditional writes"),
        (400, "BadDigest", BucketUnreachableError, "BadDigest"),
        (503, "SlowDown", BucketUnreachableError, "HTTP 503"),
    ],
)
async def test_a_stores_answer_becomes_a_remedy_without_what_it_quotes(
    status: int, code: str, error: type[Exception], remedy: str
) -> None:
    async with serve_answer(status, f"<Error><Code>{code}</Code><Message>AKIDMINE</Message></Error>") as endpoint:
        with pytest.raises(error, match=remedy) as failed:
            await open_store(BucketAddress(url="s3://acme/main", endpoint=endpoint, credentials=AWS)).create("a", b"x")
    assert "AKIDMINE" not in "".join(traceback.format_exception(failed.value))


async def test_a_put_has_the_signed_crc_and_the_signed_lock_that_s3_demands() -> None:
    headers = {}

    async def answer(request: web.BaseRequest) -> web.Response:
        headers.update({name.lower(): value for name, value in request.headers.items()})
        await request.read()
        return web.Response(headers={"ETag": '"1"'})

    async with RawTestServer(answer, host="127.0.0.1") as server:
        address = BucketAddress(url="s3://acme", endpoint=str(server.make_url("")), region=None, credentials=AWS)
        await open_store(address, BucketLock("Compliance", 1)).create("a", b"123456789")
    assert base64.b64decode(headers["x-amz-checksum-crc64nvme"]).hex() == "ae8b14860a799888"
    assert headers["x-amz-object-lock-mode"] == "COMPLIANCE"
    assert [name for name in headers if name.startswith("x-amz-") and name not in headers["authorization"]] == []
    assert (headers["x-amz-content-sha256"], headers["if-none-match"]) == ("UNSIGNED-PAYLOAD", "*")


async def test_a_conflict_with_a_write_that_then_fails_is_tried_again_and_is_no_taken_name() -> None:
    async def answer(request: web.BaseRequest) -> web.Response:
        await request.read()
        status, code = (409, "ConditionalRequestConflict") if request.method == "PUT" else (404, "NoSuchKey")
        return web.Response(status=status, text=f"<Error><Code>{code}</Code></Error>")

    async with RawTestServer(answer, host="127.0.0.1") as server:
        with pytest.raises(BucketUnreachableError, match="ConditionalRequestConflict"):
            await open_store(
                BucketAddress(url="s3://acme", endpoint=str(server.make_url("")), region=None, credentials=AWS)
            ).create("a", b"x")


async def test_a_server_that_hangs_up_is_unreachable() -> None:
    async with await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0) as server:
        endpoint = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        with pytest.raises(BucketUnreachableError, match="Check the endpoint"):
            await check_bucket(open_store(BucketAddress(url="s3://acme", endpoint=endpoint, credentials=AWS)))
        reader = open_signed_reader()
        with pytest.raises(BucketUnreachableError, match=r"^[^?]*$"):
            await reader.read(f"{endpoint}/a?signature", 0, 1)
        await reader.close()


async def test_all_three_clients_trust_a_server_only_with_its_ca(tmp_path: Any) -> None:
    context, ca = make_loopback_tls(tmp_path)
    async with serve_answer(200, "<ListVersionsResult/>", ssl=context) as endpoint:
        store, reader = (
            open_store(BucketAddress(url="s3://acme", endpoint=endpoint, region=None, credentials=AWS, ca=ca)),
            open_signed_reader(ca),
        )
        assert await store.get_oldest("a") == await reader.read(endpoint, 0, 21) == b"<ListVersionsResult/>"
        await reader.close()
        store, reader = (
            open_store(BucketAddress(url="s3://acme", endpoint=endpoint, region=None, credentials=AWS)),
            open_signed_reader(),
        )
        for request in (store.get("a"), store.get_oldest("a"), reader.read(endpoint, 0, 1)):
            with pytest.raises(BucketRefusedError, match="configure the CA"):
                await request
        await reader.close()
