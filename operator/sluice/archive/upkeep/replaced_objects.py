"""Cleans up after archived records were re-encrypted: compacts the amendments, and deletes the replaced copies.

Both are generators that yield after a few requests, so that the operator can do them a piece at a time. They can be
killed anywhere. A copy is deleted only once its key has left the keyrings. That spares what a hold keeps, and what a
running Job has written but not named yet.
"""

from collections import Counter
from collections.abc import AsyncGenerator, Collection, Container, Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field, replace
from itertools import batched
from typing import TYPE_CHECKING, Final

from sluice.archive.errors import ArchiveKeyError, BucketRefusedError, DamagedArchiveError
from sluice.archive.format.documents import decode_chunks, number_rows
from sluice.archive.format.summaries import CommitSummary, cover_commits
from sluice.archive.keys.sealing import parsing
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.amendment_compaction import (
    ListedChunks,
    forget_erased_keys,
    has_expired,
    is_worth_storing,
    join_replacements,
    list_awaited,
    list_last_dropped,
)
from sluice.plan.archive.amendments import Amendments, ReplacedKey
from sluice.plan.archive.commits import ArchiveCommit, KeyId, PartitionId

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository

_AT_ONCE: Final = 16
_BATCH: Final = 100
_LISTED_NAMES: Final = 1000
_MOST_DAYS: Final = 31
"""Days whose commits one deletion reads, so that the next night's doesn't wait for a year of them."""


@dataclass
class ReplacedCopies:
    """An archive at one moment, by which its replaced copies are deleted once no reader can be further behind.

    Attributes:
        amendments: their sum, with only the listings that readers need.
        present: the keys that the keyrings had, of the topics with replacements.
        emptied: listings that readers need only to get to a later one, so that their packs can go.
        finished: replaced keys whose packs from the writer are deleted, as far as no other topic needs them.
    """

    amendments: Amendments = field(default_factory=Amendments)
    present: frozenset[KeyId] = frozenset()
    emptied: set[str] = field(default_factory=set)
    finished: set[KeyId] = field(default_factory=set)


async def shorten_amendments(
    repository: ArchiveRepository, copies: ReplacedCopies, removed: Iterable[int], in_kafka: Collection[str]
) -> AsyncGenerator[None]:
    """Remove what readers no longer need from the sum of the amendments, and store the result if that is worthwhile.

    ``copies`` is filled in for the later deletion of replaced objects. ``removed`` contains the numbers of the erased
    keys whose days were rewritten, and ``in_kafka`` Kafka's topic ids. The generator yields so that the caller can
    pause.
    """
    catalog = repository.catalog
    before = catalog.amendments
    present = await _list_present_keys(repository, before)
    await catalog.refresh()  # so that it has all commits that the replacements name
    first_days = {topic.topic_id: topic.first_day for topic in await catalog.topics()}

    needed = _NeededReplacements(repository, present, first_days)
    async for _ in needed.collect(before):
        yield
    kept = [_shorten_replacement(replacement, present, copies.finished) for replacement in needed.kept]

    undestroyed: list[ReplacedKey] = []
    # With a key manager, Erasures wait for a version of its key instead of previous keyrings.
    if not repository.keyrings.root_key.can_destroy:
        async for _ in _find_undestroyed(repository, list_last_dropped(before, present), undestroyed):
            yield

    after = replace(before, replaced=(*undestroyed, *kept))
    useless = await _list_useless(repository, after, set(removed) - list_awaited(after), in_kafka)
    after = replace(after, erased=forget_erased_keys(after.erased, useless))
    if is_worth_storing(before, after, first_days):
        await catalog.shorten_amendments(before, after)

    unexpired = tuple(replacement for replacement in kept if not has_expired(replacement.key, first_days))
    copies.amendments = replace(after, count=catalog.amendments.count, replaced=unexpired)
    copies.present = present
    copies.emptied = needed.emptied
    copies.finished &= {replacement.key for replacement in unexpired}


async def _list_present_keys(repository: ArchiveRepository, amendments: Amendments) -> frozenset[KeyId]:
    """The keys that the keyrings contain for the topics with replacements."""
    topic_ids = {replacement.key.topic_id for replacement in amendments.replaced}
    if not topic_ids:
        return frozenset()
    return frozenset(await repository.keyrings.list_keys(topic_ids))


