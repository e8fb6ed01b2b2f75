"""The search for a chain's newest link: what it finds beyond gaps, and the requests that it takes."""

import hashlib
from dataclasses import replace

import pytest

from harness.simulation.bucket import MemoryBucket
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import CommitChain, commit_name, find_last_link, list_next_link, summary_name
from sluice.plan.archive.amendments import Amendments, ArchiveExpiry
from sluice.plan.archive.commits import ArchiveCommit

COMMIT = ArchiveCommit(number=1, previous="", writer="w", time_ms=1, timeline=1, kafka_id="k")


def with_links(*numbers):
    bucket = MemoryBucket()
    for number in numbers:
        bucket.overwrite(commit_name(number), b"link")
    return bucket


def open_chain(bucket):
    return CommitChain(bucket.open(), "archive", {1: b"i" * 32})


async def append(chain, *numbers):
    for number in numbers:
        await chain.append(replace(COMMIT, number=number))


async def list_nothing(*_, **__):
    return []


@pytest.mark.parametrize("stray", ["5", "0" * 20 + "5", "0" * 19 + "x", "0" * 19 + "\N{ARABIC-INDIC DIGIT FIVE}"])
async def test_only_twenty_ascii_digits_are_the_name_of_a_link(stray):
    bucket = with_links(99)
    bucket.overwrite(f"commits/{stray}", b"stray")
    assert [await list_next_link(bucket.open(), "commits", number) for number in (0, 99)] == [99, None]


async def test_a_listing_asks_for_few_names_and_continues_after_the_last():
    bucket = with_links(99)
    for number in range(16):
        bucket.overwrite(f"{commit_name(1)}.copy{number}", b"stray")
    assert await list_next_link(bucket.open(), "commits", 0) == 99
    assert bucket.listings == [("commits/", 8, 8), ("commits/", 8, 8), ("commits/", 8, 1)]


@pytest.mark.parametrize(("known", "last"), [(0, 1), (0, 2), (5, 6), (0, 7), (3, 1000)])
async def test_the_number_of_requests_grows_with_the_logarithm_of_the_new_links(known, last):
    bucket = with_links(*range(1, last + 1))
    assert await find_last_link(bucket.open(), "commits", known, thorough=False) == last
    doublings = (last - known + 1).bit_length() - 1
    assert (len(bucket.requests), bucket.listings) == (2 * doublings + 1 + 4, [])


@pytest.mark.parametrize("distance", [2, 3, 4, 8])
async def test_a_link_behind_a_short_gap_is_found_without_a_listing(distance):
    store = with_links(20, 20 + distance).open()
    store.list = list_nothing
    assert await find_last_link(store, "commits", 20) == 20 + distance


@pytest.mark.parametrize(
    ("known", "options", "last"), [(0, {}, 90), (0, {"thorough": False}, 1), (1, {"thorough": False}, 30)]
)
async def test_only_a_search_that_has_found_new_links_may_skip_the_listing(known, options, last):
    assert await find_last_link(with_links(1, 30, 60, 90).open(), "commits", known, **options) == last


async def test_links_behind_delete_markers_are_found_one_by_one():
    bucket = with_links(1, 2, 3, 4)
    for number in (2, 3, 4):
        bucket.hide(commit_name(number))
    assert await find_last_link(bucket.open(), "commits", 0) == 4


async def test_a_search_ends_although_the_writer_adds_a_link_during_each_listing():
    async def add_link(action, _):
        if action == "list" and len(bucket.objects) < 20:
            bucket.overwrite(commit_name(len(bucket.objects) + 1), b"link")

    bucket = with_links(1)
    bucket.before = add_link
    assert await find_last_link(bucket.open(), "commits", 0) == 2


async def test_a_commit_has_the_hash_and_the_size_of_its_object():
    bucket = MemoryBucket()
    commit = await open_chain(bucket).append(COMMIT)
    data = bucket.read("commits/00000000000000000001")
    assert (commit.digest, commit.written_bytes) == (hashlib.sha256(data).hexdigest(), len(data))


async def test_an_empty_chain_remains_empty_and_only_the_first_search_reads_the_amendments():
    bucket = MemoryBucket()
    chain = open_chain(bucket)
    for is_first in (True, False):
        bucket.requests.clear()
        assert await chain.find_head() is None
        assert any(name.startswith("amendments") for _, name in bucket.requests) == is_first


@pytest.mark.parametrize("witness", ["append", "note", "caller", "search"])
async def test_a_reader_never_forgets_the_highest_commit_that_has_existed(witness):
    bucket = MemoryBucket()
    chain, writer = open_chain(bucket), open_chain(bucket)
    await append(writer, 1)
    await chain.find_head()
    await append(chain if witness == "append" else writer, 2)
    if witness == "note":
        chain.note_commit(2)
    elif witness == "search":
        await chain.find_head()
    chain.note_commit(1)
    bucket.lose(commit_name(2))
    with pytest.raises(DamagedArchiveError):
        await chain.find_head(2 if witness == "caller" else 0)


async def test_a_search_keeps_a_commit_that_was_noted_while_it_ran():
    async def note_next(*_):
        chain.note_commit(2)

    bucket = MemoryBucket()
    chain = open_chain(bucket)
    await append(chain, 1)
    await chain.find_head()
    bucket.before = note_next
    assert (await chain.find_head()).number == 1
    bucket.before = None
    with pytest.raises(DamagedArchiveError):
        await chain.find_head()


async def test_the_first_search_is_thorough_and_later_ones_only_on_request():
    bucket = MemoryBucket()
    chain = open_chain(bucket)
    await append(chain, 1, 2, 30)
    assert (await chain.find_head(thorough=False)).number == 30
    writer = open_chain(bucket)
    await append(writer, 31, 60)
    assert (await chain.find_head(thorough=False)).number == 31
    await append(writer, 32)
    assert (await chain.find_head()).number == 60


async def test_the_amendments_of_the_caller_prove_that_a_commit_has_existed():
    chain = open_chain(MemoryBucket())
    await append(chain, 1)
    with pytest.raises(DamagedArchiveError):
        await chain.find_head(amendments=Amendments(expiry=ArchiveExpiry(first_commit=2)))


@pytest.mark.parametrize("commits", [(), (1,)])
@pytest.mark.parametrize("is_forged", [False, True])
async def test_only_an_authentic_summary_proves_that_its_last_commit_has_existed(commits, is_forged):
    bucket = MemoryBucket()
    chain, summary = open_chain(bucket), summary_name(1, 64)
    await append(chain, *commits)
    if is_forged:
        bucket.overwrite(summary, b"forged")
    else:
        await chain.objects.create(summary, {})
    with pytest.raises(DamagedArchiveError, match=summary if is_forged else commit_name(64)) as raised:
        await chain.find_head()
    assert not is_forged or raised.value.blocking_object == summary
