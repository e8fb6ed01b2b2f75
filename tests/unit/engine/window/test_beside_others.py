"""Deletion windows beside holds, and beside the ACLs of an external cluster."""

import pytest

from harness.simulated_engine.world import World
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding
from sluice.plan.window.write_block_and_settings import deny_write_acl
from tests.unit.engine.window.holds import hold, release
from tests.unit.engine.window.windows import (
    EXTERNAL,
    list_windows,
    make_window_world,
    open_window,
    put_used_topic,
    read_config,
    restore_topic,
    settle_all,
)

STOP = deny_write_acl("orders")
CLIENT = AclBinding("Topic", "orders", "Literal", "User:shop", "*", "Read", "Allow")


# Holds


async def test_a_held_topic_outlasts_its_window_and_goes_with_its_last_hold(world: World) -> None:
    window = await open_window(world)
    case = hold(world)
    await settle_all(world, days=31)
    assert (world.deleted_topics, world.condition(window)) == ([], ("True", "Held"))
    assert "When the last hold ends, Sluice deletes topic orders with all records, as soon as" in world.message(case)
    release(world, case)
    await settle_all(world)
    assert (world.deleted_topics, world.acls) == (["orders"], set())


@pytest.mark.parametrize("first", ["restore", "release"])
async def test_hold_and_window_leave_each_others_rules_and_settings(world: World, first: str) -> None:
    key = await put_used_topic(world)
    before = dict(read_config(world))
    case = hold(world)
    await settle_all(world)
    world.delete(key)
    await settle_all(world)
    ends = {"restore": lambda: restore_topic(world, list_windows(world)[0]), "release": lambda: release(world, case)}
    ends.pop(first)()
    await settle_all(world)
    config = read_config(world)
    if first == "restore":
        assert (world.acls, config["cleanup.policy"]) == (cluster_deny_acls() | topic_deny_acls("orders"), "")
    else:
        assert (world.acls, config["retention.ms"]) == ({STOP}, "-1")
    ends.popitem()[1]()
    await settle_all(world)
    await settle_all(world, days=7)  # for consumers to catch up
    assert (world.acls, read_config(world)) == (set(), before)


# External clusters


async def test_no_first_acl_is_created_on_an_external_cluster_and_the_condition_says_so() -> None:
    world = make_window_world(EXTERNAL)
    window = await open_window(world)
    assert (world.acls, world.condition(window)) == (set(), ("True", "Watched"))
    assert "Producers can still write, because the topic has no ACLs" in world.message(window)
    assert read_config(world)["retention.ms"] == "-1"
    world.kafka.store_acl(CLIENT)
    await settle_all(world)
    assert (world.acls, world.condition(window)) == ({CLIENT, STOP}, ("True", "Enforced"))


async def test_on_msk_with_iam_no_acl_stops_producers_and_the_condition_says_so() -> None:
    world = make_window_world(EXTERNAL)
    world.log_in_by_iam()
    world.kafka.store_acl(CLIENT)
    window = await open_window(world)
    assert (world.acls, world.condition(window)) == ({CLIENT}, ("True", "Watched"))
    assert "Producers can still write, because MSK doesn't apply ACLs" in world.message(window)


async def test_without_an_authorizer_records_and_offsets_are_kept_all_the_same() -> None:
    world = make_window_world(EXTERNAL)
    world.kafka.authorizer = False
    window = await open_window(world)
    assert "because this Kafka cluster has no authorizer" in world.message(window)
    assert "All records are kept. The offsets of 1 group are saved" in world.message(window)


async def test_somebody_elses_rule_against_producers_stays_after_a_restore(world: World) -> None:
    world.kafka.store_acl(STOP)
    restore_topic(world, await open_window(world))
    await settle_all(world)
    assert world.acls == {STOP}
