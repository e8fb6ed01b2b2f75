"""The behaviour that all stores share: SeaweedFS and MinIO with and without versions, Azurite, and memory."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from typing import Any

import pytest

from harness.servers.object_store import S3Access, S3Server
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.errors import (
    BucketRefusedError,
    DamagedArchiveError,
    ForeignBucketError,
    NameTakenError,
    ObjectLockedError,
)
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.store.bucket_check import (
    check_bucket,
    check_deleting,
    check_locking,
    check_reading,
    check_signed_url,
)
from sluice.archive.store.identity import create_identity
from sluice.archive.store.interface import (
    DAY_MS,
    OLDEST_VERSION,
    BucketAddress,
    BucketLock,
    ObjectStore,
    SignedReader,
    open_signed_reader,
    open_store,
    read_clock_ms,
)
from sluice.archive.upkeep.old_packs import check_pack_not_hidden, check_pack_readable
from sluice.plan.archive.commits import Pack

LOCK = BucketLock("Compliance", DAY_MS)
WITH_VERSIONS = pytest.mark.parametrize(
    "bucket", ["memory-versioned", "s3-versioned", "minio-versioned"], indirect=True
)
WITH_TWO_IDENTITIES = pytest.mark.parametrize("bucket", ["memory-versioned", "s3-versioned"], indirect=True)


@dataclass
class BucketUnderTest:
    """A bucket's clients, and what somebody else can do to it."""

    open: Callable[..., ObjectStore]
    reader: SignedReader
    hide: Callable[[str], object] | None = None
    overwrite: Callable[[str, bytes], object] | None = None


