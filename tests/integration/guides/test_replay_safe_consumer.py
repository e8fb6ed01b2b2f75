"""The example consumer bills each order once, whatever happens to it, and whatever Sluice's real worker replays."""

import asyncio
import json
import signal
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest

from harness.integration.groups import committed, topic, visible
from harness.integration.replay import producer
from harness.integration.replay_world import apply, pod, reach_phase, started
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.scenarios.kafka import Read, read_topic
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.plan.kafka_types import NewTopic, TopicPartition
from tests.integration.support.billing import BillingProcess, query, running_billing

PRICES = {"chair": 4900, "table": 12000}
Record = tuple[str | None, str | None, bytes | None]
"""Key, the header event-id, and value."""


def order(event_id: str | None, customer: str, sequence: int, article: str = "chair") -> Record:
    value = {"customer": customer, "sequence": sequence, "article": article, "address": f"Dock {sequence}"}
    return customer, event_id, json.dumps(value).encode()


class Shop:
    """The example's topics, group and files, named after the test's namespace."""

    def __init__(self, here: World, kafka: KafkaCluster, folder: Path) -> None:
        self.here, self.kafka, self.folder, self.group = here, kafka, folder, here.namespace
        names = ("orders", "copies", "second-copies", "dlq", "invoices")
        self.orders, self.copies, self.second_copies, self.dlq, self.invoices = (f"{self.group}.{n}" for n in names)
        self.inputs = [self.orders, self.copies, self.second_copies]

    def consumer(self, interrupted: str = "", dead_letters: str = "") -> AbstractContextManager[BillingProcess]:
        names = ("--group", self.group, "--invoices", self.invoices, "--dead-letters", dead_letters or self.dlq)
        return running_billing(self.folder, *names, "--topics", *self.inputs, interrupted=interrupted)

    def set_prices(self, **more: int) -> None:
        (self.folder / "prices.json").write_text(json.dumps(PRICES | more))

    def write(self, records: Sequence[Record], *, aborted: bool = False) -> None:
        transactional = {"transactional.id": self.group} if aborted else {}
        client = producer(self.kafka, partitioner="murmur2_random", **transactional)
        if aborted:
            client.init_transactions(PATIENCE)
            client.begin_transaction()
        for key, event_id, value in records:
            client.produce(self.orders, value, key, headers={"event-id": event_id} if event_id else {})
        assert client.flush(PATIENCE) == 0
        if aborted:
            client.abort_transaction(PATIENCE)

    def read(self, name: str) -> list[Read]:
        return read_topic({"bootstrap.servers": self.kafka.bootstrap}, name)

    def event_ids(self, name: str) -> list[str]:
        return sorted((dict(record.headers)["event-id"] or b"").decode() for record in self.read(name))

    def customers(self) -> dict[str, tuple[int, str]]:
        rows = query(self.folder, "SELECT name, cents, address FROM customers")
        return {name: (cents, address) for name, cents, address in rows}

    async def consume(self, count: int) -> list[str]:
        """Run a consumer until it has handled ``count`` records and emptied its outbox; return their results."""
        with self.consumer() as billing:
            await self.wait_for(billing, count)
            return sorted(line.split("  ")[2].partition(":")[0] for line in billing.lines())

    async def wait_for(self, billing: BillingProcess, lines: int) -> None:
        await eventually(lambda: len(billing.lines()) >= lines, lambda: f"{lines} lines: {billing.lines()}", pause=0.2)
        await eventually(lambda: not query(self.folder, "SELECT * FROM outbox"), "an empty outbox", pause=0.2)

    async def crash(self, point: str) -> None:
        with self.consumer(f"SIGKILL {point}") as billing:
            assert await asyncio.to_thread(billing.process.wait, PATIENCE) == -signal.SIGKILL, (
                billing.errors.read_text()
            )

    async def replay(self, key: Key) -> dict[str, Any]:
        """Run a ReplayJob's worker, and return the final progress."""
        await started(self.here, key)
        code, summary = await asyncio.to_thread((await pod(self.here, key, self.folder / key.name, self.kafka)).run)
        assert code == 0, summary
        return dict((await reach_phase(self.here, key, "Completed"))["progress"])

    async def copy(self, name: str, source: str, target: str, provenance: str) -> int:
        repeating = {"ordering": "AcceptReordering", "accept": ["CopiedBefore"]}
        key = await apply(self.here, source, target, name, provenance=provenance, **repeating)
        return int((await self.replay(key))["records"])

    async def redrive(self, name: str, **redrive: Any) -> dict[str, Any]:
        spec = {
            "mode": "Redrive",
            "source": {"topic": self.dlq, "range": {"from": {"at": "Waiting"}}},
            "redrive": {"format": "Connect", "topics": [{"origin": origin} for origin in self.inputs], **redrive},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
        }
        return await self.replay(await self.here.apply("ReplayJob", name, spec))


