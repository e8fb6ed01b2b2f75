"""The interface of an archive's bucket, and its address. Names are relative to the prefix; times are Unix milliseconds.

Every call may raise ``BucketUnreachableError`` or ``BucketRefusedError``.
"""

import builtins
import ssl
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, Protocol

from sluice.archive.errors import BucketRefusedError
from sluice.plan.archive.bucket_urls import BucketLocation, parse_bucket_url
from sluice.tls_trust import create_client_context

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
OLDEST_VERSION = "oldest"
"""A version that no bucket has, for which `ObjectStore.get_range` and `ObjectStore.sign` take the oldest."""
RangeCheck = Callable[[bytes], Awaitable[bool]]
"""Returns whether the bytes of a range are those that the archive has stored."""


def read_clock_ms() -> int:
    """The present time."""
    return int(time.time() * 1000)


def build_tls_context(ca: str | None) -> ssl.SSLContext:
    """A context that trusts the system's CAs, and those in ``ca``."""
    context = create_client_context()
    try:
        if ca:
            context.load_verify_locations(cadata=ca)
    except ssl.SSLError, TypeError:
        raise ValueError(
            "the CA isn't a certificate in PEM format. Provide a certificate that starts with BEGIN CERTIFICATE"
        ) from None
    return context


def read_secret_folder(folder: Path) -> dict[str, bytes]:
    """The keys of a mounted Secret."""
    return {file.name: file.read_bytes() for file in folder.iterdir() if file.is_file()}


@dataclass(frozen=True, kw_only=True)
class BucketAddress:
    """The place of an archive, and the way in.

    Attributes:
        credentials: a Secret's keys, by the names that the cloud's tools use, such as ``AWS_ACCESS_KEY_ID``.
        ca: certificates in PEM that sign the endpoint's.
        ambient_identity: use the identity of the pod or machine. Without it, missing credentials are refused.
        server_side_encryption: the encryption that uploads to S3 request. With ``kms_key_id``, it defaults to KMS.
    """

    url: str
    endpoint: str | None = None
    region: str | None = None
    credentials: Mapping[str, str] = field(default_factory=dict, repr=False)
    ca: str | None = field(default=None, repr=False)
    ambient_identity: bool = False
    server_side_encryption: str | None = None
    kms_key_id: str | None = None

    @classmethod
    def from_secret(
        cls,
        url: str,
        data: Mapping[str, bytes] | Mapping[str, str],
        *,
        endpoint: str | None = None,
        region: str | None = None,
        ca: str | None = None,
    ) -> BucketAddress:
        """An address with a Secret's decoded keys. Its ``ca.crt`` counts unless ``ca`` is given."""
        keys = {
            key: (value if isinstance(value, str) else value.decode(errors="replace")).strip()
            for key, value in data.items()
        }
        return cls(url=url, endpoint=endpoint, region=region, credentials=keys, ca=ca or keys.get("ca.crt"))

    @classmethod
    def from_folder(
        cls, url: str, folder: Path, *, endpoint: str | None = None, region: str | None = None, ca: str | None = None
    ) -> BucketAddress:
        """An address with the keys of a mounted Secret."""
        try:
            return cls.from_secret(url, read_secret_folder(folder), endpoint=endpoint, region=region, ca=ca)
        except OSError as error:
            raise BucketRefusedError(
                f"the bucket's credentials in {folder} can't be read: {error.strerror}. Specify a directory that"
                " contains one file for each key"
            ) from error

    @property
    def location(self) -> BucketLocation:
        """The store, bucket and prefix that the URL names."""
        try:
            return parse_bucket_url(self.url)
        except ValueError as error:
            raise BucketRefusedError(str(error)) from None


