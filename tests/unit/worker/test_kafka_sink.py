"""What is chosen to be sent to a broker."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

from sluice.plan.kafka_types import TopicPartition, kafka_uuid
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment, KafkaAccess, WorkerLimits
from sluice.worker.kafka_sink import BrokerLink, KafkaSink, SendWindow, TargetPartition, _Leader
from sluice.worker.pace.rate import RateLimit, Rates
from sluice.worker.partition import BatchDestination, DeadLetterOutbox, PartitionCopy
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.selected_batches import NOTHING, DeadLetterBatch, OutputBatch
from tests.unit.worker.copying import ROUTE, SOURCE, TARGET

BROKERS = 2
LANES = 4
PIECE = 1000
DESTINATIONS = [BatchDestination(TopicPartition(TARGET, number), ROUTE.target_id) for number in range(LANES)]


def shared_out(number: int, pace_seconds: float = 0.0) -> PartitionCopy:
    """A source partition of which two groups wait, with a piece for each destination."""
    made = PartitionCopy(
        route=ROUTE,
        source=TopicPartition(SOURCE, number),
        destinations=DESTINATIONS,
        committed_as=TopicPartition(SOURCE, number),
        selection=PartitionSelection(end=20, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here"),
        position=0,
        counts=Counts(),
        committed=0,
        fetch_offset=0,
    )
    for group in range(2):
        for destination in range(LANES):
            ends = destination == LANES - 1
            batch = OutputBatch(memoryview(bytes(PIECE)), 1, 10 * (group + ends), destination=destination, ends=ends)
            batch.pace_seconds = 0.0 if destination else pace_seconds
            made.queue_batch(batch)
    return made


def sends(partitions: list[PartitionCopy], rate: RateLimit) -> Callable[..., list[Any]]:
    """Takes what is to be sent next to a broker."""
    plan = Assignment(
        name="job",
        source=KafkaAccess(()),
        target=KafkaAccess(()),
        group="group",
        transactional_id_prefix="job",
        routes=(ROUTE,),
        slices=(),
    )
    sink = KafkaSink(cast(Any, None), plan, 0, rate)
    links = [BrokerLink(node, 0) for node in range(BROKERS)]
    shared = [
        TargetPartition(place=place, topic_id=kafka_uuid(topic_id), link=links[place.partition % BROKERS], added=True)
        for place, topic_id in DESTINATIONS
    ]
    sink._queues = [(p, shared) for p in partitions]
    leaders = [_Leader(link, cast(Any, None), sink._queues, SendWindow(WorkerLimits().request_bytes)) for link in links]
    return lambda node, *, finish=False: sink._choose(leaders[node], finish=finish)


def make_limit(tmp_path: Path) -> RateLimit:
    (tmp_path / "pace").write_text(Rates(records=10).to_json())
    return RateLimit(tmp_path / "pace")


def test_what_was_begun_is_finished_and_nothing_more_when_the_transaction_is_full(tmp_path: Path) -> None:
    partitions, rate = [shared_out(number, pace_seconds=0.4) for number in range(2)], make_limit(tmp_path)
    send = sends(partitions, rate)
    assert len(send(0)) == 1
    assert sum(len(send(node % BROKERS, finish=True)) for node in range(1, LANES)) == LANES - 1
    assert not send(0, finish=True) + send(1, finish=True) + send(0)
    assert rate.is_full
    assert [p.position for p in partitions] == [10, 0]


def test_a_position_passes_invalid_records_only_once_their_letters_can_go_with_it() -> None:
    """A fetch that comes while a transaction ends would otherwise move a position that has been sent already."""
    copy = shared_out(0)
    copy.queue.clear()
    copy.dead = dead = DeadLetterOutbox(source=copy.source, destinations=DESTINATIONS[:1])
    letter = DeadLetterBatch(memoryview(bytes(PIECE)), 1)
    for step in range(3):
        copy.queue_batch(OutputBatch(NOTHING, 0, step + 1, invalid=1, letters=(letter,)))
    assert (copy.position, copy.counts.invalid, len(dead.queue)) == (0, 0, 0)
    copy.pass_letters(RateLimit().admit)
    assert (copy.position, copy.counts.invalid, len(dead.queue)) == (1, 1, 1)
    copy.pass_letters(RateLimit().admit)
    assert copy.position == 1
    dead.queue.clear()
    copy.pass_letters(RateLimit().admit)
    assert (copy.position, copy.counts.invalid, len(dead.queue)) == (2, 2, 1)
