"""The cleanup after a rewrite deletes the old copies, and nothing that a reader, a hold or a Job still needs."""

from collections import Counter
from dataclasses import replace

import pytest

from harness.simulation.bucket import MemoryVault, make_root_key
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format import replacement_chunk_lists
from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import DAY_MS, BucketLock
from sluice.archive.upkeep import reencryption, replaced_objects
from sluice.archive.upkeep.reencryption import replace_leaked_keys
from sluice.archive.upkeep.replaced_objects import ReplacedCopies, delete_replaced_copies, shorten_amendments
from sluice.plan.archive.amendments import ReplacedKey
from sluice.plan.archive.commits import PartitionId
from tests.unit.archive.days import (
    create_archive,
    drain,
    expire,
    list_objects,
    list_requests,
    make_key_id,
    name_day,
    noon,
    read_letters,
    summarize,
    write_day,
)

KEY = make_key_id("orders", 1)


@pytest.fixture
def small_objects(monkeypatch):
    """Each rewritten chunk gets a pack and a page of its own, and few objects are handled at the same time."""
    monkeypatch.setattr(replacement_chunk_lists, "_PAGE_CHUNKS", 1)
    monkeypatch.setattr(reencryption, "_PACK_CHUNKS", 1)
    for name in ("_AT_ONCE", "_BATCH", "_LISTED_NAMES"):
        monkeypatch.setattr(replaced_objects, name, 2)


async def write_days(*days, **options):
    """A commit for each of the days. Returns the archive, and the name of each commit's pack."""
    archive = await create_archive("orders", "clicks", **options)
    return archive, [(await write_day(archive, day, orders="abx")).chunks[0].pack.name for day in days]


async def rewrite(archive, topic="orders", *, drop=True):
    """Write all days of a topic again. Returns the new packs and objects of listings."""
    before = list_copies(archive)
    arguments = {"topic_ids": [topic], "first_day": "", "last_day": "9", "open_day": "9"}
    await replace_leaked_keys(archive.repository, arguments, lambda _: None)
    if drop:
        await archive.repository.keyrings.drop(one.key for one in archive.catalog.amendments.replaced)
    return list_copies(archive) - before


async def abandon_rewrite(archive):
    """Like `rewrite`, but the Job fails before its first amendment."""

    async def fail(action, name):
        if action == "create" and name.startswith("amendments"):
            raise BucketUnreachableError("no response")

    before, archive.bucket.before = list_copies(archive), fail
    with pytest.raises(BucketUnreachableError):
        await rewrite(archive)
    archive.bucket.before = None
    return list_copies(archive) - before


def list_copies(archive):
    return {*list_objects(archive, "packs"), *list_objects(archive, "listings")}


def select(names, folder):
    return {name for name in names if name.startswith(folder)}


async def shorten(archive, copies=None, removed=(), in_kafka=()):
    copies = copies or ReplacedCopies()
    await drain(shorten_amendments(archive.repository, copies, removed, in_kafka))
    return copies


async def delete(archive, copies):
    await drain(delete_replaced_copies(archive.repository, copies))
    return copies


async def clean_up(archive, copies=None):
    return await delete(archive, await shorten(archive, copies))


@pytest.mark.usefixtures("small_objects")
async def test_only_the_newest_copy_remains_after_many_rewrites_even_of_hidden_listings():
    archive, _ = await write_days(1, 1, 1, 2)
    for _ in range(3):
        previous = await rewrite(archive)
    newest = await rewrite(archive)
    copies = await shorten(archive)
    for name in select(previous, "listings"):
        if "." not in name:
            archive.bucket.hide(name)

    await delete(archive, copies)

    assert list_copies(archive) == newest
    assert [one.key.number for one in archive.catalog.amendments.replaced] == [1, 1]
    assert await read_letters(archive, "orders") == "abx" * 4


