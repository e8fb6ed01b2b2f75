"""A break-glass covers a failover that gives up more, and nothing else. An approval covers only what was approved."""

import json
from contextlib import suppress

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.api.base import REQUESTED_BY
from sluice.cli.replay.audit_and_report import entry_of
from sluice.journal.standby_record import StandbyRecords
from sluice.plan.approval.approvers import GLASS_BROKEN_BY
from tests.unit.engine.restore.restores import advance, read_restore, restart_operator, run_workers, story
from tests.unit.engine.standby.promotions import approve
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_handover,
    change_restore_from,
    make_report,
    promote,
    read_handover,
    read_standby,
    start_standby,
)


async def request_slow_promotion(world, mode="Failover", **fields):
    """Ann requests a promotion that needs an approval, while the topics ``big`` and ``huge`` are being filled."""
    await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=make_report(approvals=1))
    if mode == "Failover":
        for name in ("big", "huge"):
            world.primary.create_topic(name, 1)
            world.primary.produce(name, 0, b"one")
        await archive_primary(world)
        await run_workers(world)
    promote(world, mode)
    change_restore_from(world, **fields)
    assert (await look(world))["phase"] == "AwaitingApproval"


async def look(world):
    return await advance(world, 1, workers=False)


def break_glass(world, plan=None):
    glass = {"user": "ann", "reason": "bob is asleep", "at": "2026-11-24T00:00:00Z"}
    glass["planHash"] = plan or read_restore(world)["planHash"]
    world.merge(CLUSTER, {"metadata": {"annotations": {GLASS_BROKEN_BY: json.dumps(glass)}}})


def change_as(world, user, **fields):
    world.merge(CLUSTER, {"metadata": {"annotations": {REQUESTED_BY: user}}})
    change_restore_from(world, **fields)


def open_now(world):
    return {"openNow": f"{read_standby(world)['id']}/INC-1"}


def read_extensions(world):
    facts = {fact["id"]: fact for fact in world.read_facts() if fact["fact"] == "BreakGlassExtended"}
    return [(fact["by"], fact["extendedBy"], fact["allowMissing"], fact["openNow"]) for fact in facts.values()]


@story
async def test_one_break_glass_covers_giving_up_one_topic_after_the_other(world):
    await request_slow_promotion(world)
    break_glass(world)
    await look(world)
    change_as(world, "cy", allowMissing=["topics/big"])
    assert (await look(world))["phase"] == "Running"
    await restart_operator(world)
    change_as(world, "di", allowMissing=["topics/big", "topics/huge"])

    assert (await advance(world, workers=False))["phase"] == "Completed"
    assert (await read_handover(world)).request.broken_glass == "ann: bob is asleep"
    assert read_extensions(world) == [("ann", "cy", ["topics/big"], False), ("ann", "di", ["topics/huge"], False)]
    first = next(fact for fact in world.read_facts() if fact["fact"] == "BreakGlassExtended")
    assert entry_of(first).text.startswith("cy added topics/big to the failover, under the break-glass override of ann")


@pytest.mark.parametrize("order", ["glass is recorded", "glass is not recorded", "glass arrives late"])
@story
async def test_a_break_glass_covers_open_now(world, order):
    await request_slow_promotion(world)
    plan = read_restore(world)["planHash"]
    if order != "glass arrives late":
        break_glass(world)
    if order == "glass is recorded":
        await look(world)
    change_as(world, "cy", promote=open_now(world))
    if order == "glass arrives late":
        assert "has openNow" in (await look(world))["message"]
        break_glass(world, plan)

    assert (await look(world))["approval"]["brokenGlass"]["user"] == "ann"
    assert read_restore(world)["planHash"] != plan
    assert read_extensions(world) == [("ann", "cy", [], True)]


@story
async def test_a_mistyped_open_now_costs_no_break_glass(world):
    await request_slow_promotion(world)
    break_glass(world)
    change_as(world, "cy", promote={"openNow": "yes"})
    assert (await look(world))["phase"] == "Running"
    change_as(world, "cy", promote=open_now(world))
    assert (await look(world))["phase"] != "AwaitingApproval"
    assert read_extensions(world) == [("ann", "cy", [], True)]


