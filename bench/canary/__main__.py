"""``python -m bench.canary``: whether a canary stops bad changes and lets harmless ones pass, with real clients.

Each case runs on three Kafka nodes in pods, and is stored when it ends. The parts ``bad``, ``harmless``, ``further``,
``limits`` and ``silences`` each take less than an hour on one Kafka cluster. The clients' logs are kept in
``artifacts/canary-<case>/``.

The benchmark requires the embedded Kubernetes cluster. You can also pass the names of single cases. The result file
keeps all runs of each case, with their timelines of Sluice's conditions and Events, and ``further_changes_stopped``
counts the first run.

The outages come from the clients' logs, the stops from the pods, and the lost records from reading the topics. An
outage starts at the last acknowledgement before a gap of more than 10 seconds, in one producer's writes to one
partition, in one producer's transactions, or in one consumer's offset commits. Most producers send six records a
second. In the cases with groups or transactions, each broker coordinates one of them.

The canary's soak has its default of 60 seconds, the last soak takes 5 seconds, and the progress deadline is 120
seconds. The brokers use the ``CALM`` settings of the end-to-end scenarios. ``--clusters 4`` runs the cases on four
Kafka clusters side by side. On two cores, that needs ``--lenient``.
"""

import argparse
import secrets
import shutil
import time
import traceback
from collections import deque
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.canary.results import CASES, PARTS, Results, describe
from bench.common import tell
from harness.canary.case import Case
from harness.canary.trial import Findings, Trial, create_cluster
from harness.local_kubernetes.provider import choose
from harness.scenarios import artifacts, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import SYSTEM_NAMESPACE, USUAL_IMAGES, Environment, prepare, run

RESULTS: Final = Path(__file__).parents[1] / "results" / "canary.json"
_STAGGER_SECONDS: Final = 20
"""The time between the starts of two Kafka clusters, so that their brokers don't all restart together."""


class Runner:
    """Runs cases one after another, and reuses a Kafka cluster for as long as they pass."""

    def __init__(self, environment: Environment, *, is_lenient: bool) -> None:
        self._environment = environment
        self._is_lenient = is_lenient
        self._namespace: str | None = None
        self._cluster: KafkaCluster | None = None

    def run(self, case: Case) -> Findings:
        """Run a case. An unexpected error is recorded in the findings, so that the other cases still run."""
        folder = artifacts.ROOT / f"canary-{case.name}"
        shutil.rmtree(folder, ignore_errors=True)
        if case.listeners:
            self.delete_cluster()
        findings = Findings()
        try:
            trial = Trial(self._cluster or self._create_cluster(case), folder)
            findings = trial.findings
            trial.run(case.play)
        except Exception as error:  # noqa: BLE001 - recorded as the result of the case
            traceback.print_exc()
            # If Sluice has left the cluster broken, the records can't be read, but the case has a result.
            if findings.problems:
                findings.problems.append(f"the records weren't checked: {error}")
            else:
                findings.not_measured = f"{type(error).__name__}: {error}"
        if not findings.passed and self._namespace is not None:
            artifacts.collect(self._environment.kubectl, folder.name, [SYSTEM_NAMESPACE, self._namespace])
        if case.own_cluster or not findings.passed:
            self.delete_cluster()
        return findings

    def delete_cluster(self) -> None:
        """Delete the Kafka cluster, if there is one."""
        if self._namespace is not None:
            self._environment.kubectl.delete("namespace", self._namespace, wait=False)
        self._namespace = self._cluster = None

    def _create_cluster(self, case: Case) -> KafkaCluster:
        self._namespace = f"e2e-canary-{secrets.token_hex(2)}"
        self._environment.kubectl.apply(objects.namespace(self._namespace))
        space = self._environment.kubectl.within(self._namespace)
        self._cluster = create_cluster(
            space, self._environment.node_address, case.listeners, is_lenient=self._is_lenient
        )
        return self._cluster


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the benchmark. The exit code is 1 if a case failed or wasn't measured."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.canary", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "names", nargs="*", help=f"parts or cases to run, in this order (default: all): {', '.join([*PARTS, *CASES])}"
    )
    parser.add_argument("--clusters", type=int, default=1, help="number of Kafka clusters that run cases side by side")
    parser.add_argument("--lenient", action="store_true", help="set maxLatencyPercent to 1000 instead of its default")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    if unknown := [name for name in options.names if name not in PARTS | CASES]:
        parser.error(f"there is no part or case called {unknown[0]}")
    if options.clusters < 1:
        parser.error("--clusters must be at least 1")
    if choose().name != "embedded":
        parser.error("the faults need the embedded Kubernetes cluster: run as root, with SLUICE_CLUSTER=embedded")
    chosen = dict.fromkeys(case for name in options.names or PARTS for case in _select(name))
    waiting = deque(chosen if options.names else sorted(chosen, key=lambda case: -case.minutes))
    console, results, environment = Console(), Results(options.output), prepare(images=USUAL_IMAGES)
    commit = run(["git", "rev-parse", "--short", "HEAD"]).strip()
    circumstances = {"commit": commit, "clusters": options.clusters, "lenient": options.lenient}
    passed = []

    def run_cases(number: int) -> None:
        time.sleep(number * _STAGGER_SECONDS)
        runner = Runner(environment, is_lenient=options.lenient)
        try:
            while (case := _take(waiting)) is not None:
                console.print(f"{time.strftime('%X')} {case.name}: {case.description}")
                findings = runner.run(case)
                results.add(case, findings, circumstances)
                passed.append(findings.passed)
                console.print(f"{time.strftime('%X')} {case.name}: {describe(case, findings)['result']}")
        finally:
            runner.delete_cluster()

    with ThreadPoolExecutor(options.clusters) as pool:
        try:
            list(pool.map(run_cases, range(options.clusters)))
        finally:
            waiting.clear()  # after an interrupt, no further case starts
    tell(console, results, options.output)
    raise SystemExit(int(not all(passed)))


def _select(name: str) -> Sequence[Case]:
    return PARTS[name] if name in PARTS else [CASES[name]]


def _take(waiting: deque[Case]) -> Case | None:
    try:
        return waiting.popleft()
    except IndexError:
        return None


if __name__ == "__main__":
    main()
