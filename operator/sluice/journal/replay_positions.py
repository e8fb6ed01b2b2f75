"""The operator's access to a replay's positions: it commits them before workers start, and reads them as progress."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from typing import Final

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import OffsetAndMetadata, offset_commit_request, split_offsets
from sluice.kafka.admin.requests import MOVING
from sluice.kafka.errors import KafkaUnreachableError, check_error_code
from sluice.kafka.record_errors import DeniedError, DoubtError, RefusedError, ReplayError
from sluice.kafka.replay_positions import TRANSACTION_TIMEOUT_MS, Position, ShardTransactions, transactional_id
from sluice.kafka.wire.brokers import TRANSACTION, BrokerConnections
from sluice.kafka.wire.hanging_transactions import end_hanging_transactions
from sluice.kafka.wire.single_requests import to_kafka_error
from sluice.kafka.wire.transaction import ProducerIdentity
from sluice.observability.tracing import note_change
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import (
    NOTHING,
    Counts,
    PartitionOwner,
    bookmarks_of,
    handled_of,
    is_replay_commit,
    note_of,
    pause_of,
    position_owner,
    producers_of,
    transaction_of,
)
from sluice.plan.replay.position.pause import WorkerPause
from sluice.plan.replay.progress import CommittedPosition

log = logging.getLogger(__name__)

_PAUSES: Final = (0.1, 0.2, 0.4, 0.8, 1.6)


async def read_positions(
    admin: KafkaAdmin, group: str, *, require_stable: bool = False
) -> dict[TopicPartition, CommittedPosition]:
    """Read a replay's positions and counts from its consumer group, except offsets that other clients committed.

    Without ``require_stable``, open transactions are ignored, and a new coordinator may briefly return older offsets.

    Raises:
        KafkaUnreachableError: Kafka doesn't answer, or stable offsets are required and a transaction is open.
    """
    offsets = await read_offsets(admin, group, require_stable=require_stable)
    return {
        place: _parse_position(at)
        async for place, at in iterate_cooperatively(offsets.items())
        if is_replay_commit(at.metadata)
    }


def _parse_position(at: OffsetAndMetadata) -> CommittedPosition:
    pause = WorkerPause.read(pause_of(at.metadata))
    counts = Counts.parse(at.metadata)
    owner = position_owner(at.metadata)
    transaction = transaction_of(at.metadata)
    return CommittedPosition(
        offset=at.offset,
        counts=counts,
        pause=pause,
        owner=owner,
        transaction=transaction,
        leader_epoch=at.leader_epoch,
        bookmarks=bookmarks_of(at.metadata),
        note=note_of(at.metadata),
        handled=handled_of(at.metadata),
    )


def _to_offset(at: CommittedPosition) -> OffsetAndMetadata:
    metadata = at.counts.to_offset_metadata(
        owner=at.owner, transaction=at.transaction, bookmarks=at.bookmarks, note=at.note.to_text(), handled=at.handled
    )
    return OffsetAndMetadata(at.offset, metadata, at.leader_epoch)


async def read_offsets(
    admin: KafkaAdmin, group: str, *, require_stable: bool = False
) -> dict[TopicPartition, OffsetAndMetadata]:
    """Read all committed offsets of a group, with their metadata.

    Raises:
        KafkaUnreachableError: Kafka doesn't answer, or stable offsets are required and a transaction is open.
    """
    return (await admin.each_group_position({group: None}, require_stable=require_stable)).all()[group]


async def commit_starts(
    admin: KafkaAdmin,
    fence: Callable[[], None],
    run: str,
    shards: Mapping[int, Mapping[TopicPartition, int]],
    predecessors: Collection[str] = (),
) -> None:
    """Commit a replay's start offsets, by shard, where its group ``run`` has no offset yet or a lower one.

    A lower offset is left from an earlier plan that copied nothing. The producers of the runs ``predecessors`` count as
    this run's in partitions where it continues behind them. Elsewhere their records are newer ones, which
    `SkipSuperseded` has to see.

    The commit uses the shard's transactional id, so a worker that starts fences any delayed request of this call.

    ``shards`` maps the number of each worker to the start offsets of its partitions. ``fence`` raises if this operator
    is no longer the leader.

    Raises:
        KafkaUnreachableError: the commit may or may not have happened; a retry is safe.
    """
    inherited_producers: dict[TopicPartition, frozenset[int]] = {}
    all_starts = {place: start for starts in shards.values() for place, start in starts.items()}
    for predecessor in predecessors:
        for place, committed in (await read_offsets(admin, predecessor, require_stable=True)).items():
            if committed.offset <= all_starts.get(place, -1):
                inherited_producers[place] = inherited_producers.get(place, frozenset()) | producers_of(
                    committed.metadata
                )
    async with _as_worker(admin, fence, run) as become_worker:
        for shard, starts in shards.items():
            transactions = await become_worker(shard)
            present = await read_positions(admin, run)
            missing = {
                place: Position(offset=start, counts=NOTHING, producers=inherited_producers.get(place, frozenset()))
                async for place, start in iterate_cooperatively(starts.items())
                if place not in present or present[place].offset < start
            }
            if missing:
                await transactions.commit_positions(missing)
                fence()
                await transactions.end()
            # Wait until the commit is visible: an earlier read would take the positions for lost.
            await transactions.positions(starts)


async def reset_positions(
    admin: KafkaAdmin,
    fence: Callable[[], None],
    run: str,
    shards: int,
    starts: Mapping[int, Mapping[TopicPartition, int]],
) -> None:
    """Commit start offsets, by shard, in place of any positions that a deleted topic of the same name has left.

    All ``shards`` are fenced first, since a partition of that topic may have belonged to any of them.

    Raises:
        KafkaUnreachableError: the commit may or may not have happened; a retry is safe.
    """
    async with _as_worker(admin, fence, run) as become:
        fenced = [await become(shard) for shard in range(shards)]
        for shard, offsets in starts.items():
            transactions = fenced[shard]
            await transactions.commit_positions(
                {at: Position(offset=start, counts=NOTHING) for at, start in offsets.items()}
            )
            fence()
            await transactions.end()
            # Wait until the commit is visible: an earlier read would take the positions for lost.
            await transactions.positions(offsets)


async def renew_positions(
    admin: KafkaAdmin, fence: Callable[[], None], run: str, shards: Mapping[int, Collection[TopicPartition]]
) -> None:
    """Commit the positions of idle shards again, unchanged, so that Kafka doesn't expire them.

    The commit uses the shard's transactional id. So it fences a worker that still runs, and can't undo that worker's
    commits; and a worker that starts later fences any delayed request of this call.

    Raises:
        KafkaUnreachableError: the commit may not have happened, or a position is gone; a retry is safe.
    """
    async with _as_worker(admin, fence, run) as become:
        for shard, places in shards.items():
            transactions = await become(shard)
            await transactions.commit_positions(await transactions.positions(places))
            fence()
            await transactions.end()
            # Wait until the commit is visible: an earlier read would take the positions for lost.
            await transactions.positions(places)


async def hand_over_positions(
    admin: KafkaAdmin,
    fence: Callable[[], None],
    run: str,
    shards: Mapping[int, Mapping[TopicPartition, PartitionOwner]],
    written: Collection[str],
) -> None:
    """Reassign partitions to other workers: commit each position unchanged, with its new owner.

    The previous worker is fenced before its positions are read, and finds the new owner if it restarts. If it restarts
    in between, it fences this call, and nothing is reassigned. Its hanging transactions in the topics ``written`` are
    ended first, since only its positions show whether to commit or abort them.

    Raises:
        KafkaUnreachableError: some positions may keep their previous owner; a retry for these is safe.
    """
    async with _as_worker(admin, fence, run) as become:
        for shard, owners in shards.items():
            transactions = await become(shard)
            await _end_hanging(admin, transactions, run, written)
            positions = await transactions.positions(owners)
            await transactions.commit_positions({at: replace(p, owner=owners[at]) for at, p in positions.items()})
            fence()
            await transactions.end()
            # Wait until the commit is visible: an earlier read would find the previous owners.
            await transactions.positions(owners)


async def end_transactions(
    admin: KafkaAdmin, fence: Callable[[], None], run: str, shards: int, written: Collection[str]
) -> None:
    """Fence a replay's workers, and end their open transactions, which would block the target's consumers.

    Leaderless partitions of the topics ``written`` are skipped: they may be gone for good, and a replay has to end.

    Raises:
        KafkaUnreachableError: some transactions may still be open.
    """
    await end_worker_transactions(admin, fence, run, range(shards), written)


async def end_worker_transactions(
    admin: KafkaAdmin, fence: Callable[[], None], run: str, shards: Collection[int], written: Collection[str]
) -> None:
    """As `end_transactions`, for the workers with these numbers."""
    async with _as_worker(admin, fence, run) as become:
        for shard in shards:
            transactions = await become(shard)
            try:
                await _end_hanging(admin, transactions, run, written, led=True)
            except RefusedError as error:
                log.warning("consumers of the target may be blocked by an open transaction: %s", error)


async def write_markers(
    admin: KafkaAdmin, fence: Callable[[], None], run: str, shards: int, places: Collection[TopicPartition]
) -> None:
    """Commit an empty transaction in these partitions, without disturbing the workers of the run's ``shards``.

    Kafka closes an old segment only when it appends something, and a marker is the only thing that consumers don't see.
    """
    async with _as_worker(admin, fence, run) as become:
        transactions = await become(shards)  # the first transactional id that no worker has
        fence()
        await transactions.end_in(places, committed=True)


async def _end_hanging(
    admin: KafkaAdmin, transactions: ShardTransactions, run: str, topics: Collection[str], *, led: bool = False
) -> None:
    """End a shard's hanging transactions in ``topics``; with ``led``, only in partitions that have a leader."""
    cluster = transactions.cluster
    for topic in topics:
        with suppress(DeniedError):  # it is gone
            await cluster.load([(topic, "")])
    places = [TopicPartition(topic, number) for topic in topics for number in range(cluster.sizes.get(topic, 0))]
    positions = await read_positions(admin, run)
    committed_in = [ProducerIdentity.read(position.transaction) for position in positions.values()]
    await end_hanging_transactions(transactions, [p for p in places if p in cluster.leaders or not led], committed_in)


