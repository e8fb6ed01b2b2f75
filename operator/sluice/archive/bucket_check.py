"""The test of a bucket before an archive's first write. It deletes nothing, and leaves one small object a day."""

from __future__ import annotations

import secrets
from contextlib import suppress

from sluice.archive.errors import BucketRefusedError, ForeignBucketError, NameTakenError
from sluice.archive.identity import IDENTITY_NAME, read_identity
from sluice.archive.store import DAY_MS, ObjectStore, read_clock_ms


async def check_bucket(store: ObjectStore, now_ms: int | None = None) -> None:
    """Raise an ``ArchiveError`` unless an archive can be written here."""
    # Listing comes first: the objects of an archive that is created meanwhile are then found with their identity.
    others = [name for name in await store.list("", limit=1000) if not name.startswith("checks/")]
    if await read_identity(store) is None and others:
        raise ForeignBucketError(
            f"{store.url} has objects, such as {others[0]}, but no {IDENTITY_NAME}. Choose an empty prefix. "
            f"If these objects are an archive, put its {IDENTITY_NAME} back from a copy of the bucket"
        )
    day = (read_clock_ms() if now_ms is None else now_ms) // DAY_MS
    name = f"checks/{day}-{store.lock.mode.lower() if store.lock else 'unlocked'}"
    with suppress(NameTakenError):  # by an earlier check
        await store.create(name, secrets.token_bytes(16))
    if store.lock and await store.locked_until(name) is None:
        raise BucketRefusedError(
            f"{store.url} stored {name} without its lock. Use a bucket with Object Lock, or remove lock"
        )
    with suppress(NameTakenError):
        await store.create(name, secrets.token_bytes(16))
        raise BucketRefusedError(
            f"{store.url} ignores If-None-Match and overwrites objects, so two writers could damage the archive. "
            "Upgrade the store, or use one with conditional writes"
        )
