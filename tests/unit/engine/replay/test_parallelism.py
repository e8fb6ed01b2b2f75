"""`spec.parallelism` changed while a replay runs or rests."""

from __future__ import annotations

from typing import Any

import pytest

from sluice.api.objects import Key
from tests.unit.engine.replay.replay_stage import Stage, stage


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    return stage(monkeypatch)


def workers(here: Stage) -> int:
    """Pods that the Kubernetes Job has."""
    (key,) = here.workers()
    return int(here.get(Key("Job", key.namespace, key.name))["spec"]["completions"])


async def test_partitions_are_taken_from_who_has_them_before_others_begin(here: Stage) -> None:
    here.apply()
    await here.reconcile(2)
    here.traces.at(60, 10, 10)
    approved = here.status["plan"]["hash"]
    here.traces.did.clear()
    here.apply(status=here.status, parallelism=3)
    await here.reconcile()
    assert here.traces.did == ["entered started", "worker 0 gave [0, 1, 2]"]
    assert workers(here) == 3
    shared = {"epoch": 1, "parallelism": 3, "shards": [2, 0, 1], "left": [90, 90, 40], "producers": 3}
    assert here.status["plan"]["sharing"] == shared
    assert here.status["plan"]["hash"] == approved
    told = here.plan_of_workers()
    assert (told.sharing, [s.shard for s in told.slices]) == (1, [2, 0, 1])
    here.restart()
    await here.reconcile(2)
    assert here.traces.did == ["entered started", "worker 0 gave [0, 1, 2]"]
    here.traces.at(100, 100, 100)
    await here.reconcile()
    assert here.status["phase"] == "Completed"


async def test_what_is_copied_already_has_no_share_of_the_pace(here: Stage) -> None:
    here.apply()
    await here.reconcile(2)
    here.traces.at(100, 10, 40)
    here.apply(status=here.status, parallelism=2)
    await here.reconcile()
    told = here.plan_of_workers()
    assert [told.part(shard) for shard in range(2)] == [0.6, 0.4]


async def test_given_up_before_partitions_have_changed_hands_all_workers_are_cut_off(here: Stage) -> None:
    here.apply()
    await here.reconcile(2)
    here.apply(status=here.status, parallelism=3)
    await here.reconcile()
    here.apply(status=here.status, parallelism=2)
    await here.reconcile()
    here.annotate(cancel="now")
    await here.reconcile()
    assert "transactions of 3 ended" in here.traces.did


def plans(here: Stage) -> list[str]:
    """ConfigMaps with plans."""
    return [key.name for key in here.keys("ConfigMap") if "plan.json" in here.get(key)["data"]]


async def test_no_worker_can_be_told_the_plan_of_those_before_it(here: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    """A kubelet shows what it has read under the same name before, perhaps for minutes."""
    here.apply()
    await here.reconcile(2)
    names, delete = plans(here), here.context.kube.delete

    async def and_die(api_version: str, kind: str, *name: str, **options: Any) -> bool:
        if await delete(api_version, kind, *name, **options) and kind == "Job":
            raise RuntimeError("the operator dies here")
        return True

    for parallelism in (3, 2):
        here.apply(status=here.status, parallelism=parallelism)
        with monkeypatch.context() as patched:
            patched.setattr(here.context.kube, "delete", and_die)
            await here.error()
        here.restart()
        await here.reconcile()
        (now,) = plans(here)
        assert now not in names
        names.append(now)
        (job,) = here.workers()
        volumes = here.get(job)["spec"]["template"]["spec"]["volumes"]
        assert [v["configMap"]["name"] for v in volumes if v["name"] == "plan"] == [now]


async def test_who_rests_changes_hands_when_it_is_resumed(here: Stage) -> None:
    here.apply(parallelism=3)
    await here.reconcile(2)
    here.annotate(suspend="2026-11-24T00:00:00Z")
    await here.reconcile()
    here.traces.did.clear()
    meta = {name: value for name, value in here.get(here.workers()[0])["spec"].items() if name == "suspend"}
    assert meta == {"suspend": True}
    here.apply(status=here.status, parallelism=1)
    here.annotate(suspend="2026-11-24T00:00:00Z")
    await here.reconcile()
    assert not any("gave" in act for act in here.traces.did)
    here.annotate(resume="2026-11-24T00:01:00Z")
    await here.reconcile()
    assert sorted(act for act in here.traces.did if "gave" in act) == [
        "worker 0 gave [0]",
        "worker 1 gave [1]",
        "worker 2 gave [2]",
    ]
    assert workers(here) == 1
