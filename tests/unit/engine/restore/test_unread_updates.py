"""A group gets all the updates of a compacted topic that Kafka still had for it, and the topic remains small."""

import random
from unittest.mock import patch

import pytest

from harness.simulation.archive_builder import make_batch
from sluice.engine.restore import worker_setup
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.restore.unread_records import UNRESTORED_GROUPS, BoundarySearch
from sluice.worker.restore import join_chunks_across_commits
from tests.unit.engine.restore.restores import advance, archive_kafka, lose_everything, read_unconsumed, story
from tests.unit.engine.restore.small_restores import COMPACT, DAY_MS, begin_restore, count_up, make_archive, read_values
from tests.unit.engine.standby.standbys import FOLLOW, follow, promote, start_standby

ORDER = [(b"order-1", value) for value in (b"created", b"paid", b"shipped")]
STATE = ("state", 0)


def add_order(kafka, partitions=1):
    """All updates are in the active segment, so the cleaner leaves them alone."""
    kafka.rolls_every_batch = False
    kafka.create_topic("state", partitions, COMPACT)
    for number in range(partitions):
        for update in ORDER:
            kafka.produce("state", number, update)
    kafka.clean()


async def restore_kafka(world):
    await archive_kafka(world)
    await lose_everything(world)
    result = await advance(world)
    assert result["phase"] == "Completed", result


