"""The copy of an offset that replays, restores and searches read, and what Sluice says about it."""

import random

import pytest

from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord, read_archived
from sluice.archive.catalog.damage import assess_damage, has_sound_copy
from sluice.archive.catalog.points import assess_points, assess_topic
from sluice.archive.format.chain import commit_name
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.offset_ranges import intersect_ranges, join_ranges, subtract_ranges
from sluice.plan.archive.repairs import Repair, list_repairs

TOPIC = "T3JkZXJzT3JkZXJzT3JkZQ"
PLACE = PartitionId(TOPIC, 0)
COMPACTED = {"cleanup.policy": "compact"}
DAY_MS = 86_400_000


async def begin(config=None):
    archive = await ArchiveBuilder.create()
    archive.add_topic("orders", topic_id=TOPIC, config=config)
    return archive


async def pass_week(archive, *records, base=None, without=(), **fields):
    archive.now_ms += 7 * DAY_MS
    if records:
        archive.append(TOPIC, 0, records)
    if base:
        archive.copy_base(TOPIC, 0, *base, without=without)
    return await archive.commit(point=True, **fields)


async def replay(archive):
    return [record.offset for record in await read_archived(archive.repository, TOPIC, 0)]


async def restore(archive, commit):
    (topic,) = commit.point.topics
    span = topic.starts[0], topic.ends[0]
    return await read_archived(await archive.reopen(), TOPIC, 0, *span, as_of=commit.number, newest_copy=True)


async def assess(archive, commit):
    return await assess_topic(archive.catalog, commit.number, commit.point.topics[0])


async def find_spans(archive):
    return [point and point.commit for point in await assess_points(archive.catalog)]


async def list_doubts(archive):
    gaps = await archive.catalog.compaction.find_missed_tombstones(await archive.catalog.find_topic(TOPIC))
    return [(gap.first, gap.end) for gap in gaps]


async def lose_pack(archive, commit):
    archive.bucket.lose(commit.chunks[0].pack.name)
    await archive.catalog.record_damage((await verify_archive(archive.repository)).damaged)


async def delete_ann_around_a_base(config):
    """The first base has her value. The tombstone's first copy expires before that base, and the next has neither."""
    archive = await begin(config)
    await pass_week(archive, (b"ann", b"1"), (b"bob", b"1"))
    await pass_week(archive, (b"ann", None))
    await pass_week(archive, (b"bob", b"2"), base=(0, 2))
    return archive


def test_ranges_are_sets_of_offsets():
    draw = random.Random(1)  # noqa: S311
    for _ in range(500):
        one, other = ([(at := draw.randrange(20), at + draw.randrange(6)) for _ in range(4)] for _ in range(2))
        left, right = ({offset for span in ranges for offset in range(*span)} for ranges in (one, other))
        for found, expected in (
            (join_ranges(one), left),
            (subtract_ranges(one, other), left - right),
            (intersect_ranges(one, other), left & right),
        ):
            assert found == join_ranges((offset, offset + 1) for offset in expected)


async def test_a_replay_revives_no_key_whose_tombstone_has_expired_before_the_base_with_its_value():
    archive = await delete_ann_around_a_base(COMPACTED)
    await pass_week(archive, base=(0, 4), without=[0, 1, 2])
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    assert await replay(archive) == [0, 1, 2, 3], "a later base changes nothing for a replay that is under way"
    await archive.catalog.amend(ArchiveExpiry(first_commit=3))
    assert (await replay(archive), await list_doubts(archive)) == ([3], [])


async def test_a_search_finds_a_value_that_only_an_older_point_still_has():
    archive = await delete_ann_around_a_base(COMPACTED)
    await pass_week(archive, base=(0, 4), without=[0, 1, 2])
    await archive.catalog.amend(ArchiveExpiry(first_commit=3))
    chunks = [chunk async for chunk in archive.catalog.earliest_chunks({PLACE: (0, 4)})]
    assert [record.offset for record in await archive.repository.read_records(chunks[0])] == [0, 1]


@pytest.mark.parametrize("deleted_until", [1, 2], ids=["inside the older base", "at its end"])
@pytest.mark.parametrize(("config", "is_told"), [({"cleanup.policy": "compact,delete"}, True), ({}, False)])
async def test_a_value_that_only_an_older_base_has_puts_the_later_base_in_doubt(deleted_until, config, is_told):
    archive = await delete_ann_around_a_base(config)
    archive.starts[PLACE] = deleted_until
    archive.append(TOPIC, 0, [(b"bob", b"3")])
    await archive.commit()
    await pass_week(archive, base=(deleted_until, 3), without=[1, 2])
    await archive.catalog.amend(ArchiveExpiry(first_commit=3))
    assert (await replay(archive))[0] == 0
    assert any(first <= 2 < end for first, end in await list_doubts(archive)) == is_told


async def test_a_compacted_topic_that_was_selected_again_may_lack_the_tombstones_from_in_between():
    archive = await begin(COMPACTED)
    await pass_week(archive, (b"ann", b"1"))
    archive.delete_topic(TOPIC)
    await pass_week(archive)
    archive.add_topic("orders", topic_id=TOPIC)
    await pass_week(archive, ArchivedRecord(b"bob", b"1", offset=2))
    assert (await replay(archive), await list_doubts(archive)) == ([0, 2], [(1, 3)])


