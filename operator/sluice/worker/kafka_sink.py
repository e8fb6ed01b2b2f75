"""Write a worker's batches to Kafka, with a transactional producer that also commits the positions.

`worker.copy_loop` explains why this gives exactly-once delivery. Kafka provides the parts:

- Each shard has a fixed transactional id. Starting a producer with that id fences the previous one, and aborts its open
  transaction.
- The positions are the offsets of a consumer group in the *target* cluster, so one transaction can contain both them
  and the records.
- Each batch has a sequence number for its partition, so Kafka rejects a batch that follows a lost one.

Sluice implements the producer itself so that it can forward whole batches. It only rewrites their headers
(`seal_batch`), whereas a client library would decompress, parse and compress every record.

Batches wait in one `Outbox` for each source. `KafkaSink.send` adds their target partitions to the transaction, and then
takes three steps for each connection: `_choose` picks the batches for a request, `_seal` assigns their sequence
numbers, and `_transmit` sends the request without waiting. `_take_answer` handles the response later. It stores any
failure in ``error``, which prevents the commit.

A batch is only ever sent again in one case, in which Kafka guarantees that it wrote nothing (`_BUSY`). Every other
failure ends the session.

Comments here mention two protocols. With KIP-890 part 2 (Kafka 4), each transaction has its own producer epoch. With
the older protocol, all transactions of a session share one epoch.
"""

import asyncio
import contextlib
import logging
import time
import uuid
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.errors import code_name
from sluice.kafka.record_errors import DeniedError, DoubtError, RefusedError, RejectedBatchError, ReplayError
from sluice.kafka.records.batch import next_sequence, split_batches
from sluice.kafka.records.producer_header import seal_batch
from sluice.kafka.replay_positions import Position, ShardTransactions
from sluice.kafka.wire.brokers import GROUP, BrokerConnections, as_session_errors, raise_session_error
from sluice.kafka.wire.connection import REQUEST_SECONDS, Connection
from sluice.kafka.wire.fetch_produce import (
    PRODUCE,
    PRODUCE_BY_ID,
    PRODUCE_LOWEST,
    BatchToSend,
    ProducedPartition,
    produce_request,
    read_produce_response,
)
from sluice.kafka.wire.hanging_transactions import end_hanging_transactions
from sluice.kafka.wire.transaction import CONCURRENT_TRANSACTIONS, NOBODY, ProducerIdentity
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.topic_partition import TopicPartition, kafka_uuid
from sluice.worker.assignment import Assignment
from sluice.worker.errors import DamagedError
from sluice.worker.kafka_source import KafkaSource
from sluice.worker.pace.other_workers_transactions import OtherWorkers
from sluice.worker.pace.rate import RateLimit
from sluice.worker.partition import BatchDestination, Outbox
from sluice.worker.selection.selected_batches import OutputBatch
from sluice.worker.source import SearchableSource

log = logging.getLogger(__name__)

_BUSY: Final = frozenset({CONCURRENT_TRANSACTIONS, 19})
"""The errors with which a broker rejects a batch while the previous transaction is still being completed.

19 is NOT_ENOUGH_REPLICAS. Brokers return it instead of CONCURRENT_TRANSACTIONS to clients without KIP-890 part 2, and
to all clients if they can't reach the coordinator. In each of its meanings, nothing was written.
"""
_BUSY_PAUSE: Final = 0.005
_LONGEST_BUSY_PAUSE: Final = 0.1
_MOST_DELAYS: Final = 200
"""So many retries of a batch take about 20 s, well below the transaction timeout that would fence this producer."""
_CORRUPT: Final = 2
_CONNECTIONS: Final = 3
"""The number of connections to each broker.

A broker handles only one request of a connection at a time, so several connections are faster. Each partition always
uses the same connection, which keeps its batches in order.
"""
_ABORT_SECONDS: Final = 5.0
_CHECK_SECONDS: Final = 1.0
_OTHERS_SECONDS: Final = 0.1
"""Interval at which a worker asks whether the transactions of other workers have ended."""
_IN_FLIGHT: Final = 5
"""Kafka checks the sequence of at most five batches of a partition in flight."""
_FIRST_BYTES: Final = 1024 * 1024
_GROWTH: Final = 4
"""The factor by which a `SendWindow` grows. It is large, because a small window allows only one request in flight."""
_SMALLEST_BYTES: Final = 16 * 1024
_TOLERABLE_MS: Final = 1000
_INVALID_RECORD: Final = 87
_AGAIN: Final = "Then delete this ReplayJob and apply it again. The replay continues after the last committed record"
_SKIP_KEYLESS: Final = (
    'To skip those records instead, create another ReplayJob with spec.select.key.regex: ".*" whose range starts at '
    "status.progress.positions of this one"
)
_REASONS: Final[dict[int, tuple[str, str]]] = {
    10: (
        "a batch is larger than the target's max.message.bytes",
        "Increase max.message.bytes of the target",
    ),
    18: ("a batch is larger than a segment of the target", "Increase segment.bytes of the target"),
    32: (
        "a timestamp is outside the range that the target accepts",
        "Increase message.timestamp.before.max.ms or message.timestamp.after.max.ms of the target (before Kafka 3.6: "
        "message.timestamp.difference.max.ms). If the target's retention class sets atLeast, set lateRecords: Accept "
        "in the class instead",
    ),
    _INVALID_RECORD: (
        "a record isn't valid for the target; if the target is compacted, each record needs a key",
        "To copy records without a key too, remove compact from the target's cleanup.policy",
    ),
    76: (
        "the target doesn't support this compression",
        "Upgrade the target's brokers to a newer Kafka version",
    ),
    44: (
        "a policy of the target's cluster forbids it",
        "Ask the administrators of that cluster to allow it",
    ),
}


