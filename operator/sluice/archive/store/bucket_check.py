"""Tests that a bucket supports the requests that write, read, lock and delete an archive's objects.

The reading tests send the same kinds of requests as restores and replays.
"""

import secrets
from contextlib import suppress

from sluice.archive.errors import (
    BucketRefusedError,
    DamagedArchiveError,
    ForeignBucketError,
    NameTakenError,
    ObjectLockedError,
    RetentionPolicyError,
    SignedUrlRejectedError,
)
from sluice.archive.store.identity import IDENTITY_NAME, read_identity
from sluice.archive.store.interface import DAY_MS, OLDEST_VERSION, ObjectStore, read_clock_ms
from sluice.plan.times import format_ms

_URL_SECONDS = 600
_DELETED_NAME = "checks/deletion"
_LOCKED_NAME = "checks/lock"
_CONTENT = b"This object tests the bucket.\n"
"""Names and content are fixed, so that a bucket that prevents deletions never collects more than these two objects."""
_ALLOW_URLS = "Check that the bucket's policy, and any proxy in front of the bucket, allow signed URLs"
_SIGNING_NEEDS = {
    "s3": _ALLOW_URLS,
    "az": "Give the operator's identity the role Storage Blob Delegator on the storage account",
    "gs": "Let the operator act as a Google service account that has iam.serviceAccounts.signBlob on itself",
}


async def check_bucket(store: ObjectStore, now_ms: int | None = None) -> str:
    """Raise an ``ArchiveError`` unless an archive can be written here.

    It deletes nothing, and leaves at most one small object a day, whose name it returns.
    """
    # Listing comes first: the objects of an archive that is created meanwhile are then found with their identity.
    others = [name for name in await store.list("", limit=1000) if not name.startswith("checks/")]
    if await read_identity(store) is None and others:
        raise ForeignBucketError(
            f"{store.url} contains objects, such as {others[0]}, but no {IDENTITY_NAME}. Choose an empty prefix. If"
            f" these objects belong to an archive, put its {IDENTITY_NAME} back from a copy of the bucket"
        )
    day = (read_clock_ms() if now_ms is None else now_ms) // DAY_MS
    name = f"checks/{day}-{store.lock.mode.lower() if store.lock else 'unlocked'}"
    with suppress(NameTakenError):  # by an earlier check
        await store.create(name, secrets.token_bytes(16))
    if store.lock and await store.locked_until(name) is None:
        raise BucketRefusedError(
            f"{store.url} stored {name} without an object lock. Use a bucket with Object Lock, or remove spec.lock"
        )
    with suppress(NameTakenError):
        await store.create(name, secrets.token_bytes(16))
        raise BucketRefusedError(
            f"{store.url} ignores If-None-Match and overwrites objects, so two archive writers could damage the"
            " archive. Upgrade the storage service, or use one that supports conditional writes"
        )
    return name


async def check_reading(store: ObjectStore, name: str) -> bytes:
    """Read an object by each kind of request that a restore sends, and return its first version."""
    await store.list("amendments", limit=1)
    is_visible = await store.get(name) is not None
    if not (data := await store.get_oldest(name)):
        raise DamagedArchiveError(f"{name} in {store.url} is missing. Put it back from a copy of the bucket")
    if await store.get_range(name, 1, len(data) - 1, OLDEST_VERSION) != data[1:]:
        raise BucketRefusedError(
            f"{store.url} returns the wrong bytes for a range of {name}. Check that the storage service, and any proxy"
            " in front of it, handles range requests correctly"
        )
    if not await _is_listed(store, name, hidden=True) or (is_visible and not await _is_listed(store, name)):
        raise BucketRefusedError(
            f"{store.url} leaves {name} out of a listing that starts just before it, so Sluice could overlook objects."
            " Upgrade the storage service, or use one that supports listings from an offset"
        )
    return data


