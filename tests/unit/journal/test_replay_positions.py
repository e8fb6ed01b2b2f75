"""The positions that the operator commits for workers, and the workers that it fences to do so."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import fields, replace
from unittest.mock import patch

import pytest

from harness.simulation.kafka import Commit
from sluice.journal import replay_positions as journal
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.record_errors import DoubtError, FencedError, PositionLostError
from sluice.kafka.replay_positions import Position, ShardTransactions
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.transaction import ProducerIdentity
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner
from sluice.plan.replay.position.pause import WorkerPause
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.topic_partition import TopicPartition
from tests.unit.worker.copying import SOURCE, TARGET
from tests.unit.worker.target_kafka import SETTINGS, reach_target_kafka
from tests.unit.worker.virtual_time import in_virtual_time

RUN = "run"
A, B, C, D = (TopicPartition(SOURCE, number) for number in range(4))
OWNER = PartitionOwner(2, 1)
OF_REDRIVE = Position(
    offset=9,
    counts=Counts(records=5, bytes=6, copies=1, checksum=2),
    producers=frozenset({11, 12}),
    pause="throttled:5",
    event=77,
    owner=PartitionOwner(1, 0),
    committed_in=ProducerIdentity(1001, 13),
    leader_epoch=4,
    bookmarks=(3, 8),
    handled=HandledOffsets(9, OffsetRanges.between(2, 9)),
)
OF_RESTORE = replace(OF_REDRIVE, pause="", handled=None, note=RestoreNote(scanned=7))
CHANGES = {
    "commit_starts": lambda *call: journal.commit_starts(*call, {0: {A: 20}}),
    "reset_positions": lambda *call: journal.reset_positions(*call, 1, {0: {A: 20}}),
    "renew_positions": lambda *call: journal.renew_positions(*call, {0: [A]}),
    "hand_over_positions": lambda *call: journal.hand_over_positions(*call, {0: {A: OWNER}}, ()),
    "write_markers": lambda *call: journal.write_markers(*call, 0, [TopicPartition(TARGET, 0)]),
}


class LeadershipLostError(Exception):
    pass


def lead():
    """The fence of an operator that is the leader."""


@pytest.fixture
def target(tmp_path):
    with reach_target_kafka(tmp_path) as target:
        yield target


@asynccontextmanager
async def connect():
    admin = KafkaAdmin(SETTINGS)
    try:
        yield admin
    finally:
        await admin.close()


def store(target, positions, group=RUN, **options):
    commits = {
        place: Commit(at.offset, at.metadata)._replace(leader_epoch=at.leader_epoch) for place, at in positions.items()
    }
    target.kafka.commit(group, commits, **options)


def read(target):
    commits = target.kafka.groups[RUN].commits
    return {place: Position.committed(at.offset, at.metadata, at.leader_epoch) for place, at in commits.items()}


def start_at(offset, *producers):
    return Position(offset=offset, counts=Counts(), producers=frozenset(producers))


@pytest.mark.parametrize("position", [OF_REDRIVE, OF_RESTORE, start_at(0)])
@in_virtual_time
async def test_a_worker_and_the_operator_read_all_that_a_worker_has_committed(target, position):
    cluster = BrokerConnections(lambda: SETTINGS, "target")
    await cluster.start()
    transactions = ShardTransactions(cluster, "run-0", RUN, 1000)
    await transactions.start()
    await transactions.commit_positions({A: position})
    await transactions.end()
    target.kafka.commit(RUN, {B: 5})
    assert await transactions.positions(iter([A])) == {A: position}
    with pytest.raises(PositionLostError):
        await transactions.positions(iter([A, B]))
    expected = {field.name: getattr(position, field.name, None) for field in fields(CommittedPosition)}
    expected |= {"pause": WorkerPause.read(position.pause), "transaction": str(position.committed_in or "")}
    async with connect() as admin:
        assert await journal.read_positions(admin, RUN) == {A: CommittedPosition(**expected)}
        await journal.recommit_positions(admin, RUN, {C: CommittedPosition(**expected)})
    assert read(target)[C] == replace(position, producers=frozenset(), pause="", event=None)


@pytest.mark.parametrize(
    ("committed", "worker", "error"),
    [
        (OWNER, None, FencedError),
        (OWNER, PartitionOwner(1, 1), FencedError),
        (OWNER, PartitionOwner(2, 0), DoubtError),
        (OWNER, PartitionOwner(3, 1), DoubtError),
    ],
)
def test_a_worker_stops_for_a_later_assignment_and_otherwise_waits_for_its_handover(committed, worker, error):
    with pytest.raises(error):
        replace(start_at(0), owner=committed).require(worker, A)


@pytest.mark.parametrize("read_all", [journal.read_positions, journal.read_offsets])
@in_virtual_time
async def test_an_open_transaction_prevents_only_a_read_that_requires_stable_offsets(target, read_all):
    async with connect() as admin:
        await journal.commit_positions(admin, RUN, {A: 3})
        store(target, {A: start_at(5)}, transaction=target.kafka.begin())
        assert (await read_all(admin, RUN))[A].offset == 3
        with pytest.raises(KafkaUnreachableError):
            await read_all(admin, RUN, require_stable=True)


@in_virtual_time
async def test_start_offsets_replace_only_missing_and_lower_positions(target):
    store(target, {B: OF_REDRIVE, C: OF_REDRIVE, D: OF_REDRIVE})
    async with connect() as admin:
        await journal.commit_starts(admin, lead, RUN, {0: {A: 0, B: 10, C: 9}, 1: {D: 8}})
    assert read(target) == {A: start_at(0), B: start_at(10), C: OF_REDRIVE, D: OF_REDRIVE}
    assert (target.kafka.transactions.keys(), len(target.list_calls("EndTxn"))) == ({"run-0", "run-1"}, 1)


@in_virtual_time
async def test_a_run_inherits_the_producers_of_the_runs_behind_which_it_continues(target):
    store(target, {A: start_at(5, 1), B: start_at(6, 2), C: start_at(0, 3)}, "first")
    store(target, {A: start_at(4, 4)}, "second")
    async with connect() as admin:
        await journal.commit_starts(admin, lead, RUN, {0: {A: 5}, 1: {B: 5}}, ["first", "second"])
        assert read(target) == {A: start_at(5, 1, 4), B: start_at(5)}
        store(target, {A: start_at(9, 4)}, "second", transaction=target.kafka.begin())
        with pytest.raises(KafkaUnreachableError):
            await journal.commit_starts(admin, lead, "other", {0: {A: 5}}, ["second"])


@in_virtual_time
async def test_a_reset_fences_all_workers_and_replaces_even_higher_positions(target):
    store(target, {A: OF_REDRIVE, B: OF_REDRIVE, C: OF_REDRIVE})
    store(target, {A: start_at(50)}, transaction=(zombie := target.kafka.begin("run-2")))
    async with connect() as admin:
        await journal.reset_positions(admin, lead, RUN, 3, {0: {A: 1}, 1: {B: 2}})
    assert (read(target), zombie.open) == ({A: start_at(1), B: start_at(2), C: OF_REDRIVE}, False)


@in_virtual_time
async def test_a_renewal_commits_the_same_positions_and_fences_only_their_worker(target):
    store(target, {A: OF_REDRIVE, B: OF_RESTORE})
    idle, busy = target.kafka.begin("run-1"), target.kafka.begin("run-0")
    async with connect() as admin:
        await journal.renew_positions(admin, lead, RUN, {1: [A]})
    assert (read(target), idle.state, busy.open) == ({A: OF_REDRIVE, B: OF_RESTORE}, "CompleteCommit", True)
    assert len(target.list_calls("TxnOffsetCommit")) == 1


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("loses_after", [None, "InitProducerId"])
@in_virtual_time
async def test_an_operator_that_is_no_longer_the_leader_fences_and_commits_nothing(target, change, loses_after):
    def fence():
        if loses_after is None or target.list_calls(loses_after):
            raise LeadershipLostError

    store(target, {A: OF_REDRIVE})
    async with connect() as admin:
        with pytest.raises(LeadershipLostError):
            await CHANGES[change](admin, fence, RUN)
    assert (len(target.list_calls("InitProducerId")), target.list_calls("EndTxn")) == (bool(loses_after), [])


@pytest.mark.parametrize("change", sorted(CHANGES.keys() - {"write_markers"}))
@in_virtual_time
async def test_a_change_returns_only_when_its_commit_is_visible(target, change):
    def commit_slowly(transaction, **_):
        patched.stop()
        target.kafka.begin_commit(transaction)
        asyncio.get_running_loop().call_later(3, target.kafka.write_marker, transaction, RUN)

    store(target, {A: OF_REDRIVE})
    patched = patch.object(target.kafka, "end_transaction", commit_slowly)
    patched.start()
    async with connect() as admin:
        await CHANGES[change](admin, lead, RUN)
    assert target.kafka.transactions["run-0"].state == "CompleteCommit"


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", KafkaRefusedError),
        ("PRODUCER_FENCED", KafkaUnreachableError),
        ("UNKNOWN_SERVER_ERROR", KafkaUnreachableError),
    ],
)
@in_virtual_time
async def test_only_a_missing_permission_is_a_refusal_and_the_connections_are_closed(target, code, error):
    target.kafka.refuses["InitProducerId"] = code
    async with connect() as admin:
        with patch.object(BrokerConnections, "close") as close, pytest.raises(error):
            await journal.end_transactions(admin, lead, RUN, 1, ())
    close.assert_called_once()


@in_virtual_time
async def test_a_change_waits_for_the_coordinator_of_transactions_although_groups_have_theirs(target):
    log = target.kafka.create_topic("__transaction_state", 1)
    target.kafka.offline.add((log.name, 0))
    asyncio.get_running_loop().call_later(0.2, target.kafka.offline.clear)
    async with connect() as admin:
        await journal.end_transactions(admin, lead, RUN, 1, ())
    assert "run-0" in target.kafka.transactions


@in_virtual_time
async def test_a_change_waits_for_the_coordinator_of_a_new_cluster(target):
    target.kafka.refuses["FindCoordinator"] = "COORDINATOR_NOT_AVAILABLE"
    asyncio.get_running_loop().call_later(0.2, target.kafka.refuses.clear)
    async with connect() as admin:
        await journal.end_transactions(admin, lead, RUN, 1, ())
    assert "run-0" in target.kafka.transactions


@in_virtual_time
async def test_markers_are_written_without_disturbing_a_worker(target):
    workers = [target.kafka.begin(f"run-{shard}") for shard in range(2)]
    async with connect() as admin:
        await journal.write_markers(admin, lead, RUN, 2, [TopicPartition(TARGET, 1)])
    assert [log.end for log in target.kafka.topics[TARGET].partitions[:3]] == [0, 1, 0]
    assert ([one.open for one in workers], target.kafka.transactions["run-2"].state) == ([True] * 2, "CompleteCommit")


def leave_hanging(target, shard, place, *, committed):
    """Let Kafka forget to end a worker's transaction in the target partition with the number of ``place``."""
    transaction = target.kafka.begin(f"run-{shard}")
    target.kafka.produce(TARGET, place.partition, "value", transaction=transaction)
    identity = ProducerIdentity(transaction.producer_id, transaction.epoch)
    store(target, {place: replace(start_at(1), committed_in=identity)}, transaction=transaction)
    target.kafka.lost_markers = 1
    (target.kafka.commit if committed else target.kafka.abort)(transaction)


