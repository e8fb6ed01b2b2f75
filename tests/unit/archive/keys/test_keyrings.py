"""Keyrings: made once, locked long enough, destroyed for good, and never lost by a kill or a race."""

import asyncio
import base64
import itertools
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime

import pytest

from harness.simulation.bucket import MemoryBucket, MemoryVault, make_root_key
from sluice.archive.errors import ArchiveKeyError, BucketUnreachableError, DamagedArchiveError
from sluice.archive.keys.keyrings import CACHE_MS, Keyrings
from sluice.archive.keys.root_keys import RootKey, SecretRootKey, compute_fingerprint
from sluice.archive.store.identity import create_identity
from sluice.archive.store.interface import DAY_MS, BucketLock
from sluice.plan.archive.commits import KeyId
from sluice.plan.archive.writer_full_copy_decisions import format_key_day

NOON = int(datetime(2027, 1, 30, 12, tzinfo=UTC).timestamp()) * 1000
LOCK = BucketLock("Compliance", 100 * DAY_MS)
GONE, KEPT = KeyId("t", "2027-01-30"), KeyId("t", "2027-01-31")


@dataclass
class ArchiveWithKeys:
    """An archive that has the keys ``GONE`` and ``KEPT``."""

    root: RootKey = field(default_factory=make_root_key)
    lock: BucketLock | None = None
    now: int = NOON

    async def begin(self) -> ArchiveWithKeys:
        self.bucket = MemoryBucket(clock=lambda: self.now)
        self.store = self.bucket.open(self.lock)
        self.archive_id = (await create_identity(self.store)).archive_id
        await self.open().create()
        self.keys = await self.open().ensure(["t"], [GONE.day, KEPT.day])
        return self

    def open(self, root: RootKey | None = None) -> Keyrings:
        return Keyrings(self.store, self.archive_id, root or self.root, lambda: self.now)

    def interrupt(self, step: int, act: Callable[[], Awaitable[object]]) -> list[object]:
        """Run ``act`` before that request to the bucket or the key manager. The list gets its result."""
        steps, results = itertools.count(), []

        async def before(action: str, name: str) -> None:
            if next(steps) == step:
                results.append(await act())

        self.bucket.before = before
        if isinstance(self.root, MemoryVault):
            self.root.before = before
        return results


async def test_keys_are_stored_before_use_made_once_and_never_in_the_clear() -> None:
    archive = await ArchiveWithKeys().begin()
    stored = dict(archive.bucket.objects)
    await archive.open().create()
    assert await archive.open().ensure(["t"], [KEPT.day, GONE.day]) == archive.keys
    assert archive.bucket.objects == stored
    keys = {*archive.keys.values(), *(await archive.open().index_keys()).values()}
    assert len(keys) == 3
    assert not any(base64.b64encode(key) in (archive.bucket.read(name) or b"") for key in keys for name in stored)


async def test_operators_that_race_agree_on_every_key() -> None:
    archive = await ArchiveWithKeys().begin()
    made = await asyncio.gather(*(archive.open().ensure(["both", own], ["2027-02-01"]) for own in "abcd"))
    assert [await archive.open().get(keys) for keys in made] == made


async def test_a_key_is_replaced_once_and_its_id_is_never_used_again() -> None:
    archive = await ArchiveWithKeys().begin()
    keyrings, second = archive.open(), GONE._replace(number=2)
    assert await keyrings.replace([GONE]) == await keyrings.replace([GONE]) == {GONE: second}
    assert list(await keyrings.ensure(["t"], [GONE.day])) == [second]
    assert len(set((await keyrings.get([GONE, second])).values())) == 2
    await keyrings.drop([GONE, second])
    assert await keyrings.list_keys() == [KEPT]
    assert list(await keyrings.ensure(["t"], [GONE.day])) == [GONE._replace(number=3)]
    for _ in range(2):
        await keyrings.replace_index_key(1)
    assert sorted(await keyrings.index_keys()) == [1, 2]


