"""Grants: the next chunks of each partition, within a Secret's size, and nothing that wasn't planned."""

import base64
import hashlib
import random

import pytest

from harness.simulation.bucket import MemoryBucket, MemoryStore
from harness.simulation.filled_archive import FilledArchive, NewChunk
from sluice.archive.erased_keys import erase_key
from sluice.archive.reading import replay_read_grants
from sluice.archive.reading.replay_read_grants import (
    MOST_BYTES,
    ArchiveGrant,
    GrantTooLargeError,
    WantedRanges,
    build_grant,
    find_archived_ends,
    require_one_grant,
)
from sluice.plan.archive.commits import Gap, GapCause, KeyId, PartitionId

ONE, TWO, OTHER = PartitionId("orders", 0), PartitionId("orders", 1), PartitionId("salaries", 0)


class StoreWithLongUrls(MemoryStore):
    """Its URLs have a session's token and a signature, as those of S3."""

    async def sign(self, name: str, version: str | None, seconds: int) -> str:
        token = base64.b64encode(hashlib.shake_256(b"session").digest(900)).decode()
        return f"{await super().sign(name, version, seconds)}&{token}&{hashlib.sha256(name.encode()).hexdigest()}"


@pytest.fixture
async def archive() -> FilledArchive:
    return await FilledArchive.create(StoreWithLongUrls(MemoryBucket()))


def make_packs(places: list[PartitionId], count: int) -> list[list[NewChunk]]:
    return [[NewChunk(place, 10 * n, 10 * n + 10) for place in places] for n in range(count)]


async def grant(archive: FilledArchive, wanted: WantedRanges, most_bytes: int = MOST_BYTES) -> ArchiveGrant:
    """A grant as a worker reads it."""
    data = (await build_grant(archive.repository, wanted, most_bytes)).to_bytes()
    assert len(data) <= most_bytes
    return ArchiveGrant.from_bytes(data)


async def test_it_has_only_the_planned_packs_and_the_keys_of_their_topics_and_days(archive: FilledArchive) -> None:
    packs = make_packs([ONE, OTHER], 3)
    chunks = [await archive.commit(pack, day=f"2027-01-0{number}") for number, pack in enumerate(packs, 1)]
    made = await grant(archive, WantedRanges({ONE: (12, 20), TWO: (5, 5)}))
    assert list(made.keys) == [KeyId("orders", "2027-01-02")]
    assert list(made.urls) == [chunks[1][0].pack.name]
    assert made.windows == {ONE: (12, 20, 20, [chunks[1][0]._replace(records=0, min_ms=-1, max_ms=-1)])}
    assert "s3://" not in repr(made)
    assert repr(next(iter(made.keys.values()))) not in repr(made)


async def test_each_of_a_thousand_partitions_gets_as_many_chunks_as_the_others(archive: FilledArchive) -> None:
    places = [PartitionId("orders", number) for number in range(1000)]
    await archive.commit(*make_packs(places, 20))
    for number in range(100):
        await archive.repository.catalog.amend(erase_key(f"uid-{number}", b"key", dict.fromkeys(places, 500 + number)))
    made = await grant(archive, WantedRanges(dict.fromkeys(places, (0, 200))))
    assert {(w.start, w.end, w.archived_end, len(w.chunks)) for w in made.windows.values()} == {(0, 160, 200, 16)}
    assert len(made.erased) == 100


async def test_a_partition_far_ahead_gets_its_turn_beside_one_that_stands(
    archive: FilledArchive, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replay_read_grants, "_LONGEST_WINDOW", 4)
    monkeypatch.setattr(replay_read_grants, "_PASSED_OVER", 3)
    for pack in make_packs([ONE, TWO], 30):
        await archive.commit(pack)
    made = await grant(archive, WantedRanges({ONE: (0, 300), TWO: (205, 300)}))
    assert [[chunk.first for chunk in w.chunks] for w in made.windows.values()] == [
        [0, 10, 20, 30],
        [200, 210, 220, 230],
    ]


