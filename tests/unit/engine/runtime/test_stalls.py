"""Work on 10,000 objects is done whole. ``bench/times`` runs these stories, and times each step of the event loop."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext
from unittest.mock import AsyncMock

import kopf
import pytest

from sluice.engine.runtime.loop import Workers
from sluice.engine.runtime.resync import Resync
from sluice.handlers.admission import judged
from sluice.kube.client import Listing
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.engine_fakes import until
from tests.unit.engine.scale_fakes import Town

NAMES = [f"t{number}" for number in range(10_000)]
TOPIC = {"partitions": 1, "replicas": 1}


@pytest.fixture
def timed():
    """Marks the part of a story that the benchmark times."""
    return nullcontext()


async def test_half_of_ten_thousand_topics_are_deleted_at_once(timed) -> None:
    town = Town()
    keys = town.people("Topic", NAMES, TOPIC)
    town.workers.lead(True)
    for key in keys[:5_000]:
        town.delete(key)
    async with timed:
        await town.look()
    assert town.successes("Topic") >= 5_000


async def test_half_of_ten_thousand_topics_are_deleted_with_their_records(timed) -> None:
    town = Town()
    keys = town.topics(NAMES, {**TOPIC, "deletionPolicy": "Delete"})
    town.workers.lead(True)
    for key in keys[:5_000]:
        town.delete(key)
    async with timed:
        await town.look()
    assert len(town.kafka.topics) == 5_000


async def test_two_thousand_users_are_looked_at_when_a_node_becomes_ready(timed) -> None:
    town = Town()
    keys = town.people("User", [f"u{number}" for number in range(2_000)], {"authentication": "SCRAM-SHA-512"})
    town.kafka.acls = {
        AclBinding("Topic", f"t{number}", "Literal", f"User:{key.name}", "*", operation, "Allow")
        for key in keys
        for number in range(4)
        for operation in ("Read", "Describe")
    }
    town.workers.lead(True)
    town.restarted()
    async with timed:
        await town.look()
    assert town.workers.reconciled >= 2_000


async def test_a_thousand_groups_are_deleted_at_once(timed) -> None:
    town = Town()
    keys = town.people("ConsumerGroup", NAMES, {"topics": ["orders"]})
    town.workers.lead(True)
    for key in keys[:1_000]:
        town.delete(key)
    async with timed:
        await town.look()
    assert town.successes("ConsumerGroup") >= 1_000


async def test_whoever_uses_a_cluster_is_to_be_looked_at_again(timed) -> None:
    town = Town()
    town.people("Topic", NAMES, TOPIC)
    town.workers.lead(True)
    async with timed:
        town.restarted()
        assert town.workers.queued < len(NAMES), "they are queued over many steps"
        await until(lambda: town.workers.queued == len(NAMES))


async def test_a_hundred_topics_are_admitted_beside_ten_thousand(timed) -> None:
    town = Town()
    keys = town.people("Topic", NAMES, TOPIC)
    town.put("Topic", "a.b", TOPIC)
    judged(town.edge, town.kube.objects[keys[0]], None)
    async with timed:
        for key in keys[:100]:
            judged(town.edge, town.kube.objects[key], None)
    colliding = town.kube.objects[town.put("Topic", "c", {**TOPIC, "topicName": "a_b"})]
    with pytest.raises(kopf.AdmissionError, match="collides"):
        judged(town.edge, colliding, None)


async def test_a_new_leader_begins_with_all_topics(timed) -> None:
    town = Town()
    town.people("Topic", NAMES, TOPIC)
    async with timed:
        Workers.lead(town.workers, True)
        assert town.workers.queued < len(NAMES), "they are queued over many steps"
        await until(lambda: town.workers.queued == len(NAMES))


async def test_ten_thousand_topics_are_scanned_for_changes_by_others(timed) -> None:
    town = Town()
    keys = town.topics(NAMES, TOPIC)
    town.workers.lead(True)
    town.scan(keys[0])
    async with timed:
        await town.look()
    assert town.kafka.asked["fingerprint"] == 1
    assert town.kafka.asked["topics"] >= 50


async def test_a_scan_comes_while_ten_thousand_topics_wait_for_their_deletion(timed) -> None:
    town = Town()
    keys = town.topics(NAMES, TOPIC)
    for key in keys[1:]:
        town.delete(key)
    town.workers.lead(True)
    town.scan(keys[0])
    async with timed:
        await town.look()
    assert town.kafka.asked["fingerprint"] == 1


async def test_a_resync_finds_ten_thousand_changes_that_no_event_has_told_yet(timed) -> None:
    town = Town()
    keys = town.topics(NAMES, TOPIC)
    town.workers.lead(True)
    changed = [
        town.kube.put({**town.kube.objects[key], "spec": {**town.kube.objects[key]["spec"], "partitions": 2}})
        for key in keys
    ]
    kube = AsyncMock()
    kube.listing.side_effect = lambda _, kind, *__, **___: Listing(
        changed if kind == "Topic" else [], town.kube.version
    )
    resync = Resync(kube, town.context.index, town.workers, namespaces=(), interval=600)
    steps = 0
    async with timed:
        running = asyncio.create_task(resync.once())
        while not running.done():
            steps += 1
            await asyncio.sleep(0)
        await running
    assert {body["spec"]["partitions"] for body in town.context.index.list("Topic")} == {2}
    assert steps > 50, "they are taken in over many steps"
