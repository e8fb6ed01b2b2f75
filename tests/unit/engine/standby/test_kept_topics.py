"""A standby keeps a topic that has left the archive, until the primary confirms that this was intended."""

from dataclasses import replace

from harness.simulated_engine.world import CLUSTER
from sluice.archive.erased_keys import erase_key
from sluice.journal import ledger
from sluice.plan.archive.commits import PartitionId
from tests.support.restore_points import take_point
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.standby.standbys import (
    PRIMARY,
    change_handover,
    check_copy,
    find_topic_id,
    follow,
    promote,
    read_handover,
    read_standby,
    start_standby,
)


async def archive_without_orders(world):
    """The primary's operator can't see the topic, so it no longer gives it to the archive writer."""
    await pass_time(world, 1)
    names = {find_topic_id(world.primary, "clicks"): "clicks"}
    await take_point(world.bucket().open, PRIMARY, world.primary.cluster_id, names, world.folder)
    return await advance(world, 2)


async def hide_orders(world):
    world.kafka.create_topic("clicks", 1)
    primary = await start_standby(world)
    await archive_without_orders(world)
    return primary


@story
async def test_a_hidden_topic_is_kept_for_good_and_prevents_a_switchover(world):
    primary = await hide_orders(world)
    until = read_standby(world)["completeUntil"]
    await pass_time(world, 3 * 86_400)
    await restart_operator(world)
    primary.produce("clicks", 0, b"later")
    await archive_without_orders(world)
    assert (read_records(world.kafka), world.deleted_topics) == (read_records(primary), [])
    assert read_records(world.kafka, "clicks") == read_records(primary, "clicks")
    standby = read_standby(world)
    (blocker,) = standby["switchoverBlockers"]
    assert blocker.startswith("the archive no longer includes topic orders")
    assert (standby["completeUntil"], "failoverBlockers" in standby) == (until, False)
    assert (await read_handover(world)).kept_topics == {
        world.kafka.cluster_id: {find_topic_id(primary, "orders"): "orders"}
    }
    promote(world)
    await advance(world, 1)
    assert ((await read_handover(world)).stage, world.condition(CLUSTER)) == ("Open", ("False", "RestoreBlocked"))


@story
async def test_only_the_confirmation_of_its_own_id_deletes_a_topic(world):
    primary = await hide_orders(world)
    report = (await read_handover(world)).primary
    await change_handover(world, primary=replace(report, removed_topics=(find_topic_id(primary, "clicks"), "other")))
    await advance(world, 1)
    assert world.deleted_topics == []
    await change_handover(world, primary=replace(report, removed_topics=(find_topic_id(primary, "orders"),)))
    await advance(world, 2)
    assert (world.deleted_topics, (await read_handover(world)).kept_topics) == (["orders"], {})
    assert "switchoverBlockers" not in read_standby(world)


@story
async def test_with_a_primary_of_the_fourth_release_a_person_deletes_the_topic(world):
    await hide_orders(world)
    await change_handover(world, kept_topics={})  # that release drops the list, and confirms nothing
    await advance(world, 1)
    assert "has release 0.6.0 or later" in read_standby(world)["switchoverBlockers"][0]
    assert (await read_handover(world)).kept_topics
    world.kafka.delete_topic("orders")
    await advance(world, 2)
    assert ("switchoverBlockers" in read_standby(world), (await read_handover(world)).kept_topics) == (False, {})


@story
async def test_a_topic_that_returns_is_filled_again_because_the_archive_has_missed_its_changes(world):
    primary = await hide_orders(world)
    primary.topics["orders"].partitions[1].elect_unclean(0)
    primary.produce("orders", 1, b"other 0", b"other 1", b"other 2")
    await follow(world)
    await follow(world)
    check_copy(world)
    assert world.find_events("Following") == [
        "the standby fills topic orders again, because it wasn't archived for some time"
    ]
    assert "switchoverBlockers" not in read_standby(world)


@story
async def test_a_failover_opens_a_kept_topic_with_its_groups_and_lists_it(world):
    primary = await hide_orders(world)
    promote(world, "Failover")
    result = await advance(world)
    assert (result["phase"], read_standby(world)["incomplete"]) == ("Completed", ["orders"])
    assert "topic orders left the archive" in str(result["warnings"])
    assert read_records(world.kafka) == read_records(primary)
    assert read_unconsumed(world.kafka, "billing") == read_unconsumed(primary, "billing")


@story
async def test_a_kept_topic_with_an_erased_key_is_neither_deleted_nor_opened(world):
    primary = await hide_orders(world)
    ends = {PartitionId(find_topic_id(primary, "orders"), 0): 9}
    await (await open_bucket(world)).catalog.amend(erase_key("plan", b"ann", ends))
    promote(world, "Failover")
    result = await advance(world, 4)
    assert (result["phase"], world.deleted_topics) == ("Running", [])
    assert "the archive's newest restore point doesn't include it" in result["message"]
    world.kafka.delete_topic("orders")
    assert (await advance(world))["phase"] == "Completed", read_restore(world)


async def lose_volumes_of_primary(world):
    """The primary starts again with its cluster id, and its operator creates some topics again."""
    world.kafka.create_topic("clicks", 1)
    world.kafka.create_topic(ledger.TOPIC, 1, {"cleanup.policy": "compact"})
    primary = await start_standby(world)
    before = read_records(primary), read_unconsumed(primary, "billing")
    for name in [name for name in primary.topics if not name.startswith("__")]:
        primary.delete_topic(name)
    primary.create_topic("orders", 3)
    primary.create_topic(ledger.TOPIC, 1, {"cleanup.policy": "compact"})
    await follow(world)
    assert (await read_handover(world)).primary.removed_topics
    assert "may have lost its volumes" in str((await follow(world))["warnings"])
    assert world.deleted_topics == []
    return before


@story
async def test_a_failover_has_the_records_and_groups_of_a_primary_that_has_returned_empty(world):
    before = await lose_volumes_of_primary(world)
    standby = read_standby(world)
    assert ("switchoverBlockers" in standby, "failoverBlockers" in standby) == (True, False)
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed", read_restore(world)
    assert (read_records(world.kafka), read_unconsumed(world.kafka, "billing")) == before
    assert {"clicks", "orders"} <= set(read_standby(world)["incomplete"])


@story
async def test_a_standby_follows_a_primary_that_has_returned_empty_once_its_copies_are_deleted(world):
    await lose_volumes_of_primary(world)
    world.primary.produce("orders", 0, b"new")
    for name in ("clicks", "orders"):
        world.kafka.delete_topic(name)
    await follow(world)
    assert "lost its volumes" not in str((await follow(world)).get("warnings"))
    assert read_records(world.kafka) == read_records(world.primary)
    assert "switchoverBlockers" not in read_standby(world)


@story
async def test_a_copy_that_the_brokers_of_the_standby_fail_to_report_is_not_deleted(world):
    primary = await hide_orders(world)
    world.kafka.hidden_topics.add("orders")
    assert "brokers to report topic orders" in (await advance(world, 2, workers=False))["message"]
    world.kafka.hidden_topics.clear()
    await advance(world, 1)
    assert (read_records(world.kafka), world.deleted_topics) == (read_records(primary), [])
