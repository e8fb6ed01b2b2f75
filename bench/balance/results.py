"""The figures of a rebalance, their goals, and the conditions without which they would prove nothing."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from bench.balance.brokers import BrokerTraffic
from bench.balance.workload import Place, best_by_leaders, busiest_to_mean
from bench.earlier_release import SLOWDOWN_GOAL

AT_MOST: Final = {
    "traffic_imbalance": 1.15,
    "client_errors": 0,
    "lost_records": 0,
    "plan_100000_vs_release": SLOWDOWN_GOAL,
    "second_plan_moves": 0,
}
_EVEN_DISKS: Final = 1.1
_LISTED_ERRORS: Final = 10


@dataclass(frozen=True)
class ClusterLoad:
    """The brokers' traffic during ``seconds``, and their disks and replicas at the end of that time.

    ``rates`` are the bytes a second that each of the benchmark's partitions has acknowledged to the producer.
    """

    traffic: BrokerTraffic
    disks: Mapping[int, int]
    replicas: Mapping[Place, tuple[int, ...]]
    rates: Mapping[Place, float]
    seconds: float

    def describe(self) -> dict[str, Any]:
        """The load as JSON, for the result file."""
        return {
            "seconds": round(self.seconds, 1),
            "traffic_imbalance": round(busiest_to_mean(self.traffic.written), 3),
            "leader_traffic_imbalance": round(busiest_to_mean(self.traffic.led), 3),
            "disk_imbalance": round(busiest_to_mean(self.disks), 3),
            "brokers": {
                broker: {
                    "written_bytes_per_second": round(self.traffic.written[broker]),
                    "produced_bytes_per_second": round(self.traffic.led[broker]),
                    "stored_bytes": stored,
                }
                for broker, stored in self.disks.items()
            },
        }


@dataclass(frozen=True)
class ClientAccount:
    """The numbers of records by the clients' own account, and the errors that the clients have reported."""

    acknowledged: int
    lost: int
    repeated: int
    errors: Sequence[str]


@dataclass(frozen=True)
class RebalanceOutcome:
    """Everything that was observed. The previews are the JSON output of ``kubectl sluice rebalance --dry-run``.

    Attributes:
        preview: by traffic, before the rebalance.
        plain_preview: without ``--by traffic``, before the rebalance.
        second_preview: by traffic, after the rebalance.
        moved_bytes: bytes that the brokers have received for new replicas.
        seconds: from the start of the command until every partition is led by its preferred leader.
    """

    before: ClusterLoad
    after: ClusterLoad
    preview: Mapping[str, Any]
    plain_preview: Mapping[str, Any]
    second_preview: Mapping[str, Any]
    moved_bytes: int
    seconds: float
    clients: ClientAccount

    def figures(self) -> dict[str, float]:
        """The figures by name."""
        return {
            "traffic_imbalance": round(busiest_to_mean(self.after.traffic.written), 3),
            "client_errors": len(self.clients.errors),
            "lost_records": self.clients.lost,
            "moved_share": round(self.moved_bytes / sum(self.before.disks.values()), 3),
            "second_plan_moves": self.second_preview["moves"] + self.second_preview["leaderChanges"],
        }

    def describe_setup(self) -> dict[str, Any]:
        """The measured values that show that the cluster needed a rebalance by traffic."""
        load = self.before
        return {
            "replicas": sorted({len(load.replicas[place]) for place in load.rates}),
            "disk_imbalance": round(busiest_to_mean(load.disks), 3),
            "busiest_share_of_produced": round(max(load.traffic.led.values()) / sum(load.traffic.led.values()), 3),
            "best_leader_traffic_imbalance_without_moves": round(best_by_leaders(load.rates, load.replicas), 3),
        }

    def list_setup_faults(self) -> list[str]:
        """One sentence for each way in which the run was easier than intended."""
        setup, goal = self.describe_setup(), AT_MOST["traffic_imbalance"]
        faults = {
            "the partitions didn't all have two replicas": setup["replicas"] != [2],
            "the disks weren't even before the rebalance": setup["disk_imbalance"] > _EVEN_DISKS,
            "no broker had most of the traffic": setup["busiest_share_of_produced"] <= 0.5,
            "changing leaders might have been enough": setup["best_leader_traffic_imbalance_without_moves"] <= goal,
            "the traffic was already even": busiest_to_mean(self.before.traffic.written) <= goal,
            "the traffic wasn't the same before and after the rebalance": not (
                0.9 <= sum(self.after.traffic.led.values()) / sum(self.before.traffic.led.values()) <= 1.1
            ),
        }
        return [fault for fault, applies in faults.items() if applies]

    def describe(self) -> dict[str, Any]:
        """The outcome as JSON, for the result file."""
        changed = [(old, self.after.replicas[place]) for place, old in self.before.replicas.items()]
        predicted = {one["id"]: one["after"]["writtenBytesPerSecond"] for one in self.preview["brokers"]}
        return {
            "setup": self.describe_setup(),
            "before": self.before.describe(),
            "after": self.after.describe(),
            "predicted": {**_summarize(self.preview), "traffic_imbalance": round(busiest_to_mean(predicted), 3)},
            "happened": {
                "moves": sum(set(old) != set(new) for old, new in changed),
                "leader_changes": sum(set(old) == set(new) and old[0] != new[0] for old, new in changed),
                "bytes": self.moved_bytes,
                "seconds": round(self.seconds, 1),
            },
            "plain_rebalance": _summarize(self.plain_preview),
            "second_plan": _summarize(self.second_preview),
            "clients": {
                "acknowledged_records": self.clients.acknowledged,
                "repeated_records": self.clients.repeated,
                "first_errors": self.clients.errors[:_LISTED_ERRORS],
            },
        }


def list_missed(figures: Mapping[str, float]) -> list[str]:
    """The names of the figures that miss their goals."""
    return [name for name, value in figures.items() if value > AT_MOST.get(name, value)]


def _summarize(preview: Mapping[str, Any]) -> dict[str, Any]:
    return {
        "moves": preview["moves"],
        "leader_changes": preview["leaderChanges"],
        "bytes": preview["bytesToMove"],
        "seconds": preview.get("seconds"),
        "limits": preview["limits"],
    }
