"""Stories of the catalog. test_catalog_model.py holds its answers to a model."""

import asyncio

import pytest

from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord, read_archived
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.catalog.offsets_and_chunks import MAX_OFFSET
from sluice.archive.errors import ArchiveError, DamagedArchiveError, ForeignBucketError, NameTakenError
from sluice.archive.format import commit_tree, replacement_chunk_lists
from sluice.archive.format.chain import commit_name, summary_name
from sluice.archive.format.documents import encode_commit
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline, ReplacedKey
from sluice.plan.archive.commits import PartitionId
from tests.support.generated_archive import (
    INTERVAL_MS,
    RECORDS,
    RECORDS_START_MS,
    TOPIC_ID,
    YEAR_COMMITS,
    generate_archive,
)

ORDERS = "orders-id"


async def archive_orders(commits: int) -> ArchiveBuilder:
    """Each commit has one record, and a restore point."""
    archive = await ArchiveBuilder.create()
    archive.add_topic("orders", topic_id=ORDERS)
    await add_orders(archive, commits)
    return archive


async def add_orders(archive: ArchiveBuilder, commits: int) -> None:
    for _ in range(commits):
        archive.append(ORDERS, 0, [(b"ann", b"an order")])
        await archive.commit(point=True, refresh=False)
    await archive.catalog.refresh()


async def read_offsets(repository: ArchiveRepository, *arguments, **choices) -> list[int]:
    return [record.offset for record in await read_archived(repository, ORDERS, 0, *arguments, **choices)]


async def test_an_hour_out_of_a_year_is_planned_from_a_thousand_objects_in_a_bounded_cache(monkeypatch):
    monkeypatch.setattr(commit_tree, "CACHE_BYTES", 200_000)
    archive, first = await generate_archive(YEAR_COMMITS, partitions=2), 1_234_567
    catalog = (await archive.reopen()).catalog
    ranges = {PartitionId(TOPIC_ID, n): (e.start, e.end) for n, e in (await catalog.extents(TOPIC_ID)).items()}
    starts = await catalog.first_chunks(ranges, RECORDS_START_MS + first * INTERVAL_MS)
    ends = await catalog.last_offsets(ranges, RECORDS_START_MS + (first + 360) * INTERVAL_MS)
    chunks = [chunk async for chunk in catalog.chunks({place: (starts[place][1], ends[place]) for place in ranges})]
    assert [(c.place.partition, c.first) for c in chunks] == [
        (partition, (commit - 1) * RECORDS) for commit in range(first, first + 360) for partition in (0, 1)
    ]
    assert len(archive.bucket.requests) < 1000
    assert 0 < catalog.tree.cached_bytes <= 200_000


async def test_objects_are_fetched_concurrently_and_other_tasks_run_between_cached_ones():
    archive, waiting, most, turns = await archive_orders(40), 0, 0, 0

    async def count_waiting(*_):
        nonlocal waiting, most
        waiting += 1
        await asyncio.sleep(0)
        most, waiting = max(most, waiting), waiting - 1

    async def count_turns():
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    archive.bucket.before = count_waiting
    await archive.catalog.extents(ORDERS)
    assert most == 16
    other = asyncio.create_task(count_turns())
    assert len([commit async for commit in archive.catalog.commits(1, 40)]) == 40
    other.cancel()
    assert turns >= 40


async def test_a_catalog_that_follows_reads_only_new_commits(monkeypatch):
    monkeypatch.setattr(commit_tree, "CACHE_BYTES", 0)
    archive = await archive_orders(10)
    await archive.catalog.extents(ORDERS)
    await add_orders(archive, 2)
    archive.bucket.requests.clear()
    extent = (await archive.catalog.extents(ORDERS))[0]
    assert (extent.covered, extent.records, extent.max_ms - extent.min_ms) == ([(0, 12)], 12, 110_000)
    assert sorted(archive.bucket.requests) == [("get", commit_name(11)), ("get", commit_name(12))]


async def test_concurrent_tasks_share_a_catalog_and_a_cancelled_one_leaves_no_trace():
    archive = await archive_orders(70)
    repository = await archive.reopen()
    catalog = repository.catalog
    cancelled = asyncio.create_task(catalog.topics())
    while ("get", commit_name(20)) not in archive.bucket.requests:  # noqa: ASYNC110
        await asyncio.sleep(0)
    assert cancelled.cancel()
    amending = [
        catalog.amend(NewTimeline(2, "b")),
        catalog.amend(ArchiveExpiry(first_commit=1, kept={"another": 1})),
        catalog.refresh(),
    ]
    results = await asyncio.gather(*(read_offsets(repository) for _ in range(3)), catalog.summarize(), *amending)
    assert results[:3] == [list(range(70))] * 3
    assert catalog.amendments == (await archive.reopen()).catalog.amendments
    assert catalog.amendments.count == 3