async def test_another_process_soon_stops_handing_out_a_dropped_key() -> None:
    archive = await ArchiveWithKeys().begin()
    other = archive.open()
    await other.get([GONE])
    await archive.open().drop([GONE])
    archive.now += CACHE_MS + 1
    with pytest.raises(ArchiveKeyError, match="was destroyed"):
        await other.get([GONE])
    with pytest.raises(ArchiveKeyError, match="is missing"):
        await other.get([KeyId("other", GONE.day)])


async def test_a_hidden_or_overwritten_keyring_still_counts_and_a_damaged_one_is_named() -> None:
    archive, name = await ArchiveWithKeys().begin(), "keys/2027-01/0000000001"
    archive.bucket.overwrite(name, b"junk")
    archive.bucket.hide(name)
    assert await archive.open().ensure(["t"], [GONE.day, KEPT.day]) == archive.keys
    archive.bucket.objects["keys/2027-01/0000000002"] = archive.bucket.objects[name]
    with pytest.raises(DamagedArchiveError, match=r"keys/2027-01/0000000002 .* is damaged"):
        await archive.open().get([KEPT])


async def test_a_lost_index_is_not_replaced_by_a_new_one() -> None:
    archive = await ArchiveWithKeys().begin()
    for name in await archive.store.list("keys/index"):
        archive.bucket.lose(name)
    with pytest.raises(DamagedArchiveError, match=r"keys/index .* is missing"):
        await archive.open().create()


async def test_a_month_whose_keyrings_are_lost_gets_no_other_keys_under_the_same_ids() -> None:
    archive = await ArchiveWithKeys().begin()
    archive.bucket.lose("keys/2027-01/0000000001")
    with pytest.raises(DamagedArchiveError, match="keys/2027-01"):
        await archive.open().ensure(["t"], [KEPT.day])


async def test_rotating_a_secrets_key_writes_only_keyrings_and_frees_the_previous_key() -> None:
    archive, old, new = await ArchiveWithKeys().begin(), bytes([1]) * 32, bytes([2]) * 32
    with pytest.raises(ArchiveKeyError, match=f"fingerprint {compute_fingerprint(old)}"):
        await archive.open(make_root_key(2)).index_keys()
    keyrings = archive.open(SecretRootKey({"old": old, "new": new}, compute_fingerprint(new)))
    archive.bucket.requests.clear()
    for _ in range(2):
        await keyrings.rewrap()
    written = [name.rpartition("/")[0] for action, name in archive.bucket.requests if action == "create"]
    assert written == ["keys/index", "keys/2027-01"]
    assert await keyrings.list_roots() == {compute_fingerprint(new)}
    assert await archive.open(make_root_key(2)).get(archive.keys) == archive.keys


@pytest.mark.parametrize("in_vault", [False, True])
async def test_the_promotion_key_survives_a_rotation_but_is_replaced_with_the_index_key(in_vault: bool) -> None:
    archive = await ArchiveWithKeys(MemoryVault() if in_vault else make_root_key()).begin()
    assert await archive.open().read_promotion_key() is None
    await archive.open().ensure_promotion_key()
    key = await archive.open().read_promotion_key()
    assert key
    if in_vault:
        await archive.open().destroy_versions(await archive.root.rotate(archive.archive_id))
    else:
        old, new = bytes([1]) * 32, bytes([2]) * 32
        await archive.open(SecretRootKey({"old": old, "new": new}, compute_fingerprint(new))).rewrap()
        archive.root = make_root_key(2)
    await archive.open().ensure_promotion_key()
    assert await archive.open().read_promotion_key() == key

    await archive.open().replace_index_key(1)
    replaced = await archive.open().read_promotion_key()
    await archive.open().replace_index_key(1)
    assert await archive.open().read_promotion_key() == replaced not in (key, None)