@pytest.mark.parametrize(
    ("config", "fields", "is_exact"),
    [({}, {}, True), (COMPACTED, {}, False), ({}, {"compacted": {TOPIC: DAY_MS}}, False)],
    ids=["not compacted", "by its settings", "by the brokers' default, or in between"],
)
async def test_a_point_whose_first_copies_have_expired_is_filled_from_the_next_base(config, fields, is_exact):
    archive = await begin(config)
    await pass_week(archive, b"a", b"b")
    point = await pass_week(archive, b"c")
    later = await pass_week(archive, b"d", base=(0, 3), **fields)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    assert [record.value for record in await restore(archive, point)] == [b"a", b"b", b"c"]
    found = await assess(archive, point)
    assert (found.missing, found.is_exact, (await assess(archive, later)).is_exact) == ({}, is_exact, True)
    exact = point if is_exact else later
    assert await find_spans(archive) == [point.number, point.number, exact.number]


@pytest.mark.parametrize("base_comes_first", [True, False])
async def test_a_point_gets_no_record_that_took_the_place_of_its_own_after_an_unclean_election(base_comes_first):
    archive = await begin()
    await pass_week(archive, b"kept", b"lost")
    point = await pass_week(archive)
    await pass_week(archive, base=(0, 2) if base_comes_first else None)
    archive.truncate(TOPIC, 0, 1)
    await pass_week(archive, b"new")
    await pass_week(archive, base=(0, 2))
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    values, missing = ([b"kept", b"lost"], {}) if base_comes_first else ([b"kept"], {0: [(1, 2)]})
    assert [record.value for record in await restore(archive, point)] == values
    assert (await assess(archive, point)).missing == missing


async def test_a_base_is_found_in_a_summary_that_an_unclean_election_has_cut_it_from():
    archive = await begin()
    await pass_week(archive, b"lost")
    point = await pass_week(archive)
    for number in range(3, 131):
        if number in (70, 129):
            archive.copy_base(TOPIC, 0, 0, 1)
        elif number == 80:
            archive.truncate(TOPIC, 0, 0)
            archive.append(TOPIC, 0, [b"new"])
        await archive.commit(refresh=number == 130)
    await archive.catalog.summarize()
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    assert [record.value for record in await restore(archive, point)] == [b"lost"]


async def test_a_lost_commit_after_a_point_costs_it_only_the_bases_from_there_on():
    archive = await begin()
    await pass_week(archive, b"a", b"b")
    point = await pass_week(archive, b"c")
    for base in ((0, 1), None, (1, 2)):
        await pass_week(archive, base=base)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    archive.bucket.lose(commit_name(4))
    assert [record.value for record in await restore(archive, point)] == [b"a", b"c"]


async def test_points_are_whole_from_the_first_one_that_begins_after_what_has_expired():
    archive, points = await begin(), []
    for number in range(9):
        archive.starts[PLACE] = max(0, number - 3)
        points.append(await pass_week(archive, b"value"))
    await archive.catalog.amend(ArchiveExpiry(first_commit=3))
    assert await find_spans(archive) == [3, 6, 6]
    assert [bool((await assess(archive, point)).missing) for point in points[2:]] == [True] * 3 + [False] * 4


async def test_readers_and_the_next_verification_do_without_a_lost_pack_once_its_offsets_are_copied_again():
    archive = await begin()
    commits = [await pass_week(archive, value) for value in (b"a", b"b", b"c")]
    await lose_pack(archive, commits[1])
    assert (await assess(archive, commits[2])).damaged == {0: [(1, 2)]}
    assert await find_spans(archive) == [1, None, None]
    damage = await assess_damage(archive.catalog, archive.catalog.amendments.expiry.damaged)
    assert list_repairs(damage) == {PLACE: (Repair(1, 2, 2),)}
    assert not await has_sound_copy(archive.catalog, 2, commits[1].chunks[0])

    await pass_week(archive, base=(1, 2))
    assert await replay(archive) == [record.offset for record in await restore(archive, commits[2])] == [0, 1, 2]
    assert (await verify_archive(archive.repository)).findings == []
    assert await has_sound_copy(archive.catalog, 2, commits[1].chunks[0])
    assert await find_spans(archive) == [1, 1, 1]


async def test_a_repair_of_a_compacted_topic_is_told_to_replays_and_to_older_points():
    archive = await begin(COMPACTED)
    commits = [await pass_week(archive, record) for record in ((b"ann", b"1"), (b"ann", None), (b"bob", b"1"))]
    await lose_pack(archive, commits[1])
    repaired = await pass_week(archive, base=(0, 2), without=[0, 1])
    assert (await replay(archive), await list_doubts(archive)) == ([0, 2], [(1, 2)])
    assert [(await assess(archive, commit)).is_exact for commit in (commits[2], repaired)] == [False, True]
    assert [record.key for record in await restore(archive, repaired)] == [b"bob"]
    assert await find_spans(archive) == [1, 1, repaired.number]


async def test_records_that_kafka_has_lost_stay_damaged_though_their_offsets_have_others_now():
    archive = await begin()
    lost = await pass_week(archive, b"lost")
    archive.truncate(TOPIC, 0, 0)
    await pass_week(archive, b"new")
    await lose_pack(archive, lost)
    found = await verify_archive(archive.repository)
    assert (len(found.findings), found.damage[PLACE].lost, list_repairs(found.damage)) == (1, [(0, 1)], {})


async def test_an_expiry_that_was_planned_earlier_keeps_the_damage_until_its_commits_expire():
    archive = await begin()
    commits = [await pass_week(archive, value) for value in (b"a", b"b", b"c")]
    await lose_pack(archive, commits[1])
    for first_commit, left in ((2, 1), (3, 0)):
        await archive.catalog.amend(ArchiveExpiry(first_commit=first_commit))
        assert len((await archive.reopen()).catalog.amendments.expiry.damaged) == left
