"""Retention classes on a real Kafka with short times: minimum and maximum retentions are kept, and reported."""

import asyncio
import csv
import io
import json
import re
import shlex
import time
from collections.abc import AsyncIterator
from itertools import pairwise
from pathlib import Path
from typing import Final

import pytest
import yaml
from confluent_kafka import KafkaError, Message, Producer

from harness.integration.groups import visible
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import CLUSTER, World, open_world
from harness.manual.docs import blocks, shell_lines
from harness.manual.guides import text_of
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.engine.runtime.errors import UserError
from sluice.plan.kafka_types import TopicPartition
from tests.integration.support.commands import sluice
from tests.integration.support.retention_classes import QUICK, quick, read_first_offset, with_classes

__all__ = ["quick"]

CHECK: Final = int(QUICK["log.retention.check.interval.ms"]) / 1000
AT_MOST: Final = 10.0
AT_LEAST: Final = 5.0
CLASSES: Final = [
    {"name": "personal", "keep": "2s", "atMost": "10s"},
    {"name": "payments", "keep": "7s", "atLeast": "5s"},
]


@pytest.fixture
async def here(kubeconfig: Path, quick: KafkaCluster) -> AsyncIterator[World]:
    """A namespace whose cluster has classes."""
    async with open_world(kubeconfig, quick, with_classes(quick, CLASSES)) as made:
        yield made