@dataclass(slots=True)
class SendWindow:
    """Limits the size and number of Produce requests to a broker. It grows as long as the broker doesn't throttle.

    Kafka enforces a quota by accepting a request, and then ignoring the connection until the average is within the
    quota again. With a request of megabytes and a quota of kilobytes per second, that takes minutes. The transaction
    would time out, and the worker would copy the same records again forever.
    """

    limit_bytes: int
    request_bytes: int = field(init=False)

    def __post_init__(self) -> None:
        self.request_bytes = min(_FIRST_BYTES, self.limit_bytes)

    @property
    def in_flight(self) -> int:
        """Maximum number of requests that await a response."""
        return _IN_FLIGHT if self.request_bytes >= self.limit_bytes else 1

    def adapt(self, throttle_ms: int) -> None:
        """Adapt the window to a response's throttle time."""
        if throttle_ms > _TOLERABLE_MS:
            self.request_bytes = max(min(_SMALLEST_BYTES, self.limit_bytes), self.request_bytes // 2)
        elif not throttle_ms:
            self.request_bytes = min(self.request_bytes * _GROWTH, self.limit_bytes)


class BrokerLink(NamedTuple):
    """One of the connections to a broker."""

    node: int
    number: int


@dataclass(slots=True, eq=False, kw_only=True)
class TargetPartition:
    """The producer's state for one target partition in a session, shared by all sources that write to it."""

    place: TopicPartition
    topic_id: uuid.UUID
    link: BrokerLink | None = None
    """The connection to the partition's leader."""
    sequence: int = 0
    in_flight: int = 0
    joined: bool = False
    """Whether a batch of the open transaction has been acknowledged.

    Until then only one batch is in flight. If the broker rejects it as `_BUSY`, it can be sent again without being
    overtaken by the next one.
    """
    added: bool = False
    """Whether the partition has been added to the open transaction."""
    needs_keys: bool = False


_Queue = tuple[Outbox, Sequence[TargetPartition]]
"""An outbox, and the state of each of its destinations."""
_Chosen = tuple[Outbox, TargetPartition, OutputBatch]


@dataclass(slots=True)
class _Leader:
    """A connection to a broker and the outboxes with target partitions there. ``turn`` is whose batch goes first."""

    link: BrokerLink
    connection: Connection
    queues: list[_Queue]
    pace: SendWindow
    turn: int = 0


@dataclass(slots=True)
class _Sent:
    """A Produce request: its connection, its batches, and how often Kafka has rejected it as `_BUSY`."""

    leader: _Leader
    version: int
    chosen: list[_Chosen]
    delays: int = 0


class KafkaSink:
    """Implements `BatchSink`. The shard's transactional id fences earlier workers."""

    def __init__(
        self,
        cluster: BrokerConnections,
        assignment: Assignment,
        shard: int,
        rate: RateLimit,
        previous: ProducerIdentity = NOBODY,
    ) -> None:
        """``previous`` is the `identity` of this process's previous session."""
        self._cluster = cluster
        self._limits = assignment.limits
        self._compacted = assignment.compacted
        self._rate = rate
        self._transactions = ShardTransactions(
            cluster, assignment.transactional_id(shard), assignment.group, self._limits.transaction_timeout_ms, previous
        )
        self._others = OtherWorkers(cluster, [*map(assignment.transactional_id, assignment.list_sharing_shards(shard))])
        self._served: set[Outbox] = set()
        """The outboxes with a batch in the open transaction."""
        # For each position read at the start, the producer id and epoch with which it was committed, if known.
        self._committed_in: list[ProducerIdentity | None] = []
        self._queues: list[_Queue] = []
        # The connections for Produce requests, which the first `send` opens.
        self._leaders: list[_Leader] | None = None
        self._destinations: dict[tuple[str | uuid.UUID, int], TargetPartition] = {}
        """Each partition is listed by topic name and by topic id, since a response uses one or the other."""
        self._answer = asyncio.Event()
        self._in_flight = self._records_in_flight = self._transaction_bytes = 0
        # Reads the target, for example for deduplication.
        self.contents: SearchableSource = KafkaSource(cluster)
        self.error: Exception | None = None

    @property
    def identity(self) -> ProducerIdentity:
        """The producer's id and epoch. The next session uses them to detect whether another worker took over."""
        return self._transactions.identity

    @property
    def producer_id(self) -> int:
        return self.identity.producer_id

    @property
    def full(self) -> bool:
        return self._transaction_bytes >= self._limits.transaction_bytes or self._rate.is_full

    async def connect(self) -> None:
        with as_session_errors():
            await self._cluster.start()

    async def open(
        self, topics: Iterable[tuple[str, str]], names: Sequence[TopicPartition]
    ) -> Mapping[TopicPartition, Position]:
        with as_session_errors():
            # Fence first, and read the positions afterwards. In the other order, the previous worker could commit
            # in between, and this one would copy those records a second time.
            await run_concurrently(
                self._transactions.start(),
                self._cluster.coordinator(GROUP, self._transactions.group),  # look it up early, to save time
                self._cluster.load(topics),
            )
            positions = await self._transactions.positions(names)
        self._committed_in = [position.committed_in for position in positions.values()]
        return positions

    async def start(self, outboxes: Sequence[Outbox], on_written: Callable[[int], None]) -> None:
        self._on_written = on_written
        self._queues = [(outbox, [self._register(to) for to in outbox.destinations]) for outbox in outboxes]
        self._rate.gate.in_flight = lambda: self._records_in_flight
        places = (destination.place for destination in self._destinations.values())
        with as_session_errors():
            await end_hanging_transactions(self._transactions, places, self._committed_in)

    def _register(self, destination: BatchDestination) -> TargetPartition:
        place = destination.place
        if place not in self._destinations:
            new = TargetPartition(
                place=place, topic_id=kafka_uuid(destination.topic_id), needs_keys=place.topic in self._compacted
            )
            self._destinations[place] = self._destinations[new.topic_id, place.partition] = new
        return self._destinations[place]

    async def commit(self, positions: Mapping[TopicPartition, Position], check: Callable[[], None]) -> None:
        """Add the positions to the transaction, wait for all batches, and commit.

        The positions are sent while the last batches may still be in flight, which saves a round trip. That is safe
        because they remain pending until the commit, and the commit waits until every batch is acknowledged.
        """
        with as_session_errors():
            await self._transactions.commit_positions(
                {name: replace(position, committed_in=self.identity) for name, position in positions.items()}
            )
            await self.drain(check)
            has_new_identity = await self._transactions.end()
        self._transaction_bytes = 0
        self._rate.end_transaction()
        self._others.note_commit()
        if self._rate.maximum_rate is not None:
            # A transaction may not have room for every outbox, so those that were left out go first next time.
            self._queues.sort(key=lambda queue: queue[0] in self._served)
        self._served.clear()
        for destination in self._destinations.values():
            destination.joined = destination.added = False
            if has_new_identity:
                destination.sequence = 0  # sequence numbers restart with each producer epoch

    async def drain(self, check: Callable[[], None]) -> None:
        while True:
            self._answer.clear()
            check()
            if self.error is not None:
                raise self.error
            if not self._in_flight and not any(outbox.unfinished for outbox, _ in self._queues):
                return
            await self.send(finish=True)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CHECK_SECONDS):
                    await self._answer.wait()

    async def abandon(self) -> None:
        """Abort the open transaction, since readers of the target would wait for it until its timeout."""
        try:
            with as_session_errors():
                async with asyncio.timeout(_ABORT_SECONDS):
                    await self._await_answers()  # a batch that arrives after the abort could start a transaction
                    await self._transactions.abort()
        except (TimeoutError, DoubtError, ReplayError) as error:
            log.warning(
                "the transaction couldn't be aborted, and blocks consumers of the target for up to %d s: %s",
                self._limits.transaction_timeout_ms / 1000,
                str(error) or "no answer in time",
            )

    async def settle(self) -> None:
        """Wait for the requests in flight, so that a late batch can't become part of a later transaction.

        This is only needed without KIP-890 part 2, where the next transaction has the same epoch. Brokers before Kafka
        3.6 don't even check that a transaction has started.
        """
        if not self._transactions.implicit:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_ABORT_SECONDS):
                    await self._await_answers()

    async def _await_answers(self) -> None:
        while self._in_flight:
            self._answer.clear()
            await self._answer.wait()

    def close(self) -> None:
        self._cluster.close()

    async def send(self, *, finish: bool = False) -> None:
        """Add the needed partitions to the transaction, and send as many queued batches as the limits allow.

        With ``finish``, a commit is waiting. Only the batches that it has to include are sent, regardless of the rate
        limits. Responses aren't awaited.
        """
        # Connect here rather than in `start`, because the scans that follow `start` can take hours.
        if self._leaders is None:
            self._leaders = await self._connect_leaders()
        is_paced = self._rate.maximum_rate is not None and not finish
        if (is_paced and await self._waits_for_others()) or (not finish and self._rate.wait()):
            return  # adding a partition would start the transaction, which could time out during the wait
        queues = self._list_next_turns() if is_paced else self._queues
        joining = self._find_joining(queues, finish=finish)
        if joining:
            with as_session_errors():
                await self._transactions.add(destination.place for destination in joining)
            for destination in joining:
                destination.added = True
        # An outbox is sent in order, so a batch for one broker can block a batch for another. Repeat until no
        # connection can take anything.
        while any(self._send_to(leader, finish=finish) for leader in self._leaders):
            pass

    def _find_joining(self, queues: Sequence[_Queue], *, finish: bool) -> set[TargetPartition]:
        """The target partitions of the batches that are due, if they aren't in the transaction yet."""
        joining = set()
        for outbox, destinations in queues:
            is_due = outbox.unfinished if finish else not self._is_early(outbox)
            if not is_due:
                continue
            for destination in _destinations_ahead(outbox, destinations):
                if not destination.added:
                    joining.add(destination)
        return joining

    async def _waits_for_others(self) -> bool:
        """Whether consumers may still lack the last commit, because of another worker's open transaction."""
        with as_session_errors():
            await self._others.list_once()
            if self._rate.wait():
                return True
            if not await self._others.are_in_the_way():
                return False
        await asyncio.sleep(_OTHERS_SECONDS)
        self._notify(0)
        return True

    def _list_next_turns(self) -> list[_Queue]:
        """Return the outboxes whose next batches fit into the transaction under the maximum rate.

        Only their partitions are added to the transaction, because Kafka writes a marker to every partition in it.
        """
        turns: list[_Queue] = []
        planned = 0.0
        for outbox, destinations in self._queues:
            if outbox.queue and outbox.queue[0].view and not self._is_early(outbox):
                if not self._rate.has_room(outbox.queue[0].pace_seconds, planned):
                    self._rate.is_full = self._rate.is_full or not turns
                    break
                planned += outbox.queue[0].pace_seconds
                turns.append((outbox, destinations))
        return turns

    async def _connect_leaders(self) -> list[_Leader]:
        """Open the connections to the leaders of the target partitions, each with the outboxes that write through it.

        This also sets each partition's ``link``, so that it always uses the same one of its leader's connections.
        """
        by_link: dict[BrokerLink, list[_Queue]] = defaultdict(list)
        for outbox, destinations in self._queues:
            if outbox.done:
                continue
            links = set()
            for destination in destinations:
                place = destination.place
                destination.link = BrokerLink(self._cluster.leader(place), place.partition % _CONNECTIONS)
                links.add(destination.link)
            for link in links:
                by_link[link].append((outbox, destinations))
        with as_session_errors():
            return await run_concurrently(*(self._connect(link, queues) for link, queues in by_link.items()))

    async def _connect(self, link: BrokerLink, queues: list[_Queue]) -> _Leader:
        connection = await self._cluster.broker(link.node, f"produce {link.number}")
        if self._transactions.produce_version(connection.api_versions) < PRODUCE_LOWEST:
            raise DeniedError(
                f"{connection.address} runs a Kafka version that is too old to be a replay's target; Sluice needs 3.1 "
                "or newer"
            )
        return _Leader(link, connection, queues, SendWindow(self._limits.request_bytes))

    def _is_early(self, outbox: Outbox) -> bool:
        return bool(outbox.queue) and outbox.is_early(self._rate.rhythm, time.monotonic())

    def _send_to(self, leader: _Leader, *, finish: bool) -> bool:
        """Send requests to a leader while its window allows. Returns whether any was sent."""
        sent = False
        while leader.connection.in_flight < leader.pace.in_flight and (finish or not self.full):
            # A broker reads no requests from a connection while it throttles that connection (KIP-219).
            if leader.connection.throttled or not (chosen := self._choose(leader, finish=finish)):
                break
            sent = True
            self._seal(chosen)
            version = self._transactions.produce_version(leader.connection.api_versions)
            self._transmit(_Sent(leader, version, chosen))
        return sent

    def _choose(self, leader: _Leader, *, finish: bool) -> list[_Chosen]:
        """Take the batches for one request: at most one for each target partition, within the size and rate limits.

        An outbox's batches are taken in order. With ``finish``, only the batches that the commit has to include are
        taken (`Outbox.unfinished`). They don't wait for the rate, because a set of batches is admitted as a whole with
        its first one.
        """
        chosen: list[_Chosen] = []
        taken: set[TargetPartition] = set()
        size = 0
        count = len(leader.queues)
        start = leader.turn % count
        for index in range(count):
            outbox, destinations = leader.queues[(start + index) % count]
            while outbox.queue and outbox.queue[0].view:
                batch = outbox.queue[0]
                destination = destinations[batch.destination]
                if destination in taken or not self._may_send(leader, outbox, destination, finish=finish):
                    break
                size += len(batch.view)
                is_too_large = bool(chosen) and size > leader.pace.request_bytes
                if (not finish and self._rate.wait()) or is_too_large or not self._rate.admit(batch.pace_seconds):
                    leader.turn = start + index
                    return chosen
                self._rate.gate.note_sent(batch.records)
                taken.add(destination)
                self._served.add(outbox)
                chosen.append((outbox, destination, outbox.take()))
        return chosen

    def _may_send(self, leader: _Leader, outbox: Outbox, destination: TargetPartition, *, finish: bool) -> bool:
        """Whether an outbox's next batch may be sent to its destination through this leader, apart from the limits."""
        if destination.link != leader.link or not destination.added:
            return False
        if destination.in_flight and not destination.joined:
            return False
        if finish:
            return outbox.unfinished
        return not outbox.is_early(self._rate.rhythm, time.monotonic())

    def _seal(self, chosen: list[_Chosen]) -> None:
        """Write the producer's id, epoch and sequence number into each batch, and count the batch as in flight."""
        identity = self._transactions.identity
        for outbox, destination, batch in chosen:
            if destination.needs_keys:
                require_keys(outbox, batch, destination.place)
            if not destination.joined:
                batch.load()  # keep it in memory, since it may have to be sent again
            outbox.counts += Counts(
                checksum=seal_batch(batch.view, identity.producer_id, identity.epoch, destination.sequence)
            )
            destination.sequence = next_sequence(destination.sequence, batch.records)
            destination.in_flight += 1
            self._records_in_flight += batch.records
            self._transaction_bytes += len(batch.view)

    def _transmit(self, sent: _Sent) -> None:
        topics: dict[str | uuid.UUID, list[BatchToSend]] = defaultdict(list)
        for _, destination, batch in sent.chosen:
            topic = destination.topic_id if sent.version >= PRODUCE_BY_ID else destination.place.topic
            topics[topic].append(BatchToSend(destination.place.partition, batch.view, batch.piped))
        parts = produce_request(self._transactions.transactional_id, list(topics.items()), int(REQUEST_SECONDS * 1000))
        self._in_flight += 1
        answer = sent.leader.connection.send(PRODUCE, sent.version, parts, REQUEST_SECONDS + 5)
        answer.add_done_callback(lambda future: self._take_answer(future, sent))

    def _take_answer(self, future: asyncio.Future[memoryview], sent: _Sent) -> None:
        """Handle a Produce response, and send again the batches that the broker was too busy for.

        This is a callback, so it stores a failure in ``error`` instead of raising it. That prevents the commit.
        """
        self._in_flight -= 1
        acknowledged = 0
        try:
            with as_session_errors():
                acknowledged, again = self._read(future.result(), sent)
            if again:
                self._delay(_Sent(sent.leader, sent.version, again, sent.delays + 1))
        except (DoubtError, RefusedError) as error:
            self.error = self.error or error
        except (KeyError, asyncio.CancelledError) as error:
            self.error = self.error or DoubtError(f"a Produce response doesn't match its request: {error!r}")
        self._notify(acknowledged)

    def _notify(self, acknowledged: int) -> None:
        self._answer.set()
        self._on_written(acknowledged)

    def _read(self, body: memoryview, sent: _Sent) -> tuple[int, list[_Chosen]]:
        """Apply a Produce response, and return the number of acknowledged bytes and the batches to send again.

        Only a partition's first batch in a transaction is sent again, if the broker is still completing the previous
        transaction. Any other rejection raises `DoubtError` or `RefusedError`.
        """
        throttle_ms, answered = read_produce_response(body, sent.version)
        sent.leader.pace.adapt(throttle_ms)
        sent.leader.connection.throttle(throttle_ms)
        if throttle_ms:
            self._rate.throttled(throttle_ms)
            asyncio.get_running_loop().call_later(throttle_ms / 1000, self._notify, 0)
        answers = {self._destinations[part.topic, part.partition]: part for part in answered}
        acknowledged = 0
        again = []
        for outbox, destination, batch in sent.chosen:
            part = answers[destination]
            if not destination.joined and part.error in _BUSY and sent.delays < _MOST_DELAYS:
                again.append((outbox, destination, batch))
                continue
            if part.error:
                _raise_for(part, destination.place, outbox, batch)
            destination.in_flight -= 1
            self._records_in_flight -= batch.records
            destination.joined = True
            outbox.note_written(batch, part.offset)
            outbox.queued_bytes -= len(batch.view)
            acknowledged += len(batch.view)
        return acknowledged, again

    def _delay(self, sent: _Sent) -> None:
        """Send batches again after a pause. They are the first of their transaction, so none can overtake them."""

        def again() -> None:
            self._in_flight -= 1
            self._transmit(sent)

        self._in_flight += 1  # so that `drain` doesn't let the transaction commit during the pause
        pause = min(_BUSY_PAUSE * 1.5**sent.delays, _LONGEST_BUSY_PAUSE)
        asyncio.get_running_loop().call_later(pause, again)


