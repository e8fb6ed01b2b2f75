"""Asks brokers for stray folders of an erased topic: neither compaction nor retention reaches the records in them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from sluice.api.cluster import Role
from sluice.api.erasure import Copy
from sluice.api.objects import Cluster, InvalidSpecError, Key
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.kafka.supervisors import SupervisorError, Supervisors
from sluice.manifests import names
from sluice.plan.erasure.key_copy_locations import list_stray_copies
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
            return [Copy(where=str(key), why="its spec can't be read, so Sluice didn't check for stray folders")]
        if cluster is not None and cluster.spec.external is None:
            return list_stray_copies(topic, await _ask_brokers(context, context.supervisors, cluster))
    return []


async def _ask_brokers(
    context: Context, supervisors: Supervisors, cluster: Cluster
) -> dict[int, list[StrayFolder] | None]:
    """The stray folders of each broker; None if it doesn't answer."""
    pools = {pool.name for pool in cluster.spec.node_pools or () if Role.BROKER in pool.roles}
    measured = {disk.broker for disk in cluster.status.storage}  # also brokers of a pool that was removed
    brokers = {node.id: node.name for node in cluster.status.nodes if node.pool in pools or node.id in measured}
    try:
        settings = await context.clusters.settings_of(cluster)
    except ClusterNotReadyError:
        return dict.fromkeys(brokers)

    async def ask(node: str) -> list[StrayFolder] | None:
        host = names.node_host(cluster.name, cluster.namespace, node)
        try:
            return await supervisors.list_stray_folders(host, settings)
        except (SupervisorError, KafkaError):
            return None

    return dict(zip(brokers, await asyncio.gather(*map(ask, brokers.values())), strict=True))