@pytest.fixture
async def shop(outside: World, kafka: KafkaCluster, tmp_path: Path) -> Shop:
    made = Shop(outside, kafka, tmp_path)
    for name in (*made.inputs, made.dlq, made.invoices):
        await topic(outside, name, 3)
    (tmp_path / "secret").mkdir()
    address = {"bootstrap.servers": kafka.bootstrap}
    # The group soon notices a killed member. The consumer has to override the last two settings.
    consumer = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "isolation.level": "read_uncommitted"}
    consumer |= {"auto.offset.reset": "latest"}
    (tmp_path / "secret" / "librdkafka.json").write_text(json.dumps(address | consumer))
    (tmp_path / "secret" / "librdkafka-producer.json").write_text(json.dumps(address))
    made.set_prices()
    return made


BILLED, DEAD, SKIPPED = "billed", "dead letter", "skipped as a duplicate"


async def test_each_order_is_billed_once_through_a_copy_a_kill_a_redrive_and_a_rewind(shop: Shop) -> None:
    shop.write([order("aborted", "store-1", 9)], aborted=True)
    # Two customers, in different partitions, whose second orders fail. Only store-1's producer sets ids.
    articles = {1: "chair", 2: "lamp", 3: "table"}
    shop.write([order(f"order-{number}", "store-1", number, article) for number, article in articles.items()])
    shop.write([order(None, "store-3", number, article) for number, article in articles.items()])
    shop.write([("store-1", "poison", b"\xff not JSON")])
    assert len({record.partition for record in shop.read(shop.orders)}) == 2

    await shop.crash("before commit_offset")
    assert len(query(shop.folder, "SELECT * FROM processed")) == len(query(shop.folder, "SELECT * FROM outbox")) == 1
    assert await committed(shop.here, shop.group) == {}
    assert await shop.consume(7) == [BILLED] * 3 + [DEAD] * 3 + [SKIPPED]
    assert shop.customers() == dict.fromkeys(("store-1", "store-3"), (16_900, "Dock 3"))

    group = {"groupId": shop.group, "topics": shop.inputs, "deadLetters": {"topic": shop.dlq, "format": "Connect"}}
    key = await shop.here.apply("ConsumerGroup", "billing", group)
    await shop.here.settle(key)
    assert (await shop.here.status(key))["deadLetters"]["reasons"] == ["UnknownArticle", "InvalidOrder"]

    # The failed orders fail again as copies, so each has two dead letters, from two topics.
    assert await shop.copy("copy", shop.orders, shop.copies, "Headers") == 7
    assert await shop.consume(7) == [DEAD] * 3 + [SKIPPED] * 4

    shop.set_prices(lamp=2500)
    assert (await shop.redrive("redrive"))["records"] == 6
    assert await shop.consume(6) == [BILLED] * 2 + [DEAD] * 2 + [SKIPPED] * 2
    final = dict.fromkeys(("store-1", "store-3"), (19_400, "Dock 3"))
    assert shop.customers() == final

    # The poison record's dead letters have kept their count of replays, so it doesn't circle for ever.
    assert (await shop.redrive("once-more", maxReplays=1))["exhausted"] == 2

    rewind = {"group": shop.group, "to": {"at": "Earliest"}, "waitForInactiveSeconds": 60}
    await reach_phase(
        shop.here, await shop.here.apply("ReplayJob", "back", {"mode": "Rewind", "rewind": rewind}), "Completed"
    )
    assert await shop.consume(20) == [DEAD] * 4 + [SKIPPED] * 16
    assert shop.customers() == final
    invoices = shop.event_ids(shop.invoices)
    assert len(invoices) == len(set(invoices)) == 6
    assert sum(json.loads(record.value or b"")["cents"] for record in shop.read(shop.invoices)) == 2 * 19_400


