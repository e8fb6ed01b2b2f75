"""Reads, decrypts and checks everything in an archive that hasn't expired.

That can take days, and nothing waits for it. The operator adds an amendment before it deletes an object or drops a key,
so a finding counts only if the archive has no new amendment afterwards.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from operator import attrgetter
from typing import Final

from sluice.archive.catalog.damage import MOST_DAMAGED_COPIES, assess_damage, join_damaged
from sluice.archive.catalog.offsets_and_chunks import PartitionExtent
from sluice.archive.errors import (
    ArchiveError,
    ArchiveKeyError,
    BucketUnreachableError,
    DamagedArchiveError,
    KeyManagerUnreachableError,
)
from sluice.archive.format.chain import (
    FAN_OUT,
    AmendmentLink,
    amendment_name,
    commit_name,
    find_last_link,
    refuse_broken_link,
    summary_name,
)
from sluice.archive.format.packs import open_chunk
from sluice.archive.format.summaries import CommitSummary, decode_summary, summarize_commit
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.sealing import parsing
from sluice.archive.reading.tails import include_readable_tail
from sluice.archive.repository import ArchiveRepository
from sluice.concurrent_tasks import iterate_cooperatively, run_concurrently
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.plan.archive.amendments import Amendment, Amendments
from sluice.plan.archive.commits import (
    ArchiveCommit,
    Chunk,
    DamagedCopy,
    GapCause,
    KeyId,
    Pack,
    PartitionId,
    RestorePoint,
    count_covered,
)
from sluice.plan.archive.offset_ranges import subtract_ranges
from sluice.plan.archive.repairs import PartitionDamage, is_repaired

MOST_FINDINGS: Final = 1000
_MOST_BLOCKING: Final = 100
_FEWEST_COMMITS: Final = 4
_MOST_COMMITS: Final = 64
_PARTITIONS_AT_ONCE: Final = 16_000
"""Commits are checked side by side, as many as have this number of partitions together. That bounds their memory."""
_LARGE_BYTES: Final = 512 * 1024
_LARGE_AT_ONCE: Final = 4
"""So many reads of more than `_LARGE_BYTES` are in memory."""
_PAUSES: Final = (1.0, 5.0, 30.0)
"""Seconds before a check is tried again. One of millions of requests will fail, and a new pod would begin anew."""


@dataclass(frozen=True, kw_only=True)
class ArchiveFinding:
    """Damage to the object ``name``. ``message`` has cause and remedy.

    If it concerns records, they are the offsets ``[first, end)`` of ``place``, in the topic named ``topic``.
    """

    name: str
    message: str
    topic: str = ""
    place: PartitionId | None = None
    first: int = 0
    end: int = 0

    def __str__(self) -> str:
        if self.place is None:
            return self.message
        where = f"topic {self.topic or self.place.topic_id}, partition {self.place.partition}"
        return f"{where}, offsets {self.first} to {self.end - 1}: {self.message}"


@dataclass(kw_only=True)
class ArchiveVerification:
    """The progress, and then the result. ``commits`` of those from ``first_commit`` to ``last_commit`` are done.

    Attributes:
        chunks: how many were found intact. They have ``records``, copies included, in ``size`` bytes.
        point_ms: the time of the newest restore point, if there is one.
        findings: the first `MOST_FINDINGS`. ``unlisted`` counts the others.
        damaged: the chunks that couldn't be read, joined. ``damaged_chunks`` counts them.
        has_only_damaged: all defects are such chunks, and ``damaged`` has them all.
        damage: the state of their offsets. Those that are repaired have no finding. ``names`` are by topic id.
    """

    first_commit: int = 1
    last_commit: int = 0
    commits: int = 0
    chunks: int = 0
    records: int = 0
    size: int = 0
    point_ms: int | None = None
    findings: list[ArchiveFinding] = field(default_factory=list)
    unlisted: int = 0
    damaged: list[DamagedCopy] = field(default_factory=list)
    damaged_chunks: int = 0
    has_only_damaged: bool = True
    damage: Mapping[PartitionId, PartitionDamage] = field(default_factory=dict)
    names: Mapping[str, str] = field(default_factory=dict)

    @property
    def all_commits(self) -> int:
        """The value of ``commits`` at the end."""
        return max(0, self.last_commit - self.first_commit + 1)

    def note(self, finding: ArchiveFinding) -> None:
        """Add a finding, unless it is known."""
        if len(self.findings) >= MOST_FINDINGS:
            self.unlisted += 1
        elif finding.place is not None or not any(finding.message.startswith(noted.message) for noted in self.findings):
            self.findings.append(finding)

    def add(self, part: ArchiveVerification) -> None:
        """Add the findings and amounts of one check."""
        for finding in part.findings:
            self.note(finding)
        self.chunks += part.chunks
        self.records += part.records
        self.size += part.size
        self.unlisted += part.unlisted
        self.damaged += part.damaged
        self.damaged_chunks += len(part.damaged)
        if len(self.damaged) > 2 * MOST_DAMAGED_COPIES:
            self.join_damaged()

    def join_damaged(self) -> None:
        """Join ``damaged``. Of too many the latest stay, since Kafka is likeliest to have these."""
        joined = sorted(join_damaged(self.damaged), key=attrgetter("last_commit"))
        self.has_only_damaged &= len(joined) <= MOST_DAMAGED_COPIES
        self.damaged = joined[-MOST_DAMAGED_COPIES:]

    @contextmanager
    def noting(self, name: str) -> Iterator[None]:
        """Note damage to an object, and go on after the block."""
        try:
            yield
        except (DamagedArchiveError, ArchiveKeyError) as error:
            self.note(ArchiveFinding(name=name, message=str(error)))


async def verify_archive(
    repository: ArchiveRepository, on_progress: Callable[[ArchiveVerification], None] = lambda _: None
) -> ArchiveVerification:
    """Check an archive, and go on after damage. It writes nothing, and reads past the repository's catalog.

    Raises `ArchiveError` if the archive can't be checked: the bucket or the key manager fails, the index keys don't
    open, or the format is newer.
    """
    blocking = await _find_blocking_objects(repository)
    return await _Verifier(repository.without(*blocking), on_progress, blocking).run()


async def _find_blocking_objects(repository: ArchiveRepository) -> dict[str, str]:
    """Find the objects that prevent opening the archive because they don't decrypt, and return their errors by name.

    The archive is opened again and again, each time without the objects found so far. An object has to fail twice in a
    row.
    """
    blocking: dict[str, str] = {}
    suspect = None
    while len(blocking) < _MOST_BLOCKING:
        rest = repository.without(*blocking)
        try:
            await rest.catalog.refresh()
            await rest.keyrings.list_roots()
        except ArchiveError as error:
            if (name := error.blocking_object) is not None:
                if name == suspect:  # at the first attempt, its index key may have come a moment too late
                    blocking[name] = str(error)
                suspect = name
                continue
        return blocking  # the checks meet any other error again
    raise DamagedArchiveError(
        f"too many objects can't be decrypted, so they aren't all listed. One example: {[*blocking.values()][-1]}"
    )


class _Verifier:
    def __init__(
        self,
        repository: ArchiveRepository,
        on_progress: Callable[[ArchiveVerification], None],
        blocking: Mapping[str, str],
    ) -> None:
        self._repository, self._catalog, self._store = repository, repository.catalog, repository.store
        self._on_progress = on_progress
        self._result = ArchiveVerification(
            findings=[ArchiveFinding(name=name, message=message) for name, message in blocking.items()]
        )
        self._has_amendments = True
        self._large_reads = asyncio.Semaphore(_LARGE_AT_ONCE)
        self._open_blocks: dict[int, CommitSummary] = {}
        """By level, the summary of the block so far, if all its commits were intact."""

    async def run(self) -> ArchiveVerification:
        """Check the keys, the amendments, all commits with their records, and the newest restore point."""
        catalog, result = self._catalog, self._result
        await self._repository.keyrings.index_keys()
        with result.noting("keys"):
            await self._repository.keyrings.list_roots()
        await self._confirm(self._find_head)
        await self._check_amendments()
        result.first_commit = catalog.first_commit
        if catalog.head:
            result.last_commit = catalog.head.number
        else:
            result.last_commit = await find_last_link(self._store, "commits", result.first_commit - 1)
        self._on_progress(result)
        await self._check_commits()
        await self._confirm(self._check_point)
        if not result.findings:
            await self._confirm(self._check_last_amendment)
        # Each damaged chunk has one finding, so any further finding is a defect of another kind.
        result.has_only_damaged &= len(result.findings) + result.unlisted == result.damaged_chunks
        if result.damaged:
            await self._confirm(self._drop_repaired)
        return result

    async def _drop_repaired(self, found: ArchiveVerification) -> None:
        """Remove the findings about damaged chunks that have been repaired by another copy of their offsets.

        This changes the overall result. ``found`` only receives errors that occur while the damage is assessed.
        """
        result = self._result
        result.join_damaged()
        with found.noting("commits"):
            result.damage = await assess_damage(self._catalog, result.damaged)
            result.names = {topic.topic_id: topic.name for topic in await self._catalog.topics()}
        if found.findings:
            result.has_only_damaged = False
        elif result.has_only_damaged and is_repaired(result.damage):
            result.findings, result.unlisted = [], 0
        else:
            repaired = {place: damage.repaired for place, damage in result.damage.items()}
            result.findings = [
                finding
                for finding in result.findings
                if finding.place not in repaired
                or subtract_ranges([(finding.first, finding.end)], repaired[finding.place])
            ]

    async def _confirm[T](self, check: Callable[[ArchiveVerification], Awaitable[T]]) -> T:
        """Run a check, add its findings to the result, and return its value.

        The operator may delete objects during a verification, but adds an amendment first. So a check with findings is
        repeated if there are new amendments or index keys, and only its last run counts. It is also repeated a few
        times if the bucket or the key manager is unreachable.
        """
        catalog, pauses = self._catalog, list(_PAUSES)

        def count_changes() -> tuple[int, int]:
            return catalog.amendments.count, len(catalog.commit_chain.objects.index_keys)

        while True:
            before, found = count_changes(), ArchiveVerification()
            try:
                value = await check(found)
                if found.findings:
                    await self._catch_up()
            except BucketUnreachableError, KeyManagerUnreachableError:
                if not pauses:
                    raise
                await asyncio.sleep(pauses.pop(0))
                continue
            if not found.findings or count_changes() == before:
                self._result.add(found)
                return value

    async def _catch_up(self) -> None:
        """Read new amendments. Raises `ArchiveKeyError` if the root key was rotated, or Vault's token has ended."""
        repository = self._repository
        with suppress(DamagedArchiveError):  # `_find_head` reports that, at the start and at the end
            await Keyrings(self._store, repository.identity.archive_id, repository.keyrings.root_key).index_keys()
        if not self._has_amendments:
            return
        for _ in range(2):  # a new index key may come between the two reads
            with suppress(DamagedArchiveError, ArchiveKeyError):
                await self._catalog.refresh_amendments()
                return

    async def _find_head(self, found: ArchiveVerification) -> None:
        with found.noting("commits"):
            await self._catalog.refresh()

    async def _check_last_amendment(self, found: ArchiveVerification) -> None:
        with found.noting("amendments"):
            await self._repository.missing.require_last_amendment()

    async def _check_amendments(self) -> None:
        """Read all amendments in groups, and check that each one fits those before it."""
        chain = self._catalog.amendment_chain
        last = await find_last_link(self._store, "amendments", chain.amendments.count)
        total = Amendments()
        previous: str | None = ""
        for first in range(1, last + 1, FAN_OUT):
            numbers = range(first, min(first + FAN_OUT, last + 1))
            links = await run_concurrently(*(self._confirm(partial(self._read_amendment, n)) for n in numbers))
            total = self._check_links(dict(zip(numbers, links, strict=True)), total, previous)
            previous = links[-1].digest if links[-1] else None
        # The remaining checks use the amendments that could be read, so that they don't report expired objects.
        if self._result.findings and not chain.amendments.count:
            chain.amendments = total
            self._has_amendments = False

    def _check_links(
        self, links: Mapping[int, AmendmentLink | None], total: Amendments, previous: str | None
    ) -> Amendments:
        """Check that consecutive amendments fit those before them, and return the new sum of all.

        ``previous`` is the hash of the link before the first one. It is None, like a link, if that can't be read.
        """
        not_added: list[Amendment] = []
        for number, link in links.items():
            if link is None:
                previous = None
                continue
            is_broken = previous is not None and previous != link.previous
            if link.earlier is not None:
                total = total.add(*not_added)
                has_all_earlier = total.count == number - 1
                is_broken |= has_all_earlier and not _agree(link.earlier, total)
                total = link.earlier
                not_added = []
            if is_broken:
                name = amendment_name(number)
                self._result.note(ArchiveFinding(name=name, message=str(refuse_broken_link(name))))
            not_added.append(link.amendment)
            previous = link.digest
        return total.add(*not_added)

    async def _read_amendment(self, number: int, found: ArchiveVerification) -> AmendmentLink | None:
        with found.noting(name := amendment_name(number)):
            await self._fetch(name, found)
            return await self._catalog.amendment_chain.read(number)
        return None

    async def _check_commits(self) -> None:
        """Check all unexpired commits in concurrent batches, and then their hashes and summaries in order."""
        result = self._result
        at_once = _FEWEST_COMMITS
        # The hash that the next commit has to refer to. None if the previous commit has expired or is damaged.
        previous: str | None = "" if result.first_commit == 1 else None
        while (first := result.first_commit + result.commits) <= result.last_commit:
            numbers = range(first, min(first + at_once, result.last_commit + 1))
            commits = await run_concurrently(*(self._confirm(partial(self._check_commit, n)) for n in numbers))
            for number, commit in zip(numbers, commits, strict=True):
                if commit is None:
                    self._open_blocks.clear()
                    previous = None
                else:
                    self._check_previous_hash(number, commit, previous)
                    await self._check_summaries(summarize_commit(commit))
                    room = _PARTITIONS_AT_ONCE // max(1, len(commit.positions), len(commit.chunks))
                    at_once = max(_FEWEST_COMMITS, min(room, _MOST_COMMITS))
                    previous = commit.digest
                result.commits += 1
            self._on_progress(result)

    def _check_previous_hash(self, number: int, commit: ArchiveCommit, previous: str | None) -> None:
        """Report if a commit doesn't refer to the hash ``previous``, which is None if it is unknown."""
        if previous is not None and commit.previous != previous:
            name = commit_name(number)
            self._result.note(ArchiveFinding(name=name, message=str(refuse_broken_link(name))))
            self._open_blocks.clear()

    async def _fetch(self, name: str, result: ArchiveVerification) -> bytes:
        """Return an object's authentic bytes. If only its oldest version has them, add a finding to ``result``."""
        objects = self._catalog.commit_chain.objects
        if (newest := await self._store.get(name)) is not None and objects.is_authentic(name, newest):
            return newest
        oldest = await objects.require(name)
        message = (
            f"the object {name} was deleted or overwritten, and readers use its oldest version; "
            "find out who has changed it, and remove its later versions and delete markers"
        )
        result.note(ArchiveFinding(name=name, message=message))
        return oldest

    async def _check_commit(self, number: int, found: ArchiveVerification) -> ArchiveCommit | None:
        """Check a commit with its chunks, unless it has expired."""
        commit = None
        if number >= self._catalog.first_commit:
            with found.noting(name := commit_name(number)):
                commit = self._catalog.commit_chain.decode(number, await self._fetch(name, found))
                packs: dict[Pack, list[Chunk]] = {}
                for chunk in await self._catalog.replace_chunks(commit):
                    packs.setdefault(chunk.pack, []).append(chunk)
                for chunks in packs.values():
                    is_large = chunks[-1].at + chunks[-1].size - chunks[0].at > _LARGE_BYTES
                    async with self._large_reads if is_large else nullcontext():
                        await self._check_pack(commit, chunks, found)
        return commit

    async def _check_pack(self, commit: ArchiveCommit, chunks: Sequence[Chunk], found: ArchiveVerification) -> None:
        """Decrypt and check these chunks of one pack, and add the counts and any damage to ``found``.

        The chunks are loaded with one request. If that fails because of damage, each chunk is loaded separately.
        """
        pack = chunks[0].pack
        start = min(chunk.at for chunk in chunks)
        size = max(chunk.at + chunk.size for chunk in chunks) - start
        try:
            sealed = await self._repository.read_sealed(chunks, start, size)
        except DamagedArchiveError:
            sealed = None  # if it is only too short, some chunks are intact
        keys: dict[KeyId, bytes] = {}
        async for chunk in iterate_cooperatively(chunks):
            try:
                if sealed is None:
                    data = await self._repository.read_stored(chunk)
                else:
                    if chunk.key not in keys:
                        keys |= await self._repository.keyrings.get([chunk.key])
                    part = sealed[chunk.at - start :][: chunk.size]
                    data = open_chunk(self._repository.identity.archive_id, chunk, keys[chunk.key], part)
                _check_batches(chunk, data)
            except (DamagedArchiveError, ArchiveKeyError) as error:
                topic = commit.names.get(chunk.place.topic_id, "")
                found.note(
                    ArchiveFinding(
                        name=pack.name,
                        message=str(error),
                        topic=topic,
                        place=chunk.place,
                        first=chunk.first,
                        end=chunk.end,
                    )
                )
                found.damaged.append(DamagedCopy(*chunk[:3], chunk.base, commit.number, commit.number))
            else:
                found.chunks += 1
                found.records += chunk.records
                found.size += chunk.size

    async def _check_summaries(self, part: CommitSummary, level: int = 1) -> None:
        """Add a commit or a block to the block above it. Once that is complete, compare it with its stored summary.

        A block of ``level`` covers 64 ** ``level`` commits. It is only checked if it was seen from its start.
        """
        # The part is the first one of its block.
        if (part.last - FAN_OUT ** (level - 1)) % FAN_OUT**level == 0:
            self._open_blocks[level] = CommitSummary()
        if level not in self._open_blocks:
            return
        self._open_blocks[level].add(part)
        # More parts of the block follow.
        if part.last % FAN_OUT**level:
            return
        expected = self._open_blocks.pop(level)
        await self._confirm(partial(self._check_summary, summary_name(level, part.last), expected))
        await self._check_summaries(expected, level + 1)

    async def _check_summary(self, name: str, expected: CommitSummary, found: ArchiveVerification) -> None:
        if (data := await self._store.get(name)) is None:
            return
        with suppress(DamagedArchiveError, ArchiveKeyError), parsing(name):
            if decode_summary(self._catalog.commit_chain.objects.open(name, data)) == expected:
                return
        message = (
            f"the summary object {name} doesn't match the archive commits that it summarizes; delete the summary "
            "object; no data is lost if you do"
        )
        found.note(ArchiveFinding(name=name, message=message))

    async def _check_point(self, found: ArchiveVerification) -> None:
        """Check the point that is the newest by now: that of the start may have expired."""
        if self._catalog.head is not None:
            await self._find_head(found)
        with found.noting("commits"):
            try:
                await self._find_missing_offsets(found)
            except DamagedArchiveError as error:
                # For a lost commit, the catalog also tells how to give up all later ones. That is no repair.
                raise (error.__cause__ if isinstance(error.__cause__, DamagedArchiveError) else error) from None

    async def _check_tail(self, point: RestorePoint, found: ArchiveVerification) -> None:
        """Check the tail of the newest point. No new copy could repair that of an older one."""
        tail = (await include_readable_tail(self._repository, point)).tail
        if not tail:
            return
        for chunk in tail.chunks:
            with found.noting(chunk.pack.name):
                await self._repository.read_stored(chunk)

    async def _find_missing_offsets(self, found: ArchiveVerification) -> None:
        """Add a finding for each range of offsets that the newest restore point needs, but the archive
        doesn't contain.
        """
        commit = await self._catalog.find_point()
        if commit is None or commit.point is None:
            return
        self._result.point_ms = commit.point.time_ms
        await self._check_tail(commit.point, found)
        finding = ArchiveFinding(
            name=commit_name(commit.number),
            message="Kafka had these offsets at the newest restore point, but they are missing from the archive; "
            "check that the archive writer is running and keeping up, and verify again after it has created a new "
            "restore point and a new full copy of the topic",
        )
        for topic in commit.point.topics:
            extents = await self._catalog.extents(topic.topic_id, as_of=commit.number)
            for number, (start, end) in enumerate(zip(topic.starts, topic.ends, strict=True)):
                place = PartitionId(topic.topic_id, number)
                for first, stop in _list_unexplained_holes(extents.get(number), start, end):
                    found.note(replace(finding, topic=topic.name, place=place, first=first, end=stop))


