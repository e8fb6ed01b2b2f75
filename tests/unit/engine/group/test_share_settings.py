"""Settings of share groups: older versions, read-only clusters, and operators that die."""

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, NOW, World, lose_connection
from harness.simulation.kafka.settings import GROUP_SETTINGS
from sluice.engine.group.share_settings import ShareSettingsStep
from sluice.engine.group.step_interface import GroupScan, ObservedGroup
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.steps import StepReport
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.group.lag import Lag
from sluice.plan.group.share_groups import (
    DEAD_LETTER_TOPIC,
    ShareOffset,
    SharePosition,
    explain_lost_dead_letters,
    share_lag,
    share_position,
)
from sluice.plan.kafka_types import ConfigValue
from tests.unit.engine.group.groups import make_group_world

RESET, DELIVERIES = "share.auto.offset.reset", "share.delivery.count.limit"
COMMITTED = {"share.isolation.level": "read_committed"}


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    """Its Kafka is 4.3, without dead letters of share groups."""
    monkeypatch.delitem(GROUP_SETTINGS, DEAD_LETTER_TOPIC)
    made = make_group_world()
    made.kafka.features["share.version"] = made.kafka.supported_features["share.version"] = 1
    made.kafka.create_topic("a", 1)
    return made


async def step(world: World, *, read_only: bool = False, cluster_id: str = "one", **spec: Any) -> Any:
    key = world.put("ConsumerGroup", "g", {"topics": ["a"], "type": "Share", **spec})
    group, cluster = (world.context.index.resource(one) for one in (key, CLUSTER))
    assert group is not None
    assert cluster is not None
    scan = GroupScan(context=world.context, resources=[group])
    scan.cluster, scan.cluster_id, scan.admin, scan.read_only = cluster, cluster_id, await world.admin(), read_only
    scan.now, scan.topics, scan.ends = NOW, await scan.admin.describe_topics(["a"]), {}
    scan.observed = {key: ObservedGroup(group=group, id="g", committed={}, lags={}, verdict=None, membership=None)}
    report = (await ShareSettingsStep(world.context).run(scan))[key]
    if not isinstance(report, StepReport):
        return report
    await write_fields(
        world.context, group, {"shareSettings": report.fields["share_settings"], "clusterId": cluster_id}
    )
    return report.conditions[0]


async def test_a_kafka_without_a_setting_gets_the_others_and_the_condition_names_the_field(world: World) -> None:
    told = await step(world, share={"deliveryCountLimit": 3}, deadLetters={"topic": "dlq.a"})
    assert (told.status, told.reason) == ("False", "Unsupported")
    assert told.message.startswith("spec.deadLetters has no effect")
    assert "upgrade to Kafka 4.4" in told.message
    assert world.kafka.group_configs["g"] == {RESET: "earliest", DELIVERIES: "3"} | COMMITTED


async def test_a_setting_is_removed_with_its_field_though_the_operator_died_when_it_set_it(world: World) -> None:
    world.kafka.set_group_config("g", {"share.partition.max.record.locks": "100"})
    world.kafka.after_write = lose_connection
    assert isinstance(await step(world, share={"deliveryCountLimit": 3}), KafkaUnreachableError)
    assert isinstance(await step(world), KafkaUnreachableError)
    world.kafka.after_write = None
    assert (await step(world)).status == "True"
    assert world.kafka.group_configs["g"] == {RESET: "earliest", "share.partition.max.record.locks": "100"} | COMMITTED


async def test_settings_in_another_kafka_are_not_sluices_to_remove(world: World) -> None:
    await step(world, share={"deliveryCountLimit": 3})
    world.kafka.group_configs["g"] = {DELIVERIES: "7"}
    await step(world, cluster_id="two")
    assert world.kafka.group_configs["g"][DELIVERIES] == "7"


async def test_a_read_only_cluster_is_told_what_would_be_set(world: World) -> None:
    told = await step(world, read_only=True, share={"lockDuration": "1m"})
    assert told.reason == "ReadOnly"
    assert "set share.record.lock.duration.ms of the group to 60000" in told.message
    assert world.kafka.group_configs == {}


async def test_members_that_came_first_start_at_the_end_if_the_spec_says_so(world: World) -> None:
    await step(world, startPosition={"from": "Latest"})
    assert world.kafka.group_configs["g"] == {RESET: "latest"} | COMMITTED


def test_an_upgrade_that_is_not_finalized_loses_dead_letters() -> None:
    switch = ConfigValue("true", True, False)
    assert "share.version feature level is 1" in (explain_lost_dead_letters("dlq.a", 1, switch, "dlq.") or "")
    assert explain_lost_dead_letters("dlq.a", 2, switch, "dlq.") is None


def test_finished_records_behind_the_start_offset_are_no_lag() -> None:
    assert share_lag(Lag(10, 5.0), SharePosition(0, ShareOffset(0, 3))) == Lag(3, 5.0)
    assert share_lag(Lag(10, 5.0), SharePosition(0, ShareOffset(0, 0))) == Lag(0, 0.0)
    assert share_lag(Lag(10, 5.0), SharePosition(0, ShareOffset(0, None))) == Lag(10, 5.0)


def test_a_stored_start_offset_that_stays_behind_makes_no_new_record_old() -> None:
    idle = share_position(ShareOffset(3, 0), 7, None)
    assert idle.offset == 7
    assert share_position(ShareOffset(3, 1), 8, idle).offset == 7
    assert share_position(ShareOffset(3, 4), 7, idle).offset == 3, "somebody has set the start offset"
    assert share_position(ShareOffset(1, 2), 7, idle).offset == 1