async def test_a_derived_id_recognizes_the_copies_that_the_guide_lists(shop: Shop) -> None:
    shop.write([order("order-1", "with-id", 1), order(None, "without-id", 1)])
    assert await shop.consume(2) == [BILLED] * 2
    copies = [
        ("marked", shop.orders, shop.copies, "Headers", SKIPPED),
        ("marked-then-plain", shop.copies, shop.second_copies, "None", SKIPPED),
        ("marked-twice", shop.copies, shop.second_copies, "Headers", BILLED),
        ("plain", shop.orders, shop.second_copies, "None", BILLED),
    ]
    with shop.consumer() as billing:
        for number, (name, source, target, provenance, result) in enumerate(copies, 1):
            assert await shop.copy(name, source, target, provenance) == 2
            await shop.wait_for(billing, 2 * number)
            results = {"order-1" in line: line.split("  ")[2] for line in billing.lines()[-2:]}
            assert results == {True: SKIPPED, False: result}, name


async def test_a_different_order_at_a_reused_offset_is_not_treated_as_a_duplicate(shop: Shop) -> None:
    shop.write([order(None, "store-1", 1)])
    assert await shop.consume(1) == [BILLED]
    (first,) = shop.read(shop.orders)

    # As after a restore: the topic has its name, but other records at its offsets.
    await shop.here.admin.delete_topics([shop.orders])

    async def is_created_again() -> bool:
        return (await shop.here.admin.create_topics([NewTopic(shop.orders, 3, 1)]))[shop.orders] is None

    await eventually(is_created_again)
    await visible(shop.here, shop.orders, 3)
    shop.write([order(None, "store-1", 2)])
    assert [(record.partition, record.offset) for record in shop.read(shop.orders)] == [(first.partition, 0)]
    shop.group += ".after"
    assert await shop.consume(1) == [BILLED]


async def test_crashes_in_the_transaction_and_in_the_outbox_lose_nothing(shop: Shop) -> None:
    shop.write([order("order-1", "store-1", 1), order("order-2", "store-1", 2)])
    await shop.crash("after update_customer")
    assert (shop.customers(), query(shop.folder, "SELECT * FROM processed")) == ({}, [])
    await shop.crash("after send")
    assert await shop.consume(1) == [BILLED]
    assert shop.customers() == {"store-1": (9800, "Dock 2")}
    assert shop.event_ids(shop.invoices) == ["invoice-for-order-1"] * 2 + ["invoice-for-order-2"]


async def test_an_offset_is_committed_only_after_its_dead_letter_is_acknowledged(shop: Shop) -> None:
    tiny = f"{shop.group}.tiny"
    await shop.here.admin.create_topics([NewTopic(tiny, 1, 1, (("max.message.bytes", "100"),))])
    await visible(shop.here, tiny, 1)
    shop.write([("store-1", "tombstone", None)])
    with shop.consumer(dead_letters=tiny) as billing:
        assert await asyncio.to_thread(billing.process.wait, PATIENCE) == 1
        assert "MSG_SIZE_TOO_LARGE" in billing.errors.read_text()
    await shop.crash("after send_dead_letter")
    assert (await committed(shop.here, shop.group), shop.event_ids(shop.dlq)) == ({}, ["tombstone"])

    assert await shop.consume(1) == [DEAD]
    (record,) = shop.read(shop.orders)
    assert await committed(shop.here, shop.group) == {TopicPartition(shop.orders, record.partition): 1}
    assert [letter.content[:3] for letter in shop.read(shop.dlq)] == [record.content[:3]] * 2


async def test_a_member_that_loses_its_partition_in_the_middle_of_a_record_bills_nothing_twice(shop: Shop) -> None:
    shop.write([order(f"order-{number}", "store-1", number) for number in (1, 2, 3)])
    with shop.consumer("SIGSTOP before apply_once") as slow:
        state = Path(f"/proc/{slow.process.pid}/status")
        await eventually(lambda: "T (stopped)" in state.read_text(), "the first member has a record", pause=0.2)
        assert await shop.consume(3) == [BILLED] * 3
        offsets = await committed(shop.here, shop.group)

        slow.process.send_signal(signal.SIGCONT)
        await shop.wait_for(slow, 2)
        assert "offset not committed" in slow.lines()[0]
        assert slow.lines()[1].endswith(f"order-1  {SKIPPED}")
        assert await committed(shop.here, shop.group) == offsets

        shop.write([order("order-4", "store-1", 4)])
        await eventually(lambda: slow.lines()[-1].endswith(f"order-4  {BILLED}"), "it has joined again", pause=0.2)
    assert shop.customers() == {"store-1": (4 * 4900, "Dock 4")}
