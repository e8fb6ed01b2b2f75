"""A bucket and a key manager in memory.

The tests in ``tests/integration/archive`` compare them with SeaweedFS, MinIO, Azurite and Vault.

``bucket = MemoryBucket(); store = bucket.open(); reader = bucket.open_signed_reader(); root = make_root_key()``
"""

import asyncio
import builtins
import itertools
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from sluice.archive.errors import (
    ArchiveKeyError,
    BucketRefusedError,
    BucketUnreachableError,
    DamagedArchiveError,
    KeyManagerUnreachableError,
    NameTakenError,
    ObjectLockedError,
    SignedUrlRejectedError,
)
from sluice.archive.keys.root_keys import (
    TRANSIT,
    SecretRootKey,
    WrappedKey,
    compute_fingerprint,
    decrypt_text,
    encrypt_to_text,
)
from sluice.archive.store.interface import BucketLock, read_clock_ms

if TYPE_CHECKING:
    from harness.simulation.slow_link import SlowLink
    from sluice.archive.store.interface import RangeCheck

Hook = Callable[[str, str], Awaitable[None]]
"""Gets a request's action and name before it takes effect. It may wait, or raise."""


@dataclass
class StoredVersion:
    """A version of an object; without ``data``, a delete marker."""

    version: str | None
    data: bytes | None
    locked_until: int | None = None
    mode: str | None = None


@dataclass
class MemoryBucket:
    """The objects under one prefix, and the faults that are switched on. Locks need ``versioned``.

    ``lost_answers``: so many of the next writes take effect, and raise ``BucketUnreachableError``, as when
    reading back fails too. ``requests`` has every action with its name. ``after_write`` gets those of each object
    that was created or deleted. ``link`` carries all uploads, and all reads of ranges.

    Uploads whose names start with ``delayed_prefix`` time out without an effect. They remain in ``delayed`` until
    `deliver_delayed` lets them arrive.

    A listing takes one request for each ``page_size`` entries that it passes; with ``hidden``, each version and delete
    marker is an entry. ``listings`` has the folder, the ``limit`` and the number of names of each.
    """

    versioned: bool = True
    clock: Callable[[], int] = read_clock_ms
    url: str = "s3://memory/archive"
    unreachable: bool = False
    missing: bool = False
    refuses_credentials: bool = False
    full: bool = False
    ignores_conditions: bool = False
    ignores_locks: bool = False
    refuses_signed_urls: bool = False
    lost_answers: int = 0
    delayed_prefix: str | None = None
    delayed: tuple[tuple[str, bytes], ...] = ()
    page_size: int = 1000
    link: SlowLink | None = None
    before: Hook | None = None
    after_write: Callable[[str, str], None] | None = None
    objects: dict[str, list[StoredVersion]] = field(default_factory=dict)
    requests: list[tuple[str, str]] = field(default_factory=list)
    listings: list[tuple[str, int | None, int]] = field(default_factory=list)
    _numbers: itertools.count[int] = field(default_factory=lambda: itertools.count(1))

    def open(self, lock: BucketLock | None = None, *, may_delete: bool = True) -> MemoryStore:
        """A client of the bucket."""
        return MemoryStore(self, lock, may_delete)

    def open_signed_reader(self) -> MemorySignedReader:
        """A client without credentials."""
        return MemorySignedReader(self)

    def overwrite(self, name: str, data: bytes | None, locked_until: int | None = None) -> str | None:
        """Write as somebody else would, without a condition. A bucket with versions keeps the previous ones."""
        stored = StoredVersion(f"v{next(self._numbers)}" if self.versioned else None, data, locked_until)
        self.objects[name] = [*(self.objects.get(name, []) if self.versioned else []), stored]
        return stored.version

    def deliver_delayed(self) -> None:
        """Let the delayed uploads arrive in their order. Each still has the condition that its name is free."""
        for name, data in self.delayed:
            if self.read(name) is None:
                self.overwrite(name, data)
        self.delayed = ()

    def hide(self, name: str) -> None:
        """Delete without naming a version, which no lock prevents."""
        if self.versioned:
            self.overwrite(name, None)
        else:
            self.objects.pop(name, None)

    def lose(self, name: str) -> None:
        """Lose all versions, whatever their locks."""
        del self.objects[name]

    def damage(self, name: str, at: int = -1) -> None:
        """Change one bit in every version."""
        for stored in self.objects[name]:
            if stored.data:
                data = bytearray(stored.data)
                data[at] ^= 1
                stored.data = bytes(data)

    def read(self, name: str, version: str | None = None) -> bytes | None:
        """An object's bytes, without a request."""
        found = [stored for stored in self.objects.get(name, []) if version in (None, stored.version)]
        return found[-1].data if found else None

    def read_range(self, name: str, at: int, size: int, version: str | None) -> bytes:
        """Exactly these bytes, without a request."""
        data = (self.read(name, version) or b"")[at : at + size]
        if len(data) != size:
            raise DamagedArchiveError(f"{name} is missing or too short. Put it back from a copy of the bucket")
        return data

    async def receive(self, action: str, name: str) -> None:
        """Let other tasks run, and fail as the faults say."""
        self.requests.append((action, name))
        await asyncio.sleep(0)
        if self.before:
            await self.before(action, name)
        if self.unreachable:
            raise BucketUnreachableError(f"{self.url} didn't return a valid response. Check the endpoint")
        if self.missing:
            raise BucketRefusedError(f"the bucket of {self.url} doesn't exist. Create it, or correct the URL")
        if self.refuses_credentials:
            raise BucketRefusedError(f"{self.url} rejects the credentials. Correct them")


