"""The settings that one reconciliation of a standby copies from the primary."""

from dataclasses import replace
from unittest.mock import AsyncMock, patch

from sluice.engine.standby.settings import apply_standby_settings
from sluice.plan.kafka_types import LeaderCandidates, TopicPartition
from tests.unit.engine.standby.standby_passes import add_copy, change_topic, make_pass_world

MIN_ISR = "min.insync.replicas"


async def test_the_primarys_minimum_waits_while_the_standby_depends_on_eligible_replicas():
    world = await make_pass_world()
    cluster = world.step.current.cluster
    run_by_sluice = replace(cluster, spec=cluster.spec.model_copy(update={"external": None}))
    world.step.current = replace(world.step.current, cluster=run_by_sluice)
    await add_copy(world)
    change_topic(world, config={MIN_ISR: "1", "segment.ms": "86400000"})
    admin, copy = world.step.current.admin, world.kafka.topics["orders"]
    found = await admin.describe_topics(["orders"])
    offline = LeaderCandidates(topic_id="id", leader=None, leader_epoch=1, replicas=(0,), isr=(), eligible=(0,))

    with patch.object(admin, "describe_all_candidates", AsyncMock(return_value={TopicPartition("orders", 0): offline})):
        await apply_standby_settings(world.step, found)

    assert MIN_ISR not in copy.config
    assert copy.config["segment.ms"] == "86400000"
    assert "allowMinInSyncReplicas" in world.step.known.warnings["settings"][-1]
    assert world.step.problems == [], "a problem would block a promotion"

    await apply_standby_settings(world.step, found)

    assert copy.config[MIN_ISR] == "1"
