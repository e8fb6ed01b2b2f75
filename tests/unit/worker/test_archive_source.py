"""A worker that reads an archive, and goes on in the live log: each record once and in order, or a sentence why not."""

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from kafka.protocol.consumer import FetchRequest

from harness.simulated_engine.world import until
from harness.simulation.bucket import MemoryBucket
from harness.simulation.filled_archive import FilledArchive, NewChunk, read_as_chunks
from harness.simulation.kafka import NewRecord
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import BucketUnreachableError
from sluice.kafka.record_errors import DeniedError
from sluice.kafka.records.batch import assemble_batch
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.plan.archive.commits import Chunk, Gap, GapCause, PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts, bookmarks_of
from sluice.plan.replay.position.source_target_offset_mapping import translate_bookmark
from sluice.schema.schema import VersionMapping
from sluice.worker import archive_chunks, archive_source
from sluice.worker.archive_chunks import PackReader
from sluice.worker.archive_source import ArchiveSource
from sluice.worker.assignment import ArchiveReading, KafkaAccess
from sluice.worker.errors import ExitCode, GaveUpError, RangeLostError, find_exit_code
from sluice.worker.kafka_source import KafkaSource
from sluice.worker.process import Worker
from sluice.worker.selection.record_rules import RecordRules
from sluice.worker.source import FetchedBatches, WantedBatches
from tests.unit.worker.copying import END, SMALL, SOURCE, TARGET, VALUES, Brokers, assignment
from tests.unit.worker.selection.values import encode, guid_of, in_front, order, with_versions

QUICK = replace(SMALL, transaction_ms=20, stall_seconds=60)


@dataclass
class ArchivedSource:
    """The source's partition, of which a test archives and grants what it likes."""

    brokers: Brokers
    bucket: MemoryBucket
    archive: FilledArchive
    file: Path

    @property
    def place(self) -> PartitionId:
        return PartitionId(self.brokers.kafka.topics[SOURCE].id, 0)

    async def read(self, start: int, end: int) -> list[NewChunk]:
        settings = ConnectionSettings(bootstrap_servers=(f"127.0.0.1:{self.brokers.port}",))
        source = KafkaSource(BrokerConnections(lambda: settings, "source"))
        try:
            await source.connect()
            await source.open([(SOURCE, self.place.topic_id)])
            return await read_as_chunks(source, SOURCE, self.place, start, end)
        finally:
            source.close()

    async def store(self, start: int, end: int) -> list[Chunk]:
        """Archive offsets, with a pack for each chunk."""
        return await self.archive.commit(*([chunk] for chunk in await self.read(start, end)))

    async def grant(self, start: int = 0) -> None:
        await self.archive.grant(self.file, {self.place: (start, END)})

    def expire(self, before: int) -> None:
        self.brokers.kafka.delete_records(SOURCE, 0, before)

    async def run(self, *, live: bool = True, **changes: Any) -> Counts | None:
        reading = ArchiveReading(self.archive.id, (self.place.topic_id,) if live else ())
        plan = assignment(self.brokers, archive=reading, **{"limits": QUICK} | changes)
        if not live:
            plan = replace(plan, source=KafkaAccess(()))
        async with asyncio.timeout(60):
            return await Worker(plan, Path("/nowhere"), 0, None, self.file, self.bucket.open_signed_reader()).run()

    @asynccontextmanager
    async def running(self, **changes: Any) -> AsyncIterator[None]:
        """Run a worker beside the block, and then to its end."""
        task = asyncio.create_task(self.run(**changes))
        try:
            yield
            await task
        finally:
            task.cancel()

    async def reach(self, offset: int) -> None:
        await until(lambda: self.brokers.position.offset >= offset)
        assert self.brokers.position.offset == offset


