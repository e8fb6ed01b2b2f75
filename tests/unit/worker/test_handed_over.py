"""A worker whose partitions may be another's: it goes on only from what is its own."""

import pytest

from sluice.kafka.record_errors import DoubtError, FencedError
from sluice.kafka.replay_positions import Position
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner, position_owner
from tests.unit.worker.copying import VALUES, Brokers, assignment, run

WHOLE = len(VALUES)


def test_whose_a_position_is_travels_in_its_metadata() -> None:
    metadata = Position(
        offset=7,
        counts=Counts(records=5, bytes=6),
        producers=frozenset({1}),
        pause="",
        event=9,
        owner=PartitionOwner(2, 13),
    ).metadata
    assert metadata == "r=5;b=6;by=1;w=2.13;t=9"
    assert Position.committed(7, metadata) == Position(
        offset=7,
        counts=Counts(records=5, bytes=6),
        producers=frozenset({1}),
        pause="",
        event=9,
        owner=PartitionOwner(2, 13),
    )


async def test_it_writes_nothing_of_what_others_have_since() -> None:
    async with Brokers() as brokers:
        brokers.commit(4, Counts(records=4, bytes=4).to_offset_metadata(owner=PartitionOwner(1, 0)))
        with pytest.raises(FencedError, match="partitions were reassigned"):
            await run(brokers)
        assert brokers.values == []


async def test_it_goes_on_with_what_was_handed_over_to_it_and_says_whose_it_is() -> None:
    async with Brokers() as brokers:
        brokers.commit(4, Counts(records=4, bytes=4).to_offset_metadata(owner=PartitionOwner(1, 0)))
        await run(brokers, assignment(brokers, sharing=1))
        assert brokers.values == VALUES[4:]
        offset, metadata, *_ = brokers.position
        assert (offset, position_owner(metadata)) == (WHOLE, PartitionOwner(1, 0))


def test_who_begins_too_early_waits() -> None:
    with pytest.raises(DoubtError, match="hasn't been handed over"):
        Position(offset=0, counts=Counts()).require(PartitionOwner(1, 0), TopicPartition("t", 0))


async def test_a_plan_that_was_never_shared_out_anew_is_read_by_earlier_workers() -> None:
    async with Brokers() as brokers:
        told = assignment(brokers).to_json()
    assert "sharing" not in told
    assert "by_key" not in told
