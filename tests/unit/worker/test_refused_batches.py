"""Batches that the target refuses."""

import pytest

from harness.simulation.kafka import NewRecord
from sluice.kafka.record_errors import RefusedError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Partitioning
from sluice.worker.kafka_sink import explain_refused_batch
from sluice.worker.partition import PartitionCopy
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import RecordRules
from sluice.worker.selection.selected_batches import NOTHING, OutputBatch
from tests.unit.worker.copying import END, ROUTE, SOURCE, TARGET, Brokers, assignment, run

VIEW = memoryview(bytes(10))
PLACE = TopicPartition(TARGET, 0)


def copy(*pieces: OutputBatch) -> PartitionCopy:
    made = PartitionCopy(
        route=ROUTE,
        source=TopicPartition(SOURCE, 3),
        destinations=[],
        committed_as=TopicPartition(SOURCE, 3),
        selection=PartitionSelection(end=100, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here"),
        position=5,
        counts=Counts(),
        committed=5,
        fetch_offset=5,
    )
    for piece in pieces:
        made.queue_batch(piece)
    return made


def test_a_refused_batch_is_named_by_its_offsets_in_the_source() -> None:
    made = copy(
        OutputBatch(VIEW, 5, 10), OutputBatch(VIEW, 1, 11), OutputBatch(NOTHING, 0, 20), OutputBatch(VIEW, 5, 25)
    )
    assert made.describe(made.take()) == f"{SOURCE}-3, offsets 5 to 9"
    assert made.describe(made.take()) == f"{SOURCE}-3, offsets 10 to 19"
    assert made.describe(made.take()) == f"{SOURCE}-3, offsets 20 to 24"


def test_records_that_were_shared_out_are_named_by_all_offsets_of_their_group() -> None:
    made = copy(
        OutputBatch(VIEW, 2, 5, destination=0, ends=False),
        OutputBatch(VIEW, 2, 9, destination=1),
        OutputBatch(VIEW, 1, 10),
    )
    first = made.take()
    assert made.describe(first) == f"{SOURCE}-3, offsets 5 to 8"
    made.take()
    assert made.describe(first) == f"{SOURCE}-3, offsets 5 to 8", "also when the rest was sent"


@pytest.mark.parametrize("code", [10, 18, 32, 44, 76, 87])
def test_every_refusal_names_the_records_and_how_the_replay_goes_on(code: int) -> None:
    error = explain_refused_batch(code, "No.", PLACE, f"{SOURCE}-3, offset 5")
    assert error.rejection.startswith(f"{PLACE} rejects records of {SOURCE}-3, offset 5: ")
    assert " Kafka reports: No. " in error.cause
    assert "delete this ReplayJob and apply it again" in error.advice


@pytest.mark.parametrize(
    "changes",
    [{}, {"rules": RecordRules(mark="shop/job")}, {"partitioning": Partitioning(by_key=1)}],
    ids=["whole", "opened", "routed"],
)
@pytest.mark.parametrize("size", [1, 200_000])
async def test_a_held_compacted_target_gets_empty_keys_and_no_record_without_one(changes, size):
    async with Brokers() as brokers:
        brokers.kafka.set_config(TARGET, {"cleanup.policy": ""})
        for keys in ((b"a", b""), (b"b", None)):
            brokers.kafka.produce(SOURCE, 0, *(NewRecord(key, bytes(size)) for key in keys))
        brokers.commit(END, Counts().to_offset_metadata())
        await run(brokers, assignment(brokers, start=END, end=END + 2, compacted=(TARGET,), **changes))
        with pytest.raises(RefusedError, match=rf"offsets {END + 2} to {END + 3}: .* each record needs a key.*regex"):
            await run(brokers, assignment(brokers, start=END, end=END + 4, compacted=(TARGET,), **changes))
        assert [record.key for record in brokers.target.records()] == [b"a", b""]
        assert brokers.position.offset == END + 2
