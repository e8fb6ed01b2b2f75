"""The chart and the quickstart on the oldest Kubernetes version that the chart allows."""

from pathlib import Path

import yaml
from kubernetes import client

from harness.chart.helm import CHART, Helm
from harness.integration.release import Release
from harness.local_kubernetes.embedded import binaries
from tests.integration.crds.objects import Api

QUICKSTART = Path(__file__).resolve().parents[3] / "examples" / "quickstart"


def test_the_chart_installs_on_the_oldest_kubernetes_that_it_allows(
    api: Api, api_client: client.ApiClient, kubeconfig: Path, tmp_path: Path
) -> None:
    version = client.VersionApi(api_client).get_code()
    if binaries.oldest_apiserver() != binaries.apiserver():
        allowed = yaml.safe_load((CHART / "Chart.yaml").read_text())["kubeVersion"]
        assert allowed.startswith(f">={version.major}.{version.minor}.")
    namespace = client.CoreV1Api(api_client).create_namespace({"metadata": {"generateName": "chart-"}}).metadata.name
    release = Release(Helm(binaries.helm(), tmp_path), kubeconfig, namespace)
    release.install(None, "--take-ownership")
    try:
        found = client.AppsV1Api(api_client).list_namespaced_deployment(namespace).items
        assert len(found) == 1
    finally:
        release.uninstall()


def test_the_oldest_kubernetes_accepts_the_quickstart(api: Api) -> None:
    documents = [
        body
        for file in sorted(QUICKSTART.rglob("*.yaml"))
        for body in yaml.safe_load_all(file.read_text())
        if body and body["kind"] != "Namespace"
    ]
    assert {body["kind"] for body in documents} >= {"MessagingCluster", "Topic", "User", "ConsumerGroup", "ReplayJob"}
    for body in documents:
        api.create(body["kind"], body["metadata"]["name"], body["spec"])
