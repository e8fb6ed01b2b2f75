"""Leadership on a real Kafka: each broker's share of Kafka's own topics, and confirmed unclean elections."""

import asyncio
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.kafka_state import wait_on_every_broker
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.failover import UncleanElectionRecord
from sluice.api.objects import Cluster, parse
from sluice.engine.cluster.failover.unclean_elections import run_unclean_elections
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.leadership import LeaderBalancer
from sluice.engine.cluster.step_values import UncleanElectionsView
from sluice.journal.audit import AuditLog
from sluice.plan.kafka_types import NewTopic, TopicPartition

OFFSETS = "__consumer_offsets"


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Three brokers, and an authorizer that lets everybody do everything."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with start_cluster(tmp_path_factory.mktemp("leaders") / "cluster", brokers=3, config=config) as cluster:
        yield cluster


def cluster_of(here: World, spec: dict[str, Any] | None = None, status: dict[str, Any] | None = None) -> Cluster:
    """A MessagingCluster as if Sluice ran these brokers."""
    meta = {"namespace": here.namespace, "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    pool = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
    body = {"kind": "MessagingCluster", "metadata": meta, "spec": {"nodePools": [pool], **(spec or {})}}
    return parse({**body, "status": status or {}})


async def led(here: World) -> Counter[int | None]:
    """How many partitions of the groups' topic each broker leads."""
    found = (await here.admin.describe_topics([OFFSETS]))[OFFSETS].partitions
    return Counter(part.leader for part in found)


async def test_a_broker_that_coordinates_no_group_gets_its_share_of_groups(
    kubeconfig: Path, three: KafkaCluster
) -> None:
    async with open_world(kubeconfig, three) as here:

        async def made() -> bool:
            await here.admin.each_coordinator(["somebody"])  # Kafka makes the topic when a group is looked for
            found = (await here.admin.describe_topics([OFFSETS])).get(OFFSETS)
            return found is not None and all(set(part.isr) == {0, 1, 2} for part in found.partitions)

        await eventually(made, seconds=60)
        await asyncio.to_thread(wait_on_every_broker, three, OFFSETS)
        partitions = (await here.admin.describe_topics([OFFSETS]))[OFFSETS].partitions
        # As if broker 2 hadn't been up when it was made.
        orders = {TopicPartition(OFFSETS, part.id): (part.id % 2, 1 - part.id % 2, 2) for part in partitions}
        refused = await here.admin.reassign(orders)
        assert not any(refused.values())
        await here.admin.elect_preferred(orders)

        async def skewed() -> bool:
            return set(await led(here)) == {0, 1}

        await eventually(skewed, seconds=60)
        await asyncio.to_thread(
            wait_on_every_broker, three, OFFSETS, lambda parts: all(one.leader in (0, 1) for one in parts)
        )
        cluster = cluster_of(here)
        leaderships = LeaderBalancer(here.context)

        async def restored() -> bool:
            return await leaderships.restore(cluster, KafkaSnapshot(here.admin), {"demo-0": here.now})

        await eventually(restored, seconds=60)

        async def shared() -> bool:
            return set(await led(here)) == {0, 1, 2}

        await eventually(shared, seconds=60)


async def test_an_unclean_election_needs_a_confirmation_of_the_lost_records_and_happens_once(
    kubeconfig: Path, three: KafkaCluster
) -> None:
    place = TopicPartition("orders", 0)
    entry: dict[str, Any] = {"topic": "orders", "partition": 0, "reason": "the disk is lost"}
    records: list[UncleanElectionRecord] = []

    async with open_world(kubeconfig, three) as here:

        async def reconcile_once() -> UncleanElectionsView:
            """One look of an operator that has just started, at what the status says."""
            spec = {"failover": {"uncleanElection": [entry]}}
            cluster = cluster_of(here, spec, {"uncleanElections": [one.manifest() for one in records]})
            found = await run_unclean_elections(here.context, cluster, here.admin, await here.admin.describe_cluster())
            records[:] = found.records
            return found

        def write(value: str) -> None:
            producer = Producer({"bootstrap.servers": three.bootstrap, "acks": "all"})
            producer.produce("orders", value, partition=0)
            assert producer.flush(PATIENCE) == 0

        async def is_led_by(leader: int) -> bool:
            """Whether every running broker says so: each learns of an election a moment after the controller."""
            running = [node for node in three.nodes.values() if node.running]
            return all(node.read_metadata().topics["orders"].partitions[0].leader == leader for node in running)

        async def leaderless() -> bool:
            return await is_led_by(-1)

        await here.admin.create_topics([NewTopic("orders", 1, 2, (("min.insync.replicas", "1"),))])
        seen = await eventually(lambda: here.admin.describe_candidates(place), seconds=60)
        behind, complete = seen.replicas
        write("everybody has it")
        stop(three, behind)
        write("only one has it")
        stop(three, complete)
        three.start(behind)
        await eventually(leaderless, seconds=60)

        (problem,) = (await reconcile_once()).problems
        assert f"only broker {complete} has all of its records" in problem.message
        seen = await here.admin.describe_candidates(place)
        assert seen is not None
        exact = {"topicId": seen.topic_id, "leaderEpoch": seen.leader_epoch, "abandon": [complete]}
        assert problem.message.endswith(", ".join(f"{key}: {value}" for key, value in exact.items()))
        assert await leaderless()

        entry |= exact
        assert (await reconcile_once()).pending
        assert await leaderless(), "it is written down before it is done"
        allowed = list(records)
        await reconcile_once()
        await eventually(lambda: is_led_by(behind), seconds=60)
        await reconcile_once()  # the first one may have asked a broker that didn't know yet
        assert [(one.leader, one.audited) for one in records] == [(behind, True)]
        records[:] = allowed  # that operator died before it could write that down
        assert not (await reconcile_once()).problems
        assert [(one.leader, one.audited) for one in records] == [(behind, True)]
        asked = here.kafka_requests["ElectLeaders"]
        assert asked == 1
        await reconcile_once()
        assert here.kafka_requests["ElectLeaders"] == asked
        facts = await AuditLog(here.admin, lambda: None).read()
        assert [fact["fact"] for fact in facts] == ["UncleanElectionAllowed", "UncleanElection"]
        assert [(fact["reason"], fact["abandoned"]) for fact in facts] == [("the disk is lost", [complete])] * 2
        three.start(complete)


def stop(cluster: KafkaCluster, node: int) -> None:
    """Have a node hand over what it leads, and end."""
    process = cluster.nodes[node].process
    assert process is not None
    process.stop()