def address_in(s3: S3Access, name: str, *, may_delete: bool = True) -> BucketAddress:
    key_id, secret = (s3.access_key, s3.secret_key) if may_delete else (s3.writer_access_key, s3.writer_secret_key)
    keys = {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": f"{secret}\n"}
    return BucketAddress.from_secret(f"s3://{name}/kafka/main/", keys, endpoint=f"{s3.endpoint}/")


@pytest.fixture(params=["memory", "memory-versioned", "s3", "s3-versioned", "minio", "minio-versioned", "azure"])
async def bucket(request: pytest.FixtureRequest) -> AsyncIterator[BucketUnderTest]:
    versioned = request.param.endswith("versioned")
    if request.param.startswith("memory"):
        memory = MemoryBucket(versioned=versioned)
        made = BucketUnderTest(memory.open, memory.open_signed_reader(), memory.hide, memory.overwrite)
    elif request.param == "azure":
        azurite = request.getfixturevalue("azurite")
        text = f"AccountName={azurite.account};AccountKey={azurite.key};BlobEndpoint={azurite.endpoint};"
        url = f"az://{azurite.create_container()}/kafka/main"
        address = BucketAddress.from_secret(url, {"AZURE_STORAGE_CONNECTION_STRING": text}, endpoint=azurite.endpoint)
        made = BucketUnderTest(lambda lock=None: open_store(address, lock), open_signed_reader())
    else:
        s3 = request.getfixturevalue(request.param.removesuffix("-versioned"))
        name = s3.create_bucket(locked=versioned)
        made = BucketUnderTest(
            lambda lock=None, may_delete=True: open_store(address_in(s3, name, may_delete=may_delete), lock),
            open_signed_reader(),
            lambda key: s3.client().delete_object(Bucket=name, Key=f"kafka/main/{key}"),
            lambda key, data: s3.client().put_object(Bucket=name, Key=f"kafka/main/{key}", Body=data),
        )
    yield made
    await made.reader.close()


async def test_an_object_is_created_once_and_can_be_read_completely_in_ranges_and_by_url(
    bucket: BucketUnderTest,
) -> None:
    store = bucket.open()
    assert (await store.get("packs/a"), await store.get_oldest("packs/a")) == (None, None)
    version = await store.create("packs/a", bytearray(b"0123456789"))
    assert await store.create("packs/a", b"0123456789") == version
    with pytest.raises(NameTakenError):
        await store.create("packs/a", b"other")
    assert await store.get("packs/a", version) == await store.get_oldest("packs/a") == b"0123456789"
    assert await store.locked_until("packs/a") is None
    url = await store.sign("packs/a", version, 600)
    for at, size, expected in ((2, 3, b"234"), (0, 10, b"0123456789"), (4, 0, b"")):
        assert await store.get_range("packs/a", at, size, version) == expected
        assert await bucket.reader.read(url, at, size) == expected
    for name, at in (("packs/a", 8), ("packs/a", 20), ("packs/b", 0)):
        with pytest.raises(DamagedArchiveError):
            await store.get_range(name, at, 5)
        with pytest.raises(DamagedArchiveError, match=r"^[^?]*$"):
            await bucket.reader.read(await store.sign(name, None, 600), at, 5)
    with pytest.raises(BucketRefusedError):
        await bucket.reader.read(url.partition("?")[0], 0, 5)


async def test_a_pack_that_was_copied_from_another_bucket_is_read_by_its_previous_version(
    bucket: BucketUnderTest,
) -> None:
    store, previous = bucket.open(), "6775adb0d7b2a3e1f09c4b5d8e7f6a01"
    if await store.create("packs/a", b"first") and bucket.overwrite:
        bucket.overwrite("packs/a", b"other")
    assert await store.get_range("packs/a", 0, 5, previous) == b"first"
    assert await bucket.reader.read(await store.sign("packs/a", previous, 600), 0, 5) == b"first"
    with pytest.raises(DamagedArchiveError):
        await store.get_range("packs/b", 0, 5, previous)


async def test_a_directory_is_listed_in_order_and_deletion_can_be_repeated(bucket: BucketUnderTest) -> None:
    store = bucket.open()
    for name in ("commits/10", "commits/1", "commits/2", "commits2/1", "keys/index/1"):
        await store.create(name, b"x")
    for hidden in (False, True):
        assert await store.list("commits", hidden=hidden) == ["commits/1", "commits/10", "commits/2"]
        assert await store.list("commits/", after="commits/1", limit=1, hidden=hidden) == ["commits/10"]
        assert await store.list("keys", hidden=hidden) == ["keys/index/1"]
        assert await store.list("packs", hidden=hidden) == []
        assert len(await store.list("", hidden=hidden)) == 5
    await store.delete("commits/1")
    await store.delete("commits/1")
    assert await store.get_oldest("commits/1") is None
    assert await store.list("commits", hidden=True) == ["commits/10", "commits/2"]


async def test_the_bucket_check_accepts_only_an_empty_prefix_or_an_archive(bucket: BucketUnderTest) -> None:
    store = bucket.open()
    await check_bucket(store)
    await store.create("photos/cat.png", b"x")
    with pytest.raises(ForeignBucketError, match=r"such as photos/cat\.png"):
        await check_bucket(store)
    await store.delete("photos/cat.png")
    await create_identity(store)
    await check_bucket(store)


async def test_the_bucket_check_reads_its_test_object_with_credentials_and_by_a_signed_url(
    bucket: BucketUnderTest,
) -> None:
    store = bucket.open()
    name = await check_bucket(store)
    data = await check_reading(store, name)
    await check_signed_url(store, name, data)
    with pytest.raises(BucketRefusedError, match="wrong content"):
        await check_signed_url(store, name, bytes(len(data)))


async def test_the_bucket_check_lists_the_identity_from_an_offset_and_deletes_its_test_object(
    bucket: BucketUnderTest,
) -> None:
    store = bucket.open()
    await create_identity(store)
    await check_reading(store, "archive.json")
    assert await check_deleting(store, store) is None
    assert await store.list("", hidden=True) == ["archive.json"]


@WITH_VERSIONS
async def test_the_lock_check_leaves_one_object_with_an_extended_lock(bucket: BucketUnderTest) -> None:
    store = bucket.open(LOCK)
    lock_end = LOCK.compute_end(read_clock_ms())
    for _ in range(2):
        await check_locking(store, lock_end)
    (name,) = await store.list("", hidden=True)
    assert (await store.locked_until(name) or 0) >= lock_end + 2000


@WITH_TWO_IDENTITIES
async def test_the_bucket_check_detects_credentials_that_cannot_delete(bucket: BucketUnderTest) -> None:
    store = bucket.open(may_delete=False)
    with pytest.raises(BucketRefusedError, match="permission"):
        await check_deleting(store, store)


@WITH_VERSIONS
async def test_the_bucket_check_finds_a_pack_behind_a_delete_marker(bucket: BucketUnderTest) -> None:
    assert bucket.hide
    store = bucket.open()
    pack = Pack("packs/a", await store.create("packs/a", b"0123"), 4, b"")
    await check_pack_not_hidden(store, pack)
    bucket.hide(pack.name)
    await check_pack_readable(store, pack)
    with pytest.raises(BucketRefusedError, match="delete marker"):
        await check_pack_not_hidden(store, pack)


@WITH_VERSIONS
async def test_a_lock_protects_the_first_version_of_an_object_but_allows_later_versions(
    bucket: BucketUnderTest,
) -> None:
    assert bucket.hide
    assert bucket.overwrite
    store = bucket.open(LOCK)
    version = await store.create("commits/1", b"first")
    bucket.overwrite("commits/1", b"second")
    bucket.hide("commits/1")
    assert await store.get("commits/1") is None
    assert (await store.list("commits"), await store.list("commits", hidden=True)) == ([], ["commits/1"])
    assert await store.get_oldest("commits/1") == await bucket.open().get_oldest("commits/1") == b"first"
    assert await store.create("commits/1", b"third") != version
    assert await store.get_oldest("commits/1") == await store.get_range("commits/1", 0, 5, version) == b"first"
    assert await bucket.reader.read(await store.sign("commits/1", version, 600), 0, 5) == b"first"


@WITH_VERSIONS
async def test_deleting_removes_all_versions(bucket: BucketUnderTest) -> None:
    assert bucket.hide
    assert bucket.overwrite
    store = bucket.open()
    version = await store.create("keys/1", b"first")
    bucket.overwrite("keys/1", b"second")
    bucket.hide("keys/1")
    await store.delete("keys/1")
    assert (await store.get("keys/1", version), await store.list("keys", hidden=True)) == (None, [])


@WITH_TWO_IDENTITIES
async def test_deleting_without_permission_reports_the_missing_permission(bucket: BucketUnderTest) -> None:
    store = bucket.open(may_delete=False)
    await store.create("keys/1", b"first")
    for request in (store.delete("keys/1"), store.delete_all(["keys/1"])):
        with pytest.raises(BucketRefusedError, match="permission"):
            await request


async def test_a_directory_is_listed_and_deleted_one_page_at_a_time(bucket: BucketUnderTest) -> None:
    store, names = bucket.open(), [f"commits/{number:020}" for number in range(1, 61)]
    for name in names:
        await store.create(name, b"x")
    for hidden in (False, True):
        listed: list[str] = []
        while page := await store.list("commits", after=listed[-1] if listed else None, limit=25, hidden=hidden):
            assert len(page) == min(25, 60 - len(listed))
            listed += page
        assert listed == names
    assert await store.list("commits", after="a", limit=1, hidden=True) == names[:1]
    assert await store.list("commits", after="d", hidden=True) == []
    some = [*names[:20], names[39], names[59]]
    assert await store.delete_all([*some, "commits/gone", "packs/gone"]) == {}
    assert await store.list("commits", hidden=True) == [name for name in names if name not in some]


@WITH_VERSIONS
async def test_objects_with_more_than_one_page_of_versions_are_listed_read_and_deleted(bucket: BucketUnderTest) -> None:
    assert bucket.hide
    assert bucket.overwrite
    store, names = bucket.open(), ["commits/1", "commits/2", "commits/3"]
    for name in names:
        await store.create(name, b"first")
    for _ in range(20):
        bucket.overwrite("commits/2", b"later")
        bucket.hide("commits/2")
    assert await store.list("commits", limit=3, hidden=True) == names
    assert await store.list("commits", after="commits/2", limit=1, hidden=True) == ["commits/3"]
    assert [await store.get_oldest(name) for name in names] == [b"first"] * 3
    assert await bucket.reader.read(await store.sign("commits/2", OLDEST_VERSION, 600), 0, 5) == b"first"
    assert await store.delete_all(names[1:]) == {}
    assert await store.list("commits", hidden=True) == ["commits/1"]


@WITH_VERSIONS
async def test_an_object_is_read_and_deleted_although_many_other_names_start_with_its_name(
    bucket: BucketUnderTest,
) -> None:
    store, pages = bucket.open(), [f"listings/abc.{page}" for page in range(30)]
    for name in (*pages, "listings/abc"):
        await store.create(name, b"x")
    assert await store.get_oldest("listings/abc") == b"x"
    await store.delete("listings/abc")
    assert await store.list("listings", hidden=True) == sorted(pages)


@pytest.mark.parametrize("server", ["s3", "minio"])
async def test_a_few_objects_need_only_one_short_page_of_versions_anywhere_in_their_directory(
    server: str, request: pytest.FixtureRequest
) -> None:
    s3 = request.getfixturevalue(server)
    store: Any = open_store(address_in(s3, s3.create_bucket(locked=True)))
    names = [f"commits/{number:020}" for number in range(1, 101)]
    for name in names:
        await store.create(name, b"x")
    pages: list[int] = []
    store.boto.meta.events.register(
        "after-call.s3.ListObjectVersions", lambda parsed, **_: pages.append(len(parsed.get("Versions", ())))
    )
    for at in (0, 48, 88):
        assert await store.list("commits", after=names[at], limit=5, hidden=True) == names[at + 1 : at + 6]
        assert await store.get_oldest(names[at]) == b"x"
        assert await store.delete_all(names[at : at + 5]) == {}
    assert len(pages) == 9
    assert max(pages) <= 21


@WITH_VERSIONS
async def test_many_objects_are_locked_in_the_versions_that_are_read_and_missing_objects_are_reported(
    bucket: BucketUnderTest,
) -> None:
    assert bucket.overwrite
    store, later = bucket.open(LOCK), (read_clock_ms() // DAY_MS + 5) * DAY_MS
    versions = {name: await bucket.open().create(name, b"x") for name in ("packs/a", "packs/b", "commits/1", "free/1")}
    bucket.overwrite("commits/1", b"later")
    previous = "6775adb0d7b2a3e1f09c4b5d8e7f6a01"
    wanted = {
        "packs/a": versions["packs/a"],
        "packs/b": previous,
        "commits/1": None,
        "packs/c": previous,
        "keys/1": None,
    }
    assert await store.extend_locks(wanted, later) == ["keys/1", "packs/c"]
    assert await store.delete_all(versions) == dict.fromkeys(("packs/a", "packs/b", "commits/1"), later)
    assert await store.get_oldest("free/1") is None


@WITH_VERSIONS
async def test_a_lock_can_only_be_extended_and_prevents_deletion(bucket: BucketUnderTest) -> None:
    store, now = bucket.open(LOCK), read_clock_ms()
    later = (now // DAY_MS + 5) * DAY_MS
    await store.create("packs/a", b"x")
    await store.create("keys/a", b"x", locked_until=later)
    assert now + DAY_MS <= (await store.locked_until("packs/a") or 0) < later
    assert await store.locked_until("keys/a") == later
    await store.extend_lock("packs/a", later)
    await store.extend_lock("packs/a", later - DAY_MS)
    with pytest.raises(ObjectLockedError) as locked:
        await store.delete("packs/a")
    assert locked.value.until_ms == await store.locked_until("packs/a") == later
    await bucket.open().create("packs/unlocked", b"x")
    assert await store.locked_until("packs/unlocked") is await store.locked_until("packs/missing") is None
    await store.extend_lock("packs/unlocked", later)
    assert await store.locked_until("packs/unlocked") == later


@WITH_TWO_IDENTITIES
async def test_an_archive_can_be_created_in_a_locked_bucket_without_permission_to_delete(
    bucket: BucketUnderTest,
) -> None:
    store = bucket.open(LOCK, may_delete=False)
    for _ in range(2):
        await check_bucket(store)
    archive_id = (await create_identity(store)).archive_id
    keyrings = Keyrings(store, archive_id, make_root_key())
    await keyrings.create()
    keys = await keyrings.ensure(["t"], ["2027-01-31"])
    await keyrings.extend_locks()
    assert await Keyrings(store, archive_id, make_root_key()).get(keys) == keys


@pytest.mark.parametrize("bucket", ["memory", "s3", "minio", "azure"], indirect=True)
async def test_locking_fails_in_a_bucket_without_object_lock(bucket: BucketUnderTest) -> None:
    with pytest.raises(BucketRefusedError, match=r"[Rr]emove spec\.lock"):
        await check_bucket(bucket.open(LOCK))


async def test_s3_errors_report_a_missing_bucket_and_wrong_credentials_without_showing_a_secret(s3: S3Server) -> None:
    good = address_in(s3, s3.create_bucket())
    wrong = replace(good, credentials={**good.credentials, "AWS_SECRET_ACCESS_KEY": "mistyped"})
    for address, cause in ((address_in(s3, "missing"), "doesn't exist. Create it"), (wrong, "credentials")):
        store = open_store(address)
        for request in (check_bucket(store), store.get("a"), store.get_oldest("a")):
            with pytest.raises(BucketRefusedError, match=cause) as refused:
                await request
            assert not any(word in str(refused.value) for word in (*address.credentials.values(), "Signature="))


async def test_azure_errors_report_a_missing_container_and_a_wrong_key(request: pytest.FixtureRequest) -> None:
    azurite = request.getfixturevalue("azurite")
    for name, key, cause in (
        ("missing", azurite.key, "doesn't exist"),
        (azurite.create_container(), "AAAA", "credentials"),
    ):
        keys = {"AZURE_STORAGE_ACCOUNT": azurite.account, "AZURE_STORAGE_KEY": key}
        store = open_store(BucketAddress(url=f"az://{name}/main", endpoint=azurite.endpoint, credentials=keys))
        for asked in (check_bucket(store), store.get("a")):
            with pytest.raises(BucketRefusedError, match=cause):
                await asked


@asynccontextmanager
async def open_bad_network(s3: S3Server, lost_answers: int) -> AsyncIterator[str]:
    """An endpoint of ``s3`` that loses the answers to the first PUTs."""
    left = lost_answers

    async def serve(client: asyncio.StreamReader, back: asyncio.StreamWriter) -> None:
        server, forth = await asyncio.open_connection("127.0.0.1", int(s3.endpoint.rpartition(":")[2]))
        losing = False

        async def answer() -> None:
            while (data := await server.read(65536)) and not losing:
                back.write(data)
            back.close()

        nonlocal left
        answering = asyncio.create_task(answer())
        with suppress(ConnectionError):
            while data := await client.read(65536):
                if data.startswith(b"PUT") and left:
                    left, losing = left - 1, True
                forth.write(data)
        forth.close()
        await answering

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as listener:
        yield f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}"
        listener.abort_clients()  # otherwise it waits for the connections that the store keeps open


@pytest.mark.parametrize("lost_answers", [1, 100])
async def test_a_write_whose_response_is_lost_is_confirmed_by_reading_the_object(
    s3: S3Server, lost_answers: int
) -> None:
    address = address_in(s3, s3.create_bucket(locked=True))
    async with open_bad_network(s3, lost_answers) as endpoint:
        version = await open_store(replace(address, endpoint=endpoint)).create("commits/1", b"mine")
    assert version
    assert await open_store(address).get("commits/1", version) == b"mine"
