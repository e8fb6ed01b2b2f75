"""Soft delete, with which GCS and Azure keep deleted objects. Sluice has no permission to read or to bypass it."""

from datetime import timedelta
from typing import Final

from sluice.api.objects import Archive

_DEFAULT_PERIOD: Final = timedelta(days=7)
"""The default of every bucket in GCS, and of storage accounts that are created in the Azure portal."""
SOFT_DELETE_ASSUMPTION: Final = (
    "this date assumes that the bucket keeps deleted objects for at most 7 days, which is the default period of soft"
    " delete, and that it doesn't keep earlier versions of objects"
)


def may_keep_deleted_objects(archive: Archive) -> bool:
    """Whether a deleted object may remain in the Archive's bucket. In S3, Sluice deletes all of its versions."""
    return not archive.spec.storage.url.startswith("s3://")


def find_key_recovery_period(archive: Archive) -> timedelta:
    """The time for which a deleted keyring can be recovered, and be decrypted with the root key."""
    is_recoverable = may_keep_deleted_objects(archive) and not archive.spec.encryption.vault
    return _DEFAULT_PERIOD if is_recoverable else timedelta()


def describe_soft_delete(archive: Archive) -> str:
    """A sentence to append to a message about deleted objects, or nothing."""
    if not may_keep_deleted_objects(archive):
        return ""
    return ". If the bucket uses soft delete or versioning, it keeps deleted objects for longer, by default for 7 days"
