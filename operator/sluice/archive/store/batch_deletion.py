"""Lists folders of any size a page at a time, and deletes objects in batches."""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Final

from sluice.archive.store.interface import ObjectStore

_PAGE: Final = 1000
_BATCH: Final = 100


async def list_folder(store: ObjectStore, folder: str) -> AsyncGenerator[str]:
    """All names in a folder, also hidden ones, ascending. A page is read only when its first name is needed."""
    after = None
    # In a bucket with versioning, an object behind a delete marker keeps its data, so it has to be deleted too.
    while names := await store.list(folder, after=after, limit=_PAGE, hidden=True):
        for name in names:
            yield name
        after = names[-1]


async def delete_in_batches(store: ObjectStore, names: AsyncGenerator[str | None]) -> AsyncGenerator[int | None]:
    """Delete objects of the same age. After each batch, yield the latest end of a lock that kept an object, or None.

    A None in ``names`` is passed on, so that the caller can pause during a long search. The deletion stops at a batch
    in which every object is locked. The rest is then most likely locked too, and trying millions of objects each day
    would cost far more than their storage.
    """
    batch: list[str] = []
    async with aclosing(names):
        async for name in names:
            if name is None:
                yield None
                continue
            batch.append(name)
            if len(batch) == _BATCH:
                locked, batch = await store.delete_all(batch), []
                yield max(locked.values(), default=None)
                if len(locked) == _BATCH:
                    return
    if batch:
        yield max((await store.delete_all(batch)).values(), default=None)
