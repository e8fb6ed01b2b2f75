"""Node pools that require encryption at rest. Nothing is asked of Kubernetes for clusters that have none."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.cluster import NodePool
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.plan.cluster.storage.encryption import (
    EncryptionVerdict,
    assess_pool_encryption,
    find_encrypted_pools,
    list_encryption_problems,
)
from sluice.plan.problem import Problem
from sluice.plan.text import join_sentences

_CLAIM: Final = "PersistentVolumeClaim"
_SECONDS: Final = 3.0
"""Timeout for the API server during admission. After a timeout, the cluster's condition reports problems later."""
NO_VOLUMES: Final = Problem(
    Reason.NOT_ENCRYPTED, "Sluice doesn't add nodes until it can create encrypted volumes for them"
)


@dataclass(frozen=True)
class PoolEncryption:
    """Verdicts on the pools that require encryption, by their names."""

    verdicts: Mapping[str, EncryptionVerdict] = field(default_factory=dict)

    @property
    def problems(self) -> list[Problem]:
        """Problems with unencrypted StorageClasses and volumes, for the cluster's condition."""
        return [
            Problem(Reason.NOT_ENCRYPTED, sentence) for pool in self.verdicts.values() for sentence in pool.sentences
        ]

    def refuses(self, node: Node) -> bool:
        """Whether the node gets no new volume, because its StorageClass isn't known to encrypt."""
        return node.pool.name in self.verdicts and self.verdicts[node.pool.name].storage_class is None

    def with_class(self, node: Node, claim: MutableBody) -> MutableBody:
        """The new claim with the checked StorageClass set explicitly, since the default class may change."""
        verdict = self.verdicts.get(node.pool.name)
        return claim | {"spec": claim["spec"] | {"storageClassName": verdict.storage_class}} if verdict else claim


async def assess_encryption(objects: ClusterObjects) -> PoolEncryption:
    """Check the StorageClasses and volumes of all pools that require encryption at rest.

    Raises:
        UserError: the cluster has no node yet, and one of its pools can't get volumes. Nothing of it is created then,
            so that its pools can still be replaced.
    """
    claims = objects.all(_CLAIM)
    encryption = PoolEncryption(await _verdicts(objects.kube, objects.cluster.spec.node_pools or (), claims))
    if not claims and not objects.all("StatefulSet") and encryption.problems:
        message = join_sentences(problem.message for problem in encryption.problems)
        raise UserError(Reason.NOT_ENCRYPTED, f"{message}. Sluice creates no nodes until this is fixed")
    return encryption


async def check_encryption(
    kube: Kube, body: Mapping[str, Any], old: Mapping[str, Any] | None
) -> tuple[list[str], list[str]]:
    """Check ``storage.encryption`` during admission of a MessagingCluster; return refusals and warnings."""
    pools = find_encrypted_pools(body)
    if not pools or "deletionTimestamp" in body["metadata"]:
        return [], []
    namespace = body["metadata"]["namespace"]
    name = body["metadata"]["name"]
    ours = {
        key: value for key, value in labels.cluster_labels(name).items() if key in (labels.CLUSTER, labels.MANAGED_BY)
    }
    try:
        async with asyncio.timeout(_SECONDS):
            verdicts = await _verdicts(kube, list(pools.values()), await kube.list("v1", _CLAIM, namespace, ours))
    except KubeError, TimeoutError:
        return [], [
            "Sluice couldn't verify storage.encryption during admission: check the cluster's Ready condition for the "
            "result"
        ]
    return list_encryption_problems(verdicts, pools, None if old is None else find_encrypted_pools(old))


async def _verdicts(
    kube: Kube, pools: Sequence[NodePool], claims: Sequence[MutableBody]
) -> dict[str, EncryptionVerdict]:
    requiring = [pool for pool in pools if pool.storage.encryption is not None]
    try:
        classes = await kube.list("storage.k8s.io/v1", "StorageClass") if requiring else []
    except ForbiddenError:
        classes = None
    return {pool.name: assess_pool_encryption(pool, classes, claims) for pool in requiring}
