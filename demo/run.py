"""The demo's steps, one method each, in the order in which they are run."""

import datetime
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Final

from demo import check, data, flights, quickstart
from demo.closing import print_next_commands
from demo.installation import Installation
from demo.progress import Step, Steps
from demo.quickstart import CLUSTER, GROUP, NAMESPACE, REPLAY, REPLAY_NAME, SOURCE, TARGET
from harness.scenarios import kafka
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, condition

READY_TIMEOUT: Final = 300.0
REPLAY_TIMEOUT: Final = 300.0
LAG_METRIC: Final = "sluice_consumer_group_lag_records"
CONSUMED: Final = 10_000
"""Records that the group consumes, so that there is a lag to be seen."""
MONTH_START: Final = datetime.datetime(2013, 2, 1, tzinfo=flights.NEW_YORK)
MONTH_END: Final = datetime.datetime(2013, 3, 1, tzinfo=flights.NEW_YORK)
"""The range of ``examples/quickstart/replay/february.yaml``."""
_EXPERIMENTS: Final = {
    "apply your changes to examples/quickstart": f"kubectl apply -k {quickstart.OVERLAY.relative_to(quickstart.ROOT)}",
    "see that clients survive the loss of a broker": f"kubectl -n {NAMESPACE} delete pod {CLUSTER}-nodes-1-0",
    "delete the quickstart with its records": f"kubectl delete namespace {NAMESPACE}",
}


class DemoError(Exception):
    """The demo didn't show what it is there to show; the text says what was found instead."""


class Demo:
    """One run. Each step leaves behind what a killed run's successor finds and goes on from."""

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        self._environment: Environment
        self._kubectl: Kubectl
        self._events: Future[list[flights.Event]]
        self._source: Future[list[kafka.Read]]
        self._background = ThreadPoolExecutor(1)

    def run(self) -> None:
        """Run all steps.

        Raises:
            StepFailedError: one failed.
        """
        with self._background:
            self._events = self._background.submit(flights.load)
            self._environment = Installation(self._steps).run()
            self._kubectl = self._environment.kubectl.within(NAMESPACE)
            self.manifests()
            self.ready()
            self.produce()
            self.replay()
            self.judge()
            self.group()
            self.what_now_runs()

    def manifests(self) -> None:
        """The quickstart, all of it at once."""
        with self._steps.step("Apply the quickstart") as step:
            self._environment.claim(NAMESPACE)
            overlay = quickstart.write_overlay(self._environment.node_address)
            for line in self._kubectl.run("apply", "-k", str(overlay)).splitlines():
                step.result(line)

    def ready(self) -> None:
        """Until every object of the quickstart says Ready, which needs a Kafka that serves."""
        with self._steps.step("Wait until ready") as step:
            deadline = time.monotonic() + READY_TIMEOUT
            # One after the other: the cluster first, which the others wait for.
            for kind, name in quickstart.names():
                left = max(10.0, deadline - time.monotonic())
                self._kubectl.wait_ready(kind, name, timeout=left, seen=partial(show_readiness, step, f"{kind} {name}"))
            status = self._cluster()["status"]
            step.result(f"Kafka {status['version']}, {status['brokers']} brokers, cluster id {status['clusterId']}")
            step.result(f"from outside: {kafka.bootstrap_servers(self._cluster(), 'outside')} (TLS)")

    def produce(self) -> None:
        """The flights, each exactly once, also if an earlier run was killed while producing them."""
        with self._steps.step("Produce the flights of 2013") as step:
            step.say("reading the data")
            events = self._events.result()
            todo = events
            if any(kafka.end_offsets(self._client("auditor"), SOURCE).values()):
                step.say("looking for what is there already")
                self._source = self._background.submit(self._read, SOURCE)
                todo = data.missing(events, self._source.result())
            begun = time.monotonic()
            if todo:
                said = partial(self._producing, step, len(todo))
                data.produce(self._client("airport"), SOURCE, todo, said)
                seconds = time.monotonic() - begun
                step.result(
                    f"{len(todo):,} events in {seconds:.1f} s ({len(todo) / seconds:,.0f}/s), keyed by tail number, "
                    "timestamp = scheduled departure"
                )
                # For the check. The replay runs meanwhile.
                self._source = self._background.submit(self._read, SOURCE)
            else:
                step.result(f"all {len(events):,} events are there already: nothing is produced twice")

    def replay(self) -> None:
        """One month, by a ReplayJob."""
        with self._steps.step("Replay February") as step:
            if ended_badly(previous := self._kubectl.get("replayjob", REPLAY_NAME)):
                # It stays as it ended. A new one goes on from what it committed: the ledger keeps it from doubling.
                step.result(f"the ReplayJob of an earlier run is {_phase(previous)}, and is made anew")
                self._kubectl.delete("replayjob", REPLAY_NAME)
            step.say(f"kubectl apply -f {REPLAY.relative_to(quickstart.ROOT)}")
            self._kubectl.apply(REPLAY)
            body = self._kubectl.wait(
                "replayjob", REPLAY_NAME, _has_ended, timeout=REPLAY_TIMEOUT, seen=partial(_show_replay, step)
            )
            assert_ended_well(body)
            status = (body or {})["status"]
            plan, progress = status["plan"], status.get("progress", {})
            step.result(
                f"{plan['offsets']:,} offsets in {len(plan['partitions'])} partitions, frozen {plan['plannedAt']} "
                f"(plan {plan['hash']})"
            )
            step.result(f"{status['phase']}: {progress.get('records', 0):,} records in {_duration(status)}")

    def judge(self) -> None:
        """The replay, judged by a client that knows nothing of Sluice."""
        with self._steps.step("Check the replay") as step:
            step.say("reading source and target")
            source, target = self._source.result(), self._read(TARGET)
            expected = flights.within(self._events.result(), MONTH_START, MONTH_END)
            tell(step, check.judge(expected, source, target, MONTH_START, MONTH_END))
            step.result(f"flights without a tail number have no key, and so no order: {data.placed(source)}")

    def group(self) -> None:
        """A consumer that is behind, and who says so."""
        with self._steps.step("Consumer group") as step:
            client = self._client("auditor")
            offsets = kafka.committed_offsets(client, GROUP)
            taken = sum(offset for (topic, _), offset in offsets.items() if topic == TARGET)
            if (wanted := CONSUMED - taken) > 0:
                step.say(f"consuming {wanted:,} records as {GROUP}")
                came = kafka.consume_as_group(client, GROUP, TARGET, wanted)
                if came != wanted:
                    raise DemoError(f"only {came:,} of {wanted:,} records of {TARGET} came within a minute")
            ends, offsets = kafka.end_offsets(client, TARGET), kafka.committed_offsets(client, GROUP)
            taken = sum(offsets.get((TARGET, partition), 0) for partition in ends)
            behind = sum(ends.values()) - taken
            step.say(f"waiting until the operator sees that {GROUP} is {behind:,} offsets behind")
            labels = {"namespace": NAMESPACE, "group": GROUP, "topic": TARGET}
            # A marker of the replay's transactions is an offset too, and needn't count where it comes next.
            lag = self._environment.wait_for_metric(
                LAG_METRIC, labels, lambda value: behind - len(ends) <= value <= behind
            )
            step.result(f"{GROUP} has consumed {taken:,} offsets and is {lag:,.0f} behind: {LAG_METRIC}")
            step.result("(nearly all of them are records; the markers of the replay's transactions are offsets too)")

    def what_now_runs(self) -> None:
        """Say what there is to look at, and what to try next."""
        with self._steps.step("Look at what runs"):
            there = self._kubectl.run("get", f"{quickstart.KINDS},replayjobs,pods")
        console = self._steps.console
        console.print("\nWhat now runs:", highlight=False)
        console.print(there, markup=False, highlight=False)
        print_next_commands(self._steps, next_commands(), _EXPERIMENTS)

    def _cluster(self) -> Body:
        body = self._kubectl.get("messagingcluster", CLUSTER)
        if body is None:
            raise DemoError(f"MessagingCluster {CLUSTER} is gone")
        return body

    def _client(self, user: str) -> kafka.Config:
        return kafka.client_config(self._kubectl, f"{user}-kafka", kafka.bootstrap_servers(self._cluster(), "outside"))

    def _read(self, topic: str) -> list[kafka.Read]:
        return kafka.read_topic(self._client("auditor"), topic)

    @staticmethod
    def _producing(step: Step, total: int, acknowledged: int) -> None:
        step.say(f"{acknowledged:,} of {total:,} acknowledged")


