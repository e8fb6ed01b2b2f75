"""The interface through which a worker reads: record batches in Kafka's format, as bytes, with their offsets."""

from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple, Protocol

from sluice.kafka.records.batch import NONE_PIPED, AbortedTransaction
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.kafka.records.zero_copy import Pipe
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.topic_partition import TopicPartition

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Ints, Mask


class WantedBatches(NamedTuple):
    """About ``size`` bytes of a partition, from the batch with ``offset`` on. ``epochs``: of what was read before."""

    topic_id: str
    place: TopicPartition
    offset: int
    size: int
    epochs: LeaderEpochs


class FetchedBatches(NamedTuple):
    """Batches in writable memory, of which the last may be cut off, and the aborted transactions among them.

    ``piped`` is as in `split_batches`, and empty unless batches go from Kafka to Kafka.
    With ``select``, only the records count whose offsets it selects.
    """

    records: memoryview
    aborted: Sequence[AbortedTransaction]
    piped: Mapping[int, Pipe] = NONE_PIPED
    select: Callable[[Ints], Mask] | None = None


class MissingOffsets(NamedTuple):
    """The wanted offset has expired, and the partition now begins at ``first``. None: it ends before that offset.

    ``fate`` says what happened to the offsets, unless Kafka's retention deleted them.
    ``damaged_object`` is the archive's object that had them, if a restore skips it with confirmation.
    """

    first: int | None
    fate: str = ""
    damaged_object: str = ""


SourceAnswer = FetchedBatches | MissingOffsets | RestoreNote
"""A note is committed with the partition's position. It counts as progress."""


class BatchSource(Protocol):
    """Committed records of some topics, for one session.

    Methods raise `DoubtError` if another session may succeed, and otherwise a `ReplayError`.
    """

    async def connect(self) -> None:
        """Reach the source and log in. This comes first."""

    async def open(self, topics: Iterable[tuple[str, str]]) -> None:
        """Prepare to read ``topics``, given as names and ids. Raises `DeniedError` if one is gone or has another id."""

    def group(self, places: Iterable[TopicPartition]) -> Iterable[Sequence[TopicPartition]]:
        """Divide partitions into groups that one `read` can serve. Groups may be read concurrently."""

    def read(
        self, wanted: Sequence[WantedBatches], size: int, *, unopened: bool = False
    ) -> AsyncGenerator[tuple[TopicPartition, SourceAnswer]]:
        """Yield about ``size`` bytes of one group, at most once for each partition. The caller asks again for the rest.

        The first partition with records gets a whole batch, however large. Nothing comes from an open transaction on.
        ``unopened``: the caller passes most batches on as they are, and reads only their headers.

        Raises:
            RangeLostError: records that were read before have been replaced by others.
        """

    def close(self) -> None:
        """End all connections."""


class SearchableSource(BatchSource, Protocol):
    """A source that also tells where its partitions begin and end. A worker needs that only of its target."""

    def count_partitions(self, topic: str) -> int:
        """The number of a topic's partitions."""

    async def first_offset(self, place: TopicPartition, from_ms: int | None = None) -> int | None:
        """The offset at which a partition begins, or one before which all records are older than a time.

        None if no record is of that time or later.
        """

    async def end_offset(self, place: TopicPartition) -> int:
        """The offset up to which a partition can be read now."""

    async def high_watermark(self, place: TopicPartition) -> int:
        """The end of a partition, including the records that open transactions still hold back."""

    async def first_time(self, place: TopicPartition) -> int | None:
        """The time of a partition's first record, in Unix milliseconds; None if it is empty."""
