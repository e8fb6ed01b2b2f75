"""The nodes' PersistentVolumeClaims as the spec asks for them. `volume_growth` expands them beyond that."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.reasons import Reason
from sluice.engine.cluster.encryption import PoolEncryption
from sluice.engine.cluster.objects import ClusterObjects
from sluice.kube.errors import ForbiddenError, InvalidError
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.manifests.statefulset import volume_claim
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.storage import claim_settings, volumes
from sluice.plan.problem import Problem
from sluice.plan.text import name_items

_CLAIM: Final = "PersistentVolumeClaim"
_NAMED: Final = 5


async def ensure_claims(
    objects: ClusterObjects, nodes: Sequence[Node], identity: ClusterIdentity, encryption: PoolEncryption
) -> list[Problem]:
    """Create and update the nodes' claims; return the parts of the spec that they don't have."""
    problems: list[Problem] = []
    growing: list[str] = []
    # The claims that have each problem, so that it is reported once for all of them.
    unapplied: dict[Problem, list[str]] = defaultdict(list)
    for node in nodes:
        is_in_use = False
        with objects.attempt(node.name):
            is_in_use = await _ensure_claim(objects, node, identity, encryption)
        if not is_in_use:
            continue
        storage = node.pool.storage
        with objects.attempt():
            problems += filter(None, [await _resize(objects, node)])
            for problem in filter(None, [await _set_metadata(objects, node), await _set_attributes(objects, node)]):
                unapplied[problem].append(node.volume_claim)
            await _record_growth(objects, node)
        growing += filter(None, [volumes.explain_pending_resize(_get_claim(objects, node), storage.size)])
    if growing:
        message = f"volumes are being resized while Kafka keeps running: {'; '.join(growing[:_NAMED])}"
        problems.append(Problem(Reason.GROWING_VOLUMES, message, waiting=True))
    for problem in sorted(unapplied, key=lambda problem: problem.waiting)[:_NAMED]:
        problems.append(replace(problem, message=f"{name_items('volume', unapplied[problem])}: {problem.message}"))
    return problems


async def _ensure_claim(
    objects: ClusterObjects, node: Node, identity: ClusterIdentity, encryption: PoolEncryption
) -> bool:
    """Create a node's missing claim, delete an unused one that waits for the wrong class, or reuse a retired one.

    Returns whether the claim already existed and is kept, in which case the caller can update it.
    """
    body = objects.get(_CLAIM, node.volume_claim)
    if body is None:
        if not encryption.refuses(node) and node.pool.name not in objects.unrecorded_pools:
            await objects.create(encryption.with_class(node, _build_claim(objects, node, identity)))
        return False
    if "deletionTimestamp" in body["metadata"]:
        return False  # it is deleted together with its pod, and is then created again
    objects.refuse_foreign(body)
    retired = labels.RETIRED_ANNOTATION in (body["metadata"].get("annotations") or {})
    unused = retired or not identity.bootstrapped
    # Kubernetes doesn't allow changing a claim's StorageClass, so the claim has to be created again.
    if unused and volumes.waits_for_another_class(body, node.pool.storage.storage_class_name):
        await objects.delete(body)  # the next reconciliation creates it again
        return False
    if retired:
        # The mark is removed before the node can start, so that its volume counts as in use again.
        await objects.patch(body, {"metadata": {"annotations": {labels.RETIRED_ANNOTATION: None}}})
    return True


def _build_claim(objects: ClusterObjects, node: Node, identity: ClusterIdentity) -> MutableBody:
    storage = node.pool.storage
    claim = volume_claim(node, cluster_id=identity.cluster_id, format_version=identity.format_version)
    peers = [body for body in objects.all(_CLAIM) if body["metadata"]["labels"].get(labels.POOL) == node.pool.name]
    previous = volumes.read_size_annotation(objects.get("StatefulSet", node.name), labels.GROWN_TO_ANNOTATION)
    size = volumes.choose_first_size(storage, peers, previous)
    if size != storage.size:
        claim["spec"]["resources"]["requests"]["storage"] = size
        claim["metadata"]["annotations"][labels.GROWN_TO_ANNOTATION] = size
    if storage.grow_to is not None:
        claim["metadata"]["annotations"][labels.GROW_TO_ANNOTATION] = storage.grow_to
    return claim_settings.with_settings(claim, storage)


async def _record_growth(objects: ClusterObjects, node: Node) -> None:
    """Record the limit on the claim, for when the pool is gone, and the size on the StatefulSet, for a lost claim."""
    claim = _get_claim(objects, node)
    storage = node.pool.storage
    await _annotate(objects, claim, labels.GROW_TO_ANNOTATION, storage.grow_to)
    size = volumes.size_of(claim)
    has_grown = storage.grow_to is not None and volumes.quantity_bytes(size) > volumes.quantity_bytes(storage.size)
    if has_grown and (stateful_set := objects.get("StatefulSet", node.name)) is not None:
        await _annotate(objects, stateful_set, labels.GROWN_TO_ANNOTATION, size)


async def _annotate(objects: ClusterObjects, body: MutableBody, key: str, value: str | None) -> None:
    if (body["metadata"].get("annotations") or {}).get(key) != value:
        await objects.patch(body, {"metadata": {"annotations": {key: value}}})


def _get_claim(objects: ClusterObjects, node: Node) -> MutableBody:
    """A node's existing claim, as the latest write has left it."""
    claim = objects.get(_CLAIM, node.volume_claim)
    assert claim is not None  # noqa: S101 - `ensure_claims` has just seen it
    return claim


