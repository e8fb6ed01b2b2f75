"""The same file applied by the client and on the server: no conflict, and nothing of the spec changes."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from kubernetes import client

from harness.local_kubernetes.embedded import binaries
from harness.waiting import wait_until
from sluice.api.base import API_VERSION
from sluice.api.crd import crds, object_schema
from sluice.api.objects import KINDS
from tests.integration.crds.objects import GOOD, Api, install

STEPS = {"canary": {"steps": [{"count": 1}]}}
SPECS: dict[str, dict[str, Any]] = {
    "User": GOOD["User"],
    "MessagingCluster": {
        "nodePools": GOOD["MessagingCluster"]["nodePools"],
        "maintenanceWindows": [{"schedule": "0 2 * * 6", "durationMinutes": 60}],
        "upgrade": STEPS,
    },
    "ReplayJob": {
        **GOOD["ReplayJob"],
        "select": {"headers": [{"name": "tenant", "exact": ["a"]}, {"name": "trace"}], "key": {"prefix": ["x"]}},
    },
}


DEFAULTED = {"User": "host:", "MessagingCluster": "timeZone:", "ReplayJob": "absent:"}
"""A field in an item of a list that the first release's CRDs have a default for."""


class Kubectl:
    """kubectl with one file."""

    def __init__(self, kubeconfig: Path, file: Path, namespace: str, defaulted: str) -> None:
        self._defaulted = defaulted
        self._options = [f"--kubeconfig={kubeconfig}", "-n", namespace, "-f", str(file)]

    def __call__(self, *arguments: str) -> str:
        done = subprocess.run(
            [str(binaries.any_kubectl()), *arguments, *self._options], capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def generation(self) -> int:
        """Of the object in the file."""
        return int(self("get", "-o=jsonpath={.metadata.generation}"))

    def wait(self, *, defaults: bool) -> None:
        """Wait until the API server writes defaults into items of lists, or no longer does."""

        def served() -> bool:
            made = self("apply", "--server-side", "--force-conflicts", "--dry-run=server", "-o=yaml")
            return (self._defaulted in made) is defaults

        wait_until(served, "the CRDs are served", timeout=60)


@pytest.fixture(params=SPECS)
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def crd(kind: str) -> dict[str, Any]:
    return next(body for body in crds().values() if body["spec"]["names"]["kind"] == kind)


@pytest.fixture
def kubectl(kind: str, api: Api, kubeconfig: Path, tmp_path: Path) -> Iterator[Kubectl]:
    body = {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": "applied"}, "spec": SPECS[kind]}
    (tmp_path / "object.yaml").write_text(yaml.safe_dump(body))
    made = Kubectl(kubeconfig, tmp_path / "object.yaml", api.namespace, DEFAULTED[kind])
    yield made
    made("delete", "--ignore-not-found")


def test_a_manifest_applied_client_side_can_then_be_applied_server_side(kubectl: Kubectl) -> None:
    kubectl("apply")
    kubectl("apply", "--server-side")
    version = kubectl("get", "-o=jsonpath={.metadata.resourceVersion}")
    kubectl("apply", "--server-side")
    assert kubectl("get", "-o=jsonpath={.metadata.resourceVersion}") == version
    assert kubectl.generation() == 1


@pytest.fixture
def first_release(api_client: client.ApiClient, kind: str, crd: dict[str, Any]) -> Iterator[None]:
    """The CRD as the first release had it: the API server writes defaults into items of lists."""
    previous = {**crd["spec"]["versions"][0], "schema": {"openAPIV3Schema": object_schema(KINDS[kind])}}
    install(api_client, {**crd, "spec": {**crd["spec"], "versions": [previous]}})
    yield
    install(api_client, crd)


def test_defaults_stored_in_lists_are_dropped_when_the_object_is_applied_again(
    first_release: None, kubectl: Kubectl, api_client: client.ApiClient, crd: dict[str, Any]
) -> None:
    kubectl.wait(defaults=True)
    kubectl("apply")
    install(api_client, crd)
    kubectl.wait(defaults=False)
    kubectl("apply")
    kubectl("apply", "--server-side")
    assert kubectl.generation() == 2
    kubectl("apply", "--server-side")
    assert kubectl.generation() == 2
