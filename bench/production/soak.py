"""The soak: the operator, as the chart installs it, works for an hour while its Secrets change and its servers fail.

The operator runs on the embedded Kubernetes cluster, with the chart's default values. One of its two single-node Kafka
clusters uses a company's CAs, and spends the whole hour in an upgrade that queries Prometheus.

An action is counted only after it has taken effect, and is repeated if it fails. The benchmark fails if an action is
counted too few times. These are the actions, each with its minimum count and its sign of success:

- Replace the credentials for the bucket (two Secrets), Vault, the registry, the OAuth server, Prometheus and MSK (50
  each). Six of these Secrets also get a new CA bundle. The server receives the new credentials from the operator's pod.
- Replace the root key (50). The Archive's status shows the new key's fingerprint.
- Replace a password that a User provides, and the credentials for an external cluster (50 each). The operator has
  authenticated with the new credentials.
- Replace a listener's certificate (50). The broker presents the new certificate.
- Replace a company's CA for listeners, and its CA for Users (50 each). Clients are given the new listener CA, and the
  new CA for Users signs certificates.
- Run replays and dry runs that are plain, have an expression or a migration, or read from an archive (50 each). All
  records are copied, or the status contains an estimate.
- Add a version of an Avro, Protobuf or JSON schema (50). The version is registered.
- Create and delete another cluster with a Topic, a User and a ConsumerGroup (5). All objects became ready, and have
  been deleted.
- Create a hold and a deletion window (5). Both are enforced.
- Run an Erasure (5) or a Rewind (10). It is complete.
- Provide a wrong root key for ten minutes (1). The Archive reported the problem at the start and at the end of that
  time, and is ready again.
- Freeze the broker for 40 seconds, or make the bucket or the registry reset all connections (10 each). The operator has
  noticed the fault, and has recovered.

The operator rereads some Secrets only once a minute, so the benchmark also changes the objects that refer to those
Secrets.

No action starts in the three minutes before minute 20 or before the end, so that idle connections can close. The
Archives are paused for the last 45 seconds of these periods, so that the idle threads of the bucket client can exit.
The numbers of files and threads are the lowest values in the last minute of each period.

For a quick trial that writes no results, pass ``--only soak --soak-minutes 6 --soak-scale 0.1``.
"""

import argparse
import asyncio
import json
import os
import secrets
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from subprocess import SubprocessError
from typing import Final

from bench.production.results import PartResult
from bench.production.soak_namespace import SoakNamespace
from bench.production.soak_scene import Scene
from bench.production.soak_schedule import Act, pause_archives_for_counts, plan_acts
from bench.production.soak_servers import start_servers
from bench.production.soak_usage import Usage, compute_figures, find_main_process, read_usage, summarize
from harness.scenarios.environment import (
    OPERATOR_LABELS,
    RELEASE,
    SYSTEM_NAMESPACE,
    USUAL_IMAGES,
    Environment,
    prepare,
    run,
)
from harness.scenarios.kubectl import Body, KubectlError, WaitTimeoutError
from harness.waiting import PATIENCE, wait_until
from sluice.kube.client import Kube

_MINUTES: Final = 60.0
_SAMPLE_SECONDS: Final = 1.0
_LAST_TURN_SECONDS: Final = 30.0
"""Time that interrupted acts get to clean up."""


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """The flags of a shorter run, which isn't written to the project's results."""
    parser.add_argument("--soak-minutes", type=float, default=_MINUTES, help="the length of the run")
    parser.add_argument(
        "--soak-scale", type=float, default=1.0, help="factor for the number of times that each action happens"
    )


