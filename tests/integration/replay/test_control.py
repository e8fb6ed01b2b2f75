"""Replays that are suspended, resumed and cancelled midway, on a real API server and a real Kafka."""

import asyncio
import json
import os
import subprocess
import sys
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import fill, outcome
from harness.integration.replay_world import (
    Deaths,
    acls,
    apply,
    job_of,
    pod,
    reach_phase,
    run_of,
    started,
    topics,
)
from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.waiting import wait_until
from sluice.api.objects import Key
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from tests.integration.support.replay_midway import COUNT, annotate, begun, in_the_middle, stopped, whole


async def test_a_suspended_replay_copies_nothing_and_copies_each_record_once_after_it_is_resumed(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path / "one")
    plan = (await here.status(key))["plan"]
    worker = await in_the_middle(replay)
    await annotate(here, key, "suspend", "2026-11-24T12:00:00Z")
    await here.settle(key)
    assert await stopped(here, key)
    worker.terminate()  # what the Job controller does to the pods of a suspended Job
    code, _ = await asyncio.to_thread(outcome, worker)
    assert code == ExitCode.STOPPED
    status = await reach_phase(here, key, "Suspended")
    await here.settle(key)
    positions = await asyncio.to_thread(replay.positions)
    (position,) = positions.values()
    assert 0 < position.offset < COUNT
    assert (await here.status(key))["progress"]["positions"] == [position.offset]
    assert {c["type"]: c["status"] for c in status["conditions"]} == {
        "Ready": "False",
        "Planned": "True",
        "Suspended": "True",
    }
    name, _ = await job_of(here, key)
    assert await here.secret(name) is not None
    assert await acls(here.admin, run_of(here, key)[1])
    writes = here.writes()
    await here.settle(key)
    assert here.writes() == writes
    # Whether by the same operator after a while or by another one, positions are committed again as they were.
    here.now += timedelta(minutes=11)
    await here.settle(key)
    here.restart_reconcilers("ReplayJob")
    await here.settle(key)
    assert await asyncio.to_thread(replay.positions) == positions
    await asyncio.to_thread(fill, guarded, source, 500)  # newer than the frozen range
    await annotate(here, key, "resume", "2026-12-02T12:00:00Z")
    status = await reach_phase(here, key, "Running")
    assert status["plan"] == plan
    assert not await stopped(here, key)
    replay = await pod(here, key, tmp_path / "two", guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, COUNT), summary
    await reach_phase(here, key, "Completed")
    check({0: await whole(guarded, target)}, {0: (await whole(guarded, source))[:COUNT]}, "suspended and resumed")


async def test_a_worker_that_still_runs_when_positions_are_refreshed_is_fenced_and_loses_no_progress(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path)
    worker = await in_the_middle(replay)
    await annotate(here, key, "suspend", "one")
    await reach_phase(here, key, "Suspended")
    await asyncio.to_thread(wait_until, lambda: worker.poll() is None, "a worker that goes on")
    here.restart_reconcilers("ReplayJob")  # knows nothing of when they were kept, and keeps them at once
    await here.settle(key)
    code, _ = await asyncio.to_thread(outcome, worker)
    assert code == ExitCode.FENCED
    await annotate(here, key, "resume", "two")
    await reach_phase(here, key, "Running")
    replay.limit(Rates())
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, COUNT), summary
    await reach_phase(here, key, "Completed")
    check({0: await whole(guarded, target)}, {0: await whole(guarded, source)}, "suspended, and a worker that went on")


async def test_a_cancelled_replay_remains_cancelled_when_it_is_applied_again(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path)
    worker = await in_the_middle(replay)
    await annotate(here, key, "cancel", "one")
    status = await reach_phase(here, key, "Cancelled")
    code, _ = await asyncio.to_thread(outcome, worker)
    assert code != ExitCode.DONE
    assert await here.condition(key, "Failed") == ("True", "Cancelled")
    copied = await whole(guarded, target)
    assert 0 < len(copied) < COUNT
    assert status["progress"]["records"] == len(copied)
    await here.settle(key)
    assert (await job_of(here, key))[1] is None
    await eventually_equals(lambda: acls(here.admin, run_of(here, key)[1]), set())
    assert (await here.body(key))["metadata"].get("finalizers") is None
    await apply(here, source, target)  # self-heal of a GitOps tool
    await here.settle(key)
    assert (await here.status(key))["phase"] == "Cancelled"
    await here.delete(key)
    await apply(here, source, target)
    status = await reach_phase(here, key, "Cancelled", restart=True)
    assert f"after copying {len(copied):,} records. Applying the same spec again " in status["conditions"][0]["message"]
    assert (await job_of(here, key))[1] is None
    assert await whole(guarded, target) == copied
    await here.delete(key)
    await apply(here, source, target, runId="again", ordering="AcceptReordering")
    assert (await started(here, key))["phase"] == "Running"


