"""Folders are listed a page at a time, and objects are deleted in batches."""

import pytest

from harness.simulation.bucket import MemoryBucket
from sluice.archive.store import batch_deletion
from sluice.archive.store.batch_deletion import delete_in_batches, list_folder


async def test_a_folder_is_listed_with_its_hidden_objects_and_no_page_is_read_early(monkeypatch):
    monkeypatch.setattr(batch_deletion, "_PAGE", 3)
    bucket, names = MemoryBucket(), [f"packs/{letter}" for letter in "abcde"]
    for name in (*names, "summaries/a"):
        bucket.overwrite(name, b"x")
    bucket.hide(names[1])
    listing = list_folder(bucket.open(), "packs")

    assert await anext(listing) == names[0]
    assert bucket.listings == [("packs/", 3, 3)]
    assert [await anext(listing, None) for _ in names] == [*names[1:], None]


@pytest.mark.parametrize(
    ("names", "locks", "steps", "left"),
    [
        ("abcd", {}, [None, None], ""),
        ("a.bcd", {}, [None, None, None], ""),
        ("abc", {}, [None], "d"),
        ("abcde", {"a": 7, "b": 9, "d": 5, "e": 6}, [9, 6], "abde"),
        ("abcde", {"a": 7, "b": 9, "c": 8}, [9], "abcde"),
    ],
    ids=["all", "a pause", "a full last batch", "some locked", "a locked batch"],
)
async def test_each_batch_reports_its_last_lock_and_a_completely_locked_batch_stops_the_deletion(
    monkeypatch, names, locks, steps, left
):
    monkeypatch.setattr(batch_deletion, "_BATCH", 3)
    bucket = MemoryBucket(clock=lambda: 0)
    for name in {*"abcd", *locks, *names} - {"."}:
        bucket.overwrite(name, b"x", locks.get(name))

    async def list_names():
        for name in names:
            yield None if name == "." else name

    assert [step async for step in delete_in_batches(bucket.open(), list_names())] == steps
    assert sorted(bucket.objects) == list(left)
