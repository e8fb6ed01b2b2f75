"""Doors that the operator itself would open, as a super user: consumed records, the end of a window, and erasures."""

from __future__ import annotations

from typing import Final

from bench.objects.stage import CLUSTER
from bench.retention.kubernetes_doors import declare
from bench.retention.scene import RECORDS, Door, Scene
from sluice.plan.kafka_types import TopicPartition


async def _until_consumed(scene: Scene, topic: str, hours: int) -> None:
    rule = {"groups": [topic], "atMost": f"{hours}h"}
    await declare(
        scene, topic, retention={"class": topic, "untilConsumedBy": rule}, allowShorterRetention={"keep": "10m"}
    )


async def _keep_for_group(scene: Scene, topic: str) -> None:
    await scene.set_class(topic, keep="10m")
    await scene.answered("MessagingCluster", CLUSTER, "Ready")
    await _until_consumed(scene, topic, 1000)


async def _consume(scene: Scene, topic: str, number: int) -> bool:
    await scene.raw.alter_group_offsets(topic, {TopicPartition(topic, 0): RECORDS})
    await _until_consumed(scene, topic, 1001 + number)  # a change has the operator look at once
    return True


DOORS: Final = (Door("untilConsumedBy", _consume, {"retention.ms": "604800000"}, _keep_for_group, due=True),)