@asynccontextmanager
async def _as_worker(
    admin: KafkaAdmin, fence: Callable[[], None], run: str
) -> AsyncIterator[Callable[[int], Awaitable[ShardTransactions]]]:
    """Yield a function that takes over a shard's transactional id; raise `KafkaRefusedError` without permission."""
    cluster = BrokerConnections(lambda: admin.settings, "target")

    async def become(shard: int) -> ShardTransactions:
        name = transactional_id(run, shard)
        # In a new cluster coordinators are created on the first request; the admin client waits for them.
        await admin.coordinators([name], TRANSACTION)
        transactions = ShardTransactions(cluster, name, run, TRANSACTION_TIMEOUT_MS)
        fence()
        note_change("Kafka InitProducerId")
        await transactions.start()
        return transactions

    try:
        await cluster.start()
        yield become
    except (DoubtError, ReplayError) as error:
        raise to_kafka_error(error, f"transactions of {run}") from error
    finally:
        cluster.close()


async def commit_positions(admin: KafkaAdmin, group: str, positions: Mapping[TopicPartition, int]) -> None:
    """Commit a replay's start offsets with zero counts, without fencing: only safe while no other writer runs."""
    await recommit_positions(
        admin, group, {place: CommittedPosition(offset=offset) for place, offset in positions.items()}
    )


