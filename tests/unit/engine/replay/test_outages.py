"""A replay while machines die, Kafka is away or too old: what happens to its workers, and what it says."""

import json
from datetime import timedelta
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.kafka.errors import KafkaRefusedError
from tests.unit.engine.replay.replays import JOB

POD = Key("Pod", JOB.namespace, "worker")


def condition(world: World) -> tuple[str, str]:
    found = next(c for c in world.job.status["conditions"] if c["type"] == "Ready")
    return found["reason"], found["message"]


async def start_copying(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(60, 10, 10)
    later(world, 30)
    await world.job.reconcile()


def later(world: World, seconds: float) -> None:
    world.now += timedelta(seconds=seconds)


def pod(world: World, status: dict[str, Any], **metadata: Any) -> None:
    world.job.put_pod(POD.name, status, **metadata)


def gave_up(world: World, exit_code: int, **said: str) -> None:
    state = {"exitCode": exit_code, "finishedAt": world.now.isoformat(), "message": json.dumps(said)}
    pod(world, {"phase": "Failed", "containerStatuses": [{"name": "worker", "state": {"terminated": state}}]})


async def test_a_worker_whose_machine_has_died_is_let_go_so_that_another_one_begins(world: World) -> None:
    await start_copying(world)
    pod(world, {"phase": "Running"}, deletionTimestamp=world.now.isoformat())
    later(world, 29)
    await world.job.reconcile()
    assert world.exists(POD)
    later(world, 10)
    await world.job.reconcile()
    assert not world.exists(POD)
    (told,) = [one.body["status"] for one in world.writes if (one.key, one.verb) == (POD, "patch")]
    assert told["phase"] == "Failed"
    assert world.job.workers(), "the others go on"


async def test_while_its_workers_cant_reach_kafka_it_says_so_and_since_when(world: World) -> None:
    await start_copying(world)
    since = world.now.strftime("%Y-%m-%dT%H:%M:%SZ")
    later(world, 300)
    gave_up(world, 17, code="UNREACHABLE", error="the source cluster can't be reached")
    later(world, 11)
    await world.job.reconcile()
    reason, message = condition(world)
    assert reason == "KafkaUnreachable"
    assert message.startswith(f"no progress since {since}")
    assert "the source cluster can't be reached" in message
    world.restart()
    later(world, 100)
    await world.job.reconcile()
    assert condition(world) == (reason, message)
    world.traces.at(70, 10, 10)
    later(world, 5)
    await world.job.reconcile()
    assert condition(world)[0] == "Running"


async def test_when_all_workers_gave_up_others_begin_before_kubernetes_would_start_them(world: World) -> None:
    await start_copying(world)
    gave_up(world, 17, code="UNREACHABLE", error="away")
    before = [world.get(key)["metadata"]["resourceVersion"] for key in world.job.workers()]
    later(world, 25)
    await world.job.reconcile()
    after = [world.get(key)["metadata"]["resourceVersion"] for key in world.job.workers()]
    assert len(after) == 1
    assert after != before


async def test_a_kafka_that_doesnt_answer_the_operator_is_away_since_it_was_first_asked(world: World) -> None:
    await start_copying(world)
    since = world.now.strftime("%Y-%m-%dT%H:%M:%SZ")

    world.kafka.unreachable = True
    away = str(await world.job.expect_error())
    assert "since" not in away
    later(world, 60)
    assert str(await world.job.expect_error()).endswith(f" (since {since})")
    world.restart()
    later(world, 60)
    assert str(await world.job.expect_error()).endswith(f" (since {since})")
    world.kafka.unreachable = False
    world.traces.at(70, 10, 10)
    await world.job.reconcile()
    assert "outage" not in world.job.status["progress"]


async def test_positions_of_workers_that_never_start_dont_expire(world: World) -> None:
    """Nobody else commits them, and Kafka forgets them after some days."""
    await start_copying(world)
    pod(world, {"phase": "Pending"}, annotations={"batch.kubernetes.io/job-completion-index": "0"})
    world.traces.did.clear()
    for _ in range(5):
        later(world, 3600)
        await world.job.reconcile()
    assert world.traces.did == []
    for _ in range(2):
        later(world, 3600)
        await world.job.reconcile()
    assert world.traces.did == ["kept [0, 1, 2]"]


async def test_positions_dont_expire_although_the_operator_restarts_every_hour(world: World) -> None:
    await start_copying(world)
    pod(world, {"phase": "Pending"}, annotations={"batch.kubernetes.io/job-completion-index": "0"})
    world.traces.did.clear()
    for _ in range(7):
        world.restart()
        for _ in range(2):
            later(world, 1800)
            await world.job.reconcile()
    assert "kept [0, 1, 2]" in world.traces.did


async def test_a_worker_that_waits_for_long_is_left_alone(world: World) -> None:
    await start_copying(world)
    running = {
        "phase": "Running",
        "containerStatuses": [{"name": "worker", "state": {"running": {"startedAt": world.now.isoformat()}}}],
    }
    pod(world, running, annotations={"batch.kubernetes.io/job-completion-index": "0"})
    world.traces.did.clear()
    for _ in range(10):
        later(world, 3600)
        await world.job.reconcile()
    assert world.traces.did == []


async def test_a_kafka_that_is_too_old_is_told_before_anything_is_made_there(world: World) -> None:
    world.kafka.max_versions["Fetch"] = 12
    world.job.apply()
    error = await world.job.expect_error()
    assert isinstance(error, KafkaRefusedError)
    assert "replays need Kafka 3.1 or newer" in error.message
    assert (world.traces.entries, world.traces.did, world.traces.audit, world.job.secret()) == ({}, [], [], None)
    world.kafka.max_versions["Fetch"] = 13
    await world.context.clusters.close()
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
