"""Thousands of groups: statuses wait for their turn while lag is measured, and what is kept of a group is small."""

import json
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from harness.simulated_engine.world import NOW, World
from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.cli.group_show import group_summary_lines
from sluice.engine.group import status
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime import conditions
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import commit, fill, make_group_world

A = TopicPartition("a", 0)
SPEC = {"topics": ["a"], "lagObjective": {"maxRecords": 100, "targetPercent": 99.9}}


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    """Its API server is so slow that a scan has time for one write."""
    made, clock = make_group_world(), SimpleNamespace(now=0.0)
    made.kafka.create_topic("a", 1)

    patch = made.context.kube.patch

    async def slowly(*args: Any, **options: Any) -> Any:
        clock.now += status.WRITE_SECONDS + 1
        return await patch(*args, **options)

    monkeypatch.setattr(made.context.kube, "patch", slowly)
    monkeypatch.setattr(status, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return made


async def scan(world: World, keys: list[Key], seconds: int, end: int) -> None:
    world.now = NOW + timedelta(seconds=seconds)
    fill(world, A, end)
    await world.settle(*keys)


def groups(world: World, number: int) -> list[Key]:
    return [world.put("ConsumerGroup", f"g{n}", SPEC) for n in range(number)]


async def test_statuses_take_turns_while_metrics_stay_current_and_nothing_is_told_twice(world: World) -> None:
    keys = groups(world, 3)
    for turn in range(3):
        end = 1000 * 3**turn  # the first group has news in every scan
        await scan(world, keys, 15 * turn, end)
        assert ["conditions" in world.status(key) for key in keys] == [n <= turn for n in range(3)]
        (family,) = world.context.metrics.group_lag_records.collect()
        assert [sample.value for sample in family.samples] == [end] * 3
    assert [name for name, reason, _ in world.events if reason == "Lagging"] == ["g0", "g1", "g2"]
    assert world.status(keys[2])["breaches"] == world.status(keys[0])["breaches"]


async def test_a_breach_that_ended_before_its_turn_is_recorded(world: World) -> None:
    keys = groups(world, 2)
    await scan(world, keys, 0, 1000)
    commit(world, {A: 1000}, "g1")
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
    unknown = conditions.stamp_conditions(
        group,
        NOW + timedelta(seconds=60),
        ConsumerGroupReconciler(world.context).list_unknown_conditions(
            group, Reason.KAFKA_UNREACHABLE, "Kafka is away"
        ),
    )
    await conditions.write_conditions(world.context, group, unknown)
    group = world.context.index.resource(key)
    assert "97.7% of" in "".join(group_summary_lines(group, None, NOW + timedelta(hours=2)))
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
    keys = groups(world, 2)
    for key in keys:
        world.kubernetes.merge(*key, {"metadata": {"labels": {"changed": "yes"}}})
    bodies = [json.loads(json.dumps(world.get(key))) for key in keys]
    for body in bodies:
        body["metadata"].pop("managedFields", None)
    for body in bodies:
        world.context.index.put(body)
    first, second = kept = world.context.index.list("ConsumerGroup")
    assert kept == bodies
    assert first["apiVersion"] is second["apiVersion"]


async def test_an_age_is_as_of_the_time_when_offsets_were_read_however_long_the_scan_takes(world: World) -> None:
    commit(world, {A: 0}, "g0")
    fill(world, A, 5)

    def take_time(call: Any) -> None:
        if call.api in ("DescribeGroups", "ConsumerGroupDescribe"):
            world.now = NOW + timedelta(seconds=40)

    world.kafka.before_request = take_time
    await scan(world, groups(world, 1), 30, 5)
    (family,) = world.context.metrics.group_lag_seconds.collect()
    assert [sample.value for sample in family.samples] == [30]


async def test_topics_and_members_are_read_once_a_minute_and_in_different_scans(world: World) -> None:
    keys, turns = groups(world, 1), []
    await scan(world, keys, 0, 0)
    for seconds in range(15, 135, 15):
        world.asked.clear()
        await scan(world, keys, seconds, 0)
        turns += [(seconds, asked) for asked in ("Metadata", "DescribeGroups") if world.asked[asked]]
    assert turns == [(45, "Metadata"), (60, "DescribeGroups"), (105, "Metadata"), (120, "DescribeGroups")]
