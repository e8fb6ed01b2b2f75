"""The archive writer's side of the bucket: it fences the previous writer, uploads packs, and commits them.

Packs are uploaded first, and a commit then lists their chunks together with the new position in each partition.
Creating the commit is the one atomic step. If the writer dies before it, no commit refers to the packs, and the next
writer fetches the same records again from the positions in the last commit. So no record is lost or listed twice.

Kubernetes can't guarantee that only one writer runs, so the chain of commits is also the lock. A commit's name is its
number, and the bucket refuses to create a name twice. For example:

1. Writer A has written commit 41, and then loses its network. Kubernetes starts writer B.
2. B reads commit 41, and writes an empty commit 42 (`WriterChain.fence`).
3. A comes back and tries to write commit 42. The name is taken, so A stops with `FencedError`.

A writer that has been fenced never fences back. Otherwise two writers could take the archive from each other forever.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final, NamedTuple

from sluice.archive.erased_keys import find_erased_end, remove_erased
from sluice.archive.errors import DamagedArchiveError, NameTakenError
from sluice.archive.format.chain import AmendmentChain, CommitChain
from sluice.archive.format.packs import PackBuilder
from sluice.archive.store.interface import ObjectStore, read_clock_ms
from sluice.archive.transfer_window import TRANSFERS, TransferWindow
from sluice.kafka.record_errors import CorruptBatchError, DoubtError, FencedError, RefusedError
from sluice.kafka.records.batch import split_batches
from sluice.plan.archive.amendments import ErasedKey, NewTimeline
from sluice.plan.archive.clock_skew import MOST_SKEW_MS, set_back
from sluice.plan.archive.commits import WRITER_CLOCK, ArchiveCommit, Chunk, KeyId, PartitionId, RestorePoint
from sluice.plan.archive.writer_full_copy_decisions import find_open_day, format_key_day
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.batches import CHUNK_BYTES, BatchRun
from sluice.worker.archiver.clock import WriterClock

_TRUSTED_SECONDS: Final = 60.0
"""After a longer pause, the writer looks for a newer head before it commits.