async def test_with_tiny_packs_and_little_room_the_windows_reach_every_chunk_in_turn(archive: FilledArchive) -> None:
    places = [PartitionId("orders", number) for number in range(40)]
    await archive.commit(*([chunk] for pack in make_packs(places, 3) for chunk in pack))
    ranges, rounds = dict.fromkeys(places, (0, 30)), 0
    while any(start < end for start, end in ranges.values()):
        wanted = WantedRanges(dict(ranges))
        made, ends = await grant(archive, wanted, 5000), await find_archived_ends(archive.repository, wanted)
        assert not made.is_used_up(wanted, ends), "or it would be written again and again"
        for place, window in made.windows.items():
            assert [chunk.first for chunk in window.chunks] == list(range(window.start, window.end, 10))
            ranges[place] = window.end, 30
        assert made.is_used_up(WantedRanges(ranges), ends) is any(start < end for start, end in ranges.values())
        rounds += 1
    assert rounds > 3, "some partitions found no room at first"


async def test_a_window_reaches_over_a_gap_at_the_archives_end_and_moves_with_that_end(archive: FilledArchive) -> None:
    await archive.commit([NewChunk(ONE, 0, 10)])
    wanted = WantedRanges({ONE: (10, 100)})
    made = await grant(archive, wanted)
    assert made.windows[ONE] == (10, 10, 10, [])
    assert not made.is_used_up(wanted, await find_archived_ends(archive.repository, wanted))
    await archive.commit(gaps=[Gap(ONE, 10, 40, GapCause.EXPIRED)])
    assert made.is_used_up(wanted, await find_archived_ends(archive.repository, wanted))
    assert (await grant(archive, wanted)).windows[ONE] == (10, 40, 40, [])


async def test_a_range_to_be_scanned_is_granted_whole_or_refused_at_planning(
    archive: FilledArchive, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replay_read_grants, "_LONGEST_WINDOW", 2)
    monkeypatch.setattr(replay_read_grants, "MOST_CHUNKS", 8)
    await archive.commit(*make_packs([ONE], 10))
    await require_one_grant(archive.repository, {ONE: (0, 60)})
    with pytest.raises(GrantTooLargeError, match="Choose a shorter range"):
        await require_one_grant(archive.repository, {ONE: (0, 70)})
    assert (await grant(archive, WantedRanges({ONE: (0, 80)}, whole=True))).windows[ONE].end == 80
    with pytest.raises(GrantTooLargeError):
        await grant(archive, WantedRanges({ONE: (0, 90)}, whole=True))


async def test_erasures_take_room_only_for_the_offsets_within_the_windows(archive: FilledArchive) -> None:
    places, draw = [PartitionId("orders", number) for number in range(100)], random.Random(0)  # noqa: S311
    await archive.commit(*make_packs(places, 2))
    for number in range(50):
        ends = {place: draw.randrange(20, 10**9) for place in places}
        await archive.repository.catalog.amend(erase_key(f"uid-{number}", b"%d" % number, ends))
    made = await grant(archive, WantedRanges(dict.fromkeys(places, (0, 10**9))), 8000)
    assert [key.ends for key in made.erased] == [dict.fromkeys(places, 20)] * 50


async def test_erased_keys_that_leave_no_room_are_never_left_out(archive: FilledArchive) -> None:
    await archive.commit(*make_packs([ONE], 3))
    for number in range(40):
        await archive.repository.catalog.amend(erase_key(f"uid-{number}", b"%d" % number, {ONE: 30}))
    with pytest.raises(GrantTooLargeError, match="no room for 1 partition with 40 erased keys"):
        await grant(archive, WantedRanges({ONE: (0, 30)}), 2000)


@pytest.mark.parametrize("data", [b"", b"https://bucket?signature"])
def test_other_bytes_are_refused_without_being_quoted(data: bytes) -> None:
    with pytest.raises(ValueError, match=r"^its access grant is malformed$"):
        ArchiveGrant.from_bytes(data)
