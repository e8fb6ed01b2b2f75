"""Workloads with 10,000 objects. The unit tests check their results, and ``bench/times`` times the event loop's steps.

Each workload enters the context manager ``timed`` for the part that the benchmark measures.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager

from harness.simulated_engine.many_objects import (
    add_ready_node,
    change_all_unheard,
    count_successes,
    make_crowded_world,
    make_scan_due,
    put_many,
    put_topics,
    work_off,
)
from harness.simulated_engine.world import spy_on, until
from harness.simulation.kafka import Acl
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync

Workload = Callable[[AbstractAsyncContextManager[None]], Awaitable[None]]

NAMES = [f"t{number}" for number in range(10_000)]
TOPIC = {"partitions": 1, "replicas": 1}


async def half_of_ten_thousand_topics_are_deleted_at_once(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_many(world, "Topic", NAMES, TOPIC)
    loop.set_leading(True)
    for key in keys[:5_000]:
        world.delete(key)
    async with timed:
        await work_off(world, loop)
    assert count_successes(world, "Topic") >= 5_000


async def half_of_ten_thousand_topics_are_deleted_with_their_records(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_topics(world, NAMES, {**TOPIC, "deletionPolicy": "Delete"})
    loop.set_leading(True)
    for key in keys[:5_000]:
        world.delete(key)
    async with timed:
        await work_off(world, loop)
    assert len(world.topic_names) == 5_000


async def two_thousand_users_are_looked_at_when_a_node_becomes_ready(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_many(world, "User", [f"u{number}" for number in range(2_000)], {"authentication": "SCRAM-SHA-512"})
    world.kafka.acls = [
        Acl("Topic", f"t{number}", "Literal", f"User:{key.name}", "*", operation, "Allow")
        for key in keys
        for number in range(4)
        for operation in ("Read", "Describe")
    ]
    loop.set_leading(True)
    add_ready_node(world)
    async with timed:
        await work_off(world, loop)
    assert loop.reconciled >= 2_000


async def a_thousand_groups_are_deleted_at_once(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_many(world, "ConsumerGroup", NAMES, {"topics": ["orders"]})
    loop.set_leading(True)
    for key in keys[:1_000]:
        world.delete(key)
    async with timed:
        await work_off(world, loop)
    assert count_successes(world, "ConsumerGroup") >= 1_000


async def whoever_uses_a_cluster_is_to_be_looked_at_again(timed) -> None:
    world, loop, _ = make_crowded_world()
    put_many(world, "Topic", NAMES, TOPIC)
    loop.set_leading(True)
    async with timed:
        add_ready_node(world)
        assert loop.queued < len(NAMES), "they are queued over many steps"
        await until(lambda: loop.queued == len(NAMES))


async def a_hundred_topics_are_admitted_beside_ten_thousand(timed) -> None:
    world, _, edge = make_crowded_world()
    keys = put_many(world, "Topic", NAMES, TOPIC)
    world.put("Topic", "a.b", TOPIC)
    edge.review(world.get(keys[0]), None)
    bodies = [world.get(key) for key in keys[:100]]
    async with timed:
        for body in bodies:
            assert not edge.review(body, None).refusals
    colliding = world.get(world.put("Topic", "c", {**TOPIC, "topicName": "a_b"}))
    assert "collides" in edge.review(colliding, None).refusals[0]


async def a_new_leader_begins_with_all_topics(timed) -> None:
    world, loop, _ = make_crowded_world()
    put_many(world, "Topic", NAMES, TOPIC)
    async with timed:
        ReconcileLoop.set_leading(loop, True)
        assert loop.queued < len(NAMES), "they are queued over many steps"
        await until(lambda: loop.queued == len(NAMES))


async def ten_thousand_topics_are_scanned_for_changes_by_others(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_topics(world, NAMES, TOPIC)
    loop.set_leading(True)
    make_scan_due(world, loop, keys[0])
    fingerprints = spy_on(await world.admin(), "topics_fingerprint")
    descriptions = spy_on(await world.admin(), "each_topic")
    async with timed:
        await work_off(world, loop)
    assert fingerprints.await_count == 1
    assert descriptions.await_count >= 50


async def a_scan_comes_while_ten_thousand_topics_wait_for_their_deletion(timed) -> None:
    world, loop, _ = make_crowded_world()
    keys = put_topics(world, NAMES, TOPIC)
    for key in keys[1:]:
        world.delete(key)
    loop.set_leading(True)
    make_scan_due(world, loop, keys[0])
    fingerprints = spy_on(await world.admin(), "topics_fingerprint")
    async with timed:
        await work_off(world, loop)
    assert fingerprints.await_count == 1


async def a_resync_finds_ten_thousand_changes_that_no_event_has_told_yet(timed) -> None:
    world, loop, _ = make_crowded_world()
    put_topics(world, NAMES, TOPIC)
    loop.set_leading(True)
    change_all_unheard(world, "Topic", {"partitions": 2})
    resync = Resync(world.context.kube, world.context.index, loop, namespaces=(), interval=600)
    steps = 0
    async with timed:
        running = asyncio.create_task(resync.compare_now())
        while not running.done():
            steps += 1
            await asyncio.sleep(0)
        await running
    assert {body["spec"]["partitions"] for body in world.context.index.list("Topic")} == {2}
    assert steps > 50, "they are taken in over many steps"


WORKLOADS: tuple[Workload, ...] = (
    half_of_ten_thousand_topics_are_deleted_at_once,
    half_of_ten_thousand_topics_are_deleted_with_their_records,
    two_thousand_users_are_looked_at_when_a_node_becomes_ready,
    a_thousand_groups_are_deleted_at_once,
    whoever_uses_a_cluster_is_to_be_looked_at_again,
    a_hundred_topics_are_admitted_beside_ten_thousand,
    a_new_leader_begins_with_all_topics,
    ten_thousand_topics_are_scanned_for_changes_by_others,
    a_scan_comes_while_ten_thousand_topics_wait_for_their_deletion,
    a_resync_finds_ten_thousand_changes_that_no_event_has_told_yet,
)
