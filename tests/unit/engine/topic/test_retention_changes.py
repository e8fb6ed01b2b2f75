"""A change of a retention shows its effect, takes confirmation once, and breaks no minimum retention without a word."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.retention import Retention
from sluice.plan.topic.retention_classes import describe_longer_retention
from sluice.plan.topic.shorter_retention_effect import change_rows
from tests.unit.engine.topic.retention import (
    DAY,
    KEY,
    STANDARD,
    commit,
    expect_refusal,
    expire_records,
    fill_disk,
    make_retention_world,
    put_replay,
    put_topic,
    read_retention_days,
    reconcile_later,
    recreate_topic_object,
    set_classes,
    write_records,
    write_undated,
)

LOWERED = STANDARD | {"keep": "3d"}
CONFIRMATION = {"allowShorterKeep": "3d"}
PAYMENTS = {"name": "payments", "keep": "400d", "atLeast": "365d"}
ACCEPTING = STANDARD | {"atLeast": "5d", "lateRecords": "Accept"}


@pytest.fixture
async def world() -> World:
    made = make_retention_world()
    set_classes(made, STANDARD, PAYMENTS)
    put_topic(made)
    await reconcile_later(made)
    write_records(made, 6, 5, 4, 0)
    fill_disk(made, 50)
    return made


def of_cluster(world: World, of: dict[str, str]) -> str:
    [told] = describe_longer_retention(Retention.model_validate({"classes": [of]}), [world.get(KEY)])
    return told


async def test_topic_cluster_and_command_show_what_a_lower_class_deletes_and_who_needs_it(world: World) -> None:
    commit(world, billing=2, audit=3, **{"sluice-replay-0123abcd": 1})
    put_replay(world, "slow", 1)
    put_replay(world, "past", 3)
    put_replay(world, "cancelled", 0, "Cancelled")
    set_classes(world, LOWERED)
    effect = (
        "This deletes up to 3 records (about 3Ki). Some of them are still needed by group billing and by replay ns/slow"
    )
    assert effect in await expect_refusal(world)
    assert effect in of_cluster(world, LOWERED)
    [row] = change_rows(CLUSTER, [], [world.get(KEY)])
    assert (row.topic, row.records, row.bytes, row.groups, row.replays) == ("orders", 3, 3072, ["billing"], ["ns/slow"])
    set_classes(world, LOWERED | CONFIRMATION)
    await reconcile_later(world)
    assert effect in world.find_events("RetentionShortened")[0]
    assert change_rows(CLUSTER, [], [world.get(KEY)]) == []


@pytest.mark.parametrize(
    ("config", "effect"),
    [
        ({"retention.ms": str(int(4.5 * DAY))}, "up to 2 records (about 2Ki)"),
        ({"retention.ms": str(int(6.5 * DAY))}, "(7d → 6d12h). No record exceeds the new limit yet. To keep"),
        ({"retention.bytes": "3072"}, "up to 1 record (about 1Ki)"),
        ({"cleanup.policy": "compact"}, "up to 4 records"),
    ],
)
async def test_a_topics_own_shorter_retention_shows_its_effect(
    world: World, config: dict[str, str], effect: str
) -> None:
    put_topic(world, None)
    await reconcile_later(world)
    put_topic(world, None, config=config)
    assert effect in await expect_refusal(world)


async def test_an_effect_that_can_not_be_counted_is_not_taken_for_none(world: World) -> None:
    commit(world, billing=0)
    world.deny("All", "Group", "billing")
    set_classes(world, LOWERED)
    assert "Sluice can't count the records that this change deletes" in await expect_refusal(world)
    assert "hasn't counted" in of_cluster(world, LOWERED)
    assert change_rows(CLUSTER, [], [world.get(KEY)])[0].records is None


async def test_a_class_that_is_lowered_raised_and_lowered_again_asks_again(world: World) -> None:
    for of in (LOWERED | CONFIRMATION, STANDARD | CONFIRMATION):
        set_classes(world, of)
        await reconcile_later(world)
    world.restart()
    set_classes(world, LOWERED | CONFIRMATION)
    assert "allowShorterKeep: 3d was set before this change" in await expect_refusal(world)
    assert "remove the field, apply the MessagingCluster, and set the field again" in of_cluster(
        world, LOWERED | CONFIRMATION
    )
    set_classes(world, LOWERED)
    await expect_refusal(world)
    set_classes(world, LOWERED | CONFIRMATION)
    await reconcile_later(world)
    assert read_retention_days(world) == 3


async def test_a_topics_own_confirmation_counts_once_in_a_class_too(world: World) -> None:
    confirmation = {"retention.ms": str(3 * DAY)}
    put_topic(world, allowShorterRetention=confirmation)
    for of in (LOWERED, STANDARD):
        set_classes(world, of)
        await reconcile_later(world)
    set_classes(world, LOWERED)
    assert "The confirmation of retention.ms was set before this change" in await expect_refusal(world)


async def test_a_paused_topic_is_named_as_not_counted(world: World) -> None:
    world.merge(KEY, {"metadata": {"annotations": {"sluice.dev/paused": "true"}}})
    body = world.get(KEY)
    [row] = change_rows(CLUSTER, Retention.model_validate({"classes": [LOWERED]}).classes, [body])
    assert (row.topic, row.changes, row.records) == ("orders", ["keep 7d → 3d"], None)
    assert "ns/orders keeps records for longer than 3d" in of_cluster(world, LOWERED)
    assert "hasn't counted" in of_cluster(world, LOWERED)


async def test_a_topic_from_a_backup_finds_its_rule_in_the_ledger(world: World) -> None:
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    await reconcile_later(world)
    applied = world.status(KEY)["retention"]
    world.store({**world.get(KEY), "status": {}})
    world.restart()
    await reconcile_later(world)
    assert world.status(KEY)["retention"] == applied


async def test_a_rule_that_was_given_up_is_not_continued(world: World) -> None:
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    await reconcile_later(world)
    set_classes(world, STANDARD | {"keep": "21d"})
    put_topic(world)
    await reconcile_later(world)
    set_classes(world, STANDARD)
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    world.store({**world.get(KEY), "status": {}})
    world.restart()
    assert "keep 21d → 7d" in await expect_refusal(world)


async def test_a_rule_that_a_new_object_gave_up_is_not_continued_by_the_next_one(world: World) -> None:
    rule = {"groups": ["billing"], "atMost": "14d"}
    put_topic(world, until=rule)
    await reconcile_later(world)
    set_classes(world, STANDARD | {"keep": "21d"})
    await recreate_topic_object(world)
    await reconcile_later(world)
    set_classes(world, STANDARD)
    await recreate_topic_object(world, rule)
    assert "keep 21d → 7d" in await expect_refusal(world)


async def test_a_recorded_rule_does_not_undo_a_retention_that_was_raised_in_the_meantime(world: World) -> None:
    rule = {"groups": ["billing"], "atMost": "14d"}
    put_topic(world, until=rule)
    await reconcile_later(world)
    await recreate_topic_object(world, rule)
    world.kafka.topics["orders"].config["retention.ms"] = "-1"
    commit(world, billing=4)
    world.now += timedelta(days=10)
    assert "retention.ms" in await expect_refusal(world)


async def test_a_ledger_that_cannot_record_a_rule_is_reported_once(world: World) -> None:
    world.deny("Write", "Topic", "sluice-replay-ledger")
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    await reconcile_later(world)
    await reconcile_later(world, days=0.1)
    [message] = world.find_events("LedgerUnavailable")
    assert "will need a confirmation if it is renamed" in message


async def test_a_topic_whose_rule_is_lost_is_told_why_it_needs_confirmation_and_is_watched_meanwhile(
    world: World,
) -> None:
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    await reconcile_later(world)
    world.kafka.delete_topic("sluice-replay-ledger")
    world.store({**world.get(KEY), "status": {}})
    world.restart()
    world.now += timedelta(days=10)
    assert (
        "If the Topic was renamed or recreated and nothing has changed, add that confirmation"
        in await expect_refusal(world)
    )
    assert world.condition(KEY, "KeptUntilConsumed") == ("True", "UnconsumedAtRisk")


async def test_a_maximum_retention_is_not_claimed_for_a_topic_with_tiered_storage(world: World) -> None:
    set_classes(world, STANDARD | {"atMost": "30d"})
    world.kafka.static_config["remote.log.storage.system.enable"] = "true"
    world.kafka.set_config("orders", {"remote.storage.enable": "true"})
    await reconcile_later(world)
    assert world.condition(KEY, "CeilingKept") == ("False", "TieredStorage")
    put_topic(world, config={"remote.storage.enable": "True"})
    assert "can't be guaranteed with tiered storage" in await expect_refusal(world)


# Minimum retentions


@pytest.mark.parametrize("of", ["payments", None], ids=["in the class", "by leaving it"])
async def test_only_the_class_confirms_a_lower_keep_of_a_minimum_retention(world: World, of: str | None) -> None:
    put_topic(world, "payments")
    await reconcile_later(world)
    set_classes(world, PAYMENTS | {"keep": "366d"})
    told = await expect_refusal(world)
    assert "set allowShorterKeep: 366d" in told
    assert "allowShorterRetention" not in told
    lower = {"retention.ms": str(366 * DAY)}
    put_topic(world, of, allowShorterRetention=lower, **({} if of else {"config": lower}))
    await expect_refusal(world)
    set_classes(world, PAYMENTS | {"keep": "366d", "allowShorterKeep": "366d"})
    await reconcile_later(world)
    assert read_retention_days(world) == 366


@pytest.mark.parametrize("waits", ["for consent", "for the floor's end"])
async def test_drift_is_repaired_while_a_change_waits(world: World, waits: str) -> None:
    put_topic(world, "payments")
    await reconcile_later(world)
    promised = dict(world.kafka.topics["orders"].config)
    if waits == "for consent":
        set_classes(world, PAYMENTS | {"keep": "366d"})
    else:
        put_topic(world, None)
    await expect_refusal(world)
    world.kafka.topics["orders"].config |= {
        "retention.bytes": "1000000",
        "message.timestamp.before.max.ms": str(900 * DAY),
    }
    await world.reconcile(KEY)
    assert world.kafka.topics["orders"].config == promised


@pytest.mark.parametrize(
    ("of", "spec"), [("standard", {}), (None, {}), (None, {"config": {"retention.ms": "-1", "retention.bytes": "1"}})]
)
async def test_a_topic_that_leaves_a_minimum_retention_keeps_all_of_it_and_is_told_what_it_would_break(
    world: World, of: str | None, spec: dict[str, Any]
) -> None:
    put_topic(world, "payments")
    await reconcile_later(world)
    put_topic(world, of, **spec)
    assert (
        "because retention class payments guarantees that the topic's records are kept until"
        in await expect_refusal(world)
    )
    assert world.status(KEY)["retention"]["atLeast"] == "365d"
    assert world.find_events("FloorLowered") == []


@pytest.mark.parametrize(
    ("lowered", "words"), [(PAYMENTS | {"atLeast": "30d"}, "has atLeast: 30d"), ({"keep": "400d"}, "has no atLeast")]
)
async def test_a_lower_minimum_retention_that_deletes_nothing_is_an_event(
    world: World, lowered: dict[str, str], words: str
) -> None:
    put_topic(world, "payments")
    await reconcile_later(world)
    set_classes(world, {"name": "payments"} | lowered)
    await reconcile_later(world)
    [told] = world.find_events("FloorLowered")
    assert words in told


async def accepting() -> World:
    world = make_retention_world()
    set_classes(world, ACCEPTING)
    put_topic(world)
    await reconcile_later(world)
    return world


async def test_a_backfill_that_breaks_the_minimum_retention_is_reported_for_a_day() -> None:
    world = await accepting()
    write_records(world, 300, 3, 1, 300)
    await reconcile_later(world)
    await reconcile_later(world)
    assert world.condition(KEY, "FloorKept") == ("False", "LateRecords")
    # The last one stays for as long as the one before it.
    [told] = world.find_events("LateRecords")
    assert told.startswith("up to 2 records were written with old timestamps")
    await reconcile_later(world, 1)
    assert world.condition(KEY, "FloorKept") == ("True", "Kept")


async def test_records_without_a_timestamp_are_no_backfill() -> None:
    world = await accepting()
    write_undated(world, 2)
    write_records(world, 0)
    await reconcile_later(world)
    assert world.condition(KEY, "FloorKept") == ("True", "Kept")


async def test_a_backfill_is_reported_that_kafka_has_deleted_while_the_operator_was_away() -> None:
    world = await accepting()
    write_records(world, 300, 300)
    expire_records(world, 2)
    world.restart()
    await reconcile_later(world, 1)
    assert "up to 2 records" in world.message(KEY, "FloorKept")


async def test_records_that_have_had_their_time_are_not_late() -> None:
    world = await accepting()
    write_records(world, 0, 0)
    expire_records(world, 1)
    await reconcile_later(world, 8)
    assert world.condition(KEY, "FloorKept") == ("True", "Kept")
