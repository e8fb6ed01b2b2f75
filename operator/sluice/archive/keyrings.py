"""An archive's keys, in its bucket: ``keys/index/<n>`` has the index keys, ``keys/<month>/<n>`` those of topics' days.

A change reads a folder's highest keyring, *then* wraps a data key, and creates the next number. A month is named in
the index before its first keyring. So once every folder's keyring is under a new version of the root key, no writer,
however slow, can add a keyring that counts under an older one, and the older versions can be destroyed.
"""

from __future__ import annotations

import base64
import json
import re
import secrets
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial

from sluice.archive.errors import (
    ArchiveKeyError,
    BucketUnreachableError,
    DamagedArchiveError,
    NameTakenError,
    ObjectLockedError,
)
from sluice.archive.identity import IDENTITY_NAME, is_unfinished
from sluice.archive.root_keys import RootKey, WrappedKey, decrypt_text, encrypt_to_text
from sluice.archive.store import DAY_MS, ObjectStore, read_clock_ms
from sluice.plan.archive.commits import KeyId

INDEX = "index"
UNWRITTEN = WrappedKey("", 0, "")
CACHE_MS = 60_000
ATTEMPTS = 20
LOCK_MARGIN_MS = 14 * DAY_MS
"""Longer than a writer goes on without the operator."""


@dataclass(frozen=True)
class _Keyring:
    """``dropped`` has the number of the first keyring without each key.

    In the index, keys have no topic and no day. Of its ``months``, the ``filled`` ones are known to have a keyring.
    """

    number: int = 0
    wrapped: WrappedKey = UNWRITTEN
    keys: Mapping[KeyId, bytes] = field(default_factory=dict, repr=False)
    dropped: Mapping[KeyId, int] = field(default_factory=dict)
    months: frozenset[str] = frozenset()
    filled: frozenset[str] = frozenset()


