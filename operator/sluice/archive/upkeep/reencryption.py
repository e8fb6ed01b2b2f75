"""Rewrites a topic's archived records under new encryption keys, so that the old keys can be destroyed.

It works on one day at a time, and leaves out erased records.

Only days before ``open_day`` are written: the writer may still use the keys of the others. Both tasks can be killed
anywhere and run again.

A day with an unreadable object keeps its old keys, since the object may be put back. Its records are given up only if
readers have another copy, or if the object is in the argument ``allow_missing``.
"""

from collections.abc import AsyncGenerator, Callable, Collection, Iterator, Mapping
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from itertools import groupby
from typing import Any, Final

from sluice.archive.catalog.damage import has_sound_copy
from sluice.archive.catalog.unreadable_chunks import (
    UnreadableObjects,
    find_days_of_commits,
    is_placeholder,
    make_placeholder,
    record_given_up,
)
from sluice.archive.erased_keys import find_erased_end, remove_erased
from sluice.archive.errors import DamagedArchiveError, NameTakenError
from sluice.archive.format.chain import FAN_OUT, commit_name
from sluice.archive.format.packs import PackBuilder, describe_chunk
from sluice.archive.reading.stored_chunks import read_stored_chunks
from sluice.archive.reading.tails import list_tail_chunks
from sluice.archive.repository import ArchiveRepository
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.plan.archive.amendments import ErasedKey, ReplacedKey
from sluice.plan.archive.commits import Chunk, DamagedCopy, KeyId, PartitionId

_Days = Mapping[str, Collection[str]]
"""Days of a topic, each with the Erasures for which it is written again."""
_ATTEMPTS: Final = FAN_OUT + 5
"""The operator may add 64 amendments in a row."""
_PACK_CHUNKS: Final = 50_000
"""A pack of small chunks is closed early, since their descriptions take more memory than their records."""
_MOST_TOPICS: Final = 40
_LONGEST_ERROR: Final = 500
"""A Job's result has to fit in a termination message."""


@dataclass
class _Search:
    """The results of the search of one topic.

    Attributes:
        erasures: those that apply to the topic.
        spans: first day, last day and Erasure of each span of days whose keys may open an erased record.
        expired_to: the last day whose keys may open expired chunks, which can't be searched.
        lost_commits: those whose chunks of the topic are unknown.
        has_damage: some chunks that may have had erased records couldn't be read.
    """

    erasures: Collection[str]
    spans: set[tuple[str, str, str]] = field(default_factory=set)
    expired_to: str = ""
    lost_commits: set[int] = field(default_factory=set)
    has_damage: bool = False

    def note_lost_commit(self, number: int, _: DamagedArchiveError) -> None:
        self.lost_commits.add(number)
        self.has_damage = True

    def reaches_day(self, day: str) -> bool:
        """Whether a key of this day, or of a later one, may open an erased record."""
        return any(last_day >= day for _, last_day, _ in self.spans)

    def choose_days(self, closed: Collection[str], blocked: Collection[str] = ()) -> _Days:
        """The days to write again, without those that the next Job would choose again because of a ``blocked`` day."""
        spans = {(first, last, uid) for first, last, uid in self.spans if last not in blocked}
        if not blocked:
            spans.update(("", self.expired_to, uid) for uid in self.erasures)
        days = {day: {uid for first, last, uid in spans if first <= day <= last} for day in closed}
        return {day: erasures for day, erasures in days.items() if erasures}