async def test_a_topic_that_was_created_again_has_two_histories():
    archive = await archive_orders(2)
    archive.delete_topic(ORDERS)
    again = archive.add_topic("orders", 2)
    archive.append(again, 0, [b"new"])
    await archive.commit()
    topics = [(t.topic_id, t.name, t.partitions, t.first_commit, t.last_commit) for t in await archive.catalog.topics()]
    assert topics == [(ORDERS, "orders", 1, 1, 2), (again, "orders", 2, 3, 3)]
    assert [record.value for record in await read_archived(archive.repository, again, 0)] == [b"new"]
    assert await read_offsets(archive.repository) == [0, 1]


async def test_an_unclean_election_cuts_an_earlier_chunk_in_the_middle_of_a_batch():
    archive = await archive_orders(0)
    archive.append(ORDERS, 0, [b"kept", b"lost", b"lost"])
    await archive.commit()
    archive.truncate(ORDERS, 0, 1)
    archive.append(ORDERS, 0, [b"new"])
    await archive.commit()
    for as_of, values in ((1, [b"kept", b"lost", b"lost"]), (2, [b"kept", b"new"])):
        assert [r.value for r in await read_archived(archive.repository, ORDERS, 0, as_of=as_of)] == values
    assert [(chunk.first, chunk.end) async for _, chunk in archive.catalog.stored_chunks(ORDERS)] == [(0, 3), (1, 2)]


async def test_a_chunk_that_is_cut_does_not_claim_the_epoch_of_its_lost_records():
    archive = await archive_orders(0)
    archive.append(ORDERS, 0, [b"kept"], skip=2)
    await archive.commit()
    assert [(c.end, c.epoch) async for c in archive.catalog.chunks({PartitionId(ORDERS, 0): (0, 3)})] == [(3, 0)]
    archive.truncate(ORDERS, 0, 2)
    await archive.commit()
    assert [(c.end, c.epoch) async for c in archive.catalog.chunks({PartitionId(ORDERS, 0): (0, 3)})] == [(2, -1)]


async def test_a_topic_that_is_selected_again_is_restored_without_the_keys_that_were_deleted_meanwhile():
    archive = await archive_orders(2)
    archive.copy_base(ORDERS, 0, 0, 2)
    await archive.commit()
    archive.delete_topic(ORDERS)
    await archive.commit()
    archive.add_topic("orders", topic_id=ORDERS)
    archive.append(ORDERS, 0, [ArchivedRecord(b"bob", b"the only key that is left", offset=4)])
    await archive.commit(point=True)
    assert await read_offsets(archive.repository, newest_copy=True) == [4]
    assert await read_offsets(archive.repository) == [0, 1, 4]


async def test_old_records_of_a_compacted_topic_outlive_their_commits_in_a_base():
    archive = await archive_orders(6)
    archive.copy_base(ORDERS, 0, 0, 5, without=[1, 4])
    await archive.commit()
    assert await read_offsets(archive.repository) == [0, 1, 2, 3, 4, 5]
    assert await read_offsets(archive.repository, newest_copy=True) == [0, 2, 3, 5]
    await archive.catalog.amend(ArchiveExpiry(first_commit=4))
    assert await read_offsets(archive.repository) == [0, 2, 3, 4, 5]
    assert (await archive.catalog.extents(ORDERS))[0].covered == [(0, 6)]


async def test_summaries_are_written_in_bounded_steps_and_once():
    archive = await archive_orders(200)
    assert [await archive.catalog.summarize(2) for _ in range(3)] == [2, 1, 0]
    assert await (await archive.reopen()).catalog.summarize() == 0


async def test_a_missing_commit_stops_only_its_own_summary_and_readers_of_later_states():
    archive = await archive_orders(130)
    archive.bucket.lose(commit_name(10))
    with pytest.raises(DamagedArchiveError, match=f"{commit_name(10)} is missing"):
        await archive.catalog.summarize()
    assert [name for name in archive.bucket.objects if name.startswith("summaries")] == [summary_name(1, 128)]
    with pytest.raises(DamagedArchiveError, match="is missing"):
        await read_offsets(archive.repository)
    assert await read_offsets(archive.repository, as_of=9) == list(range(9))


async def test_a_copy_of_the_bucket_that_ends_before_a_lost_commit_has_all_earlier_points():
    archive = await archive_orders(130)
    await archive.catalog.summarize(1)
    for number in range(70, 131):
        archive.bucket.lose(commit_name(number))
    copy = await archive.reopen()
    assert (await copy.catalog.find_point()).number == 69
    assert await read_offsets(copy) == list(range(69))


