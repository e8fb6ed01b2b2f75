"""Releases of the Helm chart on a real API server, and clients with the permissions that they grant."""

from pathlib import Path
from typing import Any

import yaml
from kubernetes import client

from harness.chart.helm import CHART, Helm, Values


class Release:
    """A release of the chart on the API server; its namespace is of this run."""

    name = "chart"

    def __init__(self, helm: Helm, kubeconfig: Path, namespace: str) -> None:
        self._helm = helm
        self.namespace = namespace
        self._where = (f"--namespace={namespace}", f"--kubeconfig={kubeconfig}")
        self.cluster_name = f"{namespace}-{self.name}-sluice"

    def install(self, values: Values | None = None, *arguments: str) -> None:
        # Nobody answers webhooks here: the API server shouldn't wait long for them.
        quick = {"webhook": {"timeoutSeconds": 1}} | (values or {})
        self._helm("install", self.name, str(CHART), *self._where, *arguments, values=quick)

    def upgrade(self, values: Values | None = None, *arguments: str, chart: Path = CHART) -> None:
        quick = {"webhook": {"timeoutSeconds": 1}} | (values or {})
        self._helm("upgrade", self.name, str(chart), *self._where, *arguments, values=quick)

    def roll_back(self) -> None:
        self._helm("rollback", self.name, *self._where)

    def uninstall(self, *arguments: str) -> str:
        """Without hooks, unless told otherwise."""
        return self._helm("uninstall", self.name, *(arguments or ("--no-hooks",)), *self._where)


def as_service_account(api_client: client.ApiClient, kubeconfig: Path, namespace: str, name: str, folder: Path) -> Path:
    """A kubeconfig of somebody who has the permissions of this ServiceAccount, and no others."""
    token = client.CoreV1Api(api_client).create_namespaced_service_account_token(name, namespace, {"spec": {}})
    body: Any = yaml.safe_load(kubeconfig.read_text())
    body["users"] = [{"name": name, "user": {"token": token.status.token}}]
    for context in body["contexts"]:
        context["context"]["user"] = name
    path = folder / f"{name}.kubeconfig"
    path.write_text(yaml.safe_dump(body))
    return path
