"""The days that a Job writes again under new encryption keys, and what it reports."""

from dataclasses import replace

import pytest

from harness.simulation.archive_builder import ArchivedRecord, make_batch
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NameTakenError
from sluice.archive.format import packs
from sluice.archive.format.chain import commit_name
from sluice.archive.upkeep import reencryption
from sluice.archive.upkeep.reencryption import remove_erased_records, replace_leaked_keys
from sluice.plan.archive.amendments import ReplacedKey
from sluice.plan.archive.commits import DamagedCopy, PartitionId, PointTail
from tests.unit.archive.days import (
    create_archive,
    drain,
    expire,
    list_objects,
    list_requests,
    make_key_id,
    name_day,
    read_letters,
    summarize,
    upload_chunk,
    write_day,
)

ORDERS = PartitionId("orders", 0)
KEY = make_key_id("orders", 1)


async def write_days(*letters, topics=("orders",), **options):
    """One commit a day. Returns the archive, and the name of each commit's pack."""
    archive = await create_archive(*topics, **options)
    commits = [await write_day(archive, day, **dict.fromkeys(topics, its)) for day, its in enumerate(letters, 1)]
    return archive, [commit.chunks[0].pack.name for commit in commits]


async def run_job(archive, task, open_day, progress, arguments):
    result = await task(await archive.reopen(), {"open_day": name_day(open_day), **arguments}, progress)
    await archive.catalog.refresh()
    return result


async def remove(archive, open_day=20, progress=lambda _: None, **arguments):
    every_key = {"erasures": range(len(archive.catalog.amendments.erased))}
    return await run_job(archive, remove_erased_records, open_day, progress, every_key | arguments)


async def rekey(archive, first=1, last=19, open_day=20, progress=lambda _: None, **arguments):
    wanted = {"topic_ids": ["orders"], "first_day": name_day(first), "last_day": name_day(last)}
    return await run_job(archive, replace_leaked_keys, open_day, progress, wanted | arguments)


def list_replaced_days(archive, topic="orders"):
    return [int(one.key.day[-2:]) for one in archive.catalog.amendments.replaced if one.key.topic_id == topic]


def list_erasures(archive):
    return {(one.key.topic_id, int(one.key.day[-2:])): one.erasures for one in archive.catalog.amendments.replaced}


def mark_last_amendment(archive):
    return {"number": archive.catalog.amendments.count, "hash": archive.catalog.amendment_chain.digest}


async def list_chunks(archive):
    return [chunk for _, chunk in await drain(archive.catalog.stored_chunks("orders"))]


def once_before_creating(archive, folder, act):
    async def act_once(action, name):
        if action == "create" and name.startswith(folder):
            archive.bucket.before = None
            await act()

    archive.bucket.before = act_once


async def test_each_erasure_replaces_the_days_with_its_records_and_the_days_of_the_chunks_before_them():
    archive, _ = await write_days("x", "x", "ax", "x", "x", "bx", "x", topics=("orders", "clicks", "visits"))
    for topic, key in (("orders", "a"), ("orders", "b"), ("clicks", "b"), ("visits", "a")):
        await archive.erase(topic, key.encode(), f"{key}-in-{topic}")
    percents = []

    result = await remove(archive, progress=percents.append, erasures=[0, 1, 2])

    assert list_erasures(archive) == {
        **{("orders", day): ("a-in-orders",) for day in (2, 3)},
        **{(topic, day): (f"b-in-{topic}",) for topic in ("orders", "clicks") for day in (5, 6)},
    }
    assert result == {"again": False, "lastAmendment": mark_last_amendment(archive), "damagedTopics": []}
    assert list(map(repr, percents)) == ["50", "100"]


async def test_a_new_chunk_differs_from_the_old_one_only_in_its_place_its_key_and_its_erased_records():
    archive = await create_archive("orders")
    archive.positions[ORDERS] = archive.positions[ORDERS]._replace(epoch=7)
    await write_day(archive, 1, orders="abc")
    archive.copy_base("orders", 0, 1, 3)
    await archive.commit()
    old = await list_chunks(archive)
    await archive.erase("orders", b"a")

    await remove(archive)

    new = await list_chunks(archive)
    moved = [
        one._replace(key=its.key, pack=its.pack, at=its.at, size=its.size) for one, its in zip(old, new, strict=True)
    ]
    assert new == [moved[0]._replace(records=2), moved[1]]
    assert {chunk.key for chunk in new} == {KEY._replace(number=2)}
    assert b"a\x02a" not in bytes(await archive.repository.read_stored(new[0]))


