"""Fencing in a cluster as Sluice configures it: a dead broker is fenced immediately, and a live broker never is."""

import asyncio
import os
import re
import shutil
import signal
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import ElectionType, Producer
from confluent_kafka import TopicPartition as ConfluentPartition
from confluent_kafka.admin import AdminClient

from harness.go_programs.supervisor import supervisor
from harness.integration.configured_kafka import RunningCluster, RunningNode, lay_out, running_cluster
from harness.integration.waiting import eventually
from harness.processes.lifecycle import Process
from harness.servers.kafka import image_folder
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.pods.pod_health import pod_health
from sluice.plan.kafka_types import NewTopic
from sluice.versions import KAFKA_VERSIONS
from tests.integration.support.deaths import FencingOperator, Writer, pod_of, read_all
from tests.support.volumes import DISKS, ROOT, Disk, Volume, disk, mounted

TOPIC = "orders"
PARTITIONS = 6
KILLS = int(os.environ.get("SLUICE_TEST_LEADER_KILLS", "10"))
"""Four kinds take turns: the process or its container, of the active controller or of another node."""
FENCED = r"its registration \(epoch \d+\) was fenced by controller"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """Three nodes in the middle of an upgrade: the first one runs the newest version, the others the oldest."""
    # Short enough to wait for: a broker that was killed isn't let back in before its session ends.
    config = {"broker.session.timeout.ms": "4000", "broker.heartbeat.interval.ms": "500"}
    made = lay_out(tmp_path_factory.mktemp("fencing"), KAFKA_VERSIONS[0], config)
    made.nodes[0].image = image_folder(KAFKA_VERSIONS[-1])
    with ExitStack() as volumes:
        if ROOT:
            volumes.enter_context(mounted(made.nodes[0].data.parent, 200))
        if DISKS:
            volumes.enter_context(disk(made.nodes[1].data.parent, 1000))
        volumes.enter_context(running_cluster(made))
        yield made


@pytest.fixture
async def admin(cluster: RunningCluster) -> AsyncIterator[KafkaAdmin]:
    """The operator's connection, to a cluster in which all are in sync, whatever a test before has left."""
    for node in cluster.nodes.values():
        if not node.container.running:
            node.start()
    connected = cluster.operator()
    await until_in_sync(connected)
    yield connected
    await connected.close()


async def until_in_sync(admin: KafkaAdmin) -> None:
    await admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])

    async def whole() -> bool:
        topic = (await admin.describe_topics([TOPIC])).get(TOPIC)
        brokers = await admin.describe_cluster()
        return (
            topic is not None
            and all(len(partition.isr) == 3 for partition in topic.partitions)
            and len(brokers.active_brokers) == 3
        )

    # Frequent requests would take CPU time from the node that is starting.
    await eventually(whole, "all replicas are in sync", pause=0.3)


async def is_fenced(admin: KafkaAdmin, node: RunningNode) -> bool:
    """Whether the controllers hold it for dead, and it leads nothing."""
    brokers = {broker.id: broker.fenced for broker in (await admin.describe_cluster()).brokers}
    led = [partition.leader for partition in (await admin.describe_topics([TOPIC]))[TOPIC].partitions]
    return brokers[node.node.id] and node.node.id not in led


async def lead_again(admin: KafkaAdmin) -> None:
    """Each broker leads the partitions whose first replica it has."""
    client = AdminClient(librdkafka_config(admin.settings))
    wanted = [ConfluentPartition(TOPIC, partition) for partition in range(PARTITIONS)]

    async def led() -> bool:
        await asyncio.to_thread(client.elect_leaders(ElectionType.PREFERRED, wanted).result)
        partitions = (await admin.describe_topics([TOPIC]))[TOPIC].partitions
        return all(partition.leader == partition.replicas[0] for partition in partitions)

    await eventually(led, "brokers lead what they should")


def epochs(node: RunningNode) -> list[int]:
    text = node.log.read_text(errors="replace")
    # Each line goes to the log once, whoever else reads it.
    return [int(epoch) for epoch in re.findall(r"Successfully registered broker \d+ with broker epoch (\d+)", text)]