@pytest.mark.usefixtures("small_objects")
async def test_the_cleanup_after_many_rewrites_repeats_no_request_for_a_listing_or_a_pack():
    archive, _ = await write_days(1, 1, 1)
    for _ in range(3):
        await rewrite(archive)
    archive.bucket.requests.clear()

    copies = await shorten(archive)
    assert set(Counter(list_requests(archive, "get", "listings")).values()) == {1}
    await delete(archive, copies)
    assert set(Counter(list_requests(archive, "delete", "")).values()) == {1}


@pytest.mark.parametrize("is_rewritten", [False, True])
async def test_the_shortening_reads_listings_and_keyrings_only_if_it_needs_them(is_rewritten):
    archive, _ = await write_days(1)
    if is_rewritten:
        await rewrite(archive)
    archive.bucket.requests.clear()

    await shorten(archive)

    assert not [name for _, name in archive.bucket.requests if name.startswith("listings")]
    assert bool(list_requests(archive, "list", "keys/2027")) == is_rewritten


async def test_no_copy_is_deleted_while_the_keyrings_contain_its_key():
    archive, _ = await write_days(1)
    await archive.erase("orders", b"a", "erasure")
    await rewrite(archive, drop=False)
    await rewrite(archive, drop=False)
    before, amendments = list_copies(archive), archive.catalog.amendments

    copies = await clean_up(archive)

    assert (list_copies(archive), copies.amendments) == (before, amendments)
    assert archive.catalog.amendments == amendments


async def test_with_locks_no_copy_of_an_unexpired_day_is_even_tried():
    archive, _ = await write_days(1, lock=BucketLock("Governance", DAY_MS))
    for _ in range(2):
        await rewrite(archive)
    before, archive.now_ms = list_copies(archive), noon(9)

    await clean_up(archive)

    assert list_copies(archive) == before


async def test_nothing_is_deleted_from_a_bucket_that_has_lost_amendments_since_the_shortening():
    archive, _ = await write_days(1)
    for _ in range(2):
        await rewrite(archive)
    before, copies = list_copies(archive), await shorten(archive)
    archive.bucket.lose(list_objects(archive, "amendments")[-1])
    archive.repository = await archive.reopen()

    await delete(archive, copies)

    assert list_copies(archive) == before


async def test_a_day_with_a_damaged_listing_keeps_all_its_replacements_and_other_days_are_still_shortened():
    archive, _ = await write_days(1, 2)
    for _ in range(2):
        await rewrite(archive)
    replaced = archive.catalog.amendments.replaced
    archive.bucket.damage(replaced[0].listing)

    copies = await clean_up(archive)

    assert copies.amendments.replaced == (*replaced[::2], replace(replaced[1], listing=replaced[3].listing))
    assert replaced[0].listing in list_copies(archive)


async def test_a_listing_that_only_leads_to_a_later_one_loses_its_packs_but_not_its_pages():
    archive, _ = await write_days(1)
    await archive.repository.keyrings.replace([KEY])
    archive._keys.clear()  # the writer uses a second key on the same day
    await write_day(archive, 1, orders="y")
    first, second = [await rewrite(archive) for _ in range(2)]

    await clean_up(archive)

    assert list_copies(archive) == select(first, "listings") | second
    assert await read_letters(archive, "orders") == "abxy"


@pytest.mark.parametrize("is_after_shortening", [False, True])
async def test_the_objects_of_a_job_without_its_amendment_remain_until_their_key_is_dropped(is_after_shortening):
    archive, _ = await write_days(1)
    await rewrite(archive)
    copies = await shorten(archive)
    unfinished = await abandon_rewrite(archive)

    await delete(archive, copies if is_after_shortening else await shorten(archive))
    assert unfinished <= list_copies(archive)

    newest = await rewrite(archive)
    await clean_up(archive)
    assert list_copies(archive) == newest


