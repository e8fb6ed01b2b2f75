"""Stray folders from their cause to their deletion: real brokers under real supervisors; only pods are played."""

import asyncio
import shutil
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.configured_kafka import RunningCluster, running_cluster
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.processes.lifecycle import free_port
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE, wait_until
from sluice.api.base import API_VERSION
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from tests.integration.support.clusters import apply_cluster, ready_condition, reconcile_cluster
from tests.integration.support.loopback import Loopback
from tests.integration.support.made_nodes import made_cluster
from tests.integration.support.stray_folders import SPEC, LoopbackSupervisors, in_sync, succeeds

BATCH_BYTES = 102_000
LONG = "l" * 249
"""Kafka cuts this name short in a stray folder's."""
TOPICS = ("moved", "held", "deleted", "re.created", LONG)


async def make_nodes(world: World, folder: Path) -> RunningCluster:
    """A controller that is also a broker, and a second broker. They aren't started yet."""
    await apply_cluster(world, **SPEC)
    await reconcile_cluster(world)
    kafka = await made_cluster(world, folder, "nobody")
    for node in kafka.nodes.values():
        node.ports["supervisor"] = free_port()
    world.connect = Loopback(world, kafka).connect
    restart_operator(world, kafka)
    return kafka


def restart_operator(world: World, kafka: RunningCluster) -> None:
    world.restart_operator()
    world.context.supervisors = LoopbackSupervisors(kafka)


async def reconcile_until(world: World, condition: Callable[[list[Any]], bool]) -> list[Any]:
    """Reconcile until ``status.strayFolders`` meets a condition, and return it."""

    async def reconcile() -> bool:
        world.now += timedelta(seconds=30)
        await world.watch()
        await reconcile_cluster(world)
        return condition((await world.status(world.cluster)).get("strayFolders", []))

    await eventually(reconcile, pause=1)
    return list((await world.status(world.cluster)).get("strayFolders", []))


@pytest.mark.usefixtures("patient")
async def test_stray_folders_are_reported_and_deleted_unless_they_are_held(world: World, tmp_path: Path) -> None:
    kafka = await make_nodes(world, tmp_path)
    stays, away = sorted(kafka.nodes)
    node = kafka.nodes[away]

    with running_cluster(kafka):
        await reconcile_cluster(world)
        admin = await world.clusters.admin_of(world.cluster)
        await admin.create_topics([NewTopic(name, 1, 2) for name in TOPICS])
        await eventually(in_sync(admin, TOPICS, {stays, away}))
        await asyncio.to_thread(fill, admin.settings, TOPICS)
        hold = await world.apply("RetentionHold", "case", {"topics": ["held"], "reason": "a lawsuit"})

        await asyncio.to_thread(node.container.stop)
        moved = ("moved", "held", LONG)
        await eventually(succeeds(lambda: admin.reassign({TopicPartition(name, 0): [stays] for name in moved})))
        await eventually(succeeds(lambda: admin.delete_topics(["deleted", "re.created"])))
        await eventually(succeeds(lambda: admin.create_topics([NewTopic("re.created", 1, 1)])))
        await eventually(in_sync(admin, (*moved, "re.created"), {stays}))
        await asyncio.to_thread(fill, admin.settings, moved)
        node.start()

        [entry] = await reconcile_until(world, lambda found: [one.get("folders") for one in found] == [1])
        assert (entry["broker"], entry["size"]) == (away, "99.6Ki")
        assert "the folders of topic held are kept until their RetentionHold ends" in entry["message"]
        ready = await ready_condition(world)
        assert ready["status"] == "True"
        assert f". {entry['message'][0].upper()}{entry['message'][1:]}" in ready["message"]
        assert [folder.name.partition(".")[0] for folder in node.data.glob("*-stray")] == ["held-0"]
        assert node.container.tail(100_000).count("-stray is deleted") == len(TOPICS) - 1

        await world.delete(hold)
        await reconcile_until(world, lambda found: not found)
        assert list(node.data.glob("*-stray")) == []
        assert {path.stat().st_size for path in open_stray_files(node.broker)} == {0}, "their room is free"

        await eventually(succeeds(lambda: admin.reassign({TopicPartition("moved", 0): [stays, away]})))
        await eventually(in_sync(admin, ["moved"], {stays, away}))
        await asyncio.to_thread(node.container.stop)
        assert (node.data / ".kafka_cleanshutdown").exists(), "Kafka hasn't missed the folders"
        await world.clusters.close()