@story
async def test_other_entries_are_audited_once_and_only_after_the_glass_was_broken(world):
    await request_slow_promotion(world)
    change_as(world, "bob", allowMissing=["offsets/early"])
    await look(world)
    break_glass(world)
    for entries in (["offsets/early", "offsets/late"], ["offsets/early"]) * 2:
        change_as(world, "cy", allowMissing=entries)
        assert (await look(world))["phase"] == "Running"
    assert read_extensions(world) == [("ann", "cy", ["offsets/late"], False)]
    assert (
        len((await StandbyRecords(await world.context.clusters.admin_of(CLUSTER), lambda: None).read()).extensions) == 1
    )


@story
async def test_an_extension_from_before_the_break_glass_is_part_of_its_plan(world):
    await request_slow_promotion(world)
    change_as(world, "cy", allowMissing=["topics/big"])
    await look(world)
    break_glass(world)
    assert (await look(world))["phase"] == "Running"
    assert read_extensions(world) == []


@story
async def test_extensions_are_covered_and_audited_while_the_bucket_is_lost(world):
    await request_slow_promotion(world)
    world.bucket().unreachable = True
    break_glass(world)
    change_as(world, "cy", allowMissing=["topics/big"])
    await look(world)
    await restart_operator(world)
    change_as(world, "di", promote=open_now(world))
    await look(world)
    assert read_extensions(world) == [("ann", "cy", ["topics/big"], False), ("ann", "di", [], True)]
    world.bucket().unreachable = False
    assert (await look(world))["approval"]["brokenGlass"]["user"] == "ann"


@pytest.mark.parametrize("lives", range(6))
@story
async def test_the_operator_may_die_while_it_notes_an_extension(world, lives):
    await request_slow_promotion(world)
    break_glass(world)
    change_as(world, "cy", allowMissing=["topics/big", "topics/huge"])
    world.lives = lives
    with suppress(KilledError):
        await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    assert (await advance(world, workers=False))["phase"] == "Completed"
    assert read_extensions(world) == [("ann", "cy", ["topics/big", "topics/huge"], False)]


@pytest.mark.parametrize("addition", ["topic", "openNow"])
@story
async def test_an_approval_does_not_cover_giving_up_more(world, addition):
    await request_slow_promotion(world)
    approve(world, "bob")
    assert (await look(world))["phase"] == "Running"
    change_as(
        world, "ann", **({"allowMissing": ["topics/big"]} if addition == "topic" else {"promote": open_now(world)})
    )
    assert (await look(world))["phase"] == "AwaitingApproval"
    assert read_extensions(world) == []


@pytest.mark.parametrize(
    "detour",
    [
        {"promote": None},
        {"promote": {"mode": "Switchover"}},
        {"promote": {"standbyId": "another"}},
        {"promote": {"reason": "INC-2"}},
        {"allowMissing": None},
    ],
)
@story
async def test_a_break_glass_does_not_cover_a_request_that_was_changed_and_made_again(world, detour):
    await request_slow_promotion(world)
    break_glass(world)
    change_as(world, "ann", allowMissing=["topics/big"])
    assert (await look(world))["phase"] == "Running"
    change_as(world, "ann", **detour)
    await look(world)
    promote(world, "Failover")
    change_as(world, "ann", allowMissing=["topics/big", "topics/huge"])
    assert "applied only to an earlier plan" in (await look(world))["message"]
    assert len(read_extensions(world)) == 1


@pytest.mark.parametrize(
    "change",
    [
        {"allowMissing": ["topics/huge"]},
        {"allowMissing": ["topics/big", "topics/huge"], "promote": {"reason": "INC-2"}},
    ],
)
@story
async def test_a_break_glass_does_not_cover_an_addition_that_comes_with_another_change(world, change):
    await request_slow_promotion(world, allowMissing=["topics/big"])
    break_glass(world)
    change_as(world, "ann", **change)
    assert (await look(world))["phase"] == "AwaitingApproval"


@pytest.mark.parametrize("mode", ["Switchover", "Failover"])
@story
async def test_the_break_glass_of_a_switchover_covers_no_further_request(world, mode):
    await request_slow_promotion(world, "Switchover")
    break_glass(world)
    await look(world)
    change_as(world, "ann", allowMissing=["topics/orders"], promote={"mode": mode})
    assert (await look(world))["phase"] == "AwaitingApproval"
