"""Deletes the packs of expired days, except packs that contain records of topics that are kept for longer.

To find these, it has to read the day's commits. So it notes why each day's packs have stayed, and looks at a day again
only when that has changed. A hold then costs one day's commits each day, however old it is.
"""

import hashlib
import re
from collections.abc import AsyncGenerator, Collection, Iterable, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from datetime import date
from typing import NamedTuple

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.summaries import ArchivedTopic, CommitSummary, cover_commits
from sluice.archive.store.batch_deletion import delete_in_batches, list_folder
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.expiry import add_days, list_days


class CleanedDay(NamedTuple):
    """A day whose unneeded packs were deleted. ``cause`` is a hash of what keeps the others."""

    cause: str
    locked_until: int = 0


@dataclass
class PackDeletion:
    """The state of the deletion after one expiry.

    Attributes:
        expiry: differs from that of any other day's deletion.
        days: the days that this deletion or an earlier one has cleaned. Store them to continue after a restart.
        damage: the first error that has kept a day from being cleaned.
    """

    expiry: str
    days: dict[str, CleanedDay]
    damage: str = ""


async def delete_expired_packs(
    catalog: Catalog, store: ObjectStore, end_day: str, spared_days: Collection[str], state: PackDeletion
) -> AsyncGenerator[int | None]:
    """Delete the unneeded packs of days before ``end_day``, even if no commit names them. Yields ends of locks.

    ``spared_days`` are left alone. ``state`` is updated in place, and a day that it lists is skipped unless the reason
    for keeping its remaining packs has changed.
    """
    first_day = await _find_first_day(store) or end_day
    state.days = {day: cleaned for day, cleaned in state.days.items() if first_day <= day < end_day}
    kept = [topic for topic in await catalog.topics() if topic.topic_id in catalog.amendments.expiry.kept]
    for day in list_days(first_day, add_days(end_day, -1)):
        topic_ids = _list_topics_in_packs(kept, day)
        known = state.days.get(day)
        if known is not None and known.cause in _hash_causes(state.expiry, topic_ids):
            yield known.locked_until or None
        elif day not in spared_days:
            async with aclosing(_clean_day(catalog, store, day, topic_ids, state)) as ends:
                async for end in ends:
                    yield end


async def _clean_day(
    catalog: Catalog, store: ObjectStore, day: str, topic_ids: Sequence[str], state: PackDeletion
) -> AsyncGenerator[int | None]:
    """Delete a day's packs except those of these topics, and note the result in ``state``. Yields ends of locks."""
    for_today, lasting = _hash_causes(state.expiry, topic_ids)
    locked_until = 0
    try:
        async with aclosing(delete_in_batches(store, _list_unneeded(catalog, store, day, topic_ids))) as ends:
            async for end in ends:
                locked_until = max(locked_until, end or 0)
                yield end
    except DamagedArchiveError as error:
        state.damage = state.damage or str(error)
    else:
        # If locks have kept packs, the day is only noted for this deletion, so that the next one tries again.
        state.days[day] = CleanedDay(for_today if locked_until else lasting, locked_until)
    yield None


def _list_topics_in_packs(topics: Iterable[ArchivedTopic], day: str) -> list[str]:
    """The sorted ids of the topics whose chunks may be in a day's packs."""
    # Around midnight, a pack has chunks under the keys of the day before or after its own.
    before = add_days(day, -1)
    after = add_days(day, 1)
    return sorted(topic.topic_id for topic in topics if topic.first_day <= after and before <= topic.last_day)


def _hash_causes(expiry: str, topic_ids: Sequence[str]) -> tuple[str, str]:
    """A cause that only this deletion recognizes, and one that lasts for as long as the same topics are kept."""
    for_today = _hash_cause(expiry, *topic_ids)
    lasting = _hash_cause(*topic_ids) if topic_ids else for_today
    return for_today, lasting


def _hash_cause(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:16]


async def _find_first_day(store: ObjectStore) -> str | None:
    after = "packs/197"
    while names := await store.list("packs", after=after, limit=1, hidden=True):
        after = names[0]
        if match := re.fullmatch(r"packs/(\d{4}-\d\d-\d\d)/\w+", after):
            with suppress(ValueError):
                return date.fromisoformat(match[1]).isoformat()
    return None


async def _list_unneeded(
    catalog: Catalog, store: ObjectStore, day: str, topic_ids: Collection[str]
) -> AsyncGenerator[str | None]:
    """Yield the names of a day's packs that contain no unexpired chunks of these topics.

    None is yielded after each commit that was read and for each pack that is kept, so that the caller can pause.
    """
    folder = f"packs/{day}"
    # Around midnight, a pack contains chunks under the keys of the previous or the next day.
    before = add_days(day, -1)
    after = add_days(day, 1)
    needed = set[str]()

    def has_chunks(summary: CommitSummary) -> bool:
        return any(topic.first_day <= after and before <= topic.last_day for topic in summary.topics.values())

    if topic_ids and catalog.head is not None:
        first = min(map(catalog.amendments.expiry.first_commit_of, topic_ids))
        async for commit in catalog.tree.walk(cover_commits(first, catalog.head.number), set(topic_ids), has_chunks):
            names = (chunk.pack.name for chunk in await catalog.replace_chunks(commit))
            needed.update(name for name in names if name.startswith(folder))
            yield None
    async for name in list_folder(store, folder):
        is_unneeded_pack = name not in needed and re.fullmatch(rf"{folder}/\w+", name)
        yield name if is_unneeded_pack else None
