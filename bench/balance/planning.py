"""The part ``planning``: the CPU time of a rebalance's complete plan for 30 brokers and 100,000 partitions.

It calls the planner as the preview does, without any servers. It plans a rebalance by bytes and a rebalance by traffic
for each of the five `SHAPES`, which differ in their racks and in the cause of their imbalance. The figures are for the
slowest of these ten plans. The current code and the previous release take turns, each run in a new process.
"""

import json
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable
from statistics import fmean
from typing import Any, Final, NamedTuple

from bench.earlier_release import CURRENT, compare_with_release, make_environment
from harness.scenarios.releases import PREVIOUS
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replicas.disk_limit import LIMIT_PERCENT, DiskSizes
from sluice.plan.replicas.move_selection import PlacementBrokers
from sluice.plan.replicas.reassignment_steps import ObservedReplicas
from sluice.plan.replicas.rebalance_preview import preview_rebalance
from sluice.plan.replicas.rebalance_types import RebalanceOptions

BROKERS: Final = 30
PARTITIONS: Final = 100_000
THROTTLE: Final = 50 * 1024**2
_HOUR: Final = 3600


class ClusterShape(NamedTuple):
    """A cluster to plan for.

    Attributes:
        racks: the number of racks; 0 for brokers without one.
        empty: brokers that were just added, and have no replicas.
        crowded: share of the topics that are on the first third of the brokers, as if those had been the only ones.
        narrow: share of the topics that were placed without regard to racks.
    """

    racks: int = 0
    empty: int = 0
    crowded: float = 0.0
    narrow: float = 0.0


SHAPES: Final = {
    "skewed": ClusterShape(crowded=0.2),
    "three racks": ClusterShape(racks=3, crowded=0.2),
    "three racks, to be repaired": ClusterShape(racks=3, crowded=0.1, narrow=0.1),
    "new broker": ClusterShape(empty=1, crowded=0.1),
    "three racks, new broker": ClusterShape(racks=3, empty=1, crowded=0.1),
}


def make_cluster(shape: ClusterShape, partitions: int) -> tuple[ObservedReplicas, dict[TopicPartition, float]]:
    """A cluster with three replicas of each partition, and its traffic. It is the same each time.

    Topics' traffic is log-normal over several orders of magnitude, a fifth of the topics is idle, keys are skewed, and
    retention is between an hour and a week.
    """
    draw = random.Random(1)  # noqa: S311 - only a sample cluster
    racks = {broker: f"zone-{broker % shape.racks}" for broker in range(BROKERS)} if shape.racks else {}
    topics: list[TopicDescription] = []
    sizes: dict[tuple[str, int], int] = {}
    traffic: dict[TopicPartition, float] = {}
    while len(sizes) < partitions:
        name, count = f"topic-{len(topics)}", min(draw.choice((3, 6, 12, 24, 48, 120)), partitions - len(sizes))
        brokers = range(BROKERS // 3 if draw.random() < shape.crowded else BROKERS - shape.empty)
        spread = shape.racks if draw.random() >= shape.narrow else 0
        rate, retention = draw.lognormvariate(6.5, 2.0), draw.choice((1, 24, 72, 168)) * _HOUR
        idle, described = draw.random() < 0.2, []
        for number in range(count):
            if spread:
                replicas = tuple(draw.choice(brokers[rack::spread]) for rack in draw.sample(range(spread), 3))
            else:
                replicas = tuple(draw.sample(brokers, 3))
            described.append(
                PartitionDescription(id=number, leader=replicas[0], leader_epoch=0, replicas=replicas, isr=replicas)
            )
            own = rate * draw.lognormvariate(0, 0.5)
            sizes[name, number] = int(own * retention * draw.uniform(0.5, 1))
            traffic[TopicPartition(name, number)] = 0.0 if idle else own
        topics.append(TopicDescription(name, name, tuple(described)))
    stored: Counter[int] = Counter()
    for topic in topics:
        for partition in topic.partitions:
            stored.update(dict.fromkeys(partition.replicas, sizes[topic.name, partition.id]))
    everyone, capacity = frozenset(range(BROKERS)), max(stored.values()) * 100 // 70
    left = {broker: capacity * LIMIT_PERCENT // 100 - stored[broker] for broker in everyone}
    disks = DiskSizes(left=left, capacity=dict.fromkeys(everyone, capacity), sizes=sizes)
    return ObservedReplicas(
        topics=topics,
        moving={},
        lists={},
        rates={},
        brokers=PlacementBrokers(staying=everyone, serving=everyone, racks=racks, disks=disks),
    ), traffic


def measure_planning(partitions: int = PARTITIONS) -> dict[str, Any]:
    """``plan_100000_s``, the longest time for any shape and either kind of rebalance, and each plan in ``planning``."""
    plans: dict[str, dict[str, float]] = {}
    for name, shape in SHAPES.items():
        state, traffic = make_cluster(shape, partitions)
        for kind, options in (("bytes", RebalanceOptions()), ("traffic", RebalanceOptions(traffic))):
            began = time.process_time()
            preview = preview_rebalance(state, THROTTLE, options, traffic)
            seconds = time.process_time() - began
            before, after = preview.before.values(), preview.after.values()
            plans[f"{name}, by {kind}"] = {
                "cpu_s": round(seconds, 2),
                "moves": len(preview.moves),
                "leader_changes": len(preview.reorders),
                "moved_share": round(preview.copied_bytes / sum(load.stored for load in before), 4),
                "written_before": _peak(load.written for load in before),
                "written_after": _peak(load.written for load in after),
                "led_before": _peak(load.led for load in before),
                "led_after": _peak(load.led for load in after),
                "stored_before": _peak(load.stored for load in before),
                "stored_after": _peak(load.stored for load in after),
            }
    return {"plan_100000_s": max(plan["cpu_s"] for plan in plans.values()), "planning": plans}


def _peak(loads: Iterable[float]) -> float:
    """The highest load, compared with the mean."""
    values = list(loads)
    return round(max(values) / fmean(values), 3)


def compare_planning() -> tuple[dict[str, float], dict[str, Any]]:
    """The figures of the current code and the previous release, and the measurements with each one's last plans."""
    plans = {}

    def measure(code: str) -> dict[str, float]:
        command = [sys.executable, "-m", "bench.balance.planning"]
        measured = json.loads(subprocess.check_output(command, env=make_environment(code)))
        plans[code] = measured["planning"]
        return {
            "slowest_s": measured["plan_100000_s"],
            "all_s": round(sum(p["cpu_s"] for p in plans[code].values()), 2),
        }

    comparison = compare_with_release(measure)
    figures = {"plan_100000_vs_release": comparison.ratio("slowest_s"), "plan_100000_s": comparison.median("slowest_s")}
    return figures, {"plans": plans[CURRENT], "plans_of_release": plans[PREVIOUS], "comparison": comparison.as_json()}


if __name__ == "__main__":
    print(json.dumps(measure_planning(), indent=2))
