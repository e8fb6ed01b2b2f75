"""A worker's assignment with several target partitions, and the records that go to each of them."""

from collections import defaultdict

from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment, KafkaAccess, Partitioning, Slice, TopicRoute
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.kafka.records.sample_batches import Row
from tests.unit.worker.selection.source_logs import LIMIT, rows_of

KAFKA_ID = "AAAAAAAAAAAAAAAAAAAAAQ"


def rows_by_destination(pieces: list[OutputBatch]) -> dict[int, list[Row]]:
    found: dict[int, list[Row]] = defaultdict(list)
    for piece in filter(lambda piece: piece.view, pieces):
        found[piece.destination] += rows_of([piece])
    return found


def count_records(pieces: list[OutputBatch]) -> tuple[int, int, int]:
    counts = sum((piece.counts() for piece in pieces), Counts())
    return counts.records, counts.filtered, counts.invalid


def letters(pieces: list[OutputBatch]) -> list[Row]:
    return rows_of([OutputBatch(letter.view, letter.records, 0) for piece in pieces for letter in piece.letters])


def assignment(partitioning: Partitioning | None, partitions: int = 3) -> Assignment:
    access, route = (
        KafkaAccess(("k:1",)),
        TopicRoute(
            source="s", source_id=KAFKA_ID, target="t", target_id=KAFKA_ID, positions="s", max_batch_bytes=LIMIT
        ),
    )
    slices = tuple(Slice(topic=0, partition=number, start=0, end=10, shard=0) for number in range(partitions))
    return Assignment(
        name="job",
        source=access,
        target=access,
        group="g",
        transactional_id_prefix="g",
        routes=(route,),
        slices=slices,
        partitioning=partitioning,
    )
