"""Reassignment of partitions to workers when `spec.parallelism` is changed midway.

Each position names its owner since the last reassignment. Taking a position over begins with becoming the producer of
its present worker, which fences all that this worker still sends. So the progress of a reassignment needs no record of
its own: the positions show it.
"""

from collections import defaultdict
from collections.abc import Mapping

from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan, Sharing
from sluice.plan.replay.position.offset_metadata import PartitionOwner
from sluice.plan.replay.progress import CommittedPosition

Positions = Mapping[Place, CommittedPosition]


def reassign_plan(plan: ReplayPlan, parallelism: int, positions: Positions) -> ReplayPlan | None:
    """The plan with its remaining offsets distributed among ``parallelism`` workers; None if nothing changes.

    A *shard* is a worker's number. Each reassignment has a higher *epoch*, and a committed position records the epoch
    and shard of its owner. ``producers`` counts all workers that there ever were, since each may have left a
    transaction open.
    """
    latest_epoch = max((at.owner.epoch for at in positions.values() if at.owner), default=0)
    # Positions have a later epoch than the plan only if the ledger has lost an entry.
    if latest_epoch <= plan.epoch and _has_parallelism(plan, parallelism):
        return None
    left = {p.place: max(0, p.end - positions[p.place].offset) for p in plan.partitions}
    shards = assign_shards(left, parallelism)
    loads = [0] * (1 + max(shards.values()))
    for place, shard in shards.items():
        loads[shard] += left[place]
    owners = [at.owner.shard for at in positions.values() if at.owner]
    sharing = Sharing(
        epoch=max(latest_epoch, plan.epoch) + 1,
        parallelism=parallelism,
        shards=[shards[p.place] for p in plan.partitions],
        left=loads,
        producers=max(producer_count(plan), 1 + max((*shards.values(), *owners))),
    )
    return plan.model_copy(update={"sharing": sharing})


def _has_parallelism(plan: ReplayPlan, parallelism: int) -> bool:
    if plan.sharing is not None:
        return plan.sharing.parallelism == parallelism
    whole = assign_shards({p.place: p.end - p.start for p in plan.partitions}, parallelism)
    return all(whole[p.place] == p.shard for p in plan.partitions)


def shard_count(plan: ReplayPlan) -> int:
    """The number of workers in the plan's current assignment."""
    return 1 + max(plan.shards.values(), default=0)


def producer_count(plan: ReplayPlan) -> int:
    """The highest number of workers that the plan has ever had: each may have left a transaction open."""
    return max(shard_count(plan), plan.sharing.producers if plan.sharing else 0)


def partitions_by_worker(plan: ReplayPlan, positions: Positions) -> dict[int, list[PartitionRange]]:
    """Each worker's partitions according to the committed positions, also in the middle of a reassignment."""
    by_shard: dict[int, list[PartitionRange]] = defaultdict(list)
    for p in plan.partitions:
        owner = positions[p.place].owner
        by_shard[p.shard if owner is None else owner.shard].append(p)
    return dict(by_shard)


def pending_handovers(plan: ReplayPlan, positions: Positions) -> dict[int, dict[Place, PartitionOwner]]:
    """Partitions still to be reassigned, by their present worker. A fully copied partition needs no owner."""
    if plan.sharing is None:
        return {}
    epoch = plan.sharing.epoch
    wanted = {
        p.place: PartitionOwner(epoch, shard) for p, shard in zip(plan.partitions, plan.sharing.shards, strict=True)
    }
    return _find_handovers(plan, positions, wanted)


def plan_unassignment(plan: ReplayPlan, positions: Positions) -> dict[int, dict[Place, PartitionOwner]]:
    """The handovers that fence all workers: each unfinished partition gets an owner that will never exist.

    If the same replay continues after all, its partitions are reassigned to workers.
    """
    epoch = 1 + max(plan.epoch, *(at.owner.epoch for at in positions.values() if at.owner), 0)
    by_worker = partitions_by_worker(plan, positions).items()
    return _find_handovers(
        plan, positions, {p.place: PartitionOwner(epoch, shard) for shard, partitions in by_worker for p in partitions}
    )


def _find_handovers(
    plan: ReplayPlan, positions: Positions, wanted: Mapping[Place, PartitionOwner]
) -> dict[int, dict[Place, PartitionOwner]]:
    """Unfinished partitions that don't have their ``wanted`` owner yet, by their present worker."""
    by_shard = {
        shard: {
            p.place: wanted[p.place]
            for p in partitions
            if positions[p.place].offset < p.end and positions[p.place].owner != wanted[p.place]
        }
        for shard, partitions in partitions_by_worker(plan, positions).items()
    }
    return {shard: places for shard, places in by_shard.items() if places}


def assign_shards[Key: (int, Place)](sizes: Mapping[Key, int], workers: int) -> dict[Key, int]:
    """Assign partitions to workers: the largest first, each to the least loaded worker; no worker stays idle."""
    count = max(1, min(workers, sum(size > 0 for size in sizes.values())))
    loads = [0] * count
    shards: dict[Key, int] = {}
    for place, size in sorted(sizes.items(), key=lambda item: (-item[1], item[0])):
        shard = loads.index(min(loads)) if size else 0
        shards[place] = shard
        loads[shard] += size
    return shards
