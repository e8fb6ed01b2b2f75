"""The configuration that the operator writes, run by the broker image's entrypoint: a secure cluster that heals."""

import asyncio
import shutil
import ssl
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from harness.integration.configured_kafka import RunningCluster, lay_out
from harness.integration.waiting import eventually
from harness.servers.kafka import TESTED_VERSIONS
from sluice.api.broker_config import is_owned
from sluice.engine.cluster.controllers import change_voters
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.manifests import names
from sluice.observability.node_metrics import read_node
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.config.broker_config import DYNAMIC_KEYS
from sluice.plan.cluster.config.thread_counts import KAFKA_DEFAULTS
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.upgrade.load_analysis import ENOUGH_SECONDS, LoadCounters, measure_load
from sluice.plan.kafka_types import AclBinding, NewTopic, QuorumDescription
from sluice.versions import KAFKA_VERSIONS

LEFT_OUT = frozenset({"config.providers", "cordoned.log.dirs"})
"""Dynamic keys that aren't for all brokers (``cordoned.log.dirs``), or load code (``config.providers``)."""


@pytest.fixture(params=TESTED_VERSIONS)
async def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[RunningCluster]:
    """Three nodes of each version."""
    made = lay_out(tmp_path, request.param)
    try:
        for node in made.nodes.values():
            node.start()
        yield made
    finally:
        for admin in made.admins:
            await admin.close()
        for node in made.nodes.values():
            if node.process is not None:
                node.process.kill()


async def test_a_new_cluster_forms_its_quorum_requires_authentication_and_replaces_a_lost_disk(
    cluster: RunningCluster,
) -> None:
    admin = cluster.operator()
    recorded = identity.parse_identity(
        {file.name: file.read_text() for file in (cluster.folder / "identity").iterdir()}
    )

    async def complete() -> bool:
        brokers = (await admin.describe_cluster()).active_brokers
        return len(brokers) == 3 and identity.is_quorum_complete(recorded, await admin.describe_quorum())

    await eventually(complete, "three brokers, three voters", pause=0.2, despite=KafkaError)
    assert (await admin.describe_cluster()).cluster_id == recorded.cluster_id
    assert {v.directory_id for v in (await admin.describe_quorum()).voters} == set(recorded.directories.values())

    await _nobody_in_unasked(cluster, admin)
    await _dynamic_keys_are_as_the_table_says(cluster.version, admin)
    await _nodes_tell_their_load(cluster)
    await _a_lost_disk_is_replaced(cluster, admin)


async def _nobody_in_unasked(cluster: RunningCluster, admin: KafkaAdmin) -> None:
    assert await admin.create_topics([NewTopic("orders", 1, 3)]) == {"orders": None}
    alice = cluster.user("alice")
    listener = cluster.connect("TLS", alice)
    with pytest.raises(KafkaRefusedError):
        await listener.describe_topics(["orders"])
    await admin.create_acls([AclBinding("Topic", "orders", "Literal", "User:alice", "*", "Describe", "Allow")])

    async def allowed() -> bool:
        return "orders" in await listener.describe_topics(["orders"])

    await eventually(allowed, "the new rule holds", pause=0.2, despite=KafkaError)
    # A user's certificate isn't a node's, whatever it says.
    assert await _hangs_up(cluster.connect("REPLICATION", cluster.user(names.NODE_PRINCIPAL)))
    assert await _hangs_up(cluster.connect("CONTROLLER", cluster.user(names.NODE_PRINCIPAL)))
    assert await _hangs_up(cluster.connect("TLS"))
    assert not await _hangs_up(listener, seconds=1)
    await admin.upsert_scram("board", "a password")

    async def password_works() -> bool:
        return bool((await cluster.connect("SCRAM", password="a password").describe_cluster()).cluster_id)

    await eventually(password_works, "the password is known to every broker", pause=0.2, despite=KafkaError)