def measure(options: argparse.Namespace) -> PartResult:
    """Install a new operator, run the soak, and remove its objects and servers."""
    commit = run(["git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]).strip()
    environment = prepare(images=USUAL_IMAGES)
    seconds = options.soak_minutes * 60
    acts = plan_acts(seconds, options.soak_scale)
    pod = _start_new_operator(environment)
    samples = asyncio.run(_run_soak(environment, pod, acts, seconds))
    restarts = _count_restarts(environment, pod)
    shortfalls = [
        f"{act.name}: it took effect {act.took_effect} times, instead of {act.wanted}"
        for act in acts
        if act.took_effect < act.wanted
    ]
    if samples[-1].seconds < seconds:
        shortfalls.append(f"the operator's process ended after {samples[-1].seconds / 60:.1f} minutes")
    measured = {
        "commit": commit,
        "minutes": options.soak_minutes,
        "load_average": round(os.getloadavg()[2], 1),
        "acts": {act.name: act.describe() for act in acts},
        "errors_in_log": _read_errors(environment),
        "usage": summarize([one for one in samples if one.seconds < seconds], seconds / 30),
    }
    figures = compute_figures(samples, seconds) | {"soak_restarts": restarts}
    is_trial = (options.soak_minutes, options.soak_scale) != (_MINUTES, 1.0)
    return PartResult(figures, measured, shortfalls, is_trial)


def _start_new_operator(environment: Environment) -> Body:
    """The pod of an operator that has done nothing yet."""
    kubectl = environment.kubectl.within(SYSTEM_NAMESPACE)
    kubectl.run("rollout", "restart", f"deployment/{RELEASE}")
    kubectl.run("rollout", "status", f"deployment/{RELEASE}", f"--timeout={PATIENCE:.0f}s", timeout=PATIENCE + 30)
    wait_until(lambda: len(environment.operators()) == 1, "the previous operator is deleted", every=1)
    (pod,) = kubectl.list("pods", labels=OPERATOR_LABELS)
    return pod


def _count_restarts(environment: Environment, pod: Body) -> int:
    """A pod that was replaced counts as one."""
    now = environment.kubectl.within(SYSTEM_NAMESPACE).get("pod", pod["metadata"]["name"])
    return 1 if now is None else int(now["status"]["containerStatuses"][0]["restartCount"])


def _read_errors(environment: Environment) -> dict[str, int]:
    """The number of times that the operator has logged each unexpected error. Kafka's client also logs each outage."""
    log = environment.kubectl.within(SYSTEM_NAMESPACE).run("logs", f"deployment/{RELEASE}", timeout=PATIENCE)
    lines = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    errors = Counter(
        line["message"][:200]
        for line in lines
        if line["level"] in ("ERROR", "CRITICAL") and not line["logger"].startswith("kafka.")
    )
    return dict(errors.most_common(20))


async def _run_soak(environment: Environment, pod: Body, acts: Sequence[Act], seconds: float) -> list[Usage]:
    pid = find_main_process(pod["status"]["containerStatuses"][0]["containerID"].partition("://")[2])
    if (task := asyncio.current_task()) is not None:  # so that SIGTERM cleans up, as Ctrl-C does
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    kube = await Kube.connect(kubeconfig=str(environment.kubectl.kubeconfig), field_manager="soak")
    space = SoakNamespace(kube, f"soak-{secrets.token_hex(2)}")
    with tempfile.TemporaryDirectory(prefix="sluice-soak-") as folder:
        async with start_servers(Path(folder), environment.node_address) as servers:
            scene = Scene(environment, space, servers, pod)
            try:
                await scene.set_up()
                print(f"the soak runs in namespace {space.name} for {seconds / 60:g} minutes", flush=True)
                return await _watch_operator(pid, scene, acts, seconds)
            finally:
                await kube.close()
                try:
                    await scene.tear_down()
                except (KubectlError, WaitTimeoutError, TimeoutError, SubprocessError) as error:
                    # The hour's figures are still worth having.
                    print(f"delete namespace {space.name} yourself: {error}", file=sys.stderr)


async def _watch_operator(pid: int, scene: Scene, acts: Sequence[Act], seconds: float) -> list[Usage]:
    """Run the acts, and take samples until the time is over or the operator's process has ended."""
    start, reports = time.monotonic(), 0
    samples = [read_usage(pid, 0)]
    tasks = [asyncio.create_task(act.run(scene, seconds)) for act in acts]
    tasks.append(asyncio.create_task(pause_archives_for_counts(scene, seconds)))
    try:
        while samples[-1].seconds < seconds:
            await asyncio.sleep(_SAMPLE_SECONDS)
            try:
                samples.append(last := read_usage(pid, time.monotonic() - start))
            except FileNotFoundError, ProcessLookupError:
                break
            if last.seconds // 60 > reports:
                reports += 1
                print(
                    f"minute {reports}: {last.rss_mb} MB, {last.open_files} open files, {last.threads} threads;"
                    f" acts {' '.join(str(act.took_effect) for act in acts)}",
                    flush=True,
                )
    finally:
        while tasks := [task for task in tasks if not task.done()]:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=_LAST_TURN_SECONDS)
    return samples
