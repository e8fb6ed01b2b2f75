"""The `BatchSource` that reads a replay's records from an archive, and continues in Kafka where the archive ends."""

import asyncio
import math
import sys
import time
from bisect import bisect_right
from collections.abc import AsyncGenerator, Iterable, Sequence
from contextlib import aclosing
from pathlib import Path
from typing import Final

from sluice.archive.erased_keys import cut_batches
from sluice.archive.reading.replay_read_grants import ArchiveGrant, GrantWindow
from sluice.kafka.record_errors import DoubtError
from sluice.kafka.records.batch import FRAME, make_empty_batch
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.archive_chunks import ChunkLoader, PackReader
from sluice.worker.assignment import ArchiveReading
from sluice.worker.chunk_batches import find_batches
from sluice.worker.source import BatchSource, FetchedBatches, MissingOffsets, SourceAnswer, WantedBatches

_REREAD_SECONDS: Final = 0.25
_OPERATOR: Final = (
    "The operator renews this access, so check that the operator is running, and check the Archive's status"
)
_GAP: Final = "aren't in the archive: they have expired there, or were never archived"
_GONE: Final = "were deleted with their topic before they were archived"

_Answer = tuple[TopicPartition, SourceAnswer]


class ArchiveSource:
    """Reads what the archive has by the grant in a file, and the rest from ``live``, which it connects only then.

    Attributes:
        waits_for: the reason why the last read lacked a partition, if only the operator can mend that.
    """

    def __init__(self, reading: ArchiveReading, grant: Path, packs: PackReader, live: BatchSource) -> None:
        self._reading = reading
        self._file = grant
        # The grant file's last content, and the monotonic time at which the file was last read.
        self._file_bytes: bytes | None = None
        self._file_read = -math.inf
        self._grant: ArchiveGrant | None = None
        # The reason why `_grant` is None, for messages.
        self._no_grant = ""
        # The first grant's count of erasures. A change of it ends the session.
        self._erasures: int | None = None
        self._loader = ChunkLoader(packs)
        self._live = live
        # The names and ids of the topics that `live` has opened.
        self._live_topics: set[tuple[str, str]] = set()
        self._deleted: dict[TopicPartition, int] = {}
        """Offsets after the archive's end that Kafka doesn't have any more."""
        self.waits_for = ""

    async def connect(self) -> None:
        """Nothing is reached before it is needed."""

    async def open(self, topics: Iterable[tuple[str, str]]) -> None:
        """An archive also has topics that are gone, and the grant says which may be read."""

    def group(self, places: Iterable[TopicPartition]) -> Iterable[Sequence[TopicPartition]]:
        return [all_places] if (all_places := list(places)) else []

    def close(self) -> None:
        self._loader.drop()
        self._live.close()

    async def read(
        self, wanted: Sequence[WantedBatches], size: int, *, unopened: bool = False
    ) -> AsyncGenerator[_Answer]:
        self._reread_grant()
        # Each partition is read from the archive, read from Kafka, or reported as missing.
        archived, live, missing = self._divide(wanted)
        for answer in missing:
            yield answer
        if archived:
            # Wait for the bucket only if there is nothing else to return.
            await self._loader.load([chunks for _, chunks in archived], waits=not (live or missing))
            self._reread_grant()  # loading may have taken long
            bytes_left = size
            for want, chunks in archived:
                if bytes_left > 0 and (records := self._take(want, chunks, min(want.size, bytes_left))):
                    bytes_left -= len(records)
                    yield want.place, FetchedBatches(memoryview(records), ())
        if live:
            async with aclosing(self._read_live(live, size, unopened=unopened)) as answers:
                async for answer in answers:
                    yield answer
        if not (archived or live or missing):
            await asyncio.sleep(_REREAD_SECONDS)

    def _reread_grant(self) -> None:
        """Read the file with the operator's temporary access to the archive again, unless it was read just now.

        If the file is missing or invalid, the grant becomes None, and reads wait. Raise `DoubtError` if a record key
        was erased since the last grant, so that the session drops the records that it has read ahead.
        """
        if time.monotonic() - self._file_read < _REREAD_SECONDS:
            return
        self._file_read = time.monotonic()
        try:
            if (data := self._file.read_bytes()) == self._file_bytes:
                return
            grant = ArchiveGrant.from_bytes(data)
            if grant.archive_id != self._reading.archive_id:
                raise ValueError("its access grant is for a different archive than the planned one")
        except (OSError, ValueError) as error:
            self._no_grant = "its access grant is missing" if isinstance(error, FileNotFoundError) else str(error)
            self._file_bytes = self._grant = None
            self._loader.drop()
            return
        if self._erasures not in (None, grant.erasures):
            raise DoubtError("a key was erased from the archive, so the worker reads its prefetched records again")
        self._file_bytes, self._grant, self._erasures = data, grant, grant.erasures
        self._loader.use(grant)

    def _divide(
        self, wanted: Sequence[WantedBatches]
    ) -> tuple[list[tuple[WantedBatches, Sequence[Chunk]]], list[WantedBatches], list[_Answer]]:
        """Sort the wanted partitions by where their next offset can be read.

        Return those to read from the archive with their remaining chunks, those to read from Kafka, and the answers for
        those whose next offsets are missing. A partition that has to wait is in no list, and ``waits_for`` is set to
        the reason.
        """
        archived: list[tuple[WantedBatches, Sequence[Chunk]]] = []
        live: list[WantedBatches] = []
        missing: list[_Answer] = []
        if self._grant is None:
            self.waits_for = f"the worker has no access to the archive, because {self._no_grant}. {_OPERATOR}"
            return archived, live, missing
        self.waits_for = ""
        for want in wanted:
            # The grant covers the offsets from `window.start` to `window.end`, but the archive may contain more.
            window = self._grant.windows.get(PartitionId(want.topic_id, want.place.partition))
            offset = want.offset
            if window is None or offset < window.start or window.end <= offset < window.archived_end:
                self.waits_for = (
                    f"the worker's temporary access to the archive doesn't cover offset {offset} of {want.place}."
                    f" {_OPERATOR}"
                )
            elif offset < window.end:
                chunks = _find_chunks_from(window, offset)
                next_archived = _find_first_offset(chunks, window)
                if next_archived <= offset:
                    archived.append((want, chunks))
                    self._loader.note_reached(chunks[0].place, offset)
                else:
                    missing.append((want.place, MissingOffsets(next_archived, _GAP)))
            elif want.topic_id not in self._reading.live:
                missing.append((want.place, MissingOffsets(sys.maxsize, _GONE)))
            elif self._deleted.get(want.place) == offset and self._is_still_archived(want):
                self.waits_for = (
                    f"Kafka has deleted offset {offset} of {want.place}, but the archive doesn't contain that offset "
                    "yet, and doesn't list it as a gap. Check the Archive's status to see whether the archive writer "
                    "is running"
                )
            else:
                live.append(want)
        return archived, live, missing

    def _is_still_archived(self, want: WantedBatches) -> bool:
        """Whether the archive may yet get records that Kafka has deleted, or list them as a gap."""
        return self._grant is None or want.topic_id not in self._grant.left_out

    def _take(self, want: WantedBatches, chunks: Sequence[Chunk], size: int) -> bytearray:
        """Return about ``size`` bytes of batches from the wanted offset on, out of the chunks that are loaded.

        Stop at a gap between chunks, or at a chunk that isn't loaded yet. The error of a chunk that failed to load is
        raised only if there are no earlier records to return.
        """
        records = bytearray()
        offset = want.offset
        for chunk in chunks:
            if chunk.end <= offset:
                continue
            if chunk.first > offset or len(records) >= size:
                break
            data = self._loader.take(chunk, raises=not records)
            if data is None:
                break
            begin, end, following = find_batches(data, offset, chunk.end, size - len(records))
            if records and end > begin and FRAME.unpack_from(data, begin)[0] < offset:
                break  # it has records that came already, and only a read's first batch may have such
            offset = _append_batches(records, data[begin:end], chunk, following)
        self._loader.note_reached(chunks[0].place, offset)
        return records

    async def _read_live(
        self, wanted: Sequence[WantedBatches], size: int, *, unopened: bool
    ) -> AsyncGenerator[_Answer]:
        """Yield about ``size`` bytes of the wanted partitions from Kafka instead of the archive.

        If Kafka has deleted a wanted offset that the archive may still receive, nothing is reported as missing. The
        offset is recorded in ``_deleted``, so that the partition waits for the archive.
        """
        await self._open_live(wanted)
        by_place = {want.place: want for want in wanted}
        for group in self._live.group(by_place):
            asked = [by_place[place] for place in group]
            async with aclosing(self._live.read(asked, size, unopened=unopened)) as answers:
                async for place, part in answers:
                    is_deleted = isinstance(part, MissingOffsets) and part.first is not None
                    if is_deleted and self._is_still_archived(by_place[place]):
                        self._deleted[place] = by_place[place].offset  # the archive's writer may have been in time
                        continue
                    if isinstance(part, FetchedBatches):
                        size -= len(part.records)
                    yield place, part
            if size <= 0:
                return

    async def _open_live(self, wanted: Sequence[WantedBatches]) -> None:
        """Open the wanted topics in Kafka, unless they are open already. The first call connects to Kafka."""
        topics = {(want.place.topic, want.topic_id) for want in wanted} - self._live_topics
        if not topics:
            return
        if not self._live_topics:
            await self._live.connect()
        await self._live.open(topics)
        self._live_topics |= topics


def _find_first_offset(chunks: Sequence[Chunk], window: GrantWindow) -> int:
    """The first offset of a window's remaining chunks, or the window's end if none remain."""
    return chunks[0].first if chunks else window.end


def _append_batches(records: bytearray, batches: memoryview, chunk: Chunk, following: int | None) -> int:
    """Append ``batches``, which come from ``chunk``, to ``records``, and return the next offset to read.

    ``following`` is the offset after the last of the batches. It is None if they are the chunk's last batches but stop
    before its end, because transaction markers and removed records also use offsets.
    """
    if following is None:
        records += batches
        # An empty batch moves the reader to the chunk's end. It carries the leader epoch of that offset, which Kafka
        # checks if the replay continues in the live topic.
        records += make_empty_batch(chunk.end - 1, chunk.epoch)
        return chunk.end
    # The last batch can extend beyond the offsets that this chunk is used for. The next chunk provides those.
    if following > chunk.end:
        records += cut_batches(batches, chunk.end)
        return chunk.end
    records += batches
    return following


def _find_chunks_from(window: GrantWindow, offset: int) -> Sequence[Chunk]:
    return window.chunks[bisect_right(window.chunks, offset, key=lambda chunk: chunk.end) :]
