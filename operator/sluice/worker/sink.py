"""The interface through which a worker writes. A sink also stores the positions, and fences earlier workers."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from sluice.kafka.replay_positions import Position
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.partition import Outbox
from sluice.worker.source import SearchableSource


class BatchSink(Protocol):
    """The target of one shard, for one session: `connect`, `open`, `start`, and then `send` and `commit` in turns.

    Methods raise `DoubtError` if another session may succeed, `FencedError` if another worker has opened the shard
    since, and otherwise a `ReplayError`.
    """

    contents: SearchableSource
    """Reads the target, after `start`: deduplication looks there, and dead letters point there."""
    error: Exception | None
    """The first failure of a write that went on in the background. Nothing is committed after it."""

    @property
    def full(self) -> bool:
        """Whether so much was sent that a commit is due."""

    @property
    def producer_id(self) -> int:
        """The producer id by which `contents` shows the batches that are sent now."""

    async def connect(self) -> None:
        """Reach the target and log in, without disturbing another worker."""

    async def open(
        self, topics: Iterable[tuple[str, str]], names: Sequence[TopicPartition]
    ) -> Mapping[TopicPartition, Position]:
        """Fence the shard's earlier workers, and only then read the positions that are committed under ``names``.

        ``topics`` are the names and ids of the target's topics. Raises `PositionLostError` if a position is missing.
        """

    async def start(self, outboxes: Sequence[Outbox], on_written: Callable[[int], None]) -> None:
        """Clear up what earlier workers left, and take batches from ``outboxes`` from now on.

        Once batches are written, the sink subtracts their bytes from `Outbox.queued_bytes` and passes them to
        ``on_written``. It passes 0 if there is only a reason to call `send` again.
        """

    async def send(self, *, finish: bool = False) -> None:
        """Begin to write queued batches, as far as the pace allows and until the sink is `full`.

        ``finish``: only those of outboxes that are `Outbox.unfinished`, whatever the limits are.
        """

    async def drain(self, check: Callable[[], None]) -> None:
        """Finish the outboxes, and wait until `Outbox.note_written` has heard of all. ``check`` is as in `commit`."""

    async def commit(self, positions: Mapping[TopicPartition, Position], check: Callable[[], None]) -> None:
        """Finish the outboxes, and make all that was sent visible together with ``positions``, or nothing of either.

        ``check`` is called while writes are awaited, and once after them. It raises to prevent the commit.
        """

    async def abandon(self) -> None:
        """Discard what isn't committed, so that no reader waits for it. A failure is logged, not raised."""

    async def settle(self) -> None:
        """After a `DoubtError`, wait for writes under way that could otherwise count as the next session's."""

    def close(self) -> None:
        """End all connections. The next `open` of the shard discards what isn't committed."""
