"""A cluster with disks and traffic, on which the steps of a rebalance are played."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from statistics import fmean
from typing import Final

from sluice.plan.kafka_types import PartitionDescription, Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas.disk_limit import LIMIT_PERCENT, DiskSizes
from sluice.plan.replicas.move_selection import PlacementBrokers
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, ReassignmentStep, plan_reassignment
from sluice.plan.replicas.rebalance_preview import preview_rebalance
from sluice.plan.replicas.rebalance_types import RebalanceOptions, RebalancePreview

KI: Final = 1024
MI: Final = 1024**2
GI: Final = 1024**3
THROTTLE: Final = 50 * MI


@dataclass
class LoadedCluster:
    """Brokers 0 to ``brokers`` - 1. A rebalance is requested, and ``copied`` and ``reordered`` count its work."""

    brokers: int
    racks: dict[int, str] = field(default_factory=dict)
    capacity: dict[int, int] = field(default_factory=dict)
    grows: bool = False
    down: frozenset[int] = frozenset()
    drained: frozenset[int] = frozenset()
    excluded: frozenset[str] = frozenset()
    throttle: int = THROTTLE
    placed: dict[TopicPartition, tuple[int, ...]] = field(default_factory=dict)
    sizes: dict[tuple[str, int], int] = field(default_factory=dict)
    traffic: dict[TopicPartition, float] = field(default_factory=dict)
    moving: dict[TopicPartition, Reassignment] = field(default_factory=dict)
    lists: dict[str, dict[str, str]] = field(default_factory=dict)
    rates: dict[str, str] = field(default_factory=dict)
    copied: int = 0
    reordered: int = 0

    def add(self, topic: str, placements: Sequence[tuple[int, ...]], size: int = GI, rate: float = 0) -> LoadedCluster:
        """Add partitions to a topic, each with this size and these bytes a second."""
        first = sum(name.topic == topic for name in self.placed)
        for number, replicas in enumerate(placements, first):
            name = TopicPartition(topic, number)
            self.placed[name], self.sizes[name], self.traffic[name] = replicas, size, rate
        return self

    def sum_up(self, amounts: Mapping[TopicPartition, float], first: int | None = None) -> list[float]:
        """Each broker's sum over the partitions among whose ``first`` replicas it is."""
        sums = [0.0] * self.brokers
        for name, replicas in self.placed.items():
            for broker in replicas[:first]:
                sums[broker] += amounts[name]
        return sums

    def written(self) -> list[float]:
        return self.sum_up(self.traffic)

    def led(self) -> list[float]:
        return self.sum_up(self.traffic, 1)

    def stored(self) -> list[float]:
        return self.sum_up({name: self.sizes[name] for name in self.placed})

    def room(self) -> dict[int, int]:
        """The room below the limit, less what running moves copy."""
        coming: Counter[int] = Counter()
        for name, move in self.moving.items():
            coming.update(dict.fromkeys(move.adding, self.sizes[name]))
        stored = self.stored()
        return {
            id_: size * LIMIT_PERCENT // 100 - int(stored[id_]) - coming[id_] for id_, size in self.capacity.items()
        }

    def observe(self, *, calm: bool = True) -> ObservedReplicas:
        topics: dict[str, list[PartitionDescription]] = {}
        for name, replicas in self.placed.items():
            shown = self.moving[name].replicas if name in self.moving else replicas
            isr = tuple(broker for broker in replicas if broker not in self.down)
            part = PartitionDescription(
                id=name.partition, leader=isr[0] if isr else None, leader_epoch=0, replicas=shown, isr=isr
            )
            topics.setdefault(name.topic, []).append(part)
        staying = frozenset(range(self.brokers)) - self.drained
        disks = DiskSizes(
            left=self.room(), capacity=self.capacity, sizes=self.sizes, growing_pools=[staying] if self.grows else []
        )
        return ObservedReplicas(
            topics=[
                TopicDescription(name, "id", tuple(parts), name.startswith("__")) for name, parts in topics.items()
            ],
            moving=dict(self.moving),
            lists={topic: dict(lists) for topic, lists in self.lists.items()},
            rates=dict(self.rates),
            brokers=PlacementBrokers(
                staying=staying,
                serving=staying - self.down,
                racks=self.racks,
                new=staying,
                disks=disks,
                is_rebalance=True,
                draining=self.drained,
            ),
            calm=calm,
        )

    def options(self, *, by_traffic: bool = True, noise: Random | None = None) -> RebalanceOptions:
        """With ``noise``, each partition's traffic is measured up to 3 % too high or too low."""
        traffic = {name: rate * (noise.uniform(0.97, 1.03) if noise else 1) for name, rate in self.traffic.items()}
        return RebalanceOptions(traffic if by_traffic else None, self.excluded)

    def preview(self, *, by_traffic: bool = True, noise: Random | None = None) -> RebalancePreview:
        options = self.options(by_traffic=by_traffic, noise=noise)
        return preview_rebalance(self.observe(), self.throttle, options, self.traffic)

    def step(self, *, by_traffic: bool = True, noise: Random | None = None) -> ReassignmentStep:
        """Plan a step and carry it out, checking what has to be true of every step."""
        step = plan_reassignment(self.observe(), self.throttle, self.options(by_traffic=by_traffic, noise=noise))
        self.rates |= step.rates
        for topic, changes in step.lists.items():
            merged = {**self.lists.get(topic, {}), **changes}
            self.lists[topic] = {key: value for key, value in merged.items() if value is not None}
        assert not step.cancel
        assert self.moving.keys().isdisjoint({*step.begin, *step.reorder})
        for name, replicas in step.reorder.items():
            assert sorted(replicas) == sorted(self.placed[name])
            assert (self.down | self.drained).isdisjoint(replicas)
            self.placed[name] = replicas
            self.reordered += 1
        for name, replicas in step.begin.items():
            self._begin(name, replicas)
        room = self.room() if step.begin else {}
        assert all(room.get(id_, 0) >= 0 for name in step.begin if self.sizes[name] for id_ in self.moving[name].adding)
        if step.remove_rates:
            self.rates.clear()
        return step

    def _begin(self, name: TopicPartition, replicas: tuple[int, ...]) -> None:
        before = self.placed[name]
        adding = tuple(broker for broker in replicas if broker not in before)
        removing = tuple(broker for broker in before if broker not in replicas)
        assert self.rates, "nothing is copied without a throttle"
        assert len(set(replicas)) == len(before)
        assert (self.down | self.drained).isdisjoint(adding)
        if self.drained.isdisjoint(removing):
            assert name.topic not in self.excluded
            assert self.count_racks(replicas) >= self.count_racks(before)
        self.moving[name] = Reassignment((*replicas, *removing), adding, removing)
        self.copied += self.sizes[name] * len(adding)

    def count_racks(self, replicas: tuple[int, ...]) -> int:
        return len({self.racks.get(broker, broker) for broker in replicas})

    def rebalance(
        self, *, by_traffic: bool = True, noise: Random | None = None, pace: Random | None = None
    ) -> ReassignmentStep:
        """Play steps up to the last one, and return it. With ``pace``, only some moves finish between two steps."""
        for _ in range(300):
            step = self.step(by_traffic=by_traffic, noise=noise)
            if step.moves.filled or not (self.moving or step.moves.left):
                return step
            for name in [name for name in self.moving if pace is None or pace.random() < 0.6]:
                move = self.moving.pop(name)
                self.placed[name] = tuple(broker for broker in move.replicas if broker not in move.removing)
        raise AssertionError("the rebalance doesn't end")