async def test_with_a_secret_a_key_is_destroyed_when_the_last_keyring_with_it_is_unlocked() -> None:
    archive = await ArchiveWithKeys(lock=LOCK).begin()
    with pytest.raises(ValueError, match="dropped before"):
        await archive.open().destroy_previous([GONE])
    await archive.open().drop([GONE])
    end = await archive.store.locked_until("keys/2027-01/0000000001")
    assert end
    archive.now += 10 * DAY_MS
    await archive.open().replace([KEPT])  # A later keyring doesn't put the date off.
    assert await archive.open().destroy_previous([GONE]) == end
    archive.now = end
    assert await archive.open().destroy_previous([GONE]) is None
    assert (await archive.store.list("keys/2027-01"))[0] == "keys/2027-01/0000000002"


async def test_locked_keyrings_of_many_nights_cost_no_more_requests_than_those_of_two() -> None:
    archive, key = await ArchiveWithKeys(lock=LOCK).begin(), GONE
    keyrings, bucket = archive.open(), archive.bucket
    for _ in range(110):
        archive.now += DAY_MS
        old, key = key, (await keyrings.replace([key]))[key]
        await keyrings.drop([old])
    await keyrings.delete_previous()
    *locks, _ = [(await archive.store.locked_until(name) or 0) for name in await archive.store.list("keys/2027-01")]
    assert (len(locks) > 200, min(locks) > archive.now) == (True, True)
    bucket.requests.clear()
    assert await keyrings.delete_previous() == await keyrings.destroy_previous([old]) == max(locks)
    assert len(bucket.requests) < 20
    bucket.listings.clear()
    await keyrings.list_keys()
    assert [names for *_, names in bucket.listings] == [1, 1]


async def test_keyrings_stay_locked_as_long_as_what_they_open() -> None:
    archive = await ArchiveWithKeys(lock=LOCK).begin()
    store, keyrings = archive.store, archive.open()

    async def read_lock(folder: str) -> int:
        return await store.locked_until((await store.list(folder) or [folder])[-1]) or 0

    assert await read_lock("keys/2027-01") >= LOCK.compute_end(NOON + 36 * 3_600_000)
    for days in (0, 1, 20, 500):
        archive.now += days * DAY_MS
        await keyrings.extend_locks()
        for needed in ("archive.json", "keys/index"):  # also by a writer that is alone for a week
            assert await read_lock(needed) >= LOCK.compute_end(archive.now + 8 * DAY_MS)
    assert await read_lock("keys/2027-01") < archive.now
    held = archive.now + 900 * DAY_MS
    await keyrings.extend_locks(held)
    await keyrings.drop([GONE])
    assert await read_lock("keys/2027-01") == held


async def test_new_keyrings_stay_under_the_version_in_use_until_all_move_to_another() -> None:
    archive = await ArchiveWithKeys(vault := MemoryVault()).begin()
    backup = MemoryVault(versions={archive.archive_id: dict(vault.versions[archive.archive_id])})
    await vault.rotate(archive.archive_id)
    keys = await archive.open().ensure(["new"], [KEPT.day, "2027-02-01"])
    await archive.open().drop([GONE])
    assert await archive.open(backup).get(keys) == keys
    await archive.open().rewrap(2)
    with pytest.raises(ArchiveKeyError):
        await archive.open(backup).get(keys)


async def test_only_the_last_used_keyrings_stay_in_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sluice.archive.keys.keyrings.CACHED_KEYS", 30)
    archive, topics = await ArchiveWithKeys().begin(), [f"topic-{number}" for number in range(10)]
    keyrings = archive.open()
    keys = await keyrings.ensure(topics, [f"2027-{month:02}-01" for month in range(2, 13)])
    assert await keyrings.get(keys) == keys
    assert await keyrings.list_keys(topics[:1], "2027-03-01", "2027-04-01") == sorted(keys)[1:3]
    assert sum(len(ring.keys) for _, ring in keyrings._cache.values()) == 30 + 1
    await keyrings.drop([first := min(keys)])
    await keyrings.get(keys.keys() - {first})
    archive.bucket.lose("keys/2027-02/0000000002")
    with pytest.raises(DamagedArchiveError, match="is missing"):  # although that keyring has left the memory
        await keyrings.get([first])


