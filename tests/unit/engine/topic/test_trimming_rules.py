"""The ledger's record of ``untilConsumedBy``, from which a later Topic object continues without a confirmation."""

import json
from datetime import timedelta

import pytest

from sluice.engine.runtime.errors import UserError
from sluice.engine.topic import trimming_rules
from sluice.journal import ledger
from sluice.journal.trimming_rules import read_trimming_rules
from tests.unit.engine.topic.retention import (
    DAY,
    KEY,
    STANDARD,
    expect_refusal,
    make_retention_world,
    put_topic,
    reconcile_later,
    recreate_topic_object,
    set_classes,
    write_records,
)
from tests.unit.engine.window.windows import EXTERNAL, OWN, make_window_world

RULE = {"groups": ["billing"], "atMost": "14d"}
ENTRY = "trimming:orders"


@pytest.fixture
def world():
    return make_retention_world()


def count_ledger_records(world):
    return world.kafka.find_partition(ledger.TOPIC, 0).end


async def create(world):
    put_topic(world, until=RULE)
    await reconcile_later(world)
    write_records(world, 10)


async def test_a_rule_is_written_once_for_each_change_and_removed_with_the_rule(world):
    await create(world)
    stored = {"topicId": world.kafka.topics["orders"].id, "retention": {"class": "standard", "keep": "7d"}}
    stored["retention"]["untilConsumedBy"] = RULE
    assert json.loads(world.read_ledger()[ENTRY]) == stored
    await reconcile_later(world)
    world.restart()
    await reconcile_later(world)
    assert count_ledger_records(world) == 1
    set_classes(world, STANDARD | {"keep": "21d"})
    put_topic(world)
    await reconcile_later(world)
    assert world.read_ledger() == {}
    put_topic(world, until=RULE)
    await reconcile_later(world)
    assert (world.read_ledger().keys(), count_ledger_records(world)) == ({ENTRY}, 3)


async def test_unreadable_rules_and_other_entries_of_the_ledger_are_skipped(world):
    world.kafka.create_topic(ledger.TOPIC, config={"cleanup.policy": "compact"})
    rule = json.dumps({"topicId": "id", "retention": {"class": "standard", "keep": "7d"}})
    world.kafka.produce(ledger.TOPIC, 0, ("trimming:broken", "{}"), ("other", rule), (ENTRY, rule))
    rules = await read_trimming_rules(ledger.Ledger(await world.admin(), world.context.fence))
    assert {name: rule.topic_id for name, rule in rules.items()} == {"orders": "id"}


async def test_a_new_object_continues_a_rule_that_was_recorded_after_the_ledger_was_read(world):
    await create(world)
    entry = json.loads(world.read_ledger()[ENTRY])
    entry["retention"]["untilConsumedBy"]["groups"] = ["audit"]
    world.kafka.produce(ledger.TOPIC, 0, (ENTRY, json.dumps(entry)))
    await recreate_topic_object(world, RULE | {"groups": ["audit"]})
    plain = world.put("Topic", "plain", {"replicas": 1})
    await world.settle(plain, KEY)
    assert "retention" not in world.status(plain)


async def test_the_rule_of_an_earlier_topic_of_the_same_name_is_not_continued(world):
    await create(world)
    await recreate_topic_object(world, RULE)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", config={"retention.ms": str(21 * DAY)}, replicas=1)
    write_records(world, 10)
    await expect_refusal(world)


async def test_a_rule_that_is_added_to_an_object_later_is_not_continued(world):
    await create(world)
    world.store({**world.get(KEY), "status": {"topicName": "orders"}})
    put_topic(world, until=RULE, partitions=1)
    await expect_refusal(world)


async def test_a_recalled_rule_is_not_lowered_by_a_confirmation_that_the_class_has_already(world):
    await create(world)
    await recreate_topic_object(world, RULE)
    set_classes(world, STANDARD | {"keep": "3d", "allowShorterKeep": "3d"})
    await expect_refusal(world)


async def test_a_new_object_that_waits_for_a_confirmation_leaves_the_recorded_rule(world):
    await create(world)
    recorded = world.read_ledger()
    await recreate_topic_object(world, RULE)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    assert isinstance(await world.try_reconcile(KEY), UserError)
    world.kafka.refuses.clear()
    world.now += timedelta(minutes=1)
    assert isinstance(await world.try_reconcile(KEY), UserError), "the ledger isn't read again during the pause"
    world.now += timedelta(minutes=5)
    await world.settle(KEY)
    assert world.read_ledger() == recorded


async def test_a_failed_write_is_repeated_after_five_minutes_and_each_outage_is_reported_once(world):
    for outages, days in enumerate(("14d", "15d"), start=1):
        acl = world.deny("Write", "Topic", ledger.TOPIC)
        put_topic(world, until=RULE | {"atMost": days})
        await reconcile_later(world)
        world.kafka.remove_acl(acl)
        for seconds, is_recorded in ((299, False), (1, True)):
            world.now += timedelta(seconds=seconds)
            await world.settle(KEY)
            assert (days in world.read_ledger().get(ENTRY, "")) is is_recorded
        assert len(world.find_events("LedgerUnavailable")) == outages


async def test_a_ledger_that_is_too_slow_does_not_stop_the_topic(world, monkeypatch):
    monkeypatch.setattr(trimming_rules, "_SECONDS", 0)
    await create(world)
    assert (world.read_ledger(), world.reasons) == ({}, ["LedgerUnavailable"])


async def test_nothing_is_recorded_in_a_read_only_cluster(world):
    await create(world)
    world.kafka.delete_topic(ledger.TOPIC)
    set_classes(world, STANDARD, readOnly=True)
    world.restart()
    await reconcile_later(world)
    assert ledger.TOPIC not in world.kafka.topics


@pytest.mark.parametrize(("has_classes", "exists"), [(True, False), (False, True)])
async def test_a_topic_that_cannot_have_had_a_rule_does_not_read_the_ledger(world, has_classes, exists):
    world.kafka.create_topic(ledger.TOPIC, config={"cleanup.policy": "compact"})
    world.kafka.produce(ledger.TOPIC, 0, ("other", "entry"))
    if not has_classes:
        world.cluster(["ns"])
    if exists:
        world.kafka.create_topic("orders", replicas=1)
    put_topic(world, None)
    for _ in range(2):
        await reconcile_later(world)
        world.restart()
    assert "Fetch" not in world.asked


@pytest.mark.parametrize("is_external", [True, False])
async def test_the_ledger_is_protected_by_acls_only_in_a_cluster_that_sluice_runs(is_external):
    world = make_window_world(EXTERNAL if is_external else OWN)
    await create(world)
    assert any(acl.name == ledger.TOPIC for acl in world.kafka.acls) is not is_external