@pytest.fixture
async def source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[ArchivedSource]:
    monkeypatch.setattr(archive_source, "_REREAD_SECONDS", 0.005)
    monkeypatch.setattr(archive_chunks, "_PAUSES", (0, 0))
    bucket = MemoryBucket()
    async with Brokers() as brokers:
        yield ArchivedSource(brokers, bucket, await FilledArchive.create(bucket.open()), tmp_path / "grant")


def write_keyed(source: ArchivedSource, keys: str) -> None:
    """Give the source batches of four records, whose keys take turns."""
    source.brokers.write_source(end=0)
    for first in range(0, END, 4):
        records = (NewRecord(key=keys[n % len(keys)], value=str(n)) for n in range(first, first + 4))
        source.brokers.kafka.produce(SOURCE, 0, *records)


async def test_without_a_live_topic_no_source_cluster_is_needed(source: ArchivedSource) -> None:
    await source.store(0, END)
    await source.grant()
    await source.run(live=False)
    assert source.brokers.values == VALUES


@pytest.mark.parametrize("seam", [0, 62, 64])
async def test_it_goes_on_in_kafka_where_the_archive_ends(source: ArchivedSource, seam: int) -> None:
    source.brokers.write_source((0, 1), (40, 2), (64, 3))
    await source.store(0, seam)
    await source.grant()
    source.expire(seam)
    await source.run(leader_epochs=(3,))
    assert source.brokers.values == VALUES


async def test_a_batch_that_two_chunks_share_comes_once(source: ArchivedSource) -> None:
    for start, end in ((0, 6), (6, 7), (7, END)):
        await source.store(start, end)
    await source.grant()
    await source.run(live=False, limits=replace(QUICK, fetch_bytes=10**6))
    assert source.brokers.values == VALUES


@pytest.mark.parametrize("live", [False, True])
async def test_a_batch_whose_last_records_were_replaced_gives_only_its_first(
    source: ArchivedSource, live: bool
) -> None:
    await source.store(0, 48)
    source.brokers.write_source(end=0)
    for first in range(0, END, 6):
        source.brokers.kafka.produce(SOURCE, 0, *(NewRecord(value=f"new {n}") for n in range(first, first + 6)))
    new = [] if live else await source.read(42, END)
    await source.archive.commit(gaps=[Gap(source.place, 42, 48, GapCause.REPLACED)])
    await source.archive.commit(new)
    await source.grant()
    await source.run(live=live)
    assert source.brokers.values == VALUES[:42] + [b"new %d" % n for n in range(42, END)]


async def test_the_end_of_a_range_that_was_deleted_before_it_was_archived_can_be_skipped(
    source: ArchivedSource,
) -> None:
    await source.store(0, 40)
    await source.grant()
    with pytest.raises(RangeLostError, match=r"40 to 119 were deleted with their topic.*onExpired: Skip"):
        await source.run(live=False)
    assert (await source.run(live=False, skip_expired=True) or Counts()).expired == 80
    assert source.brokers.values == VALUES[:40]


async def test_the_seam_has_the_epoch_of_a_marker_that_the_archive_left_out(source: ArchivedSource) -> None:
    source.brokers.write_source((0, 1), (60, 2), (64, 3))
    *chunks, last = await source.read(0, 64)
    await source.archive.commit([*chunks, last._replace(batches=last.batches[:1])])
    await source.grant()
    await source.run()
    assert source.brokers.values == VALUES[:60] + VALUES[64:]


async def test_a_range_may_end_with_a_marker_in_a_chunk_that_goes_on_in_a_later_epoch(source: ArchivedSource) -> None:
    source.brokers.write_source((0, 1), (64, 2))
    chunks = await source.read(0, 72)
    batches = [batch for chunk in chunks for batch in chunk.batches]
    await source.archive.commit([NewChunk(source.place, 0, 72, batches[:15] + batches[16:], epoch=2)])
    await source.archive.grant(source.file, {source.place: (0, 64)})
    await source.run(end=64, leader_epochs=(1,))
    assert source.brokers.values == VALUES[:60]