A free number doesn't prove that there is no successor, because the successor's first commits may have expired.
"""
_AMENDMENTS_EVERY_MS: Final = 300_000


class WriterChain:
    """Appends the commits of one writer process, across all its sessions. ``writer`` is its id in these commits."""

    def __init__(self, assignment: WriterAssignment, writer: str) -> None:
        self._assignment = assignment
        self._writer = writer
        self._has_fenced = False
        # The time at which the last successful commit started, by the monotonic clock and in Unix milliseconds.
        self._appended = (0.0, 0)
        # The newest commit. Until `fence` has read the bucket, it is a placeholder with the number 0.
        self.head = ArchiveCommit(
            number=0, previous="", writer=writer, time_ms=0, timeline=assignment.timeline, kafka_id=assignment.kafka_id
        )
        self.clock = WriterClock()
        self._index_keys: dict[int, bytes] = {}
        self._chain: CommitChain
        self._amendments: AmendmentChain
        self._amendments_ms = 0

    def list_erased(self) -> Sequence[ErasedKey]:
        """Return the erased record keys. The list can be a few minutes old."""
        return self._amendments.amendments.erased

    def use_keys(self, index_keys: Mapping[int, bytes]) -> None:
        """Read with these index keys from now on, and write with the newest."""
        self._index_keys.clear()
        self._index_keys.update(index_keys)

    async def fence(self, store: ObjectStore, future_ms: int) -> None:
        """Start a session by writing an empty commit, which stops any other writer.

        This also settles a commit of the previous session whose request timed out: either it is found as the head, or
        its number is now taken and it can't arrive later. ``future_ms`` is described in `WriterTopics`.

        Raises:
            FencedError: another writer has taken over from this one.
            RefusedError: the archive belongs to another Kafka cluster.
        """
        assignment = self._assignment
        index_keys = self._index_keys
        self._chain = CommitChain(store, assignment.archive_id, index_keys)
        while True:
            self._amendments = AmendmentChain(store, assignment.archive_id, index_keys)
            self._amendments_ms = read_clock_ms()
            timelines = (await self._amendments.refresh()).timelines
            head = await self._chain.find_head(self.head.number) or self.head
            if not timelines:
                raise RefusedError(
                    f"{store.url} no longer contains the archive. Put its objects back from a copy of the bucket"
                )
            self._require_own_generation(timelines[-1], head)
            if self._has_fenced and head.writer != self._writer:
                raise _explain_fencing(head.number)
            self.clock.note_commit(head.time_ms)
            if self.clock.is_overruled(future_ms):
                self.clock = WriterClock()
                head = set_back(head, self.clock.read_ms())
            self.head = head
            # A new archive generation follows another Kafka cluster, in which the old positions mean nothing.
            if head.timeline < assignment.timeline or not head.number:
                head = replace(head, names={}, positions={}, stuck={}, base_ms=self.clock.read_ms(), spare_bytes=0)
                head = replace(head, residency={})
            try:
                await self._append(replace(head, chunks=(), gaps=(), point=None))
            except NameTakenError:
                continue  # another commit got there first, so read the head again
            self._has_fenced = True
            return

    def _require_own_generation(self, newest: NewTimeline, head: ArchiveCommit) -> None:
        """Raise `RefusedError` unless the archive's current generation is the one that this writer was started for."""
        own = self._assignment
        number = newest.number
        kafka_id = newest.kafka_id
        if head.timeline > max(number, own.timeline):  # a new generation started between the two requests
            number = head.timeline
            kafka_id = head.kafka_id
        if (number, kafka_id) != (own.timeline, own.kafka_id):
            raise RefusedError(
                f"the archive is now written from Kafka cluster {kafka_id} (archive generation {number}), so this"
                f" archive writer for Kafka cluster {own.kafka_id} (archive generation {own.timeline}) has"
                " stopped. See the Archive's conditions"
            )

    async def read_last_point(self) -> RestorePoint | None:
        """Return the newest restore point, unless it is from a previous generation, from the future, or damaged."""
        try:
            commit = await self._chain.read(self.head.point_commit) if self.head.point_commit else None
        except DamagedArchiveError:  # a verification reports the damage, and the next point doesn't depend on it
            return None
        if commit is None or commit.point is None or commit.timeline != self._assignment.timeline:
            return None
        return commit.point if commit.point.time_ms - self.clock.read_ms() <= MOST_SKEW_MS else None

    async def commit(self, contents: ArchiveCommit) -> None:
        """Append the next commit. This fills in its number, hash, time and writer.

        Raises:
            FencedError: another writer has appended a commit.
            DoubtError: a chunk is encrypted with the key of a day that has been closed. The operator takes a commit
                from a later day as proof that the key is out of use, and may be destroying it.
        """
        open_day = find_open_day(datetime.fromtimestamp(self.head.time_ms / 1000, UTC))
        tail = contents.point.tail.chunks if contents.point and contents.point.tail else ()
        if late := [chunk.key.day for chunk in (*contents.chunks, *tail) if chunk.key.day < open_day]:
            raise DoubtError(
                f"the encryption key for {min(late)} can no longer be used, so the archive writer reads the waiting"
                " records again"
            )
        if abs(read_clock_ms() - self._amendments_ms) >= _AMENDMENTS_EVERY_MS:
            self._amendments_ms = read_clock_ms()
            await self._amendments.refresh()
        since, since_ms = self._appended
        # Check both clocks: the monotonic one stops while a machine is suspended, and the other can be set back.
        if max(time.monotonic() - since, (read_clock_ms() - since_ms) / 1000) > _TRUSTED_SECONDS:
            head = await self._chain.find_head(self.head.number)
            if head is not None and head.digest != self.head.digest:
                raise _explain_fencing(head.number)
        try:
            await self._append(contents)
        except NameTakenError:
            await self._chain.find_head(self.head.number)  # raises if that object isn't a real commit
            raise _explain_fencing(self.head.number + 1) from None

    async def _append(self, contents: ArchiveCommit) -> None:
        """Write ``contents`` as the next commit, and make it the head. Raise `NameTakenError` if its number exists."""
        began = (time.monotonic(), read_clock_ms())
        number = self.head.number + 1
        stuck = {place: why for place, why in contents.stuck.items() if place != WRITER_CLOCK}
        if (skew := self.clock.explain_skew()) is not None:
            stuck[WRITER_CLOCK] = skew
        commit = replace(
            contents,
            stuck=stuck,
            number=number,
            previous=self.head.digest,
            writer=self._writer,
            time_ms=max(self.clock.read_ms(), self.head.time_ms),
            timeline=self._assignment.timeline,
            kafka_id=self._assignment.kafka_id,
            point_commit=self.head.point_commit if contents.point is None else number,
        )
        self.clock.note_commit(commit.time_ms)
        self.head = await self._chain.append(commit)
        self._appended = began


def _explain_fencing(number: int) -> FencedError:
    return FencedError(f"another archive writer has written archive commit {number}, so this writer has stopped")


class HeldRun(NamedTuple):
    """A small run that waits for more records of its partition, and the key that will encrypt it."""

    run: BatchRun
    key_id: KeyId
    key: bytes


