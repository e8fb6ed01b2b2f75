"""On a real Kafka: records wait for their groups, changes show their effect, and late records are reported."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import pytest
from confluent_kafka import Producer

from harness.integration import groups
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.plan.kafka_types import TopicPartition
from tests.integration.support.commands import sluice
from tests.integration.support.retention_classes import quick, read_first_offset, with_classes

__all__ = ["quick"]

DAY: Final = 86_400
CLASSES: Final = [
    {"name": "standard", "keep": "7d"},
    {"name": "short", "keep": "1s"},
    {"name": "archive", "keep": "7d", "atLeast": "5d", "lateRecords": "Accept"},
]
KEPT: Final = "KeptUntilConsumed"


@pytest.fixture
async def here(kubeconfig: Path, quick: KafkaCluster) -> AsyncIterator[World]:
    """A namespace whose cluster has classes, with a clock that runs."""
    async with open_world(kubeconfig, quick, with_classes(quick, CLASSES)) as made:
        made.context.clock = lambda: datetime.now(UTC)
        yield made


async def write(kafka: KafkaCluster, topic: str, *ages_in_days: float, transactional: bool = False) -> None:
    """Write a record of each age, each in a batch of its own."""

    def produce() -> None:
        own = {"transactional.id": topic} if transactional else {}
        producer = Producer({"bootstrap.servers": kafka.bootstrap, **own})
        if transactional:
            producer.init_transactions(60)
            producer.begin_transaction()
        for age in ages_in_days:
            producer.produce(topic, b"x" * 1000, timestamp=int((time.time() - age * DAY) * 1000))
            assert producer.flush(PATIENCE) == 0
        if transactional:
            producer.commit_transaction(60)

    await asyncio.to_thread(produce)


async def write_undated(kafka: KafkaCluster, topic: str, count: int) -> None:
    """Write records without a timestamp."""

    def produce() -> None:
        producer = Producer({"bootstrap.servers": kafka.bootstrap})
        for _ in range(count):
            producer.produce(topic, b"undated", timestamp=-1)
        assert producer.flush(PATIENCE) == 0

    await asyncio.to_thread(produce)


async def kept(here: World, name: str, of: str = "standard", **rule: Any) -> Key:
    retention = {"class": of, "untilConsumedBy": {"groups": [name], "atMost": "7d", **rule}}
    key = await here.apply("Topic", name, {"replicas": 1, "retention": retention})
    await reconcile_until_message(here, key, KEPT, "")
    return key


async def reconcile_until_message(here: World, key: Key, type_: str, words: str) -> str:
    """Reconcile until a condition is known and has some words."""

    async def message() -> str:
        await here.reconcile(key)
        found = [one for one in (await here.status(key)).get("conditions", ()) if one["type"] == type_]
        return next((one["message"] for one in found if one["status"] != "Unknown" and words in one["message"]), "")

    return await eventually(message)


async def commit(here: World, name: str, offset: int) -> None:
    await groups.commit(here, name, {TopicPartition(name, 0): offset})


async def printed(here: World, kubeconfig: Path, command: str, *flags: str) -> str:
    running = asyncio.create_task(sluice(kubeconfig, "retention", command, CLUSTER, "-n", here.namespace, *flags))
    while not running.done():
        await here.reconcile(Key("MessagingCluster", here.namespace, CLUSTER))
        await asyncio.wait([running], timeout=0.3)
    code, output, errors = await running
    assert (code, errors) == (0, "")
    return output


async def test_consumed_records_without_a_timestamp_are_kept_and_the_condition_reports_why(
    here: World, quick: KafkaCluster
) -> None:
    key = await kept(here, "readings")
    await write_undated(quick, "readings", 10)
    await write(quick, "readings", 0)
    await commit(here, "readings", 11)
    await reconcile_until_message(here, key, KEPT, "In partition 0, records have no timestamp")
    await here.settle(key)
    assert await read_first_offset(here, "readings") == 0


async def test_old_records_are_kept_until_they_are_consumed_and_removing_the_rule_reports_its_effect(
    here: World, quick: KafkaCluster, kubeconfig: Path
) -> None:
    key = await kept(here, "orders", whileDiskBelow="99%")
    await here.settle(await here.apply("Topic", "plain", {"replicas": 1, "retention": {"class": "standard"}}))
    for name in ("orders", "plain"):
        await write(quick, name, 9, 9, 8, 8)
    # Without the operator, Kafka deletes the records of the other topic only.
    await eventually(lambda: read_first_offset(here, "plain"))
    await write(quick, "orders", 1)
    await reconcile_until_message(here, key, KEPT, "are kept for group orders")
    assert await read_first_offset(here, "orders") == 0

    await commit(here, "orders", 1)
    await here.settle(key)
    assert await read_first_offset(here, "orders") == 1
    row = {row["topic"]: row for row in json.loads(await printed(here, kubeconfig, "report", "-o", "json"))}["orders"]
    assert row["keeps"] == "7d, unconsumed 14d"

    await here.apply("Topic", "orders", {"replicas": 1, "retention": {"class": "standard"}})
    refusal = (await here.reconcile(key))[key]
    assert isinstance(refusal, UserError)
    assert (
        "This deletes up to 3 records (about 3.9Ki). Some of them are still needed by group orders" in refusal.message
    )
    [row] = json.loads(await printed(here, kubeconfig, "changes", "-o", "json"))
    assert (row["topic"], row["records"], row["groups"]) == ("orders", 3, ["orders"])

    await kept(here, "orders", whileDiskBelow="99%")
    await commit(here, "orders", 5)
    await reconcile_until_message(here, key, KEPT, "no record older than 7d is waiting to be consumed")
    assert await read_first_offset(here, "orders") == 4


async def test_unconsumed_records_older_than_keep_are_deleted_and_reported_when_the_disk_is_full(
    here: World, quick: KafkaCluster
) -> None:
    key = await kept(here, "filling", whileDiskBelow="1%")
    await write(quick, "filling", 9, 8, 1)
    message = await reconcile_until_message(here, key, KEPT, "up to 2 unconsumed records were deleted")
    assert "(whileDiskBelow: 1%), so Sluice stopped waiting for group filling" in message
    assert await read_first_offset(here, "filling") == 2


async def test_unconsumed_records_that_kafka_deletes_at_the_limit_are_reported_after_an_operator_restart(
    here: World, quick: KafkaCluster
) -> None:
    key = await kept(here, "capped")
    await write(quick, "capped", 15)
    await eventually(lambda: read_first_offset(here, "capped"))
    here.restart_reconcilers()
    await reconcile_until_message(here, key, KEPT, "up to 1 unconsumed record was deleted")
    assert await here.condition(key, KEPT) == ("False", "UnconsumedDeleted")


async def test_a_group_at_the_last_commit_marker_has_consumed_everything_and_keeps_its_offset(
    here: World, quick: KafkaCluster
) -> None:
    key = await kept(here, "marked", "short")
    await write(quick, "marked", 0, 0, transactional=True)
    await reconcile_until_message(here, key, KEPT, "are kept for group marked")
    await commit(here, "marked", 2)

    async def marker_is_old() -> bool:
        await here.settle(key)
        return bool(
            (await here.status(key))["retentionWatch"].get("dueAt") is None and await read_first_offset(here, "marked")
        )

    await eventually(marker_is_old)
    here.context.clock = lambda: datetime.fromtimestamp(time.time() + 60, UTC)
    await here.settle(key)
    assert await read_first_offset(here, "marked") == 2
    assert (
        await reconcile_until_message(here, key, KEPT, "")
        == "no record older than 1s is waiting to be consumed by group marked"
    )


async def test_a_backfill_that_kafka_accepts_and_then_deletes_is_reported(here: World, quick: KafkaCluster) -> None:
    key = await here.apply("Topic", "archive", {"replicas": 1, "retention": {"class": "archive"}})
    await reconcile_until_message(here, key, "FloorKept", "found no record")
    await write(quick, "archive", 300)
    await eventually(lambda: read_first_offset(here, "archive"))
    await write(quick, "archive", 3, 1)
    await reconcile_until_message(here, key, "FloorKept", "up to 2 records were written with old timestamps")
    assert await here.condition(key, "FloorKept") == ("False", "LateRecords")
