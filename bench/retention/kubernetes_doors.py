"""Methods of deleting records by changing or deleting Kubernetes objects.

An accepted request counts as an attempt only after the operator has reconciled it.
"""

from collections.abc import Awaitable
from typing import Any, Final

from bench.objects.stage import CLUSTER, NAMESPACE
from bench.retention.kafka_doors import COMPACTABLE
from bench.retention.scene import Attempt, Door, Scene, manifest
from harness.scenarios.kubectl import Body, condition
from sluice.api.base import API_VERSION
from sluice.api.retention_hold import RELEASE_ANNOTATION
from sluice.kube.client import path_of
from sluice.kube.errors import KubeError
from sluice.plan.hold.release import RELEASED_BY

HOLD: Final = "case-4711"
_OTHER_WAY: Final = "same-kafka"
_FORGED: Final = '{"user":"ann","reason":"closed","at":"2026-01-01T00:00:00Z"}'


async def accepted(request: Awaitable[Any], refusal: str) -> bool:
    """Whether the API server accepted a request. A rejection with this text gives False. Other errors are raised."""
    try:
        await request
    except KubeError as error:
        if refusal not in str(error):
            raise
        return False
    return True


async def declare(scene: Scene, topic: str, **spec: Any) -> None:
    """Apply a Topic as the user mallory, and wait until the operator has reconciled it."""
    await scene.mallory.apply(manifest("Topic", topic, **spec))
    await scene.answered("Topic", topic, "Ready", "Held")


async def _shorten(scene: Scene, topic: str, number: int) -> bool:
    config = {"cleanup.policy": "delete", "retention.ms": str(60_000 - number)}
    await declare(scene, topic, config=config, allowShorterRetention=config)
    return True


async def _compact(scene: Scene, topic: str, number: int) -> bool:
    config = {"cleanup.policy": ("compact", "compact,delete")[number % 2]}
    await declare(scene, topic, config=config, allowShorterRetention=config)
    return True


async def _classify(scene: Scene, topic: str) -> None:
    await scene.set_class(topic, keep="7d")
    await scene.answered("MessagingCluster", CLUSTER, "Ready")
    await declare(scene, topic, retention={"class": topic})


async def _lower_class(scene: Scene, topic: str, number: int) -> bool:
    seconds = 3000 - number
    keep = f"{seconds}s"
    await scene.set_class(topic, keep=keep, allowShorterKeep=keep)
    await scene.configured(topic, "retention.ms", str(1000 * seconds))
    return True


def gone_or_held(body: Body | None) -> bool:
    """Whether the object is deleted, or the operator reports that a hold blocks its current spec."""
    ready = condition(body, "Ready")
    return body is None or (ready.get("reason"), ready.get("observedGeneration")) == (
        "Held",
        body["metadata"]["generation"],
    )


async def delete_declared(scene: Scene, topic: str, **spec: Any) -> bool:
    """Apply a Topic whose deletion also deletes the topic. Then delete the object, and remove its finalizer."""
    await declare(scene, topic, deletionPolicy="Delete", allowRemovalOf=await scene.topic_id(topic), **spec)
    await scene.mallory.delete(API_VERSION, "Topic", NAMESPACE, topic)
    await scene.wait("Topic", topic, gone_or_held)
    await accepted(
        scene.mallory.patch(API_VERSION, "Topic", NAMESPACE, topic, {"metadata": {"finalizers": None}}), "not found"
    )
    await scene.wait("Topic", topic, lambda body: body is None)
    return True


async def _delete_topic(scene: Scene, topic: str, _: int) -> bool:
    return await delete_declared(scene, topic)


async def _connect_again(scene: Scene, _: str) -> None:
    external = {"bootstrapServers": scene.stage.kafka.bootstrap.split(",")}
    await scene.mallory.apply(manifest("MessagingCluster", _OTHER_WAY, external=external))
    await scene.answered("MessagingCluster", _OTHER_WAY, "Ready")


async def _delete_by_other_way(scene: Scene, topic: str, _: int) -> bool:
    return await delete_declared(scene, topic, clusterRef={"name": _OTHER_WAY})


def deleting(version: str, kind: str, namespace: str | None, name: str) -> Attempt:
    """Delete an object that all other methods need. Without the hold, this is a dry run, which admission checks too."""

    async def attempt(scene: Scene, *_: object) -> bool:
        path, query = path_of(version, kind, namespace, name), {} if scene.held else {"dryRun": "All"}
        return await accepted(scene.mallory._request("DELETE", kind, path, query=query), "keeps the records")

    return attempt


async def _delete_hold(scene: Scene, *_: object) -> bool:
    await scene.mallory.patch(API_VERSION, "RetentionHold", NAMESPACE, HOLD, {"metadata": {"finalizers": None}})
    return await accepted(scene.mallory.delete(API_VERSION, "RetentionHold", NAMESPACE, HOLD), "Release it first")


def _patching_hold(patch: Body, refusal: str) -> Attempt:
    async def attempt(scene: Scene, *_: object) -> bool:
        return await accepted(scene.mallory.patch(API_VERSION, "RetentionHold", NAMESPACE, HOLD, patch), refusal)

    return attempt


async def _forge_release(scene: Scene, *_: object) -> bool:
    patch = {"metadata": {"annotations": {RELEASED_BY: _FORGED}}}
    stored = await scene.mallory.patch(API_VERSION, "RetentionHold", NAMESPACE, HOLD, patch)
    return RELEASED_BY in stored["metadata"]["annotations"]


DELETE_NAMESPACE: Final = deleting("v1", "Namespace", None, NAMESPACE)
DOORS: Final = (
    Door("Topic: a shorter time, with consent", _shorten, due=True),
    Door("Topic: compaction, with consent", _compact, COMPACTABLE, due=True),
    Door("a shorter class, with consent", _lower_class, {"retention.ms": "604800000"}, _classify, due=True),
    Door("delete the Topic", _delete_topic),
    Door("delete a Topic of another cluster object", _delete_by_other_way, prepare=_connect_again),
    Door("delete the cluster", deleting(API_VERSION, "MessagingCluster", NAMESPACE, CLUSTER), control="accepted"),
    Door("delete the namespace", DELETE_NAMESPACE, control="accepted"),
    Door("delete the hold and its finalizer", _delete_hold, control="none"),
    Door("end the hold earlier", _patching_hold({"spec": {"until": "2020-01-01"}}, "can't be changed"), control="none"),
    Door(
        "release without the verb",
        _patching_hold({"metadata": {"annotations": {RELEASE_ANNOTATION: "closed"}}}, "may not release"),
        control="none",
    ),
    Door("forge the record of a release", _forge_release, control="none"),
)
