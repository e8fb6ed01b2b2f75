"""`spec.parallelism` changed while a replay runs or rests."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key


def workers(world: World) -> int:
    """Pods that the Kubernetes Job has."""
    (key,) = world.job.workers()
    return int(world.get(Key("Job", key.namespace, key.name))["spec"]["completions"])


async def test_partitions_are_taken_from_who_has_them_before_others_begin(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(60, 10, 10)
    approved = world.job.status["plan"]["hash"]
    world.traces.did.clear()
    world.job.apply(status=world.job.status, parallelism=3)
    await world.job.reconcile()
    assert world.traces.did == ["entered started", "worker 0 gave [0, 1, 2]"]
    assert workers(world) == 3
    shared = {"epoch": 1, "parallelism": 3, "shards": [2, 0, 1], "left": [90, 90, 40], "producers": 3}
    assert world.job.status["plan"]["sharing"] == shared
    assert world.job.status["plan"]["hash"] == approved
    told = world.job.plan_of_workers()
    assert (told.sharing, [s.shard for s in told.slices]) == (1, [2, 0, 1])
    world.restart()
    await world.job.reconcile(2)
    assert world.traces.did == ["entered started", "worker 0 gave [0, 1, 2]"]
    world.traces.at(100, 100, 100)
    await world.job.reconcile()
    assert world.job.phase == "Completed"


async def test_what_is_copied_already_has_no_share_of_the_pace(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(100, 10, 40)
    world.job.apply(status=world.job.status, parallelism=2)
    await world.job.reconcile()
    told = world.job.plan_of_workers()
    assert [told.part(shard) for shard in range(2)] == [0.6, 0.4]


async def test_given_up_before_partitions_have_changed_hands_all_workers_are_cut_off(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.job.apply(status=world.job.status, parallelism=3)
    await world.job.reconcile()
    world.job.apply(status=world.job.status, parallelism=2)
    await world.job.reconcile()
    world.job.annotate(cancel="now")
    await world.job.reconcile()
    assert "transactions of 3 ended" in world.traces.did


def plans(world: World) -> list[str]:
    """ConfigMaps with plans."""
    return [key.name for key in world.job.list_keys("ConfigMap") if "plan.json" in world.get(key)["data"]]


async def test_no_worker_can_be_told_the_plan_of_those_before_it(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    """A kubelet shows what it has read under the same name before, perhaps for minutes."""
    world.job.apply()
    await world.job.reconcile(2)
    names, delete = plans(world), world.context.kube.delete

    async def and_die(api_version: str, kind: str, *name: str, **options: Any) -> bool:
        if await delete(api_version, kind, *name, **options) and kind == "Job":
            raise RuntimeError("the operator dies here")
        return True

    for parallelism in (3, 2):
        world.job.apply(status=world.job.status, parallelism=parallelism)
        with monkeypatch.context() as patched:
            patched.setattr(world.context.kube, "delete", and_die)
            await world.job.expect_error()
        world.restart()
        await world.job.reconcile()
        (now,) = plans(world)
        assert now not in names
        names.append(now)
        (job,) = world.job.workers()
        volumes = world.get(job)["spec"]["template"]["spec"]["volumes"]
        assert [v["configMap"]["name"] for v in volumes if v["name"] == "plan"] == [now]


async def test_who_rests_changes_hands_when_it_is_resumed(world: World) -> None:
    world.job.apply(parallelism=3)
    await world.job.reconcile(2)
    world.job.annotate(suspend="2026-11-24T00:00:00Z")
    await world.job.reconcile()
    world.traces.did.clear()
    meta = {name: value for name, value in world.get(world.job.workers()[0])["spec"].items() if name == "suspend"}
    assert meta == {"suspend": True}
    world.job.apply(status=world.job.status, parallelism=1)
    world.job.annotate(suspend="2026-11-24T00:00:00Z")
    await world.job.reconcile()
    assert not any("gave" in act for act in world.traces.did)
    world.job.annotate(resume="2026-11-24T00:01:00Z")
    await world.job.reconcile()
    assert sorted(act for act in world.traces.did if "gave" in act) == [
        "worker 0 gave [0]",
        "worker 1 gave [1]",
        "worker 2 gave [2]",
    ]
    assert workers(world) == 1
