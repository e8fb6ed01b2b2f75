"""A chaos experiment: it runs clients, injects faults, and checks what the clients observed."""

import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from typing import Final

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from harness.chaos.copies import Copies
from harness.chaos.faults import Fault, Maker, Target
from harness.chaos.history import Violation, judge_group, judge_log
from harness.chaos.readers import Group, Log
from harness.chaos.rolls import Rolls
from harness.chaos.schedule import ROLL, Planned, Round, shown
from harness.chaos.writers import Events, Orders, acknowledged
from harness.local_kubernetes.embedded.disasters import Disasters
from harness.local_kubernetes.provider import choose
from harness.local_kubernetes.state import ClusterError
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import OPERATOR_LABELS, SYSTEM_NAMESPACE
from harness.scenarios.kubectl import KubectlError, condition, is_ready, summary

PARTITIONS: Final = 6
REPLICAS: Final = 3
MIN_INSYNC: Final = 2
WHOLE_SECONDS: Final = 600.0
"""A cluster that isn't whole so long after the last fault was healed is stuck, on a busy machine too."""
_AWAY: Final = (KubectlError, subprocess.TimeoutExpired)
"""What kubectl's calls raise while there is no API server, or none that answers."""
_NOTICED_SECONDS: Final = 2.0
"""Before that, Kubernetes may still believe that all is well."""


class StuckError(Exception):
    """The cluster doesn't recover; the text says what is missing."""


@dataclass(frozen=True)
class Recovery:
    """Of one round, in seconds: until all was whole after the last fault was healed, and the longest time in which a
    partition took no write."""

    what: str
    whole: float
    gap: float


@dataclass
class Verdict:
    """What became of everything."""

    acknowledged: int
    unknown: int
    replays: int
    violations: list[Violation]
    failed: list[str] = field(default_factory=list)


