"""One run of a case: the cluster, its clients, the steps that cases share, and the measurements."""

import secrets
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic, ResourceType

from harness.canary.clients import PARTITIONS, Client, Task
from harness.canary.observer import Observer
from harness.canary.outages import Outage, find_outages
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Body, Kubectl, condition, is_ready
from harness.waiting import PATIENCE

NAME: Final = "demo"
PROGRESS_DEADLINE_SECONDS: Final = 120
UPGRADE: Final = {"progressDeadlineSeconds": PROGRESS_DEADLINE_SECONDS, "soakSeconds": 5}
"""The canary's soak has its default."""
_LENIENT: Final = {"analysis": {"maxLatencyPercent": 1000}}
"""On a busy computer, a broker that has just started can be much slower than the others."""
_CONFIG: Final = {
    **objects.CALM,
    "offsets.topic.num.partitions": str(PARTITIONS),
    "transaction.state.log.num.partitions": str(PARTITIONS),
}
_TRANSACTION_SECONDS: Final = 75.0
"""A killed client's open transaction hides later records until the transaction has timed out."""


class SluiceFailedError(Exception):
    """Sluice didn't do what the case requires. Any other exception means that the case wasn't measured."""


def create_cluster(
    space: Kubectl, host: str, listeners: Sequence[str] = (), *, is_lenient: bool = True
) -> KafkaCluster:
    """Create three small nodes and their Users. ``listeners`` are the names of further NodePort listeners."""
    upgrade = {**UPGRADE, **_LENIENT} if is_lenient else UPGRADE
    body = objects.cluster(NAME, host=host, nodes=3, config=_CONFIG, upgrade=upgrade)
    for port, name in enumerate(listeners, start=9100):
        body["spec"]["listeners"].append({"name": name, "port": port, "type": "NodePort", "advertisedHost": host})
    reference = {"name": NAME}
    users = [objects.user("tester", reference), objects.user("intern", reference, authentication="SCRAM-SHA-512")]
    space.apply([body, *users])
    space.wait_ready("messagingcluster", NAME)
    for user in users:
        space.wait_ready("user.sluice.dev", user["metadata"]["name"])
    return KafkaCluster(space, NAME, "tester")


@dataclass
class Findings:
    """The measurements of one case. Times are seconds since its change or fault.

    Attributes:
        problems: the ways in which Sluice failed the case.
        not_measured: the reason why the case shows nothing about Sluice, such as a client that never worked.
        rolled_back: whether any rollback ran. After a pause, the case starts one itself by restoring the spec.
        asked_stops: the number of broker restarts that the case's changes need.
        outages: only for clients that write steadily.
        facts: measurements that only this case has.
        upgrades: the status at the end of each of the case's upgrades and trials of limits.
        timeline: the case's steps, the stops of pods, and Sluice's conditions and Events.
    """

    problems: list[str] = field(default_factory=list)
    not_measured: str | None = None
    rolled_back: bool = False
    paused: bool = False
    stops: list[str] = field(default_factory=list)
    asked_stops: int = 0
    outages: list[Outage] = field(default_factory=list)
    acknowledged: int = 0
    lost: int | None = None
    client_errors: dict[str, int] = field(default_factory=dict)
    facts: dict[str, Any] = field(default_factory=dict)
    upgrades: list[Body] = field(default_factory=list)
    timeline: list[str] = field(default_factory=list)

    @property
    def passed(self) -> bool:
        """Whether the case was measured, and Sluice did what it requires."""
        return not self.problems and self.not_measured is None


