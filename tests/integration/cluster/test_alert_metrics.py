"""The metrics that alerts rely on, while a real Kafka with Sluice's configuration loses one node and then another."""

import asyncio
import shutil
from datetime import timedelta
from functools import partial

import aiohttp
import pytest

from harness.integration.configured_kafka import lay_out, running_cluster
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import open_world
from sluice.journal import audit
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels
from sluice.manifests.metadata import metadata, secret
from sluice.observability.http_pages import fetch_page
from sluice.observability.node_metrics import sum_metrics
from sluice.plan.kafka_types import NewTopic
from sluice.versions import DEFAULT_KAFKA_VERSION
from tests.integration.support.clusters import apply_cluster, reconcile_cluster, settle_cluster

ALERTS = {
    "active": (sum, "kafka_controller_kafkacontroller_activecontrollercount"),
    "offline": (max, "kafka_controller_kafkacontroller_offlinepartitionscount"),
    "below minimum": (sum, "kafka_server_replicamanager_underminisrpartitioncount"),
    "under-replicated": (sum, "kafka_server_replicamanager_underreplicatedpartitions"),
}
"""Kafka's metrics, and how the alerts combine those of the nodes."""


@pytest.fixture
def cluster(tmp_path):
    made = lay_out(tmp_path, DEFAULT_KAFKA_VERSION)
    with running_cluster(made):
        yield made


@pytest.fixture
async def here(kubeconfig, cluster):
    """A ready MessagingCluster of these nodes. Only its pods are played."""
    async with open_world(kubeconfig) as world:
        admin = cluster.operator()
        world.connect = lambda _: admin
        identity = {file.name: file.read_text() for file in (cluster.folder / "identity").iterdir()}
        identity |= {"initial-controllers": "", "bootstrapped": "true"}  # addresses on loopback name no namespace
        marks = labels.cluster_labels("demo")
        await world.as_user.create(secret(metadata("demo-identity", world.namespace, marks), identity))
        await apply_cluster(world)
        await settle_cluster(world)
        yield world
        await admin.close()


async def scrape(cluster, *nodes):
    async with aiohttp.ClientSession() as session:
        urls = [f"http://127.0.0.1:{cluster.nodes[node].ports['metrics']}/metrics" for node in nodes]
        wanted = [("name[]", name) for _, name in ALERTS.values()]
        pages = [sum_metrics((await fetch_page(session, url, wanted))[1].decode()) for url in urls]
    return {what: combine(page[name] for page in pages) for what, (combine, name) in ALERTS.items()}


def measured(world, name, **more):
    return world.metrics.registry.get_sample_value(name, {"namespace": world.namespace, "cluster": "demo", **more})


async def test_metrics_show_disks_lost_nodes_and_moves(here, cluster):
    admin = here.connect(None)
    disk = shutil.disk_usage(cluster.nodes[1].data)
    assert measured(here, "sluice_disk_size_bytes", broker="1") == disk.total
    # Other processes write to this disk as well.
    assert measured(here, "sluice_disk_free_bytes", broker="1") == pytest.approx(disk.free, abs=2**30)

    topics = [
        NewTopic(name, 3, replicas, (("min.insync.replicas", str(minimum)),))
        for name, replicas, minimum in (("single", 1, 1), ("pairs", 2, 1), ("orders", 3, 2), ("strict", 3, 3))
    ]
    topics.append(NewTopic(audit.TOPIC, 1, 3, (("retention.ms", "86400000"),)))
    assert not any((await admin.create_topics(topics)).values())
    await eventually(partial(has_leaders, admin, 13), despite=KafkaError)
    healthy = {"active": 1, "offline": 0, "below minimum": 0, "under-replicated": 0}
    await eventually_equals(partial(scrape, cluster, 0, 1, 2), healthy)
    pairs = sum(2 in partition.replicas for partition in (await admin.describe_topics(["pairs"]))["pairs"].partitions)
    assert measured(here, "sluice_audit_failures_total", cause="FactsLost") is None

    await asyncio.to_thread(cluster.nodes[2].container.stop)
    one_down = {"active": 1, "offline": 1, "below minimum": 3, "under-replicated": pairs + 7}
    await eventually_equals(partial(scrape, cluster, 0, 1), one_down)

    async def is_away():
        await reconcile_cluster(here)
        return "awaySince" in (await here.status(here.cluster))["nodes"][2]

    async def replicas_to_move():
        await reconcile_cluster(here)
        return measured(here, "sluice_replicas_to_move")

    await eventually(is_away, pause=0.5)
    assert measured(here, "sluice_replicas_to_move") is None
    here.now += timedelta(hours=1)
    # Only the topic with two replicas has both a leader and a broker to move to.
    assert await eventually(replicas_to_move, pause=0.5) == pairs
    assert measured(here, "sluice_disk_size_bytes", broker="2") is None
    assert measured(here, "sluice_audit_failures_total", cause="FactsLost") == 1
    await eventually_equals(replicas_to_move, 0)

    async def active_controllers():
        return (await scrape(cluster, 0))["active"]

    cluster.nodes[1].container.kill()
    await eventually_equals(active_controllers, 0)


async def has_leaders(admin, partitions):
    topics = (await admin.describe_topics()).values()
    return sum(part.leader is not None for topic in topics for part in topic.partitions) == partitions