def _destinations_ahead(outbox: Outbox, destinations: Sequence[TargetPartition]) -> Sequence[TargetPartition]:
    """Those of an outbox's ``destinations`` for which batches are queued."""
    if len(destinations) == 1:
        return destinations if any(batch.view for batch in outbox.queue) else ()
    return [destinations[number] for number in {batch.destination for batch in outbox.queue if batch.view}]


def _raise_for(part: ProducedPartition, place: TopicPartition, outbox: Outbox, batch: OutputBatch) -> None:
    """Raise the error for a batch that the target didn't take."""
    if part.error == _CORRUPT:
        raise DamagedError(f"{place}: Kafka reports that a batch is corrupt")
    if part.error in _REASONS:
        outbox.is_refused = True
        raise explain_refused_batch(part.error, part.message, place, outbox.describe(batch))
    raise_session_error(part.error, f"producing to {place}")


def explain_refused_batch(code: int, message: str | None, place: TopicPartition, records: str) -> RejectedBatchError:
    """The error for a batch with ``records`` that Kafka has rejected with one of the codes in `_REASONS`."""
    reason, remedy = _REASONS[code]
    return RejectedBatchError(
        f"{place} rejects records of {records}: {reason} ({code_name(code)})",
        f"Kafka reports: {message.rstrip('.')}. {remedy}" if message else remedy,
        advice=f"{_AGAIN}. {_SKIP_KEYLESS}" if code == _INVALID_RECORD else _AGAIN,
    )


def require_keys(outbox: Outbox, batch: OutputBatch, place: TopicPartition) -> None:
    """Reject a record without a key for a compacted topic. During a RetentionHold, Kafka doesn't check that.

    Raises:
        RefusedError: a record has no key.
        CorruptBatchError: the batch can't be read.
    """
    from sluice.kafka.records.columns import (
        BatchColumns,  # with numpy, which other targets may do without
        scan_columns,
    )

    batch.load()
    where = str(outbox.source)
    if (scan_columns(BatchColumns.of(list(split_batches(batch.view, where))), where).key_sizes < 0).any():
        raise explain_refused_batch(_INVALID_RECORD, None, place, outbox.describe(batch))