async def test_the_first_listing_of_a_topic_is_kept_while_its_job_is_running():
    archive, _ = await write_days(1)
    await abandon_rewrite(archive)
    before = list_copies(archive)

    await clean_up(archive)

    assert list_copies(archive) == before


async def test_a_foreign_object_beside_a_page_is_not_mistaken_for_that_page():
    archive, _ = await write_days(1)
    unfinished = await abandon_rewrite(archive)
    archive.bucket.overwrite(f"{max(select(unfinished, 'listings'))}.0", b"left by a tool that copies buckets")

    await clean_up(archive)

    assert unfinished <= list_copies(archive)


@pytest.mark.usefixtures("small_objects")
@pytest.mark.parametrize(
    ("first_commit", "is_damaged", "remains"), [(2, False, True), (3, False, False), (2, True, False)]
)
async def test_an_unneeded_listing_expires_with_the_last_commit_of_its_last_readable_page(
    first_commit, is_damaged, remains
):
    archive, _ = await write_days(1, 1)
    unfinished = await abandon_rewrite(archive)
    await write_day(archive, 2)
    await expire(archive, 1, orders=first_commit)
    if is_damaged:
        archive.bucket.damage(max(select(unfinished, "listings")))

    await clean_up(archive)

    assert list_copies(archive) & unfinished == (unfinished if remains else select(unfinished, "packs"))


@pytest.mark.usefixtures("small_objects")
async def test_a_damaged_page_neither_condemns_nor_saves_the_rest_of_its_listing():
    archive, _ = await write_days(1, 1)
    unfinished = await abandon_rewrite(archive)
    archive.bucket.damage(max(select(unfinished, "listings")))
    await clean_up(archive)
    assert unfinished <= list_copies(archive)

    newest = await rewrite(archive)
    await clean_up(archive)

    (pack_of_damaged_page,) = list_copies(archive) - newest
    assert pack_of_damaged_page in select(unfinished, "packs")


async def test_an_unreadable_listing_is_deleted_only_if_no_amendment_refers_to_it():
    archive, _ = await write_days(1, 2)
    copies = await shorten(archive)
    named = select(await rewrite(archive), "listings")
    for name in named:
        archive.bucket.damage(name)
    archive.bucket.lose(lost := min(named))
    archive.bucket.overwrite("listings/unknown.0", b"x")

    await delete(archive, copies)

    assert select(list_copies(archive), "listings") == named - {lost}


async def test_a_listing_under_an_index_key_that_the_operator_does_not_know_yet_is_kept():
    archive, _ = await write_days(1)
    operator, copies = archive.repository, await shorten(archive)
    await operator.keyrings.replace_index_key(1)
    archive.repository = await archive.reopen()
    unfinished = await abandon_rewrite(archive)
    archive.bucket.overwrite("listings/unknown.0", b"x")
    archive.bucket.overwrite("listings/0", b"x")

    await drain(delete_replaced_copies(operator, copies))

    assert select(list_copies(archive), "listings") == select(unfinished, "listings")


@pytest.mark.parametrize("is_dropped", [False, True])
async def test_replacements_without_unexpired_chunks_are_forgotten_once_their_keys_are_dropped(is_dropped):
    archive, _ = await write_days(1, 2)
    await archive.repository.keyrings.ensure(["orders"], [name_day(3)])
    await rewrite(archive, drop=is_dropped)
    expired, current, unused = archive.catalog.amendments.replaced
    await expire(archive, 2)

    copies = await shorten(archive, ReplacedCopies(finished={expired.key}))

    assert set(archive.catalog.amendments.replaced) == ({current} if is_dropped else {expired, current, unused})
    assert set(copies.amendments.replaced) == ({current} if is_dropped else {current, unused})
    assert copies.finished == set()


async def test_the_shortening_reads_commits_that_a_job_has_seen_before_the_operator():
    archive = await create_archive("orders")
    operator = await archive.reopen()
    await write_day(archive, 1, orders="x")
    await rewrite(archive)
    await operator.catalog.refresh_amendments()
    archive.repository = operator

    await clean_up(archive)

    assert await read_letters(archive, "orders") == "x"