def next_commands() -> list[str]:
    """Commands to try once everything runs. They change nothing, so that all of them can be pasted together."""
    return [
        f"kubectl -n {NAMESPACE} describe replayjob.sluice.dev {REPLAY_NAME}",
        f"kubectl -n {NAMESPACE} get topics.sluice.dev,users.sluice.dev,consumergroups.sluice.dev",
        f"kubectl sluice -n {NAMESPACE} status",
        f"kubectl sluice -n {NAMESPACE} replay plan {REPLAY_NAME}",
        f"kubectl sluice -n {NAMESPACE} topic timeline departures",
        f"kubectl sluice -n {NAMESPACE} dashboard   # find and replay records in a browser",
    ]


def tell(step: Step, findings: Sequence[check.Finding]) -> None:
    """Say what holds.

    Raises:
        DemoError: some of it doesn't; the text says what.
    """
    for finding in findings:
        if finding.holds:
            step.result(f"passed: {finding.text}")
    if missed := [f"FAILED: {finding.text}" for finding in findings if not finding.holds]:
        raise DemoError("\n".join(missed))


def _phase(body: Body | None) -> str | None:
    return ((body or {}).get("status") or {}).get("phase")


def _has_ended(body: Body | None) -> bool:
    return _phase(body) in ("Completed", "AlreadyCompleted") or ended_badly(body)


def ended_badly(body: Body | None) -> bool:
    """Whether a ReplayJob has ended without having replayed: nothing but a new one will."""
    return _phase(body) in ("Failed", "Refused")


def assert_ended_well(body: Body | None) -> None:
    """Raise what the ReplayJob says unless it completed.

    Raises:
        DemoError: it failed or was refused.
    """
    if ended_badly(body):
        raise DemoError(f"the ReplayJob is {_phase(body)}: {condition(body, 'Ready').get('message', '')}")


def show_readiness(step: Step, name: str, body: Body | None) -> None:
    """Say what an object waits for."""
    step.say(f"{name}: {condition(body, 'Ready').get('message') or 'not looked at yet'}")


def _show_replay(step: Step, body: Body | None) -> None:
    status = (body or {}).get("status") or {}
    progress = status.get("progress")
    if progress:
        step.say(f"{progress['percent']}%, {progress['records']:,} records")
    else:
        step.say(condition(body, "Ready").get("message") or "waiting for the plan")


def _duration(status: Body) -> str:
    if "startTime" not in status or "completionTime" not in status:
        return "no time"
    begun, ended = (datetime.datetime.fromisoformat(status[name]) for name in ("startTime", "completionTime"))
    return f"{(ended - begun).total_seconds():.0f} s"


TOTAL_STEPS: Final = 10