class Keyrings:
    """Reads and changes the keyrings. Every change can be repeated, killed anywhere, and run beside any other."""

    def __init__(
        self, store: ObjectStore, archive_id: str, root_key: RootKey, clock: Callable[[], int] = read_clock_ms
    ) -> None:
        self.root_key = root_key
        self._store, self._archive_id, self._clock = store, archive_id, clock
        self._cache: dict[str, tuple[int, _Keyring]] = {}
        self._locked: dict[str, int] = {}

    async def create(self) -> None:
        """Create the first index key of a new archive. An archive that has one is left as it is."""
        if await is_unfinished(self._store):
            await self.root_key.create(self._archive_id)
            await self._change(INDEX, partial(_add_keys, [KeyId("", "")]))
        await self._read_index()

    async def index_keys(self) -> dict[int, bytes]:
        """The index keys by number. The highest seals new objects."""
        return {key_id.number: key for key_id, key in (await self._read_index()).keys.items()}

    async def replace_index_key(self, number: int) -> None:
        """Add the index key after ``number``, unless it exists. The former ones stay, for what they sealed."""
        await self._read_index()
        await self._change(INDEX, partial(_add_keys, [KeyId("", "", number + 1)]))

    async def get(self, key_ids: Iterable[KeyId]) -> dict[KeyId, bytes]:
        """These keys, or ``ArchiveKeyError`` if one is missing."""
        found = {}
        for month, wanted in _group_by_month(key_ids).items():
            read_at, ring = self._cache.get(month, (0, _Keyring()))
            if self._clock() - read_at > CACHE_MS or any(key_id not in ring.keys for key_id in wanted):
                ring = await self._read(month)
            for key_id in wanted:
                if key_id not in ring.keys:
                    raise ArchiveKeyError(
                        f"the key of topic id {key_id.topic_id} for {key_id.day} "
                        + (
                            "was destroyed, since its records expired or were written again. Plan the reading again"
                            if key_id in ring.dropped
                            else f"is missing. Put keys/{month} back from a copy of the bucket"
                        )
                    )
                found[key_id] = ring.keys[key_id]
        return found

    async def list_keys(self) -> list[KeyId]:
        """The ids of all keys of topics."""
        return sorted(
            [key_id for month in (await self._read_index()).months for key_id in (await self._read(month)).keys]
        )

    async def ensure(self, topic_ids: Iterable[str], days: Iterable[str]) -> dict[KeyId, bytes]:
        """The newest key of each topic for each day. Missing ones are made and stored first."""
        days = list(days)
        return await self._ensure([KeyId(topic_id, day) for topic_id in topic_ids for day in days])

    async def replace(self, key_ids: Iterable[KeyId]) -> dict[KeyId, KeyId]:
        """Give each key a successor, unless it has one, and return the newest for each. ``drop`` removes the old."""
        old = list(key_ids)
        newest = {new[:2]: new for new in await self._ensure([key._replace(number=key.number + 1) for key in old])}
        return {key_id: newest[key_id[:2]] for key_id in old}

    async def drop(self, key_ids: Iterable[KeyId]) -> None:
        """Write keyrings without these keys. Former keyrings have them until ``destroy_former``."""
        for month, unwanted in _group_by_month(key_ids).items():
            await self._change(month, partial(_drop_keys, set(unwanted)))

    async def list_roots(self) -> set[str]:
        """The root keys that the present keyrings need: fingerprints, or ``transit``."""
        rings = [await self._read(folder) for folder in (INDEX, *(await self._read_index()).months)]
        return {ring.wrapped.root for ring in rings if ring.number}

    async def rewrap(self) -> int:
        """Rotate the root key: a key manager's gets a new version, which is returned, and all keyrings come under it.

        With a Secret, those keyrings are written again that aren't under the confirmed key.
        """
        await self._read_index()
        version = await self.root_key.rotate(self._archive_id)
        index = await self._change(INDEX, lambda ring: ring, version)
        for month in sorted(index.months):
            await self._change(month, lambda ring: ring, version)
        return version

    async def destroy_former(self, key_ids: Iterable[KeyId] | None = None) -> int | None:
        """Make former keyrings unreadable: all, or those that may have these dropped keys.

        Returns None once that is done, or else the end of their last lock, at which to call again.
        With a key manager, each call rotates the root key, and is done at once.
        """
        months = None if key_ids is None else _group_by_month(key_ids)
        for month, dropped in (months or {}).items():
            if (await self._read(month)).keys.keys() & dropped:
                raise ValueError("a key must be dropped before it is destroyed")
        if self.root_key.can_destroy:
            await self.root_key.destroy_before(self._archive_id, await self.rewrap())
            return None
        return await self.delete_former(months)

    async def delete_former(self, months: Mapping[str, Iterable[KeyId]] | None = None) -> int | None:
        """Delete the former keyrings whose locks allow it, and return the end of the last lock of the others."""
        ends = []
        for folder in (INDEX, *sorted((await self._read_index()).months)) if months is None else months:
            ring = await self._read(folder)
            below = ring.number if months is None else max(ring.dropped.get(key, 0) for key in months[folder])
            for number in await self._list_numbers(folder):
                try:
                    if number < below:
                        await self._store.delete(_name(folder, number))
                except ObjectLockedError as error:
                    ends.append(error.until_ms)
        return max(ends, default=None)

    async def extend_locks(self, held_until: int = 0, limit: int = 100) -> bool:
        """Keep what all packs need locked for longer than any pack: identity, index keys and amendments.

        A month's keyring is locked for as long as its packs when it is written. If packs are locked for longer, up
        to ``held_until``, all months are too. Returns False if ``limit`` objects were extended, and more are left.
        """
        if self._store.lock is None:
            return True
        index = await self._read_index()
        needed = max(held_until, self._store.lock.compute_end(self._clock()) + LOCK_MARGIN_MS)
        names = [IDENTITY_NAME, _name(INDEX, index.number), *await self._store.list("amendments", hidden=True)]
        ends = {name: needed + LOCK_MARGIN_MS for name in names if self._locked.get(name, 0) < needed}
        for month in sorted(index.months):
            ring = await self._read(month)
            if ring.keys:  # `keep` may have grown since a keyring with keys for today was written.
                in_use = _find_last_use(ring) > self._clock()
                end = max(held_until, self._compute_lock_end(ring) if in_use else 0)
                if self._locked.get(_name(month, ring.number), 0) < end:
                    ends[_name(month, ring.number)] = end
        for name, end in list(ends.items())[:limit]:
            await self._store.extend_lock(name, end)
            self._locked[name] = end
        return len(ends) <= limit

    async def _ensure(self, least: list[KeyId]) -> dict[KeyId, bytes]:
        months = _group_by_month(least)
        index = await self._read_index()
        if not months.keys() <= index.months:
            await self._change(INDEX, lambda ring: replace(ring, months=ring.months.union(months)))
        found: dict[KeyId, bytes] = {}
        for month, wanted in months.items():
            ring = await self._change(month, partial(_add_keys, wanted))
            newest = {key_id[:2]: key_id for key_id in sorted(ring.keys)}
            found |= {newest[key_id[:2]]: ring.keys[newest[key_id[:2]]] for key_id in wanted}
        if not months.keys() <= index.filled:
            await self._change(INDEX, lambda ring: replace(ring, filled=ring.filled.union(months)))
        return found

    async def _change(
        self, folder: str, change: Callable[[_Keyring], _Keyring], version: int | None = None
    ) -> _Keyring:
        """Write keyrings until the highest needs no change. A new one may have taken a deleted one's number."""
        filled = self._cache.get(INDEX, (0, _Keyring()))[1].filled
        for _ in range(ATTEMPTS):
            ring = await self._read(folder)
            if ring.number == 0 and folder in filled:
                raise self._report_damage(f"keys/{folder}", "is missing")
            changed = change(ring)
            stale = version is not None and (ring.wrapped.root != self.root_key.name or ring.wrapped.version < version)
            if changed == ring and not stale:
                return ring
            data_key = secrets.token_bytes(32)
            wrapped = await self.root_key.wrap(self._archive_id, data_key)
            if wrapped.version < ring.wrapped.version:
                raise ArchiveKeyError("the key manager lacks the root key's newest version. Name its active server")
            name = _name(folder, ring.number + 1)
            sealed = encrypt_to_text(data_key, _encode(changed), f"{self._archive_id}/{name}")
            until = 0
            if self._store.lock and changed.keys:
                before = await self._store.locked_until(_name(folder, ring.number))
                until = max(before or 0, self._compute_lock_end(changed))
            with suppress(NameTakenError):
                data = json.dumps({**wrapped._asdict(), "sealed": sealed}).encode()
                await self._store.create(name, data, locked_until=until)
        raise BucketUnreachableError(
            f"keys/{folder} in {self._store.url} keeps changing, or is listed late. "
            "Check that only one Archive writes there, and that the store lists new objects at once"
        )

    def _compute_lock_end(self, ring: _Keyring) -> int:
        """A day after the lock of the last pack that may be written with a keyring's keys."""
        last_use = max(_find_last_use(ring), (self._clock() // DAY_MS + 1) * DAY_MS)
        return self._store.lock.compute_end(last_use + DAY_MS) if self._store.lock else 0

    async def _list_numbers(self, folder: str) -> list[int]:
        names = await self._store.list(f"keys/{folder}", hidden=True)
        return [int(name[-10:]) for name in names if re.fullmatch(rf"keys/{folder}/\d{{10}}", name)]

    async def _read_index(self) -> _Keyring:
        ring = await self._read(INDEX)
        if not ring.keys:
            raise self._report_damage("keys/index", "is missing")
        return ring

    async def _read(self, folder: str) -> _Keyring:
        """The highest keyring of a folder, or an empty one with the number 0."""
        ring = self._cache.get(folder, (0, _Keyring()))[1]
        while (number := max(await self._list_numbers(folder), default=0)) > ring.number:
            try:
                ring = await self._open(folder, number)
                break
            except (ArchiveKeyError, DamagedArchiveError):
                if max(await self._list_numbers(folder), default=0) <= number:  # or else it was destroyed meanwhile
                    raise
        if number < ring.number:
            raise self._report_damage(_name(folder, ring.number), "is missing")
        self._cache[folder] = (self._clock(), ring)
        return ring

    async def _open(self, folder: str, number: int) -> _Keyring:
        name = _name(folder, number)
        stored = None
        with suppress(ValueError):
            stored = json.loads(await self._store.get_oldest(name) or b"")
        match stored:
            case {"root": str(root), "version": int(version), "text": str(text), "sealed": str(sealed)}:
                wrapped = WrappedKey(root, version, text)
                data_key = await self.root_key.unwrap(self._archive_id, wrapped)
                if data := decrypt_text(data_key, sealed, f"{self._archive_id}/{name}"):
                    return _decode(number, wrapped, data)
        raise self._report_damage(name, "is damaged")

    def _report_damage(self, name: str, state: str) -> DamagedArchiveError:
        return DamagedArchiveError(f"{name} in {self._store.url} {state}. Put it back from a copy of the bucket")


def _name(folder: str, number: int) -> str:
    return f"keys/{folder}/{number:010d}"


def _group_by_month(key_ids: Iterable[KeyId]) -> dict[str, list[KeyId]]:
    months = defaultdict(list)
    for key_id in key_ids:
        months[key_id.day[:7]].append(key_id)
    return months


def _find_last_use(ring: _Keyring) -> int:
    """The end of the last day for which a keyring has a key."""
    day = max(key_id.day for key_id in ring.keys) or "1970-01-01"
    return int(datetime.fromisoformat(day).replace(tzinfo=UTC).timestamp()) * 1000 + DAY_MS


def _add_keys(least: list[KeyId], ring: _Keyring) -> _Keyring:
    """Add keys, unless their topic and day have one with that number or a higher one. No id is used twice."""
    present = {key_id[:2]: key_id.number for key_id in sorted(ring.keys)}
    dropped = {key_id[:2]: key_id.number for key_id in sorted(ring.dropped)}
    added = {
        key_id._replace(number=max(key_id.number, dropped.get(key_id[:2], 0) + 1)): secrets.token_bytes(32)
        for key_id in least
        if present.get(key_id[:2], 0) < key_id.number
    }
    return replace(ring, keys={**ring.keys, **added})


def _drop_keys(unwanted: set[KeyId], ring: _Keyring) -> _Keyring:
    return replace(
        ring,
        keys={key_id: key for key_id, key in ring.keys.items() if key_id not in unwanted},
        dropped={**ring.dropped, **dict.fromkeys(unwanted & ring.keys.keys(), ring.number + 1)},
    )


def _encode(ring: _Keyring) -> bytes:
    keys = [[*key_id, base64.b64encode(key).decode()] for key_id, key in ring.keys.items()]
    dropped = [[*key_id, number] for key_id, number in ring.dropped.items()]
    months = {"months": sorted(ring.months), "filled": sorted(ring.filled)}
    return json.dumps({"keys": keys, "dropped": dropped, **months}).encode()


def _decode(number: int, wrapped: WrappedKey, data: bytes) -> _Keyring:
    stored = json.loads(data)
    keys = {KeyId(*key_id): base64.b64decode(key) for *key_id, key in stored["keys"]}
    dropped = {KeyId(*key_id): first_without for *key_id, first_without in stored["dropped"]}
    return _Keyring(number, wrapped, keys, dropped, frozenset(stored["months"]), frozenset(stored["filled"]))
