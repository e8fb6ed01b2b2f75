"""The tutorial's commands work exactly as they are printed, and give the output that the page shows."""

import os
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from harness.manual.docs import ROOT, blocks
from harness.scenarios import objects
from harness.scenarios.kubectl import SCRIPTS, Kubectl
from harness.waiting import PATIENCE

PAGE: Final = ROOT / "docs" / "tutorial.md"
NAMESPACE: Final = "sluice-tutorial"


@pytest.fixture
def namespace(kubectl: Kubectl) -> Iterator[str]:
    """The name of a namespace that doesn't exist yet. If the page doesn't get to deleting it, this does."""
    name = f"e2e-tutorial-{secrets.token_hex(2)}"
    yield name
    kubectl.delete("namespace", name, wait=False)


def type_commands(kubectl: Kubectl, commands: str, folder: Path) -> str:
    """Run commands with the shell functions that earlier ones have defined, and return their standard output."""
    path = f"{kubectl.binary.parent}:{SCRIPTS}:{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-e", "-o", "pipefail", "-c", f"touch functions; . ./functions\n{commands}declare -f > functions"],
        cwd=folder,
        env={**os.environ, "KUBECONFIG": str(kubectl.kubeconfig), "KUBECTL_KUBERC": "false", "PATH": path},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE,
        check=False,
    )
    print(commands, done.stdout, done.stderr, sep="\n")
    assert done.returncode == 0, f"{commands}\n{done.stdout}{done.stderr}"
    return done.stdout


def as_pattern(shown: str) -> str:
    """The pattern of an output on the page: ``…`` is any part of a line, or any lines where it stands alone."""
    return "".join(
        r"(?:.*\n)*" if line == "…" else ".*".join(map(re.escape, line.split("…"))) + r"\n"
        for line in shown.splitlines()
    )


@pytest.mark.timeout(1500)
def test_a_newcomer_writes_reads_and_replays_records_and_leaves_nothing_behind(
    kubectl: Kubectl, namespace: str, tmp_path: Path
) -> None:
    page = PAGE.read_text(encoding="utf-8").replace(NAMESPACE, namespace)
    differences = []
    for commands, shown in zip(blocks(page, "sh"), blocks(page, "text"), strict=True):
        printed = type_commands(kubectl, commands, tmp_path)
        if not re.fullmatch(as_pattern(shown), printed):
            differences.append(f"{commands}prints\n{printed}but the page shows\n{shown}")
        if commands.startswith("kubectl create namespace"):
            # With the suite's labels, a failure leaves its logs, and pods have to fit the strictest standard.
            kubectl.apply(objects.namespace(namespace))
    assert not differences, "\n".join(differences)
    assert kubectl.get("namespace", namespace) is None
