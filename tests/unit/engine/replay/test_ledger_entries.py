"""The ledger has how old the records of a frozen range are, so that workers notice if others took their place."""

from collections.abc import Callable
from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from sluice.engine.replay.identity import ledger_key_of
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.kafka.records.leader_epochs import UNKNOWN
from tests.unit.engine.replay.planning.failed_replays import leave_failed_replay, ranges
from tests.unit.engine.replay.replays import JOB, put_topic


@pytest.fixture
def world(world: World) -> World:
    for partition in world.kafka.topics["source"].partitions:
        partition.leader_epoch = partition.index
    return world


async def test_workers_are_told_the_leader_epochs_of_the_time_when_the_range_was_frozen(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().leader_epochs == (0, 1, 2)
    entry = world.traces.ledger[LedgerState.STARTED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry


@pytest.fixture
def elect_leaders(world: World) -> Callable[[], None]:
    """Has all partitions get other leaders, who may know less."""

    def elect() -> None:
        for partition in world.kafka.topics["source"].partitions:
            partition.leader_epoch = 50

    return elect


async def test_another_plan_of_the_same_range_keeps_them(world: World, elect_leaders: Callable[[], None]) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": '{"type": "object"}'})
    world.job.apply(validation={})
    world.job.annotate(suspend="one")
    await world.job.reconcile(2)
    before = world.job.status["plan"]["hash"]
    elect_leaders()
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    world.now += timedelta(hours=5)
    world.job.annotate(resume="two")
    await world.job.reconcile(3)
    assert (world.job.phase, world.job.status["plan"]["hash"] != before) == ("Running", True)
    assert world.job.plan_of_workers().leader_epochs == (0, 1, 2)


async def test_another_spec_that_goes_on_with_the_range_of_an_earlier_one_keeps_them(
    world: World, elect_leaders: Callable[[], None]
) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    await leave_failed_replay(world, 50, 50, 50)
    elect_leaders()
    world.job.apply(uid="2", validation={"onInvalid": "Skip"})
    await world.job.reconcile(3)
    assert ranges(world) == [(50, 100)] * 3
    assert world.job.plan_of_workers().leader_epochs == (0, 1, 2)


async def test_a_range_that_is_frozen_anew_has_those_of_now(world: World, elect_leaders: Callable[[], None]) -> None:
    await leave_failed_replay(world, 50, 50, 50, validation=None)
    elect_leaders()
    world.job.apply(uid="2", source={"topic": "source", "range": {"to": {"offset": 90}}})
    await world.job.reconcile(3)
    assert ranges(world) == [(50, 90)] * 3
    assert world.job.plan_of_workers().leader_epochs == (50, 50, 50)


async def test_they_are_not_known_of_a_topic_that_is_mirrored_with_the_epochs_of_another_cluster(world: World) -> None:
    for partition in world.kafka.topics["source"].partitions:
        partition.batches[0].leader_epoch = 50
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().leader_epochs == (UNKNOWN, UNKNOWN, UNKNOWN)


async def test_without_them_a_replay_goes_on(world: World) -> None:
    world.job.apply()
    await world.job.reconcile()
    job = world.resource(JOB)
    world.traces.entries[ledger_key_of(job)].clear()
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert world.job.plan_of_workers().leader_epochs == ()
