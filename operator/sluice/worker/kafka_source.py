"""A Kafka cluster as a worker's `BatchSource`: Fetch requests to the leaders, which also compare leader epochs."""

import uuid
from collections import defaultdict
from collections.abc import AsyncGenerator, Iterable, Sequence
from typing import Final

from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.offset_at_time import include_undated_records
from sluice.kafka.record_errors import DoubtError
from sluice.kafka.records.batch import FRAME, FRAME_BYTES, NONE_PIPED
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd
from sluice.kafka.records.zero_copy import Pipes
from sluice.kafka.wire.brokers import BrokerConnections, as_session_errors, raise_session_error
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_loop import (
    EARLIEST,
    LATEST,
    OFFSET_OUT_OF_RANGE,
    BatchSampler,
    fetch_partitions,
    first_time,
    list_offsets,
    offset_at,
    offsets_for_time,
)
from sluice.kafka.wire.fetch_produce import FetchedPartition, FetchLayout, WantedPartition
from sluice.plan.records.offset_at_time import TimeBounds
from sluice.plan.topic_partition import TopicPartition, kafka_uuid
from sluice.worker.errors import RangeLostError
from sluice.worker.source import FetchedBatches, MissingOffsets, WantedBatches

_MAX_WAIT_MS: Final = 10_000
"""Brokers answer at once if they have anything. Kafka 3.6 and 3.7 cancel a read from remote storage after this."""
_SHORT_WAIT_MS: Final = 500
_A_BATCH: Final = 1
"""Bytes to ask for: a broker sends the first batch whole, however large it is."""


class KafkaSource:
    """Reads record batches from a Kafka cluster's leaders; the `BatchSource` of a replay."""

    def __init__(self, cluster: BrokerConnections, pipes: Pipes | None = None) -> None:
        """``pipes``: for the records of large batches. Only for a `KafkaSink`, and if neither side uses TLS."""
        self._cluster = cluster
        self._pipes = pipes

    async def connect(self) -> None:
        with as_session_errors():
            await self._cluster.start()

    async def open(self, topics: Iterable[tuple[str, str]]) -> None:
        with as_session_errors():
            await self._cluster.load(topics)

    def group(self, places: Iterable[TopicPartition]) -> Iterable[Sequence[TopicPartition]]:
        return self._cluster.group_by_leader(places).values()

    async def read(
        self, wanted: Sequence[WantedBatches], size: int, *, unopened: bool = False
    ) -> AsyncGenerator[tuple[TopicPartition, FetchedBatches | MissingOffsets]]:
        """Send one Fetch to the common leader of ``wanted``, and yield each partition's batches or missing offsets.

        With ``unopened``, the caller reads only the headers of most batches, so their records may remain in pipes.
        Raise `RangeLostError` if the leader's log differs from what was read before.
        """
        by_id = {(kafka_uuid(want.topic_id), want.place.partition): want for want in wanted}
        topics: dict[uuid.UUID, list[WantedPartition]] = defaultdict(list)
        for (topic_id, number), want in by_id.items():
            topics[topic_id].append(WantedPartition(number, want.offset, want.size, want.epochs.before(want.offset)))
        layout = FetchLayout(self._pipes) if unopened and self._pipes is not None else None
        with as_session_errors():
            connection = await self._cluster.broker(self._cluster.leader(wanted[0].place), "fetch")
            for fetched in await fetch_partitions(connection, list(topics.items()), size, _MAX_WAIT_MS, layout):
                if (requested := by_id.get((fetched.topic_id, fetched.partition))) is None:
                    continue
                if fetched.error == OFFSET_OUT_OF_RANGE:
                    yield requested.place, await self._find_missing(requested)
                    continue
                raise_session_error(fetched.error, f"fetching {requested.place}")
                if fetched.diverging is None:  # the leader's epochs match the records that were read so far
                    # The layout counts positions from the start of the response, and the caller from the records.
                    piped = {at - fetched.place: pipe for at, pipe in layout.piped.items()} if layout else NONE_PIPED
                    yield requested.place, FetchedBatches(fetched.records, fetched.aborted, piped)
                elif await is_only_compacted(connection, requested, fetched.diverging):
                    # No records were lost. The next fetch uses an epoch that the leader knows.
                    requested.epochs.adopt_earlier(requested.offset, fetched.diverging)
                else:
                    raise _explain_divergence(requested, fetched.diverging)

    async def _find_missing(self, wanted: WantedBatches) -> MissingOffsets:
        """Find out why the wanted offset is out of range.

        The result contains the partition's first offset if retention has deleted the wanted one, and None if the
        partition ends before it. Raise `DoubtError` if the broker may no longer be the leader.
        """
        try:
            first = await offset_at(self._cluster, wanted.place, EARLIEST)
        except KafkaRefusedError as error:
            raise DoubtError(error.message) from error
        if first is not None and first > wanted.offset:
            return MissingOffsets(first)
        if (epoch := wanted.epochs.before(wanted.offset)) != UNKNOWN:
            # A leader knows all epochs before its own, and tells where its log differs. A previous leader doesn't.
            raise DoubtError(
                f"{wanted.place}: the broker that was queried for offset {wanted.offset} has no record of leader "
                f"epoch {epoch}, in which the previous record was written. Either the broker is no longer the leader, "
                "or the source was restored from an earlier state"
            )
        return MissingOffsets(None)

    def count_partitions(self, topic: str) -> int:
        return self._cluster.sizes[topic]

    async def first_offset(self, place: TopicPartition, from_ms: int | None = None) -> int | None:
        with as_session_errors():
            first = await offset_at(self._cluster, place, EARLIEST)
            if from_ms is None or first is None:
                return first
            end = await offset_at(self._cluster, place, LATEST) or 0
            bounds = TimeBounds.of(first, (await offsets_for_time(self._cluster, [place], from_ms)).get(place), end)
            start = (await include_undated_records(BatchSampler(self._cluster).read_at, {place: bounds}))[place]
            return start if start < end else None

    async def end_offset(self, place: TopicPartition) -> int:
        with as_session_errors():
            return await offset_at(self._cluster, place, LATEST) or 0

    async def high_watermark(self, place: TopicPartition) -> int:
        with as_session_errors():
            return int((await list_offsets(self._cluster, [place], LATEST, stable=False))[place].offset)

    async def first_time(self, place: TopicPartition) -> int | None:
        with as_session_errors():
            return await first_time(self._cluster, place)

    def close(self) -> None:
        self._cluster.close()


