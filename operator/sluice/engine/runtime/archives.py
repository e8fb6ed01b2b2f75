"""Open archives, which all reconcilers share, and the conditions for their errors."""

import asyncio
import math
from base64 import b64decode
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from sluice.api.archive import CommitMark
from sluice.api.base import SecretKeyReference
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, InvalidSpecError, Key, key_of
from sluice.api.reasons import Reason
from sluice.archive import errors
from sluice.archive.format.chain import commit_name
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.keys.root_keys import RootKey, VaultAddress
from sluice.archive.keys.undecryptable_objects import select_numbered
from sluice.archive.reading.polling import poll_archive
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.identity import is_unfinished, read_identity
from sluice.archive.store.interface import BucketAddress, BucketLock, ObjectStore, open_store
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.archive.bucket_urls import may_get_identity
from sluice.plan.archive.expiry import find_keep_in_force
from sluice.plan.times import truncate_to_ms

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context

_REREAD_SECRETS: Final = timedelta(seconds=10)
_REOPEN: Final = timedelta(minutes=5)
"""An open archive remembers keys and commits, so it would never notice that they are gone."""
_SEARCH_AFTER: Final = timedelta(seconds=30)
"""If polling finds no new commit for this long, the next one may be hidden or lost."""
_ACCEPT: Final = "To accept the bucket as it is, delete this Archive and apply it again"
_REASONS: Final[dict[type[errors.ArchiveError], Reason]] = {
    errors.ArchiveError: Reason.BUCKET_REFUSED,
    errors.BucketUnreachableError: Reason.BUCKET_UNREACHABLE,
    errors.ForeignBucketError: Reason.FOREIGN_BUCKET,
    errors.ArchiveKeyError: Reason.KEY_REFUSED,
    errors.KeyManagerUnreachableError: Reason.KEY_MANAGER_UNREACHABLE,
    errors.DamagedArchiveError: Reason.ARCHIVE_DAMAGED,
    errors.NewerFormatError: Reason.NEWER_FORMAT,
}


class NoArchiveError(errors.ArchiveError):
    """The bucket has no archive, and the Archive has never seen one there."""


def explain_archive_error(error: errors.ArchiveError) -> tuple[Reason, str]:
    """The reason and message of a condition."""
    if isinstance(error, NoArchiveError):
        return Reason.ARCHIVE_NOT_FOUND, str(error)
    return next(_REASONS[kind] for kind in type(error).__mro__ if kind in _REASONS), str(error)


@dataclass(kw_only=True)
class _OpenArchive:
    uid: str
    generation: int
    access: ArchiveAccess
    repository: ArchiveRepository
    opened: datetime
    checked: datetime
    damaged: frozenset[str]
    head_found: datetime
    """The last time at which the newest commit changed, or was searched for."""


async def _update_catalog(known: _OpenArchive, now: datetime, *, thorough: bool) -> None:
    """Bring an open archive's catalog up to date.

    Unless ``thorough`` is set, a cheap poll is enough, as long as the newest commit was found within `_SEARCH_AFTER`.
    """
    catalog = known.repository.catalog
    before = catalog.head
    if not thorough and await poll_archive(known.repository):
        if catalog.head is not before:
            known.head_found = now
        if abs(now - known.head_found) < _SEARCH_AFTER:
            return
    await catalog.refresh(thorough=thorough)
    known.head_found = now


async def _require_commit(repository: ArchiveRepository, seen: CommitMark, url: str) -> None:
    """Raise if an archive commit that the operator has seen was deleted or replaced in the bucket at ``url``."""
    catalog = repository.catalog
    is_left_out = commit_name(seen.number) in repository.left_out or seen.number >= (catalog.first_ignored or math.inf)
    has_expired = seen.number < catalog.amendments.expiry.first_commit
    if is_left_out or has_expired:
        return
    if catalog.head is None or catalog.head.number < seen.number:
        fate = "deleted"
    elif (await catalog.read_commit(seen.number)).digest != seen.hash:
        fate = "replaced"
    else:
        return
    raise errors.DamagedArchiveError(
        f"archive commit {seen.number} (hash {seen.hash[:12]}) in {url} has been"
        f" {fate}. Put commits/ back from a copy of the bucket. {_ACCEPT}"
    )


