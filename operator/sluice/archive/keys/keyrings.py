"""Reads and changes the keyrings, which store an archive's encryption keys in its bucket.

``keys/index/<n>`` contains the index keys, and ``keys/<month>/<n>`` contains a key for each topic and day.

A change reads a folder's highest keyring, *then* wraps a data key, and creates the next number. A month is named in
the index before its first keyring. So once every folder's keyring is under a new version of the root key, no writer,
however slow, can add a keyring that counts under an older one, and the older versions can be destroyed.
A keyring stays under the version of its predecessor or of the index, so a newer version isn't needed until `rewrap`.
"""

import json
import math
import re
import secrets
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from sluice.archive.errors import (
    ArchiveKeyError,
    BucketUnreachableError,
    DamagedArchiveError,
    NameTakenError,
    ObjectLockedError,
)
from sluice.archive.keys.keyring_contents import (
    Keyring,
    add_index_key,
    add_keys,
    add_promotion_key,
    decode_keyring,
    drop_keys,
    encode_keyring,
)
from sluice.archive.keys.root_keys import RootKey, WrappedKey, decrypt_text, encrypt_to_text
from sluice.archive.keys.undecryptable_objects import add_ways_out
from sluice.archive.store.identity import IDENTITY_NAME, is_unfinished
from sluice.archive.store.interface import DAY_MS, ObjectStore, read_clock_ms
from sluice.plan.archive.commits import KeyId
from sluice.plan.archive.vault_key_version_schedule import KeyDestruction, KeyLifetime, find_maximum_retention_deadline

INDEX = "index"
CACHE_MS = 60_000
CACHED_KEYS = 100_000
"""About 20 MB, or three months of 1,000 topics. The keyrings that were used longest ago are read again when needed."""
ATTEMPTS = 20
LOCK_MARGIN_MS = 14 * DAY_MS
"""Longer than a writer goes on without the operator."""