async def test_suspend_and_resume_complete_although_the_operator_is_killed_after_each_write(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path)
    worker = await in_the_middle(replay)
    worker.terminate()
    await asyncio.to_thread(outcome, worker)
    deaths = Deaths(here, key, monkeypatch)

    async def suspended(body: dict[str, Any]) -> bool:
        return body["status"]["phase"] == "Suspended" and await stopped(here, key)

    async def running(body: dict[str, Any]) -> bool:
        return body["status"]["phase"] == "Running" and not await stopped(here, key)

    for number in range(2):
        await annotate(here, key, "suspend", f"suspend {number}")
        assert await deaths.go_on(suspended) >= 2
        await annotate(here, key, "resume", f"resume {number}")
        assert await deaths.go_on(running) >= 2
    replay.limit(Rates())
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, COUNT), summary
    await reach_phase(here, key, "Completed")
    assert len((await here.status(key))["control"]["handled"]) == 4
    faults = "suspended and resumed twice, operators killed after each effect"
    check({0: await whole(guarded, target)}, {0: await whole(guarded, source)}, faults)


async def test_cancellation_completes_although_the_operator_is_killed_after_each_write(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path)
    worker = await in_the_middle(replay)
    await annotate(here, key, "cancel", "one")

    async def cancelled(body: dict[str, Any]) -> bool:
        return body["status"]["phase"] == "Cancelled" and not body["metadata"].get("finalizers")

    assert await Deaths(here, key, monkeypatch).go_on(cancelled) >= 2
    copied = await whole(guarded, target)
    assert (await here.status(key))["progress"]["records"] == len(copied)
    assert copied == (await whole(guarded, source))[: len(copied)]
    worker.terminate()  # it has no permissions any more, and would try for a while whether it gets them back
    assert (await asyncio.to_thread(outcome, worker))[0] != ExitCode.DONE
    await eventually_equals(lambda: acls(here.admin, run_of(here, key)[1]), set())


async def test_the_commands_set_annotations_that_gitops_self_heal_does_not_remove(
    here: World, guarded: KafkaCluster, kubeconfig: Path
) -> None:
    async def sluice(*arguments: str) -> subprocess.CompletedProcess[str]:
        program = Path(sys.executable).parent / "sluice"
        command = [str(program), "replay", *arguments, "--namespace", here.namespace]
        environment = {**os.environ, "KUBECONFIG": str(kubeconfig)}
        return await asyncio.to_thread(
            subprocess.run, command, env=environment, capture_output=True, text=True, check=False
        )

    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 100)
    create = ("create", "replay", "--cluster", "demo", "--source", source, "--target", target)
    await here.kube.create(json.loads((await sluice(*create, "--dry-run", "-o", "json")).stdout))
    made = await sluice(*create)
    assert made.returncode == 0, made.stderr
    assert "the earlier dry run with this name was replaced" in made.stderr
    assert "ReplayJob replay already exists" in (await sluice(*create)).stderr
    key = Key("ReplayJob", here.namespace, "replay")
    await started(here, key)
    for act, phase in (("suspend", "Suspended"), ("resume", "Running"), ("cancel", "Cancelled")):
        asked = await sluice(act, "replay")
        assert (asked.returncode, asked.stderr) == (0, "")
        assert f"replay: {act} requested" in asked.stdout
        await apply(here, source, target)  # self-heal of a GitOps tool
        body = await here.body(key)
        assert f"sluice.dev/{act}" in body["metadata"]["annotations"]
        managers = {entry["manager"] for entry in body["metadata"]["managedFields"]}
        assert "sluice-cli" in managers
        await reach_phase(here, key, phase)
    late = await sluice("resume", "replay")
    assert (late.returncode, late.stdout) == (1, "")
    assert "has already finished (its phase is Cancelled)" in late.stderr
    watched = await sluice("watch", "replay")
    assert watched.returncode == 1
    assert "Cancelled" in watched.stdout
    missing = await sluice("cancel", "nobody")
    assert missing.returncode == 1
    assert "nobody doesn't exist" in missing.stderr