@pytest.mark.usefixtures("patient")
async def test_the_last_copies_are_kept_after_the_controller_was_restored_from_a_backup(
    world: World, tmp_path: Path
) -> None:
    kafka = await make_nodes(world, tmp_path)
    first, second = sorted(kafka.nodes)
    controller = kafka.nodes[first]
    broker = kafka.nodes[second]
    metadata = controller.data / "__cluster_metadata-0"
    orders = TopicPartition("orders", 0)

    def measure_folders() -> dict[str, int]:
        segments = [*broker.data.glob("orders-0.*-stray/*.log"), *broker.data.glob("younger-0.*-stray/*.log")]
        return {segment.parent.name.partition(".")[0]: segment.stat().st_size for segment in segments}

    def reports_both(entries: list[Any]) -> bool:
        message = "".join(entry["message"] for entry in entries if entry["broker"] == second)
        return "topic orders may be the only copy" in message and "topic younger may be the only copy" in message

    async def place(topic: str, node: int) -> None:
        await eventually(succeeds(lambda: admin.reassign({TopicPartition(topic, 0): [node]})))
        await eventually(in_sync(admin, [topic], {node}))

    with running_cluster(kafka):
        await reconcile_cluster(world)
        admin = await world.clusters.admin_of(world.cluster)
        await eventually(succeeds(lambda: admin.create_topics([NewTopic("orders", 1, 1)])))
        await place("orders", first)
        await asyncio.to_thread(fill, admin.settings, ["orders"] * 3)
        shutil.copytree(metadata, tmp_path / "backup")

        await place("orders", second)
        await eventually(succeeds(lambda: admin.create_topics([NewTopic("younger", 1, 1)])))
        await place("younger", second)
        await asyncio.to_thread(fill, admin.settings, ["younger"])
        await asyncio.to_thread(wait_until, lambda: not (controller.data / "orders-0").exists(), "the end of the move")
        for node in (broker, controller):
            await asyncio.to_thread(node.container.stop)
        shutil.rmtree(metadata)
        shutil.copytree(tmp_path / "backup", metadata)
        for node in (controller, broker):
            node.start()
        expected = {"orders-0": 3 * BATCH_BYTES, "younger-0": BATCH_BYTES}
        await asyncio.to_thread(wait_until, lambda: measure_folders() == expected, "Kafka sets the folders aside")

        await reconcile_until(world, reports_both)
        admin = await world.clusters.admin_of(world.cluster)
        assert (await admin.each_latest_offset([orders])).all() == {orders: 0}
        assert measure_folders() == expected

        # The new log gets batches with the same offsets, sizes and values, and grows beyond the folder.
        await asyncio.to_thread(fill, admin.settings, ["orders"] * 5)
        assert (await admin.each_latest_offset([orders])).all() == {orders: 5}
        await world.clusters.close()
        restart_operator(world, kafka)  # so that it compares again
        forget = {"status": {"strayFolders": None}}
        kind, namespace, name = world.cluster
        await world.as_user.patch(API_VERSION, kind, namespace, name, forget, subresource="status")
        await reconcile_until(world, reports_both)
        assert measure_folders() == expected
        assert "topic orders may be the only copy" in (await ready_condition(world))["message"]
        await world.clusters.close()


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_folder_expires_by_its_greatest_timestamp(world: World, tmp_path: Path, is_killed: bool) -> None:
    kafka = await make_nodes(world, tmp_path)
    stays, away = sorted(kafka.nodes)
    node = kafka.nodes[away]
    now_ms = time.time_ns() // 1_000_000
    old_ms = now_ms - 30 * 86_400_000
    written = {"expired": [old_ms + 5, old_ms + 9, old_ms, old_ms + 1], "recent": [old_ms, now_ms, old_ms, old_ms]}
    places = [TopicPartition(name, 0) for name in written]

    def produce() -> None:
        producer = Producer({**librdkafka_config(admin.settings), "acks": "all"})
        for topic, times in written.items():
            for timestamp in times:
                producer.produce(topic, bytes(BATCH_BYTES), timestamp=timestamp)
                assert producer.flush(PATIENCE) == 0

    with running_cluster(kafka):
        await reconcile_cluster(world)
        admin = await world.clusters.admin_of(world.cluster)
        await admin.create_topics([NewTopic(name, 1, 2, (("retention.ms", "-1"),)) for name in written])
        await eventually(in_sync(admin, written, {stays, away}))
        await asyncio.to_thread(produce)
        await asyncio.to_thread(node.container.kill if is_killed else node.container.stop)
        await eventually(succeeds(lambda: admin.reassign({place: [stays] for place in places})))
        await eventually(in_sync(admin, written, {stays}))
        topics = await admin.describe_topics(list(written))
        await eventually(succeeds(lambda: admin.trim(dict.fromkeys(places, 4), topics)))
        node.start()

        await reconcile_until(world, lambda found: [one.get("folders") for one in found] == [2])
        admin = await world.clusters.admin_of(world.cluster)
        folders = await LoopbackSupervisors(kafka).list_stray_folders(f"demo-more-{away}-0", admin.settings)
        found = {folder.topic: folder.evidence and folder.evidence.max_timestamp_ms for folder in folders}
        assert found == {topic: max(times) for topic, times in written.items()}

        ten_days = {"retention.ms": str(10 * 86_400_000)}
        await eventually(succeeds(lambda: admin.alter_topic_configs(dict.fromkeys(written, ten_days))))
        await reconcile_until(world, lambda found: [one.get("folders") for one in found] == [1])
        assert [folder.name.partition(".")[0] for folder in node.data.glob("*-stray")] == ["recent-0"]
        await world.clusters.close()


def fill(settings: ConnectionSettings, topics: Iterable[str]) -> None:
    """Write one batch for each entry of ``topics``."""
    producer = Producer({**librdkafka_config(settings), "acks": "all"})
    for topic in topics:
        producer.produce(topic, bytes(BATCH_BYTES - 72))
        assert producer.flush(PATIENCE) == 0


def open_stray_files(process: int) -> list[Path]:
    """Descriptors of the segments that Kafka still has open, though their folders are deleted."""
    found = []
    for descriptor in Path(f"/proc/{process}/fd").iterdir():
        with suppress(FileNotFoundError):  # a connection has ended
            if "sluice-deleting" in str(descriptor.readlink()):
                found.append(descriptor)
    return found
