"""Deletes an archive's expired objects and encryption keys.

Deleting is a generator that yields after each few requests, so that the operator can do it a piece at a time. What is
deleted is gone, so after a restart it continues by itself; `expired_packs` notes the days whose packs stay.
"""

import re
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from sluice.archive.store.batch_deletion import delete_in_batches, list_folder
from sluice.archive.store.interface import ObjectStore
from sluice.archive.upkeep.expired_packs import PackDeletion, delete_expired_packs
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.expiry import add_days, find_first_needed_day
from sluice.plan.archive.writer_full_copy_decisions import format_key_day

if TYPE_CHECKING:
    from sluice.archive.catalog.offsets_and_chunks import Catalog
    from sluice.archive.repository import ArchiveRepository

_NUMBERED: Final = ("commits", *(f"summaries/{level}" for level in range(1, 7)))


async def delete_expired(repository: ArchiveRepository, packs: PackDeletion) -> AsyncGenerator[int | None]:
    """Drop expired keys, and delete expired objects. Yields the ends of locks that keep some, or None.

    No day may be written again meanwhile: its new packs aren't named anywhere yet.
    """
    expiry = (await repository.catalog.refresh_amendments()).expiry
    if expiry.first_commit > 1 or expiry.ahead:
        first_needed_day = await _drop_expired_keys(repository, expiry)
        for deletion in await _prepare_deletions(repository, first_needed_day, packs):
            async with aclosing(deletion):
                async for lock_end in deletion:
                    yield lock_end
    until = await repository.keyrings.delete_previous()
    # Previous keyrings open expired records only in packs that stay for another topic.
    yield until if expiry.delayed or expiry.ahead else None


async def _drop_expired_keys(repository: ArchiveRepository, expiry: ArchiveExpiry) -> str:
    """Drop the encryption keys of expired days. Return the first day that topics with the common expiry still need.

    The topics in ``expiry.kept`` have their own first commit, so each gets its own first day. Those in ``expiry.ahead``
    expire earlier than the others.
    """
    catalog = repository.catalog
    first_days = {topic.topic_id: topic.first_day for topic in await catalog.topics()}
    commit_day = await _read_day(catalog, expiry.first_commit)
    needed = find_first_needed_day(commit_day, first_days, expiry.kept)
    limits = {topic_id: min(needed, first_days.get(topic_id) or needed) for topic_id in expiry.kept}
    for topic_id in expiry.ahead:
        own_day = await _read_day(catalog, expiry.kept[topic_id])
        limits[topic_id] = min(own_day, first_days.get(topic_id) or own_day)
    await repository.keyrings.drop_expired(needed, limits)
    return needed


async def _prepare_deletions(
    repository: ArchiveRepository, first_needed_day: str, packs: PackDeletion
) -> list[AsyncGenerator[int | None]]:
    """The generators that delete the expired packs, and then the expired objects of each numbered folder."""
    catalog = repository.catalog
    store = repository.store
    # A hold keeps a replaced key that opens erased records, but no listing names its packs.
    held = await repository.keyrings.find_present(replacement.key for replacement in catalog.amendments.replaced)
    spared_days = {add_days(key.day, days) for key in held for days in (-1, 0, 1)}
    deletions = [delete_expired_packs(catalog, store, add_days(first_needed_day, -1), spared_days, packs)]
    deletions += [delete_in_batches(store, _list_numbered(store, folder, catalog.first_commit)) for folder in _NUMBERED]
    return deletions


async def _read_day(catalog: Catalog, number: int) -> str:
    commit = await catalog.read_commit(number)  # a wrong clock may have dated it in the future
    return format_key_day(min(commit.time_ms, (catalog.head or commit).time_ms))


async def _list_numbered(store: ObjectStore, folder: str, end: int) -> AsyncGenerator[str | None]:
    """The commits or summaries before the number ``end``."""
    async for name in list_folder(store, folder):
        if re.fullmatch(rf"{folder}/\d{{20}}", name):
            if int(name[-20:]) >= end:
                break
            yield name
