"""Another tool resets the ``cleanup.policy`` of a held topic: the hold is broken, and nothing else looks like that."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import KilledError, edit_replies, refuse_writes
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.times import format_time
from tests.unit.engine.hold.holds import no_pauses, policy, put_hold, release, world
from tests.unit.engine.window.backups import back_up

__all__ = ["no_pauses", "world"]

BROKEN, ENFORCED = ("False", "HoldBroken"), ("True", "Enforced")


def reset(world, value="compact,delete"):
    world.kafka.set_config("orders", {"cleanup.policy": value})


async def hold_topics(world, name="case", topics=("orders",)):
    key = put_hold(world, name, topics)
    await world.settle(key)
    world.now += timedelta(minutes=1)
    return key


@pytest.mark.parametrize("value", ["compact", "delete", None])
async def test_a_hold_whose_policy_was_reset_is_repaired_and_remains_broken(world, value):
    key = await hold_topics(world, topics=("orders", "plain"))
    found_at = format_time(world.now)
    for _ in range(2):
        reset(world, value)
        await world.settle(key)
        assert policy(world) == ""
        world.now += timedelta(seconds=150)
    assert [reason for _, reason, _ in world.events] == ["HoldBroken"] * 2

    world.restart()
    await world.settle(key)
    assert world.condition(key) == BROKEN
    assert world.status(key)["policyResetAt"] == {"orders": found_at}
    assert world.message(key).startswith("records may be lost, because someone changed cleanup.policy of topic orders ")


async def test_a_new_hold_takes_over_from_a_broken_one_and_the_topic_gets_its_policy_back(world):
    broken, other = await hold_topics(world), await hold_topics(world, "other", ("plain",))
    reset(world)
    successor = put_hold(world, "successor")
    await world.settle(broken, other, successor)
    assert [world.condition(key) for key in (broken, other, successor)] == [BROKEN, ENFORCED, ENFORCED]
    release(world, broken)
    await world.settle(broken, successor)
    assert (world.condition(broken), policy(world)) == (("True", "Released"), "")
    release(world, successor)
    await world.settle(successor)
    assert policy(world) == "compact,delete"


@pytest.mark.parametrize("lives", range(3), ids=["before the record", "before the repair", "before the report"])
async def test_a_reset_is_reported_wherever_the_operator_is_killed(world, lives):
    key = await hold_topics(world)
    reset(world)
    world.lives = lives
    with pytest.raises(KilledError):
        await world.reconcile(key)
    assert (policy(world) == "") == (lives == 2)
    world.lives = None
    world.restart()
    world.relist("RetentionHold")
    await world.settle(key)
    assert (world.condition(key), policy(world)) == (BROKEN, "")


async def test_a_status_that_cannot_be_written_delays_the_report_but_not_the_repair(world):
    key = await hold_topics(world)
    reset(world)
    refuse_writes(world.kubernetes, key, 403, "Forbidden", "a policy forbids it")
    await world.reconcile(key)
    assert (world.condition(key), policy(world)) == (ENFORCED, "")
    world.kubernetes.before_write = None
    await world.settle(key)
    world.restart()
    await world.settle(key)
    assert world.condition(key) == BROKEN


async def test_a_hold_is_broken_if_kafka_refuses_the_repair(world):
    key = await hold_topics(world)
    reset(world)
    world.kafka.protected_settings.add("cleanup.policy")
    error = await world.try_reconcile(key)
    assert error.reason == Reason.HOLD_BROKEN
    assert "records may be lost" in error.message
    assert "Sluice can't empty the setting again" in error.message


@pytest.mark.parametrize("declared", ["compact,delete", "delete", ""])
async def test_the_topic_object_leaves_the_repair_to_the_hold_which_has_to_see_the_reset(world, declared):
    topics = TopicReconciler(world.context)
    config = {"cleanup.policy": declared}
    key = await hold_topics(world)
    topic = world.put("Topic", "orders", {"config": config, "allowShorterRetention": config})
    await topics.reconcile([topic])
    reset(world, "compact")
    await topics.reconcile([topic])
    assert policy(world) == "compact"
    await world.settle(key)
    assert (world.condition(key), policy(world)) == (BROKEN, "")


@pytest.mark.parametrize("lagging", range(3))
async def test_a_broker_that_does_not_know_the_hold_yet_does_not_break_it(world, lagging):
    def lag_behind(reply, node):
        if node != sorted(world.kafka.brokers)[lagging]:
            return
        for result in reply.results:
            stale = {"value": "compact,delete"}
            result.configs = [
                SimpleNamespace(**vars(one) | stale) if one.name == "cleanup.policy" else one for one in result.configs
            ]

    key = await hold_topics(world)
    edit_replies(world.kafka, "DescribeConfigs", lag_behind)
    with pytest.raises(WaitingError, match="some brokers haven't received"):
        await world.reconcile(key)
    del world.kafka.answer
    await world.settle(key)
    assert world.condition(key) == ENFORCED


async def bring_back_released_hold(world):
    key = await hold_topics(world)
    restore = back_up(world)
    release(world, key)
    await world.settle(key)
    world.now += timedelta(hours=1)
    restore()
    return key


async def test_a_backup_from_before_the_release_breaks_no_hold_but_a_later_reset_does(world):
    key = await bring_back_released_hold(world)
    await world.settle(key)
    assert (world.condition(key), policy(world), world.events) == (ENFORCED, "", [])
    assert world.status(key)["heldSince"] == format_time(world.now)
    reset(world)
    await world.settle(key)
    assert world.condition(key) == BROKEN


async def test_a_hold_from_a_backup_counts_as_broken_only_until_the_audit_log_explains_the_reset(world):
    key = await bring_back_released_hold(world)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    await world.settle(key)
    assert (world.condition(key), policy(world)) == (BROKEN, "")
    world.kafka.refuses.clear()
    await world.settle(key)
    assert world.condition(key) == ENFORCED
    assert not world.status(key).get("policyResetAt")


async def test_a_restore_point_from_before_the_hold_does_not_break_it_but_a_later_reset_does(world, monkeypatch):
    async def read_restore(_):
        return RestoredTopics({old_id: world.kafka.topics["orders"].id}, world.now, is_complete=True)

    key = await hold_topics(world)
    old_id = world.kafka.topics["orders"].id
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", config={"cleanup.policy": "compact,delete"}, replicas=1)
    monkeypatch.setattr(world.context.restores, "read", read_restore)
    await world.settle(key)
    assert (world.condition(key), policy(world), world.events) == (ENFORCED, "", [])
    reset(world)
    await world.settle(key)
    assert world.condition(key) == BROKEN


async def test_a_reset_is_found_although_a_partition_has_had_no_leader_since_the_hold_began(world):
    world.kafka.offline.add(("orders", 0))
    key = await hold_topics(world)
    assert not world.status(key).get("firstOffsets")
    reset(world)
    await world.settle(key)
    assert world.condition(key) == BROKEN
