"""The positions of a restore that the operator commits itself, and the workers that it fences."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from sluice.api.objects import Key
from sluice.engine.restore import recommit_idle_positions
from sluice.engine.restore.recommit_idle_positions import IdlePositionKeeper
from sluice.engine.restore.worker_setup import RestoreWorkers
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.replay_positions import commit_positions, read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.topic_partition import TopicPartition
from tests.unit.worker.copying import SOURCE
from tests.unit.worker.target_kafka import SETTINGS, reach_target_kafka

A, B, C, D = PLACES = [TopicPartition(SOURCE, number) for number in range(4)]
SHARDS = {A: 0, B: 0, C: 1, D: 2}
PLAN = SimpleNamespace(ranges=dict.fromkeys(PLACES, (2, 10)), assign_shards=lambda: SHARDS, parallelism=3)


class Restore:
    """A restore as a reconciliation has it, whose positions are in a simulated Kafka."""

    run_name = "run"

    def __init__(self, target):
        self.target, self.admin, self.now = target, KafkaAdmin(SETTINGS), datetime(2027, 1, 1, tzinfo=UTC)
        self.context = Mock(clock=lambda: self.now)
        self.cluster = SimpleNamespace(key=Key("MessagingCluster", "ns", "main"))
        self.keeper, self.steady = IdlePositionKeeper(), set()

    async def move_to(self, *offsets):
        await commit_positions(self.admin, self.run_name, dict(zip(PLACES, offsets, strict=True)))

    async def read_offsets(self):
        return [at.offset for _, at in sorted((await read_positions(self.admin, self.run_name)).items())]

    async def keep_alive(self, **later):
        """The partitions that are committed without fencing, and those that are committed as each worker."""
        self.now += timedelta(**later)
        self.target.requests.clear()
        await self.keeper.keep_alive(self, PLAN, await read_positions(self.admin, self.run_name))
        plain, fencing = (self.target.list_calls(api) for api in ("OffsetCommit", "TxnOffsetCommit"))
        return [n for call in plain for n in list_numbers(call)], {
            call.request.transactional_id: list_numbers(call) for call in fencing
        }


def list_numbers(call):
    return [partition.partition_index for partition in call.request.topics[0].partitions]


@pytest.fixture
async def restore(tmp_path, monkeypatch):
    with reach_target_kafka(tmp_path) as target:
        restore = Restore(target)
        monkeypatch.setattr(recommit_idle_positions, "RESTORE_WORKERS", Mock())
        monkeypatch.setattr(recommit_idle_positions, "list_worker_pods", AsyncMock())
        monkeypatch.setattr(recommit_idle_positions, "steady_workers", lambda *_: restore.steady)
        yield restore
        await restore.admin.close()


async def test_positions_are_committed_again_after_a_quarter_of_an_hour_and_then_every_six_hours(restore):
    await restore.move_to(10, 9, 10, 2)
    everything = [0, 2], {"run-0": [1], "run-2": [3]}
    assert await restore.keep_alive() == ([], {})
    for interval in (900, 6 * 3600):
        assert await restore.keep_alive(seconds=interval - 1) == ([], {})
        assert await restore.keep_alive(seconds=1) == everything
    assert await restore.keep_alive(hours=-6) == everything, "the clock was set back"


async def test_a_worker_is_not_fenced_if_it_runs_steadily_or_one_of_its_positions_has_moved(restore):
    await restore.move_to(2, 2, 2, 2)
    await restore.keep_alive()
    await restore.move_to(2, 3, 2, 2)
    restore.steady = {2}
    assert await restore.keep_alive(minutes=15) == ([], {"run-1": [2]})
    assert await restore.keep_alive(hours=6) == ([], {"run-0": [0, 1], "run-1": [2]})


async def test_a_new_restore_deletes_the_workers_and_the_positions_that_an_earlier_one_has_left(restore):
    await restore.move_to(9, 9, 9, 9)
    workers, when_paused = RestoreWorkers(restore.context), []

    async def pause(_):
        when_paused.extend(await restore.read_offsets())

    workers.pause = pause
    await workers.commit_starts(restore, PLAN)
    assert (when_paused, await restore.read_offsets()) == ([9] * 4, [2] * 4)


@pytest.mark.parametrize("is_standby", [False, True])
async def test_workers_that_are_deleted_lose_their_open_transactions(restore, is_standby):
    transactions = [restore.target.kafka.begin(f"run-{shard}") for shard in range(3)]
    workers = StandbyWorkers(restore.context)
    workers.pause = workers.remove = deletion = AsyncMock()
    await (workers.fence(restore, PLAN) if is_standby else workers.stop(restore, PLAN, ()))
    assert ([one.open for one in transactions], deletion.await_count) == ([False] * 3, 1)