async def test_unused_keys_before_a_partitions_first_chunk_are_replaced_without_a_listing():
    archive = await create_archive("orders")
    await upload_chunk(archive, KEY, 1)
    await write_day(archive, 3, orders="a")
    await archive.erase("orders", b"a", "erasure")

    await remove(archive)

    unused, used = archive.catalog.amendments.replaced
    assert unused == ReplacedKey(KEY, "", 0, ("erasure",))
    assert (used.key.day, used.last_commit) == (name_day(3), 1)


@pytest.mark.parametrize(
    ("writes", "days"),
    [
        ([(1, 0, "x"), (2, 0, "x"), (2, 0, "a")], [2]),
        ([(1, 0, "x"), (2, 1, "x"), (3, 0, "x"), (4, 0, "x"), (4, 0, "a"), (4, 0, "a"), (4, 1, "a")], [2, 3, 4]),
        ([(1, 0, "x"), (3, 0, "x"), (2, 0, "a")], [2]),
    ],
    ids=["later on the same day", "a quiet partition", "a clock that was set back"],
)
async def test_the_days_reach_back_to_the_previous_chunk_of_each_partition_with_the_key(writes, days):
    archive = await create_archive("orders", partitions=2)
    for day, partition, letters in writes:
        await write_day(archive, day, partition, orders=letters)
    await archive.erase("orders", b"a")

    await remove(archive)

    assert list_replaced_days(archive) == days


@pytest.mark.parametrize(("open_day", "again", "days"), [(2, True, []), (3, True, [2]), (4, False, [2, 3])])
async def test_days_whose_keys_the_writer_may_still_use_are_left_to_another_job(open_day, again, days):
    archive, _ = await write_days("b", "x", "a", topics=("orders", "clicks"))
    await archive.erase("orders", b"a")
    await archive.erase("clicks", b"b")

    assert ((await remove(archive, open_day))["again"], list_replaced_days(archive)) == (again, days)


async def test_one_open_day_among_several_needs_another_job():
    archive, _ = await write_days("a", "x", "a")
    await archive.erase("orders", b"a")

    assert (await remove(archive, 3))["again"]


async def test_chunks_from_after_the_erasure_are_not_searched_and_do_not_stop_the_search():
    archive, _ = await write_days("x", partitions=2)
    await archive.catalog.amend(erase_key("erasure", b"a", {ORDERS: 1, PartitionId("orders", 1): 1}))
    archive.bucket.lose((await write_day(archive, 9, orders="a")).chunks[0].pack.name)
    await write_day(archive, 2, 1, orders="a")

    assert (await remove(archive))["damagedTopics"] == []
    assert list_replaced_days(archive) == [1, 2]


@pytest.mark.parametrize(("end", "is_lost", "days"), [(6, False, [2]), (5, False, []), (5, True, []), (6, True, [2])])
async def test_a_record_in_the_tail_of_a_restore_point_replaces_the_key_of_that_day(end, is_lost, days):
    archive, _ = await write_days("x", "x", "x")
    chunk = await upload_chunk(archive, make_key_id("orders", 2), 2, offset=5)
    await archive.commit(point=replace(archive.head.point, held_back={ORDERS: 1}, tail=PointTail([chunk], {}, None)))
    await archive.catalog.amend(erase_key("erasure", b"a", {ORDERS: end}))
    if is_lost:
        archive.bucket.lose(chunk.pack.name)

    result = await remove(archive)

    assert list_replaced_days(archive) == days
    assert result["damagedTopics"] == (["orders"] if is_lost and days else [])


@pytest.mark.parametrize(("first_commit", "days"), [(1, []), (2, [1, 2]), (3, [1, 2, 3]), (4, [1, 2, 3, 5])])
async def test_keys_that_may_open_expired_chunks_are_replaced_without_a_search(first_commit, days):
    archive, _ = await write_days("x", "x", "x", topics=("clicks", "orders"))
    await archive.repository.keyrings.ensure(["orders"], [name_day(5)])
    await write_day(archive, 4)
    await expire(archive, first_commit, clicks=1)
    await archive.erase("orders", b"a", "of-orders")
    await archive.catalog.amend(erase_key("of-both", b"b", {ORDERS: 1, PartitionId("clicks", 0): 1}))
    await archive.erase("clicks", b"c", "of-clicks")

    assert not (await remove(archive))["again"]
    assert list_erasures(archive) == {("orders", day): ("of-both", "of-orders") for day in days}