def _agree(earlier: Amendments, total: Amendments) -> bool:
    """Whether an amendment's sum fits those before it. It may lack erased and replaced keys that have no effect."""

    def outline(amendments: Amendments) -> object:
        return (
            amendments.timelines,
            amendments.expiry.first_commit,
            amendments.expiry.kept,
            [key.erasure for key in amendments.erased],
        )

    return outline(earlier) == outline(total)


def _list_unexplained_holes(extent: PartitionExtent | None, start: int, end: int) -> list[tuple[int, int]]:
    """The parts of ``[start, end)`` that the archive doesn't contain, unless Kafka had deleted all of a part."""
    if extent is None:
        return [(start, end)] if start < end else []
    # Kafka may delete records between a point's time and their Fetch. The writer has recorded that gap.
    deleted = [(gap.first, gap.end) for gap in extent.gaps if gap.cause is GapCause.EXPIRED]
    holes = extent.missing(start, end)
    return [(first, stop) for first, stop in holes if count_covered(deleted, first, stop) < stop - first]


def _check_order(chunk: Chunk, batches: Sequence[RecordBatch]) -> None:
    """Raise `CorruptBatchError` unless the batches ascend, overlap the chunk's offsets, and include no marker."""
    offset = -1
    for batch in batches:
        if batch.base_offset < offset or batch.base_offset >= chunk.end or batch.next_offset <= chunk.first:
            raise CorruptBatchError(f"the batch at offset {batch.base_offset} is out of place")
        if batch.control:
            raise CorruptBatchError(f"the batch at offset {batch.base_offset} is a transaction's marker")
        offset = batch.next_offset


