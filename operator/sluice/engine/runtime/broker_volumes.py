"""Finds the volumes that contain a cluster's records, for its status and for Erasures."""

import logging
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from sluice.api.objects import Cluster
from sluice.api.storage_status import BrokerVolume
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.replicas.broker_volumes import keeps_records, list_claimed_volumes, list_released_volumes

_LOG = logging.getLogger(__name__)


async def find_broker_volumes(kube: Kube, cluster: Cluster, claims: Iterable[Mapping[str, Any]]) -> list[BrokerVolume]:
    """The brokers' claims, and the PersistentVolumes that have outlived their claims."""
    claimed = list_claimed_volumes(claims)
    released = list_released_volumes(cluster.status.volumes, claimed)
    return [*claimed, *[volume for volume in released if await _is_retained(kube, cluster, volume)]]


async def add_broker_volumes(kube: Kube, cluster: Cluster, claims: Iterable[Mapping[str, Any]]) -> Cluster:
    """The cluster with the current ``status.volumes``."""
    volumes = await find_broker_volumes(kube, cluster, claims)
    return replace(cluster, status=cluster.status.model_copy(update={"volumes": volumes}))


async def _is_retained(kube: Kube, cluster: Cluster, volume: BrokerVolume) -> bool:
    try:
        body = await kube.get("v1", "PersistentVolume", None, volume.persistent_volume or "")
    except ForbiddenError:
        # An operator that is limited to namespaces would never see the volume go. The manual states this limit.
        return False
    except KubeError as error:
        _LOG.info("%s: can't read PersistentVolume %s now: %s", cluster.key, volume.persistent_volume, error)
        return True
    return keeps_records(body, volume, cluster.namespace)
