"""Real stores: S3, Azure and GCS through obstore, and S3's versions and locks through botocore.

The libraries' errors quote requests and answers, with signatures and ids of keys. So none is passed on or chained.
"""

import asyncio
import builtins
import os
import re
import tempfile
import weakref
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from functools import cache, cached_property
from typing import Any

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, PreconditionError
from obstore.store import AzureStore, GCSStore, S3Store

from sluice.archive.errors import (
    ArchiveError,
    BucketRefusedError,
    BucketUnreachableError,
    DamagedArchiveError,
    NameTakenError,
    ObjectLockedError,
)
from sluice.archive.store.busy_retries import retry_while_busy
from sluice.archive.store.cloud_errors import explain_library_error, parse_failure
from sluice.archive.store.cloud_settings import build_settings, build_upload_headers, find_server, hide_environment
from sluice.archive.store.interface import (
    OLDEST_VERSION,
    BucketAddress,
    BucketLock,
    RangeCheck,
    SignedReader,
    build_tls_context,
    open_signed_reader,
)
from sluice.archive.store.s3_versions import ObjectVersion, find_versions, list_keys
from sluice.archive.store.upload_deadlines import RESPONSE_SECONDS, get_upload_deadlines
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.times import format_time, truncate_to_ms
from sluice.proxies import proxy_for

RETRIES = 3
_REQUESTS_AT_ONCE = 8
_MOST_PRESENT = 10_000
_PRESENT_FOR_MS = 300_000
"""Time for which a version is taken to exist. A bucket that is put back from a copy has other versions."""
_NO_VERSIONS = ("NotImplemented",)


