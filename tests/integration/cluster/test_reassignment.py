"""Reassignment of replicas, with a real API server and four real brokers. Only the pods are simulated."""

import asyncio
from collections import Counter
from collections.abc import Iterator
from datetime import timedelta

import pytest

from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.api.base import API_VERSION
from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas import throttles
from tests.integration.support.clusters import (
    apply_cluster,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.deaths import Writer, read_all
from tests.integration.support.reassignments import (
    BROKERS,
    CONTROLLER,
    PARTITIONS,
    TOPIC,
    here,
    read_placement,
    read_throttles,
    reconcile_until,
    wait_for_placement_without,
)

__all__ = ["here"]


@pytest.fixture(scope="module")
def four(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Four brokers, of which the one controller notices soon that they are gone."""
    folder = tmp_path_factory.mktemp("four") / "cluster"
    config = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}
    with start_cluster(folder, brokers=4, voters=1, config=config) as cluster:
        yield cluster


async def test_a_reassignment_based_on_stale_metadata_cannot_change_the_replication_factor(
    here: World, four: KafkaCluster
) -> None:
    admin = here.connect(ConnectionSettings(bootstrap_servers=()))
    before = await read_placement(admin)
    place = TopicPartition(TOPIC, 0)
    error = (await admin.reassign({place: (0, 1, 2)}, resizes=False))[place]
    assert error is not None
    assert error.code == "INVALID_REPLICATION_FACTOR"
    assert await read_placement(admin) == before


async def test_a_lost_broker_is_replaced_and_gets_its_replicas_back(here: World, four: KafkaCluster) -> None:
    admin = here.connect(ConnectionSettings(bootstrap_servers=()))
    before = await read_placement(admin)
    had = {name for name, replicas in before.items() if 3 in replicas}
    assert had
    settings = admin.settings
    with Writer(settings, TOPIC, PARTITIONS) as writer:
        await writer.written_everywhere()
        four.kill(3)

        async def missed() -> bool:
            return any(node.get("awaySince") for node in (await here.body(here.cluster))["status"]["nodes"])

        await reconcile_until(here, missed)
        assert await read_placement(admin) == before, "it is waited for"
        here.now += timedelta(hours=1)

        async def replaced() -> bool:
            return not any(3 in replicas for replicas in (await read_placement(admin)).values())

        await reconcile_until(here, replaced)
        now = await wait_for_placement_without(admin, 3)
        assert {name for name in before if now[name] != before[name]} == had
        assert {name: now[name] for name in had if len(set(now[name])) != len(before[name])} == {}, before
        [node] = [node for node in (await here.body(here.cluster))["status"]["nodes"] if node["id"] == 3]
        assert node["transfer"] == "Replaced"
        four.start(3)

        async def restored() -> bool:
            return "transfer" not in str((await here.body(here.cluster))["status"]["nodes"])

        await reconcile_until(here, restored)
        assert not await admin.list_reassignments()
        await eventually_equals(lambda: read_placement(admin), before)
        await writer.written_everywhere()
    assert not writer.refused
    assert not [body for body in await here.list("ConfigMap") if "replaced" in body["metadata"]["name"]]

    async def calm() -> bool:
        return not await read_throttles(admin)

    await reconcile_until(here, calm)
    found = read_all(settings, TOPIC)
    assert Counter(writer.acknowledged) <= Counter(
        (key, number) for key, numbers in found.items() for number in numbers
    )


async def test_replicas_are_rebalanced_on_request_although_the_operator_is_killed_after_every_write(
    here: World, four: KafkaCluster
) -> None:
    admin = here.connect(ConnectionSettings(bootstrap_servers=()))

    async def still() -> bool:
        return not await admin.list_reassignments()

    crowded = {TopicPartition(TOPIC, number): (number % 2, 2) for number in range(PARTITIONS)}
    moves = {name: replicas for name, replicas in crowded.items() if (await read_placement(admin))[name] != replicas}
    assert set((await admin.reassign(moves, resizes=False)).values()) == {None}
    await reconcile_until(here, still)
    await reconcile_cluster(here)
    await wait_for_placement_without(admin, 3, TOPIC)
    word = {"metadata": {"annotations": {REBALANCE_ANNOTATION: "now"}}}
    await here.as_user.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", word)

    async def done() -> bool:
        status = (await here.body(here.cluster))["status"]
        return status.get("rebalance") == "now" and "transfer" not in str(status["nodes"]) and await still()

    assert await reconcile_until(here, done, writes=1) >= 3, "throttles, moves, and what is told"
    count = Counter(
        one for name, replicas in (await read_placement(admin)).items() if name.topic == TOPIC for one in replicas
    )
    assert max(count.values()) - min(count[broker] for broker in range(4)) <= 2, count
    await eventually_equals(lambda: read_throttles(admin), {})


async def test_a_broker_is_drained_and_removed_although_the_operator_is_killed_after_every_write(
    here: World, four: KafkaCluster
) -> None:
    admin = here.connect(ConnectionSettings(bootstrap_servers=()))

    async def registered() -> set[int]:
        return {broker.id for broker in (await admin.describe_cluster()).brokers}

    before = await read_placement(admin)
    fewer = [CONTROLLER, {**BROKERS, "replicas": 2}]
    await apply_cluster(here, nodePools=fewer, rebalance={"bytesPerSecond": 1024})
    with Writer(admin.settings, TOPIC, PARTITIONS) as writer:
        await writer.written_everywhere()

        async def moving() -> bool:
            return bool(await admin.list_reassignments())

        deaths = await reconcile_until(here, moving, writes=1)
        await asyncio.sleep(2)  # without a throttle it would be done by now
        assert await moving()
        assert (await read_throttles(admin)).keys() == {*throttles.LISTS, *throttles.RATES}
        await apply_cluster(here, nodePools=fewer)

        async def stopped() -> bool:
            return not four.nodes[3].running

        async def unregistered() -> bool:
            return 3 not in await registered()

        async def gone() -> bool:
            return await here.as_user.get("apps/v1", "StatefulSet", here.namespace, "demo-b-3") is None

        deaths += await reconcile_until(here, stopped, writes=1)
        # Nobody can read whether a stopped broker has a cordon, so each operator lifts the cordon first.
        deaths += await reconcile_until(here, unregistered, writes=2)
        deaths += await reconcile_until(here, gone, writes=1)
        assert not await admin.list_reassignments()
        await writer.written_everywhere()
    assert deaths >= 8, "throttles, moves, throttles again, the pod, the registration, the volume, and what is told"
    assert not writer.refused
    now = await wait_for_placement_without(admin, 3)
    for name, replicas in before.items():
        assert len(set(now[name])) == len(replicas)
        assert set(replicas) - {3} <= set(now[name]) <= {0, 1, 2}, "nothing else has moved"
    await eventually_equals(lambda: read_throttles(admin), {})
    await eventually_equals(registered, {0, 1, 2})
    assert not four.nodes[3].running
    body = await settle_cluster(here)
    assert [node["id"] for node in body["status"]["nodes"]] == [0, 1, 2]
    found = read_all(admin.settings, TOPIC)
    assert Counter(writer.acknowledged) <= Counter(
        (key, number) for key, numbers in found.items() for number in numbers
    )
