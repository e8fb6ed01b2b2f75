"""Erasures on two real brokers and a real API server. The tests check the result in the brokers' files."""

import asyncio
import base64
import json
import logging
import time
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.replay_world import apply, started
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.cli.erasure import ErasureRequest, create_erasure
from sluice.engine.erasure.steps import KEEP_READING
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.audit import AuditLog
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.kafka_types import ConfigValue
from tests.integration.support.approvals import Place

KEY = b"ann@example.com"
VALUE = b"Ann lives in Elm Street"
COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.99", "min.compaction.lag.ms": "3600000"}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Brokers that compact and delete at once what they may."""
    config = {
        "log.cleaner.backoff.ms": "100",
        "log.retention.check.interval.ms": "500",
        "log.initial.task.delay.ms": "100",
        "log.segment.delete.delay.ms": "0",
    }
    with start_cluster(tmp_path_factory.mktemp("erasure") / "cluster", brokers=2, config=config) as cluster:
        yield cluster


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    async with open_world(kubeconfig, kafka) as made:
        made.context.clock = lambda: datetime.now(UTC)
        yield made


async def topic(here: World, name: str, config: dict[str, str], **spec: Any) -> str:
    """A Topic with three partitions on both brokers; returns its name in Kafka."""
    full = {"topicName": f"{here.namespace}.{name}", "partitions": 3, "replicas": 2, "config": config, **spec}
    await here.settle(await here.apply("Topic", name, full))
    return f"{here.namespace}.{name}"


def write(kafka: KafkaCluster, name: str, *records: tuple[int, bytes, bytes], abort: bool = False) -> None:
    more = {"transactional.id": name} if abort else {}
    producer = Producer({"bootstrap.servers": kafka.bootstrap, **more})
    if abort:
        producer.init_transactions(60)
        producer.begin_transaction()
    for partition, key, value in records:
        producer.produce(name, value, key, partition)
    assert producer.flush(PATIENCE) == 0
    if abort:
        producer.abort_transaction(60)


def on_disk(kafka: KafkaCluster, name: str, text: bytes) -> int:
    """How many replicas of the topic have the text in a file."""
    found = set()
    for file in (file for node in kafka.nodes.values() for file in node.data.glob(f"{name}-*/*.log*")):
        try:
            if text in file.read_bytes():
                found |= {file.parent}
        except FileNotFoundError:  # the cleaner has just renamed it
            return on_disk(kafka, name, text)
    return len(found)


async def reach(here: World, key: Key, phase: str, *topics: str) -> dict[str, Any]:
    """Reconcile, each time by a new operator, and have the Topics repaired in between."""

    async def reached() -> dict[str, Any] | None:
        here.restart_reconcilers("Erasure")
        # A search that waits for the topic's other erasures goes on in the same process, a moment later.
        while (answer := (await here.reconcile(key))[key]) == KEEP_READING:
            pass
        if isinstance(answer, Exception) and not isinstance(answer, (WaitingError, KafkaUnreachableError)):
            raise answer
        for name in topics:
            await here.settle(Key("Topic", here.namespace, name))
        status = await here.status(key)
        return status if status.get("phase") == phase else None

    found: dict[str, Any] = await eventually(reached, f"the erasure is {phase}", pause=0.3)
    return found


async def settings(here: World, name: str) -> dict[str, ConfigValue]:
    return (await here.admin.describe_topic_configs({name: list(LOWERED)}))[name]