async def test_readers_do_without_a_damaged_summary_and_it_is_written_again_once_deleted():
    archive = await archive_orders(65)
    await archive.catalog.summarize()
    archive.bucket.damage(summary_name(1, 64))
    repository = await archive.reopen()
    assert await read_offsets(repository) == list(range(65))
    archive.bucket.lose(summary_name(1, 64))
    assert await repository.catalog.summarize() == 1


async def test_a_reader_notices_a_commit_that_does_not_follow_the_one_before():
    archive = await archive_orders(3)
    objects, other = archive.catalog.commit_chain.objects, encode_commit(await archive.catalog.read_commit(2))
    archive.bucket.overwrite(commit_name(2), objects.seal(commit_name(2), other))
    with pytest.raises(DamagedArchiveError, match="doesn't match the hash of the previous object"):
        await read_offsets(await archive.reopen())


async def test_a_pack_that_was_overwritten_or_hidden_is_read_by_its_version():
    archive = await archive_orders(2)
    for number, data in ((1, None), (2, b"something else")):
        archive.bucket.overwrite((await archive.catalog.read_commit(number)).chunks[0].pack.name, data)
    assert await read_offsets(archive.repository) == [0, 1]


async def test_a_listing_of_many_pages_replaces_a_key_twice_and_the_old_keys_can_go(monkeypatch):
    monkeypatch.setattr(replacement_chunk_lists, "_PAGE_CHUNKS", 2)
    archive = await archive_orders(5)
    first = archive.head.chunks[0].key
    second = await archive.replace_key(first)
    await add_orders(archive, 2)
    await archive.replace_key(second)
    await archive.repository.keyrings.drop([first, second])
    assert await read_offsets(await archive.reopen()) == list(range(7))


async def test_a_listing_that_lacks_a_chunk_is_damage():
    archive = await archive_orders(1)
    await archive.catalog.amend(
        ReplacedKey(archive.head.chunks[0].key, await archive.catalog.begin_listing().finish(), 1)
    )
    with pytest.raises(DamagedArchiveError, match="is missing chunks of archive commit 1"):
        await read_offsets(archive.repository)


async def test_a_catalog_learns_a_new_index_key():
    archive = await archive_orders(1)
    reader = await archive.reopen()
    await archive.repository.keyrings.replace_index_key(1)
    await archive.catalog.refresh()
    await add_orders(archive, 1)
    assert archive.bucket.read(commit_name(2))[7] == 2
    await reader.catalog.refresh()
    assert await read_offsets(reader) == [0, 1]


async def test_an_amendment_whose_answer_was_lost_is_added_once():
    archive = await archive_orders(3)
    archive.bucket.lost_answers = 1
    with pytest.raises(ArchiveError):
        await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    assert archive.catalog.amendments.count == 2


async def test_two_clusters_cannot_begin_the_same_timeline():
    archive = await archive_orders(1)
    late = await archive.reopen()
    await archive.catalog.amend(NewTimeline(2, "one"))
    with pytest.raises(NameTakenError, match="another cluster has already started archive generation 2"):
        await late.catalog.amend(NewTimeline(2, "another"))


async def test_the_newest_commit_cannot_expire_and_an_expired_point_is_not_offered():
    archive = await archive_orders(2)
    assert (await archive.catalog.find_point()).number == 2
    await archive.commit()
    for expiry in (ArchiveExpiry(first_commit=4), ArchiveExpiry(first_commit=1, kept={ORDERS: 4})):
        with pytest.raises(ValueError, match="never expires"):
            await archive.catalog.amend(expiry)
    await archive.catalog.amend(ArchiveExpiry(first_commit=3))
    assert await archive.catalog.find_point() is None


async def test_an_empty_archive_has_nothing_and_a_commit_beyond_the_head_is_refused():
    catalog = (await ArchiveBuilder.create()).catalog
    assert (await catalog.topics(), await catalog.extents(ORDERS), await catalog.summarize()) == ([], {}, 0)
    assert (await catalog.find_point(), await catalog.find_point(5), await catalog.commit_at(5)) == (None, None, None)
    assert [chunk async for chunk in catalog.chunks({PartitionId(ORDERS, 0): (0, MAX_OFFSET)})] == []
    with pytest.raises(ArchiveError, match="archive commit 1 doesn't exist"):
        await catalog.extents(ORDERS, as_of=1)


async def test_a_prefix_without_an_archive_is_refused_and_stays_empty():
    bucket = MemoryBucket()
    with pytest.raises(ForeignBucketError, match="doesn't contain an archive"):
        await ArchiveRepository.open(bucket.open(), make_root_key())
    assert not bucket.objects
