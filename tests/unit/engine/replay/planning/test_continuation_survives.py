"""An operator dies while a replay takes over what an earlier spec has left: no record is lost, and none comes twice."""

import pytest

from harness.simulated_engine.world import World
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.engine.replay import running
from sluice.engine.replay.planning import changed_spec
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger, LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.engine.replay.planning.failed_replays import (
    FAILS,
    SAID,
    SKIPS,
    delete,
    key,
    leave_failed_replay,
    ranges,
)
from tests.unit.engine.replay.replays import put_topic


@pytest.fixture
def world(world: World) -> World:
    put_topic(world, schema=SAID)
    return world


@pytest.fixture
def lifetime(world: World, monkeypatch: pytest.MonkeyPatch) -> Lifetime:
    """Of operators, in everything that they write."""
    made = Lifetime(monkeypatch)
    made.counts(world.context.kube, "patch", "delete", "apply", "create_if_absent")
    made.counts(Ledger, "write")
    made.counts(AuditLog, "write")
    made.counts(running, "commit_starts")
    made.counts(changed_spec, "hand_over_positions")
    return made


async def survive(world: World, lifetime: Lifetime, effects: int) -> bool:
    """An operator that dies after so many effects; whether it came to start workers before."""
    world.restart()
    lifetime.left = effects
    for _ in range(4):
        result = await world.job.try_reconcile()
        if isinstance(result, KilledError):
            break
        assert isinstance(result, Outcome), result
        if world.job.workers():
            break
    lifetime.left = None
    return bool(world.job.workers())


async def test_an_operator_may_die_after_each_single_effect(world: World, lifetime: Lifetime) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    own = run_name(key(world))
    for effects in range(40):
        done = await survive(world, lifetime, effects)
        if world.traces.positions_of(own):
            assert LedgerState.CANCELLED in world.traces.entries[before], "two go on with the same"
        if done:
            break
    assert effects >= 5
    assert [at.offset for _, at in sorted(world.traces.positions_of(own).items())] == [60, 100, 10]
    assert [s.start for s in world.job.plan_of_workers().slices] == [60, 100, 10]


@pytest.mark.parametrize("effects", range(16))
async def test_whoever_is_applied_after_a_death_copies_nothing_twice(
    world: World, lifetime: Lifetime, effects: int
) -> None:
    """People change their minds: the one that stopped goes on, or says that it doesn't; never both do."""
    before = await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await survive(world, lifetime, effects)
    await delete(world)
    world.job.apply(uid="2", **FAILS)
    await world.job.reconcile(2)
    went_on = world.job.phase == "Running"
    if went_on:
        world.traces.positions_of(run_name(before))[TopicPartition("source", 0)] = CommittedPosition(offset=80)
    else:
        assert world.job.phase == "Cancelled"
    await delete(world)
    world.job.apply(uid="3", **SKIPS)
    await world.job.reconcile(3)
    assert world.job.phase == "Running"
    assert ranges(world) == [(80 if went_on else 60, 100), (100, 100), (10, 100)]