async def test_a_lost_pack_blocks_only_the_days_that_its_own_topic_would_write_again_for_it():
    archive, packs_by_day = await write_days("x", "x", "x", "x", "x", "a")
    archive.add_topic("clicks", topic_id="clicks")
    for day, letter in ((3, "x"), (4, "a")):
        await write_day(archive, day, clicks=letter)
    await expire(archive, 2, clicks=1)
    archive.bucket.lose(lost := packs_by_day[3])
    for topic in ("orders", "clicks"):
        await archive.erase(topic, b"a")

    result = await remove(archive)

    assert (list_replaced_days(archive), list_replaced_days(archive, "clicks")) == ([5, 6], [3, 4])
    assert lost in result["unreadable"].pop("error")
    assert result["unreadable"] == {"objects": [lost], "count": 1, "topics": ["orders"]}
    assert result["damagedTopics"] == ["orders"]


async def test_a_blocked_day_of_an_earlier_topic_does_not_block_that_day_of_a_later_one():
    archive = await create_archive("clicks", "orders")
    archive.bucket.lose((await write_day(archive, 1, clicks="a")).chunks[0].pack.name)
    await write_day(archive, 1, orders="a")
    for topic in archive.names:
        await archive.erase(topic, b"a")

    await remove(archive)

    assert list(list_erasures(archive)) == [("orders", 1)]


async def test_the_search_skips_the_rest_of_a_day_after_its_first_erased_record():
    archive = await create_archive("orders")
    for _ in range(40):
        await write_day(archive, 1, orders="a")
    await archive.erase("orders", b"a")

    assert (await remove(archive, open_day=1))["again"]
    assert len(list_requests(archive, "get_range", "packs")) < 40


async def test_a_blocked_day_between_others_gets_no_new_key():
    archive, _ = await write_days("x", partitions=2)
    lost = await write_day(archive, 2, 1, orders="x")
    await write_day(archive, 3, orders="a")
    await archive.erase("orders", b"a")
    archive.bucket.lose(lost.chunks[0].pack.name)

    await remove(archive)

    assert list_replaced_days(archive) == [1, 3]
    assert await archive.repository.keyrings.list_keys(None, *[name_day(2)] * 2) == [make_key_id("orders", 2)]


async def test_a_loss_that_only_the_rewrite_meets_keeps_the_old_key_and_lists_all_lost_packs(monkeypatch):
    monkeypatch.setattr(reencryption, "_PACK_CHUNKS", 1)
    archive, _ = await write_days("a")
    await archive.erase("orders", b"a")
    lost = [(await write_day(archive, 1, orders="x")).chunks[0].pack.name for _ in range(3)][::2]
    for name in lost:
        archive.bucket.lose(name)
    before = list_objects(archive, "packs")

    result = await remove(archive)

    assert (result["unreadable"]["objects"], result["damagedTopics"]) == (sorted(lost), ["orders"])
    assert list_replaced_days(archive) == []
    assert len(list_objects(archive, "packs")) == len(before) + 1, "nothing is copied after the first loss"


async def test_a_chunk_that_decrypts_but_contains_no_valid_batch_counts_as_damaged():
    archive = await create_archive("orders")
    chunk = await upload_chunk(archive, KEY, 1, data=make_batch([ArchivedRecord(b"a", b"a", 1, (), 0)])[:-1] + b"?")
    await archive.commit(chunks=[chunk])
    await archive.catalog.amend(erase_key("erasure", b"a", {ORDERS: 1}))

    assert (await remove(archive))["unreadable"]["objects"] == [chunk.pack.name]


