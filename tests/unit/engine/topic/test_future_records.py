"""Records from before a class that are dated so far ahead that they break its maximum retention."""

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.topic.retention_report import KeptLimits, KeptTopic, RetentionFacts, with_broken_maximum_retentions
from tests.unit.engine.topic.retention import (
    KEY,
    PLACE,
    STANDARD,
    expire_records,
    make_retention_world,
    put_topic,
    reconcile_later,
    set_classes,
    write_records,
)

TYPE = "CeilingKept"


async def joined(*ages_in_days: float) -> World:
    """A topic with records of these ages that is about to get a class with a maximum retention."""
    world = make_retention_world()
    set_classes(world, STANDARD, {"name": "personal", "keep": "7d", "atMost": "10d"})
    put_topic(world)
    await reconcile_later(world)
    world.kafka.set_broker_config({"log.message.timestamp.after.max.ms": 2**63 - 1})  # the default before Kafka 4
    write_records(world, *ages_in_days)
    put_topic(world, "personal")
    return world


def types(world: World) -> set[str]:
    return {one["type"] for one in world.status(KEY)["conditions"]}


async def test_a_record_of_next_year_is_named_until_it_is_deleted() -> None:
    world = await joined(1, -365, 0)
    await reconcile_later(world)
    world.restart()
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("False", "FutureRecords")
    [told] = world.find_events("FutureRecords")
    assert "beyond atMost: 10d of retention class personal" in told
    assert f"(offset 1 of {PLACE})" in told
    facts = RetentionFacts(
        topics={
            "orders": KeptTopic(
                keeps="7d",
                shortest_ms=0,
                longest_ms=1,
                oldest_ms=None,
                limits=KeptLimits(retention_ms=None, retention_bytes=None, compacted=False),
            )
        }
    )
    assert with_broken_maximum_retentions(facts, [world.get(KEY)]).topics["orders"].longest_ms is None
    expire_records(world, 2)
    await reconcile_later(world)
    assert TYPE not in types(world)


@pytest.mark.parametrize("start", [2, 3])
async def test_a_deleted_record_is_named_as_long_as_its_segment_keeps_later_ones(start: int) -> None:
    world = await joined()
    world.kafka.rolls_every_batch = False
    write_records(world, 1, -365, 0)
    await reconcile_later(world)
    partition = world.kafka.find_partition(*PLACE)
    expire_records(world, start)
    await reconcile_later(world)
    [message] = [one["message"] for one in world.status(KEY)["conditions"] if one["type"] == TYPE]
    assert (
        f"(offset 1 of {PLACE}) blocks the deletion of all later records. Deleting only that record isn't enough"
        in message
    )
    partition.roll()
    expire_records(world, 3)
    await reconcile_later(world)
    assert TYPE not in types(world)


@pytest.mark.parametrize("age", [1, -1])
async def test_records_that_break_nothing_are_searched_once(age: float) -> None:
    world = await joined(age)
    await reconcile_later(world)
    searches = world.asked["ListOffsets"]
    world.restart()
    assert (await world.try_reconcile(KEY)) == Outcome()
    assert (TYPE in types(world), world.asked["ListOffsets"]) == (False, searches)


async def test_a_topic_that_can_not_be_searched_says_so() -> None:
    world = await joined(-365)
    world.kafka.offline.add(("orders", 0))
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("Unknown", "KafkaUnreachable")


async def test_a_record_that_is_due_long_before_the_maximum_retention_breaks_nothing() -> None:
    world = await joined(-30)
    set_classes(world, STANDARD, {"name": "personal", "keep": "7d", "atMost": "365d"})
    await reconcile_later(world)
    assert TYPE not in types(world)


async def test_a_topic_that_waits_for_confirmation_of_another_class_is_judged_by_the_one_that_it_has() -> None:
    world = await joined(1, -1 / 48)
    set_classes(world, STANDARD, {"name": "personal", "keep": "7d", "atMost": "10d"}, {"name": "short", "keep": "1d"})
    await reconcile_later(world)
    put_topic(world, "short", config={"max.message.bytes": "1000"})
    await world.reconcile(KEY)
    assert world.condition(KEY, "Ready") == ("False", "ShorterRetentionRefused")
    assert TYPE not in types(world)
