"""Records from before a class that are dated so far ahead that they break its ceiling."""

from __future__ import annotations

import pytest

from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.topic.retention_report import KeptTopic, RetentionFacts, with_broken_ceilings
from tests.unit.engine.topic.retention_stage import KEY, PLACE, STANDARD, Stage

TYPE = "CeilingKept"


async def joined(*ages_in_days: float) -> Stage:
    """A topic with records of these ages that is about to get a class with a ceiling."""
    stage = Stage()
    stage.classes(STANDARD, {"name": "personal", "keep": "7d", "atMost": "10d"})
    stage.topic()
    await stage.look()
    stage.kafka.set_broker_config({"log.message.timestamp.after.max.ms": 2**63 - 1})  # the default before Kafka 4
    stage.write(*ages_in_days)
    stage.topic("personal")
    return stage


def types(stage: Stage) -> set[str]:
    return {one["type"] for one in stage.status(KEY)["conditions"]}


async def test_a_record_of_next_year_is_named_until_it_is_deleted() -> None:
    stage = await joined(1, -365, 0)
    await stage.look()
    stage.restart()
    await stage.look()
    assert stage.condition(KEY, TYPE) == ("False", "FutureRecords")
    [told] = stage.told("FutureRecords")
    assert "beyond atMost: 10d of retention class personal" in told
    assert f"(offset 1 of {PLACE})" in told
    facts = RetentionFacts(topics={"orders": KeptTopic(keeps="7d", shortest_ms=0, longest_ms=1, oldest_ms=None)})
    assert with_broken_ceilings(facts, [stage.get(KEY)]).topics["orders"].longest_ms is None
    stage.expire(2)
    await stage.look()
    assert TYPE not in types(stage)


@pytest.mark.parametrize("start", [2, 3])
async def test_a_deleted_record_is_named_as_long_as_its_segment_keeps_later_ones(start: int) -> None:
    stage = await joined()
    stage.kafka.rolls_every_batch = False
    stage.write(1, -365, 0)
    await stage.look()
    partition = stage.kafka.find_partition(*PLACE)
    stage.expire(start)
    await stage.look()
    [message] = [one["message"] for one in stage.status(KEY)["conditions"] if one["type"] == TYPE]
    assert f"(offset 1 of {PLACE}). A deleted record counts until its segment is gone" in message
    partition.roll()
    stage.expire(3)
    await stage.look()
    assert TYPE not in types(stage)


@pytest.mark.parametrize("age", [1, -1])
async def test_records_that_break_nothing_are_searched_once(age: float) -> None:
    stage = await joined(age)
    await stage.look()
    searches = stage.asked["ListOffsets"]
    stage.restart()
    assert (await stage.reconcile(KEY))[KEY] == Outcome()
    assert (TYPE in types(stage), stage.asked["ListOffsets"]) == (False, searches)


async def test_a_topic_that_can_not_be_searched_says_so() -> None:
    stage = await joined(-365)
    stage.kafka.offline.add(("orders", 0))
    await stage.look()
    assert stage.condition(KEY, TYPE) == ("Unknown", "KafkaUnreachable")


async def test_a_record_that_is_due_long_before_the_ceiling_breaks_nothing() -> None:
    stage = await joined(-30)
    stage.classes(STANDARD, {"name": "personal", "keep": "7d", "atMost": "365d"})
    await stage.look()
    assert TYPE not in types(stage)


async def test_a_topic_that_waits_for_consent_to_another_class_is_judged_by_the_one_that_it_has() -> None:
    stage = await joined(1, -1 / 48)
    stage.classes(STANDARD, {"name": "personal", "keep": "7d", "atMost": "10d"}, {"name": "short", "keep": "1d"})
    await stage.look()
    stage.topic("short", config={"max.message.bytes": "1000"})
    await stage.reconcile(KEY)
    assert stage.condition(KEY, "Ready") == ("False", "ShorterRetentionRefused")
    assert TYPE not in types(stage)