async def test_a_live_log_that_has_lost_archived_records_is_not_joined_to_them(source: ArchivedSource) -> None:
    await source.store(0, 64)
    await source.grant()
    source.brokers.write_source((0, 0), (40, 1))
    with pytest.raises(RangeLostError, match="the source lost the records from offset 40 onward"):
        await source.run(leader_epochs=(1,))
    assert source.brokers.values == VALUES[:64]


async def test_when_retention_passes_the_seam_it_waits_for_the_archive(source: ArchivedSource) -> None:
    await source.store(0, 40)
    await source.grant()
    late = await source.read(40, 96)
    source.expire(80)
    fetches = source.brokers.count(FetchRequest)
    async with source.running(skip_expired=True):
        await source.reach(40)
        await until(lambda: source.brokers.count(FetchRequest) > fetches)
        await source.archive.commit(late)
        await source.grant(40)
    assert source.brokers.values == VALUES


async def test_it_stops_waiting_for_deleted_records_when_the_archive_leaves_their_topic_out(
    source: ArchivedSource,
) -> None:
    await source.store(0, 40)
    await source.grant()
    source.expire(80)
    fetches = source.brokers.count(FetchRequest)
    async with source.running(skip_expired=True):
        await source.reach(40)
        await until(lambda: source.brokers.count(FetchRequest) > fetches)
        await source.archive.leave_out(source.place.topic_id)
        await source.grant(40)
    assert source.brokers.values == VALUES[:40] + VALUES[80:]


async def test_deleted_records_of_a_topic_that_is_no_longer_archived_end_the_replay(source: ArchivedSource) -> None:
    await source.store(0, 40)
    await source.archive.leave_out(source.place.topic_id)
    await source.grant()
    source.expire(80)
    with pytest.raises(RangeLostError, match=r"40 to 79.*onExpired: Skip"):
        await source.run()
    assert (await source.run(skip_expired=True) or Counts()).expired == 40


