"""The errors of reading and writing an archive. Each message states the cause and the solution."""


class ArchiveError(Exception):
    """The archive can't be read or written."""

    blocking_object: str | None = None
    """An object that doesn't decrypt, and without which the archive may be readable."""
    entries: tuple[str, ...] = ()
    """The entries of ``allowMissing`` with which the rest of the archive can be read."""

    def offer(self, solution: str, *entries: str) -> None:
        """Add a solution to the message, with the entries that it asks for."""
        self.args = (f"{self}. {solution}",)
        self.entries += entries


class BucketUnreachableError(ArchiveError):
    """The bucket didn't answer, or failed. A write may have taken effect."""


class BucketBusyError(BucketUnreachableError):
    """The storage service asks for fewer requests, or is unavailable for a moment."""


class BucketRefusedError(ArchiveError):
    """The bucket is missing or full, refuses the credentials, or lacks something that an archive needs."""


class SignedUrlRejectedError(BucketRefusedError):
    """The bucket rejects a signed URL. ``rejection`` is the message without the advice, which is for a worker's URL."""

    def __init__(self, rejection: str) -> None:
        super().__init__(
            f"{rejection}. Check that the operator is running, and that its credentials have permission to read the"
            " bucket"
        )
        self.rejection = rejection


class ForeignBucketError(ArchiveError):
    """The bucket has something else than the expected archive."""


class ArchiveKeyError(ArchiveError):
    """A key is wrong, missing or destroyed, or its key manager refuses."""


class KeyManagerUnreachableError(ArchiveError):
    """The key manager didn't answer, or is sealed."""


class DamagedArchiveError(ArchiveError):
    """An object is missing or changed, or a chain is broken. ``name`` is the object's below the prefix, if known."""

    def __init__(self, message: str, name: str = "") -> None:
        super().__init__(message)
        self.name = name


class NewerFormatError(ArchiveError):
    """A later release of Sluice wrote the archive."""


class NameTakenError(ArchiveError):
    """Another writer has created an object of this name, with other contents."""


class RetentionPolicyError(BucketRefusedError):
    """A bucket's policy in Azure or GCS protects an object for a time. The response doesn't say for how long."""


class ObjectLockedError(BucketRefusedError):
    """An object can't be deleted before ``until_ms``."""

    def __init__(self, name: str, until_ms: int) -> None:
        super().__init__(f"the object {name} is locked, so it can't be deleted yet. Wait until its lock ends")
        self.until_ms = until_ms
