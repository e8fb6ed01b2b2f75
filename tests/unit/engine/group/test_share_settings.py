"""Settings of share groups against a Kafka in memory: older versions, read-only clusters, and operators that die."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest

from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.group.share_settings import ShareSettingsStep
from sluice.engine.group.step import Observed, Report, Scan
from sluice.engine.runtime.conditions import write_fields
from sluice.kafka.errors import Answers, KafkaUnreachableError
from sluice.plan.cluster.upgrade.feature_levels import Feature
from sluice.plan.group.lag import Lag
from sluice.plan.group.share_groups import (
    DEAD_LETTER_TOPIC,
    FIELDS,
    ShareOffset,
    SharePosition,
    dead_letters_lost,
    share_lag,
    share_position,
)
from sluice.plan.kafka_types import ConfigValue
from tests.unit.engine.engine_fakes import NOW
from tests.unit.engine.kafka_fakes import CLUSTER, World

RESET, DELIVERIES = "share.auto.offset.reset", "share.delivery.count.limit"


@dataclass
class Kafka43:
    """A Kafka without dead letters of share groups. With ``dies``, the answer to a change is lost."""

    values: dict[str, str] = field(default_factory=dict)
    dies: bool = False

    async def each_group_config(self, keys: Mapping[str, Sequence[str]]) -> Any:
        known = {key: ConfigValue(self.values.get(key), key in self.values, False) for key in FIELDS}
        del known[DEAD_LETTER_TOPIC]
        return Answers(dict.fromkeys(keys, known))

    async def alter_group_config(self, _: str, changes: Mapping[str, Any], *, validate_only: bool = False) -> None:
        if not validate_only:
            self.values = {key: value for key, value in {**self.values, **changes}.items() if value is not None}
            if self.dies:
                raise KafkaUnreachableError("no answer")

    async def describe_features(self) -> list[Feature]:
        return [Feature("share.version", 1, 1)]

    async def each_topic_config(self, _: Any) -> Any:
        return Answers()

    async def describe_broker_value(self, _: str) -> None:
        return None


@pytest.fixture
def world() -> World:
    made = World(ConsumerGroupReconciler)
    made.kafka.add_topic("a", 1)
    return made


async def step(world: World, kafka: Any, *, read_only: bool = False, cluster_id: str = "one", **spec: Any) -> Any:
    key = world.put("ConsumerGroup", "g", {"topics": ["a"], "type": "Share", **spec})
    group, cluster = (world.context.index.resource(one) for one in (key, CLUSTER))
    assert group is not None
    assert cluster is not None
    observed = [Observed(group, "g", {}, {}, None, None)]
    scan = Scan(cluster, cluster_id, kafka, read_only, NOW, world.kafka.topics, {}, observed)
    report = (await ShareSettingsStep(world.context).run(scan))[key]
    if not isinstance(report, Report):
        return report
    await write_fields(
        world.context, group, {"shareSettings": report.fields["share_settings"], "clusterId": cluster_id}
    )
    return report.conditions[0]


async def test_a_kafka_without_a_setting_gets_the_others_and_the_condition_names_the_field(world: World) -> None:
    kafka = Kafka43()
    told = await step(world, kafka, share={"deliveryCountLimit": 3}, deadLetters={"topic": "dlq.a"})
    assert (told.status, told.reason) == ("False", "Unsupported")
    assert told.message.startswith("spec.deadLetters has no effect")
    assert "upgrade to Kafka 4.4" in told.message
    assert kafka.values == {RESET: "earliest", DELIVERIES: "3"}


async def test_a_setting_is_removed_with_its_field_though_the_operator_died_when_it_set_it(world: World) -> None:
    kafka = Kafka43({"share.isolation.level": "read_committed"}, dies=True)
    assert isinstance(await step(world, kafka, share={"deliveryCountLimit": 3}), KafkaUnreachableError)
    assert isinstance(await step(world, kafka), KafkaUnreachableError)
    kafka.dies = False
    assert (await step(world, kafka)).status == "True"
    assert kafka.values == {RESET: "earliest", "share.isolation.level": "read_committed"}


async def test_settings_in_another_kafka_are_not_sluices_to_remove(world: World) -> None:
    await step(world, Kafka43(), share={"deliveryCountLimit": 3})
    other = Kafka43({DELIVERIES: "7"})
    await step(world, other, cluster_id="two")
    assert other.values[DELIVERIES] == "7"


async def test_a_read_only_cluster_is_told_what_would_be_set(world: World) -> None:
    kafka = Kafka43()
    told = await step(world, kafka, read_only=True, share={"lockDuration": "1m"})
    assert told.reason == "ReadOnly"
    assert "set share.record.lock.duration.ms of the group to 60000" in told.message
    assert kafka.values == {}


async def test_members_that_came_first_start_at_the_end_if_the_spec_says_so(world: World) -> None:
    kafka = Kafka43()
    await step(world, kafka, startPosition={"from": "Latest"})
    assert kafka.values == {RESET: "latest"}


def test_an_upgrade_that_is_not_finalized_loses_dead_letters() -> None:
    switch = ConfigValue("true", True, False)
    assert "share.version is 1" in (dead_letters_lost("dlq.a", 1, switch, "dlq.") or "")
    assert dead_letters_lost("dlq.a", 2, switch, "dlq.") is None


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
