"""Finds stray folders of an erased topic, and unused volumes: neither compaction nor retention reaches these."""

import asyncio
from collections.abc import Iterable

from sluice.api.cluster import Role
from sluice.api.erasure import Copy, CopyPlace
from sluice.api.objects import Cluster, InvalidSpecError, Key
from sluice.api.storage_status import BrokerVolume, BrokerVolumeState
from sluice.engine.runtime.broker_volumes import find_broker_volumes
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.kafka.supervisors import SupervisorError, Supervisors
from sluice.manifests import labels, names
from sluice.plan.erasure.key_copy_locations import list_stray_copies, list_volume_copies
from sluice.plan.replicas.stray_folders import StrayFolder


async def find_stray_copies(context: Context, clusters: Iterable[Key], topic: str) -> list[Copy]:
    """List the disks that have stray folders of a topic, and those that can't be checked.

    ``clusters``: the MessagingClusters that lead to the topic's Kafka. Sluice knows the disks only if it runs one.
    """
    if context.supervisors is None:
        return []
    for key in clusters:
        try:
            cluster: Cluster | None = context.index.resource(key)
        except InvalidSpecError:
            return [
                Copy(
                    place=CopyPlace.OTHER,
                    where=str(key),
                    why="its spec can't be read, so Sluice didn't check for stray folders",
                )
            ]
        if cluster is not None and cluster.spec.external is None:
            claims = await context.kube.list("v1", "PersistentVolumeClaim", key.namespace, {labels.CLUSTER: key.name})
            volumes = await find_broker_volumes(context.kube, cluster, claims)
            disks = await _ask_brokers(context, context.supervisors, cluster, volumes)
            return [*list_stray_copies(topic, disks), *list_volume_copies(topic, volumes)]
    return []


async def _ask_brokers(
    context: Context, supervisors: Supervisors, cluster: Cluster, volumes: Iterable[BrokerVolume]
) -> dict[int, list[StrayFolder] | None]:
    """The stray folders of each broker; None if it doesn't answer."""
    broker_pools = {pool.name for pool in cluster.spec.node_pools or () if Role.BROKER in pool.roles}
    # These also include the brokers of a pool that was removed.
    with_disks = {volume.broker for volume in volumes if volume.state is BrokerVolumeState.IN_USE}
    brokers = {
        node.id: node.name for node in cluster.status.nodes if node.pool in broker_pools or node.id in with_disks
    }
    unknown: dict[int, list[StrayFolder] | None] = dict.fromkeys(with_disks)
    try:
        settings = await context.clusters.settings_of(cluster)
    except ClusterNotReadyError:
        return unknown | dict.fromkeys(brokers)

    async def ask(node: str) -> list[StrayFolder] | None:
        host = names.node_host(cluster.name, cluster.namespace, node)
        try:
            return await supervisors.list_stray_folders(host, settings)
        except SupervisorError, KafkaError:
            return None

    return unknown | dict(zip(brokers, await asyncio.gather(*map(ask, brokers.values())), strict=True))
