"""``python -m bench.chaos``: random faults on three Kafka nodes, while clients produce, consume and replay records.

A run is divided into legs of several minutes. After each leg, the benchmark checks the clients' histories and stores
the results, so that ``--resume`` can continue from there. The faults are the same as in ``make e2e E2E=chaos``.
"""

import argparse
import secrets
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.chaos.results import Leg, Results
from bench.common import tell
from harness.chaos.experiment import Experiment
from harness.chaos.faults import PREPARED, known
from harness.chaos.schedule import DENSE, ROLL, SPARSE, Density, is_calm, rounds
from harness.local_kubernetes.embedded.disasters import Disasters
from harness.local_kubernetes.embedded.volumes import LIMITED
from harness.local_kubernetes.provider import choose
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment, prepare
from sluice.versions import KAFKA_VERSIONS

RESULTS: Final = Path(__file__).parents[1] / "results" / "chaos.json"
NAMESPACE: Final = "e2e-chaos"


def cluster(environment: Environment) -> KafkaCluster:
    """A cluster of three nodes in its own namespace. An existing cluster is reused."""
    environment.kubectl.apply(objects.namespace(NAMESPACE))
    space = environment.kubectl.within(NAMESPACE)
    pool = objects.pool("nodes", "controller", "broker", replicas=3)
    if choose().name == "embedded":
        pool["storage"] = {"size": "2Gi", "storageClassName": LIMITED}
        Disasters().prepare_clocks(node["metadata"]["name"] for node in environment.kubectl.list("nodes"))
    host = environment.node_address
    space.apply(objects.cluster("chaos", host=host, config={}, nodePools=[pool], version=KAFKA_VERSIONS[0]))
    space.apply(objects.user("tester", {"name": "chaos"}))
    space.wait_ready("messagingcluster", "chaos", timeout=300)
    space.wait_ready("user.sluice.dev", "tester", timeout=60)
    return KafkaCluster(space, "chaos", "tester")


def leg(on: KafkaCluster, seed: int, seconds: float, rate: int, only: Sequence[str], density: Density) -> Leg:
    """Inject faults for some time, and then check the clients' histories."""
    kinds = known(on) | dict(PREPARED if choose().name == "embedded" else {})
    drawn = [kind for kind in (ROLL, *sorted(kinds)) if not only or kind in only]
    begun = time.monotonic()
    run = f"chaos-{seed}-{secrets.token_hex(2)}"
    versions = (KAFKA_VERSIONS[0], KAFKA_VERSIONS[-1])
    experiment = Experiment(on, run, kinds, lambda line: print(line, flush=True), rate=rate, versions=versions)
    for number, round_ in enumerate(rounds(seed, drawn, density)):
        experiment.suffer(round_, calm=is_calm(number, density))
        if time.monotonic() - begun > seconds:
            break
    verdict = experiment.judge()
    return Leg(
        seed=seed,
        seconds=round(time.monotonic() - begun, 1),
        faults=dict(experiment.faults),
        acknowledged=verdict.acknowledged,
        unknown=verdict.unknown,
        replays=verdict.replays,
        violations=[*map(str, verdict.violations), *verdict.failed],
        violated=sum(len(violation.numbers) for violation in verdict.violations) + len(verdict.failed),
        recoveries=experiment.recoveries,
    )


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the benchmark. The exit code is 1 if there are violations."""
    parser = argparse.ArgumentParser(prog="python -m bench.chaos", description=__doc__)
    parser.add_argument("--minutes", type=float, default=60, help="start no new leg after this many minutes")
    parser.add_argument("--leg", type=float, default=8, help="minutes of faults between two checks of the records")
    parser.add_argument(
        "--seed", type=int, default=secrets.randbelow(10**6), help="random seed of the first leg; each later leg adds 1"
    )
    parser.add_argument("--rate", type=int, default=6000, help="records to produce per second")
    parser.add_argument(
        "--only",
        type=lambda text: text.split(","),
        default=[],
        help="inject only these kinds of faults, separated by commas",
    )
    parser.add_argument(
        "--dense", action="store_true", help="inject three times as many faults, most of them overlapping"
    )
    parser.add_argument("--resume", action="store_true", help="add to the results in --output")
    parser.add_argument("--keep", action="store_true", help="keep the Kafka cluster for the next run")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    console = Console()
    results = Results(options.output)
    if options.resume:
        results.load()
    environment = prepare()
    begun, seed = time.monotonic(), options.seed
    on = cluster(environment)
    while True:
        console.print(f"seed {seed}")
        done = leg(on, seed, options.leg * 60, options.rate, options.only, DENSE if options.dense else SPARSE)
        results.add(done)
        console.print(f"{sum(done.faults.values())} faults, {done.acknowledged:,} records acknowledged")
        print("\n".join(done.violations) or "no violations")
        seed += 1
        if time.monotonic() - begun > options.minutes * 60:
            break
    if not options.keep:
        environment.kubectl.delete("namespace", NAMESPACE, wait=False)
    tell(console, results, options.output)
    raise SystemExit(int(results.figures()["violations"] > 0))


if __name__ == "__main__":
    main()
