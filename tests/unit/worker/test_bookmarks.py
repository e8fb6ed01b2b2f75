"""Bookmarks: a worker commits with its position where chosen offsets of the source are in the target."""

import random
from dataclasses import replace

import pytest
from kafka.protocol.producer import EndTxnRequest, ProduceRequest, TxnOffsetCommitRequest

from harness.simulation.kafka import NewRecord
from harness.simulation.kafka.listeners import Lost
from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import NUMBERS, Counts, PartitionOwner, bookmarks_of
from sluice.plan.replay.position.source_target_offset_mapping import (
    MOST_BOOKMARKS,
    choose_bookmarks,
    translate_bookmark,
)
from sluice.worker import lifecycle
from sluice.worker.assignment import ArchiveReading, Assignment
from sluice.worker.errors import BadPlanError
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, RecordRules
from tests.unit.worker.copying import END, SMALL, SOURCE, Brokers, assignment, run


def translate(brokers: Brokers, bookmarks: tuple[int, ...]) -> list[int | None]:
    return [translate_bookmark(bookmarks, bookmarks_of(brokers.position.metadata), offset) for offset in bookmarks]


def find_in_target(brokers: Brokers, bookmarks: tuple[int, ...]) -> list[int]:
    """The right answers. Values are the source's offsets."""
    copied = brokers.target.records()
    return [next((r.offset for r in copied if int(r.value) >= offset), copied[-1].offset + 1) for offset in bookmarks]


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("seed", range(4))
async def test_bookmarks_are_exact_whatever_is_lost_left_out_or_packed_again(
    version: int, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lifecycle, "_FIRST_PAUSE", 0.001)
    monkeypatch.setattr(lifecycle, "_LONGEST_PAUSE", 0.01)
    chance = random.Random(seed)  # noqa: S311
    async with Brokers(transaction_version=version) as brokers:
        log = brokers.write_source(end=0)
        while log.end < END:
            offsets = range(log.end, log.end + chance.choice((1, 1, 1, 9)))
            brokers.kafka.produce(SOURCE, 0, *(NewRecord(key=chance.choice("ab"), value=str(n)) for n in offsets))
        for request in (ProduceRequest, TxnOffsetCommitRequest, EndTxnRequest):
            brokers.script(request, None, Lost.AFTER, *chance.choices((None, Lost.BEFORE, Lost.AFTER), (8, 1, 1), k=20))
        bookmarks = choose_bookmarks([0, END, END + 5, *chance.sample(range(END), 5 if seed < 2 else 40)])
        rules = RecordRules(key=BytesMatch(prefix=("a",))) if seed % 2 else NO_RULES
        limits = replace(SMALL, fetch_bytes=1500, stall_seconds=60)
        await run(brokers, assignment(brokers, bookmarks=(bookmarks,), rules=rules, limits=limits))
        wanted = [r.value for r in log.records() if r.offset < END and (r.key == b"a" or not seed % 2)]
        assert brokers.values == wanted
        assert brokers.aborts
        assert translate(brokers, bookmarks) == find_in_target(brokers, bookmarks)


async def test_a_partition_of_which_nothing_is_copied_has_no_place_in_the_target() -> None:
    async with Brokers() as brokers:
        await run(brokers, assignment(brokers, bookmarks=((5,),), rules=RecordRules(key=BytesMatch(prefix=("a",)))))
        assert translate(brokers, (5,)) == [None]


async def test_more_bookmarks_than_a_position_holds_are_refused_before_anything_is_copied() -> None:
    async with Brokers() as brokers:
        with pytest.raises(BadPlanError, match="at most 300 bookmarks"):
            await run(brokers, assignment(brokers, bookmarks=(tuple(range(MOST_BOOKMARKS + 1)),)))
        assert not brokers.values


def test_of_too_many_groups_the_closest_ones_repeat_a_record_and_none_skips_any() -> None:
    far = range(0, 1000 * MOST_BOOKMARKS, 1000)
    bookmarks = choose_bookmarks([*far, 5001, 7002, 7002])
    assert bookmarks == tuple(far)
    assert [translate_bookmark(bookmarks, [*bookmarks, 10**6], offset) for offset in (5001, 7002)] == [5000, 7000]


def test_the_most_bookmarks_of_a_huge_partition_fit_into_kafkas_metadata_and_are_read_back() -> None:
    stored = tuple(range(0, (MOST_BOOKMARKS + 1) * 10**9, 10**9))
    position = Position(
        offset=7, counts=Counts(**dict.fromkeys(NUMBERS, 10**15)), owner=PartitionOwner(3, 9), bookmarks=stored
    )
    assert len(position.metadata) < 4096
    assert Position.committed(7, position.metadata) == position


async def test_a_plan_names_an_archive_and_bookmarks_only_if_it_has_them() -> None:
    async with Brokers() as brokers:
        plain = assignment(brokers)
    assert "archive" not in plain.to_json()
    assert "bookmarks" not in plain.to_json()
    restore = replace(plain, archive=ArchiveReading("a1", ("topic id",)), bookmarks=((3, 4),))
    assert Assignment.from_json(restore.to_json()) == restore
