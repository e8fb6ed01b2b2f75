"""The rescue of a kept folder's records by the runbook's commands, and the folder's deletion on request."""

import asyncio
import os
import re
import subprocess
import time
from datetime import timedelta
from pathlib import Path
from typing import Any

import confluent_kafka
import pytest

from harness.builds.cache import ROOT
from harness.integration.configured_kafka import RunningNode, running_cluster
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.manual import docs
from harness.processes.lifecycle import free_port
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, format_stray_deletion
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from tests.integration.support.clusters import apply_cluster, reconcile_cluster
from tests.integration.support.loopback import Loopback
from tests.integration.support.made_nodes import made_cluster
from tests.integration.support.stray_folders import SPEC, LoopbackSupervisors, in_sync, succeeds

RESCUED = "orders-0-rescued"
FIRST_TIME = int(time.time() * 1000)
VALUES = [os.urandom(400_000) for _ in range(6)]
"""They fill several segments."""


@pytest.mark.usefixtures("patient")
async def test_a_stray_folder_is_rescued_by_following_the_runbook_and_then_deleted_on_request(
    world: World, tmp_path: Path
) -> None:
    await apply_cluster(world, **SPEC)
    await reconcile_cluster(world)
    kafka = await made_cluster(world, tmp_path, "nobody")
    for node in kafka.nodes.values():
        node.ports["supervisor"] = free_port()
    world.connect = Loopback(world, kafka).connect
    world.restart_operator()
    world.context.supervisors = LoopbackSupervisors(kafka)
    stays, away = sorted(kafka.nodes)
    node = kafka.nodes[away]

    async def reconcile() -> dict[str, Any]:
        world.now += timedelta(seconds=30)
        await world.watch()
        await reconcile_cluster(world)
        return await world.status(world.cluster)

    async def is_kept() -> bool:
        return any("only copy" in entry["message"] for entry in (await reconcile()).get("strayFolders", ()))

    async def is_deleted() -> bool:
        status = await reconcile()
        return status["strayDeletion"]["state"] == "Deleted" and not status.get("strayFolders")

    async def move(topic: str, *brokers: int) -> None:
        await eventually(succeeds(lambda: admin.reassign({TopicPartition(topic, 0): list(brokers)})))
        await eventually(in_sync(admin, [topic], set(brokers)))

    async def trim() -> bool:
        topics = await admin.describe_topics(["orders"])
        return not await admin.trim({TopicPartition("orders", 0): len(VALUES)}, topics)

    with running_cluster(kafka):
        await reconcile_cluster(world)
        admin = await world.clusters.admin_of(world.cluster)
        config = (("segment.bytes", str(2**20)), ("min.insync.replicas", "1"))
        assert not any((await admin.create_topics([NewTopic("orders", 1, 1, config)])).values())
        # The changes of the leader give the records a leader epoch that a new topic doesn't have.
        await move("orders", stays)
        await move("orders", away)
        await asyncio.to_thread(write_records, admin.settings)
        await move("orders", away, stays)
        await asyncio.to_thread(node.container.stop)
        await move("orders", stays)
        await eventually(trim)
        node.start()

        await eventually(is_kept, pause=1)
        [entry] = (await world.status(world.cluster))["strayFolders"]
        [folder] = node.data.glob("*-stray")
        assert entry["largest"] == [{"name": folder.name, "topic": "orders", "partition": 0, "size": "2.3Mi"}]
        segments = sorted(folder.glob("*.log"))
        assert len(segments) > 1
        assert int.from_bytes(segments[0].read_bytes()[12:16]) > 0, "the leader epoch"
        labels = {"namespace": world.cluster.namespace, "cluster": world.cluster.name, "broker": str(away)}
        size = world.context.metrics.registry.get_sample_value("sluice_stray_bytes", labels)
        assert size == sum(segment.stat().st_size for segment in segments)

        output = await asyncio.to_thread(run_runbook, node, folder.name, tmp_path)
        assert output.split()[-2:] == [f"{RESCUED}:0:0", f"{RESCUED}:0:{len(VALUES)}"], output

        annotations = {DELETE_STRAY_ANNOTATION: format_stray_deletion(away, world.now, [folder.name])}
        await world.kube.patch(API_VERSION, *world.cluster, {"metadata": {"annotations": annotations}})
        await eventually(is_deleted, pause=1)
        assert not folder.exists()
        [fact] = await world.context.audit.read(admin, [AuditFact.STRAY_DELETION_REQUESTED])
        assert (fact["node"], fact["folders"]) == (away, [folder.name])

        # A follower checks leader epochs, as a replay does.
        await move(RESCUED, stays)
        expected = [(number, b"key", value, FIRST_TIME + number, [("n", b"1")]) for number, value in enumerate(VALUES)]
        assert await asyncio.to_thread(read_rescued_records, admin.settings) == expected
        await world.clusters.close()


def write_records(settings: ConnectionSettings) -> None:
    producer = confluent_kafka.Producer({**librdkafka_config(settings), "acks": "all"})
    for number, value in enumerate(VALUES):
        producer.produce("orders", value, b"key", timestamp=FIRST_TIME + number, headers=[("n", b"1")])
        assert producer.flush(PATIENCE) == 0


def run_runbook(node: RunningNode, folder: str, tmp_path: Path) -> str:
    """Run the commands of the manual, with the image's scripts and the paths of this node."""
    _, connect = docs.blocks((ROOT / "docs" / "guides" / "kafka-tools.md").read_text(), "sh")
    rescue = docs.blocks((ROOT / "docs" / "runbooks" / "SluiceStrayFoldersKept.md").read_text(), "sh")
    commands = "\n".join([connect.split("\n\n")[0], *rescue])
    commands = re.sub(r"\S+/admin", f"{tmp_path}/admin", commands)
    commands = re.sub(r"\S+-stray", f"folder={folder}", commands)
    commands = commands.replace("/etc/kafka/config", str(node.folder)).replace("/var/lib/kafka", str(node.data.parent))
    subprocess.run([ROOT / "broker_image" / "kafka-tool.sh", tmp_path / "scripts"], check=True)
    environment = {
        "PATH": f"{tmp_path / 'scripts'}:{os.environ['PATH']}",
        "KAFKA_HOME": str(node.image),
        "NODE_ID": str(node.node.id),
    }
    done = subprocess.run(["sh", "-ec", commands], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def read_rescued_records(settings: ConnectionSettings) -> list[tuple[Any, ...]]:
    consumer = confluent_kafka.Consumer({**librdkafka_config(settings), "group.id": "reader"})
    try:
        consumer.assign([confluent_kafka.TopicPartition(RESCUED, 0, confluent_kafka.OFFSET_BEGINNING)])
        records = consumer.consume(len(VALUES), PATIENCE)
    finally:
        consumer.close()
    return [(one.offset(), one.key(), one.value(), one.timestamp()[1], one.headers()) for one in records]
