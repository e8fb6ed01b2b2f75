"""Replays of topics that are held to regions: looked at when they are planned, and again before they begin."""

from __future__ import annotations

from typing import Any

import pytest

from sluice.api.objects import Key
from tests.unit.engine.replay.replay_stage import CLUSTER, Stage, stage
from tests.unit.engine.replay.test_across import TARGET, cluster


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = stage(monkeypatch)
    topic(made, "source", residency=["eu"])
    return made


def topic(here: Stage, name: str, on: str = CLUSTER.name, **spec: Any) -> None:
    here.put(Key("Topic", CLUSTER.namespace, f"{name}-{on}"), {"clusterRef": {"name": on}, "topicName": name, **spec})


def message(here: Stage) -> str:
    return str(here.status["conditions"][0]["message"])


async def test_what_would_leave_is_refused_and_nothing_is_entered(here: Stage) -> None:
    here.apply()
    await here.reconcile()
    assert here.status["phase"] == "Refused"
    assert message(here).startswith("records of topic source must stay within eu (spec.residency of Topic kafka/source")
    assert (here.traces.did, here.facts()) == ([], ["Refused"])


async def test_what_stays_says_so_in_plan_and_audit(here: Stage) -> None:
    topic(here, "target", residency=["eu"])
    here.apply()
    await here.reconcile(2)
    assert (here.status["phase"], here.status["plan"]["residency"]) == ("Running", ["eu"])
    assert here.traces.audit[0]["residency"] == ["eu"]


async def test_a_target_that_was_let_loose_since_it_was_planned_is_refused_before_anything_moves(here: Stage) -> None:
    topic(here, "target", residency=["eu"])
    here.cluster({}, replayPolicy={"approvals": 1})
    here.apply()
    here.recorded(requested_by="ann")
    await here.reconcile(2)
    plan = here.status["plan"]["hash"]
    topic(here, "target")
    here.recorded(approved_by=[{"user": "bob", "planHash": plan, "at": "2026-11-24T12:00:00Z"}])
    await here.reconcile()
    assert here.status["phase"] == "Refused"
    assert "topic target has no spec.residency" in message(here)
    assert (here.workers(), here.traces.did) == ([], ["entered planned"])


async def test_what_has_begun_is_never_asked_again(here: Stage) -> None:
    topic(here, "target", residency=["eu"])
    here.apply()
    await here.reconcile(2)
    topic(here, "target")
    here.restart()
    await here.reconcile()
    assert here.status["phase"] == "Running"


@pytest.mark.parametrize(("regions", "phase"), [(None, "Refused"), (["us"], "Refused"), (["eu"], "Running")])
async def test_another_cluster_has_to_say_that_it_is_within(here: Stage, regions: list[str] | None, phase: str) -> None:
    here.add_kafka("other:9092")
    cluster(here, {}, **({"regions": regions} if regions else {}))
    topic(here, "target", "other", residency=["eu"])
    here.apply(**TARGET)
    await here.reconcile(2)
    assert here.status["phase"] == phase
