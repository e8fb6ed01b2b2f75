"""The offset map that workers write translates every offset exactly, or not at all."""

import random
from dataclasses import replace

import pytest

from sluice.journal import offset_map as reader
from sluice.journal.offset_map import MappedPartition, OffsetMap
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.restore.compaction_limits import CompactionLimits
from sluice.plan.standby import offset_map
from sluice.plan.standby.offset_map import OffsetMapEncoder
from sluice.worker.restore import join_chunks_across_commits
from sluice.worker.standby import new_commits
from tests.unit.worker.standby.following import wait_until, with_sites

PLACES = [(topic, number) for topic in ("orders", "table") for number in range(2)]


def write_randomly(sites, chance):
    for _ in range(chance.randrange(25)):
        end = chance.choice((None, None, sites.primary.commit, sites.primary.abort))
        transaction = end and sites.primary.begin("shop")
        codec = chance.choice(("none", "none", "gzip"))
        keys = chance.choices("abcdefghijkl", k=chance.choice((1, 1, 3, 12)))
        sites.write(keys, *chance.choice(PLACES), transaction=transaction, compression=codec)
        if end:
            end(transaction)
    if chance.random() < 0.6:
        sites.primary.clean()


async def follow_with_faults(sites, chance):
    """Lose some requests and responses, until the workers have caught up or one is killed."""

    def strike(call):
        if call.writes and chance.random() < 0.04:
            if chance.random() < 0.4:
                chance.choice(sites.tasks).cancel()
            raise ConnectionResetError

    async with sites.following():
        sites.standby.before_request = sites.standby.after_write = strike
        await wait_until(lambda: sites.has_caught_up() or any(task.done() for task in sites.tasks), seconds=280)
    sites.standby.before_request = sites.standby.after_write = None


@pytest.mark.parametrize("seed", range(6))
@with_sites
async def test_records_notes_and_translations_are_exact_whatever_happens(sites, seed, monkeypatch):
    chance = random.Random(seed)  # noqa: S311
    monkeypatch.setattr(offset_map, "_PAGE_RECORDS", chance.choice((1, 3, 64)))
    monkeypatch.setattr(offset_map, "_PAGE_RUNS", chance.choice((4, 1000)))
    monkeypatch.setattr(offset_map, "_LEAST_RUNS_EACH", 1)
    monkeypatch.setattr(reader, "_CACHED_RUNS", chance.choice((20, 10_000)))
    monkeypatch.setattr(new_commits, "_MOST_COMMITS", chance.choice((1, 256)))
    monkeypatch.setattr(join_chunks_across_commits, "_LARGE_BYTES", chance.choice((100, 100_000)))
    sites.shards, sites.standby.features["transaction.version"] = chance.choice((1, 2)), 1 + seed % 2
    sites.limits = replace(sites.limits, transaction_bytes=chance.choice((150, 10**6)))
    sites.standby.latency = lambda: chance.random() / 50
    sites.primary.create_topic("table", 2, {"cleanup.policy": "compact"})
    sites.set_options(compacted={sites.primary.topics["table"].id: CompactionLimits(None, "")})
    logs = {place: sites.primary.topics[place[0]].partitions[place[1]] for place in PLACES}
    commits, readable = {}, {place: set() for place in PLACES}

    for rounds_left in reversed(range(10)):
        write_randomly(sites, chance)
        commits |= {commit.number: commit for commit in await sites.archive()}
        for name in ("orders", "table"):
            if name not in sites.fills or chance.random() < 0.1:
                sites.plan_fill(name)
        if not rounds_left:
            await sites.catch_up()
        elif chance.random() < 0.8:
            await follow_with_faults(sites, chance)
        positions = await sites.read_positions()
        for place, log in logs.items():
            at, copied = positions[sites.identify(*place)], sites.copied(*place)
            readable[place] |= {r.offset for r in log.records()}
            needed = {r.key if place[0] == "table" else r.offset: r.offset for r in log.records()}.values()
            assert copied == sorted(set(copied))
            assert {offset for offset in needed if offset < at.offset} <= set(copied) <= readable[place]
            assert at.note.missing is None
            if at.note.commit:
                assert at.offset >= commits[at.note.commit].positions[log.topic.id, place[1]].offset
        if chance.random() < 0.4:
            for log in logs.values():
                log.move_start(chance.randint(log.start, log.end), "DeleteRecords")
            starts = {sites.identify(*place): log.start for place, log in logs.items()}
            await sites.map.trim(sites.admin, starts, positions)
        if chance.random() < 0.5:
            sites.map = OffsetMap()
        wanted = {place: range(log.start, log.end + 2, chance.choice((1, 1, 7))) for place, log in logs.items()}
        assert not await sites.check_translations(wanted)


