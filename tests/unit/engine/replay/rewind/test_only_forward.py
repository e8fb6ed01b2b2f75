"""A Rewind with ``onlyForward`` leaves a group where it has passed the target."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.replay import ReplayJobSpec
from sluice.plan.replay.ledger_key import hash_rewind, ledger_key
from sluice.plan.warnings.warning_codes import WarningCode
from tests.unit.engine.replay.replays import put_cluster
from tests.unit.engine.replay.rewind.approvals import approve, get_plan, request


def apply_skip(world: World, uid: str = "1", offset: int = 40, **rewind: Any) -> None:
    spec = {"group": "billing", "to": {"offset": offset}, "onlyForward": True, **rewind}
    world.job.apply(uid=uid, mode="Rewind", rewind=spec)


def test_the_direction_changes_neither_the_ledger_key_nor_the_hash_of_a_spec() -> None:
    plain = {"group": "billing", "to": {"offset": 40}}
    specs = [
        ReplayJobSpec.model_validate({"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": rewind})
        for rewind in (plain, plain | {"onlyForward": True})
    ]
    assert len({(ledger_key("shop", "skip", spec), hash_rewind(spec.rewind)) for spec in specs}) == 1


async def test_an_approver_sees_the_target_and_that_a_group_which_passes_it_is_not_moved(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.join()
    world.rewind.commit(60, 39, 39)
    plan = await request(world, onlyForward=True)
    assert [(one["to"], one["target"]) for one in plan["positions"]] == [(60, 40), (40, 40), (40, 40)]
    world.rewind.commit(None, 90)
    world.now += timedelta(days=2)
    approve(world)
    await world.job.reconcile_until("Pending")
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), get_plan(world)["hash"]) == ([60, 90, 40], plan["hash"])
    assert "keeps its offset in orders-0, orders-1, because it has already passed" in world.job.message("Complete")


async def test_a_skip_that_awaits_approval_ends_when_the_group_has_passed_the_record(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.join()
    world.rewind.commit(39, 39, 39)
    await request(world, onlyForward=True)
    for offset in (50, 60, 70):  # the group never stands still between two reconciliations
        world.rewind.commit(offset, offset, offset)
        await world.job.reconcile()
    assert (world.job.phase, world.rewind.moves) == ("Completed", 0)
    assert "group billing was already at or past the requested offsets" in world.job.message("Complete")
    assert [record["fact"] for record in world.traces.audit] == ["Planned", "Planned", "Completed"]


async def test_a_waiting_skip_ends_without_a_stop_when_the_group_has_passed_the_record(world: World) -> None:
    world.rewind.join()
    world.rewind.commit(39, 39, 39)
    apply_skip(world, waitForInactiveSeconds=600)
    await world.job.reconcile_until("Pending")
    world.rewind.commit(40, 50, 60)
    world.now += timedelta(minutes=1)
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), world.rewind.moves) == ([40, 50, 60], 0)


@pytest.mark.parametrize(("at_first", "offsets"), [(False, [60, 40, 40]), (True, [40, 20, 20])])
async def test_the_plan_of_an_earlier_object_with_another_direction_is_not_used(
    world: World, at_first: bool, offsets: list[int]
) -> None:
    world.rewind.commit(60, 20, 20)
    apply_skip(world, onlyForward=at_first)
    await world.job.reconcile_until("Planned")
    apply_skip(world, uid="2", onlyForward=not at_first)
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == offsets


async def test_an_offset_beyond_the_end_of_a_truncated_partition_is_kept(world: World) -> None:
    world.rewind.commit(150, 20, 20)
    apply_skip(world)
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [150, 40, 40]


async def test_deleted_records_that_the_group_has_read_are_not_reported_as_lost(world: World) -> None:
    apply_skip(world, offset=5)
    await world.job.reconcile_until("Completed")
    assert get_plan(world)["warningCodes"] == [WarningCode.ALREADY_PAST]
    assert world.job.message("Complete").startswith("the Rewind succeeded")