class PackUploads:
    """Collects runs in packs, and uploads each when it is full. Small runs of a partition are joined first.

    ``window`` determines the size at which a pack is full.
    """

    def __init__(
        self,
        store: ObjectStore,
        archive_id: str,
        list_erased: Callable[[], Sequence[ErasedKey]],
        clock: WriterClock,
        window: TransferWindow,
    ) -> None:
        self._store = store
        self._window = window
        self._clock = clock
        self._list_erased = list_erased
        self._archive_id = archive_id
        # The pack that is being filled, and uploaded ones whose memory the next packs can reuse.
        self._builder: PackBuilder | None = None
        self._uploaded: list[PackBuilder] = []
        # Small runs that wait for more records, by partition and by whether they belong to a full copy.
        self._held: dict[tuple[PartitionId, bool], HeldRun] = {}
        self._size = 0
        self._uploads: list[asyncio.Task[list[Chunk]]] = []
        self._running: dict[asyncio.Task[list[Chunk]], int] = {}
        """The uploads that haven't finished, with their sizes."""
        self._slots = asyncio.Semaphore(TRANSFERS)

    def make_separate(self) -> PackUploads:
        """Return an empty collection for the same archive, whose runs share no pack with those of this one."""
        return PackUploads(self._store, self._archive_id, self._list_erased, self._clock, self._window)

    def limit_fetch(self, size: int, fetchers: int) -> int:
        """Reduce the size of a Fetch to one pack, and to its share of all uploads if so many tasks are fetching."""
        return min(size, self._window.transfer_bytes, self._window.total_bytes // fetchers)

    def add(self, place: PartitionId, run: BatchRun, key_id: KeyId, key: bytes, *, base: bool) -> None:
        """Add a run to the current pack. Afterwards the caller may reuse the memory of the run's parts.

        A small run waits, so that it can be joined with the partition's next run if that adjoins it and has the same
        key. ``base`` is true for a run of a full copy, which is never joined with new records.
        """
        self._size += run.size
        if run.size < CHUNK_BYTES // 2:
            run.parts = [b"".join(run.parts)]
        held = self._held.pop((place, base), None)
        if held is not None and (held.run.end, held.key_id) == (run.first, key_id):
            held.run.extend(run)
        else:
            if held is not None:
                self._seal(place, held, base=base)
            held = HeldRun(run, key_id, key)
        if held.run.size < CHUNK_BYTES // 2:
            self._held[place, base] = held
        else:
            self._seal(place, held, base=base)
        if self._size >= self._window.transfer_bytes:
            self._close_pack()

    async def await_room(self) -> None:
        """Wait until the window has room for another pack. Raises the error of any upload that has failed."""
        while len(self._running) >= TRANSFERS or sum(self._running.values()) >= self._window.total_bytes:
            await asyncio.wait(self._running, return_when=asyncio.FIRST_COMPLETED)
        for upload in self._uploads:
            if upload.done():
                upload.result()

    def take_uploads(self) -> list[asyncio.Task[list[Chunk]]]:
        """Close the current pack, and return the uploads of everything added since the last call, in order."""
        self._close_pack()
        uploads, self._uploads = self._uploads, []
        return uploads

    async def close(self) -> None:
        """Cancel the uploads that run."""
        uploads = list(self._running)
        for upload in uploads:
            upload.cancel()
        await asyncio.gather(*uploads, return_exceptions=True)

    def _seal(self, place: PartitionId, held: HeldRun, *, base: bool) -> None:
        """Encrypt a run as one chunk of the current pack, or of a new one, without the records of erased keys."""
        if self._builder is None:
            uploaded = self._uploaded.pop() if self._uploaded else None
            self._builder = PackBuilder(self._archive_id, format_key_day(self._clock.read_ms()), uploaded)
        run = held.run
        erased = self._list_erased()
        if run.first < find_erased_end(place, erased):
            with suppress(CorruptBatchError):  # it is archived as it is, and the erasure's Job reports it
                left = remove_erased(memoryview(bytearray().join(run.parts)), place, erased)
                run.records = sum(batch.records for batch in split_batches(left, "a batch"))
                run.parts = [left]
        self._builder.add(
            run.parts,
            held.key_id,
            held.key,
            place=place,
            first=run.first,
            end=run.end,
            records=run.records,
            min_ms=run.min_ms,
            max_ms=run.max_ms,
            epoch=run.epoch,
            base=base,
        )

    def _close_pack(self) -> None:
        for (place, base), held in self._held.items():
            self._seal(place, held, base=base)
        builder, self._builder, self._held, self._size = self._builder, None, {}, 0
        if builder is not None:
            upload = asyncio.create_task(self._upload(builder))
            upload.add_done_callback(self._note_end)
            self._running[upload] = builder.size
            self._uploads.append(upload)

    async def _upload(self, builder: PackBuilder) -> list[Chunk]:
        async with self._slots:  # The responses of many brokers can fill more packs at the same time.
            with self._window.measure(builder.size):
                chunks = await builder.upload(self._store)
        if len(self._uploaded) < TRANSFERS:
            self._uploaded.append(builder)
        return chunks

    def _note_end(self, upload: asyncio.Task[list[Chunk]]) -> None:
        del self._running[upload]
        if not upload.cancelled():
            # Mark the error as retrieved. The first failure ends the session, and asyncio would log all others.
            upload.exception()
