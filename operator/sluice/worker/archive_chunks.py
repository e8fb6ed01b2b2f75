"""Loads an archive's chunks before a replay's worker reads them, concurrently and in bounded memory.

Adjacent chunks are loaded with one request.
"""

import asyncio
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import zip_longest
from typing import Final

from sluice.archive.erased_keys import remove_erased
from sluice.archive.errors import ArchiveError, BucketUnreachableError, DamagedArchiveError
from sluice.archive.format.packs import PackOpener, describe_chunk
from sluice.archive.reading.replay_read_grants import ArchiveGrant
from sluice.archive.store.interface import SignedReader, open_signed_reader
from sluice.archive.store.retries import retry_request
from sluice.archive.transfer_window import FIRST_READ_BYTES, TransferWindow
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.worker.errors import ArchiveOutageError, RangeLostError

_REQUESTS: Final = 8
_REQUEST_BYTES: Final = 4 * 1024 * 1024
_NEAR: Final = 128 * 1024
"""So many bytes between two chunks cost less than another request."""
AHEAD_BYTES: Final = 32 * 1024 * 1024
TAKEN_BYTES: Final = 16 * 1024 * 1024
_PAUSES: Final = (0.1, 0.5)
"""Before a request is made again. Stores fail now and then, and a new session would abort a transaction."""


class PackReader:
    """Reads packs by grants, with connections that outlast a worker's sessions. ``reader`` replaces HTTP."""

    def __init__(self, reader: SignedReader | None = None) -> None:
        self._given = reader
        self._by_ca: dict[str | None, SignedReader] = {}

    async def read(self, grant: ArchiveGrant, pack: str, at: int, size: int) -> bytes:
        """A part of a pack. Raises as `SignedReader.read`."""
        if self._given is None and grant.ca_pem not in self._by_ca:
            self._by_ca[grant.ca_pem] = open_signed_reader(grant.ca_pem)
        reader = self._given or self._by_ca[grant.ca_pem]
        return await retry_request(lambda: reader.read(grant.urls[pack], at, size), BucketUnreachableError, _PAUSES)

    async def close(self) -> None:
        """Close the connections."""
        for reader in self._by_ca.values():
            await reader.close()