class History:
    """An archived partition whose values count up, and the records that a played cleaner has left of it."""

    def __init__(self, archive, chance):
        self._archive = archive
        self._chance = chance
        self._topic_id = archive.add_topic("state", config=COMPACT)
        self._place = PartitionId(self._topic_id, 0)
        self.records = archive.log[self._place]
        self.packs = []

    async def write(self, commits, each, keys):
        for _ in range(commits):
            values = count_up(len(self.records) + each, len(self.records))
            updates = [(b"%03d" % self._chance.randrange(keys), value) for value in values]
            self._archive.append(self._topic_id, 0, updates)
            self.packs.append((await self._archive.commit()).chunks[0].pack.name)
        await self._archive.catalog.summarize()

    async def take_point(self, cleaned_until, offsets, *, has_sizes=True):
        cleaned = {record.key: record for record in self.records[:cleaned_until]}
        self.in_kafka = sorted([*cleaned.values(), *self.records[cleaned_until:]], key=lambda record: record.offset)
        by_chunk = {}
        for record in self.in_kafka:
            by_chunk.setdefault(record.offset * len(self.packs) // len(self.records), []).append(record)
        self.size = sum(len(make_batch(records)) for records in by_chunk.values())
        sizes = [self.size] if has_sizes else ()
        topic = TopicAtPoint(
            topic_id=self._topic_id,
            name="state",
            replicas=1,
            config=COMPACT,
            starts=[0],
            ends=[len(self.records)],
            sizes=sizes,
        )
        self._offsets = {f"group-{offset}": offset for offset in offsets}
        groups = {group: {self._place: offset} for group, offset in self._offsets.items()}
        await self._archive.commit(point=RestorePoint(time_ms=self._archive.now_ms, topics=[topic], groups=groups))

    def check(self, world):
        for group, offset in self._offsets.items():
            unread = {record.value for record in self.in_kafka if record.offset >= offset}
            assert unread <= set(read_unconsumed(world.kafka, group)[STATE]), group
        latest = {record.key: record.value for record in self.records}
        assert {record.key: record.value for record in world.kafka.topics["state"].partitions[0].records()} == latest


async def make_history(world, commits=40, each=10, keys=5, seed=0):
    history = History(await make_archive(world), random.Random(seed))  # noqa: S311 - it has to be repeatable
    await history.write(commits, each, keys)
    return history


@pytest.mark.parametrize("offset", range(4))
@story
async def test_a_group_gets_each_update_that_it_hasnt_read(world, offset):
    add_order(world.kafka)
    world.kafka.commit("invoices", {STATE: offset})
    await restore_kafka(world)
    assert read_unconsumed(world.kafka, "invoices") == {STATE: [value for _, value in ORDER[offset:]]}
    assert len(read_values(world, "state")) == min(3, 4 - offset)


@story
async def test_a_group_gets_the_updates_of_a_partition_in_which_it_hasnt_committed_yet(world):
    add_order(world.kafka, 2)
    world.kafka.commit("invoices", {STATE: 3})
    await restore_kafka(world)
    assert read_values(world, "state", 0) == [b"shipped"]
    assert read_values(world, "state", 1) == [b"created", b"paid", b"shipped"]


@story
async def test_the_position_of_a_replay_keeps_nothing_because_it_isnt_restored(world):
    assert UNRESTORED_GROUPS == WORKERS_GROUPS
    add_order(world.kafka)
    world.kafka.commit("sluice-replay-0123", {STATE: 0})
    await restore_kafka(world)
    assert read_values(world, "state") == [b"shipped"]


@story
async def test_a_group_that_stopped_long_ago_costs_about_kafkas_size_and_not_the_history(world):
    history = await make_history(world, commits=400, each=20, keys=10)
    await history.take_point(7950, [0])
    await begin_restore(world)
    result = await advance(world)
    history.check(world)
    (planned,) = result["largestTopics"]
    assert (planned["bytes"], planned["estimated"]) == (2 * history.size, True)
    assert result["bytes"] <= planned["bytes"]
    assert result["records"] < len(history.records) // 50


@pytest.mark.parametrize("offset", [0, 5])
@story
async def test_the_chunks_at_both_ends_of_a_lag_dont_enlarge_a_small_topic(world, offset):
    history = await make_history(world, commits=1, each=200)
    await history.write(commits=2, each=20, keys=5)
    await history.take_point(235, [offset])
    await begin_restore(world)
    await advance(world)
    history.check(world)
    assert len(read_values(world, "state")) == 5 + 20


def test_the_chunk_with_the_groups_offset_is_compacted_if_more_than_kafkas_size_follows_it():
    search = BoundarySearch(5, 220, kafka_bytes=500)
    search.add(0, 200, 10_000, may_be_cut=False)
    search.add(200, 220, 600, may_be_cut=False)
    assert search.boundary == 200


def test_records_after_the_end_of_a_search_dont_count_as_unread():
    search = BoundarySearch(0, 20, kafka_bytes=500)
    search.add(0, 10, 200, may_be_cut=False)
    search.add(10, 20, 10_000, may_be_cut=True)
    assert search.boundary == 0


@story
async def test_a_small_lag_adds_little_to_the_estimate(world):
    history = await make_history(world, keys=200)
    await history.take_point(390, [398])
    await begin_restore(world)
    (planned,) = (await advance(world))["largestTopics"]
    history.check(world)
    assert history.size < planned["bytes"] < 1.1 * history.size
    assert planned["estimated"]


@story
async def test_without_kafkas_size_all_that_follows_the_group_is_restored(world):
    history = await make_history(world)
    await history.take_point(390, [100], has_sizes=False)
    await begin_restore(world)
    (planned,) = (await advance(world))["largestTopics"]
    assert read_unconsumed(world.kafka, "group-100") == {STATE: count_up(400, 100)}
    assert planned["estimated"]


@story
async def test_groups_without_a_bookmark_skip_nothing(world):
    history = await make_history(world)
    await history.take_point(0, [1, *range(400 - MOST_BOOKMARKS - 10, 400)])
    await begin_restore(world)
    await advance(world)
    history.check(world)


@pytest.mark.parametrize("lost", [20, 38])
@story
async def test_a_worker_that_continues_skips_nothing(world, lost):
    history = await make_history(world, keys=80)
    await history.take_point(380, [20, 390])
    objects = world.bucket().objects
    pack = objects.pop(history.packs[lost])
    await begin_restore(world)
    assert (await advance(world, 2))["phase"] != "Completed"
    assert read_values(world, "state")
    objects[history.packs[lost]] = pack
    assert (await advance(world))["phase"] == "Completed"
    history.check(world)


@pytest.mark.parametrize("seed", range(8))
@story
async def test_no_group_skips_a_record_wherever_the_cleaner_and_the_groups_are(world, seed):
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    history = await make_history(world, keys=chance.choice((3, 60)), seed=seed)
    await history.take_point(chance.randrange(0, 401, 10), chance.sample(range(401), chance.choice((1, 5))))
    with (
        patch.object(worker_setup, "count_trackable_keys", lambda _: (20, 10_000)[seed % 2]),
        patch.object(join_chunks_across_commits, "_LARGE_BYTES", 800),
    ):
        await begin_restore(world)
        assert (await advance(world))["phase"] == "Completed"
    history.check(world)


@story
async def test_a_standby_has_the_updates_for_a_group_that_starts_after_its_fill(world):
    add_order(world.kafka)
    primary = await start_standby(world)
    primary.commit("invoices", {STATE: 1})
    await follow(world)
    promote(world, "Failover")
    assert (await advance(world, 12))["phase"] == "Completed"
    assert read_unconsumed(world.kafka, "invoices") == {STATE: [b"paid", b"shipped"]}


@story
async def test_a_standby_isnt_filled_with_the_history_that_the_primary_has_compacted(world):
    history = await make_history(world, commits=100)
    await history.take_point(970, [])
    await lose_everything(world, FOLLOW)
    await advance(world, 3)
    filled = read_values(world, "state")
    assert {record.value for record in history.in_kafka} <= set(filled)
    assert len(filled) < 3 * len(history.in_kafka)


@pytest.mark.parametrize(("offset", "has_tombstone"), [(1, True), (0, False)])
@story
async def test_an_old_tombstone_in_the_cleaned_part_is_kept_for_a_group_that_has_read_the_value(
    world, offset, has_tombstone
):
    archive = await make_archive(world, days_ago=9)
    state = archive.add_topic("state", config=COMPACT)
    archive.append(state, 0, [(b"deleted", b"value"), (b"deleted", None)])
    for value in count_up(20):
        await archive.commit()
        archive.append(state, 0, [(b"other", value)])
    archive.now_ms += 8 * DAY_MS
    topic = TopicAtPoint(topic_id=state, name="state", replicas=1, config=COMPACT, starts=[0], ends=[22], sizes=[200])
    await archive.commit(
        point=RestorePoint(time_ms=archive.now_ms, topics=[topic], groups={"stopped": {PartitionId(state, 0): offset}})
    )
    await begin_restore(world)
    await advance(world)
    assert b"value" not in read_values(world, "state")
    assert (None in read_unconsumed(world.kafka, "stopped")[STATE]) == has_tombstone
