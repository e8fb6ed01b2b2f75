"""Placement of replicas: changing a topic's number of replicas while it stays spread over racks and brokers."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from sluice.plan.kafka_types import Broker, PartitionDescription

Placement = tuple[int, ...]
"""Brokers of a partition's replicas, the preferred leader first."""


def place_replicas(
    partitions: Iterable[PartitionDescription], replicas: int, brokers: Sequence[Broker]
) -> dict[int, Placement]:
    """New replica lists, by partition number, that bring each partition to ``replicas`` replicas on ``brokers``.

    As few replicas as possible move: existing replicas stay, and so does the preferred leader unless its broker is
    gone. A replica is added on the partition's emptiest rack, on the broker with fewest replicas of the topic. A
    replica is dropped from the fullest rack, and the choices are then evened out over the brokers.

    Raises:
        ValueError: there are fewer brokers than replicas.
    """
    if replicas > len(brokers):
        raise ValueError(
            f"a replication factor of {replicas} requires at least {replicas} brokers, but the cluster has only "
            f"{len(brokers)}"
        )
    racks = {broker.id: broker.rack or f"broker-{broker.id}" for broker in brokers}
    partitions = list(partitions)
    load: Counter[int] = Counter(replica for partition in partitions for replica in partition.replicas)
    changed: dict[int, Placement] = {}
    for partition in partitions:
        current = list(partition.replicas)
        if len(current) == replicas:
            continue
        while len(current) > replicas:
            dropped = _to_drop(current, racks, load)
            current.remove(dropped)
            load[dropped] -= 1
        while len(current) < replicas:
            added = _to_add(current, racks, load, turn=partition.id)
            current.append(added)
            load[added] += 1
        changed[partition.id] = tuple(current)
    _even_out(changed, {partition.id: partition.replicas for partition in partitions}, racks, load)
    return changed


def _even_out(
    changed: dict[int, Placement], before: Mapping[int, Placement], racks: Mapping[int, str], load: Counter[int]
) -> None:
    """Change which replicas are dropped, while a broker has at least two replicas more than another.

    Dropping partition by partition is greedy. Chains of swaps, in which each broker in between gives one replica and
    gets one, remove the remaining imbalance.
    """
    while (way := _find_swaps(changed, before, racks, load)) is not None:
        for number, giver, taker in way:
            changed[number] = tuple(taker if replica == giver else replica for replica in changed[number])
            load[giver] -= 1
            load[taker] += 1


class _ReplicaSwap(NamedTuple):
    """A partition keeps its replica on the ``taker``, and drops the one on the ``giver`` instead."""

    partition: int
    giver: int
    taker: int


def _find_swaps(
    changed: Mapping[int, Placement], before: Mapping[int, Placement], racks: Mapping[int, str], load: Counter[int]
) -> list[_ReplicaSwap] | None:
    """A chain of swaps from a broker to one with at least two fewer replicas; None if there is no such chain."""
    swaps = {giver: list(_list_swaps(giver, changed, before, racks)) for giver in racks}
    for busiest in sorted(racks, key=lambda broker: (-load[broker], broker)):
        chain = _find_shortest_chain(busiest, swaps, load)
        if chain is not None:
            return chain
    return None


def _list_swaps(
    giver: int, changed: Mapping[int, Placement], before: Mapping[int, Placement], racks: Mapping[int, str]
) -> Iterator[_ReplicaSwap]:
    """The swaps that relieve a broker, and that neither copy data nor change a preferred leader."""
    for number, kept in changed.items():
        if giver not in kept[1:] or giver not in before[number]:
            continue
        for taker in before[number]:
            if taker in racks and taker not in kept and _keeps_spread(kept, giver, taker, racks):
                yield _ReplicaSwap(number, giver, taker)


def _find_shortest_chain(
    start: int, swaps: Mapping[int, Sequence[_ReplicaSwap]], load: Counter[int]
) -> list[_ReplicaSwap] | None:
    """Search breadth first for a broker with at least two fewer replicas. A chain uses each partition only once."""
    chains: dict[int, list[_ReplicaSwap]] = {start: []}
    queue = [start]
    for broker in queue:  # the list grows during the loop
        if load[broker] <= load[start] - 2:
            return chains[broker]
        used = {swap.partition for swap in chains[broker]}
        for swap in swaps[broker]:
            if swap.taker not in chains and swap.partition not in used:
                chains[swap.taker] = [*chains[broker], swap]
                queue.append(swap.taker)
    return None


def _keeps_spread(kept: Placement, giver: int, taker: int, racks: Mapping[int, str]) -> bool:
    """Whether a partition stays as spread over racks when ``taker`` has the replica instead of ``giver``."""
    on_rack = Counter(racks.get(replica) for replica in kept)
    return racks[giver] == racks[taker] or on_rack[racks[taker]] < on_rack[racks[giver]]


def _to_drop(current: Sequence[int], racks: Mapping[int, str], load: Counter[int]) -> int:
    on_rack = Counter(racks[replica] for replica in current if replica in racks)
    # The first is the preferred leader: it goes only if its broker doesn't serve.
    candidates = [replica for replica in current[1:] if replica in racks]
    gone = [replica for replica in current if replica not in racks]
    if gone:
        return gone[-1]
    return max(candidates, key=lambda replica: (on_rack[racks[replica]], load[replica], replica))


def _to_add(current: Sequence[int], racks: Mapping[int, str], load: Counter[int], *, turn: int) -> int:
    on_rack = Counter(racks[replica] for replica in current if replica in racks)
    ids = sorted(racks)
    # Ties go round from partition to partition, so that they don't all land on the first broker.
    rank = {broker: (position - turn) % len(ids) for position, broker in enumerate(ids)}
    candidates = [broker for broker in ids if broker not in current]
    return min(candidates, key=lambda broker: (on_rack[racks[broker]], load[broker], rank[broker]))
