"""Finds the brokers whose pool sets ``storage.growTo``, and checks that field in admission."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from sluice.api.body import spec_of
from sluice.api.cluster import MessagingClusterSpec, NodePool, Role
from sluice.api.cluster_status import MessagingClusterStatus
from sluice.api.objects import parse_status
from sluice.api.reading import read_what_is_known
from sluice.manifests.node import Node
from sluice.plan.cluster.storage.volumes import quantity_bytes


def find_pool(spec: MessagingClusterSpec, status: MessagingClusterStatus, node: int) -> NodePool | None:
    """A node's pool; None if it has left the spec."""
    name = next((entry.pool for entry in status.nodes if entry.id == node), None)
    return next((pool for pool in spec.node_pools or () if pool.name == name), None)


def read_pool(body: Mapping[str, Any], node: int) -> NodePool | None:
    """As `find_pool`, from the body of a MessagingCluster."""
    spec = _read_spec(body)
    return None if spec is None else find_pool(spec, parse_status(MessagingClusterStatus, body), node)


def group_growing_nodes(nodes: Collection[Node]) -> list[frozenset[int]]:
    """The ids of the nodes in each pool whose volumes grow automatically."""
    pools = {node.pool.name for node in nodes if node.pool.storage.grow_to is not None}
    return [frozenset(node.id for node in nodes if node.pool.name == name) for name in sorted(pools)]


def list_limit_conflicts(pool: NodePool) -> Iterator[str]:
    """A message if a pool's ``growTo`` is below its ``size``."""
    storage = pool.storage
    if storage.grow_to is not None and quantity_bytes(storage.grow_to) < quantity_bytes(storage.size):
        yield (
            f"node pool {pool.name} has storage.growTo {storage.grow_to}, which is smaller than its storage.size "
            f"{storage.size}, so its volumes can't grow. Raise storage.growTo, or remove it"
        )


def warn_of_volume_limits(body: Mapping[str, Any], old: Mapping[str, Any] | None) -> Iterator[str]:
    """Warnings on pools whose ``growTo`` is set, lowered or removed by this change."""
    old_limits = {pool.name: pool.storage.grow_to for pool in _read_pools(old or {})}
    status = parse_status(MessagingClusterStatus, old or {})
    for pool in _read_pools(body):
        grow_to = pool.storage.grow_to
        previous_grow_to = old_limits.get(pool.name)
        if grow_to is not None and previous_grow_to is None and Role.BROKER not in pool.roles:
            yield (
                f"Kafka doesn't report the disk usage of controllers, so Sluice expands a volume of node pool "
                f"{pool.name} only after it is full and its controller has stopped"
            )
        ids = {node.id for node in status.nodes if node.pool == pool.name}
        largest = max((disk.size for disk in status.storage if disk.broker in ids), key=quantity_bytes, default="0")
        size_limit = grow_to or pool.storage.size
        is_changed_or_removed = previous_grow_to is not None and previous_grow_to != grow_to
        if is_changed_or_removed and quantity_bytes(largest) > quantity_bytes(size_limit):
            setting = "size" if grow_to is None else "growTo"
            yield (
                f"node pool {pool.name} has disks of up to {largest}, but new and replaced volumes will get only "
                f"{size_limit}, so their replicas may not fit. Raise storage.{setting} to "
                "the size of the existing volumes"
            )


def _read_spec(body: Mapping[str, Any]) -> MessagingClusterSpec | None:
    return read_what_is_known(MessagingClusterSpec, spec_of(body))


def _read_pools(body: Mapping[str, Any]) -> list[NodePool]:
    spec = _read_spec(body)
    return (spec.node_pools or []) if spec is not None else []