async def remove_erased_records(
    repository: ArchiveRepository, arguments: Mapping[str, Any], progress: Callable[[int], None]
) -> dict[str, Any]:
    """Run the task that rewrites each day with erased records under a new encryption key, without these records.

    The argument ``erasures`` contains indexes into the archive's list of erased keys. Days from ``open_day`` on aren't
    rewritten, because the writer may still use their keys.

    In the result, ``again`` means that such a day contains erased records too. ``damagedTopics`` lists the ids of the
    topics in which something couldn't be read, or is None if there are too many to list. ``unreadable`` is present only
    if damage has prevented a rewrite.
    """
    erased = tuple(repository.catalog.amendments.erased[number] for number in arguments["erasures"])
    open_day = arguments["open_day"]
    topic_ids = sorted({place.topic_id for key in erased for place in key.ends})
    searches = {topic_id: await _search_topic(repository, topic_id, erased, open_day) for topic_id in topic_ids}
    damaged_topics = {topic_id for topic_id, search in searches.items() if search.has_damage}

    unreadable = UnreadableObjects(arguments.get("allow_missing", ()))
    days_by_topic: dict[str, _Days] = {}
    for topic_id, search in searches.items():
        days_by_topic[topic_id] = await _choose_readable_days(repository, topic_id, search, open_day, unreadable)
    await _rewrite_topics(repository, days_by_topic, unreadable, progress)

    blocked_topics = {topic_id for topic_id, _ in unreadable.days}
    result: dict[str, Any] = {
        "again": any(search.reaches_day(open_day) for search in searches.values()),
        "lastAmendment": _mark_last_amendment(repository),
        "damagedTopics": _list_few(damaged_topics | blocked_topics),
    }
    if unreadable.error is not None:
        result["unreadable"] = {
            "objects": unreadable.list_entries(),
            "count": len(unreadable.names),
            "error": str(unreadable.error)[:_LONGEST_ERROR],
            "topics": _list_few(blocked_topics),
        }
    return result


async def _choose_readable_days(
    repository: ArchiveRepository, topic_id: str, search: _Search, open_day: str, unreadable: UnreadableObjects
) -> _Days:
    """Choose the days of a topic to rewrite, and add the objects that prevent a rewrite to ``unreadable``.

    The days are chosen twice: first to learn which objects to check, and then without those that damage blocks.
    """
    closed_days = [day for day in await _list_days(repository, topic_id) if day < open_day]
    affected_days = search.choose_days(closed_days)
    await _find_unreadable(repository, topic_id, affected_days, unreadable, always=search.has_damage)
    blocked_days = {day for its_topic, day in unreadable.days if its_topic == topic_id}
    return search.choose_days(closed_days, blocked_days)


def _list_few(topic_ids: Collection[str]) -> list[str] | None:
    return sorted(topic_ids) if len(topic_ids) <= _MOST_TOPICS else None


async def replace_leaked_keys(
    repository: ArchiveRepository, arguments: Mapping[str, Any], progress: Callable[[int], None]
) -> dict[str, Any]:
    """Task: write the days from ``first_day`` to ``last_day`` of these ``topic_ids`` again."""
    wanted: dict[str, _Days] = {}
    unreadable = UnreadableObjects(arguments.get("allow_missing", ()))
    for topic_id in arguments["topic_ids"]:
        closed = [day for day in await _list_days(repository, topic_id) if day < arguments["open_day"]]
        days = [day for day in closed if arguments["first_day"] <= day <= arguments["last_day"]]
        wanted[topic_id] = dict.fromkeys(days, ())
        await _find_unreadable(repository, topic_id, days, unreadable)
    if unreadable.error is None:  # or else each attempt would add a copy of all other days
        await _rewrite_topics(repository, wanted, unreadable, progress)
    if unreadable.error is not None:
        raise unreadable.error
    return {"days": sum(map(len, wanted.values())), "lastAmendment": _mark_last_amendment(repository)}


def _mark_last_amendment(repository: ArchiveRepository) -> dict[str, Any]:
    """The number and hash by which the operator checks that the bucket still contains the task's work."""
    chain = repository.catalog.amendment_chain
    return {"number": chain.amendments.count, "hash": chain.digest}


async def _list_days(repository: ArchiveRepository, topic_id: str) -> list[str]:
    return sorted({key.day for key in await repository.keyrings.list_keys([topic_id])})


async def _search_topic(
    repository: ArchiveRepository, topic_id: str, erased: tuple[ErasedKey, ...], open_day: str
) -> _Search:
    """Find the spans of days whose encryption keys may open one of the ``erased`` records of a topic.

    Lost commits and expired chunks can't be searched, so their days count as affected.
    """
    catalog = repository.catalog
    search = _Search({key.erasure for key in erased if any(place.topic_id == topic_id for place in key.ends)})
    await _find_erased_days(repository, topic_id, erased, search)
    await _find_erased_days_of_tails(repository, topic_id, erased, search)
    for first_day, last_day in await find_days_of_commits(catalog, search.lost_commits):
        search.spans.update((first_day, last_day, uid) for uid in search.erasures)
    if catalog.amendments.expiry.first_commit_of(topic_id) > 1:
        oldest = next((topic.first_day for topic in await catalog.topics() if topic.topic_id == topic_id), "")
        search.expired_to = oldest or open_day
    return search


