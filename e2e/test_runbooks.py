"""Each command in the alerts' runbooks works on a cluster like the one that the page describes."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import SCRIPTS, Kubectl
from harness.waiting import PATIENCE

PAGES: Final = Path(__file__).resolve().parents[1] / "docs" / "runbooks"
ANSWERS: Final = ("grep", "kubectl sluice", "  # if ")
"""Where 1 is no error: grep has found nothing, something isn't well, or there is nothing of what is asked for."""


def commands() -> Iterator[tuple[str, str]]:
    """The commands under "Diagnose the problem": the alert, and the line with its comment."""
    for page in sorted(PAGES.glob("*.md")):
        look = page.read_text().partition("\n## Diagnose the problem\n")[2].partition("\n## ")[0]
        found = [line for block in look.split("```")[1::2] for line in block.splitlines() if line]
        assert found, f"{page.name} has no command to look with"
        yield from ((page.stem, line) for line in found)


def on(cluster: KafkaCluster, line: str) -> str:
    """A line for this cluster, and not for `demo` in the namespace `kafka`."""
    namespace = cluster.space.namespace
    line = re.sub(r"\bdemo\b", cluster.name, line)
    return line.replace("-n kafka", f"-n {namespace}").replace("/namespaces/kafka/", f"/namespaces/{namespace}/")


@pytest.fixture(scope="module")
def looked_at(trio: KafkaCluster) -> KafkaCluster:
    """The cluster, with the objects that pages take for examples."""
    reference = {"name": trio.name}
    # With replicas on all nodes: a later scenario loses the machine of one of them.
    trio.space.apply([objects.topic(name, reference, replicas=3) for name in ("orders", "orders-again")])
    trio.space.apply(objects.group("billing", reference, ["orders"]))
    trio.space.wait_ready("topic", "orders")
    trio.space.wait_ready("topic", "orders-again")
    trio.produce("orders", numbered(100))
    trio.space.apply(objects.replay("february", reference, "orders", "orders-again"))
    trio.space.wait_ready("replayjob", "february")
    return trio


def different_commands() -> dict[tuple[str, bool], tuple[str, str]]:
    """One alert and line for each command: many pages have the same one. A comment may allow it to fail."""
    return {(line.partition("  #")[0].rstrip(), "  # if " in line): (alert, line) for alert, line in commands()}


@pytest.mark.parametrize(
    "line", [pytest.param(line, id=f"{alert}-{n}") for n, (alert, line) in enumerate(different_commands().values())]
)
def test_each_command_in_the_runbooks_works(looked_at: KafkaCluster, kubectl: Kubectl, line: str) -> None:
    command = on(looked_at, line)
    path = f"{kubectl.binary.parent}:{SCRIPTS}:{os.environ['PATH']}"
    environment = {**os.environ, "KUBECONFIG": str(kubectl.kubeconfig), "PATH": path}
    script = ["bash", "-o", "pipefail", "-c", command]
    done = subprocess.run(script, capture_output=True, text=True, timeout=PATIENCE, env=environment)
    fine = {0, 1} if any(word in command for word in ANSWERS) else {0}
    assert done.returncode in fine, f"{command}\n{done.stderr}"
    assert done.stdout or done.returncode, f"{command} says nothing"