class OpenArchives:
    """Finds Archives, and keeps one repository for each. Tests replace ``open_store`` and ``make_root_key``."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.open_store: Callable[[BucketAddress, BucketLock | None], ObjectStore] = open_store
        self.make_root_key: Callable[[ArchiveAccess], RootKey] = ArchiveAccess.make_root_key
        self._open: dict[Key, _OpenArchive] = {}
        self._open_with_confirmation: dict[Key, _OpenArchive] = {}
        """Those that a restore has opened without damaged objects. No other reader may get them."""
        self._locks: dict[Key, asyncio.Lock] = {}
        self._stores: dict[Key, tuple[tuple[BucketAddress, BucketLock | None], ObjectStore]] = {}
        self._stores_of_pods: dict[Key, tuple[BucketAddress, ObjectStore]] = {}

    def find(self, namespace: str, name: str) -> Archive:
        """The Archive of this name. Raises `WaitingError` if there is none, or its spec can't be read."""
        key = Key("Archive", namespace, name)
        try:
            archive = self._context.index.resource(key)
        except InvalidSpecError as error:
            raise WaitingError(Reason.ARCHIVE_NOT_FOUND, f"the spec of {key} can't be read: {error}") from error
        if archive is None:
            raise WaitingError(Reason.ARCHIVE_NOT_FOUND, f"{key} doesn't exist: create it, or correct the name")
        return archive

    def of_cluster(self, cluster: Key) -> list[Archive]:
        """The Archives whose ``clusterRef`` is this cluster, by name. Raises as `find` does."""
        keys = sorted(map(key_of, self._context.index.of_cluster(cluster, "Archive")))
        return [self.find(key.namespace, key.name) for key in keys if key.namespace == cluster.namespace]

    def forget(self, key: Key) -> None:
        """Drop the keys, the catalog and the store of an Archive."""
        self._open.pop(key, None)
        self._open_with_confirmation.pop(key, None)
        self._locks.pop(key, None)
        self._stores.pop(key, None)
        self._stores_of_pods.pop(key, None)

    def get_store(self, archive: Archive, access: ArchiveAccess) -> ObjectStore:
        """The Archive's store. It has clients and connections, so it is kept until address, login or lock change."""
        wanted = (access.bucket, access.lock)
        known = self._stores.get(archive.key)
        if known is None or known[0] != wanted:
            known = self._stores[archive.key] = wanted, self.open_store(*wanted)
        return known[1]

    async def get_store_of_pods(self, archive: Archive) -> ObjectStore:
        """A store with the credentials in ``storage.secretName``, to test them. That Secret has to be named."""
        if archive.spec.storage.secret_name is None:
            raise ValueError("the operator can't take on the cloud identity of an Archive's pods")
        address = await self.read_bucket(archive, for_pod=True)
        known = self._stores_of_pods.get(archive.key)
        if known is None or known[0] != address:
            known = self._stores_of_pods[archive.key] = address, self.open_store(address, None)
        return known[1]

    def read_clock_ms(self) -> int:
        """The operator's time, as archives store it."""
        return truncate_to_ms(self._context.clock())

    async def open(self, archive: Archive, damaged: Iterable[str] = (), *, thorough: bool = True) -> ArchiveRepository:
        """Return the archive in the bucket, with a refreshed catalog. Don't keep it for the next reconciliation.

        ``damaged`` lists the objects that a restore has confirmed as missing or damaged. An archive that is opened
        without them is cached separately, so that no other reader gets it.

        Callers that repeat this every few seconds turn off ``thorough``. If an object was hidden right after it was
        written, they notice that only later: after `_SEARCH_AFTER` for a commit, and after `_REOPEN` otherwise.

        Raise `ArchiveError` if the archive can't be read, or isn't the one in the Archive's status.
        """
        async with self._locks.setdefault(archive.key, asyncio.Lock()):
            now = self._context.clock()
            confirmed = select_numbered(damaged)
            other = self._open_with_confirmation.get(archive.key)
            if other and now - other.opened >= _REOPEN:
                del self._open_with_confirmation[archive.key]
            cache = self._open_with_confirmation if confirmed else self._open
            try:
                known = cache[archive.key] = await self._refresh(archive, cache.get(archive.key), confirmed, thorough)
            except Exception:  # not when a caller stops waiting: all others would have to read everything again
                cache.pop(archive.key, None)
                raise
            return known.repository

    async def _refresh(
        self, archive: Archive, known: _OpenArchive | None, damaged: frozenset[str], thorough: bool
    ) -> _OpenArchive:
        """Update the cached archive ``known``, or open the archive again if that can't be reused.

        It is opened again if the Archive object, the ``damaged`` objects, the address or the credentials have changed,
        and also after `_REOPEN`. The Secrets are read again after a change of the spec, or after `_REREAD_SECRETS`.
        """
        now = self._context.clock()
        if known is not None and (
            (known.uid, known.damaged) != (archive.uid, damaged) or abs(now - known.opened) >= _REOPEN
        ):
            known = None
        if known is None or known.generation != archive.generation or abs(now - known.checked) >= _REREAD_SECRETS:
            access = await self.read_access(archive)
            if known is None or known.access != access:
                repository = await self._open_again(archive, access, damaged)
                return _OpenArchive(
                    uid=archive.uid,
                    generation=archive.generation,
                    access=access,
                    repository=repository,
                    opened=now,
                    checked=now,
                    damaged=damaged,
                    head_found=now,
                )
            known.generation = archive.generation
            known.checked = now
        await _update_catalog(known, now, thorough=thorough)
        return known

    async def read_access(self, archive: Archive, *, for_pod: bool = False) -> ArchiveAccess:
        """Read the Archive's Secrets. A pod gets the credentials that can't delete."""
        spec = archive.spec
        bucket = await self.read_bucket(archive, for_pod=for_pod)
        encryption = spec.encryption
        lock = BucketLock(spec.lock.value, milliseconds(find_keep_in_force(archive))) if spec.lock else None
        vault = encryption.vault
        if vault is None:
            keys = await self._read_secret(archive, encryption.secret_name or "", errors.ArchiveKeyError)
            return ArchiveAccess(bucket, lock, keys, encryption.confirmed_copy)
        token_ref = SecretKeyReference(name=vault.secret_name, key="token")
        token, ca = [
            await self._read_text(archive, r, errors.ArchiveKeyError) for r in (token_ref, vault.ca_secret_ref)
        ]
        address = VaultAddress(
            url=vault.address,
            key_prefix=vault.key_prefix,
            mount=vault.mount,
            namespace=vault.namespace,
            ca=ca,
            token=token,
        )
        return ArchiveAccess(bucket, lock, vault=address)

    async def read_bucket(self, archive: Archive, *, for_pod: bool = False) -> BucketAddress:
        """The bucket with the operator's credentials, or with those of the Archive's pods."""
        storage = archive.spec.storage
        address = await self._read_address(archive, for_pod=for_pod)
        return replace(address, server_side_encryption=storage.server_side_encryption, kms_key_id=storage.kms_key_id)

    async def _read_address(self, archive: Archive, *, for_pod: bool) -> BucketAddress:
        """Return the bucket's address with the credentials for a pod, or for the operator itself.

        If the spec specifies no Secret, the cloud identity of the pod or the operator is used.
        """
        storage = archive.spec.storage
        ca = await self._read_text(archive, storage.ca_secret_ref, errors.BucketRefusedError)
        name = storage.secret_name
        if not for_pod and storage.operator_secret_name:
            name = storage.operator_secret_name
        if name:
            data = await self._read_secret(archive, name, errors.BucketRefusedError)
            return BucketAddress.from_secret(storage.url, data, endpoint=storage.endpoint, region=storage.region, ca=ca)
        # The operator's identity is restricted, because the author of the spec chooses the bucket and the server
        # that receives the signed requests.
        if not for_pod and archive.namespace not in self._context.settings.cloud_identity_namespaces:
            raise errors.BucketRefusedError(
                f"Archives in namespace {archive.namespace} aren't allowed to use the operator's cloud identity. Add"
                " the namespace to the Helm value cloudIdentity.namespaces, or set spec.storage.secretName"
            )
        if not for_pod and storage.endpoint and not may_get_identity(storage.url, storage.endpoint):
            raise errors.BucketRefusedError(
                f"{storage.endpoint} isn't an official HTTPS endpoint of the cloud provider, so Sluice won't send it a"
                " token for the operator's cloud identity. Correct spec.storage.endpoint, or set"
                " spec.storage.secretName"
            )
        return BucketAddress(
            url=storage.url, endpoint=storage.endpoint, region=storage.region, ca=ca, ambient_identity=True
        )

    async def open_without_catalog(self, archive: Archive) -> ArchiveRepository:
        """Return the archive in the bucket without reading its commits and amendments, for the standbys' agreements."""
        access = await self.read_access(archive)
        store = await self._find_archive(archive, access)
        return await ArchiveRepository.open(store, self.make_root_key(access), self.read_clock_ms, refresh=False)

    async def _open_again(self, archive: Archive, access: ArchiveAccess, damaged: Iterable[str]) -> ArchiveRepository:
        """Open the archive in the bucket, and check that it is the one that the Archive's status describes."""
        store = await self._find_archive(archive, access)
        repository = await ArchiveRepository.open(
            store, self.make_root_key(access), self.read_clock_ms, damaged=damaged
        )
        if archive.status.last_commit is not None:
            await _require_commit(repository, archive.status.last_commit, store.url)
        return repository

    async def _find_archive(self, archive: Archive, access: ArchiveAccess) -> ObjectStore:
        """Return the Archive's store if it contains an archive, and that has the id in the status."""
        store = self.get_store(archive, access)
        known_id = archive.status.archive_id
        identity = await read_identity(store)
        if known_id is not None and (identity is None or identity.archive_id != known_id):
            found = "no archive" if identity is None else f"archive {identity.archive_id}"
            raise errors.ForeignBucketError(
                f"{store.url} contains {found}, but it previously contained archive {known_id}. Correct"
                f" spec.storage, or put the objects back from a copy of the bucket. {_ACCEPT}"
            )
        if identity is None or (known_id is None and await is_unfinished(store)):
            raise NoArchiveError(
                f"{store.url} doesn't contain an archive. If it should, correct the Archive's spec.storage"
            )
        return store

    async def _read_secret(self, archive: Archive, name: str, error: type[errors.ArchiveError]) -> dict[str, bytes]:
        found = await self._context.kube.get("v1", "Secret", archive.namespace, name)
        if found is None:
            is_lost_key = name == archive.spec.encryption.secret_name and archive.status.archive_id
            how = " from your copy of the root key (a new key can't decrypt the archive)" if is_lost_key else ""
            raise error(f"Secret {name} of {archive.key} doesn't exist: create it{how}, or correct its name")
        return {key: b64decode(value) for key, value in (found.get("data") or {}).items()}

    async def _read_text(
        self, archive: Archive, reference: SecretKeyReference | None, error: type[errors.ArchiveError]
    ) -> str | None:
        if reference is None:
            return None
        value = (await self._read_secret(archive, reference.name, error)).get(reference.key)
        if not value:
            raise error(
                f"Secret {reference.name} of {archive.key} doesn't contain the key {reference.key}. Add that key to"
                " the Secret"
            )
        return value.decode(errors="replace")