class _NeededReplacements:
    """Collects the replacements that have to be ``kept``. ``emptied`` has the same meaning as in `ReplacedCopies`."""

    def __init__(self, repository: ArchiveRepository, present: frozenset[KeyId], first_days: Mapping[str, str]) -> None:
        self._repository = repository
        self._present = present
        self._first_days = first_days
        self.kept: list[ReplacedKey] = []
        self.emptied: set[str] = set()

    async def collect(self, amendments: Amendments) -> AsyncGenerator[None]:
        """Go through all replacements, and join those of each day that was written again several times."""
        self._keep_present(replacement for replacement in amendments.replaced if not replacement.listing)
        for of_day in amendments.replaced_by_day.values():
            if has_expired(of_day[0].key, self._first_days):
                self._keep_present(of_day)
            elif len(of_day) == 1:
                self.kept += of_day
            else:
                async for _ in self._join_day(of_day):
                    yield

    def _keep_present(self, replacements: Iterable[ReplacedKey]) -> None:
        self.kept += [replacement for replacement in replacements if replacement.key in self._present]

    async def _join_day(self, of_day: Sequence[ReplacedKey]) -> AsyncGenerator[None]:
        """Join the replacements of a day that was rewritten several times, and add the result to ``kept``.

        A listing whose own key has been dropped only leads to a later listing, so it is added to ``emptied``.
        """
        listings = [replacement.listing for replacement in of_day]
        listed: dict[str, ListedChunks | None] = {}
        for batch in batched(listings, _AT_ONCE, strict=False):
            await run_concurrently(*(_describe(self._repository, listing, listed) for listing in batch))
            yield
        if len(listed) < len(set(listings)):  # a verification reports the damage
            self.kept += of_day
            return
        joined = join_replacements(of_day, listed, self._present)
        self.kept += joined
        dropped = {replacement.key for replacement in joined} - self._present
        for replacement in joined:
            chunks = listed[replacement.listing]
            if chunks and chunks.key in dropped:
                self.emptied.add(replacement.listing)


def _shorten_replacement(
    replacement: ReplacedKey, present: Container[KeyId], finished: Container[KeyId]
) -> ReplacedKey:
    """If the key has left the keyrings, remove the Erasures from its replacement, and note if its packs are deleted."""
    if replacement.key in present:
        return replacement
    are_packs_deleted = replacement.are_packs_deleted or replacement.key in finished
    return replace(replacement, erasures=(), are_packs_deleted=are_packs_deleted)


async def _find_undestroyed(
    repository: ArchiveRepository, dropped: Sequence[ReplacedKey], undestroyed: list[ReplacedKey]
) -> AsyncGenerator[None]:
    """Try to destroy the keys of these replacements, month by month. Add those that remain to ``undestroyed``."""
    for month in sorted({replacement.key.day[:7] for replacement in dropped}):
        of_month = [replacement for replacement in dropped if replacement.key.day[:7] == month]
        at_once = 1 if repository.store.lock else len(of_month)  # locks end one after the other
        while of_month and await _is_destroyed(repository, of_month[:at_once]):
            del of_month[:at_once]
            yield
        undestroyed += of_month


async def _describe(repository: ArchiveRepository, listing: str, listed: dict[str, ListedChunks | None]) -> None:
    """Add a listing to ``listed``, unless it is damaged."""
    objects = repository.catalog.commit_chain.objects
    with suppress(DamagedArchiveError):
        index = objects.open(listing, await objects.require(listing))
        with parsing(listing):
            pages = len(index["pages"])
        listed[listing] = (await _read_page(repository, f"{listing}.{pages - 1}"))[0] if pages else None


async def _read_page(repository: ArchiveRepository, name: str) -> tuple[ListedChunks, list[str]]:
    """The chunks of a listing's page, and the names of their packs."""
    objects = repository.catalog.commit_chain.objects
    page = objects.open(name, await objects.require(name))
    with parsing(name):
        (chunk,), (commits,) = decode_chunks(page, page["chunks"][-1:]), number_rows([page["commits"]])
        return ListedChunks(chunk.key, commits[-1]), [pack[0] for pack in page["packs"]]


async def _is_destroyed(repository: ArchiveRepository, dropped: Sequence[ReplacedKey]) -> bool:
    """Whether no previous keyring has any of these keys."""
    with suppress(BucketRefusedError):  # the Erasures report that
        return await repository.keyrings.destroy_previous(replacement.key for replacement in dropped) is None
    return False