def list_blocked(target):
    return [log.index for log in target.kafka.topics[TARGET].partitions if log.stable_end < log.end]


@pytest.mark.parametrize("committed", [False, True])
@in_virtual_time
async def test_a_handover_first_ends_a_hanging_transaction_as_the_positions_show(target, committed):
    store(target, {A: start_at(0), B: OF_REDRIVE, C: OF_RESTORE})
    leave_hanging(target, 0, A, committed=committed)
    async with connect() as admin:
        await journal.hand_over_positions(admin, lead, RUN, {0: {B: OWNER}}, ["deleted", TARGET])
    assert (list_blocked(target), target.count_records(0)) == ([], [committed])
    assert (read(target)[B], read(target)[C]) == (replace(OF_REDRIVE, owner=OWNER), OF_RESTORE)


@in_virtual_time
async def test_a_partition_without_a_leader_prevents_a_handover_but_not_the_end_of_a_replay(target):
    store(target, {A: start_at(0), B: start_at(0)})
    leave_hanging(target, 1, B, committed=True)
    target.kafka.offline.add((TARGET, 5))
    async with connect() as admin:
        with pytest.raises(KafkaUnreachableError):
            await journal.hand_over_positions(admin, lead, RUN, {1: {B: OWNER}}, [TARGET])
        await journal.end_transactions(admin, lead, RUN, 2, ["deleted", TARGET])
    assert (read(target)[B].owner, list_blocked(target), target.count_records(1)) == (None, [], [1])


@in_virtual_time
async def test_a_transaction_with_an_unknown_outcome_remains_open_and_the_other_workers_are_fenced(target):
    target.use_version(1)
    leave_hanging(target, 0, A, committed=True)
    other = target.kafka.begin("run-1")
    async with connect() as admin:
        await journal.end_transactions(admin, lead, RUN, 2, [TARGET])
    assert (list_blocked(target), other.open) == ([0], False)
