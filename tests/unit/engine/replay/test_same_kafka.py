"""Residency and schemas belong to a Kafka's topics, whichever MessagingCluster for it a ReplayJob names."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from sluice.journal.ledger import LedgerState
from tests.unit.engine.replay.replay_stage import CLUSTER, Stage, stage
from tests.unit.engine.replay.test_policies import KAFKA, OWN, phase, seen

OBJECT = {"format": "JSONSchema", "definition": '{"type": "object"}'}
NAMED = {"clusterRef": {"name": OWN.name}}


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    """The Topics are those of another MessagingCluster for the Kafka than the ReplayJob's."""
    made = stage(monkeypatch)
    made.cluster({}, OWN.namespace)
    made.cluster({})
    seen(made, CLUSTER, KAFKA)
    seen(made, OWN, KAFKA)
    return made


async def test_records_that_must_stay_within_regions_are_held_to_them(here: Stage) -> None:
    here.topic(topicName="source", residency=["eu"])
    here.apply(**NAMED)
    found, message = await phase(here)
    assert (found, "must stay within eu (spec.residency of Topic kafka/source)" in message) == ("Refused", True)


async def test_a_target_that_is_held_to_the_same_regions_is_known(here: Stage) -> None:
    here.topic(topicName="source", residency=["eu"])
    here.topic(residency=["eu"])
    here.apply(**NAMED)
    assert (await phase(here))[0] == "Running"
    assert here.status["plan"]["residency"] == ["eu"]


async def test_values_are_held_to_the_schema(here: Stage) -> None:
    here.topic(schema=OBJECT)
    here.apply(validation={}, **NAMED)
    assert (await phase(here))[0] == "Running"
    assert here.status["plan"]["schemaHash"]


@pytest.mark.parametrize(
    ("topic", "spec"),
    [({"topicName": "source", "residency": ["eu"]}, {}), ({"schema": OBJECT}, {"validation": {}})],
)
async def test_topics_of_another_kafka_dont_count(here: Stage, topic: dict[str, Any], spec: dict[str, Any]) -> None:
    seen(here, CLUSTER, "another")
    here.topic(**topic)
    here.apply(**NAMED, **spec)
    assert (await phase(here))[0] == ("Refused" if spec else "Running")


async def test_until_it_is_known_which_kafka_it_is_nothing_is_planned_past_a_residency(here: Stage) -> None:
    here.cluster({}, OWN.namespace)
    here.topic(topicName="source", residency=["eu"])
    here.apply(**NAMED)
    assert "Sluice doesn't know Kafka's cluster id yet, and needs it to find each spec.residency" in str(
        await here.error()
    )
    assert here.traces.did == []


@pytest.mark.parametrize("waited", [timedelta(0), timedelta(days=1)])
async def test_what_the_first_release_had_planned_goes_on(here: Stage, waited: timedelta) -> None:
    here.apply(**NAMED)
    await here.reconcile()
    assert here.status["phase"] == "Planned"
    planned = here.traces.ledger[LedgerState.PLANNED]
    here.traces.ledger[LedgerState.PLANNED] = replace(planned, lasting=None, likeness=None, consents=None)
    here.topic(topicName="source", residency=["eu"])
    here.now += waited
    assert (await phase(here))[0] == "Running"


async def test_what_was_planned_since_is_looked_at_again_before_it_begins(here: Stage) -> None:
    here.apply(**NAMED)
    await here.reconcile()
    here.topic(topicName="source", residency=["eu"])
    assert (await phase(here))[0] == "Refused"
    assert here.workers() == []