async def _list_useless(
    repository: ArchiveRepository, amendments: Amendments, numbers: Iterable[int], in_kafka: Collection[str]
) -> list[int]:
    """Return the ``numbers`` of those erased keys that no longer hide anything.

    An erased key hides the records of one record key below an end offset in each partition. It is useless once neither
    the archive nor Kafka contains any of those offsets. Kafka's first offsets are taken from the newest restore point.
    A number is an index into ``amendments.erased``, and ``in_kafka`` contains Kafka's topic ids.
    """
    catalog = repository.catalog
    with_offsets = {number: key for number, key in enumerate(amendments.erased) if key.ends}
    candidates = {number: with_offsets[number] for number in numbers if number in with_offsets}
    if not candidates:
        return []
    commit = await catalog.find_point()
    if commit is None or commit.point is None:
        return []
    starts_in_kafka: Mapping[str, Sequence[int]] = {topic.topic_id: topic.starts for topic in commit.point.topics}
    topic_ids = {place.topic_id for key in candidates.values() for place in key.ends}
    extents = {topic_id: await catalog.extents(topic_id) for topic_id in topic_ids}

    def is_gone(place: PartitionId, end: int) -> bool:
        """Whether neither the archive nor Kafka has an offset below ``end``."""
        extent = extents[place.topic_id].get(place.partition)
        if extent is not None and extent.covered and extent.start < end:
            return False
        starts = starts_in_kafka.get(place.topic_id, ())
        if place.partition < len(starts):
            return starts[place.partition] >= end
        # The restore point doesn't show where this partition starts, so only the topic's deletion is proof.
        return place.topic_id not in in_kafka

    useless = []
    for number, key in candidates.items():
        if all(is_gone(place, end) for place, end in key.ends.items()):
            useless.append(number)
    return useless


async def delete_replaced_copies(repository: ArchiveRepository, copies: ReplacedCopies) -> AsyncGenerator[None]:
    """Delete the listings that readers no longer need with their packs, and then the replaced packs of the writer."""
    if repository.catalog.amendments.count < copies.amendments.count:
        return  # the bucket was put back from a copy
    async for _ in _delete_unneeded_listings(repository, copies):
        yield
    if not repository.store.lock:
        async for _ in _delete_writers_packs(repository, copies):
            yield


async def _delete_unneeded_listings(repository: ArchiveRepository, copies: ReplacedCopies) -> AsyncGenerator[None]:
    """Delete the listings that readers don't need, if they have expired or their encryption key was dropped.

    A rewrite stores a day's records again under a new key, in objects called packs. Its listing says which chunks of
    records those contain. If the key was dropped from the keyrings, the packs are deleted too. A listing in
    ``copies.emptied`` loses only its packs, because it leads readers to a later listing. The generator yields so that
    the caller can pause.
    """
    needed = {replacement.listing for replacement in copies.amendments.replaced} - copies.emptied
    newest_numbers = {(key.topic_id, key.day): key.number for key in sorted(copies.present)}
    async for listings in _list_listings(repository, needed):  # all except the needed ones
        last_pages = await run_concurrently(*(_read_last_page(repository, names) for names in listings))
        expired: list[str] = []
        replaced: list[str] = []
        for names, last in zip(listings, last_pages, strict=True):
            if last is None:
                continue
            if last.last_commit < copies.amendments.expiry.first_commit_of(last.key.topic_id):
                expired += names  # the daily expiry deletes its packs
            # With object locks, a pack can't be deleted before its day has expired.
            elif not repository.store.lock and _was_dropped(last.key, copies.present, newest_numbers):
                replaced += names
        async for _ in _delete_listings(repository, expired, replaced, copies.emptied):
            yield
        yield


def _was_dropped(key: KeyId, present: Container[KeyId], newest_numbers: Mapping[tuple[str, str], int]) -> bool:
    """Whether a key has left the keyrings. If it is newer than all ``present`` ones, a Job has created it since."""
    return key not in present and key.number < newest_numbers.get((key.topic_id, key.day), 0)


async def _delete_writers_packs(repository: ArchiveRepository, copies: ReplacedCopies) -> AsyncGenerator[None]:
    """Delete the packs that the writer wrote under keys that were replaced and dropped, the newest days first."""
    dropped = {}
    for replacement in copies.amendments.replaced:
        if replacement.listing and replacement.key not in copies.present:
            dropped[replacement.key] = replacement
    due = {key for key, replacement in dropped.items() if not replacement.are_packs_deleted} - copies.finished
    days = sorted({key.day for key in due}, reverse=True)
    for day in days[:_MOST_DAYS]:
        keys = {key for key in due if key.day == day}
        with suppress(DamagedArchiveError):  # a commit has just expired, or a verification reports it
            async for _ in _delete_first_copies(repository, copies.amendments, dropped, keys):
                yield
            copies.finished |= keys