@pytest.mark.parametrize("make_root", [MemoryVault, make_root_key])
@pytest.mark.parametrize("lock", [None, BucketLock("Compliance", 20 * DAY_MS)])
async def test_expired_months_leave_the_index_and_the_bucket(
    make_root: Callable[[], RootKey], lock: BucketLock | None
) -> None:
    archive = await ArchiveWithKeys(make_root(), lock).begin()
    keyrings, reader = archive.open(), archive.open()
    held = await keyrings.ensure(["held"], ["2027-02-01"])
    await reader.get([GONE])
    for _ in range(36):
        archive.now += 10 * DAY_MS
        await keyrings.ensure(["t"], [format_key_day(archive.now)])
        await keyrings.drop_expired(format_key_day(archive.now - 20 * DAY_MS), {"held": "2027-02-01"})
        await keyrings.delete_previous()
        await keyrings.rewrap(await archive.root.rotate(archive.archive_id))
    folders = {name.split("/")[1] for name in await archive.store.list("keys")}
    assert {"index", "2027-02", "2028-01"} <= folders <= {"index", "2027-02", "2027-11", "2027-12", "2028-01"}
    index = await keyrings._read_index()
    assert index.months | index.expired == folders - {"index"}
    assert await reader.get(held) == held
    with pytest.raises(ArchiveKeyError, match="was destroyed"):
        await reader.get([GONE])
    assert await keyrings.destroy_previous([GONE]) is None


async def test_a_day_that_is_written_again_each_night_leaves_few_dropped_keys_behind() -> None:
    archive, key = await ArchiveWithKeys().begin(), GONE
    keyrings = archive.open()
    for _ in range(20):
        old, key = key, (await keyrings.replace([key]))[key]
        await keyrings.drop([old])
        await keyrings.delete_previous()
    assert list((await keyrings._read("2027-01")).dropped) == [old]
    with pytest.raises(ArchiveKeyError, match="was destroyed"):
        await keyrings.get([GONE])


async def test_a_destruction_that_is_killed_anywhere_loses_no_key_and_can_be_continued() -> None:
    async def kill() -> None:
        raise BucketUnreachableError("killed")

    for step in itertools.count():
        vault = MemoryVault()
        archive = await ArchiveWithKeys(vault, LOCK).begin()
        await archive.open().drop([GONE])
        version = await vault.rotate(archive.archive_id)
        archive.interrupt(step, kill)
        try:
            await archive.open().destroy_versions(version)
            break
        except BucketUnreachableError:
            assert await archive.open().get([KEPT]) == {KEPT: archive.keys[KEPT]}
        await archive.open().destroy_versions(version)
        assert 1 not in vault.versions[archive.archive_id]
        assert await archive.open().list_keys() == [KEPT]
    assert step > 8


@pytest.mark.parametrize("make_root", [MemoryVault, make_root_key])
@pytest.mark.parametrize("day", ["2027-01-31", "2027-02-01"])
@pytest.mark.parametrize("slow", ["writer", "destroyer"])
async def test_no_key_is_lost_when_a_writer_and_a_destruction_overtake_each_other(
    make_root: Callable[[], RootKey], day: str, slow: str
) -> None:
    async def write(archive: ArchiveWithKeys) -> None:
        archive.keys |= await archive.open().ensure(["new"], [day])

    async def destroy(archive: ArchiveWithKeys) -> None:
        for topic in ("a", "b"):  # so that a slow writer's number is deleted, and free again
            await archive.open().ensure([topic], [KEPT.day])
        await archive.open().destroy_versions(await archive.root.rotate(archive.archive_id))
        await archive.open().delete_previous()

    first, second = (write, destroy) if slow == "writer" else (destroy, write)
    for step in itertools.count():
        archive = await ArchiveWithKeys(make_root()).begin()
        overtaken = archive.interrupt(step, lambda archive=archive: second(archive))
        await first(archive)
        if not overtaken:
            break
        assert await archive.open().get(archive.keys) == archive.keys
        assert len(archive.keys) == 3
    assert step > 5
