"""Workers carry out the operator's plan at the spec's pace, whatever others put in their place."""

import hashlib
import json
from datetime import timedelta
from typing import Any

import pytest
from typer.testing import CliRunner

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.cli.main import app
from sluice.manifests.workers import plan_digest_of
from sluice.worker.assignment import Assignment
from sluice.worker.errors import AlteredPlanError, ExitCode
from tests.unit.engine.replay.replays import JOB

NAME = "job-1"
ANOTHER = '{"everything": true}'


def plant(world: World, kind: str, name: str, **content: Any) -> Key:
    """Somebody creates an object with a name of Sluice's."""
    body = {"kind": kind, "metadata": {"namespace": JOB.namespace, "name": name, "uid": "theirs"}, **content}
    world.kubernetes.put(body)
    return Key(kind, JOB.namespace, name)


def files(world: World, suffix: str) -> Key:
    (found,) = [key for key in world.job.list_keys("ConfigMap") if suffix in key.name]
    return found


def plan_that_workers_take(world: World) -> str | None:
    (key,) = world.job.workers()
    return plan_digest_of(world.get(key))


async def read_notes(world: World) -> str:
    await world.context.events.flush()
    return " ".join(one.body["note"] for one in world.writes if one.key.kind == "Event")


async def running(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.workers()


async def test_a_plan_that_somebody_put_there_before_the_replay_began_is_replaced(world: World) -> None:
    plant(world, "ConfigMap", f"{NAME}-plan-0", data={"plan.json": ANOTHER}, immutable=True)
    world.job.apply(select={"key": {"prefix": ["tenant-a"]}})
    await world.job.reconcile(2)
    assert "tenant-a" in str(world.job.plan_of_workers().rules)
    text = world.get(files(world, "-plan-0"))["data"]["plan.json"]
    assert plan_that_workers_take(world) == hashlib.sha256(text.encode()).hexdigest()
    assert "didn't contain this replay's plan, and was replaced" in await read_notes(world)


async def test_the_same_plan_in_a_map_that_can_be_edited_is_replaced_too(world: World) -> None:
    await running(world)
    key = files(world, "-plan-")
    text = world.get(key)["data"]["plan.json"]
    for gone in (key, *world.job.workers()):
        world.delete(gone, force=True)
    plant(world, "ConfigMap", key.name, data={"plan.json": text})
    world.now += timedelta(seconds=2)
    await world.job.reconcile(2)
    assert world.get(key)["immutable"] is True


async def test_a_job_that_somebody_created_before_the_replay_began_is_not_taken_for_its_workers(world: World) -> None:
    owned = [{"uid": "1", "controller": True, "kind": "ReplayJob", "name": "job", "apiVersion": "sluice.dev/v1alpha1"}]
    key = plant(world, "Job", NAME, spec={})
    world.job.apply()
    world.merge(key, {"metadata": {"ownerReferences": owned}})
    await running(world)
    assert plan_that_workers_take(world) is not None
    assert "Sluice hadn't created it" in await read_notes(world)


async def test_a_job_of_somebody_else_is_not_taken_for_the_workers_later_either(world: World) -> None:
    await running(world)
    plant(world, "Job", NAME, spec={})
    world.now += timedelta(seconds=2)
    await world.job.reconcile(2)
    assert plan_that_workers_take(world) is not None
    assert "doesn't belong to this ReplayJob" in await read_notes(world)


@pytest.mark.parametrize("lost", [True, False])
async def test_a_plan_that_is_replaced_or_deleted_while_workers_run_is_put_back(world: World, lost: bool) -> None:
    await running(world)
    key, (workers,) = files(world, "-plan-"), world.job.workers()
    before, made = world.get(key)["data"], world.get(workers)["metadata"]["uid"]
    world.delete(key, force=True)
    if not lost:
        plant(world, "ConfigMap", key.name, data={"plan.json": ANOTHER}, immutable=True)
    world.now += timedelta(seconds=11)
    await world.job.reconcile()
    assert world.get(key)["data"] == before
    assert world.get(workers)["metadata"]["uid"] == made, "those that run go on"


async def test_an_operator_that_words_the_plan_otherwise_leaves_running_workers_alone(world: World) -> None:
    await running(world)
    key, before = files(world, "-plan-"), plan_that_workers_take(world)
    text = world.get(key)["data"]["plan.json"]
    world.kafka.set_config("target", {"max.message.bytes": 2_000})
    writes = len(world.writes)
    world.restart()
    await world.job.reconcile(2)
    assert (world.get(key)["data"]["plan.json"], plan_that_workers_take(world)) == (text, before)
    assert not [one for one in world.writes[writes:] if one.key.kind == "Job"]
    world.delete(key, force=True)
    world.now += timedelta(seconds=11)
    await world.job.reconcile(2)
    assert plan_that_workers_take(world) != before, "nobody knows the lost wording, so others begin with this one"
    assert world.job.plan_of_workers().routes[0].max_batch_bytes == 2_000


async def test_workers_of_a_release_that_told_them_no_digest_go_on(world: World) -> None:
    await running(world)
    (workers,) = world.job.workers()
    body = world.get(workers)
    command = body["spec"]["template"]["spec"]["containers"][0]["command"]
    del command[command.index("--plan-sha256") :]
    key = files(world, "-plan-")
    world.kubernetes.put(body)
    world.merge(key, {"data": {"plan.json": "as that release worded it"}})
    world.restart()
    world.now += timedelta(seconds=11)
    await world.job.reconcile(2)
    assert world.get(key)["data"]["plan.json"] == "as that release worded it"
    assert plan_that_workers_take(world) is None


async def test_workers_that_check_no_keys_for_a_compacted_target_are_replaced_once(world, monkeypatch):
    world.kafka.set_config("target", {"cleanup.policy": "compact"})
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr("sluice.engine.replay.running.selects_only_keyed", lambda _: True)
        world.job.apply(ordering="AcceptReordering")
        await world.job.reconcile(2)
    assert world.job.plan_of_workers().compacted == ()
    uids = []
    for _ in range(2):
        world.restart()
        await world.job.reconcile(2)
        uids += [world.get(key)["metadata"]["uid"] for key in world.job.workers()]
        assert world.job.plan_of_workers().compacted == ("target",)
    assert uids == [uids[0]] * 2
    assert "new workers continue from the committed positions" in (events := await read_notes(world))
    assert "plan, and was replaced" not in events


async def test_workers_check_no_keys_where_the_selection_takes_only_records_with_one(world):
    world.kafka.set_config("target", {"cleanup.policy": "compact"})
    world.job.apply(ordering="AcceptReordering", select={"key": {"regex": ".*"}})
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().compacted == ()


async def test_a_pace_that_somebody_edits_past_the_spec_is_put_back_and_audited(world: World) -> None:
    world.job.apply(pace={"recordsPerSecond": 10})
    await world.job.reconcile(2)
    key = files(world, "-pace")
    before = world.get(key)["data"]
    world.kubernetes.put({**world.get(key), "data": {"pace.json": "{}"}})
    world.now += timedelta(seconds=11)
    await world.job.reconcile()
    assert world.get(key)["data"] == before
    last = world.traces.audit[-1]
    assert (last["fact"], "was edited" in last["message"]) == ("PaceChanged", True)
    known = len(world.traces.audit)
    world.now += timedelta(seconds=11)
    await world.job.reconcile()
    assert len(world.traces.audit) == known


async def test_a_worker_reads_no_other_plan_than_it_was_told(world: World, tmp_path: Any) -> None:
    await running(world)
    text = world.get(files(world, "-plan-"))["data"]["plan.json"]
    (tmp_path / "plan.json").write_text(text)
    digest = plan_that_workers_take(world)
    assert Assignment.read(tmp_path / "plan.json", digest) == Assignment.read(tmp_path / "plan.json")
    (tmp_path / "plan.json").write_text(text + " ")
    with pytest.raises(AlteredPlanError, match="nothing was copied"):
        Assignment.read(tmp_path / "plan.json", digest)


async def test_a_worker_with_another_plan_ends_before_it_connects_and_is_worth_another_try(
    world: World, tmp_path: Any
) -> None:
    await running(world)
    (tmp_path / "plan.json").write_text(world.get(files(world, "-plan-"))["data"]["plan.json"])
    command = ["replay-worker", "--plan", str(tmp_path / "plan.json"), "--credentials", str(tmp_path), "--shard", "0"]
    ended = CliRunner().invoke(app, [*command, "--plan-sha256", "0" * 64])
    assert ended.exit_code == ExitCode.UNEXPECTED
    assert "this replay's plan has 0000" in json.loads(ended.stdout.splitlines()[-1])["error"]