def open_cloud_store(address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> CloudStore:
    """The store for an address."""
    cloud = address.location.cloud
    if lock and cloud != "S3":
        raise BucketRefusedError(f"Sluice can lock objects only in S3, but the bucket is in {cloud}. Remove spec.lock")
    try:
        if address.ca:
            build_tls_context(address.ca)
        return (VersionedS3Store if cloud == "S3" else CloudStore)(address, lock, clock)
    except ValueError as error:
        raise BucketRefusedError(str(error)) from None


class _ConflictError(Exception):
    """The store has rejected the condition of a write. ``failure`` applies if the object doesn't exist after all."""

    def __init__(self, failure: ArchiveError) -> None:
        self.failure = failure


class CloudStore:
    """An ``ObjectStore`` that uses neither versions nor locks."""

    def __init__(self, address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> None:
        self.url, self.ca, self.lock = address.url.strip().rstrip("/"), address.ca, lock
        self.settings = build_settings(address)
        self._address, self._location, self._clock = address, address.location, clock
        self._root = f"{self._location.prefix}/".lstrip("/")
        self._server = find_server(self.settings)
        self._proxy = proxy_for(self._server, os.environ)
        self._deadlines = get_upload_deadlines(self._server)
        self.client = self._build_client({}, for_uploads=False)

    @cached_property
    def _upload_client(self) -> Any:
        return self._build_client(build_upload_headers(self.settings))

    def _build_client(self, headers: dict[str, str], *, for_uploads: bool = True) -> Any:
        """Return an obstore client that sends these ``headers`` with every request."""
        options: dict[str, Any] = {"allow_http": self._server.startswith("http:"), "default_headers": headers}
        options["timeout"] = "1day"  # The total timeout can't be disabled, and a large object may take long.
        if not for_uploads:  # This timer also runs while a request is sent, so uploads have `UploadDeadlines` instead.
            options["read_timeout"] = timedelta(seconds=RESPONSE_SECONDS)
        options["pool_idle_timeout"] = "15s"  # One connection stays from commit to commit, and those of a burst go.
        if self._address.ca:
            options["root_certificate"] = self._address.ca
        if self._proxy and not self._address.ambient_identity:
            options["proxy_url"] = self._proxy
        kind: Any = {"S3": S3Store, "Azure": AzureStore, "GCS": GCSStore}[self._location.cloud]
        retries = {"max_retries": RETRIES, "retry_timeout": timedelta(seconds=20)}
        try:
            with hide_environment(self._address.ambient_identity):
                return kind(self._location.bucket, config=self.settings, client_options=options, retry_config=retries)
        except BaseError, ValueError:
            raise BucketRefusedError(
                f"the credentials for {self.url} are malformed. Copy them again, exactly as {self._location.cloud} "
                "issued them"
            ) from None

    def explain_failure(self, action: str, text: str) -> ArchiveError:
        """The error for a library's text, of which only the status and the store's code are quoted."""
        endpoint = self.settings.get("endpoint", self._server) if self._location.cloud == "S3" else self._server
        failed = f"Sluice can't {action} in {self.url} at {endpoint}"
        for known in (self._root, self._location.bucket):  # Users choose these, so they may look like a code.
            text = text.replace(f"/{known}", "/") if known else text
        is_s3_upload = self._location.cloud == "S3" and action.startswith("write")
        if_denied = ""
        if is_s3_upload:
            if_denied = (
                ". If the bucket's policy requires encryption headers, set spec.storage.serverSideEncryption and"
                " spec.storage.kmsKeyId to the values that it requires"
            )
        if is_s3_upload and self.lock and parse_failure(text).code == "InvalidRequest":
            otherwise = "Enable versioning and Object Lock for the bucket, or remove spec.lock"
        elif endpoint.endswith(f"/{self._location.bucket}") and endpoint != self._server:
            otherwise = "Remove the bucket's name from the endpoint, because the URL already includes it"
        else:
            otherwise = (
                "Check that the endpoint is the API of the storage service, and that the service supports conditional"
                " writes and checksums"
            )
            if is_s3_upload and "server_side_encryption" in self.settings:
                otherwise += ", as well as the server-side encryption that spec.storage specifies"
        return explain_library_error(failed, text, if_denied=if_denied, otherwise=otherwise)

    @contextmanager
    def _explaining(self, action: str) -> Iterator[None]:
        try:
            yield
        except (BaseError, OSError) as error:
            raise self.explain_failure(action, str(error)) from None

    def _report_missing(self, name: str) -> DamagedArchiveError:
        return DamagedArchiveError(
            f"{name} in {self.url} is missing or too short. Put it back from a copy of the bucket"
        )

    @retry_while_busy
    async def _fetch(self, name: str, version: str | None, **options: Any) -> tuple[bytes | None, str | None]:
        """Return an object's bytes and version, or two Nones if the object or the requested range doesn't exist."""
        if version:
            options["version"] = version
        with self._explaining(f"read {name}"):
            try:
                result = await self.client.get_async(self._root + name, options=options)
                version = result.meta["version"]
                return bytes(await result.bytes_async()), version
            except FileNotFoundError as error:
                if re.search("NoSuchBucket|ContainerNotFound", str(error)):
                    raise
            except BaseError as error:
                if "status code: 416" not in str(error):
                    raise
        return None, None

    async def _choose_version(self, name: str, version: str | None) -> str | None:
        return None  # An archive that was copied from S3 names versions.

    async def get(self, name: str, version: str | None = None) -> bytes | None:
        """An object, or None."""
        return (await self._fetch(name, version))[0]

    async def get_range(
        self, name: str, at: int, size: int, version: str | None = None, *, is_intact: RangeCheck | None = None
    ) -> bytes:
        """Exactly ``size`` bytes of an object."""
        version = await self._choose_version(name, version)
        data = (await self._fetch(name, version, range=(at, at + size)))[0] if size else b""
        if data is None or len(data) != size:
            raise self._report_missing(name)
        return data

    async def get_oldest(self, name: str) -> bytes | None:
        """An object, or None."""
        return await self.get(name)

    def _choose_client(self, locked_until: int) -> Any:
        return self._upload_client

    @retry_while_busy
    async def _put(self, name: str, data: bytes | bytearray | memoryview, locked_until: int) -> str | None:
        """Upload an object, and return its version. Raises `_ConflictError` if the name may be taken."""
        client = self._choose_client(locked_until)
        try:
            async with self._deadlines.limit(len(data)):
                result = await client.put_async(self._root + name, data, mode="create", use_multipart=False)
        except TimeoutError:
            raise BucketUnreachableError(
                f"Sluice can't write {name} in {self.url} at {self._server}: the upload didn't finish in time, so the"
                " next attempt gets more time. If this persists, check the endpoint and the network"
            ) from None
        except (BaseError, OSError) as error:
            failure = self.explain_failure(f"write {name}", str(error))
            if isinstance(error, AlreadyExistsError | PreconditionError):
                raise _ConflictError(failure) from None
            raise failure from None
        version: str | None = result["version"]
        return version

    async def create(self, name: str, data: bytes | bytearray | memoryview, *, locked_until: int = 0) -> str | None:
        """Create an object, and return its version if it has one. Raises `NameTakenError` if other content is there.

        After a conflict or a lost response, an earlier attempt may have stored the object. So the object is read back,
        and the same content counts as success.
        """
        try:
            return self._keep_version(await self._put(name, data, locked_until))
        except _ConflictError as conflict:
            failure = conflict.failure
        except BucketUnreachableError as error:
            failure = error
        present, version = await self._fetch(name, None)
        if present is None:
            raise failure
        if present != data:
            raise NameTakenError(f"another writer has created {name} in {self.url}")
        return self._keep_version(version)

    def _keep_version(self, version: str | None) -> str | None:
        """Only S3's versions can be signed and listed."""
        return version if self._location.cloud == "S3" and version != "null" else None

    @retry_while_busy
    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> list[str]:
        """The names in a folder and below."""
        names: list[str] = []
        offset = self._root + after if after else None
        with self._explaining("list objects"):
            async for page in self.client.list((self._root + prefix).strip("/") or None, offset=offset):
                # Some stores also list the offset itself, and consoles create an object for a folder.
                names += [name for found in page if (name := found["path"][len(self._root) :]) > (after or "")]
                if limit is not None and len(names) >= limit:
                    break
        return sorted(names)[:limit]

    @retry_while_busy
    async def delete(self, name: str) -> None:
        """Delete an object, if it is there."""
        with self._explaining(f"delete {name}"):
            try:
                await self.client.delete_async(self._root + name)
            except FileNotFoundError:
                await self.get(name)  # raises if it is the bucket that is missing

    async def delete_all(self, names: Collection[str]) -> dict[str, int]:
        """Delete objects, several at once."""
        left = iter(names)

        async def delete_some() -> None:
            for name in left:
                await CloudStore.delete(self, name)

        await run_concurrently(*(delete_some() for _ in range(_REQUESTS_AT_ONCE)))
        return {}

    def open_signed_reader(self) -> SignedReader:
        """A reader of signed URLs that trusts the same CA."""
        return open_signed_reader(self.ca)

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        """A URL that reads an object."""
        with self._explaining(f"sign a URL for {name}"):
            return await obstore.sign_async(self.client, "GET", self._root + name, timedelta(seconds=seconds))

    async def locked_until(self, name: str, mode: str | None = None) -> int | None:
        """None, since these stores have no locks of Sluice's."""
        return None

    async def extend_lock(self, name: str, until: int) -> None:
        """Lock an object's first version at least until then, if the store has a lock."""
        if await self.extend_locks({name: None}, until):
            raise self._report_missing(name)

    async def extend_locks(self, versions: Mapping[str, str | None], until: int) -> builtins.list[str]:
        """Do nothing, since these stores have no locks of Sluice's."""
        return []


class VersionedS3Store(CloudStore):
    """An ``ObjectStore`` in S3, whose bucket may have versions and locks."""

    def __init__(self, address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> None:
        super().__init__(address, lock, clock)
        self._locking: tuple[int, Any] = (0, None)
        self._present: dict[str, str] = {}
        self._present_since = 0
        self._has_other_versions = False
        # Its own threads, so that a bucket that hangs delays no other.
        self._threads = ThreadPoolExecutor(_REQUESTS_AT_ONCE, "s3")

    def _choose_client(self, locked_until: int) -> Any:
        if self.lock is None:
            return self._upload_client
        until = max(locked_until, self.lock.compute_end(self._clock()))
        if until != self._locking[0]:  # obstore's headers are fixed for each client.
            date = format_time(_to_date(until))
            headers = build_upload_headers(self.settings, lock_mode=self.lock.mode, locked_until=date)
            self._locking = (until, self._build_client(headers))
        return self._locking[1]

    @cached_property
    def boto(self) -> Any:
        """A client of botocore with the same server and credentials."""
        import botocore.config
        import botocore.session

        variables: dict[str, object] = {}
        if not self._address.ambient_identity:  # neither profiles nor files
            variables = {"profile": (None, None, None, None)}
            variables |= dict.fromkeys(("config_file", "credentials_file"), (None, None, os.devnull, None))
        config = botocore.config.Config(
            signature_version="s3v4",
            s3={"addressing_style": "path"},
            retries={"mode": "standard", "max_attempts": RETRIES},
            connect_timeout=5,
            read_timeout=30,
            defaults_mode="legacy",
            ignore_configured_endpoint_urls=True,
            use_fips_endpoint=False,
            use_dualstack_endpoint=False,
            proxies={self._server.partition(":")[0]: self._proxy} if self._proxy else {},
        )
        verify: str | bool = True
        if self._address.ca:  # botocore takes only a file, which is deleted with this store.
            self._ca_file = tempfile.NamedTemporaryFile("w", buffering=1, suffix=".pem")  # noqa: SIM115
            self._ca_file.write(f"{self._address.ca}\n")
            verify = self._ca_file.name
        session = botocore.session.Session(variables)
        session.register_component("data_loader", _get_shared_loader())
        client = session.create_client(
            "s3",
            region_name=self.settings["region"],
            endpoint_url=self.settings.get("endpoint"),
            aws_access_key_id=self.settings.get("access_key_id"),
            aws_secret_access_key=self.settings.get("secret_access_key"),
            aws_session_token=self.settings.get("session_token"),
            verify=verify,
            config=config,
        )
        # The client has cycles, so its connections would stay open until a full garbage collection.
        weakref.finalize(self, client.close)
        return client

    @retry_while_busy
    async def _call(self, action: str, call: Callable[[Any], Any], absent: tuple[str, ...] = ()) -> Any:
        """Run a call of botocore in a thread. The codes in ``absent`` give None."""

        def run() -> Any:
            from botocore.exceptions import BotoCoreError, ClientError

            try:
                return call(self.boto)
            except ClientError as error:
                code, status = error.response["Error"].get("Code"), error.response["ResponseMetadata"]["HTTPStatusCode"]
                if code in absent:
                    return None
                raise self.explain_failure(action, f"status code: {status} <Code>{code}</Code> {error}") from None
            except BotoCoreError as error:
                raise self.explain_failure(action, f"{type(error).__name__} {error}") from None
            except OSError as error:
                raise BucketRefusedError(
                    f"the CA of {self.url} can't be written to a file: {error.strerror}. Make TMPDIR writable"
                ) from None

        return await asyncio.get_running_loop().run_in_executor(self._threads, run)

    def _locate(self, name: str, version: str | None) -> dict[str, str]:
        location = {"Bucket": self._location.bucket, "Key": self._root + name}
        if version:
            location["VersionId"] = version
        return location

    async def _find_versions(self, names: Collection[str]) -> dict[str, builtins.list[ObjectVersion]] | None:
        """Each object's delete markers, and its versions from the newest on. None if the store has no versions."""
        bucket, root, keys = self._location.bucket, self._root, [self._root + name for name in names]
        found = await self._call(
            "list objects with their versions", lambda boto: find_versions(boto, bucket, root, keys), _NO_VERSIONS
        )
        return None if found is None else {name: found[root + name] for name in names}

    async def _find_oldest(self, names: Collection[str]) -> dict[str, str]:
        """The first version of each object that has one."""
        found = await self._find_versions(names) or {}
        return {name: entry.version for name, entries in found.items() for entry in entries if not entry.is_marker}

    async def _choose_version(self, name: str, version: str | None) -> str | None:
        """Return ``version`` if the bucket contains it, and otherwise the object's oldest version. None remains None.

        In a copy of the bucket, an object has another version id, or none. Versions that were found are remembered in
        ``_present`` for a few minutes.
        """
        if self._present and not 0 <= self._clock() - self._present_since < _PRESENT_FOR_MS:
            self._present.clear()
        if version is None or self._present.get(name) == version:
            return version
        if version == OLDEST_VERSION:
            return (await self._find_oldest([name])).get(name)
        try:
            await self.client.get_async(self._root + name, options={"version": version, "head": True})
        except BaseError, OSError:  # HEAD tells no cause, and S3 answers a foreign id with 400
            return (await self._find_oldest([name])).get(name)
        if len(self._present) >= _MOST_PRESENT:
            self._present.clear()
        if not self._present:
            self._present_since = self._clock()
        self._present[name] = version
        return version

    async def get_range(
        self, name: str, at: int, size: int, version: str | None = None, *, is_intact: RangeCheck | None = None
    ) -> bytes:
        """Exactly ``size`` bytes of an object, by one request if the bucket has that version or is a known copy."""
        if not size or version in (None, OLDEST_VERSION):
            return await super().get_range(name, at, size, version)
        if self._has_other_versions and is_intact is not None:
            newest = await self._try_range(name, at, size, None)
            if newest is not None and await is_intact(newest):
                return newest
        data = await self._try_range(name, at, size, version)
        if data is None:
            data = await super().get_range(name, at, size, version)
            self._has_other_versions = True
        return data

    async def _try_range(self, name: str, at: int, size: int, version: str | None) -> bytes | None:
        """Exactly ``size`` bytes by one request, or None if the caller has to look for another version."""
        with suppress(BucketRefusedError):  # S3 answers a foreign id with 400. Other refusals come again later.
            data = (await self._fetch(name, version, range=(at, at + size)))[0]
            if data is not None and len(data) == size:
                return data
        return None

    async def get_oldest(self, name: str) -> bytes | None:
        """The first version of an object, or None."""
        return await self.get(name, await self._choose_version(name, OLDEST_VERSION))

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> builtins.list[str]:
        """The names in a folder and below."""
        if hidden:
            folder, root = f"{prefix.strip('/')}/".lstrip("/"), self._root
            request = self._location.bucket, root + folder, root + after if after else "", limit
            keys = await self._call(
                "list objects with their versions", lambda boto: list_keys(boto, *request), _NO_VERSIONS
            )
            if keys is not None:
                return [key[len(root) :] for key in keys]
        return await super().list(prefix, after=after, limit=limit)

    async def delete(self, name: str) -> None:
        """Delete all versions of an object."""
        if locked := await self.delete_all([name]):
            raise ObjectLockedError(name, locked[name])

    async def delete_all(self, names: Collection[str]) -> dict[str, int]:
        """Delete all versions of these objects, several objects at once."""
        if (found := await self._find_versions(names)) is None:
            return await super().delete_all(names)
        ends = await run_concurrently(*(self._delete_versions(name, entries) for name, entries in found.items()))
        return {name: end for name, end in zip(found, ends, strict=True) if end is not None}

    async def _delete_versions(self, name: str, entries: builtins.list[ObjectVersion]) -> int | None:
        """Delete an object's delete markers and versions. If a lock prevents that, return the time at which it ends.

        The oldest version is deleted last. Readers trust the oldest version, so a later one must never take its place.
        """
        for entry in sorted(entries, key=lambda entry: not entry.is_marker):
            place = self._locate(name, entry.version)
            try:
                await self._call(f"delete {name}", lambda boto, at=place: boto.delete_object(**at))  # type: ignore[misc]
            except BucketRefusedError as refusal:
                try:
                    until = (await self._read_lock(name, entry.version))[1]
                except BucketRefusedError:  # Without spec.lock, credentials often have no permission for this.
                    raise BucketRefusedError(
                        f"{refusal}. If the bucket locks objects, also grant s3:GetObjectRetention"
                    ) from None
                if until and until > self._clock():
                    return until
                raise
        return None

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        """A URL that reads a version, which obstore can't sign."""
        place = self._locate(name, await self._choose_version(name, version))
        action = f"sign a URL for {name}"
        return str(await self._call(action, lambda boto: boto.generate_presigned_url("get_object", place, seconds)))

    async def _read_lock(self, name: str, version: str | None) -> tuple[str | None, int | None]:
        """Return the mode of a version's object lock and its end in Unix milliseconds. Both are None without a lock."""
        absent = ("NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", "InvalidRequest")
        answer = None
        if version not in (None, "null"):
            place = self._locate(name, version)
            answer = await self._call(
                f"read the lock of {name}", lambda boto: boto.get_object_retention(**place), absent
            )
        lock = (answer or {}).get("Retention", {})
        return lock.get("Mode"), truncate_to_ms(lock["RetainUntilDate"]) if "RetainUntilDate" in lock else None

    async def locked_until(self, name: str, mode: str | None = None) -> int | None:
        """The end of the lock of an object's first version, if that lock has this mode."""
        found, until = await self._read_lock(name, await self._choose_version(name, OLDEST_VERSION))
        return until if mode is None or found == mode.upper() else None

    async def extend_locks(self, versions: Mapping[str, str | None], until: int) -> builtins.list[str]:
        """Lock the given version of each object at least ``until`` that time, and return the names of missing objects.

        If a version is None or the bucket rejects it, the object's oldest version is looked up and locked instead.
        """
        if (lock := self.lock) is None:
            return []
        left = set(versions)

        async def try_version(name: str, version: str) -> None:
            with suppress(BucketRefusedError):  # A copy has other versions. Any other refusal comes again below.
                await self._lock_version(name, version, lock, until)
                left.remove(name)

        await run_concurrently(*(try_version(name, version) for name, version in versions.items() if version))
        oldest = await self._find_oldest(left)
        await run_concurrently(*(self._lock_version(name, version, lock, until) for name, version in oldest.items()))
        return sorted(left - oldest.keys())

    async def _lock_version(self, name: str, version: str, lock: BucketLock, until: int) -> None:
        """A lock that is in force keeps its mode."""
        mode, present = await self._read_lock(name, version)
        if (present or 0) < until:
            mode = mode if (present or 0) > self._clock() else lock.mode.upper()
            request = {**self._locate(name, version), "Retention": {"Mode": mode, "RetainUntilDate": _to_date(until)}}
            await self._call(f"extend the lock of {name}", lambda boto: boto.put_object_retention(**request))


@cache
def _get_shared_loader() -> Any:
    """The cache of botocore's descriptions of AWS's APIs. Each session would otherwise load its own 12 MB of them."""
    import botocore.loaders

    return botocore.loaders.create_loader()


def _to_date(time_ms: int) -> datetime:
    return datetime.fromtimestamp(-(-time_ms // 1000), UTC)