async def _find_erased_days(
    repository: ArchiveRepository, topic_id: str, erased: tuple[ErasedKey, ...], search: _Search
) -> None:
    """Read the topic's chunks, and add each span of days that contains erased records to ``search``.

    A span starts at the day of the partition's previous chunk, because a writer that died may have left the record in a
    pack of that day. A day is rewritten as a whole, so after its first match only those chunks are read whose span
    starts earlier.
    """
    found_days: set[str] = set()
    first_days: dict[Chunk, str] = {}
    present = set(await repository.keyrings.list_keys([topic_id]))

    async def list_unknown() -> AsyncGenerator[tuple[int, Chunk]]:
        previous_days: dict[PartitionId, str] = {}
        async for commit, chunk in repository.catalog.stored_chunks(topic_id, on_damage=search.note_lost_commit):
            day = chunk.key.day
            first_day = min(previous_days.get(chunk.place, ""), day)
            previous_days[chunk.place] = day
            if chunk.first >= find_erased_end(chunk.place, erased):
                continue
            if await _was_given_up(repository, chunk, present):
                search.has_damage = True
            elif first_day < day or day not in found_days:
                first_days[chunk] = first_day
                yield commit, chunk

    async with aclosing(read_stored_chunks(repository, list_unknown())) as chunks:
        async for _, chunk, data in chunks:
            day = chunk.key.day
            first_day = first_days.pop(chunk)
            if first_day == day and day in found_days:
                continue
            for erasure in _find_erasures(chunk, data, erased, search):
                search.spans.add((first_day, day, erasure))
                found_days.add(day)


async def _was_given_up(repository: ArchiveRepository, chunk: Chunk, present: Collection[KeyId]) -> bool:
    """Whether a chunk's records were given up. ``present`` are the keys that the keyrings contain."""
    if is_placeholder(chunk):
        return True
    # A commit that was put back after its records were given up still refers to a destroyed key.
    return chunk.key not in present and await _is_dropped(repository, chunk.key)


async def _is_dropped(repository: ArchiveRepository, key: KeyId) -> bool:
    """Whether a key that the keyrings don't have has a successor in them."""
    return any(other > key for other in await repository.keyrings.list_keys([key.topic_id], key.day, key.day))


async def _find_erased_days_of_tails(
    repository: ArchiveRepository, topic_id: str, erased: tuple[ErasedKey, ...], search: _Search
) -> None:
    """Search the tails of restore points, which may have a record a day before its first ordinary copy."""
    unknown = (
        (commit, chunk)
        async for commit, chunk in list_tail_chunks(repository, topic_id, search.note_lost_commit)
        if chunk.first < find_erased_end(chunk.place, erased)
    )
    async with aclosing(read_stored_chunks(repository, unknown)) as chunks:
        async for _, chunk, data in chunks:
            found = _find_erasures(chunk, data, erased, search)
            search.spans.update((chunk.key.day, chunk.key.day, uid) for uid in found)


def _find_erasures(
    chunk: Chunk, data: memoryview | DamagedArchiveError, erased: tuple[ErasedKey, ...], search: _Search
) -> set[str]:
    """The Erasures that have records in a chunk. A damaged one may have any, and somebody may put it back."""
    cleaned = _remove_records(chunk, data, erased)
    if isinstance(cleaned, DamagedArchiveError):
        search.has_damage = True
        return {key.erasure for key in erased if chunk.first < key.ends.get(chunk.place, 0)}
    return cleaned[1]


def _remove_records(
    chunk: Chunk, data: memoryview | DamagedArchiveError, erased: tuple[ErasedKey, ...]
) -> tuple[memoryview, set[str]] | DamagedArchiveError:
    """A chunk's batches without erased records and the Erasures that had any, or the reason that it can't be read."""
    if isinstance(data, DamagedArchiveError):
        return data
    found: set[str] = set()
    try:
        return remove_erased(data, chunk.place, erased, found), found
    except CorruptBatchError as error:
        return DamagedArchiveError(
            f"{describe_chunk(chunk)} can't be read ({error}), so Sluice can't check them for erased keys"
        )


