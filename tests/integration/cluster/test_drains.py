"""Drains and cordons on a real Kafka of four brokers, in each supported version; only pods are played."""

import asyncio
import shutil
from collections import Counter
from collections.abc import Iterator
from typing import Any

import pytest

from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.servers.kafka import TESTED_VERSIONS, KafkaCluster, start_cluster
from sluice.api.base import API_VERSION
from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replicas.cordons import CORDON, MARKER
from tests.integration.support.deaths import Writer, read_all
from tests.integration.support.reassignments import (
    PARTITIONS,
    TOPIC,
    read_placement,
    reconcile_until,
    wait_for_placement_without,
)
from tests.integration.support.reassignments import here as here

DRAINED = {"state": "Drained", "replicas": 0, "cordoned": True}


@pytest.fixture(params=TESTED_VERSIONS)
def four(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    config = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}
    folder = tmp_path_factory.mktemp("drains") / "cluster"
    with start_cluster(folder, brokers=4, version=request.param, voters=1, config=config) as cluster:
        yield cluster


async def annotate(world: World, value: str | None) -> None:
    change = {"metadata": {"annotations": {DRAIN_ANNOTATION: value}}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", change)


async def reconcile_until_node(world: World, field: str, value: Any, *, writes: int | None = None) -> None:
    """Reconcile until a field in the status of broker 3 has a value."""

    async def has_value() -> bool:
        return bool((await world.body(world.cluster))["status"]["nodes"][3].get(field) == value)

    await reconcile_until(world, has_value, writes=writes)


async def list_own_settings(admin: KafkaAdmin, broker: int) -> set[str]:
    values = await admin.describe_settings_in_effect(broker, [CORDON, MARKER])
    return {key for key, value in values.items() if value.overridden}


async def wait_until_open(admin: KafkaAdmin, brokers: int) -> None:
    """Wait until the controller places new partitions on exactly this many brokers."""

    async def find_possible() -> list[bool]:
        trials = [NewTopic("fits", 1, brokers), NewTopic("exceeds", 1, brokers + 1)]
        answers = await admin.create_topics(trials, validate_only=True)
        return [answers[trial.name] is None for trial in trials]

    await eventually_equals(find_possible, [True, False])


@pytest.mark.timeout(600)
async def test_a_broker_is_drained_and_cordoned_and_is_undrained_while_it_is_down(
    here: World, four: KafkaCluster
) -> None:
    admin = here.connect(ConnectionSettings(bootstrap_servers=()))
    with Writer(admin.settings, TOPIC, PARTITIONS) as writer:
        await writer.written_everywhere()
        await annotate(here, "3")
        await reconcile_until_node(here, "drain", DRAINED, writes=1)
        await writer.written_everywhere()
    assert not writer.refused
    await wait_until_open(admin, 3)
    assert (await admin.create_topics([NewTopic("later", 8, 3)]))["later"] is None
    await eventually(lambda: admin.describe_topics(["later"]), "the brokers know the new topic")
    await wait_for_placement_without(admin, 3)
    assert await list_own_settings(admin, 3) == {CORDON, MARKER}

    four.kill(3)

    async def is_missed() -> bool:
        return "awaySince" in (await here.body(here.cluster))["status"]["nodes"][3]

    await reconcile_until(here, is_missed)
    await annotate(here, None)
    await reconcile_until_node(here, "drain", None)
    await wait_until_open(admin, 3)  # the controller goes by the broker's last heartbeat
    await asyncio.to_thread(four.start, 3)
    await wait_until_open(admin, 4)  # without the operator
    assert await list_own_settings(admin, 3) == set()

    await reconcile_until_node(here, "transfer", None)
    assert any(3 in replicas for place, replicas in (await read_placement(admin)).items() if place.topic == TOPIC)
    found = read_all(admin.settings, TOPIC)
    assert Counter(writer.acknowledged) <= Counter((key, n) for key, numbers in found.items() for n in numbers)

    await keep_a_cordon_that_was_set_by_hand(here, four, admin)


async def keep_a_cordon_that_was_set_by_hand(world: World, four: KafkaCluster, admin: KafkaAdmin) -> None:
    """Since 4.3.2, Kafka refuses an assignment with a cordoned broker. One with an empty disk recovers."""
    await admin.alter_broker_configs({CORDON: "*"}, broker=3)
    await wait_until_open(admin, 3)
    place, replicas = next(
        (place, replicas)
        for place, replicas in (await read_placement(admin)).items()
        if place.topic == TOPIC and 3 in replicas
    )
    error = (await admin.reassign({place: replicas[::-1]}))[place]
    assert (error is not None and "cordoned" in error.message) == (four.nodes[3].version != "4.3.1")

    four.kill(3)
    for folder in four.nodes[3].data.glob(f"{TOPIC}-*"):
        shutil.rmtree(folder)
    await asyncio.to_thread(four.start, 3)

    async def has_records_again() -> bool:
        sizes = {
            TopicPartition(one.topic, one.partition): one.size_bytes
            for folder in await admin.describe_log_dirs()
            if folder.broker == 3
            for one in folder.replicas
        }
        return sizes.get(place, 0) > 0

    await eventually(has_records_again, "the cordoned broker has copied its replica again")
    await reconcile_until_node(world, "awaySince", None)
    assert await list_own_settings(admin, 3) == {CORDON}