@dataclass(frozen=True)
class BucketLock:
    """New objects can't be deleted for ``keep_ms``."""

    mode: Literal["Compliance", "Governance"]
    keep_ms: int

    def compute_end(self, now_ms: int) -> int:
        """The end of a new object's lock: a full hour, so that it seldom changes."""
        return -(-(now_ms + self.keep_ms) // HOUR_MS) * HOUR_MS


class ObjectStore(Protocol):
    """The objects under an archive's prefix. ``url`` is for messages, ``ca`` for grants. It needs no closing."""

    url: str
    ca: str | None
    lock: BucketLock | None

    async def get(self, name: str, version: str | None = None) -> bytes | None:
        """An object, by default its newest version. None if it is missing, or hidden by a delete marker."""

    async def get_range(
        self, name: str, at: int, size: int, version: str | None = None, *, is_intact: RangeCheck | None = None
    ) -> bytes:
        """Exactly ``size`` bytes, or ``DamagedArchiveError`` if the object is missing or shorter.

        If the bucket lacks ``version``, as a copy of it does, the oldest counts. So it is with `sign`. Finding the
        oldest version takes several requests. So once the bucket has turned out to be a copy, the newest version is
        read first, and is returned if ``is_intact`` accepts it. Only a copy calls that function.
        """

    async def get_oldest(self, name: str) -> bytes | None:
        """The first version of an object, even if it was overwritten or hidden. On S3, this loads botocore."""

    async def create(self, name: str, data: bytes | bytearray | memoryview, *, locked_until: int = 0) -> str | None:
        """Create an object, and return its version, if the bucket has versions.

        An object that is there with the same bytes counts as created; with others, ``NameTakenError`` is raised.
        A hidden object's name is free. ``locked_until`` lengthens the store's lock, if it has one.
        """

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> list[str]:
        """The complete names of the objects in the folder ``prefix`` and below, in ascending order.

        With ``hidden``, the result includes objects that a delete marker hides. On S3, that loads botocore.
        The listing stops at the page that reaches ``limit``. Set a limit for any folder that grows with the archive.
        """

    async def delete(self, name: str) -> None:
        """Delete all versions of an object, if there are any, or raise ``ObjectLockedError``."""

    async def delete_all(self, names: Collection[str]) -> dict[str, int]:
        """Delete up to a few hundred objects. Returns those that stay, with the ends of their locks."""

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        """A URL with which anybody can read an object for a time."""

    def open_signed_reader(self) -> SignedReader:
        """A reader of its signed URLs, as a replay's workers have it."""

    async def locked_until(self, name: str, mode: Literal["Compliance"] | None = None) -> int | None:
        """The end of the lock of an object's first version, which may be past. None without a lock or an object.

        With ``mode``, a lock in the other mode doesn't count.
        """

    async def extend_lock(self, name: str, until: int) -> None:
        """Lock an object's first version at least until then. A store without a lock does nothing."""

    async def extend_locks(self, versions: Mapping[str, str | None], until: int) -> builtins.list[str]:
        """Lock up to a few hundred objects, each in the version that `get_range` reads. Returns the missing ones.

        For None, the first version is locked.
        """


class SignedReader(Protocol):
    """Reads by signed URLs, without credentials."""

    async def read(self, url: str, at: int, size: int) -> bytes:
        """Exactly ``size`` bytes. An expired URL raises ``BucketRefusedError``, a loss ``DamagedArchiveError``."""

    async def close(self) -> None:
        """Close the connections."""


def open_store(
    address: BucketAddress, lock: BucketLock | None = None, *, clock: Callable[[], int] = read_clock_ms
) -> ObjectStore:
    """The store at an address. It sends no request yet, but refuses a wrong URL, missing credentials or a lock."""
    from sluice.archive.store.cloud_store import open_cloud_store

    return open_cloud_store(address, lock, clock)


def open_signed_reader(ca: str | None = None) -> SignedReader:
    """A reader of signed URLs that also trusts the certificates in ``ca``."""
    from sluice.archive.store.signed_reader import HttpSignedReader

    return HttpSignedReader(ca)