async def _read_key(
    repository: ArchiveRepository,
    key: KeyId,
    unreadable: UnreadableObjects,
    lost_commits: set[int],
    last: int | None = None,
) -> AsyncGenerator[tuple[int, Chunk, tuple[memoryview, set[str]] | None]]:
    """Yield each chunk that is encrypted with ``key``, up to the commit ``last``, after its commit's number.

    The third item is the chunk's data without erased records together with the Erasures that had any, or None if the
    chunk can't be read. Objects whose records readers would lose with the key are added to ``unreadable``, and the
    numbers of unreadable commits to ``lost_commits``.
    """
    catalog = repository.catalog

    def note_commit(number: int, error: DamagedArchiveError) -> None:
        lost_commits.add(number)
        unreadable.note(key, error.name or commit_name(number), error)

    stored = catalog.stored_chunks(key.topic_id, key, as_of=last, on_damage=note_commit)
    async with aclosing(read_stored_chunks(repository, stored)) as chunks:
        async for commit, chunk, data in chunks:
            cleaned = _remove_records(chunk, data, catalog.amendments.erased)
            if not isinstance(cleaned, DamagedArchiveError):
                yield commit, chunk, cleaned
                continue
            if not is_placeholder(chunk) and not await has_sound_copy(catalog, commit, chunk):
                unreadable.note(key, chunk.pack.name, cleaned)
            yield commit, chunk, None


async def _find_unreadable(
    repository: ArchiveRepository,
    topic_id: str,
    days: Collection[str],
    unreadable: UnreadableObjects,
    *,
    always: bool = False,
) -> None:
    """Read these days of a topic without writing anything, and add the objects that can't be read to ``unreadable``.

    Unless ``always`` is set, this happens only after a rewrite that didn't finish. Each further attempt would otherwise
    add another copy of all records before the same damaged pack.
    """
    keys = [key for key in await repository.keyrings.list_keys([topic_id]) if key.day in days]
    if always or len({key.day for key in keys}) < len(keys):  # each attempt begins by giving a day another key
        for key in keys:
            async for _ in _read_key(repository, key, unreadable, set()):
                pass