async def test_a_pack_that_is_given_up_counts_for_the_erasures_that_reach_it_and_remains_damage_for_later_ones():
    archive, (_, lost, _) = await write_days("x", "x", "y")
    for erasure, ends in {"before": {ORDERS: 1}, "in": {ORDERS: 2}, "beside": {PartitionId("orders", 1): 9}}.items():
        await archive.catalog.amend(erase_key(erasure, b"a", ends))
    archive.bucket.lose(lost)

    result = await remove(archive, allow_missing=["packs/"])

    assert ("unreadable" in result, result["damagedTopics"]) == (False, ["orders"])
    assert list_erasures(archive) == {("orders", 1): ("in",), ("orders", 2): ("in",)}
    assert archive.catalog.amendments.expiry.damaged == (DamagedCopy(ORDERS, 1, 2, False, 2, 2),)

    await archive.catalog.record_damage([])
    await archive.erase("orders", b"b")
    assert (await remove(archive, erasures=[3]))["damagedTopics"] == ["orders"]
    assert list_replaced_days(archive) == [1, 2]
    await rekey(archive, allow_missing=["packs/"])
    assert archive.catalog.amendments.expiry.damaged == (), "a placeholder isn't given up again"


async def test_a_lost_first_chunk_counts_only_for_erasures_of_its_own_partition():
    archive, (lost,) = await write_days("x")
    for partition in (0, 1):
        await archive.catalog.amend(erase_key(f"of-{partition}", b"a", {PartitionId("orders", partition): 1}))
    archive.bucket.lose(lost)

    await remove(archive, allow_missing=[lost])

    assert list_erasures(archive) == {("orders", 1): ("of-0",)}
    assert list_objects(archive, "packs") == []


async def test_a_lost_pack_whose_records_have_another_copy_needs_no_confirmation_and_gives_nothing_up():
    archive, (lost,) = await write_days("x")
    await write_day(archive, 1, orders="y")
    archive.copy_base("orders", 0, 0, 1)
    await write_day(archive, 2)
    archive.bucket.lose(lost)
    await archive.catalog.record_damage([DamagedCopy(ORDERS, 0, 1, False, 1, 1)])
    count = archive.catalog.amendments.count

    await rekey(archive, 1, 1)

    assert (list_replaced_days(archive), archive.catalog.amendments.count) == ([1], count + 1)
    assert await read_letters(archive, "orders") == "xy"


async def test_a_lost_commit_affects_the_days_between_its_neighbours_and_gets_a_listing_when_it_is_given_up():
    archive, _ = await write_days(*"xxxxx")
    await summarize(archive)
    await archive.erase("orders", b"a", "erasure")
    archive.bucket.lose(commit_name(3))

    result = await remove(archive)
    assert (result["unreadable"]["objects"], list_replaced_days(archive)) == ([commit_name(3)], [])
    assert len(await archive.repository.keyrings.list_keys()) == 5

    assert (await remove(archive, allow_missing=["commits/"]))["damagedTopics"] == ["orders"]
    assert list_erasures(archive) == {("orders", day): ("erasure",) for day in (2, 3, 4)}
    assert all(one.listing for one in archive.catalog.amendments.replaced)


@pytest.mark.parametrize(("is_dropped", "damaged", "days"), [(True, ["orders"], []), (False, [], [1, 1])])
async def test_a_chunk_whose_key_was_replaced_and_dropped_counts_as_given_up(is_dropped, damaged, days):
    archive, _ = await write_days("a")
    await archive.erase("orders", b"a")
    await archive.repository.keyrings.replace([KEY])
    await archive.repository.keyrings.drop([KEY] if is_dropped else [])

    assert ((await remove(archive))["damagedTopics"], list_replaced_days(archive)) == (damaged, days)


async def test_a_key_that_is_missing_without_a_successor_stops_the_job():
    archive, _ = await write_days("a", "x", topics=("orders", "visits"))
    await archive.erase("orders", b"a")
    await archive.repository.keyrings.drop([KEY])

    with pytest.raises(ArchiveKeyError):
        await remove(archive)


@pytest.mark.parametrize(("last", "open_day"), [(3, 9), (9, 4)])
async def test_leaked_keys_are_replaced_only_in_the_requested_topics_and_closed_days(last, open_day):
    archive, _ = await write_days("x", "ax", "x", "x", topics=("orders", "clicks", "visits"))
    await archive.erase("orders", b"a", "erasure")

    result = await rekey(archive, 2, last, open_day, topic_ids=["orders", "clicks"])

    expected = {(topic, day): () for topic in ("orders", "clicks") for day in (2, 3)}
    assert list_erasures(archive) == expected | {("orders", 2): ("erasure",)}
    assert result == {"days": 4, "lastAmendment": mark_last_amendment(archive)}


