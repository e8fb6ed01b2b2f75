"""The part ``rebalance``: a rebalance by traffic, with the commands that users type, while clients write and read.

The cluster has 48 partitions of about 6 MB with two replicas each, and every broker starts with 24 replicas. Sixteen
busy partitions receive 160 kB per second in total, and the other partitions receive 8 kB per second. Broker 0 leads all
busy partitions, brokers 1 and 2 share their followers, and broker 3 has no replica of them. The benchmark measures
these conditions before the rebalance, and records nothing if one of them isn't met.

The commands are a preview with ``--dry-run``, the rebalance with the default throttle, and a second preview. Kafka, the
API server, the operator with its webhooks, and kubectl are real. The brokers run as processes without TLS. The producer
and the consumer use librdkafka, and run from before the operator's start until after the second preview.

A broker's traffic is the sum of its ``BytesInPerSec`` and ``ReplicationBytesInPerSec`` metrics, averaged over at least
32 seconds. The copied bytes come from the ``ReassignmentBytesInPerSec`` metric, and disk usage is the size of the log
segments. The result file also contains each broker's traffic from producers alone, the balance of the disks afterwards,
the preview's predictions next to what happened, and the plan of a rebalance without ``--by traffic``.
"""

import json
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from bench.balance.brokers import BrokerReadings, traffic_between
from bench.balance.clients import Witness, count_lost, count_repeated, create_topics
from bench.balance.cluster import start_operator, start_servers
from bench.balance.results import ClientAccount, ClusterLoad, RebalanceOutcome
from bench.objects.stage import CLUSTER
from harness.scenarios.kubectl import Body, Kubectl
from harness.waiting import PATIENCE, wait_until

_PARTITION_BYTES: Final = 6_000_000
_HEAD_START_SECONDS: Final = 60
"""About the time from the clients' start to the rebalance. Histories leave room for what is written until then."""
_WINDOW_SECONDS: Final = 32
"""The shortest period over which traffic is averaged. It is a multiple of every partition's interval."""


def measure_rebalance(folder: Path, say: Callable[[str], None]) -> RebalanceOutcome:
    """Start the servers, load them unevenly, and have Sluice balance them."""
    say("starting the API server and four brokers")
    with start_servers(folder) as here:
        config = {"bootstrap.servers": here.kafka.bootstrap, "log_level": 2}  # errors are counted, not printed
        brokers = BrokerReadings(here.kafka)
        create_topics(config)
        with closing(Witness(config)) as witness:
            # Before the operator starts, which would take the history for the traffic of the last minutes.
            say("filling the disks")
            witness.fill(lambda partition: _PARTITION_BYTES - _HEAD_START_SECONDS * partition.bytes_per_second)
            witness.start()
            say("starting the operator")
            with start_operator(here) as kubectl:
                return _Run(kubectl, brokers, witness, say).measure()


@dataclass(frozen=True)
class _Run:
    kubectl: Kubectl
    brokers: BrokerReadings
    witness: Witness
    say: Callable[[str], None]

    def measure(self) -> RebalanceOutcome:
        self.say("measuring the traffic before the rebalance")
        before, preview = self._observe(lambda: self._run_command("--by", "traffic", "--dry-run"))
        plain_preview = self._run_command("--dry-run")
        self.say(self.kubectl.run("sluice", "rebalance", CLUSTER, "--by", "traffic", "--dry-run", timeout=PATIENCE))

        counters, began = self.brokers.read_counters(), time.monotonic()
        self._rebalance()
        seconds = time.monotonic() - began
        moved = sum(now.for_moves - counters[broker].for_moves for broker, now in self.brokers.read_counters().items())

        self.say("measuring the traffic after the rebalance")
        after, _ = self._observe(lambda: None)
        second_preview = self._run_command("--by", "traffic", "--dry-run")
        self.say("reading all records again")
        return RebalanceOutcome(
            before, after, preview, plain_preview, second_preview, round(moved), seconds, self._count_records()
        )

    def _observe[T](self, meanwhile: Callable[[], T]) -> tuple[ClusterLoad, T]:
        """The cluster's load during a window, or for as long as ``meanwhile`` takes if that is longer."""
        first, acknowledged = self.brokers.read_counters(), self.witness.read_acknowledged_bytes()
        began = time.monotonic()
        result = meanwhile()
        time.sleep(max(0, began + _WINDOW_SECONDS - time.monotonic()))
        traffic, seconds = traffic_between(first, self.brokers.read_counters()), time.monotonic() - began
        rates = {
            place: (count - acknowledged[place]) / seconds
            for place, count in self.witness.read_acknowledged_bytes().items()
        }
        return ClusterLoad(traffic, self.brokers.read_disks(), self.brokers.read_replicas(), rates, seconds), result

    def _rebalance(self) -> None:
        request = self._run_command("--by", "traffic")["request"]

        def has_ended(body: Body | None) -> bool:
            status = (body or {}).get("status", {})
            return status.get("rebalance") == request and not any(node.get("transfer") for node in status["nodes"])

        self.kubectl.wait("messagingcluster", CLUSTER, has_ended)
        wait_until(self.brokers.is_settled, "every partition is in sync, and led by its preferred leader", every=1)

    def _run_command(self, *flags: str) -> dict[str, Any]:
        return dict(
            json.loads(self.kubectl.run("sluice", "rebalance", CLUSTER, *flags, "-o", "json", timeout=PATIENCE))
        )

    def _count_records(self) -> ClientAccount:
        witness = self.witness
        witness.finish()
        readings = witness.consumed, witness.read_stored()
        return ClientAccount(
            len(witness.acknowledged),
            count_lost(witness.acknowledged, *readings),
            count_repeated(*readings),
            list(witness.errors),
        )
