"""The object ``archive.json``, which marks a prefix as an archive and specifies its format. It isn't secret."""

import json
import re
import secrets
from contextlib import suppress
from dataclasses import dataclass

from sluice.archive.errors import ForeignBucketError, NameTakenError, NewerFormatError
from sluice.archive.store.interface import ObjectStore

IDENTITY_NAME = "archive.json"
FORMAT_VERSION = 1


@dataclass(frozen=True)
class ArchiveIdentity:
    """An archive's random id."""

    archive_id: str


async def read_identity(store: ObjectStore) -> ArchiveIdentity | None:
    """The identity of the archive in a store, or None if it has no archive."""
    data = await store.get_oldest(IDENTITY_NAME)
    if data is None:
        return None
    stored = None
    with suppress(ValueError):
        stored = json.loads(data)
    match stored:
        case {"kind": "SluiceArchive", "format": int(version)} if version > FORMAT_VERSION:
            raise NewerFormatError(
                f"the archive in {store.url} uses format {version}, but this release of Sluice only reads format"
                f" {FORMAT_VERSION}. Upgrade Sluice"
            )
        case {"kind": "SluiceArchive", "format": 1, "id": str(found)} if re.fullmatch("[0-9a-f]{32}", found):
            return ArchiveIdentity(found)
    raise ForeignBucketError(
        f"{IDENTITY_NAME} in {store.url} is damaged, or wasn't written by Sluice. Put it back from a copy of the"
        " bucket, or choose an empty prefix"
    )


async def is_unfinished(store: ObjectStore) -> bool:
    """Whether an archive that has its identity is still without its first key."""
    return not any([await store.list(folder, limit=1) for folder in ("keys", "amendments", "commits")])


async def create_identity(store: ObjectStore) -> ArchiveIdentity:
    """Give a store an identity unless it has one, and return the one that counts. Check the bucket before."""
    while (identity := await read_identity(store)) is None:
        stored = {"kind": "SluiceArchive", "format": FORMAT_VERSION, "id": secrets.token_hex(16)}
        with suppress(NameTakenError):
            await store.create(IDENTITY_NAME, json.dumps(stored).encode())
    return identity