class Writer:
    """Writes records, and knows when each was acknowledged."""

    def __init__(self, kafka: KafkaCluster, topic: str) -> None:
        self._producer = Producer({"bootstrap.servers": kafka.bootstrap, "linger.ms": 0})
        self._topic = topic
        self.written: dict[int, float] = {}
        self.sent: list[tuple[float, float]] = []
        """When each record was sent, and its timestamp."""
        self.errors: list[KafkaError] = []

    def write(self, shift: float = 0.0) -> None:
        """Write a record whose timestamp is so many seconds ahead, or back."""
        now = time.time()
        self.sent.append((now, now + shift))
        timestamp = int((now + shift) * 1000)
        self._producer.produce(self._topic, b"value", b"key", timestamp=timestamp, on_delivery=self._delivered)
        assert self._producer.flush(PATIENCE) == 0

    def write_for(self, seconds: float, shift: float) -> None:
        """Write all the time, every other record with a timestamp ahead."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.write()
            self.write(shift)
            time.sleep(0.05)

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self.errors.append(error)
        else:
            offset = message.offset()
            assert offset is not None
            self.written[offset] = time.monotonic()


async def test_every_record_expires_within_the_maximum_retention_despite_continuous_writes(
    here: World, quick: KafkaCluster
) -> None:
    classed = await here.apply("Topic", "people", {"replicas": 1, "retention": {"class": "personal"}})
    plain = await here.apply("Topic", "plain", {"replicas": 1, "config": {"retention.ms": "2000"}})
    await here.settle(classed, plain)
    await eventually(lambda: here.admin.describe_topics(["people"]), "the broker knows the topic")
    keys = ["message.timestamp.after.max.ms", "retention.ms"]
    settings = (await here.admin.describe_topic_configs({"people": keys}))["people"]
    ahead, keep = (int(settings[key].value or 0) / 1000 for key in keys)
    assert ahead > 1
    people, others = Writer(quick, "people"), Writer(quick, "plain")
    others.write(PATIENCE)
    await asyncio.to_thread(people.write_for, 1.6 * AT_MOST, ahead - 0.5)
    # With the same retention.ms alone, Kafka has deleted nothing: a segment stays for its newest timestamp.
    assert await read_first_offset(here, "plain") == 0
    assert not people.errors

    # Kafka deletes a segment by its newest timestamp. That tells when a record is due, however busy the machine is.
    rolled = re.findall(r"partition=people-0,.* Rolled new log segment at offset (\d+)", quick.nodes[0].log.read_text())
    starts = sorted({0, *map(int, rolled), len(people.sent)})
    for start, end in pairwise(starts):
        sent, timestamps = zip(*people.sent[start:end], strict=True)
        assert max(timestamps) + keep + CHECK <= sent[0] + AT_MOST

    async def deleted() -> bool:
        return await read_first_offset(here, "people") >= starts[1]

    await eventually(deleted)


async def test_every_record_is_kept_for_the_minimum_retention_or_its_producer_gets_an_error(
    here: World, quick: KafkaCluster
) -> None:
    key = await here.apply("Topic", "paid", {"replicas": 1, "retention": {"class": "payments"}})
    await here.settle(key)
    # What others change for the whole cluster doesn't reach the topic.
    await here.admin.alter_broker_configs({"log.retention.bytes": "1", "log.retention.ms": "1"})
    try:
        writer = Writer(quick, "paid")
        writer.write(-60)
        assert [error.code() for error in writer.errors] == [KafkaError.INVALID_TIMESTAMP]

        def is_written_in_time() -> bool:
            """Half a second later, the record would be too old for Kafka, or due less than `AT_LEAST` from now."""
            before, begun = len(writer.written), time.monotonic()
            writer.write(-1.5)
            return len(writer.written) > before and time.monotonic() - begun < 0.5

        await eventually(is_written_in_time)
        offset, written = max(writer.written.items())
        while await read_first_offset(here, "paid") <= offset:
            assert time.monotonic() < written + PATIENCE
            await asyncio.sleep(0.05)
        assert time.monotonic() - written >= AT_LEAST
    finally:
        await here.admin.alter_broker_configs({"log.retention.bytes": None, "log.retention.ms": None})


async def test_the_guides_classes_can_be_applied_reported_and_lowered(
    here: World, kubeconfig: Path, quick: KafkaCluster
) -> None:
    parts = [part for block in blocks(text_of("retention.md"), "yaml") for part in yaml.safe_load_all(block)]
    body = next(part for part in parts if part["kind"] == "Topic")
    first_classes, lowered = [part["spec"]["retention"]["classes"] for part in parts if part["kind"] != "Topic"]
    cluster = await here.apply("MessagingCluster", CLUSTER, with_classes(quick, first_classes))
    spec, name = {**body["spec"], "replicas": 1}, f"{here.namespace}-invoices"
    await here.settle(await here.apply("Topic", "invoices", {**spec, "topicName": name}))
    standard = {"replicas": 1, "topicName": f"{here.namespace}-orders", "retention": {"class": "standard"}}
    orders = await here.apply("Topic", "orders", standard)
    await here.settle(orders)

    command = asyncio.create_task(sluice(kubeconfig, "retention", "report", CLUSTER, "-n", here.namespace, "-o", "csv"))
    while not command.done():
        await here.reconcile(cluster)
        await asyncio.sleep(0.2)
    code, output, errors = await command
    assert (code, errors) == (0, "")
    row = {row["topic"]: row for row in csv.DictReader(io.StringIO(output))}[name]
    assert (row["class"], row["keeps"]) == ("payments", "400d")
    assert row["promisedUntil"]

    await asyncio.to_thread(Writer(quick, f"{here.namespace}-orders").write)
    [of] = lowered
    without = {key: value for key, value in of.items() if key != "allowShorterKeep"}
    await here.apply("MessagingCluster", CLUSTER, with_classes(quick, [without, *first_classes[1:]]))
    assert isinstance((await here.reconcile(orders))[orders], UserError)
    await here.reconcile(cluster)
    told = next(one["message"] for one in (await here.status(cluster))["conditions"] if one["type"] == "Ready")
    assert f"Topic {here.namespace}/orders keeps records for longer than 3d" in told
    assert "set allowShorterKeep: 3d" in told
    await here.apply("MessagingCluster", CLUSTER, with_classes(quick, [of, *first_classes[1:]]))
    await here.settle(orders)
    assert (await here.status(orders))["retention"]["keep"] == "3d"


async def test_a_record_with_a_far_future_timestamp_that_predates_the_class_is_reported(
    here: World, quick: KafkaCluster
) -> None:
    config = {"retention.ms": "2000", "message.timestamp.after.max.ms": str(2**62)}
    key = await here.apply("Topic", "ahead", {"replicas": 1, "config": config})
    await here.settle(key)
    await asyncio.to_thread(Writer(quick, "ahead").write, 86_400)
    await here.apply("Topic", "ahead", {"replicas": 1, "retention": {"class": "personal"}})
    await here.reconcile(key)
    [maximum] = [one for one in (await here.status(key))["conditions"] if one["type"] == "CeilingKept"]
    assert maximum["status"] == "False"
    assert f"offset 0 of {TopicPartition('ahead', 0)}" in maximum["message"]


async def test_a_compacted_topic_gets_a_class_and_stays_compacted(here: World) -> None:
    spec = {"replicas": 1, "config": {"cleanup.policy": "compact"}}
    key = await here.apply("Topic", "table", spec)
    await here.settle(key)
    await visible(here, "table", 1)
    await here.apply("Topic", "table", {**spec, "retention": {"class": "payments"}})
    await here.settle(key)
    expected = {"cleanup.policy": "compact", "min.compaction.lag.ms": "7000"}

    async def read_settings() -> dict[str, str | None]:
        settings = (await here.admin.describe_topic_configs({"table": list(expected)}))["table"]
        return {name: one.value for name, one in settings.items()}

    await eventually_equals(read_settings, expected)
    assert (await here.status(key))["retention"]["cleanupPolicy"] == "compact"


@pytest.mark.parametrize("policy", ["delete", "compact"])
async def test_the_guides_patches_empty_a_topic_and_leave_it_as_it_was(
    here: World, quick: KafkaCluster, policy: str
) -> None:
    section = text_of("topics.md").split("## Empty a topic")[1].split("\n## ")[0]
    shorten, _, restore = (shlex.split(line)[-1] for line in shell_lines(section))
    name = f"departures-{policy}"
    key = await here.apply("Topic", name, {"replicas": 1, "config": {"retention.ms": "7d", "cleanup.policy": policy}})
    await here.settle(key)
    writer = Writer(quick, name)
    await asyncio.to_thread(writer.write)

    await here.kube.patch(API_VERSION, *key, json.loads(shorten))
    await here.settle(key)
    await eventually_equals(lambda: read_first_offset(here, name), 1)

    await here.kube.patch(API_VERSION, *key, json.loads(restore.replace('"delete"', f'"{policy}"')))
    await here.settle(key)
    expected = {"retention.ms": "604800000", "cleanup.policy": policy}

    async def read_settings() -> dict[str, str | None]:
        settings = (await here.admin.describe_topic_configs({name: list(expected)}))[name]
        return {setting: found.value for setting, found in settings.items()}

    await eventually_equals(read_settings, expected)
    await asyncio.to_thread(writer.write)
    assert list(writer.written) == [0, 1]
    assert await here.condition(key) == ("True", "Ready")
