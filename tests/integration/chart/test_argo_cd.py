"""Argo CD's health of every kind, by the script that is shipped, run in the Lua that Argo CD has."""

import json
import subprocess
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.go_programs.go_program import go_program
from sluice.api.base import API_VERSION, Condition, ConditionType
from sluice.api.objects import KINDS, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions

SCRIPTS = yaml.safe_load((Path(__file__).parents[3] / "examples/argo-cd/argocd-cm.yaml").read_text())["data"]
NOW = datetime(2026, 1, 1, tzinfo=UTC)
PREFIX = "resource.customizations.health.sluice.dev_"


def health(kind: str, body: dict[str, Any]) -> tuple[str, str]:
    asked = json.dumps({"script": SCRIPTS[PREFIX + kind], "object": body})
    lua = go_program(Path(__file__).parent / "argo_lua")
    done = subprocess.run([str(lua)], input=asked, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    return found["status"], found["message"]


def body(kind: str, found: list[Condition], *, generation: int = 1, seen: int | None = 1) -> dict[str, Any]:
    status = {"observedGeneration": seen, "conditions": [one.manifest() for one in found]}
    meta = {"name": "a", "namespace": "n", "uid": "u", "generation": generation}
    return {"kind": kind, "metadata": meta, "status": status if seen else {}}


def resource(kind: str) -> Any:
    meta = {"name": "a", "namespace": "n", "uid": "u", "generation": 1, "creationTimestamp": "2026-01-01T00:00:00Z"}
    if kind != "MessagingCluster":
        return parse(
            {"apiVersion": API_VERSION, "kind": "Topic", "metadata": meta, "spec": {"clusterRef": {"name": "d"}}}
        )
    spec = {"external": {"bootstrapServers": ["k:9092"]}}
    return parse({"apiVersion": API_VERSION, "kind": kind, "metadata": meta, "spec": spec})


def test_every_kind_has_a_script() -> None:
    assert {name.removeprefix(PREFIX) for name in SCRIPTS} == set(KINDS)
    assert len(set(SCRIPTS.values())) == 1


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_conditions_are_mapped_to_argo_cd_health_statuses(kind: str) -> None:
    one = resource(kind)
    ready = body(kind, conditions.ready_conditions(one, NOW, "all is well"))
    assert health(kind, ready) == ("Healthy", "all is well")
    under_way = body(kind, conditions.reconciling_conditions(one, NOW, Reason.ROLLING, "2 of 3"))
    assert health(kind, under_way) == ("Progressing", "2 of 3")
    assert health(kind, body(kind, conditions.stalled_conditions(one, NOW, Reason.INVALID_SPEC, "no")))[0] == "Degraded"
    assert health(kind, body(kind, [], seen=None))[0] == "Progressing"
    outdated = body(kind, conditions.ready_conditions(one, NOW, "all is well"), generation=2)
    assert health(kind, outdated) == ("Progressing", "the operator hasn't looked at it yet")


def test_an_object_that_waits_for_a_person_is_shown_as_suspended() -> None:
    one = resource("ReplayJob")
    waits = conditions.reconciling_conditions(one, NOW, Reason.AWAITING_APPROVAL, "by bob")
    assert health("ReplayJob", body("ReplayJob", waits)) == ("Suspended", "by bob")
    pair = [
        conditions.make_condition(ConditionType.READY, False, Reason.SUSPENDED, "it rests"),
        conditions.make_condition(ConditionType.SUSPENDED, True, Reason.SUSPENDED, "it rests"),
    ]
    rests = conditions.stamp_conditions(one, NOW, pair)
    assert health("ReplayJob", body("ReplayJob", rests)) == ("Suspended", "it rests")
    paused = [conditions.make_condition(ConditionType.READY, True, Reason.PAUSED, "somebody works on it")]
    changed = body("Topic", conditions.stamp_conditions(one, NOW, paused), generation=2)
    assert health("Topic", changed) == ("Suspended", "somebody works on it")


@pytest.mark.parametrize(("kind", "expected"), [("Topic", "Healthy"), ("Erasure", "Progressing")])
def test_only_jobs_delay_a_sync_while_they_wait_for_a_promotion(kind: str, expected: str) -> None:
    waits = conditions.reconciling_conditions(resource(kind), NOW, Reason.STANDBY, "west is a standby")
    assert health(kind, body(kind, waits)) == (expected, "west is a standby")