async def _hangs_up(client: KafkaAdmin, seconds: float = 20) -> bool:
    """Whether a broker ends the connection at the TLS handshake, which under TLS 1.3 a client sees when it reads."""
    host, _, port = client.settings.bootstrap_servers[0].rpartition(":")
    reader, writer = await asyncio.open_connection(host, int(port), ssl=client.settings.ssl_context())
    try:
        async with asyncio.timeout(seconds):
            return await reader.read(1) == b""
    except TimeoutError:
        return False
    except ssl.SSLError, ConnectionError:
        return True
    finally:
        writer.close()


async def _dynamic_keys_are_as_the_table_says(version: str, admin: KafkaAdmin) -> None:
    values = (await admin.describe_broker_configs([0]))[0]
    changeable = {key for key, value in values.items() if not value.read_only and not is_owned(key)}
    assert DYNAMIC_KEYS - changeable == set(), "in the table, but not dynamic in this version"
    missed = changeable - DYNAMIC_KEYS - LEFT_OUT
    assert not missed or version != KAFKA_VERSIONS[0], f"dynamic, but not in the table: {sorted(missed)}"
    unset = KAFKA_DEFAULTS.keys() - {"num.network.threads"}  # which `lay_out` sets
    assert {key: int(values[key].value) for key in unset} == {key: KAFKA_DEFAULTS[key] for key in unset}
    wanted = broker_config.dynamic_config({"log.cleaner.backoff.ms": "20000"}, 3)
    changes = broker_config.dynamic_changes(wanted, await admin.describe_broker_defaults())
    assert changes["log.cleaner.backoff.ms"] == "20000"
    await admin.alter_broker_configs(changes)

    async def settled() -> bool:
        return broker_config.dynamic_changes(wanted, await admin.describe_broker_defaults()) == {}

    await eventually(settled, "nothing is left to change", pause=0.2, despite=KafkaError)

    async def inherited() -> bool:
        return (await admin.describe_topic_configs({"orders": None}))["orders"]["min.insync.replicas"].value == "2"

    await eventually(
        inherited,
        "the topic has the new default, also on a broker that hears of it later",
        pause=0.2,
        despite=KafkaError,
    )


async def _nodes_tell_their_load(cluster: RunningCluster) -> None:
    """By what upgrades are judged: a fresh cluster has little to do."""

    async def read() -> list[LoadCounters]:
        return [
            await read_node(f"127.0.0.1:{node.ports['metrics']}", node.node.is_broker, lambda: datetime.now(UTC))
            for node in cluster.nodes.values()
        ]

    before = await read()
    await asyncio.sleep(ENOUGH_SECONDS)
    for first, latest in zip(before, await read(), strict=True):
        found = measure_load(first, latest)
        assert found is not None
        assert 0.5 < found.idle <= 1
        assert 0 <= found.collecting < 0.5
        assert found.offline == 0


async def _a_lost_disk_is_replaced(cluster: RunningCluster, admin: KafkaAdmin) -> None:
    (cluster.folder / "identity" / "bootstrapped").write_text("true")
    before = await admin.describe_quorum()
    lost = cluster.nodes[before.leader_id]
    assert lost.process is not None
    lost.process.stop()
    shutil.rmtree(lost.data)
    lost.start()

    async def whole_again() -> bool:
        quorum = (
            await change_voters(admin, cluster.controllers(*cluster.nodes), (), await admin.describe_quorum())
        ).quorum
        return {v.id for v in quorum.voters} == {0, 1, 2} and _directory(quorum, lost.node.id) not in (
            None,
            _directory(before, lost.node.id),
        )

    await eventually(whole_again, f"node {lost.node.id} votes with its new disk", pause=0.2, despite=KafkaError)

    async def in_sync() -> bool:
        topic = (await admin.describe_topics(["orders"]))["orders"]
        return all(len(partition.isr) == 3 for partition in topic.partitions)

    await eventually(in_sync, "its replicas are in sync", pause=0.2, despite=KafkaError)


def _directory(quorum: QuorumDescription, node: int) -> str | None:
    found = [voter.directory_id for voter in quorum.voters if voter.id == node]
    return found[0] if len(found) == 1 else None