class SteadyMap:
    """A map in which each transaction has copied ten records of each partition, and added a marker."""

    def __init__(self, sites, transactions, partitions=2):
        self.sites, self.log = sites, sites.standby.topics[OFFSET_MAP_TOPIC].partitions[0]
        self.partitions = [MappedPartition("id", number, 1, 0) for number in range(partitions)]
        self.encoder, self.written, self.fetches = OffsetMapEncoder(), 0, 0
        sites.standby.before_request = self._count
        for partition in self.partitions:
            self.encoder.add_partition(partition, 0, 0)
        self.add(transactions)

    def _count(self, call):
        self.fetches += call.api == "Fetch"

    def begin(self):
        kafka, n = self.sites.standby, self.written
        if n % 64 == 0:
            self.log.roll()  # the double measures its whole segment at each write
        for partition in self.partitions:
            self.encoder.add_batch(partition, range(10 * n, 10 * n + 10), 11 * n)
        transaction = kafka.begin("worker")
        (record,) = kafka.produce(OFFSET_MAP_TOPIC, 0, self.encoder.take_record(), transaction=transaction)
        self.encoder.note_stored(record.offset)
        self.written += 1
        self.positions = dict.fromkeys(
            self.partitions, CommittedPosition(offset=10 * n + 10, bookmarks=(0, 11 * n + 10))
        )
        return transaction

    def add(self, transactions):
        for _ in range(transactions):
            self.sites.standby.commit(self.begin())

    async def find_left_out(self, offsets):
        self.fetches, wanted = 0, dict.fromkeys(self.partitions, offsets)
        found = await self.sites.map.translate(self.sites.admin, wanted, self.positions)
        assert all(target == offset + offset // 10 for its in found.values() for offset, target in its.items())
        return [offset for offset in offsets if any(offset not in its for its in found.values())]


@with_sites
async def test_all_partitions_share_a_short_search_and_an_offset_that_stays_or_creeps_needs_none(sites):
    steady = SteadyMap(sites, 1200, partitions=10)
    for offset, most_fetches in ((7055, 20), (7055, 0), (7300, 0), (11_995, 4)):
        assert not await steady.find_left_out([offset])
        assert steady.fetches <= most_fetches


@with_sites
async def test_the_cache_keeps_the_offsets_that_are_asked_for_and_forgets_the_others(sites, monkeypatch):
    monkeypatch.setattr(reader, "_CACHED_RUNS", 50)
    steady = SteadyMap(sites, 300)
    for moving in range(500, 3000, 200):
        assert not await steady.find_left_out([5, moving])

    assert (await steady.find_left_out([5]), steady.fetches) == ([], 0)
    assert not await steady.find_left_out([500])
    assert steady.fetches


@with_sites
async def test_a_position_whose_transaction_is_still_open_in_the_map_is_an_error_and_no_loss(sites):
    steady = SteadyMap(sites, 3)
    transaction = steady.begin()
    assert not await steady.find_left_out([25])
    with pytest.raises(KafkaUnreachableError, match="isn't visible"):
        await steady.find_left_out([35])

    sites.standby.commit(transaction)
    assert not await steady.find_left_out([35])


@with_sites
async def test_offsets_are_left_out_from_a_lost_record_of_the_map_to_the_end_of_its_page(sites):
    steady = SteadyMap(sites, 100)
    steady.log.elect_unclean(2 * 99)
    assert await steady.find_left_out([989, 990]) == [990]
    steady.add(50)
    sites.standby.delete_records(OFFSET_MAP_TOPIC, 0, 10)

    assert await steady.find_left_out(range(1500)) == [*range(640), *range(990, 1280)]


@with_sites
async def test_records_of_other_producers_in_the_map_are_ignored(sites):
    steady = SteadyMap(sites, 1)
    for _ in range(70):
        sites.standby.produce(OFFSET_MAP_TOPIC, 0, b"hello", b"{}")
        sites.standby.produce(OFFSET_MAP_TOPIC, 0, b"[]", transaction=(transaction := sites.standby.begin("other")))
        sites.standby.commit(transaction)
        steady.add(1)

    assert not await steady.find_left_out(range(710))


@with_sites
async def test_trimming_keeps_the_oldest_page_that_any_partition_needs_and_always_the_newest(sites):
    steady = SteadyMap(sites, 200)
    for starts, first_page in (([1500], 0), ([1500, 1279], 1), ([1500, 1280], 2), ([5000, 5000], 3)):
        await sites.map.trim(sites.admin, dict(zip(steady.partitions, starts, strict=False)), steady.positions)
        assert steady.log.start == 2 * 64 * first_page

    steady.add(1)
    assert await steady.find_left_out([1919, 1920, 2005]) == [1919]