async def _list_listings(repository: ArchiveRepository, needed: Collection[str]) -> AsyncGenerator[list[list[str]]]:
    """The names of all objects of each listing that isn't ``needed``, for a few listings at a time."""
    found: dict[str, list[str]] = {}
    after = None
    while names := await repository.store.list("listings", after=after, limit=_LISTED_NAMES, hidden=True):
        for name in names:
            if (listing := name.partition(".")[0]) not in needed:
                if listing not in found and len(found) >= _AT_ONCE:
                    yield list(found.values())
                    found = {}
                found.setdefault(listing, []).append(name)
        after = names[-1]
        yield []
    yield list(found.values())


async def _read_last_page(repository: ArchiveRepository, names: Sequence[str]) -> ListedChunks | None:
    """Return the key and the last commit of a listing, from the last readable page among its objects ``names``.

    None means that this is unknown, so that the listing has to be kept. A listing without a readable page that no
    amendment refers to gets the commit 0, so that it counts as expired.
    """
    pages = {int(digits): name for name in names if (digits := name.partition(".")[2]).isdecimal()}
    for number in sorted(pages, reverse=True):
        try:
            return (await _read_page(repository, pages[number]))[0]
        except ArchiveKeyError:
            return None  # a Job has a newer index key
        except DamagedArchiveError:
            continue
    is_named = any(
        replacement.listing == names[0].partition(".")[0] for replacement in repository.catalog.amendments.replaced
    )
    return None if is_named else ListedChunks(KeyId("", ""), 0)


async def _delete_listings(
    repository: ArchiveRepository, expired: Sequence[str], replaced: Sequence[str], staying: Collection[str]
) -> AsyncGenerator[None]:
    """Delete the ``expired`` and the ``replaced`` objects of listings, except those of the listings in ``staying``.

    The packs of the replaced listings are deleted first, because nothing else refers to them. A page of a listing is
    named ``<listing>.<number>``.
    """
    packs: set[str] = set()

    async def note_packs(page: str) -> None:
        with suppress(DamagedArchiveError):  # its packs go with their day
            packs.update((await _read_page(repository, page))[1])

    pages = [name for name in replaced if "." in name]
    for batch in batched(pages, _AT_ONCE, strict=False):
        await run_concurrently(*map(note_packs, batch))
        yield
    for names in (packs, [name for name in (*expired, *replaced) if name.partition(".")[0] not in staying]):
        async for _ in _delete(repository, names):
            yield


async def _delete_first_copies(
    repository: ArchiveRepository, amendments: Amendments, dropped: Mapping[KeyId, ReplacedKey], keys: Collection[KeyId]
) -> AsyncGenerator[None]:
    """Delete the writer's packs with chunks of these keys, if every byte of them belongs to a ``dropped`` key."""

    def has_chunks(summary: CommitSummary) -> bool:
        for key in keys:
            topic = summary.topics.get(key.topic_id)
            if topic and topic.first_day <= key.day <= topic.last_day:
                return True
        return False

    first = min(amendments.expiry.first_commit_of(key.topic_id) for key in keys)
    blocks = cover_commits(first, max(dropped[key].last_commit for key in keys))
    topic_ids = {key.topic_id for key in dropped}
    packs: list[str] = []
    async with aclosing(repository.catalog.tree.walk(blocks, topic_ids, has_chunks)) as commits:
        async for commit in commits:
            if any(chunk.key in keys for chunk in commit.chunks):
                packs += _list_replaced_packs(commit, dropped)
            if commit.number % _AT_ONCE == 0:
                yield
    async for _ in _delete(repository, packs):
        yield


def _list_replaced_packs(commit: ArchiveCommit, dropped: Mapping[KeyId, ReplacedKey]) -> list[str]:
    """The packs of a commit in which every byte belongs to a replaced chunk of a ``dropped`` key."""
    replaced_bytes = Counter[tuple[str, int]]()
    for chunk in commit.chunks:
        if chunk.key in dropped and commit.number <= dropped[chunk.key].last_commit:
            replaced_bytes[chunk.pack.name, chunk.pack.size] += chunk.size
    return [name for (name, size), replaced in replaced_bytes.items() if replaced == size]


async def _delete(repository: ArchiveRepository, names: Iterable[str]) -> AsyncGenerator[None]:
    """Delete objects in batches. Locked ones stay: the daily expiry deletes and reports the packs of their day."""
    for batch in batched(sorted(names), _BATCH, strict=False):
        await repository.store.delete_all(batch)
        yield