async def test_leaked_keys_beside_a_lost_pack_fail_without_adding_a_copy_at_each_attempt():
    archive, (_, lost) = await write_days("x", "y")
    archive.bucket.lose(lost)
    with pytest.raises(DamagedArchiveError):
        await rekey(archive)
    before = list_objects(archive, "")

    with pytest.raises(DamagedArchiveError):
        await rekey(archive)

    assert list_objects(archive, "") == before


async def test_a_second_attempt_is_not_stopped_by_losses_in_other_days_or_topics():
    archive, (_, later) = await write_days("x", "y")
    archive.add_topic("clicks", topic_id="clicks")
    for lost in (later, *[(await write_day(archive, day, clicks="x")).chunks[0].pack.name for day in (0, 1)]):
        archive.bucket.lose(lost)
    await archive.repository.keyrings.replace([KEY])

    assert (await rekey(archive, 0, 1))["days"] == 1


async def test_a_first_attempt_reads_each_pack_once_and_creates_new_keys_in_batches_that_double():
    archive, packs_by_day = await write_days(*"abcdefgh")
    archive.bucket.requests.clear()

    await rekey(archive)

    assert list_requests(archive, "get_range", "packs") == packs_by_day
    writes = "".join(name[0] for name in list_requests(archive, "create", "") if name.startswith(("keys", "packs")))
    assert writes == "kp" + "kpp" + "kpppp" + "kp"


async def test_all_keys_of_a_day_move_to_one_new_key_and_none_is_replaced_twice():
    archive, _ = await write_days("x")
    await archive.repository.keyrings.replace([KEY])

    for _ in range(2):
        await rekey(archive)

    assert [one.key.number for one in archive.catalog.amendments.replaced] == [1, 2, 3]
    assert [chunk.key.number for chunk in await list_chunks(archive)] == [4]
    assert len(list_objects(archive, "packs")) == 3


@pytest.mark.parametrize(
    ("limit", "new_packs"), [((reencryption, "_PACK_CHUNKS", 2), 3), ((packs, "PACK_BYTES", 1), 5)]
)
async def test_a_large_day_is_written_to_several_packs(monkeypatch, limit, new_packs):
    archive = await create_archive("orders")
    for letter in "abcde":
        await write_day(archive, 1, orders=letter)
    monkeypatch.setattr(*limit)

    await rekey(archive)

    assert len({chunk.pack.name for chunk in await list_chunks(archive)}) == new_packs
    assert await read_letters(archive, "orders") == "abcde"


async def test_a_commit_that_arrives_after_the_start_of_the_job_is_written_again_too():
    archive, _ = await write_days("x")
    once_before_creating(archive, "keys", lambda: write_day(archive, 1, orders="y"))

    await rekey(archive)

    assert [chunk.key.number for chunk in await list_chunks(archive)] == [2, 2]


async def test_a_replacement_is_recorded_after_an_amendment_that_the_operator_adds_at_the_same_moment():
    archive, _ = await write_days("x")
    once_before_creating(archive, "amendments", lambda: archive.erase("orders", b"a"))

    await rekey(archive)

    assert (len(archive.catalog.amendments.erased), list_replaced_days(archive)) == (1, [1])


@pytest.mark.parametrize("is_forgotten", [False, True])
async def test_a_key_that_another_pod_has_replaced_in_the_meantime_is_not_replaced_again(is_forgotten):
    archive, _ = await write_days("x")
    theirs = ReplacedKey(KEY, "", 0)
    drop, amend = archive.repository.keyrings.drop, archive.catalog.amend
    once_before_creating(archive, "packs", lambda: drop([KEY]) if is_forgotten else amend(theirs))

    await rekey(archive)

    assert archive.catalog.amendments.replaced == (() if is_forgotten else (theirs,))


async def test_a_job_that_can_never_add_its_amendment_fails(monkeypatch):
    monkeypatch.setattr(reencryption, "_ATTEMPTS", 3)
    archive, _ = await write_days("x")

    async def take_name(action, name):
        if action == "create" and name.startswith("amendments"):
            raise NameTakenError(name)

    archive.bucket.before = take_name
    archive.bucket.requests.clear()
    with pytest.raises(NameTakenError):
        await rekey(archive)

    assert len(list_requests(archive, "create", "amendments")) == 3