async def recommit_positions(
    admin: KafkaAdmin, group: str, positions: Mapping[TopicPartition, CommittedPosition]
) -> None:
    """Commit a replay's final positions again, since Kafka expires each offset some time after its last commit.

    Raises:
        KafkaUnreachableError: the commit may or may not have happened; a retry is safe.
        KafkaRefusedError: Kafka refuses the commit.
    """
    for part in split_offsets({place: _to_offset(at) for place, at in positions.items()}):
        await commit_offsets(admin, group, part)


async def commit_offsets(admin: KafkaAdmin, group: str, places: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
    """Commit offsets for a group without members, in one request: all or nothing, except for deleted topics.

    Raises:
        KafkaUnreachableError: the commit may or may not have happened.
        KafkaRefusedError: Kafka refuses, for example while the group has members (``UNKNOWN_MEMBER_ID``).
    """
    request = offset_commit_request(group, places)

    async def ask(coordinator: int) -> None:
        response = await admin.write(request, f"committed offsets of {group}", node=coordinator)
        for topic in response.topics:
            for partition in topic.partitions:
                check_error_code(
                    partition.error_code, f"committed offset of {group} in {topic.name}-{partition.partition_index}"
                )

    await ask_coordinator(admin, group, ask)


async def ask_coordinator[T](admin: KafkaAdmin, group: str, ask: Callable[[int], Awaitable[T]]) -> T:
    """Call ``ask`` with the id of the group's coordinator; retry briefly while the coordinator moves or is created."""
    for pause in (*_PAUSES, None):
        try:
            return await ask((await admin.coordinators([group]))[group])
        except KafkaUnreachableError as error:
            if error.code not in MOVING or pause is None:
                raise
            admin.forget_coordinators([group])
            await asyncio.sleep(pause)
    raise AssertionError("the last try returns or raises")
