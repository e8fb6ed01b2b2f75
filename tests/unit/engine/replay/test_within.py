"""Replays of topics that are held to regions: looked at when they are planned, and again before they begin."""

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from tests.unit.engine.replay.replays import add_traced_kafka, put_cluster, put_object
from tests.unit.engine.replay.target_cluster import TARGET, cluster


@pytest.fixture
def world(world: World) -> World:
    topic(world, "source", residency=["eu"])
    return world


def topic(world: World, name: str, on: str = CLUSTER.name, **spec: Any) -> None:
    put_object(
        world, Key("Topic", CLUSTER.namespace, f"{name}-{on}"), {"clusterRef": {"name": on}, "topicName": name, **spec}
    )


def message(world: World) -> str:
    return str(world.job.status["conditions"][0]["message"])


async def test_what_would_leave_is_refused_and_nothing_is_entered(world: World) -> None:
    world.job.apply()
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert message(world).startswith(
        "records of topic source must stay within eu (spec.residency of Topic kafka/source"
    )
    assert (world.traces.did, world.traces.facts) == ([], ["Refused"])


async def test_what_stays_says_so_in_plan_and_audit(world: World) -> None:
    topic(world, "target", residency=["eu"])
    world.job.apply()
    await world.job.reconcile(2)
    assert (world.job.phase, world.job.status["plan"]["residency"]) == ("Running", ["eu"])
    assert world.traces.audit[0]["residency"] == ["eu"]


async def test_a_target_that_was_let_loose_since_it_was_planned_is_refused_before_anything_moves(world: World) -> None:
    topic(world, "target", residency=["eu"])
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.job.apply()
    world.job.record(requested_by="ann")
    await world.job.reconcile(2)
    plan = world.job.status["plan"]["hash"]
    topic(world, "target")
    world.job.record(approved_by=[{"user": "bob", "planHash": plan, "at": "2026-11-24T12:00:00Z"}])
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "topic target has no spec.residency" in message(world)
    assert (world.job.workers(), world.traces.did) == ([], ["entered planned"])


async def test_what_has_begun_is_never_asked_again(world: World) -> None:
    topic(world, "target", residency=["eu"])
    world.job.apply()
    await world.job.reconcile(2)
    topic(world, "target")
    world.restart()
    await world.job.reconcile()
    assert world.job.phase == "Running"


@pytest.mark.parametrize(("regions", "phase"), [(None, "Refused"), (["us"], "Refused"), (["eu"], "Running")])
async def test_another_cluster_has_to_say_that_it_is_within(
    world: World, regions: list[str] | None, phase: str
) -> None:
    add_traced_kafka(world, "other:9092")
    cluster(world, {}, **({"regions": regions} if regions else {}))
    topic(world, "target", "other", residency=["eu"])
    world.job.apply(**TARGET)
    await world.job.reconcile(2)
    assert world.job.phase == phase