async def _resize(objects: ClusterObjects, node: Node) -> Problem | None:
    claim = _get_claim(objects, node)
    match volumes.plan_resize(claim, node.pool.storage.size):
        case volumes.RefuseResize(message):
            return Problem(Reason.INVALID_SPEC, message)
        case volumes.GrowVolume(size):
            try:
                await objects.patch(claim, {"spec": {"resources": {"requests": {"storage": size}}}})
            except (ForbiddenError, InvalidError) as error:
                return Problem(
                    Reason.INVALID_SPEC,
                    f"the volume {node.volume_claim} can't be expanded to {size}. Set storage.size back to "
                    f"{volumes.size_of(claim)}, or add a pool whose storage class has allowVolumeExpansion: {error}",
                )
    return None


async def _set_metadata(objects: ClusterObjects, node: Node) -> Problem | None:
    claim = _get_claim(objects, node)
    if changes := claim_settings.plan_metadata(claim, node.pool.storage):
        try:
            await objects.patch(claim, {"metadata": changes})
        except (ForbiddenError, InvalidError) as error:
            message = (
                "Kubernetes rejected storage.labels or storage.annotations. Change these fields, or the policy that "
                f"causes this error: {error}"
            )
            return Problem(Reason.INVALID_SPEC, message)
    return None


async def _set_attributes(objects: ClusterObjects, node: Node) -> Problem | None:
    """Set the pool's VolumeAttributesClass on a node's claim. Returns the problem if it isn't in effect."""
    claim = _get_claim(objects, node)
    wanted = node.pool.storage.volume_attributes_class_name
    if claim_settings.needs_attributes_class(claim, wanted):
        patch = {"spec": {claim_settings.ATTRIBUTES_CLASS: wanted}}
        try:
            # A Kubernetes that drops the field gets no write, or it would get one in every reconciliation.
            tried = await objects.kube.patch("v1", _CLAIM, node.namespace, node.volume_claim, patch, dry_run=True)
            if claim_settings.ATTRIBUTES_CLASS in tried["spec"]:
                claim = await objects.patch(claim, patch)
        except (ForbiddenError, InvalidError) as error:
            message = (
                f"Kubernetes rejected VolumeAttributesClass {wanted}. Choose another class, or change the quota or "
                f"policy that causes this error: {error}"
            )
            return Problem(Reason.VOLUME_ATTRIBUTES_NOT_APPLIED, message)
    return claim_settings.explain_attributes_class(claim, wanted)