async def test_killed_leaders_are_fenced_and_their_partitions_get_new_leaders_without_losing_a_record(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    """The supervisor fences a broker whose process dies, and the operator one whose whole container dies."""
    with Writer(admin.settings, TOPIC, PARTITIONS) as writer:
        for number in range(KILLS):
            await lead_again(admin)
            leader = (await admin.describe_quorum()).leader_id
            rest = (node for node in cluster.nodes.values() if node.node.id != leader)
            active = number % 4 in (2, 3)
            # By turns one of the newest version and one of the oldest; the active controller is what it is.
            victim = cluster.nodes[leader] if active else sorted(rest, key=lambda node: str(node.image))[number % 2]
            others = [node for node in cluster.nodes.values() if node is not victim]
            written = {node.node.id: len(node.log.read_text(errors="replace")) for node in others}
            epoch = epochs(victim)[-1]
            if number % 2:
                victim.container.kill()
                died = pod_of(victim)
                one, another = FencingOperator(cluster, admin), FencingOperator(cluster, admin)
                assert await one.notice_pod(died) == {"fenced": 1}
                assert await another.notice_pod(died) == {"fenced": 1}  # it says the same, and changes nothing
                assert f"broker {victim.node.id} (broker epoch {epoch}) was fenced by" in one.notes[0]
            else:
                died = None
                os.kill(victim.broker, signal.SIGKILL)
                assert victim.container.wait() == 137
                assert re.search(FENCED, victim.container.tail())
                assert ("no longer leads the quorum" in victim.container.tail()) == active
                assert await FencingOperator(cluster, admin).notice_pod(pod_of(victim)) == {}  # it is fenced already
            # Brokers follow the controllers with a delay: this one may not know it yet.
            await eventually(partial(is_fenced, admin, victim), "its leaderships have moved")
            await writer.written_everywhere()
            said = "".join(node.log.read_text(errors="replace")[written[node.node.id] :] for node in others)
            # Kafka says so only of a broker whose session hasn't ended; later that ends as well, and changes nothing.
            assert f"Unfenced broker {victim.node.id} has requested and been granted fencing" in said
            leader = (await admin.describe_quorum()).leader_id
            assert leader != victim.node.id
            victim.start()
            await until_in_sync(admin)
            if died is not None:
                assert await FencingOperator(cluster, admin).notice_pod(died) == {"late": 1}
                assert not await is_fenced(admin, victim)
                assert (await admin.describe_quorum()).leader_id == leader
    assert writer.refused == []
    assert len(writer.acknowledged) > KILLS * PARTITIONS
    kept = read_all(admin.settings, TOPIC)
    assert {key: sorted(set(numbers)) for key, numbers in kept.items()} == kept  # in order, and none twice
    assert set(writer.acknowledged) <= {(key, number) for key, numbers in kept.items() for number in numbers}


async def test_a_broker_that_shuts_down_on_request_is_not_fenced_and_starts_again(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    node = cluster.nodes[0]
    before = len(node.log.read_text(errors="replace"))
    node.container.stop()
    said = node.log.read_text(errors="replace")[before:]
    assert node.container.exit_code == 143
    assert "shut down completed" in said
    assert "sluice:" not in said
    assert await FencingOperator(cluster, admin).notice_pod(pod_of(node)) == {}
    node.start()
    await until_in_sync(admin)


async def test_a_broker_that_pauses_is_not_fenced(cluster: RunningCluster, admin: KafkaAdmin) -> None:
    node = cluster.nodes[1]
    before = epochs(node)
    os.kill(node.broker, signal.SIGSTOP)
    state = Path(f"/proc/{node.broker}/stat")
    wait_until(lambda: state.read_text().rpartition(")")[2].split()[0] == "T", "the pause")
    assert node.container.running
    os.kill(node.broker, signal.SIGCONT)
    await until_in_sync(admin)
    assert epochs(node) == before
    assert "sluice: the broker" not in node.container.tail()


async def test_a_fencing_request_that_arrives_after_the_broker_has_restarted_changes_nothing(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    active = (await admin.describe_quorum()).leader_id  # a node doesn't ask its own controller
    node = next(node for node in cluster.nodes.values() if node.node.id != active)
    earlier = epochs(node)[-1] - 1
    script = f'echo "Successfully registered broker 0 with broker epoch {earlier}" >$SLUICE_REGISTRATION; exit 1'
    command = [str(supervisor()), str(node.folder / "server.properties"), "sh", "-c", script]
    late = Process(command, node.folder / "late.log", os.environ)
    assert late.wait() == 1
    assert f"the broker has another registration than epoch {earlier} by now" in late.tail()
    assert not await is_fenced(admin, node)
    with Writer(admin.settings, TOPIC, PARTITIONS) as writer:
        await writer.written_everywhere()
    assert writer.refused == []


async def dies_of_its_disk(node: RunningNode, admin: KafkaAdmin, why: str) -> None:
    """Write until the broker is dead; then it is fenced, the pod's status says why, and the next container waits."""
    producer = Producer({**librdkafka_config(admin.settings), "acks": "all", "compression.type": "none"})
    while node.container.running:
        producer.produce(TOPIC, os.urandom(500_000), partition=0)
        producer.flush(1)
    assert re.search(FENCED, node.container.tail())
    health, trouble = pod_health(pod_of(node), datetime.now(UTC))
    assert health is NodeHealth.STUCK
    assert why in trouble
    await eventually(partial(is_fenced, admin, node), "its leaderships have moved")
    assert producer.flush(PATIENCE) == 0

    next_container_waits(node)


def next_container_waits(node: RunningNode) -> None:
    """Start it, as the kubelet does: it doesn't start Kafka."""
    node.start()
    wait_until(lambda: "Kafka isn't started until that is over" in node.container.tail(), "it has looked")
    assert node.container.running
    assert node.container.children() == []


async def comes_back(node: RunningNode, admin: KafkaAdmin) -> None:
    """Its disk works again: the container that has waited for it ends, and the next one starts Kafka."""
    assert node.container.wait() == 0
    node.start()
    await until_in_sync(admin)


@pytest.mark.skipif(not ROOT, reason="it takes root to mount a volume")
async def test_a_broker_with_a_full_disk_is_fenced_immediately_and_recovers_when_the_volume_has_grown(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    node = cluster.nodes[0]
    volume = Volume(node.data.parent)
    volume.fill(leave=8 * 2**20)
    await dies_of_its_disk(node, admin, "its disk is full")
    volume.grow(400)
    await comes_back(node, admin)


@pytest.mark.skipif(not DISKS, reason="it takes root, loop devices and mkfs.ext4 to have a disk that fails")
async def test_a_broker_with_a_read_only_disk_is_fenced_immediately_and_recovers_after_a_remount(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    node = cluster.nodes[1]
    failing = Disk(node.data.parent)
    failing.fail()
    await dies_of_its_disk(node, admin, "its disk isn't writable")
    failing.unmount()
    failing.mount()
    await comes_back(node, admin)


async def test_a_broker_with_a_damaged_log_is_started_three_times_and_then_waits_for_another_disk(
    cluster: RunningCluster, admin: KafkaAdmin
) -> None:
    node = cluster.nodes[2]
    node.container.stop()
    damaged = node.data / f"{TOPIC}-0" / "partition.metadata"
    whole = damaged.read_text()
    damaged.write_text("not what Kafka wrote")
    for number in range(3):
        if number:
            node.start()  # as the kubelet does
            assert node.container.wait() == 0, "what the status shows isn't said of the next try"
        node.start()
        assert node.container.wait() == 1
        health, trouble = pod_health(pod_of(node), datetime.now(UTC))
        assert health is NodeHealth.STUCK
        assert "Malformed line in partition metadata file" in trouble
        assert await is_fenced(admin, node)
    next_container_waits(node)

    node.container.stop()
    damaged.write_text(whole)
    shutil.rmtree(node.folder / "tmp")  # a new pod's is empty
    node.start()
    await until_in_sync(admin)