async def test_an_approved_erasure_removes_the_values_from_both_brokers_and_stores_the_key_nowhere(
    here: World, kafka: KafkaCluster, kubeconfig: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "sluice")
    name, archive = await topic(here, "customers", COMPACTED), await topic(here, "archive", {})
    others = [(number % 3, b"other-%d" % number, b"stays") for number in range(3000)]
    await asyncio.to_thread(write, kafka, name, *others, (0, KEY, VALUE), (2, KEY, VALUE), (0, KEY, VALUE))
    replay = await apply(here, name, archive, "to-archive")
    await started(here, replay)
    await here.delete(replay)
    await here.settle(replay)
    await asyncio.to_thread(write, kafka, name, (1, KEY, VALUE), abort=True)
    await topic(here, "customers", COMPACTED, replayPolicy={"approvals": 1})
    before = await settings(here, name)
    assert on_disk(kafka, name, VALUE) == 6

    (tmp_path / "key").write_bytes(KEY + b"\n")
    chart = Helm(binaries.helm(), tmp_path).render()
    may_create_secrets = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["create"]}
    chart.append({"kind": "ClusterRole", "metadata": {"name": "secrets"}, "rules": [may_create_secrets]})
    roles = {"eve": ["sluice-edit", "secrets"], "cem": ["sluice-edit"], "bob": ["sluice-replay-approver"]}
    accounts = {"SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS": ",".join(f"{here.namespace}/{one}" for one in roles)}
    key = Key("Erasure", here.namespace, "request-4711")
    with running_replica(kubeconfig, here.namespace, tmp_path, **accounts) as replica:
        await eventually(replica.ready, "the replica is ready")
        kubeconfigs = await asyncio.to_thread(people, kubeconfig, here.namespace, chart, roles, tmp_path)
        async with admission(here.kube, here.namespace, replica, chart, tmp_path) as front:
            place = Place(here, front, kubeconfigs)
            flags = ("--key-file", str(tmp_path / "key"), "--name", key.name, "--allow-early-compaction")
            asked = await place.sluice("eve", "topic", "erase", "customers", *flags, "--timeout", "0")
            assert asked.returncode == 3, asked.stderr
            await reach(here, key, "AwaitingApproval")
            refused = await place.sluice("cem", "erasure", "approve", key.name)
            assert "the verb approve on erasures" in refused.stderr
            assert (await place.sluice("bob", "erasure", "approve", key.name)).returncode == 0
    await reach(here, key, "Compacting", "customers")

    async def are_lowered() -> bool:
        return await settings(here, name) != before

    await eventually(are_lowered, "a broker has the lowered settings")
    status = await reach(here, key, "ValuesErased", "customers")

    async def as_before() -> bool:
        return on_disk(kafka, name, VALUE) == 0 and await settings(here, name) == before

    await eventually(as_before, "no file has the value, and the settings are back")
    assert (on_disk(kafka, name, b"stays"), on_disk(kafka, name, KEY)) == (6, 6), "tombstones have the key"
    assert [one["records"] for one in status["plan"]["partitions"]] == [2, 1, 1]
    shown = await place.sluice("eve", "erasure", "watch", key.name)
    assert shown.returncode == 0
    assert f"topic {archive}: ReplayJob {here.namespace}/to-archive copied" in shown.stdout
    facts = await AuditLog(here.admin, lambda: None).read()
    mine = [fact for fact in facts if fact["job"] == f"{here.namespace}/{key.name}"]
    assert [fact["fact"] for fact in mine] == ["Approved", "ErasureStarted", "ErasureCertificate"]
    assert (mine[0]["by"], mine[2]["requestedBy"]) == (place.user("bob"), place.user("eve"))
    assert mine[2]["result"]["brokers"] == [0, 1]

    await here.events.flush()
    kinds = ((API_VERSION, "Erasure"), (API_VERSION, "Topic"), ("v1", "Secret"), ("v1", "ConfigMap"), ("v1", "Event"))
    objects = [await here.kube.list(version, kind, here.namespace) for version, kind in kinds]
    texts = [json.dumps([objects, facts]), caplog.text, (tmp_path / "one.log").read_text(), asked.stdout, shown.stdout]
    texts += [node.log.read_text() for node in kafka.nodes.values()]
    for written in (KEY.decode(), base64.b64encode(KEY).decode(), KEY.hex()):
        assert [text[:80] for text in texts if written in text] == []


async def test_an_erasure_completes_only_after_kafka_has_removed_tombstones_or_expired_records(
    here: World, kafka: KafkaCluster
) -> None:
    brief = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0"}
    compacted, clicks = await topic(here, "profiles", brief), await topic(here, "clicks", {"retention.ms": "3600000"})
    for name in (compacted, clicks):
        await asyncio.to_thread(write, kafka, name, (1, KEY, VALUE))

    async def erase(name: str, key: bytes = KEY) -> Key:
        return Key(
            "Erasure", here.namespace, await create_erasure(here.kube, here.namespace, ErasureRequest(name, key))
        )

    marked, expiring, mistyped = await erase("profiles"), await erase(clicks), await erase("clicks", KEY.upper())
    await reach(here, marked, "Compacting")
    await reach(here, mistyped, "KeyNotFound")
    result = (await reach(here, expiring, "Expiring"))["result"]
    assert result["rewrite"] == "!(partition == 1 && offset in [0])"
    assert datetime.fromisoformat(result["goneBy"]).timestamp() > time.time() + 3600
    await here.admin.alter_topic_configs({clicks: {"retention.ms": "1"}})
    await reach(here, expiring, "Erased")
    await reach(here, marked, "ValuesErased")

    async def gone() -> bool:
        await asyncio.to_thread(write, kafka, compacted, (1, b"later", b"value"))
        await here.settle(marked)
        return (await here.status(marked))["phase"] == "Erased"

    await eventually(gone, "the tombstones are gone")

    async def nowhere() -> bool:
        return on_disk(kafka, compacted, KEY) + on_disk(kafka, clicks, KEY) == 0

    await eventually(nowhere, "no file has the key")