class Experiment:
    """Writers, readers and replays on a cluster of three nodes or more; topics and group are named by ``run``."""

    def __init__(
        self,
        cluster: KafkaCluster,
        run: str,
        makers: Mapping[str, Maker],
        say: Callable[[str], None],
        *,
        rate: int,
        versions: Sequence[str] = (),
    ) -> None:
        self.faults: Counter[str] = Counter()
        self.recoveries: list[Recovery] = []
        self._cluster = cluster
        self._makers = makers
        self._say = say
        self._system = cluster.space.within(SYSTEM_NAMESPACE)
        self._whole = True
        self._size = len(cluster.pods())
        self._rolls = Rolls(cluster, versions)
        self._config = cluster.client() | {"log_level": 0}  # that brokers are away is known
        self._events_topic, self._orders_topic = f"{run}-events", f"{run}-orders"
        self._admin = AdminClient(self._config)
        heard = f"{run}-heard"
        topics = [self._events_topic, self._orders_topic, heard]
        settings = {"min.insync.replicas": str(MIN_INSYNC)}
        cluster.space.apply(
            [
                objects.topic(name, cluster.reference, partitions=PARTITIONS, replicas=REPLICAS, config=settings)
                for name in topics
            ]
        )
        for name in topics:
            cluster.space.wait_ready("topic", name)
        cluster.produce(heard, numbered(100))  # waits until every broker knows what a new user may
        self._events = Events(self._config, self._events_topic, f"{run}-event", keys=60, rate=rate)
        self._orders = Orders(self._config, self._orders_topic, f"{run}-order", keys=6, rate=20)
        self._group = Group(self._config, self._events_topic, f"{run}-group")
        self._copies = Copies(cluster, self._orders_topic, PARTITIONS)
        self._judged = threading.Event()
        self._copying = threading.Thread(target=self._copy, daemon=True)
        self._copying.start()

    def suffer(self, round_: Round, *, calm: bool) -> None:
        """Let a round of faults happen; then wait until the cluster is whole again, or if not ``calm``, until it takes
        writes. How long it needs is noted if it was whole before.

        Raises:
            StuckError: it still isn't after a long time.
        """
        self._say(shown(round_))
        begun = time.monotonic()
        with ExitStack() as healing:  # whatever happens, no fault outlives its round
            ends: list[tuple[float, Fault]] = []
            for planned in round_:
                _heal_until(begun + planned.begins, ends)
                fault = self._inject(planned, healing)
                if fault is not None:
                    ends.append((time.monotonic() + (0 if fault.momentary else planned.seconds), fault))
            _heal_until(float("inf"), ends)
        healed = time.monotonic()
        if not calm:
            self._wait(healed, self._without_writes)
        else:
            time.sleep(_NOTICED_SECONDS)
            self._wait(healed, self._missing)
            recovery = Recovery(_name(round_), time.monotonic() - healed, self._events.gaps.longest(begun))
            self._say(f"  whole {recovery.whole:.1f} s after it, longest time without writes {recovery.gap:.1f} s")
            if self._whole:
                self.recoveries.append(recovery)
        self._whole = calm

    def _inject(self, planned: Planned, healing: ExitStack) -> Fault | None:
        """Let it happen; None if it can't, or if it ends by itself."""
        fault = None
        try:
            if planned.kind == ROLL:
                self._say(f"  roll: {self._rolls.begin()}")
            else:
                placed = [pod for pod in self._cluster.pods() if "nodeName" in pod["spec"]]
                if not placed:
                    raise ClusterError("no pod has a node")
                target = Target(self._cluster, placed[planned.victim % len(placed)])
                fault = self._makers[planned.kind](target, planned.seconds)
                healing.callback(fault.heal)
                fault.inject()
        except (*_AWAY, ClusterError, KeyError) as error:  # such as a pod that another fault has just taken
            self._say(f"  {planned.kind} couldn't be had: {error}")
            return None
        self.faults[planned.kind] += 1
        return fault

    def _copy(self) -> None:
        while not self._judged.wait(2):
            with suppress(*_AWAY):
                self._copies.go_on(self._orders.journal.acknowledged)

    def _wait(self, healed: float, what_is_wrong: Callable[[], str]) -> None:
        while wrong := what_is_wrong():
            if time.monotonic() - healed > WHOLE_SECONDS:
                raise StuckError(f"{WHOLE_SECONDS:.0f} s after the last fault was healed: {wrong}")
            _start_what_has_ended()
            time.sleep(1)

    def _without_writes(self) -> str:
        """Partitions that take no writes; empty if all do."""
        return self._out_of_sync(MIN_INSYNC)

    def _out_of_sync(self, least: int) -> str:
        """A partition that has no leader or fewer replicas in sync; empty if there is none."""
        try:
            for name in (self._events_topic, self._orders_topic):
                for partition in self._admin.list_topics(name, timeout=5).topics[name].partitions.values():
                    if partition.leader < 0 or len(partition.isrs) < least:
                        return f"{name}-{partition.id} has the leader {partition.leader} and in sync {partition.isrs}"
        except KafkaException as error:
            return str(error)
        return ""

    def _missing(self) -> str:
        """What isn't as it should be; empty if all is."""
        try:
            pods = self._cluster.pods()
            if len(pods) < self._size:
                return f"of {self._size} pods there are {len(pods)}"
            for pod in [*pods, *self._system.list("pods", labels=OPERATOR_LABELS)]:
                if condition(pod, "Ready").get("status") != "True":
                    return f"pod {pod['metadata']['name']} isn't ready"
            if wrong := self._out_of_sync(REPLICAS):
                return wrong
            body = self._cluster.body()
            self._rolls.settle(body)
            return "" if is_ready(body) and all(node["current"] for node in body["status"]["nodes"]) else summary(body)
        except _AWAY as error:
            return str(error)

    def judge(self) -> Verdict:
        """When all is whole, stop writing, let readers and the replay come to their ends, and compare what they saw.

        Raises:
            StuckError: the cluster doesn't recover, or a replay doesn't end.
        """
        self._wait(time.monotonic(), self._missing)
        self._events.stop()
        self._orders.stop()
        self._judged.set()
        self._copying.join()
        begun = time.monotonic()
        while self._copies.running:
            if time.monotonic() - begun > WHOLE_SECONDS:
                raise StuckError(f"a replay doesn't end: {self._copies}")
            self._copies.go_on(self._orders.journal.acknowledged)
            _start_what_has_ended()
            time.sleep(0.3)
        events = Log.read(self._config, self._events_topic)
        self._group.wait_for({partition: offsets[-1] for partition, offsets in events.offsets.items()}, 120)
        self._group.stop()
        journals = [*self._events.journals, self._orders.journal]
        orders = Log.read(self._config, self._orders_topic)
        _start_what_has_ended()
        violations = judge_log(self._events.journals, events.numbers)
        violations += judge_log([self._orders.journal], orders.numbers)
        violations += judge_group(self._group.events, events.offsets, self._group.stored())
        violations += self._copies.judge(self._config)
        return Verdict(
            acknowledged(journals),
            sum(len(journal.unknown) for journal in journals),
            len(self._copies.completed),
            violations,
            self._copies.failed,
        )


def _heal_until(moment: float, ends: list[tuple[float, Fault]]) -> None:
    """Heal faults as they end, until that moment; if it never comes, until there is none left."""
    while time.monotonic() < moment and (ends or moment < float("inf")):
        for entry in [entry for entry in ends if entry[0] <= time.monotonic()]:
            entry[1].heal()
            ends.remove(entry)
        time.sleep(0.1)


def _name(round_: Round) -> str:
    """What the times of a round are told under."""
    if len(round_) == 1:
        return round_[0].kind
    return "faults during a roll" if round_[0].kind == ROLL else "several faults at once"


def _start_what_has_ended() -> None:
    """The scheduler may give up a while after an outage of the API server, when Kafka has long been whole."""
    if choose().name == "embedded":
        Disasters().start_what_has_ended()