async def test_a_topic_that_is_created_again_is_not_read_after_the_seam(
    source: ArchivedSource, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sluice.worker.lifecycle._DENIED_SECONDS", 0)
    await source.store(0, 40)
    await source.grant()
    plan = assignment(source.brokers)
    routes = (replace(plan.routes[0], source="other"),)
    source.brokers.kafka.create_topic("other", placements=[[0]])
    with pytest.raises(DeniedError, match="created again"):
        await source.run(routes=routes)
    assert source.brokers.position.offset <= 40


@pytest.mark.parametrize("skips", [False, True])
async def test_a_gap_ends_the_replay_unless_it_is_to_be_skipped(source: ArchivedSource, skips: bool) -> None:
    await source.store(0, 40)
    await source.archive.commit(await source.read(48, 80), gaps=[Gap(source.place, 40, 48, GapCause.EXPIRED)])
    await source.grant()
    if skips:
        assert (await source.run(skip_expired=True) or Counts()).expired == 8
    else:
        with pytest.raises(RangeLostError, match="offsets 40 to 47 aren't in the archive"):
            await source.run()
    assert source.brokers.values == VALUES[:40] + (VALUES[48:] if skips else [])


async def test_it_follows_its_window_and_waits_at_its_end(
    source: ArchivedSource, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sluice.archive.reading.replay_read_grants._LONGEST_WINDOW", 5)
    await source.store(0, END)
    fetches = source.brokers.count(FetchRequest)
    async with source.running():
        for start in range(0, END, 40):
            await source.grant(start)
            await source.reach(start + 40)
    assert source.brokers.values == VALUES
    assert source.brokers.count(FetchRequest) == fetches, "Kafka may still have what the archive has erased"


async def test_erased_records_stay_behind_and_bookmarks_lead_past_them(source: ArchivedSource) -> None:
    write_keyed(source, "abbbaaaaaaaa")
    await source.store(0, END)
    await source.archive.repository.catalog.amend(erase_key("uid", b"a", {source.place: END}))
    await source.grant()
    bookmarks = (0, 2, 6, 14, 100, 115)
    await source.run(live=False, bookmarks=(bookmarks,))
    assert source.brokers.values == [value for value in VALUES if int(value) % 12 in (1, 2, 3)]
    copied = {record.offset: int(record.value) for record in source.brokers.target.records()}
    found = [translate_bookmark(bookmarks, bookmarks_of(source.brokers.position.metadata), at) for at in bookmarks]
    assert [copied[offset] for offset in found[:-1]] == [1, 2, 13, 14, 109]
    assert found[-1] == max(copied) + 1


async def test_what_was_loaded_before_an_erasure_is_read_again(source: ArchivedSource) -> None:
    write_keyed(source, "ab")
    first, *_ = await source.store(0, END)
    await source.grant()
    released = asyncio.Event()

    async def delay_first(action: str, name: str) -> None:
        if (action, name) == ("read_signed", first.pack.name) and not released.is_set():
            await released.wait()

    source.bucket.before = delay_first
    async with source.running(live=False):
        await until(lambda: sum(action == "read_signed" for action, _ in source.bucket.requests) == END // 8)
        await source.archive.repository.catalog.amend(erase_key("uid", b"a", {source.place: END}))
        await source.grant()
        await asyncio.sleep(archive_source._REREAD_SECONDS * 2)  # the grant isn't read more often
        released.set()
    assert source.brokers.values == VALUES[1::2]


async def test_the_latest_record_of_each_key_is_found_across_the_seam(source: ArchivedSource) -> None:
    write_keyed(source, "a" * 60 + "b" * 30 + "c" * 30)
    await source.store(0, 80)
    await source.grant()
    source.expire(80)
    await source.run(rules=RecordRules(latest_per_key=True))
    assert source.brokers.values == [b"59", b"89", b"119"]


@pytest.mark.parametrize("fault", ["damage", "lose"])
async def test_a_damaged_pack_ends_the_replay_after_the_records_before_it(source: ArchivedSource, fault: str) -> None:
    name = (await source.store(0, END))[5].pack.name
    await source.grant()
    getattr(source.bucket, fault)(name)
    with pytest.raises(RangeLostError, match=f"has lost offsets 40 to 47 .*{name}.* back from.* apply it again"):
        await source.run(skip_expired=True)
    assert source.brokers.values == VALUES[:40]


async def test_a_store_that_fails_now_and_then_aborts_no_transaction(source: ArchivedSource) -> None:
    await source.store(0, END)
    await source.grant()

    async def fail_once(action: str, name: str) -> None:
        if source.bucket.requests.count((action, name)) == 1:
            raise BucketUnreachableError("busy")

    source.bucket.before = fail_once
    await source.run()
    assert (source.brokers.values, source.brokers.aborts) == (VALUES, 0)


@pytest.mark.parametrize(
    ("cause", "said"),
    [
        ("no grant", "its access grant is missing"),
        ("another archive", "a different archive"),
        ("unreachable", "didn't return a valid response"),
        ("expired", "has expired"),
        ("no writer", "Kafka has deleted offset 0"),
    ],
)
async def test_waiting_in_vain_is_an_outage_that_names_its_cause(source: ArchivedSource, cause: str, said: str) -> None:
    if cause == "no writer":
        source.expire(8)
    else:
        await source.store(0, END)
    if cause != "no grant":
        await source.grant()
    source.bucket.unreachable = cause == "unreachable"
    if cause == "expired":
        source.bucket.clock = lambda: 2**62
    elif cause == "another archive":
        source.archive.id = "other"
    for stall_seconds in (0.1, 1, 10, 40):  # on a busy machine a worker gives up before it has met the cause
        with pytest.raises(GaveUpError) as raised:
            await source.run(limits=replace(QUICK, stall_seconds=stall_seconds))
        if said in str(raised.value):
            break
    assert said in str(raised.value)
    assert find_exit_code(raised.value) is ExitCode.GAVE_UP  # UNREACHABLE would blame Kafka
    assert "?" not in str(raised.value)


async def read_all(source: ArchivedSource, places: Sequence[PartitionId], end: int, size: int) -> int:
    """Read partitions as a feeder does, and return the most bytes that the source held."""
    await source.archive.grant(source.file, dict.fromkeys(places, (0, end)))
    packs = PackReader(source.bucket.open_signed_reader())
    live = KafkaSource(BrokerConnections(lambda: ConnectionSettings(bootstrap_servers=()), "source"))
    reader = ArchiveSource(ArchiveReading(source.archive.id), source.file, packs, live)
    offsets, most = {TopicPartition("t", place.partition): 0 for place in places}, 0
    while wanted := [WantedBatches("id", p, at, size, LeaderEpochs()) for p, at in offsets.items() if at < end]:
        async for place, part in reader.read(wanted, 10**7):
            assert isinstance(part, FetchedBatches)
            assert len(part.records) < 2 * size + 2000
            offsets[place] += len(part.records) // len(make_batch(0))
            held = [*reader._loader._ahead, *(chunk for chunk, _ in reader._loader._taken.values())]
            most = max(most, sum(chunk.size for chunk in held))
    reader.close()
    return most


def make_batch(offset: int) -> bytes:
    return offset.to_bytes(8) + bytes(assemble_batch(bytes(1000), 0, 1, 0, 0))[8:]


async def test_neighbours_in_a_pack_come_with_one_request(source: ArchivedSource) -> None:
    places = [PartitionId("id", number) for number in range(200)]
    await source.archive.commit(*([NewChunk(p, n, n + 1, [make_batch(n)]) for p in places] for n in range(3)))
    await read_all(source, places[::2], 3, 10**6)
    assert sum(action == "read_signed" for action, _ in source.bucket.requests) == 3


async def test_memory_stays_bounded_while_many_partitions_take_little(
    source: ArchivedSource, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("AHEAD_BYTES", "TAKEN_BYTES", "_REQUEST_BYTES"):
        monkeypatch.setattr(archive_chunks, name, 30_000)
    places = [PartitionId("id", number) for number in range(50)]
    batches = [make_batch(offset) for offset in range(20)]
    await source.archive.commit(*([NewChunk(p, n, n + 10, batches[n : n + 10]) for p in places] for n in (0, 10)))
    assert await read_all(source, places, 20, 2000) < 3 * 30_000 + 8 * 11_000


def test_a_worker_loads_nothing_of_archives_unless_its_plan_has_one() -> None:
    code = "import sys, sluice.worker.process; print([name for name in sys.modules if 'archive' in name])"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "[]\n"


async def test_the_latest_record_of_each_key_is_migrated_from_archive_and_log(source: ArchivedSource) -> None:
    old, new = order(id="int", kind="int"), order(kind="long", id="long")
    source.brokers.write_source(end=0)
    for number in range(END):
        value = in_front(1) + encode(old, {"id": number, "kind": 7})
        source.brokers.kafka.produce(SOURCE, 0, NewRecord(b"early" if number < 10 else b"late", value))
    await source.store(0, 20)
    await source.grant()
    source.expire(20)
    schemas = {"read_by": with_versions({1: old}), "read_there": with_versions({2: new})}
    rules = RecordRules(
        latest_per_key=True,
        mappings=(VersionMapping(version=1, by="Rules", from_id=1, from_guid=guid_of(1), to_id=2),),
        **schemas,
    )
    await source.run(rules=rules, compacted=(TARGET,))
    assert source.brokers.values == [in_front(2) + encode(new, {"id": n, "kind": 7}) for n in (9, END - 1)]