async def test_the_writers_packs_are_deleted_from_the_newest_day_on_and_no_day_is_read_twice(monkeypatch):
    monkeypatch.setattr(replaced_objects, "_MOST_DAYS", 1)
    archive, packs = await write_days(1, 2, 3)
    await rewrite(archive)
    copies = await clean_up(archive)
    assert list_copies(archive) & set(packs) == set(packs[:2])
    await delete(archive, copies)
    assert list_copies(archive) & set(packs) == set(packs[:1])

    await rewrite(archive)
    await shorten(archive, copies)
    assert [one.are_packs_deleted for one in archive.catalog.amendments.replaced] == [False, True, True]
    await clean_up(archive)  # as a new operator
    assert list_copies(archive) & set(packs) == set()


async def test_a_pack_remains_for_another_topic_and_for_a_chunk_that_no_listing_replaces():
    archive, (own,) = await write_days(1)
    archive.append("orders", 0, [b"a second chunk in the same pack"])
    double, shared = await write_day(archive, 1, orders="x"), await write_day(archive, 1, orders="x", clicks="x")
    await rewrite(archive, drop=False)
    late = await write_day(archive, 1, orders="x")
    await write_day(archive, 1, clicks="x")
    await archive.repository.keyrings.drop([KEY])
    before = list_copies(archive)

    await clean_up(archive)
    assert before - list_copies(archive) == {own, double.chunks[0].pack.name}

    await rewrite(archive, "clicks")
    await clean_up(archive)
    assert [one.chunks[0].pack.name in list_copies(archive) for one in (shared, late)] == [False, True]


async def test_the_search_for_replaced_packs_does_not_decode_the_chunks_of_other_topics(monkeypatch):
    archive, _ = await write_days(1)
    await write_day(archive, 1, orders="x", clicks="x")
    await rewrite(archive)
    copies, decoded = await shorten(archive), set()
    decode = archive.catalog.commit_chain.decode

    def note_topics(*arguments, **options):
        commit = decode(*arguments, **options)
        decoded.update(chunk.key.topic_id for chunk in commit.chunks)
        return commit

    monkeypatch.setattr(archive.catalog.commit_chain, "decode", note_topics)
    await delete(archive, copies)

    assert decoded == {"orders"}


async def test_summarized_commits_of_topics_with_different_expiries_lose_their_replaced_packs():
    archive, (first,) = await write_days(1)
    await rewrite(archive)
    second = (await write_day(archive, 1, clicks="x")).chunks[0].pack.name
    await summarize(archive)
    await rewrite(archive, "clicks")
    await expire(archive, 1, clicks=2)
    archive.repository = await archive.reopen()

    await clean_up(archive)

    assert not {first, second} & list_copies(archive)


async def test_a_day_with_a_lost_commit_keeps_its_packs_until_the_commit_is_back():
    archive, (pack,) = await write_days(1)
    await summarize(archive)
    await rewrite(archive)
    stored = archive.bucket.objects.pop(commit_name(1))
    archive.repository = await archive.reopen()

    copies = await clean_up(archive)
    assert pack in list_copies(archive)

    archive.bucket.objects[commit_name(1)] = stored
    await clean_up(archive, copies)
    assert pack not in list_copies(archive)


async def erase_twice(*days, **options):
    archive, _ = await write_days(*days, **options)
    for letter in "ab":
        await archive.erase("orders", letter.encode(), letter)
        await rewrite(archive)
    return archive


def list_awaited_keys(archive):
    return [(one.key, *one.erasures) for one in archive.catalog.amendments.replaced if one.erasures]