@dataclass
class MemoryStore:
    """An ``ObjectStore`` on a ``MemoryBucket``."""

    bucket: MemoryBucket
    lock: BucketLock | None = None
    may_delete: bool = True
    ca: str | None = None

    def __post_init__(self) -> None:
        self.url = self.bucket.url

    def _find_oldest(self, name: str) -> StoredVersion | None:
        return next((stored for stored in self.bucket.objects.get(name, []) if stored.data is not None), None)

    def _choose_version(self, name: str, version: str | None) -> str | None:
        is_absent = version is not None and self.bucket.read(name, version) is None
        return oldest.version if is_absent and (oldest := self._find_oldest(name)) else version

    async def get(self, name: str, version: str | None = None) -> bytes | None:
        await self.bucket.receive("get", name)
        return self.bucket.read(name, version)

    async def get_range(
        self, name: str, at: int, size: int, version: str | None = None, *, is_intact: RangeCheck | None = None
    ) -> bytes:
        await self.bucket.receive("get_range", name)
        if self.bucket.link:
            await self.bucket.link.carry(size)
        chosen = self._choose_version(name, version)
        if chosen != version and is_intact is not None:
            newest = (self.bucket.read(name) or b"")[at : at + size]
            if len(newest) == size and await is_intact(newest):
                return newest
        return self.bucket.read_range(name, at, size, chosen)

    async def get_oldest(self, name: str) -> bytes | None:
        await self.bucket.receive("get_oldest", name)
        return oldest.data if (oldest := self._find_oldest(name)) else None

    async def create(self, name: str, data: bytes | bytearray | memoryview, *, locked_until: int = 0) -> str | None:
        bucket = self.bucket
        await bucket.receive("create", name)
        if bucket.delayed_prefix is not None and name.startswith(bucket.delayed_prefix):
            bucket.delayed += ((name, bytes(data)),)
            raise BucketUnreachableError(f"{self.url} didn't respond in time. Check the endpoint")
        if bucket.link:
            await bucket.link.upload(name, len(data))
        if bucket.full:
            raise BucketRefusedError(f"{self.url} is full. Increase its quota, or add space")
        if self.lock and not bucket.versioned:
            raise BucketRefusedError(f"the bucket of {self.url} has no Object Lock. Enable it, or remove spec.lock")
        if (present := bucket.read(name)) is not None and not bucket.ignores_conditions:
            if present != data:
                raise NameTakenError(f"another writer has created {name} in {self.url}")
            return bucket.objects[name][-1].version
        until = None
        if self.lock and not bucket.ignores_locks:
            until = max(locked_until, self.lock.compute_end(bucket.clock()))
        version = bucket.overwrite(name, bytes(data), until)
        if self.lock and until:
            bucket.objects[name][-1].mode = self.lock.mode
        if bucket.after_write:
            bucket.after_write("create", name)
        if bucket.lost_answers:
            bucket.lost_answers -= 1
            raise BucketUnreachableError(f"{self.url} didn't return a valid response. Check the endpoint")
        return version

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> list[str]:
        bucket, folder = self.bucket, f"{prefix.strip('/')}/".lstrip("/")
        await bucket.receive("list", prefix)
        shown = self._find_oldest if hidden else bucket.read
        found, entries = [], 0
        for name in sorted(name for name in bucket.objects if name.startswith(folder) and name > (after or "")):
            if len(found) == limit:
                break
            is_shown = shown(name) is not None
            entries += len(bucket.objects[name]) if hidden else is_shown
            if is_shown:
                found.append(name)
        for _ in range((entries - 1) // bucket.page_size):
            await bucket.receive("list", prefix)
        bucket.listings.append((folder, limit, len(found)))
        return found

    async def delete(self, name: str) -> None:
        await self.bucket.receive("delete", name)
        if not self.may_delete:
            raise BucketRefusedError(f"{self.url} refuses to delete {name}. Give the credentials this permission")
        until = max((stored.locked_until or 0 for stored in self.bucket.objects.get(name, [])), default=0)
        if until > self.bucket.clock():
            raise ObjectLockedError(name, until)
        if self.bucket.objects.pop(name, None) and self.bucket.after_write:
            self.bucket.after_write("delete", name)

    async def delete_all(self, names: Collection[str]) -> dict[str, int]:
        locked = {}
        for name in names:
            try:
                await self.delete(name)
            except ObjectLockedError as error:
                locked[name] = error.until_ms
        return locked

    def open_signed_reader(self) -> MemorySignedReader:
        return self.bucket.open_signed_reader()

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        return f"{self.url}/{name}?{self._choose_version(name, version) or ''}&{self.bucket.clock() + seconds * 1000}"

    async def locked_until(self, name: str, mode: str | None = None) -> int | None:
        await self.bucket.receive("locked_until", name)
        oldest = self._find_oldest(name)
        return oldest.locked_until if oldest and mode in (None, oldest.mode) else None

    def _extend(self, stored: StoredVersion, until: int) -> None:
        """A lock that is in force keeps its mode."""
        if self.lock and (stored.locked_until or 0) <= self.bucket.clock():
            stored.mode = self.lock.mode
        stored.locked_until = max(stored.locked_until or 0, until)

    async def extend_lock(self, name: str, until: int) -> None:
        if self.lock:
            await self.bucket.receive("extend_lock", name)
            if (oldest := self._find_oldest(name)) is None:
                raise DamagedArchiveError(f"{name} is missing or too short. Put it back from a copy of the bucket")
            self._extend(oldest, until)

    async def extend_locks(self, versions: Mapping[str, str | None], until: int) -> builtins.list[str]:
        missing = []
        if self.lock:
            for name, version in versions.items():
                await self.bucket.receive("extend_lock", name)
                named = (
                    stored for stored in self.bucket.objects.get(name, []) if version and stored.version == version
                )
                if (stored := next(named, None) or self._find_oldest(name)) is None:
                    missing.append(name)
                else:
                    self._extend(stored, until)
        return sorted(missing)


@dataclass
class MemorySignedReader:
    """A ``SignedReader`` on a ``MemoryBucket``."""

    bucket: MemoryBucket

    async def read(self, url: str, at: int, size: int) -> bytes:
        name, _, query = url.removeprefix(f"{self.bucket.url}/").partition("?")
        version, _, expires = query.partition("&")
        await self.bucket.receive("read_signed", name)
        if self.bucket.link:
            await self.bucket.link.carry(size)
        if not expires or int(expires) < self.bucket.clock() or self.bucket.refuses_signed_urls:
            raise SignedUrlRejectedError(f"the signed URL of {name} has expired or is refused")
        return self.bucket.read_range(name, at, size, version or None)

    async def close(self) -> None:
        """There is no connection to close."""


def make_root_key(seed: int = 1) -> SecretRootKey:
    """A confirmed root key in a Secret. Equal seeds give equal keys."""
    key = bytes([seed]) * 32
    return SecretRootKey({"key": key.hex().encode()}, compute_fingerprint(key))


@dataclass
class MemoryVault:
    """A ``RootKey`` that behaves as ``VaultRootKey``. ``versions`` has each archive's remaining keys by version."""

    name: str = TRANSIT
    can_destroy: bool = True
    sealed: bool = False
    before: Hook | None = None
    versions: dict[str, dict[int, bytes]] = field(default_factory=dict)
    _numbers: itertools.count[int] = field(default_factory=lambda: itertools.count(1))

    async def _receive(self, action: str, archive_id: str) -> dict[int, bytes]:
        await asyncio.sleep(0)
        if self.before:
            await self.before(action, archive_id)
        if self.sealed:
            raise KeyManagerUnreachableError("the key manager is sealed. Unseal it")
        if action == "create":
            self.versions.setdefault(archive_id, {1: next(self._numbers).to_bytes(32)})
        if archive_id not in self.versions:
            raise ArchiveKeyError("the key manager lacks the key. Restore it from the key manager's backup")
        return self.versions[archive_id]

    async def create(self, archive_id: str) -> None:
        await self._receive("create", archive_id)

    async def wrap(self, archive_id: str, key: bytes, version: int = 0) -> WrappedKey:
        keys = await self._receive("wrap", archive_id)
        if version > max(keys):
            raise ArchiveKeyError(f"Vault doesn't have version {version} of the root key. Restore a newer backup")
        version = max(version, min(keys)) if version else max(keys)
        return WrappedKey(TRANSIT, version, f"vault:v{version}:{encrypt_to_text(keys[version], key, '')}")

    async def read_newest_version(self, archive_id: str) -> int:
        return max(await self._receive("read_newest_version", archive_id))

    async def unwrap(self, archive_id: str, wrapped: WrappedKey) -> bytes:
        keys = await self._receive("unwrap", archive_id)
        if (key := decrypt_text(keys.get(wrapped.version, b""), wrapped.text.rpartition(":")[2], "")) is None:
            raise ArchiveKeyError("the key manager can't decrypt a keyring. Restore its key from a backup")
        return key

    async def rotate(self, archive_id: str) -> int:
        keys = await self._receive("rotate", archive_id)
        keys[max(keys) + 1] = next(self._numbers).to_bytes(32)
        return max(keys)

    async def destroy_before(self, archive_id: str, version: int) -> None:
        keys = await self._receive("destroy_before", archive_id)
        for previous in [number for number in keys if number < version]:
            del keys[previous]
