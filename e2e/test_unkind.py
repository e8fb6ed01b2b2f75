"""Sluice works in a restrictive Kubernetes cluster, as many companies have it.

The cluster has Pod Security, a quota, injected sidecars and proxies, and another product.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import datetime
from pathlib import Path
from typing import Final

import pytest

from e2e.support import injector, unkind
from harness.local_kubernetes.provider import choose
from harness.manual.docs import shell_lines
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import ROOT, SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.scenarios.replays import completed, copied, workers
from harness.waiting import PATIENCE, wait_until

pytestmark = [pytest.mark.alone, pytest.mark.timeout(1500)]

LIMITS: Final = {"limits": {"cpu": "2"}}
"""What the quota demands, and Sluice has no default for."""
FEBRUARY: Final = int(datetime.fromisoformat("2013-02-01T00:00:00-05:00").timestamp() * 1000)
EARLIER: Final = 500
RECORDS: Final = 6_000
"""Of February. At ten a second they take ten minutes, so the worker is killed in the middle."""
GROUP: Final = "departure-board"


@pytest.fixture
def company(
    environment: Environment, space: Kubectl, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Environment]:
    """An unkind Kubernetes without an operator. Afterwards it is kind again, and has the usual installation."""
    # kubectl remembers kinds for hours: it has to see the other product's now, and must not know it later.
    monkeypatch.setenv("KUBECACHEDIR", str(tmp_path))
    system = space.within(SYSTEM_NAMESPACE)
    with ExitStack() as undo:
        undo.callback(environment.install)
        undo.callback(system.delete, "namespace", SYSTEM_NAMESPACE, timeout=PATIENCE)
        undo.callback(environment.uninstall)
        environment.uninstall()
        unkind.restrict(system)
        unkind.restrict(space)
        undo.enter_context(unkind.install_other_product(space, GROUP))
        undo.enter_context(unkind.inject_into_pods(space, [SYSTEM_NAMESPACE, space.namespace]))
        yield environment


def test_the_operator_is_installed_runs_the_quickstart_and_a_replay_and_is_removed(
    company: Environment, space: Kubectl
) -> None:
    # Objects of other scenarios are left alone meanwhile.
    company.install({"watchNamespaces": [space.namespace], "resources": LIMITS})
    cluster = _run_quickstart(company, space)
    pods = [*space.within(SYSTEM_NAMESPACE).list("pods"), *cluster.pods()]
    assert all(_is_injected(pod) for pod in pods)
    findings = json.loads(space.attempt("sluice", "doctor", "demo", "-o", "json", timeout=PATIENCE).stdout)["findings"]
    assert [one for one in findings if one["gravity"] in ("critical", "error") or "Webhook" in one["reason"]] == []

    cluster.produce("departures", numbered(EARLIER + RECORDS, timestamp=FEBRUARY - EARLIER))
    replay = objects.quickstart_replays(space.namespace)[0]
    replay["spec"]["pace"] = {"recordsPerSecond": 10}
    space.apply(replay)
    refused = space.wait_condition("replayjob", "february", "Ready", "False", reason="WorkersNotStarted")
    assert "failed quota: budget: must specify limits.cpu" in condition(refused, "Ready")["message"]

    _change_replay(space, {"template": {"resources": LIMITS}})
    space.wait("replayjob", "february", lambda body: copied(body) > 0)
    _kill_worker_and_wait_for_the_next(space)
    _change_replay(space, {"pace": None})
    assert copied(completed(space, "february")) == RECORDS
    expected = by_partition(read for read in cluster.read("departures") if read.timestamp >= FEBRUARY)
    check(by_partition(cluster.read("departures-february")), expected, "pods refused, worker killed beside a sidecar")
    wait_until(lambda: not workers(space, "february"), "no sidecar of a worker runs on", every=2)

    [theirs] = space.list("consumergroups")
    assert theirs["apiVersion"] == f"{unkind.OTHER_GROUP}/v1", "kubectl takes the short name for the other product's"
    _remove_as_documented(company, space)
    assert space.list("sluice") == []
    assert space.list(unkind.OTHER_KIND) == [theirs]
    assert space.get("namespace", SYSTEM_NAMESPACE) is None


def _run_quickstart(environment: Environment, space: Kubectl) -> KafkaCluster:
    """As it stands, the quota refuses its nodes. They start when the user has added what the condition names."""
    bodies = [*objects.quickstart(space.namespace, environment.node_address), objects.user("tester", {"name": "demo"})]
    space.apply(bodies)
    refusal = "failed quota: budget: must specify limits.cpu"
    space.wait("messagingcluster", "demo", lambda body: refusal in condition(body, "Ready").get("message", ""))
    for pool in (pool for body in bodies for pool in body["spec"].get("nodePools", ())):
        pool["resources"]["limits"] |= LIMITS["limits"]
    space.apply(bodies)
    for body in bodies:
        space.wait_ready(f"{body['kind'].lower()}.sluice.dev", body["metadata"]["name"])
    return KafkaCluster(space, "demo", "tester")


def _is_injected(pod: Body) -> bool:
    sidecar, own = pod["spec"]["containers"]
    proxy = {"name": "HTTPS_PROXY", "value": injector.PROXY}
    return sidecar["name"] == injector.SIDECAR and proxy in own["env"] and injector.LABEL in pod["metadata"]["labels"]


def _change_replay(space: Kubectl, spec: Body) -> None:
    space.run("patch", "replayjob", "february", "--type=merge", "--patch", json.dumps({"spec": spec}))


def _kill_worker_and_wait_for_the_next(space: Kubectl) -> None:
    """Only the worker's own container is killed: the sidecar keeps the pod running."""
    [name] = workers(space, "february")
    pod = space.get("pod", name)
    assert pod is not None
    assert _is_injected(pod)
    [container] = [one["containerID"] for one in pod["status"]["containerStatuses"] if one["name"] == "worker"]
    choose().kill_container(pod["spec"]["nodeName"], container.partition("://")[2])
    wait_until(lambda: workers(space, "february") not in ([], [name]), "another worker runs", every=2)
    assert name not in workers(space, "february")
    before = copied(space.get("replayjob", "february"))
    space.wait("replayjob", "february", lambda body: copied(body) > before)


def _remove_as_documented(environment: Environment, space: Kubectl) -> None:
    """Run the manual's "Remove everything". Other scenarios keep their objects, and so the CRDs go in a dry run."""
    section = (ROOT / "docs/guides/operator.md").read_text().partition("\n## Remove everything\n")[2]
    script = "\n".join(shell_lines(section.partition("\n## ")[0]))
    for whole, narrowed in (
        ("--all-namespaces", f"--namespace={space.namespace}"),
        ("xargs kubectl delete", "xargs kubectl delete --dry-run=server"),
    ):
        assert whole in script
        script = script.replace(whole, narrowed)
    path = f"{space.binary.parent}:{environment.helm.parent}:{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-e", "-o", "pipefail", "-c", script],
        env={**os.environ, "KUBECONFIG": str(space.kubeconfig), "PATH": path},
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert '"consumergroups.sluice.dev" deleted (server dry run)' in done.stdout
    assert unkind.OTHER_GROUP not in done.stdout