def _check_totals(chunk: Chunk, batches: Sequence[RecordBatch]) -> None:
    """Raise `CorruptBatchError` unless the chunk's record count and latest timestamp fit its batches."""
    # The first and the last batch may reach beyond the chunk's offsets.
    inside = [batch for batch in batches if chunk.first <= batch.base_offset and batch.next_offset <= chunk.end]
    fewest = sum(batch.records for batch in inside)
    most = sum(batch.records for batch in batches)
    if not fewest <= chunk.records <= most:
        raise CorruptBatchError(
            f"the archive commit lists a record count of {chunk.records}, but the batches contain {most}"
        )
    if any(batch.records and batch.max_timestamp > chunk.max_ms for batch in inside):
        raise CorruptBatchError("a batch has a later timestamp than the newest one listed in its archive commit")


def _check_batches(chunk: Chunk, data: memoryview) -> None:
    """Raise `DamagedArchiveError` unless the batches are whole, in order, and what the chunk says."""
    try:
        batches = list(split_batches(data, "a batch"))
        if sum(len(batch.view) for batch in batches) != len(data):
            raise CorruptBatchError("the last batch is incomplete")
        _check_order(chunk, batches)
        _check_totals(chunk, batches)
    except CorruptBatchError as error:
        raise DamagedArchiveError(
            f"the object {chunk.pack.name} hasn't been changed since it was written, but its records are invalid"
            f" ({error}); report this as a bug in Sluice, and exclude these offsets from replays"
        ) from error