async def _is_listed(store: ObjectStore, name: str, *, hidden: bool = False) -> bool:
    """Whether a listing from an offset finds an object."""
    folder = name.rpartition("/")[0]
    return name in await store.list(folder, after=name[:-1], limit=1, hidden=hidden)


async def check_signed_url(store: ObjectStore, name: str, data: bytes) -> None:
    """Sign a URL for the first version of an object that has ``data``, and read by it as a replay's worker does."""
    failed, remedy = "replays from the archive would fail, because", _SIGNING_NEEDS.get(store.url[:2], "")
    try:
        url = await store.sign(name, OLDEST_VERSION, _URL_SECONDS)
    except BucketRefusedError as error:
        raise BucketRefusedError(f"{failed} Sluice can't sign URLs. {remedy}. The error was: {error}") from None
    unusable = f"{failed} a URL that Sluice has just signed doesn't work"
    reader = store.open_signed_reader()
    try:
        is_same = await reader.read(url, 0, len(data)) == data
    except SignedUrlRejectedError as error:
        raise BucketRefusedError(f"{unusable}: {error.rejection}. {_ALLOW_URLS}") from None
    except DamagedArchiveError:
        raise BucketRefusedError(f"{unusable}: it doesn't find {name}. {_ALLOW_URLS}") from None
    except BucketRefusedError as error:
        raise BucketRefusedError(f"{unusable}: {error}") from None
    finally:
        await reader.close()
    if not is_same:
        raise BucketRefusedError(
            f"{failed} a signed URL for {name} in {store.url} returns the wrong content. {_ALLOW_URLS}"
        )


async def check_deleting(store: ObjectStore, unlocked: ObjectStore) -> str | None:
    """Create an object, and delete all its versions. ``unlocked`` is ``store`` without its lock.

    Returns None, or a clause with the reason why the object can't be deleted yet: some buckets protect every new
    object. A later call then finds the same object, and tests the deletion once its protection has ended.
    """
    try:
        await _create_test_object(unlocked, _DELETED_NAME)
    except BucketRefusedError:
        if store.lock is None:
            raise
        await _create_test_object(store, _DELETED_NAME)  # The bucket's policy may require a lock in each upload.
    try:
        await store.delete(_DELETED_NAME)
    except ObjectLockedError as error:
        return f"the bucket's rules lock its test object until {format_ms(error.until_ms)}"
    except RetentionPolicyError:
        return "the bucket's immutability or retention policy protects its test object"
    if await store.get_oldest(_DELETED_NAME) is not None:
        raise BucketRefusedError(
            f"{store.url} still returns {_DELETED_NAME} after its deletion. Check that the storage service supports"
            " deleting versions of objects, and that no proxy caches its responses"
        )
    return None


async def check_locking(store: ObjectStore, lock_end: int) -> None:
    """Extend the lock of an object, and try to delete it. The object remains for the next call.

    ``lock_end`` is the end of a new object's lock, because the bucket's policy may forbid shorter locks.
    """
    await _create_test_object(store, _LOCKED_NAME)
    # Always later than the present lock. Otherwise no request would be sent.
    until = max(lock_end, await store.locked_until(_LOCKED_NAME) or 0) + 1000
    await store.extend_lock(_LOCKED_NAME, until)
    if (await store.locked_until(_LOCKED_NAME) or 0) < until:
        raise BucketRefusedError(
            f"{store.url} accepted a longer lock for {_LOCKED_NAME}, but didn't store it. Use a storage service that"
            " supports Object Lock, or remove spec.lock"
        )
    with suppress(ObjectLockedError):
        await store.delete(_LOCKED_NAME)
        raise BucketRefusedError(
            f"{store.url} deleted {_LOCKED_NAME} although it was locked. Use a storage service that enforces Object"
            " Lock, or remove spec.lock"
        )


async def _create_test_object(store: ObjectStore, name: str) -> None:
    with suppress(NameTakenError):  # Any content will do.
        await store.create(name, _CONTENT)