class Keyrings:
    """Reads and changes the keyrings. Every change can be repeated, killed anywhere, and run beside any other."""

    def __init__(
        self, store: ObjectStore, archive_id: str, root_key: RootKey, clock: Callable[[], int] = read_clock_ms
    ) -> None:
        self.root_key = root_key
        self._store, self._archive_id, self._clock = store, archive_id, clock
        self._cache: dict[str, tuple[int, Keyring]] = {}
        self._highest: dict[str, int] = {}
        self._locked: dict[str, int] = {}

    def with_store(self, store: ObjectStore) -> Keyrings:
        """The same archive's keyrings, as this store has them."""
        return Keyrings(store, self._archive_id, self.root_key, self._clock)

    async def is_intact(self, name: str) -> bool:
        """Whether the root key opens the keyring with this object name."""
        _, folder, number = name.split("/")
        try:
            await self._open(folder, int(number))
        except ArchiveKeyError, DamagedArchiveError:
            return False
        return True

    async def create(self) -> None:
        """Create the first index key of a new archive. An archive that has one is left as it is."""
        if await is_unfinished(self._store):
            await self.root_key.create(self._archive_id)
            await self._change(INDEX, partial(add_keys, [KeyId("", "")]))
        await self._read_index()

    async def index_keys(self) -> dict[int, bytes]:
        """The index keys by number. The highest seals new objects."""
        return {key_id.number: key for key_id, key in (await self._read_index()).keys.items()}

    async def poll_index_keys(self) -> dict[int, bytes]:
        """As `index_keys`, but without a listing if nothing has changed. It can miss a hidden keyring."""
        return {key_id.number: key for key_id, key in (await self._poll_index()).keys.items()}

    async def poll_fingerprints(self, days: Iterable[str]) -> list[WrappedKey]:
        """A value that changes with the keyrings of these days, and with the index as it was last read.

        Another process's change shows after `CACHE_MS`. It needs no listing if nothing has changed, and can miss a
        hidden keyring.
        """
        fingerprints = [(await self._recall_index()).wrapped]
        for month in sorted({day[:7] for day in days}):
            read_at, ring = self._cache.get(month, (0, Keyring()))
            if abs(self._clock() - read_at) >= CACHE_MS:
                ring = await self._poll(month)
                if ring is self._get_cached(month):  # otherwise a concurrent task has read further
                    self._remember(month, ring)
            fingerprints.append(ring.wrapped)
        return fingerprints

    async def replace_index_key(self, number: int) -> None:
        """Add the index key after ``number``, unless it exists. The previous ones stay, for what they sealed."""
        await self._read_index()
        await self._change(INDEX, partial(add_index_key, number + 1))

    async def ensure_promotion_key(self) -> None:
        """Create the key with which standbys prove that they have the root key. This needs no request if it exists."""
        if (await self._recall_index()).promotion_key is None:
            await self._change(INDEX, add_promotion_key)

    async def read_promotion_key(self) -> bytes | None:
        """That key, or None if no primary has created it."""
        return (await self._read_index()).promotion_key

    async def get(self, key_ids: Iterable[KeyId]) -> dict[KeyId, bytes]:
        """Return these encryption keys. Raise `ArchiveKeyError` if one is missing or was destroyed."""
        found = {}
        for month, wanted in _group_by_month(key_ids).items():
            read_at, ring = self._cache.get(month, (0, Keyring()))
            if self._clock() - read_at > CACHE_MS or any(key_id not in ring.keys for key_id in wanted):
                ring = await self._read(month)
            else:
                self._cache[month] = self._cache.pop(month)  # mark it as the most recently used
            for key_id in wanted:
                if key_id not in ring.keys:
                    months = (await self._read_index()).months
                    has_expired = month not in months and month < max(months, default="")
                    raise ArchiveKeyError(
                        f"the encryption key of topic id {key_id.topic_id} for {key_id.day} "
                        + (
                            "was destroyed, because its records expired or were rewritten. Start reading again"
                            if has_expired or ring.has_dropped(key_id)
                            else f"is missing. Put keys/{month} back from a copy of the bucket"
                        )
                    )
                found[key_id] = ring.keys[key_id]
        return found

    async def list_keys(
        self, topic_ids: Collection[str] | None = None, first_day: str = "", last_day: str = "9"
    ) -> list[KeyId]:
        """The ids of these topics' keys of these days. A large archive has too many to ask for all."""
        found: list[KeyId] = []
        for month in sorted((await self._read_index()).months):
            if not first_day[:7] <= month <= last_day[:7]:
                continue
            keyring = await self._read(month)
            of_days = (key for key in keyring.keys if first_day <= key.day <= last_day)
            found += (key for key in of_days if topic_ids is None or key.topic_id in topic_ids)
        return sorted(found)

    async def list_last_dropped(self, most: int) -> list[KeyId]:
        """The ids of the keys that each month's keyring has dropped last, up to ``most`` for each month."""
        found: list[KeyId] = []
        for month in sorted((await self._read_index()).months):
            dropped = (await self._read(month)).dropped
            found += sorted(dropped, key=dropped.__getitem__)[-most:]
        return found

    async def find_present(self, key_ids: Iterable[KeyId]) -> set[KeyId]:
        """Those of these keys that aren't dropped."""
        present: set[KeyId] = set()
        for month, wanted in (await self._group_by_stored_month(key_ids)).items():
            present |= (await self._read(month)).keys.keys() & wanted
        return present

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
        """Write keyrings without these keys. Old keyrings have them until they, or their version, are destroyed."""
        for month, unwanted in (await self._group_by_stored_month(key_ids)).items():
            ring = await self._read(month)
            if present := ring.keys.keys() & unwanted:
                if self.root_key.can_destroy:  # first, since nothing tells of the keys afterwards
                    await self._change(INDEX, partial(_note_dropped, present, ring.wrapped.version, self._clock()))
                await self._change(month, partial(drop_keys, present, min(await self._list_numbers(month))))

    async def drop_expired(self, first_day: str, kept: Mapping[str, str]) -> None:
        """Drop the keys of days before ``first_day``, and mark past months without keys as expired in the index.

        ``kept`` maps the ids of topics with an expiry of their own to the first day that they need.
        """
        # Days are written as YYYY-MM-DD and months as YYYY-MM, so they can be compared as text.
        yesterday = datetime.fromtimestamp((self._clock() - DAY_MS) // 1000, UTC)
        first_open_month = min(first_day[:7], f"{yesterday:%Y-%m}")
        last_month = max([first_day, *kept.values()])[:7]  # later months have no expired keys
        empty = set()
        for month in sorted((await self._read_index()).months):
            if month > last_month:
                break
            keys = (await self._read(month)).keys
            expired = [key for key in keys if key.day < kept.get(key.topic_id, first_day)]
            await self.drop(expired)
            is_empty = month < first_open_month and len(expired) == len(keys)
            # With a Secret, Erasures learn from a month's keyring which of the previous ones have their keys.
            if is_empty and (self.root_key.can_destroy or len(await self._list_numbers(month)) <= 1):
                empty.add(month)

        def forget(index: Keyring) -> Keyring:
            lifetimes = {
                topic_id: lifetime
                for topic_id, lifetime in index.lifetimes.items()
                if lifetime.last_day >= kept.get(topic_id, first_day)
            }
            return replace(
                index,
                months=index.months - empty,
                filled=index.filled - empty,
                expired=index.expired | empty,
                lifetimes=lifetimes,
            )

        await self._change(INDEX, forget)

    async def limit_lifetimes(self, lifetimes: Mapping[str, KeyLifetime]) -> None:
        """Have the destruction of these topics' keys scheduled when they are dropped."""
        if not lifetimes.items() <= (await self._recall_index()).lifetimes.items():
            await self._change(INDEX, lambda index: replace(index, lifetimes={**index.lifetimes, **lifetimes}))

    async def schedule_destruction(self, due_ms: int, erasures: Collection[str] = ()) -> None:
        """Note that the key manager must no longer open any dropped key by then."""
        await self._change(INDEX, lambda ring: replace(ring, destruction=ring.destruction.schedule(due_ms, erasures)))

    async def read_destruction(self) -> tuple[int, KeyDestruction]:
        """The version of the root key that is in use, and what is left to destroy."""
        index = await self._poll_index()
        return index.wrapped.version, index.destruction

    async def destroy_versions(self, version: int) -> None:
        """Bring all keyrings under this version of a key manager's key, and destroy the versions below it."""
        await self.rewrap(version)
        await self.root_key.destroy_before(self._archive_id, version)

    async def complete_destruction(self, version: int) -> None:
        """Note that the versions below this one are destroyed."""

        def complete(index: Keyring) -> Keyring:
            return replace(index, destruction=KeyDestruction()) if index.destruction.version < version else index

        await self._change(INDEX, complete)

    async def read_root(self) -> str:
        """The root key of the index as it was last read, which a rotation moves first: a fingerprint or ``transit``."""
        return (await self._recall_index()).wrapped.root

    async def list_roots(self) -> set[str]:
        """The root keys that the present keyrings need: fingerprints, or ``transit``. It opens each of them."""
        folders = INDEX, *sorted((await self._read_index()).months)
        return {ring.wrapped.root for folder in folders if (ring := await self._read(folder)).number}

    async def rewrap(self, version: int = 0) -> None:
        """Write those keyrings again that aren't under the confirmed key, or are under a lower version than this."""
        await self._read_index()
        index = await self._change(INDEX, lambda ring: ring, version)
        for month in sorted(index.months):
            await self._change(month, lambda ring: ring, version)

    async def destroy_previous(self, key_ids: Iterable[KeyId]) -> int | None:
        """Delete the previous keyrings that may have these dropped keys, which is how a Secret's keys are destroyed.

        Returns None once that is done, or else the end of their last lock, at which to call again.
        """
        ends = []
        for month, dropped in (await self._group_by_stored_month(key_ids)).items():
            ring = await self._read(month)
            if ring.keys.keys() & dropped:
                raise ValueError("a key must be dropped before it is destroyed")
            ends.append(await self._delete_below(month, max(ring.dropped.get(key, 0) for key in dropped)))
        return max(filter(None, ends), default=None)

    async def delete_previous(self) -> int | None:
        """Delete the previous keyrings whose locks allow it, and return the end of the last lock of the others."""
        index = await self._read_index()
        locked = {month: end for month in sorted(index.expired) if (end := await self._delete_below(month, math.inf))}
        if deleted := index.expired - locked.keys():
            await self._change(INDEX, lambda ring: replace(ring, expired=ring.expired - deleted))
        folders = INDEX, *sorted(index.months)
        ends = [await self._delete_below(folder, (await self._read(folder)).number) for folder in folders]
        return max(filter(None, (*ends, *locked.values())), default=None)

    async def extend_locks(self, held_until: int = 0) -> None:
        """Extend the locks of the identity and the keyrings, so that they last longer than the locks of the packs.

        Every pack needs the identity and the index keys. A month's keyring is locked for as long as its packs when it
        is written. If packs are locked for longer, up to ``held_until``, the keyrings of all months are too.
        """
        if self._store.lock is None:
            return
        index = await self._read_index()
        needed = max(held_until, self._store.lock.compute_end(self._clock()) + LOCK_MARGIN_MS)
        names = [IDENTITY_NAME, _name(INDEX, index.number)]
        # The extra margin means that these locks don't have to be extended on every call.
        new_ends = {name: needed + LOCK_MARGIN_MS for name in names if self._locked.get(name, 0) < needed}
        for month in sorted(index.months):
            ring = await self._read(month)
            if ring.keys:  # `keep` may have grown since a keyring with keys for today was written.
                in_use = _find_last_use(ring) > self._clock()
                end = max(held_until, self._compute_lock_end(ring) if in_use else 0)
                if self._locked.get(_name(month, ring.number), 0) < end:
                    new_ends[_name(month, ring.number)] = end
        for name, end in new_ends.items():
            await self._store.extend_lock(name, end)
            self._locked[name] = end

    async def _group_by_stored_month(self, key_ids: Iterable[KeyId]) -> dict[str, list[KeyId]]:
        stored = (await self._read_index()).months
        return {month: keys for month, keys in sorted(_group_by_month(key_ids).items()) if month in stored}

    async def _delete_below(self, folder: str, below: float) -> int | None:
        """Delete a folder's keyrings with numbers lower than ``below``. Return the latest lock end of those that
        remain.

        Nightly Erasures leave thousands of locked keyrings, and each is locked at least as long as the previous one. So
        this deletes from both ends up to the first locked keyring, and doesn't try those in between.
        """
        numbers, ends = deque(number for number in await self._list_numbers(folder) if number < below), []
        for take_next in (numbers.popleft, numbers.pop):
            try:
                while numbers:
                    await self._store.delete(_name(folder, take_next()))
            except ObjectLockedError as error:
                ends.append(error.until_ms)
        return max(ends, default=None)

    async def _ensure(self, least: list[KeyId]) -> dict[KeyId, bytes]:
        """Return the newest key of each topic and day in ``least``, after creating it unless its number is high enough.

        The index lists a month in ``months`` before the month's first keyring is written, and in ``filled`` afterwards.
        So a keyring that is lost can be told from one that was never written.
        """
        months = _group_by_month(least)
        index = await self._read_index()
        if expired := index.expired.intersection(months):
            raise ArchiveKeyError(
                f"the encryption keys for {min(expired)} have expired, so no new keys can be created for that month."
                " Correct the clock"
            )
        if not months.keys() <= index.months:
            await self._change(INDEX, lambda ring: replace(ring, months=ring.months.union(months)))
        found: dict[KeyId, bytes] = {}
        for month, wanted in months.items():
            ring = await self._change(month, partial(add_keys, wanted))
            newest = {key_id[:2]: key_id for key_id in sorted(ring.keys)}
            found |= {newest[key_id[:2]]: ring.keys[newest[key_id[:2]]] for key_id in wanted}
        if not months.keys() <= index.filled:
            await self._change(INDEX, lambda ring: replace(ring, filled=ring.filled.union(months)))
        return found

    async def _change(self, folder: str, change: Callable[[Keyring], Keyring], version: int | None = None) -> Keyring:
        """Apply ``change`` to a folder's highest keyring, store the result under the next number, and return it.

        With ``version``, also rewrite a keyring that is wrapped with another root key, or with an older version.

        A successful write isn't proof of success, because it may have reused the number of a deleted keyring. So each
        attempt reads the highest keyring again, and the function returns only when that keyring needs no change.
        """
        index = self._get_cached(INDEX)
        for _ in range(ATTEMPTS):
            ring = await self._read(folder)
            if ring.number == 0 and folder in index.filled:
                raise self._report_damage(f"keys/{folder}", "is missing")
            changed = change(ring)
            needs_rewrap = version is not None and (
                ring.wrapped.root != self.root_key.name or ring.wrapped.version < version
            )
            if changed == ring and not needs_rewrap:
                return ring
            if version is None and ring.wrapped.root != self.root_key.name:
                await self._refuse_previous_root_key()
            data_key = secrets.token_bytes(32)
            minimum_version = max(version or 0, ring.wrapped.version, index.wrapped.version)
            wrapped = await self.root_key.wrap(self._archive_id, data_key, minimum_version)
            name = _name(folder, ring.number + 1)
            sealed = encrypt_to_text(data_key, encode_keyring(changed), f"{self._archive_id}/{name}")
            locked_until = 0
            if self._store.lock and changed.keys:
                # The new keyring is locked at least as long as the keyring that it replaces.
                previous_lock_end = await self._store.locked_until(_name(folder, ring.number))
                locked_until = max(previous_lock_end or 0, self._compute_lock_end(changed))
            with suppress(NameTakenError):  # another process wrote first, and the next attempt reads its keyring
                data = json.dumps({**wrapped._asdict(), "sealed": sealed}).encode()
                await self._store.create(name, data, locked_until=locked_until)
        raise BucketUnreachableError(
            f"keys/{folder} in {self._store.url} keeps changing, or its listing is out of date. Check that only one"
            " Archive writes to this prefix, and that the storage service lists new objects immediately"
        )

    async def _refuse_previous_root_key(self) -> None:
        """A Job from before a rotation must not bring a keyring back under a key that the user is about to remove."""
        if (root := (await self._read(INDEX)).wrapped.root) not in ("", self.root_key.name):
            raise ArchiveKeyError(
                f"the archive's root key has changed to {root}, so Sluice doesn't write keyrings with the key"
                f" {self.root_key.name}. Check that all Archives for this bucket have the same"
                " encryption.confirmedCopy"
            )

    def _compute_lock_end(self, ring: Keyring) -> int:
        """A day after the lock of the last pack that may be written with a keyring's keys."""
        last_use = max(_find_last_use(ring), (self._clock() // DAY_MS + 1) * DAY_MS)
        return self._store.lock.compute_end(last_use + DAY_MS) if self._store.lock else 0

    async def _list_numbers(self, folder: str, first: int = 0) -> list[int]:
        names = await self._store.list(f"keys/{folder}", after=_name(folder, first - 1) if first else None, hidden=True)
        return [int(name[-10:]) for name in names if re.fullmatch(rf"keys/{folder}/\d{{10}}", name)]

    async def _read_index(self) -> Keyring:
        ring = await self._read(INDEX)
        if not ring.keys:
            raise self._report_damage("keys/index", "is missing")
        return ring

    async def _recall_index(self) -> Keyring:
        """The index as it was last read or written."""
        ring = self._get_cached(INDEX)
        return ring if ring.keys else await self._read_index()

    async def _poll_index(self) -> Keyring:
        await self._poll(INDEX)
        return await self._recall_index()

    async def _poll(self, folder: str) -> Keyring:
        """As `_read`, but by two GET requests if the cached keyring is still there and the next number is free.

        The next number comes first, because old keyrings are deleted from the lowest on.
        `_change` doesn't use this, because the name of a hidden keyring is free.
        """
        ring = self._get_cached(folder)
        if not ring.number or await self._is_visible(folder, ring.number + 1):
            return await self._read(folder)
        return ring if await self._is_visible(folder, ring.number) else await self._read(folder)

    async def _is_visible(self, folder: str, number: int) -> bool:
        try:
            await self._store.get_range(_name(folder, number), 0, 1)  # a month's keyring can have many megabytes
        except DamagedArchiveError:
            return False
        return True

    def _get_cached(self, folder: str) -> Keyring:
        return self._cache.get(folder, (0, Keyring()))[1]

    async def _read(self, folder: str) -> Keyring:
        """Return the highest keyring of a folder, or an empty keyring with the number 0.

        If a keyring that was seen earlier has disappeared, the archive is damaged, unless its month has expired.
        """
        ring = self._get_cached(folder)
        highest_seen = self._highest.get(folder, 0)
        # The loop repeats only if a newer keyring has replaced the listed one before it could be opened.
        while (number := max(await self._list_numbers(folder, highest_seen), default=0)) > ring.number:
            try:
                ring = await self._open(folder, number)
                break
            except (ArchiveKeyError, DamagedArchiveError) as error:
                numbers = await self._list_numbers(folder)
                if max(numbers, default=0) <= number:  # no newer keyring explains the failure
                    if await self._opens_another(folder, [previous for previous in numbers if previous < number]):
                        add_ways_out(error, _name(folder, number))
                    raise
        if number < highest_seen:
            if folder == INDEX or folder in (await self._read_index()).months:
                raise self._report_damage(_name(folder, highest_seen), "is missing")
            ring = Keyring()  # the month has expired
        self._remember(folder, ring)
        return ring

    async def _opens_another(self, folder: str, numbers: list[int]) -> bool:
        """Whether the root key opens one of these keyrings, or the index. If not, it may be the wrong key."""
        index = [] if folder == INDEX else [_name(INDEX, (await self._read_index()).number)]
        for name in (*index, *(_name(folder, number) for number in reversed(numbers[-ATTEMPTS:]))):
            if await self.is_intact(name):
                return True
        return False

    def _remember(self, folder: str, ring: Keyring) -> None:
        self._cache.pop(folder, None)
        self._cache[folder], self._highest[folder] = (self._clock(), ring), ring.number
        sizes = {name: len(each.keys) + len(each.dropped) for name, (_, each) in self._cache.items() if name != INDEX}
        total = sum(sizes.values())
        for name in list(sizes)[:-2]:  # the writer needs two months at once, however large they are
            if total > CACHED_KEYS:
                total -= sizes[name]
                del self._cache[name]

    async def _open(self, folder: str, number: int) -> Keyring:
        name = _name(folder, number)
        stored = None
        with suppress(ValueError, RecursionError):
            stored = json.loads(await self._store.get_oldest(name) or b"")
        match stored:
            case {"root": str(root), "version": int(version), "text": str(text), "sealed": str(sealed)}:
                wrapped = WrappedKey(root, version, text)
                data_key = await self.root_key.unwrap(self._archive_id, wrapped)
                if data := decrypt_text(data_key, sealed, f"{self._archive_id}/{name}"):
                    return decode_keyring(number, wrapped, data)
        raise self._report_damage(name, "is damaged")

    def _report_damage(self, name: str, state: str) -> DamagedArchiveError:
        return DamagedArchiveError(f"{name} in {self._store.url} {state}. Put it back from a copy of the bucket", name)


def _name(folder: str, number: int) -> str:
    return f"keys/{folder}/{number:010d}"


def _group_by_month(key_ids: Iterable[KeyId]) -> dict[str, list[KeyId]]:
    months = defaultdict(list)
    for key_id in key_ids:
        months[key_id.day[:7]].append(key_id)
    return months


def _note_dropped(keys: Collection[KeyId], version: int, now_ms: int, index: Keyring) -> Keyring:
    """Note in the index that this version of the root key opens these keys, and until when an ``atMost`` allows it."""
    destruction = index.destruction._replace(version=max(version, index.wrapped.version, index.destruction.version))
    return replace(
        index, destruction=destruction.schedule(find_maximum_retention_deadline(keys, index.lifetimes, now_ms))
    )


def _find_last_use(ring: Keyring) -> int:
    """The end of the last day for which a keyring has a key."""
    day = max(key_id.day for key_id in ring.keys) or "1970-01-01"
    return int(datetime.fromisoformat(day).replace(tzinfo=UTC).timestamp()) * 1000 + DAY_MS
