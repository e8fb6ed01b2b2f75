"""Admission of changes that remove brokers from a pool. `sluice.plan.cluster.nodes.removed_ids` has the rule."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from pydantic import ValidationError

from sluice.api.body import Body, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.api.cluster_status import MessagingClusterStatus, NodeStatus
from sluice.api.node_requests import DRAIN_ANNOTATION, parse_drain
from sluice.api.reading import read, read_what_is_known
from sluice.plan.cluster.nodes.identity import first_id_of
from sluice.plan.cluster.nodes.removed_ids import PoolChange, name_ids


def check_removed_ids(body: Body, old: Body | None) -> tuple[list[str], list[str]]:
    """The refusals and the warnings for the pools whose ``replicas`` or ``removedIds`` change."""
    old = old or {}
    pools = _read_pools(body)
    old_pools = _read_pools(old)
    nodes = _read_nodes(old)
    first_ids = _find_first_ids([*pools.values(), *old_pools.values()], nodes)
    refusals: list[str] = []
    warnings: list[str] = []
    for name, pool in pools.items():
        previous = old_pools.get(name)
        is_unchanged = previous is not None and _describe_size(previous) == _describe_size(pool)
        if name not in first_ids or is_unchanged:
            continue
        pool_nodes = [node for node in nodes if node.pool == name]
        change = _compare_pools(pool, previous, first_ids[name])
        if refusal := _explain_copied_ids(pool, pool_nodes, first_ids) or change.explain_refusal():
            refusals.append(refusal)
        else:
            warnings += _warn_of_replacement(change, pool_nodes)
            warnings += _warn_of_uneven_zones(change, pool_nodes)
            warnings += _warn_of_drained_brokers(change, old)
    return refusals, warnings


def _read_nodes(body: Body) -> Sequence[NodeStatus]:
    status = read_what_is_known(MessagingClusterStatus, status_of(body))
    return status.nodes if status else []


def _find_first_ids(pools: Sequence[NodePool], nodes: Sequence[NodeStatus]) -> dict[str, int]:
    """The start of each pool's range of ids, by the pool's name."""
    # Without a status, as for a new pool or in `check`, only the list itself shows which ids a pool has.
    from_spec = {pool.name: first_id_of(min(pool.removed_ids)) for pool in pools if pool.removed_ids}
    from_status = {node.pool: first_id_of(node.id) for node in nodes}
    return from_spec | from_status


def _compare_pools(pool: NodePool, previous: NodePool | None, first_id: int) -> PoolChange:
    if previous is None:
        return PoolChange(pool, first_id, frozenset(), frozenset())
    return PoolChange(pool, first_id, frozenset(previous.node_ids(first_id)), frozenset(previous.removed_ids))


def _explain_copied_ids(pool: NodePool, nodes: Sequence[NodeStatus], first_ids: Mapping[str, int]) -> str | None:
    """The refusal for a pool without ``nodes`` whose ``removedIds`` are in another pool's range."""
    if nodes or not pool.removed_ids:
        return None
    for other, first_id in first_ids.items():
        if first_id == first_ids[pool.name] and other != pool.name:
            return (
                f"removedIds of node pool {pool.name} contains {name_ids('id', pool.removed_ids)}, but node pool "
                f"{other} uses this range of ids. Each pool has its own ids, so don't copy removedIds "
                "to another pool"
            )
    return None


def _warn_of_replacement(change: PoolChange, nodes: Sequence[NodeStatus]) -> Iterator[str]:
    # Brokers that still run aren't new: the previous spec is one that the operator has refused.
    is_correction = change.joining <= {node.id for node in nodes}
    if not is_correction and (warning := change.describe_replacement()):
        yield warning


def list_changed_lists(body: Body, old: Body) -> Iterator[tuple[int, str]]:
    """The position and name of each pool that has ``removedIds``, and is new or gets other brokers."""
    before = _read_pools(old)
    for number, pool in enumerate(_read_pools(body).values()):
        is_unchanged = pool.name in before and _describe_size(before[pool.name]) == _describe_size(pool)
        if pool.removed_ids and not is_unchanged:
            yield number, pool.name


def _warn_of_uneven_zones(change: PoolChange, nodes: Sequence[NodeStatus]) -> Iterator[str]:
    if not (change.pool.zones and change.pool.removed_ids and change.leaving) or change.joining:
        return
    staying = change.members - change.leaving
    counts = Counter(node.zone for node in nodes if node.id in staying)
    by_zone = {zone: counts[zone] for zone in sorted(change.pool.zones)}
    if max(by_zone.values()) - min(by_zone.values()) > 1:
        spread = ", ".join(f"{count} in {zone}" for zone, count in by_zone.items())
        yield (
            f"without {name_ids('broker', change.leaving)}, node pool {change.pool.name} is spread unevenly "
            f"({spread}). Brokers don't move between zones, but the next broker that you add starts in the "
            "emptiest zone"
        )


def _warn_of_drained_brokers(change: PoolChange, old: Body) -> Iterator[str]:
    """A warning if ``replicas`` is lowered after a drain, and another broker than the drained one would be removed."""
    try:
        drained = parse_drain((old.get("metadata", {}).get("annotations") or {}).get(DRAIN_ANNOTATION))
    except ValueError:  # the cluster's status reports it
        return
    kept, unlisted = (drained & change.members) - change.leaving, change.leaving - {*change.pool.removed_ids, *drained}
    if kept and unlisted:
        yield (
            f"this change removes {name_ids('broker', unlisted)} from node pool {change.pool.name}, and keeps the "
            f"drained {name_ids('broker', kept)}. To remove a drained broker instead, add its id to removedIds"
        )


def _describe_size(pool: NodePool) -> tuple[int, frozenset[int]]:
    return pool.replicas, frozenset(pool.removed_ids)


def _read_pools(body: Body) -> dict[str, NodePool]:
    try:
        return {pool.name: pool for pool in read(MessagingClusterSpec, spec_of(body))[0].node_pools or ()}
    except ValidationError:  # other checks report it
        return {}
