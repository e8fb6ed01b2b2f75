"""With 10,000 objects the event loop never stands still: leadership, admission and other clusters depend on it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import AsyncMock

from sluice.engine.runtime.loop import Workers
from sluice.engine.runtime.resync import Resync
from sluice.handlers.admission import judged
from sluice.kube.client import Listing
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.scale_fakes import Town, limit, steps, uncollected

NAMES = [f"t{number}" for number in range(10_000)]
TOPIC = {"partitions": 1, "replicas": 1}


@contextmanager
def at_once() -> Iterator[None]:
    """What is done in one step of the event loop."""
    with uncollected():
        begun = time.thread_time()
        yield
        took = time.thread_time() - begun
    assert took < limit()


async def test_half_of_ten_thousand_topics_are_deleted_at_once() -> None:
    town = Town()
    keys = town.people("Topic", NAMES, TOPIC)
    town.workers.lead(True)
    for key in keys[:5_000]:
        town.delete(key)
    longest = await town.look()
    assert longest[0][0] < limit(), longest[:5]


async def test_half_of_ten_thousand_topics_are_deleted_with_their_records() -> None:
    town = Town()
    keys = town.topics(NAMES, {**TOPIC, "deletionPolicy": "Delete"})
    town.workers.lead(True)
    for key in keys[:5_000]:
        town.delete(key)
    longest = await town.look()
    assert len(town.kafka.topics) == 5_000
    assert longest[0][0] < limit(), longest[:5]


async def test_two_thousand_users_are_looked_at_when_a_node_becomes_ready() -> None:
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
    longest = await town.look()
    assert town.workers.reconciled >= 2_000
    assert longest[0][0] < limit(), longest[:5]


async def test_a_thousand_groups_are_deleted_at_once() -> None:
    town = Town()
    keys = town.people("ConsumerGroup", NAMES, {"topics": ["orders"]})
    town.workers.lead(True)
    for key in keys[:1_000]:
        town.delete(key)
    longest = await town.look()
    assert longest[0][0] < limit(), longest[:5]


async def test_whoever_uses_a_cluster_is_to_be_looked_at_again() -> None:
    town = Town()
    town.people("Topic", NAMES, TOPIC)
    town.workers.lead(True)
    with at_once():
        town.restarted()


async def test_a_hundred_topics_are_admitted_beside_ten_thousand() -> None:
    town = Town()
    keys = town.people("Topic", NAMES, TOPIC)
    judged(town.edge, town.kube.objects[keys[0]], None)
    with at_once():
        for key in keys[:100]:
            judged(town.edge, town.kube.objects[key], None)


async def test_a_new_leader_begins_with_all_topics() -> None:
    town = Town()
    town.people("Topic", NAMES, TOPIC)
    with at_once():
        Workers.lead(town.workers, True)


async def test_ten_thousand_topics_are_scanned_for_changes_by_others() -> None:
    town = Town()
    keys = town.topics(NAMES, TOPIC)
    town.workers.lead(True)
    town.scan(keys[0])
    longest = await town.look()
    assert town.kafka.asked["fingerprint"] == 1
    assert town.kafka.asked["topics"] >= 50
    assert longest[0][0] < limit(), longest[:5]


async def test_a_scan_comes_while_ten_thousand_topics_wait_for_their_deletion() -> None:
    town = Town()
    keys = town.topics(NAMES, TOPIC)
    for key in keys[1:]:
        town.delete(key)
    town.workers.lead(True)
    town.scan(keys[0])
    longest = await town.look()
    assert town.kafka.asked["fingerprint"] == 1
    assert longest[0][0] < limit(), longest[:5]


async def test_a_resync_finds_ten_thousand_changes_that_no_event_has_told_yet() -> None:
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
    with uncollected(), steps() as longest:
        await asyncio.create_task(resync.once())
    assert {body["spec"]["partitions"] for body in town.context.index.list("Topic")} == {2}
    assert len(longest) > 50, "they are taken in over many steps"
    assert longest[0][0] < limit(), longest[:5]
