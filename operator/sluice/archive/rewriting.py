"""Writes a topic's days again under new keys, without erased records, so that the old keys can be destroyed.

Only days before ``open_day`` are written: the writer may still use the keys of the others. Both tasks can be killed
anywhere and run again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from sluice.archive.erased_keys import remove_erased
from sluice.archive.errors import DamagedArchiveError, NameTakenError
from sluice.archive.packs import PackBuilder, describe_chunk
from sluice.archive.repository import ArchiveRepository
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.plan.archive.amendments import ErasedKey, ReplacedKey
from sluice.plan.archive.commits import Chunk, KeyId, PartitionId

_ATTEMPTS: Final = 5


async def remove_erased_records(
    repository: ArchiveRepository, arguments: Mapping[str, Any], progress: Callable[[int], None]
) -> dict[str, Any]:
    """Task: write the days again that have records of these ``erasures``, by their places among all erased keys.

    ``again`` in the result: such records are also in a day that is still open.
    """
    erased = [repository.catalog.amendments.erased[number] for number in arguments["erasures"]]
    topic_ids, again = sorted({place.topic_id for key in erased for place in key.ends}), False
    for done, topic_id in enumerate(topic_ids):
        spans = await _find_erased_days(repository, topic_id, erased)
        again = again or any(last >= arguments["open_day"] for _, last, _ in spans)
        if repository.catalog.amendments.expiry.first_commit_of(topic_id) > 1:  # expired chunks can't be searched
            oldest = next((t.first_day for t in await repository.catalog.topics() if t.topic_id == topic_id), "")
            own = [key.erasure for key in erased if any(place.topic_id == topic_id for place in key.ends)]
            spans.update(("", oldest or arguments["open_day"], uid) for uid in own)
        for day in await _list_days(repository, topic_id):
            if erasures := {uid for first, last, uid in spans if first <= day <= last and day < arguments["open_day"]}:
                await _rewrite_day(repository, topic_id, day, erasures)
        progress(100 * (done + 1) // len(topic_ids))
    return {"again": again}


async def replace_leaked_keys(
    repository: ArchiveRepository, arguments: Mapping[str, Any], progress: Callable[[int], None]
) -> dict[str, Any]:
    """Task: write the days from ``first_day`` to ``last_day`` of these ``topic_ids`` again."""
    days = [
        (topic_id, day)
        for topic_id in arguments["topic_ids"]
        for day in await _list_days(repository, topic_id)
        if arguments["first_day"] <= day <= arguments["last_day"] and day < arguments["open_day"]
    ]
    for done, (topic_id, day) in enumerate(days):
        await _rewrite_day(repository, topic_id, day, ())
        progress(100 * (done + 1) // len(days))
    return {"days": len(days)}


async def _list_days(repository: ArchiveRepository, topic_id: str) -> list[str]:
    return sorted({key.day for key in await repository.keyrings.list_keys([topic_id])})


async def _find_erased_days(
    repository: ArchiveRepository, topic_id: str, erased: Sequence[ErasedKey]
) -> set[tuple[str, str, str]]:
    """First day, last day and Erasure of each span of days whose keys may open an erased record.

    A span begins with the partition's chunk before: a writer that died may have left the record in a pack of that day.
    """
    spans: set[tuple[str, str, str]] = set()
    before: dict[PartitionId, str] = {}
    async for _, chunk in repository.catalog.stored_chunks(topic_id):
        if keys := [key for key in erased if chunk.first < key.ends.get(chunk.place, 0)]:
            first = min(before.get(chunk.place, ""), chunk.key.day)
            _, found = _remove_records(chunk, await repository.read_stored(chunk), keys)
            spans.update((first, chunk.key.day, uid) for uid in found)
        before[chunk.place] = chunk.key.day
    return spans


def _remove_records(chunk: Chunk, data: memoryview, erased: Sequence[ErasedKey]) -> tuple[memoryview, set[str]]:
    """A chunk's batches without erased records, and the Erasures that had any."""
    found: set[str] = set()
    try:
        return remove_erased(data, chunk.place, erased, found), found
    except CorruptBatchError as error:
        raise DamagedArchiveError(
            f"{describe_chunk(chunk)} can't be read ({error}), so it is unknown whether they have an erased key. They"
            " go when they expire"
        ) from error


async def _rewrite_day(repository: ArchiveRepository, topic_id: str, day: str, erasures: Collection[str]) -> None:
    """Replace all keys of a day with a new one. Those without chunks too: they may open packs that no commit names."""
    keyrings, replaced = repository.keyrings, {each.key for each in repository.catalog.amendments.replaced}
    present = await keyrings.list_keys([topic_id], day, day)
    new = (await keyrings.replace(present[-1:]))[present[-1]]
    for old in present:
        if old not in replaced:
            await _rewrite_key(repository, old, new, set(erasures))


async def _rewrite_key(repository: ArchiveRepository, old: KeyId, new: KeyId, erasures: set[str]) -> None:
    catalog, archive_id = repository.catalog, repository.identity.archive_id
    await catalog.refresh()
    last, secret = catalog.head.number if catalog.head else 0, (await repository.keyrings.get([new]))[new]
    listing, pack, commits = catalog.begin_listing(), PackBuilder(archive_id, old.day), list[int]()

    async def upload() -> None:
        for commit, chunk in zip(commits, await pack.upload(repository.store), strict=True):
            await listing.add(commit, chunk)

    async for commit, chunk in catalog.stored_chunks(old.topic_id, old, as_of=last):
        data, found = _remove_records(chunk, await repository.read_stored(chunk), catalog.amendments.erased)
        erasures |= found
        records = sum(batch.records for batch in split_batches(data, "a batch")) if found else chunk.records
        offsets = {"first": chunk.first, "end": chunk.end, "records": records, "epoch": chunk.epoch}
        pack.add(
            [data], new, secret, place=chunk.place, min_ms=chunk.min_ms, max_ms=chunk.max_ms, base=chunk.base, **offsets
        )
        commits.append(commit)
        if pack.full:
            await upload()
            pack, commits = PackBuilder(archive_id, old.day), []
    if commits:
        await upload()
    amendment = ReplacedKey(old, await listing.finish(), last, tuple(sorted(erasures)))
    for left in reversed(range(_ATTEMPTS)):
        try:
            await catalog.amend(amendment)
            return
        except NameTakenError:  # the operator has added one at the same moment
            if not left:
                raise