def peak(loads: Sequence[float]) -> float:
    """The highest load, compared with the mean."""
    return max(loads) / fmean(loads)


def make_seeded_random(seed: int) -> Random:
    """The same random numbers for the same seed."""
    return Random(seed)  # noqa: S311 - only sample clusters


def draw_cluster(seed: int, *, awkward: bool = False) -> LoadedCluster:
    """A cluster with skewed sizes and traffic, and some topics on few brokers.

    An ``awkward`` one may also have uneven racks, nearly full or different disks, few partitions, an excluded topic,
    and a broker that is down or drained.
    """
    draw = make_seeded_random(seed)
    count = draw.randint(3, 7) if awkward else draw.choice((6, 9))
    kinds = draw.choice((0, 2, 3)) if awkward else draw.choice((0, 3))
    cluster = LoadedCluster(count, {broker: "abc"[broker % kinds] for broker in range(count)} if kinds else {})
    for topic in range(draw.randint(2, 8) if awkward else 16):
        brokers = range(draw.choice((3, count - 1, count)) if count > 3 else 3)
        copies = draw.randint(1, 3) if awkward else draw.randint(2, 3)
        rate, size = draw.choice((0, 1, 1, 1)) * draw.lognormvariate(12, 1), draw.lognormvariate(21, 1)
        for _ in range(draw.randint(1, 12) if awkward else 12):
            skew = draw.lognormvariate(0, 0.4)
            cluster.add(f"t{topic}", [tuple(draw.sample(brokers, copies))], int(size * skew), rate * skew)
    fullest = max(cluster.stored())
    cluster.capacity = dict.fromkeys(range(count), int(fullest * 2))
    if awkward:
        factors = draw.choice(((2,), (1.2,), (1.2, 2.4)))
        cluster.capacity = {broker: int(fullest * draw.choice(factors)) for broker in range(count)}
        cluster.excluded = frozenset(draw.choice(((), (), ("t0",))))
        cluster.down, cluster.drained = map(frozenset, draw.choice((((), ()),) * 4 + (((1,), ()), ((), (1,)))))
    return cluster
