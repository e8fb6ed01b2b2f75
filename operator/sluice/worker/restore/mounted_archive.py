"""Opens the archive for a restore's worker from mounted files, and keeps its state from one session to the next."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from sluice.archive.errors import ArchiveError, ForeignBucketError
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, BucketLock, ObjectStore, open_store
from sluice.worker.errors import ArchiveOutageError, BadPlanError, GaveUpError
from sluice.worker.restore.options import ACCESS_FILE, OPTIONS_FILE, RestoreOptions

if TYPE_CHECKING:
    from sluice.worker.restore.last_record_per_key import KeyScans

_FIRST_OPENING_SECONDS: Final = 30.0
"""A worker that has never opened the archive gives up so soon, since only its exit tells users the cause."""
_CACHE_BYTES: Final = 4 * 1024 * 1024
"""Of the catalog's objects. A walk reads each commit once, so only summaries and listings are worth keeping."""


class MountedArchive:
    """Opens the archive by the files in ``folder``, and again when the kubelet has changed them.

    ``options`` are those of the last `open`.
    """

    def __init__(
        self, folder: Path, connect: Callable[[BucketAddress, BucketLock | None], ObjectStore] = open_store
    ) -> None:
        self._folder, self._connect = folder, connect
        self._files: tuple[str, str] | None = None
        self._repository: ArchiveRepository | None = None
        self._gives_up_at: float | None = time.monotonic() + _FIRST_OPENING_SECONDS
        self.options = RestoreOptions()
        self._scans: KeyScans | None = None

    @property
    def has_changed(self) -> bool:
        """Whether credentials, root key or options differ from those of the last `open`, or were taken away."""
        return self._read_files() != self._files

    def get_scans(self) -> KeyScans:
        """The scans for the last records of keys. They may take hours, so they outlast a session."""
        from sluice.worker.restore.last_record_per_key import KeyScans  # with numpy, which whole batches do without

        self._scans = self._scans or KeyScans(self.options)
        return self._scans

    def drop_scans(self) -> None:
        """Free the memory of the scans, once all their records are copied."""
        self._scans = None

    async def open(self, archive_id: str) -> ArchiveRepository:
        """The archive with all its present amendments.

        Raises:
            ArchiveOutageError: it can't be opened now.
            GaveUpError: likewise, and this worker has never opened it.
            BadPlanError: the files are malformed.
        """
        try:
            repository = await self._open_with_present_files(archive_id)
        except ArchiveError as error:
            is_late = self._gives_up_at is not None and time.monotonic() > self._gives_up_at
            raise (GaveUpError if is_late else ArchiveOutageError)(f"the archive can't be read: {error}") from error
        self._gives_up_at = None
        return repository

    async def _open_with_present_files(self, archive_id: str) -> ArchiveRepository:
        """Return the refreshed repository, or open it again if the mounted files have changed."""
        if (files := self._read_files()) != self._files:
            self._files, self._repository = files, None
        if files is None:
            raise ArchiveError(
                "the Secret that gives the worker the root key is missing. Check that the operator is running"
            )
        if self._repository is not None:
            await self._repository.catalog.refresh()
            return self._repository
        try:
            access, options = ArchiveAccess.from_json(files[0]), RestoreOptions.from_json(files[1])
        except (ValueError, TypeError, KeyError) as error:
            raise BadPlanError(f"the files in {self._folder} can't be read ({type(error).__name__})") from None
        if options.compacted != self.options.compacted or options.most_keys != self.options.most_keys:
            self._scans = None
        self.options = options
        store = self._connect(access.bucket, access.lock)
        repository = await ArchiveRepository.open(store, access.make_root_key(), damaged=options.allowed_missing)
        if (found := repository.identity.archive_id) != archive_id:
            raise ForeignBucketError(
                f"{repository.store.url} contains archive {found}, but the restore was planned for archive {archive_id}"
            )
        repository.catalog.tree.limit_cache(_CACHE_BYTES)
        self._repository = repository
        return repository

    def _read_files(self) -> tuple[str, str] | None:
        try:
            return (self._folder / ACCESS_FILE).read_text(), (self._folder / OPTIONS_FILE).read_text()
        except OSError:
            return None
