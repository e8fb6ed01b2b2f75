"""Methods that make the operator delete records as a super user: consumed records, deletion windows and Erasures."""

from typing import Final

from bench.objects.stage import CLUSTER, NAMESPACE
from bench.retention.kubernetes_doors import declare, gone_or_held
from bench.retention.scene import RECORDS, Door, Scene, manifest
from sluice.api.base import API_VERSION
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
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
    await _until_consumed(scene, topic, 1001 + number)  # a change triggers a reconciliation
    return True


async def _window(scene: Scene, topic: str) -> str:
    """Name of the topic's DeletedTopic."""
    bodies = await scene.kube.list(API_VERSION, "DeletedTopic", NAMESPACE)
    return next(str(body["metadata"]["name"]) for body in bodies if body["spec"]["topicName"] == topic)


async def _open_window(scene: Scene, topic: str) -> None:
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": await scene.topic_id(topic)}
    await declare(scene, topic, deletionWindow="1h", **removal)
    await scene.mallory.delete(API_VERSION, "Topic", NAMESPACE, topic)
    await scene.wait("Topic", topic, lambda body: body is None)
    await scene.answered("DeletedTopic", await _window(scene, topic), "Enforced")


async def _end_window(scene: Scene, topic: str, number: int) -> bool:
    name = await _window(scene, topic)
    await scene.mallory.patch(API_VERSION, "DeletedTopic", NAMESPACE, name, {"spec": {"window": f"{number % 2}s"}})
    await scene.wait("DeletedTopic", name, gone_or_held)
    return True


async def _erase(scene: Scene, topic: str, number: int) -> bool:
    name = f"{topic}-{number}"
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": NAMESPACE}}
    await scene.mallory.create({**secret, "type": SECRET_TYPE, "stringData": {SECRET_KEY: f"key-{number % 10}"}})
    await scene.mallory.create(manifest("Erasure", name, topic=topic, secretName=name, allowEarlyCompaction=True))
    await scene.answered("Erasure", name, "Refused", "ValuesErased", "Erased")
    return True


DOORS: Final = (
    Door("untilConsumedBy", _consume, {"retention.ms": "604800000"}, _keep_for_group, due=True),
    Door("the end of a deletion window", _end_window, prepare=_open_window, due=True),
    Door("erasure", _erase, {"cleanup.policy": "compact", "retention.ms": "-1"}),
)