async def _rewrite_topics(
    repository: ArchiveRepository,
    wanted: Mapping[str, _Days],
    unreadable: UnreadableObjects,
    progress: Callable[[int], None],
) -> None:
    """Write these days of each topic again, except for those that are ``unreadable`` or turn out to be."""
    for done, (topic_id, days) in enumerate(wanted.items(), 1):
        readable = {day: erasures for day, erasures in days.items() if (topic_id, day) not in unreadable.days}
        await _rewrite_days(repository, topic_id, readable, unreadable)
        progress(100 * done // len(wanted))


async def _rewrite_days(
    repository: ArchiveRepository, topic_id: str, days: _Days, unreadable: UnreadableObjects
) -> None:
    """Rewrite each of a topic's ``days`` under one new encryption key, which replaces all keys of that day.

    Keys without chunks are replaced too, because they may open packs that no commit refers to. The new keys are created
    in batches that double in size: each batch writes a month's whole keyring, but a Job that keeps failing must not
    pile up unused keys.
    """
    if not days:
        return
    keyrings = repository.keyrings
    wanted = [key for key in await keyrings.list_keys([topic_id]) if key.day in days]
    remaining = [list(keys) for _, keys in groupby(wanted, lambda key: key.day)]
    batch_size = 1
    while remaining:
        batch = remaining[:batch_size]
        successors = await keyrings.replace(keys_of_day[-1] for keys_of_day in batch)
        for keys_of_day in batch:
            newest = keys_of_day[-1]
            erasures = set(days[newest.day])
            for old in keys_of_day:
                await _rewrite_key(repository, old, successors[newest], erasures, unreadable)
        del remaining[:batch_size]
        batch_size *= 2


class _NewChunks:
    """Uploads the chunks that replace those of one key, and lists them in the order in which they were added."""

    def __init__(self, repository: ArchiveRepository, day: str, key: KeyId, secret: bytes) -> None:
        self._repository = repository
        self._day = day
        self._key = key
        self._secret = secret
        self.listing = repository.catalog.begin_listing()
        self._pack = PackBuilder(repository.identity.archive_id, day)
        self._rows: list[tuple[int, Chunk | None]] = []
        """The commit of each chunk that isn't listed yet, with its placeholder if the chunk isn't in the pack."""

    def add_placeholder(self, commit: int, chunk: Chunk) -> None:
        """Replace a chunk that can't be read."""
        self._rows.append((commit, make_placeholder(chunk, self._key)))

    async def add(self, commit: int, chunk: Chunk, data: memoryview, *, has_changed: bool) -> None:
        """Replace a chunk with ``data``. ``has_changed`` means that erased records were removed from it."""
        records = chunk.records
        if has_changed:
            records = sum(batch.records for batch in split_batches(data, "a batch"))
        self._pack.add(
            [data],
            self._key,
            self._secret,
            place=chunk.place,
            first=chunk.first,
            end=chunk.end,
            records=records,
            min_ms=chunk.min_ms,
            max_ms=chunk.max_ms,
            epoch=chunk.epoch,
            base=chunk.base,
        )
        self._rows.append((commit, None))
        if self._pack.full or len(self._pack) >= _PACK_CHUNKS:
            await self.upload()
            self._pack = PackBuilder(self._repository.identity.archive_id, self._day, self._pack)
            self._rows = []

    async def upload(self) -> None:
        """Upload the current pack, and add its chunks and the placeholders between them to the listing."""
        uploaded: Iterator[Chunk] = iter(())
        if len(self._pack):
            uploaded = iter(await self._pack.upload_with_retries(self._repository.store))
        for commit, placeholder in self._rows:
            await self.listing.add(commit, placeholder or next(uploaded))


async def _rewrite_key(
    repository: ArchiveRepository, old: KeyId, new: KeyId, erasures: set[str], unreadable: UnreadableObjects
) -> None:
    """Copy the chunks of the encryption key ``old`` to the key ``new`` without erased records, and record that.

    Nothing happens if the key is already replaced. The Erasures that had records are added to ``erasures``.

    An unreadable chunk gets a placeholder if it may be given up. Otherwise, `_read_key` adds the day to ``unreadable``.
    The remaining chunks are then only checked, and the key isn't replaced.
    """
    catalog = repository.catalog
    await catalog.refresh()
    if await _is_replaced(repository, old):
        return
    last_commit = catalog.head.number if catalog.head else 0
    secrets = await repository.keyrings.get([new])
    new_chunks = _NewChunks(repository, old.day, new, secrets[new])
    topic_day = (old.topic_id, old.day)
    has_chunks = False
    lost_commits: set[int] = set()
    given_up: list[DamagedCopy] = []
    async with aclosing(_read_key(repository, old, unreadable, lost_commits, last_commit)) as chunks:
        async for commit, chunk, cleaned in chunks:
            has_chunks = True
            if topic_day in unreadable.days:
                continue
            if cleaned is not None:
                data, applied_erasures = cleaned
                erasures |= applied_erasures
                await new_chunks.add(commit, chunk, data, has_changed=bool(applied_erasures))
                continue
            if not is_placeholder(chunk) and unreadable.is_allowed(chunk.pack.name):
                given_up.append(DamagedCopy(chunk.place, chunk.first, chunk.end, chunk.base, commit, commit))
            new_chunks.add_placeholder(commit, chunk)
    if topic_day in unreadable.days:
        return
    await new_chunks.upload()
    replacement = ReplacedKey(old, listing="", last_commit=0, erasures=tuple(sorted(erasures)))
    # A lost commit needs a listing (the list of new chunks) even if that is empty. If somebody puts the commit back,
    # readers then report that its chunks are missing from the listing.
    if has_chunks or lost_commits:
        replacement = replace(replacement, listing=await new_chunks.listing.finish(), last_commit=last_commit)
    await _record_replacement(repository, replacement, given_up)


async def _record_replacement(
    repository: ArchiveRepository, replacement: ReplacedKey, given_up: list[DamagedCopy]
) -> None:
    """Add the amendments for the records that were given up and for the replaced key, unless that key is replaced."""
    catalog = repository.catalog
    for attempt in range(1, _ATTEMPTS + 1):
        await catalog.refresh_amendments()
        try:
            # A pod that Kubernetes has lost may run beside its successor.
            if not await _is_replaced(repository, replacement.key):
                await record_given_up(catalog, given_up)
                await catalog.amendment_chain.append(replacement)
            return
        except NameTakenError:  # the operator has added an amendment at the same moment
            if attempt == _ATTEMPTS:
                raise


async def _is_replaced(repository: ArchiveRepository, key: KeyId) -> bool:
    """Whether an amendment replaces a key. That may be forgotten once the key has left the keyrings."""
    is_named = any(replacement.key == key for replacement in repository.catalog.amendments.replaced)
    return is_named or not await repository.keyrings.find_present([key])
