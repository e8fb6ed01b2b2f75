"""Real stores: S3, Azure and GCS through obstore, and S3's versions and locks through boto3.

The libraries' errors quote requests and answers, with signatures and ids of keys. So none is passed on or chained.
"""

from __future__ import annotations

import asyncio
import builtins
import os
import re
import tempfile
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import cache, cached_property
from typing import Any

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, PreconditionError
from obstore.store import AzureStore, GCSStore, S3Store

from sluice.archive.cloud_settings import build_settings, find_server, hide_environment
from sluice.archive.errors import (
    ArchiveError,
    BucketRefusedError,
    BucketUnreachableError,
    DamagedArchiveError,
    NameTakenError,
    ObjectLockedError,
)
from sluice.archive.store import BucketAddress, BucketLock, build_tls_context
from sluice.archive.unused_names import is_name_unused
from sluice.proxies import proxy_for

RETRIES = 3
_MOST_PRESENT = 10_000
_PRESENT_FOR_MS = 300_000
"""Time for which a version is taken to exist. A bucket that is put back from a copy has other versions."""
_REFUSALS = {
    r"NoSuchBucket|ContainerNotFound|bucket does not exist": "its bucket doesn't exist. Create it, or correct the URL",
    r"Quota\w*Exceeded|StorageFull|InsufficientStorage|507 Insufficient|No writable volumes": (
        "it is full. Raise its quota, or add space"
    ),
    r"(?i:object ?lock ?configuration)": (
        "its bucket has no Object Lock. Enable versioning and Object Lock, or remove lock"
    ),
    r"PermanentRedirect|AuthorizationHeaderMalformed|redirect without LOCATION": (
        "its bucket is in another region. Set region to the bucket's"
    ),
    r"InvalidObjectState|BlobArchived": (
        "the object is in offline storage. Bring the prefix back online, and remove the lifecycle rule"
    ),
    r"RequestTimeTooSkewed": "its clock and this machine's differ. Correct the clocks",
    r"InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken|AuthenticationFailed|code: 401": (
        "it refuses the credentials. Correct or renew them"
    ),
    r"AccessDenied|code: 403|403 Forbidden": (
        "it denies access. Check the credentials, and give them this right on the prefix, the right to list the "
        "bucket, and the use of its KMS key if it has one"
    ),
    r"InvalidCertificate|invalid peer certificate|CERTIFICATE_VERIFY_FAILED": (
        "its certificate isn't trusted. Check the endpoint's name, and set the store's CA"
    ),
    r"NoCredentialsError|Error performing token request": (
        "no identity was obtained. Check the credentials, or the ServiceAccount's binding to a cloud identity"
    ),
}


