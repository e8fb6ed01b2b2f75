"""A source that lost records and grew again: its offsets are there, and have other records."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest
from kafka.protocol.consumer import FetchRequest

from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd, LeaderEpochs, LostOffset
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.errors import RangeLostError
from tests.unit.worker.copying import BATCHES, END, PER_BATCH, SMALL, VALUES, Brokers, assignment, run
from tests.unit.worker.selection.fetched_batches import batch

ROOMY = replace(SMALL, buffer_bytes=20_000, fetch_bytes=5000)
"""A Fetch may have the whole source."""


def log(*epochs: tuple[int, int], end: int = END) -> list[bytes]:
    """Batches up to ``end``. ``epochs``: at which offset each begins, and its number."""
    found = []
    for first in range(0, end, PER_BATCH):
        made = bytearray(batch(first, PER_BATCH))
        made[12:16] = max(epoch for begin, epoch in epochs if begin <= first).to_bytes(4, "big")
        found.append(bytes(made))
    return found


def seen(batches: Iterable[bytes], epochs: LeaderEpochs) -> LeaderEpochs:
    """After a response with these batches."""
    data = memoryview(bytearray(b"".join(batches)))
    epochs.note_batches(data, list(split_batches(data, "here"))[-1].view, END)
    return epochs


async def test_records_that_take_the_place_of_copied_ones_end_the_replay_with_a_sentence() -> None:
    async with Brokers(epochs=[(0, 3)], batches_per_fetch=2) as brokers:

        def lose(_request: Any) -> None:
            brokers.write_source((0, 3), (12, 5))

        brokers.script(FetchRequest, *([None] * 4), lose)
        with pytest.raises(
            RangeLostError,
            match=r"source-0: .* lost the records from offset 12 onward .* offset 31, .* starts at offset 12$",
        ):
            await run(brokers)
        assert brokers.values == VALUES[:32], "what was copied stays as it is"
        assert not brokers.transaction.open


async def test_a_worker_that_goes_on_later_notices_it_too() -> None:
    async with Brokers(epochs=[(0, 3)], batches_per_fetch=2) as brokers:
        await run(brokers, assignment(brokers, end=40))
        brokers.write_source((0, 3), (12, 5))
        for _ in range(2):  # and says so again, however often it is started
            with pytest.raises(RangeLostError, match=r"lost the records from offset 12 onward .* offset 39,"):
                await run(brokers)
        assert brokers.values == VALUES[:40]


async def test_where_the_loss_begins_may_not_be_known_later() -> None:
    async with Brokers(epochs=[(0, 3), (16, 4)]) as brokers:
        await run(brokers, assignment(brokers, end=40))
        brokers.write_source((0, 3), (36, 5))
        with pytest.raises(
            RangeLostError,
            match=r"offset 36 onward, and possibly earlier ones, .* starts where this replay's range starts$",
        ):
            await run(brokers)


@pytest.mark.parametrize("batches", [1, 8, BATCHES], ids=["one", "some", "so many that they are merged"])
async def test_records_that_were_replaced_before_they_were_read_are_not_copied(batches: int) -> None:
    async with Brokers(epochs=[(0, 3), (48, 5)], batches_per_fetch=batches) as brokers:
        frozen = assignment(brokers, end=100, leader_epochs=(3,), limits=ROOMY)
        for _ in range(2):
            with pytest.raises(
                RangeLostError, match=r"source-0: .* from offset 48 onward .* other records now have their"
            ):
                await run(brokers, frozen)
            assert brokers.values == VALUES[:48], "all that is still there is copied, once"
            assert brokers.position.offset == 48


@pytest.mark.parametrize("epochs", [(5,), ()], ids=["a later leader", "not known"])
async def test_records_that_were_there_when_the_range_was_frozen_are_copied(epochs: tuple[int, ...]) -> None:
    async with Brokers(epochs=[(0, 3), (48, 5), (100, 8)], batches_per_fetch=8) as brokers:
        await run(brokers, assignment(brokers, end=100, leader_epochs=epochs))
        assert brokers.values == VALUES[:100]


@pytest.mark.parametrize("end", [38, 40], ids=["in the middle", "at its end"])
async def test_an_epoch_of_which_a_cleaner_has_left_nothing_is_no_loss(end: int) -> None:
    """A broker that took over a compacted topic later has never heard of that epoch."""
    async with Brokers(epochs=[(0, 3), (36, 4), (40, 5)], batches_per_fetch=2) as brokers:
        await run(brokers, assignment(brokers, end=end))
        del brokers.write_source((0, 3), (40, 5)).batches[36 // PER_BATCH]
        await run(brokers)
        assert brokers.values == [*VALUES[:end], *VALUES[40:]]


async def test_records_of_a_leader_that_was_deposed_are_a_loss_in_the_place_of_a_later_epoch() -> None:
    async with Brokers(epochs=[(0, 3), (36, 4)]) as brokers:
        await run(brokers, assignment(brokers, end=40))
        brokers.write_source((0, 3), (60, 5))
        with pytest.raises(RangeLostError, match=r"the source lost the records .* in an unclean leader election"):
            await run(brokers)
        assert brokers.values == VALUES[:40]


async def test_a_position_without_an_epoch_goes_on_as_before() -> None:
    async with Brokers(epochs=[(0, 3), (12, 5)]) as brokers:
        brokers.commit(40, Counts().to_offset_metadata())
        await run(brokers)
        assert brokers.values == VALUES[40:]


@pytest.mark.parametrize("batches", [1, 8, BATCHES], ids=["one", "some", "so many that they are merged"])
async def test_leaders_that_change_without_a_loss_are_no_reason_to_stop(batches: int) -> None:
    async with Brokers(epochs=[(0, 0), (16, 2), (20, 3), (80, 9)], batches_per_fetch=batches) as brokers:
        await run(brokers, assignment(brokers, end=50, limits=ROOMY))
        await run(brokers, assignment(brokers, limits=ROOMY))
        assert brokers.values == VALUES
        asked = [request.topics[0].partitions[0] for request in brokers.asked[FetchRequest]]
        assert {(p.fetch_offset, p.last_fetched_epoch) for p in asked} >= {(0, UNKNOWN), (50, 3)}


async def test_a_previous_leader_that_knows_less_is_asked_again_and_ends_nothing() -> None:
    async with Brokers(epochs=[(0, 3)], batches_per_fetch=2) as brokers:
        brokers.script(FetchRequest, None, None, "OFFSET_OUT_OF_RANGE")
        await run(brokers)
        assert brokers.values == VALUES


def test_each_position_has_the_epoch_of_the_record_before_it() -> None:
    epochs = seen(log((0, 1), (8, 4), end=20), LeaderEpochs())
    assert [epochs.before(position) for position in (0, 1, 8, 9, 20)] == [UNKNOWN, 1, 1, 4, 4]
    epochs.skip(20)
    assert [epochs.before(position) for position in (20, 50)] == [4, UNKNOWN], "what was left out wasn't read"


def test_batches_that_are_read_again_from_their_middle_count_once() -> None:
    epochs = seen(log((0, 1), (8, 4), end=20)[1:], LeaderEpochs(6, 1))
    assert [epochs.before(position) for position in (6, 8, 9)] == [1, 1, 4]
    assert seen(log((0, 1), (8, 4), (16, 5), end=20)[2:], epochs).before(17) == 5
    assert epochs.before(16) == 4


@pytest.mark.parametrize(
    ("there", "lost"),
    [
        (EpochEnd(4, 15), LostOffset(15, exact=True)),
        (EpochEnd(1, 30), LostOffset(8, exact=True)),
        (EpochEnd(1, 5), LostOffset(5, exact=True)),
        (EpochEnd(3, 30), LostOffset(8, exact=False)),
        (EpochEnd(0, 0), LostOffset(0, exact=False)),
    ],
    ids=["a shorter epoch", "none of a later one", "less of an earlier one", "one never read", "nothing"],
)
def test_the_first_lost_record_is_where_both_logs_part(there: EpochEnd, lost: LostOffset) -> None:
    assert seen(log((0, 1), (8, 4), end=20), LeaderEpochs()).lost(20, there) == lost