class ChunkLoader:
    """Holds opened chunks without erased records: the next ones of each partition, and the one that it took last."""

    def __init__(self, packs: PackReader) -> None:
        self._packs = packs
        # The granted chunks by the name of their pack, in the order of their positions in it.
        self._by_pack: dict[str, list[Chunk]] = {}
        # For each of this worker's partitions, the offset below which it needs nothing more.
        self._reached: dict[PartitionId, int] = {}
        self._ahead: dict[Chunk, memoryview | Exception | None] = {}
        """None while a chunk is on its way."""
        # The chunk that each partition took last, which its next read may need again.
        self._taken: dict[PartitionId, tuple[Chunk, memoryview]] = {}
        self._ahead_bytes = self._taken_bytes = 0
        self._requests: dict[asyncio.Task[None], int] = {}
        """The unfinished requests, with the sizes of their chunks."""
        self._window = TransferWindow(FIRST_READ_BYTES)

    def use(self, grant: ArchiveGrant) -> None:
        """Load by this grant from now on. No key may have been erased since the one before."""
        self._grant, self._by_pack = grant, defaultdict(list)
        granted = {chunk for window in grant.windows.values() for chunk in window.chunks}
        for chunk in sorted(granted, key=lambda chunk: chunk.at):
            self._by_pack[chunk.pack.name].append(chunk)
        # A request that failed is made again with its new URL.
        self._ahead = {c: data for c, data in self._ahead.items() if c in granted and not isinstance(data, Exception)}
        self._ahead_bytes = sum(chunk.size for chunk in self._ahead)

    def drop(self) -> None:
        """End all requests, and forget all that was loaded."""
        for request in self._requests:
            request.cancel()
        self._ahead, self._taken, self._by_pack = {}, {}, {}
        self._ahead_bytes = self._taken_bytes = 0

    def note_reached(self, place: PartitionId, offset: int) -> None:
        """Note that a partition is this worker's, and needs nothing below ``offset``."""
        self._reached[place] = offset

    async def load(self, wanted: Sequence[Sequence[Chunk]], *, waits: bool) -> None:
        """Begin to load some partitions' next chunks. With ``waits``, return only when one can `take` its first."""
        while True:
            has_one = any(self._is_loaded(chunks[0]) for chunks in wanted)
            self._request_next(wanted, is_urgent=not has_one)
            if has_one or not waits:
                return
            await asyncio.wait(self._requests, return_when=asyncio.FIRST_COMPLETED)

    def take(self, chunk: Chunk, *, raises: bool) -> memoryview | None:
        """A chunk's batches, which the caller must not change; None if they aren't loaded.

        With ``raises``, a failure to load them is raised: `RangeLostError` if the pack is damaged or missing,
        `DoubtError` if the bucket doesn't answer or refuses, and `CorruptBatchError`.
        """
        if self._was_taken(chunk):
            return self._taken[chunk.place][1]
        data = self._ahead.get(chunk)
        if isinstance(data, Exception) and raises:
            raise data
        if not isinstance(data, memoryview):
            return None
        # Keep the chunk as its partition's last one, and drop the oldest of those until it fits the memory limit.
        del self._ahead[chunk]
        self._ahead_bytes -= chunk.size
        if chunk.place in self._taken:
            self._taken_bytes -= self._taken.pop(chunk.place)[0].size
        while self._taken and self._taken_bytes + chunk.size > TAKEN_BYTES:
            self._taken_bytes -= self._taken.pop(next(iter(self._taken)))[0].size
        self._taken[chunk.place] = chunk, data
        self._taken_bytes += chunk.size
        return data

    def _was_taken(self, chunk: Chunk) -> bool:
        return chunk.place in self._taken and self._taken[chunk.place][0] == chunk

    def _is_loaded(self, chunk: Chunk) -> bool:
        return self._ahead.get(chunk) is not None or self._was_taken(chunk)

    def _is_lacking(self, chunk: Chunk) -> bool:
        is_needed = chunk.end > self._reached.get(chunk.place, chunk.end)
        return is_needed and chunk not in self._ahead and not self._was_taken(chunk)

    def _request_next(self, wanted: Sequence[Sequence[Chunk]], *, is_urgent: bool) -> None:
        """Request each partition's first chunk, then each one's second, and so on, until a limit is reached."""
        for depth, turn in enumerate(zip_longest(*wanted)):
            # Urgent first chunks may exceed the memory limit. Partitions that wait for their pace may have used it up.
            may_exceed_limit = is_urgent and depth == 0
            if not self._request_turn(filter(None, turn), may_exceed_limit=may_exceed_limit):
                return

    def _request_turn(self, chunks: Iterable[Chunk], *, may_exceed_limit: bool) -> bool:
        """Request the chunks that are still missing. Returns False if a limit has stopped that."""
        for chunk in chunks:
            is_full = self._ahead_bytes >= AHEAD_BYTES
            if len(self._requests) >= _REQUESTS or (is_full and not may_exceed_limit):
                return False
            if not self._is_lacking(chunk):
                continue
            if sum(self._requests.values()) >= self._window.total_bytes:
                return False
            self._start_request([chunk] if is_full else self._join_neighbours(chunk))
        return True

    def _start_request(self, chunks: Sequence[Chunk]) -> None:
        self._ahead |= dict.fromkeys(chunks)
        size = sum(chunk.size for chunk in chunks)
        self._ahead_bytes += size
        request = asyncio.create_task(self._request(self._grant, chunks))
        self._requests[request] = size
        request.add_done_callback(self._requests.pop)

    def _join_neighbours(self, chunk: Chunk) -> list[Chunk]:
        """Return a chunk with the needed chunks near it in its pack, in the pack's order, to load in one request.

        The byte range ``[begin, end)`` grows forwards and then backwards, until the next chunk is too far away or the
        request would become too large.
        """
        in_pack, together = self._by_pack[chunk.pack.name], [chunk]
        index = bisect_left(in_pack, chunk.at, key=lambda neighbour: neighbour.at)
        begin, end = chunk.at, chunk.at + chunk.size
        most = min(_REQUEST_BYTES, self._window.transfer_bytes)
        for side in (in_pack[index + 1 :], reversed(in_pack[:index])):
            for other in side:
                other_end = other.at + other.size
                is_far = max(other.at - end, begin - other_end) > _NEAR
                if is_far or max(end, other_end) - min(begin, other.at) > most:
                    break
                if self._is_lacking(other):
                    together.append(other)
                    begin, end = min(begin, other.at), max(end, other_end)
        return sorted(together, key=lambda neighbour: neighbour.at)

    async def _request(self, grant: ArchiveGrant, chunks: Sequence[Chunk]) -> None:
        """Load and open chunks of one pack. A failure waits until its chunk is taken, so earlier ones are copied.

        The chunks are read as one range of bytes, decrypted, and stored without the records of erased keys. A chunk
        that fails is stored as its error.
        """
        pack, begin = chunks[0].pack, chunks[0].at
        size = chunks[-1].at + chunks[-1].size - begin
        try:
            with self._window.measure(size):
                sealed = memoryview(await self._packs.read(grant, pack.name, begin, size))
        except Exception as error:  # noqa: BLE001 - `take` raises it
            for chunk in chunks:
                self._keep(chunk, _explain_failure(chunk, error))
            return
        opener = PackOpener(grant.archive_id, pack, grant.keys)
        for chunk in chunks:
            erased = [key for key in grant.erased if key.ends.get(chunk.place, 0) > chunk.first]
            try:
                part = sealed[chunk.at - begin : chunk.at - begin + chunk.size]
                self._keep(chunk, remove_erased(memoryview(opener.open(chunk, part)), chunk.place, erased))
            except Exception as error:  # noqa: BLE001 - `take` raises it
                self._keep(chunk, _explain_failure(chunk, error))
            if erased:  # each record is looked at
                await asyncio.sleep(0)

    def _keep(self, chunk: Chunk, data: memoryview | Exception) -> None:
        if chunk in self._ahead:
            self._ahead[chunk] = data


def _explain_failure(chunk: Chunk, error: Exception) -> Exception:
    if isinstance(error, DamagedArchiveError):
        return RangeLostError(
            f"the archive has lost {describe_chunk(chunk)}: {error}. The records that were already copied remain in"
            " the target",
            advice="After you have put the object back, delete this ReplayJob and apply it again to continue where it"
            " stopped",
        )
    if isinstance(error, ArchiveError):
        return ArchiveOutageError(f"the archive can't be read: {error}")
    return error