@pytest.mark.parametrize(("make_root", "keyrings"), [(make_root_key, 1), (MemoryVault, 5)])
async def test_erasures_are_forgotten_once_their_keyrings_are_deleted_or_if_vault_destroys_their_keys(
    make_root, keyrings
):
    archive = await erase_twice(1, root_key=make_root())

    await shorten(archive)

    assert (list_awaited_keys(archive), len(list_objects(archive, "keys/2027"))) == ([], keyrings)


async def test_erasures_still_wait_for_the_keyrings_of_each_month_if_the_bucket_refuses_to_delete_them():
    archive = await erase_twice(1, 32)
    archive.store.may_delete = False

    await shorten(archive)

    expected = [(make_key_id("orders", day, at), erasure) for day in (1, 32) for at, erasure in enumerate("ab", 1)]
    assert list_awaited_keys(archive) == expected


async def test_with_locks_an_erasure_stops_waiting_while_a_later_one_still_waits():
    archive = await erase_twice(1, lock=BucketLock("Governance", DAY_MS))
    archive.now_ms = noon(9)
    archive.bucket.objects[list_objects(archive, "keys/2027")[-2]][0].locked_until = noon(10)

    await shorten(archive)

    assert list_awaited_keys(archive) == [(KEY._replace(number=2), "b")]


async def is_forgotten(archive, ends, removed=(0,), in_kafka=("orders", "clicks", "unselected")):
    await archive.catalog.amend(erase_key("erasure", b"a", {PartitionId(*place): end for *place, end in ends}))
    copies = await shorten(archive, removed=removed, in_kafka=in_kafka)
    return not copies.amendments.erased[0].ends


@pytest.mark.parametrize(
    ("ends", "expected"),
    [
        ([("orders", 0, 3)], True),
        ([("orders", 0, 4)], False),
        ([("clicks", 0, 2)], True),
        ([("clicks", 0, 3)], False),
        ([("clicks", 1, 1)], False),
        ([("unselected", 0, 1)], False),
        ([("deleted", 0, 1)], True),
        ([("orders", 0, 3), ("clicks", 0, 3)], False),
    ],
)
async def test_an_erased_key_is_forgotten_if_the_archive_and_kafka_start_at_its_end_in_all_partitions(ends, expected):
    archive, _ = await write_days(1)
    archive.starts |= {PartitionId("orders", 0): 6, PartitionId("clicks", 0): 2}
    await write_day(archive, 2, orders="xyz")
    await expire(archive, 2)

    assert await is_forgotten(archive, ends) == expected


async def test_offsets_beyond_the_end_of_an_expired_partition_of_a_deleted_topic_hide_nothing():
    archive, _ = await write_days(1)
    await write_day(archive, 2)
    archive.delete_topic("orders")
    await write_day(archive, 3)
    await expire(archive, 2)

    assert await is_forgotten(archive, [("orders", 0, 99)], in_kafka=())


@pytest.mark.parametrize("obstacle", ["not rewritten", "no restore point", "awaited"])
async def test_an_erased_key_without_records_remains_until_its_erasure_is_certainly_finished(obstacle):
    archive = await create_archive()
    await archive.commit(point=obstacle != "no restore point")
    if obstacle == "awaited":
        (key,) = await archive.repository.keyrings.ensure(["deleted"], [KEY.day])
        await archive.catalog.amend(ReplacedKey(key, "", 0, ("erasure",)))

    assert not await is_forgotten(archive, [("deleted", 0, 1)], removed=[] if obstacle == "not rewritten" else [0])


async def test_summarized_commits_of_other_days_are_not_read(monkeypatch):
    monkeypatch.setattr(replaced_objects, "_MOST_DAYS", 1)
    archive, (earlier,) = await write_days(1)
    await summarize(archive)
    newest = (await write_day(archive, 2, orders="x")).chunks[0].pack.name
    await rewrite(archive)
    archive.bucket.lose(commit_name(1))
    archive.repository = await archive.reopen()

    await clean_up(archive)

    assert list_copies(archive) & {earlier, newest} == {earlier}
