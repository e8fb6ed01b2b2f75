"""The ledger entry and the positions of a running replay whose workers are prepared again."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.journal.ledger import LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position.offset_metadata import Counts
from tests.unit.engine.replay.replays import JOB, start_replay

LAST = TopicPartition("source", 2)


async def test_finished_positions_are_committed_again_every_ten_minutes(world):
    await start_replay(world)
    world.traces.at(100, 10, 10)
    for seconds, commits in ((599, 0), (1, 1), (599, 1), (1, 2)):
        world.now += timedelta(seconds=seconds)
        await world.job.reconcile()
        assert world.traces.did.count("recommitted [0]") == commits


@pytest.mark.parametrize("is_lost", [False, True])
async def test_the_ledger_forgets_where_a_replay_stopped_only_if_it_can_continue(world, is_lost):
    await start_replay(world)
    world.traces.at(60, 60, 60)
    begun = world.traces.ledger[LedgerState.STARTED]
    stop = {"stopped_at": (60, 60, 60), "counts": Counts(records=180), "handled": {0: OffsetRanges.between(0, 60)}}
    world.traces.ledger[LedgerState.STARTED] = replace(begun, **stop)
    stopped = world.traces.ledger[LedgerState.STARTED]
    if is_lost:
        del world.traces.positions[LAST]
    world.restart()
    await world.job.reconcile()
    assert world.traces.ledger[LedgerState.STARTED] == (stopped if is_lost else begun)


async def test_a_replay_that_has_lost_a_position_fails_instead_of_changing_its_parallelism(world):
    await start_replay(world)
    del world.traces.positions[LAST]
    world.job.edit(parallelism=3)
    await world.job.reconcile_until("Failed")
    assert not any("gave" in act for act in world.traces.did)


async def test_a_new_operator_restores_the_finalizer_and_repeats_no_effect_of_the_start(world):
    await start_replay(world, pace={"bytesPerSecond": 100_000})
    finalizers, audit, workers = world.job.finalizers, world.traces.audit, world.get(world.job.workers()[0])
    world.merge(JOB, {"metadata": {"finalizers": []}})
    world.traces.did.clear()
    world.restart()
    await world.job.reconcile(3)
    assert (world.job.finalizers, world.traces.audit, world.traces.did) == (finalizers, audit, [])
    assert world.get(world.job.workers()[0]) == workers