async def is_only_compacted(connection: Connection, wanted: WantedBatches, there: EpochEnd) -> bool:
    """Whether compaction, and no loss of records, explains the diverging epoch ``there`` in a Fetch response.

    Leaders know epochs by the records that they have. Compaction may remove all records of an epoch, and a later
    leader has never heard of it. That looks like a log that was truncated and grew again. Only the records at the
    offsets that were read tell the two apart.
    """
    if there.offset < wanted.offset:
        return False  # a later epoch than that of the last record that was read begins before its offset
    # Fetch again from where the last epoch that was read starts. If there is no batch before the wanted offset any
    # more, compaction has removed that epoch.
    first_read = WantedPartition(wanted.place.partition, wanted.epochs.begin(wanted.offset), _A_BATCH)
    topics = [(kafka_uuid(wanted.topic_id), [first_read])]
    fetched: list[FetchedPartition] = []
    while not fetched:  # a broker that throttles answers without the partition
        fetched = await fetch_partitions(connection, topics, _A_BATCH, _SHORT_WAIT_MS)
    (part,) = fetched
    if part.error == OFFSET_OUT_OF_RANGE:
        return True  # the log begins later by now; if that is a loss, the next fetch tells
    raise_session_error(part.error, f"checking the records already read from {wanted.place}")
    return len(part.records) < FRAME_BYTES or bool(FRAME.unpack_from(part.records)[0] >= wanted.offset)


def _explain_divergence(wanted: WantedBatches, there: EpochEnd) -> RangeLostError:
    """The source's log differs from what was read of it."""
    last = wanted.offset - 1
    lost = wanted.epochs.lost(last + 1, there)
    since = f"offset {lost.first} onward" if lost.exact else f"offset {lost.first} onward, and possibly earlier ones,"
    begin = f"at offset {lost.first}" if lost.exact else "where this replay's range starts"
    return RangeLostError(
        f"{wanted.place}: the source lost the records from {since} in an unclean leader election, and other records "
        f"may now have their offsets. This replay had read up to offset {last}, and the records that it copied remain "
        "in the target",
        advice="To copy the source's current records, delete this ReplayJob, and apply it with another spec.runId and "
        f"a range that starts {begin}",
    )
