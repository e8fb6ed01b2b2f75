"""Residency and schemas belong to a Kafka's topics, whichever MessagingCluster for it a ReplayJob names."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.journal.ledger import LedgerState
from tests.unit.engine.replay.replays import put_cluster, put_topic
from tests.unit.engine.replay.shared_kafka import KAFKA, OWN, phase, set_kafka_id

OBJECT = {"format": "JSONSchema", "definition": '{"type": "object"}'}
NAMED = {"clusterRef": {"name": OWN.name}}


@pytest.fixture
def world(world: World) -> World:
    """The Topics are those of another MessagingCluster for the Kafka than the ReplayJob's."""
    put_cluster(world, {}, OWN.namespace)
    put_cluster(world, {})
    set_kafka_id(world, CLUSTER, KAFKA)
    set_kafka_id(world, OWN, KAFKA)
    return world


async def test_records_that_must_stay_within_regions_are_held_to_them(world: World) -> None:
    put_topic(world, topicName="source", residency=["eu"])
    world.job.apply(**NAMED)
    found, message = await phase(world)
    assert (found, "must stay within eu (spec.residency of Topic kafka/source)" in message) == ("Refused", True)


async def test_a_target_that_is_held_to_the_same_regions_is_known(world: World) -> None:
    put_topic(world, topicName="source", residency=["eu"])
    put_topic(world, residency=["eu"])
    world.job.apply(**NAMED)
    assert (await phase(world))[0] == "Running"
    assert world.job.status["plan"]["residency"] == ["eu"]


async def test_values_are_held_to_the_schema(world: World) -> None:
    put_topic(world, schema=OBJECT)
    world.job.apply(validation={}, **NAMED)
    assert (await phase(world))[0] == "Running"
    assert world.job.status["plan"]["schemaHash"]


@pytest.mark.parametrize(
    ("topic", "spec"),
    [({"topicName": "source", "residency": ["eu"]}, {}), ({"schema": OBJECT}, {"validation": {}})],
)
async def test_topics_of_another_kafka_dont_count(world: World, topic: dict[str, Any], spec: dict[str, Any]) -> None:
    set_kafka_id(world, CLUSTER, "another")
    put_topic(world, **topic)
    world.job.apply(**NAMED, **spec)
    assert (await phase(world))[0] == ("Refused" if spec else "Running")


async def test_until_it_is_known_which_kafka_it_is_nothing_is_planned_past_a_residency(world: World) -> None:
    put_cluster(world, {}, OWN.namespace)
    put_topic(world, topicName="source", residency=["eu"])
    world.job.apply(**NAMED)
    assert "Sluice doesn't know Kafka's cluster id yet, and needs it to find the policies of topics" in str(
        await world.job.expect_error()
    )
    assert world.traces.did == []


@pytest.mark.parametrize("waited", [timedelta(0), timedelta(days=1)])
async def test_what_the_first_release_had_planned_goes_on(world: World, waited: timedelta) -> None:
    world.job.apply(**NAMED)
    await world.job.reconcile()
    assert world.job.phase == "Planned"
    planned = world.traces.ledger[LedgerState.PLANNED]
    world.traces.ledger[LedgerState.PLANNED] = replace(planned, lasting=None, likeness=None, confirmations=None)
    put_topic(world, topicName="source", residency=["eu"])
    world.now += waited
    assert (await phase(world))[0] == "Running"


async def test_what_was_planned_since_is_looked_at_again_before_it_begins(world: World) -> None:
    world.job.apply(**NAMED)
    await world.job.reconcile()
    put_topic(world, topicName="source", residency=["eu"])
    assert (await phase(world))[0] == "Refused"
    assert world.job.workers() == []
