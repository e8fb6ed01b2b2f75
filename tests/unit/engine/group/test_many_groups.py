"""Thousands of groups: statuses wait for their turn while lag is measured, and what is kept of a group is small."""

from __future__ import annotations

import json
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import Key
from sluice.cli.group_show import summary
from sluice.engine.group import status
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime import conditions
from sluice.plan.group.lag import BatchTime
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.engine_fakes import NOW
from tests.unit.engine.kafka_fakes import World

A = TopicPartition("a", 0)
SPEC = {"topics": ["a"], "lagObjective": {"maxRecords": 100, "targetPercent": 99.9}}


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    """Its API server is so slow that a scan has time for one write."""
    made, clock = World(ConsumerGroupReconciler), SimpleNamespace(now=0.0)
    made.kafka.add_topic("a", 1)
    patch = made.kube.patch

    async def slowly(*args: Any, **options: Any) -> Any:
        clock.now += status.WRITE_SECONDS + 1
        return await patch(*args, **options)

    monkeypatch.setattr(made.kube, "patch", slowly)
    monkeypatch.setattr(status, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return made


async def scan(world: World, keys: list[Key], seconds: int, end: int) -> None:
    world.context.clock = lambda: NOW + timedelta(seconds=seconds)
    world.kafka.ends[A] = end
    await world.settle(*keys)


def groups(world: World, number: int) -> list[Key]:
    return [world.put("ConsumerGroup", f"g{n}", SPEC) for n in range(number)]


async def test_statuses_take_turns_while_metrics_stay_current_and_nothing_is_told_twice(world: World) -> None:
    keys = groups(world, 3)
    for turn in range(3):
        end = 1000 * 3**turn  # the first group has news in every scan
        await scan(world, keys, 15 * turn, end)
        assert [bool(world.status(key)) for key in keys] == [n <= turn for n in range(3)]
        (family,) = world.context.metrics.group_lag_records.collect()
        assert [sample.value for sample in family.samples] == [end] * 3
    assert [name for name, reason, _ in world.events if reason == "Lagging"] == ["g0", "g1", "g2"]
    assert world.status(keys[2])["breaches"] == world.status(keys[0])["breaches"]


async def test_a_breach_that_ended_before_its_turn_is_recorded(world: World) -> None:
    keys = groups(world, 2)
    await scan(world, keys, 0, 1000)
    world.kafka.offsets["g1"] = {A: 1000}
    await scan(world, keys, 15, 1000)
    assert world.condition(keys[1], "LagWithinObjective")[0] == "True"
    assert [sorted(breach) for breach in world.status(keys[1])["breaches"]] == [["end", "start"]]


async def test_a_requested_report_never_waits(world: World) -> None:
    asked = [world.put("ConsumerGroup", name, SPEC, annotations={REPORT_ANNOTATION: "1"}) for name in "xy"]
    await scan(world, groups(world, 2) + asked, 0, 5)
    assert all("lagReport" in world.status(key) for key in asked)


async def test_time_without_known_lag_uses_no_budget_in_the_cli_or_at_a_pause(world: World) -> None:
    (key,) = groups(world, 1)
    await scan(world, [key], 0, 1000)
    group: Any = world.context.index.resource(key)
    unknown = conditions.settle(group, NOW + timedelta(seconds=60), conditions.not_measured(group, "Kafka is away"))
    await conditions.write_conditions(world.context, group, unknown)
    group = world.context.index.resource(key)
    assert "97.7% of" in "".join(summary(group, None, NOW + timedelta(hours=2)))
    world.put("ConsumerGroup", key.name, SPEC, annotations={PAUSED_ANNOTATION: "true"})
    await scan(world, [key], 7200, 1000)
    group = world.context.index.resource(key)
    assert [breach.end - breach.start for breach in group.status.breaches] == [timedelta(seconds=60)]


def test_groups_share_their_sets_of_given_fields_and_a_copy_changes_no_other(world: World) -> None:
    first, second = (group.spec for key in groups(world, 2) if (group := world.context.index.resource(key)))
    assert first.model_fields_set is second.model_fields_set
    assert "group_id" in first.model_copy(update={"group_id": "other"}).model_fields_set
    assert "group_id" not in second.model_fields_set


def test_bodies_of_groups_share_their_strings(world: World) -> None:
    bodies = [json.loads(json.dumps(world.kube.put(world.kube.objects[key]))) for key in groups(world, 2)]
    for body in bodies:
        world.context.index.put(body)
    first, second = kept = world.context.index.list("ConsumerGroup")
    assert kept == bodies
    assert first["apiVersion"] is second["apiVersion"]


async def test_an_age_is_as_of_the_time_when_offsets_were_read_however_long_the_scan_takes(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.kafka.offsets["g0"] = {A: 0}
    world.kafka.batches[A] = BatchTime(0, 4, int(NOW.timestamp() * 1000), control=False)
    each_membership = world.kafka.each_membership

    async def slowly(*args: Any) -> Any:
        world.context.clock = lambda: NOW + timedelta(seconds=40)
        return await each_membership(*args)

    monkeypatch.setattr(world.kafka, "each_membership", slowly)
    await scan(world, groups(world, 1), 30, 5)
    (family,) = world.context.metrics.group_lag_seconds.collect()
    assert [sample.value for sample in family.samples] == [30]


async def test_topics_and_members_are_read_once_a_minute_and_in_different_scans(world: World) -> None:
    keys, turns = groups(world, 1), []
    await scan(world, keys, 0, 0)
    for seconds in range(15, 135, 15):
        world.kafka.asked.clear()
        await scan(world, keys, seconds, 0)
        turns += [(seconds, asked) for asked in ("topics", "classic members") if world.kafka.asked[asked]]
    assert turns == [(45, "topics"), (60, "classic members"), (105, "topics"), (120, "classic members")]