class Trial:
    """One run of a case on a ready cluster. The clients' logs are written to ``folder``.

    Attributes:
        topic: a new topic with one partition on each broker.
        cleanup: closed when the case ends.
    """

    def __init__(self, cluster: KafkaCluster, folder: Path) -> None:
        self.cluster = cluster
        self.findings = Findings()
        self.cleanup = ExitStack()
        self.observer = Observer(cluster)
        self.topic = f"orders-{secrets.token_hex(2)}"
        self._folder = folder
        self._private = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
        self._config = cluster.client()
        self._admin = AdminClient(self._config | {"log_level": 0})
        self._clients: list[Client] = []
        self._steady: list[Client] = []
        self._topics: list[str] = []
        self._steps: list[tuple[float, str]] = []
        self._start: float | None = None
        self._stops_before_change = 0
        self._lost = 0

    def run(self, play: Callable[[Trial], None]) -> Findings:
        """Play a case, and measure it. Exceptions other than `SluiceFailedError` are passed on."""
        self._folder.mkdir(parents=True, exist_ok=True)
        try:
            with self.cleanup:
                try:
                    self.create_topic(self.topic)
                    play(self)
                except SluiceFailedError as failure:
                    self.findings.problems.append(str(failure))
                finally:
                    self._record()
        finally:
            self.observer.close()
        for topic in list(self._topics):
            self.delete_topic(topic)
        self.findings.lost = self._lost
        if self._lost:
            self.findings.problems.append(f"{self._lost} acknowledged records were lost")
        return self.findings

    def note(self, step: str) -> None:
        """Add a step to the timeline."""
        self._steps.append((time.time(), step))

    def start_clock(self, step: str) -> None:
        """Add a change or a fault to the timeline, which counts its seconds from the first of them."""
        self._start = self._start or time.time()
        self.note(step)

    def wait(self, is_done: Callable[[], object], seconds: float = PATIENCE) -> bool:
        """Wait for a condition, and return whether it became true in time."""
        deadline = time.monotonic() + seconds
        while not is_done():
            self.observer.check_running()
            for client in self._clients:
                client.check_running()
            if time.monotonic() > deadline:
                return False
            time.sleep(0.5)
        return True

    def expect(self, is_done: Callable[[], object], what: str, seconds: float = PATIENCE) -> None:
        """Wait for something that Sluice has to do. Raises SluiceFailedError if it doesn't happen in time."""
        if not self.wait(is_done, seconds):
            raise SluiceFailedError(f"waited {seconds:.0f} s in vain until {what}")

    def arrange(self, is_done: Callable[[], object], what: str, seconds: float = 120) -> None:
        """Wait for something that the case itself needs. Raises TimeoutError if it doesn't happen in time."""
        if not self.wait(is_done, seconds):
            raise TimeoutError(f"waited {seconds:.0f} s in vain until {what}")

    def observe(self, seconds: float) -> None:
        """Let a period pass whose length is part of the case."""
        self.wait(lambda: False, seconds)

    def create_topic(self, topic: str) -> None:
        """Create a topic with three replicas. Each broker leads the partition whose number is its id."""
        replicas = [[(partition + step) % 3 for step in range(3)] for partition in range(PARTITIONS)]
        new = NewTopic(topic, PARTITIONS, replica_assignment=replicas, config={"min.insync.replicas": "2"})
        self._admin.create_topics([new])[topic].result(60)
        self._topics.append(topic)
        self.arrange(lambda: self.is_balanced(topic), f"the topic {topic} has its leaders")

    def delete_topic(self, topic: str) -> None:
        """Count the acknowledged records that are missing from a topic, and then delete the topic."""
        clients = [client for client in self._clients if client.task.topic == topic]
        missing = {record for client in clients for record in client.read_log().records}
        self.findings.acknowledged += len(missing)
        deadline = time.monotonic() + _TRANSACTION_SECONDS
        while missing and time.monotonic() < deadline:
            for batch in kafka.read_in_batches(self._config, topic, timeout=60):
                missing -= {message.value().rstrip(b"\0") for message in batch}
        self._lost += len(missing)
        self._topics.remove(topic)
        self._admin.delete_topics([topic])[topic].result(60)

    def list_partitions(self, topic: str) -> list[Any]:
        """A topic's partitions in order, as a client sees them. The list is empty if no broker responds."""
        try:
            partitions = self._admin.list_topics(topic, timeout=5).topics[topic].partitions
        except KafkaException:
            return []
        return [partitions[number] for number in sorted(partitions)]

    def read_setting(self, key: str) -> set[str]:
        """The values that the brokers use for a setting."""
        brokers = [ConfigResource(ResourceType.BROKER, str(broker)) for broker in range(3)]
        return {self._admin.describe_configs([one])[one].result(60)[key].value for one in brokers}

    def is_balanced(self, topic: str) -> bool:
        """Whether all replicas of a topic are in sync, and each partition has its preferred leader."""
        partitions = self.list_partitions(topic)
        return bool(partitions) and all(len(one.isrs) == 3 and one.leader == one.replicas[0] for one in partitions)

    def launch(self, task: Task) -> Client:
        """Start an application, without waiting for it."""
        client = Client(self.cluster, task, self._folder / f"{len(self._clients)}-{task.names[0]}", self._private)
        self.cleanup.callback(client.stop)
        self._clients.append(client)
        return client

    def start(self, *tasks: Task, steady: bool = True, works: bool = True) -> list[Client]:
        """Start applications, and wait until each of their streams is acknowledged.

        The outages are measured on ``steady`` applications. One that never ``works`` only has to report an error.
        """
        clients = [self.launch(task) for task in tasks]
        if works:
            self.arrange(lambda: all(_works_since(client, 0) for client in clients), "the clients work")
        else:
            self.arrange(lambda: all(client.read_log().errors for client in clients), "the clients are refused")
        if steady and works:
            self._steady += clients
        return clients

    def expect_writes(self) -> None:
        """Wait until each stream of the steady clients is acknowledged again."""
        now = time.time()
        clients = [client for client in self._steady if not client.is_stopped]
        self.expect(lambda: all(_works_since(one, now) for one in clients), "all clients write again", 150)

    def change(self, spec: Body, description: str) -> None:
        """Apply a change that Sluice tries on one broker first."""
        self.observer.expect_new_upgrade()
        self._stops_before_change = len(self.observer.stops)
        self.cluster.patch(spec)
        self.start_clock(f"the spec changes: {description}")

    def list_changed_pods(self) -> list[str]:
        """The pods that were stopped since the latest change, in order and each only once."""
        return list(dict.fromkeys(stop.pod for stop in self.observer.stops[self._stops_before_change :]))

    def find_pod_name(self, broker: int) -> str:
        """The name of a broker's pod."""
        return next(f"{node['name']}-0" for node in self.observer.body["status"]["nodes"] if node["id"] == broker)

    def wait_for_canary(self) -> int:
        """Wait until Sluice stops the first broker, and return its id."""
        self.expect(self.list_changed_pods, "the canary restarts")
        return next(broker for broker in range(3) if self.find_pod_name(broker) == self.list_changed_pods()[0])

    def wait_until_canary_leads(self) -> int:
        """Wait until the canary has restarted and leads its partition again, and return its id."""
        canary = self.wait_for_canary()
        name = self.find_pod_name(canary)

        def leads() -> bool:
            is_up = condition(self.observer.pods.get(name), "Ready").get("status") == "True"
            return is_up and self.is_balanced(self.topic)

        self.expect(leads, "the canary leads again")
        self.note(f"the canary, broker {canary}, leads again")
        return canary

    def check_soaking(self) -> None:
        """Raise RuntimeError if a step came too late, because the canary had already passed its soak."""
        if self.observer.upgrade.get("soaked") or len(self.list_changed_pods()) > 1:
            raise RuntimeError("the canary's soak had ended before the case's step")

    def is_paused(self) -> bool:
        """Whether Sluice has paused the upgrade because clients are failing."""
        return condition(self.observer.body, "Ready").get("reason") == "ClientsFailing"

    def is_rolled_back(self) -> bool:
        """Whether a rollback of the latest change has started."""
        return self.observer.upgrade.get("phase") in {"RollingBack", "RolledBack"}

    def is_ready(self) -> bool:
        """Whether the cluster is ready, with the spec that it has now."""
        return is_ready(self.observer.body)

    def keep_upgrade_status(self) -> None:
        """Store Sluice's conclusions about the latest change in the findings."""
        kept = ("phase", "what", "values", "broker", "evidence", "clients", "clientsFailingSince")
        upgrade = self.observer.upgrade
        self.findings.upgrades.append({key: upgrade[key] for key in kept if key in upgrade})

    def _record(self) -> None:
        """Fill in the findings from the observer and the clients' logs, while the clients are still running."""
        findings, observer, now = self.findings, self.observer, time.time()
        start = self._start or now
        findings.rolled_back = any(report.phase in {"RollingBack", "RolledBack"} for report in observer.reports)
        findings.paused = any(report.reason == "ClientsFailing" for report in observer.reports)
        findings.stops = [stop.pod for stop in observer.stops]
        findings.outages = [
            Outage(round(outage.start - start, 1), None if outage.end is None else round(outage.end - start, 1))
            for outage in self.list_outages()
        ]
        errors = sum((client.read_log().errors for client in self._clients), Counter[str]())
        findings.client_errors = dict(errors.most_common(5))
        entries = [*self._steps, *((stop.at, f"the pod {stop.pod} is stopped") for stop in observer.stops)]
        entries += [(one.at, f"Ready={one.ready} {one.reason}: {one.message}") for one in observer.reports]
        entries += [(at, f"Event {reason}: {message}") for at, reason, message in observer.events]
        findings.timeline = [f"{at - start:.0f} s: {text}" for at, text in sorted(entries) if at >= start]

    def list_outages(self, without_partition: int | None = None) -> list[Outage]:
        """The outages of the running steady clients since the change or fault, in seconds since 1970."""
        now = time.time()
        logs = [client.read_log() for client in self._steady if not client.is_stopped]
        streams = [stream for log in logs for stream in log.successes.items()]
        outages = find_outages((times for name, times in streams if not name.endswith(f"/{without_partition}")), now)
        return [outage for outage in outages if outage.end is None or outage.end > (self._start or now)]


def _works_since(client: Client, since: float) -> bool:
    successes = client.read_log().successes
    return all(max(successes[stream], default=0) > since for stream in client.task.streams)