def open_cloud_store(address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> CloudStore:
    """The store for an address."""
    cloud = address.location.cloud
    if lock and cloud != "S3":
        raise BucketRefusedError(f"Sluice locks objects only in S3, and the bucket is in {cloud}. Remove lock")
    try:
        if address.ca:
            build_tls_context(address.ca)
        return (VersionedS3Store if cloud == "S3" else CloudStore)(address, lock, clock)
    except ValueError as error:
        raise BucketRefusedError(str(error)) from None


class CloudStore:
    """An ``ObjectStore`` that uses neither versions nor locks."""

    def __init__(self, address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> None:
        self.url, self.ca, self.lock = address.url.strip().rstrip("/"), address.ca, lock
        self.settings = build_settings(address)
        self._address, self._location, self._clock = address, address.location, clock
        self._root = f"{self._location.prefix}/".lstrip("/")
        self._server = find_server(self.settings)
        self._proxy = proxy_for(self._server, os.environ)
        self.client = self._build_client({})

    def _build_client(self, headers: dict[str, str]) -> Any:
        options: dict[str, Any] = {"allow_http": self._server.startswith("http:"), "timeout": "120s"}
        options |= {"read_timeout": "30s", "default_headers": headers}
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
        except (BaseError, ValueError):
            raise BucketRefusedError(
                f"the credentials for {self.url} are malformed. Copy them again as {self._location.cloud} issued them"
            ) from None

    def explain_failure(self, action: str, text: str) -> ArchiveError:
        """The error for a library's text, of which only the status and the store's code are quoted."""
        endpoint = self.settings.get("endpoint", self._server) if self._location.cloud == "S3" else self._server
        failed = f"{self.url} at {endpoint} can't {action}"
        for known in (self._root, self._location.bucket):  # Users choose these, so they may look like a code.
            text = text.replace(f"/{known}", "/") if known else text
        for pattern, cause in _REFUSALS.items():
            if re.search(pattern, text):
                return BucketRefusedError(f"{failed}: {cause}")
        status, code = re.search(r"status code: (\d{3})", text), re.search(r"<Code>(\w{1,60})</Code>", text)
        if status is None:
            return BucketUnreachableError(f"{failed}: it doesn't answer as a store. Check the endpoint and the network")
        answer = f"{failed}: it answers HTTP {status[1]}{f' ({code[1]})' if code else ''}"
        if self.lock and action.startswith("write") and code and code[1] == "InvalidRequest":
            return BucketRefusedError(f"{answer}. Enable versioning and Object Lock for the bucket, or remove lock")
        passing = status[1] in ("408", "409", "429") or (code and code[1] in ("BadDigest", "RequestTimeout"))
        if passing or (status[1] >= "500" and status[1] != "501"):
            return BucketUnreachableError(f"{answer}. Check the store's health and its free space")
        if endpoint.endswith(f"/{self._location.bucket}") and endpoint != self._server:
            return BucketRefusedError(f"{answer}. Remove the bucket's name from the endpoint: the URL has it already")
        return BucketRefusedError(
            f"{answer}. Check that the endpoint is the store's API, and that it has conditional writes and checksums"
        )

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

    async def _fetch(self, name: str, version: str | None, **options: Any) -> tuple[bytes | None, str | None]:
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

    async def get_range(self, name: str, at: int, size: int, version: str | None = None) -> bytes:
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
        return self.client

    async def create(self, name: str, data: bytes | bytearray | memoryview, *, locked_until: int = 0) -> str | None:
        """Create an object. After a refusal or a lost answer, the object that is there decides."""
        client = self._choose_client(locked_until)
        try:
            version = (await client.put_async(self._root + name, data, mode="create", use_multipart=False))["version"]
        except (BaseError, OSError) as error:
            failure = self.explain_failure(f"write {name}", str(error))
            if not isinstance(error, AlreadyExistsError | PreconditionError) and isinstance(
                failure, BucketRefusedError
            ):
                raise failure from None
        else:
            return self._keep_version(version)
        present, version = await self._fetch(name, None)
        if present is None:
            raise failure
        if present != data:
            raise NameTakenError(f"another writer has created {name} in {self.url}")
        return self._keep_version(version)

    def _keep_version(self, version: str | None) -> str | None:
        """Only S3's versions can be signed and listed."""
        return version if self._location.cloud == "S3" and version != "null" else None

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> list[str]:
        """The names in a folder and below."""
        names: list[str] = []
        offset = self._root + after if after else None
        with self._explaining("list its objects"):
            async for page in self.client.list((self._root + prefix).strip("/") or None, offset=offset):
                # Some stores also list the offset itself, and consoles create an object for a folder.
                names += [name for found in page if (name := found["path"][len(self._root) :]) > (after or "")]
                if limit is not None and len(names) >= limit:
                    break
        return sorted(names)[:limit]

    async def delete(self, name: str) -> None:
        """Delete an object, if it is there."""
        with self._explaining(f"delete {name}"):
            try:
                await self.client.delete_async(self._root + name)
            except FileNotFoundError:
                await self.get(name)  # raises if it is the bucket that is missing

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        """A URL that reads an object."""
        with self._explaining(f"sign a URL for {name}"):
            return await obstore.sign_async(self.client, "GET", self._root + name, timedelta(seconds=seconds))

    async def locked_until(self, name: str) -> int | None:
        """None, since these stores have no locks of Sluice's."""
        return None

    async def extend_lock(self, name: str, until: int) -> None:
        """Do nothing, since these stores have no locks of Sluice's."""


class VersionedS3Store(CloudStore):
    """An ``ObjectStore`` in S3, whose bucket may have versions and locks."""

    def __init__(self, address: BucketAddress, lock: BucketLock | None, clock: Callable[[], int]) -> None:
        super().__init__(address, lock, clock)
        self._locking: tuple[int, Any] = (0, None)
        self._present: dict[str, str] = {}
        self._present_since = 0

    def _choose_client(self, locked_until: int) -> Any:
        if self.lock is None:
            return self.client
        until = max(locked_until, self.lock.compute_end(self._clock()))
        if until != self._locking[0]:  # obstore's headers are fixed for each client.
            date = f"{_to_date(until):%Y-%m-%dT%H:%M:%SZ}"
            headers = {"x-amz-object-lock-mode": self.lock.mode.upper(), "x-amz-object-lock-retain-until-date": date}
            self._locking = (until, self._build_client(headers))
        return self._locking[1]

    @cached_property
    def boto(self) -> Any:
        """A client of boto3 with the same server and credentials."""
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
        if self._address.ca:  # boto3 takes only a file, which is deleted with this store.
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

    async def _call(self, action: str, call: Callable[[Any], Any], absent: tuple[str, ...] = ()) -> Any:
        """Run a call of boto3 in a thread. The codes in ``absent`` give None."""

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

        return await asyncio.to_thread(run)

    def _locate(self, name: str, version: str | None) -> dict[str, str]:
        return {"Bucket": self._location.bucket, "Key": self._root + name} | ({"VersionId": version} if version else {})

    async def _list_versions(
        self, start: str, kinds: tuple[str, ...] = ("Versions",)
    ) -> builtins.list[tuple[str, str]] | None:
        """Names that begin with ``start``, with their versions from the newest on. None if the store has none."""

        def fetch(boto: Any) -> builtins.list[tuple[str, str]]:
            pages = boto.get_paginator("list_object_versions").paginate(
                Bucket=self._location.bucket, Prefix=self._root + start
            )
            found = [entry for page in pages for kind in kinds for entry in page.get(kind, ())]
            return [(entry["Key"][len(self._root) :], entry["VersionId"]) for entry in found]

        found: builtins.list[tuple[str, str]] | None = await self._call("list versions", fetch, ("NotImplemented",))
        return found

    async def _find_oldest(self, name: str) -> str | None:
        versions = [version for found, version in await self._list_versions(name) or () if found == name]
        return versions[-1] if versions else None

    async def _choose_version(self, name: str, version: str | None) -> str | None:
        """This version, or else the oldest: a copy of an object has another id, or none."""
        if self._present and not 0 <= self._clock() - self._present_since < _PRESENT_FOR_MS:
            self._present.clear()
        if version is None or self._present.get(name) == version:
            return version
        try:
            await self.client.get_async(self._root + name, options={"version": version, "head": True})
        except (BaseError, OSError):  # HEAD tells no cause, and S3 answers a foreign id with 400
            return await self._find_oldest(name)
        if len(self._present) >= _MOST_PRESENT:
            self._present.clear()
        if not self._present:
            self._present_since = self._clock()
        self._present[name] = version
        return version

    async def get_oldest(self, name: str) -> bytes | None:
        """The first version of an object, or None."""
        if "boto" not in vars(self):
            bucket_url = f"{self.settings.get('endpoint', self._server)}/{self._location.bucket}"
            if await asyncio.to_thread(is_name_unused, bucket_url, self._root + name, self.settings, self._address.ca):
                return None
        return await self.get(name, await self._find_oldest(name))

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> builtins.list[str]:
        """The names in a folder and below."""
        if hidden and (versions := await self._list_versions(f"{prefix.strip('/')}/".lstrip("/"))) is not None:
            return sorted({name for name, _ in versions if name > (after or "")})[:limit]
        return await super().list(prefix, after=after, limit=limit)

    async def delete(self, name: str) -> None:
        """Delete all versions, the oldest last, so that no later one ever counts."""
        versions = await self._list_versions(name, ("DeleteMarkers", "Versions"))
        if versions is None:
            return await super().delete(name)
        for version in [version for found, version in versions if found == name]:
            place = self._locate(name, version)
            try:
                await self._call(f"delete {name}", lambda boto, at=place: boto.delete_object(**at))  # type: ignore[misc]
            except BucketRefusedError:
                if (until := (await self._read_lock(name, version))[1]) and until > self._clock():
                    raise ObjectLockedError(name, until) from None
                raise
        return None

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        """A URL that reads a version, which obstore can't sign."""
        place = self._locate(name, await self._choose_version(name, version))
        action = f"sign a URL for {name}"
        return str(await self._call(action, lambda boto: boto.generate_presigned_url("get_object", place, seconds)))

    async def _read_lock(self, name: str, version: str | None) -> tuple[str | None, int | None]:
        absent = ("NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", "InvalidRequest")
        answer = None
        if version not in (None, "null"):
            place = self._locate(name, version)
            answer = await self._call(
                f"read the lock of {name}", lambda boto: boto.get_object_retention(**place), absent
            )
        lock = (answer or {}).get("Retention", {})
        return lock.get("Mode"), int(lock["RetainUntilDate"].timestamp() * 1000) if "RetainUntilDate" in lock else None

    async def locked_until(self, name: str) -> int | None:
        """The end of the lock of an object's first version."""
        return (await self._read_lock(name, await self._find_oldest(name)))[1]

    async def extend_lock(self, name: str, until: int) -> None:
        """Lock an object's first version at least until then. A lock that is in force keeps its mode."""
        if self.lock is None:
            return
        if (version := await self._find_oldest(name)) is None:
            raise self._report_missing(name)
        mode, present = await self._read_lock(name, version)
        if (present or 0) < until:
            mode = mode if (present or 0) > self._clock() else self.lock.mode.upper()
            request = {**self._locate(name, version), "Retention": {"Mode": mode, "RetainUntilDate": _to_date(until)}}
            await self._call(f"extend the lock of {name}", lambda boto: boto.put_object_retention(**request))


@cache
def _get_shared_loader() -> Any:
    """The cache of botocore's descriptions of AWS's APIs. Each session would otherwise load its own 12 MB of them."""
    import botocore.loaders

    return botocore.loaders.create_loader()


def _to_date(time_ms: int) -> datetime:
    return datetime.fromtimestamp(-(-time_ms // 1000), UTC)
