"""Helm 4 changes releases whose objects the operator has written to.

Helm 4 applies on the server side, so the API server rejects a change to a field that somebody else has set. Who has set
a field is part of each story, so each has an API server of its own. No controllers run there, so Helm doesn't wait.
"""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.chart.helm import CHART, Helm, HelmError
from harness.integration.release import Release
from harness.integration.replica import running_replica
from harness.integration.shared_api_server import path_of
from harness.local_kubernetes.embedded import binaries, control_plane
from harness.local_kubernetes.embedded.api import Api
from harness.waiting import wait_until

NAMESPACE = "default"
NAME = f"{Release.name}-sluice"
ADDED_WEBHOOK = "validate-laters.sluice.dev"
TOPICS = "One Kafka topic, its partitions and configuration."
LATER_TOPICS = "One Kafka topic of a later release."


class Installation:
    """One release, as each major version of Helm sees it."""

    def __init__(self, kubeconfig: Path, folder: Path) -> None:
        self._kubeconfig = kubeconfig
        self._folder = folder
        self._api = Api(kubeconfig)

    def with_helm(self, major: int) -> Release:
        return Release(Helm(binaries.helm(major), self._folder), self._kubeconfig, NAMESPACE)

    def kubectl(self, *arguments: str) -> None:
        command = [binaries.kubectl(), f"--kubeconfig={self._kubeconfig}", f"--cache-dir={self._folder}", *arguments]
        subprocess.run(command, check=True)

    def run_operator(self) -> None:
        """Run the operator until every webhook trusts it."""
        with running_replica(
            self._kubeconfig,
            NAMESPACE,
            self._folder,
            lease_seconds=60,
            module=("harness.integration.sluice_command", "operator"),
            SLUICE_SERVICE=f"{NAME}-webhook",
            SLUICE_WEBHOOK_CONFIGURATION=f"{NAMESPACE}-{NAME}",
        ):
            wait_until(lambda: all(self.bundles().values()), "every webhook has the operator's CA", every=0.5)

    def webhooks(self) -> dict:
        found = {}
        for resource in ("validatingwebhookconfigurations", "mutatingwebhookconfigurations"):
            for webhook in self._api.get(f"{path_of(resource)}/{NAMESPACE}-{NAME}")["webhooks"]:
                found[webhook["name"]] = webhook
        return found

    def bundles(self) -> dict:
        return {name: webhook["clientConfig"].get("caBundle") for name, webhook in self.webhooks().items()}

    def deployment(self) -> dict:
        return self._api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/{NAME}")

    def describe_topics(self) -> str:
        [version] = self._api.get(f"{path_of('customresourcedefinitions')}/topics.sluice.dev")["spec"]["versions"]
        return version["schema"]["openAPIV3Schema"]["description"]


@pytest.fixture
def installation(tmp_path: Path) -> Iterator[Installation]:
    with control_plane.start(tmp_path / "control-plane") as running:
        yield Installation(running.kubeconfig, tmp_path)


@pytest.fixture
def later_chart(tmp_path: Path) -> Path:
    """The chart of a later release: it has another CRD, one more webhook, and other rules for the webhooks."""
    chart = tmp_path / "later"
    shutil.copytree(CHART, chart)
    for file, before, after in (
        ("crds/topics.sluice.dev.yaml", TOPICS, LATER_TOPICS),
        ("webhooks.yaml", 'range list "messagingclusters"', 'range list "laters" "messagingclusters"'),
        ("webhooks.yaml", "apiVersions: [v1alpha1]", "apiVersions: [v1alpha1, v1]"),
    ):
        template = chart / "templates" / file
        assert before in template.read_text()
        template.write_text(template.read_text().replace(before, after))
    return chart


@pytest.mark.parametrize(
    ("installed_by", "flags", "operation"),
    [
        pytest.param(3, [], "Update", id="installed by Helm 3"),
        pytest.param(3, ["--server-side=true"], "Apply", id="installed by Helm 3, changed to the server side"),
        pytest.param(4, [], "Apply", id="installed by Helm 4"),
    ],
)
def test_helm_4_upgrades_and_rolls_back_and_the_webhooks_keep_trusting_the_operator(
    installation, later_chart, installed_by, flags, operation
):
    installation.with_helm(installed_by).install()
    installation.run_operator()
    webhooks = installation.webhooks()
    bundles = installation.bundles()
    deployment = installation.deployment()["spec"]

    release = installation.with_helm(4)
    # On the host's network the Deployment has another strategy, which allows none of the first one's fields.
    release.upgrade({"hostNetwork": True, "watchNamespaces": [NAMESPACE]}, *flags, chart=later_chart)
    upgraded = installation.deployment()
    assert [entry["operation"] for entry in upgraded["metadata"]["managedFields"]] == [operation]
    assert upgraded["spec"]["strategy"] == {"type": "Recreate"}
    assert installation.describe_topics() == LATER_TOPICS
    assert installation.bundles() == {**bundles, ADDED_WEBHOOK: None}
    for webhook in installation.webhooks().values():
        assert webhook["rules"][0]["apiVersions"] == ["v1alpha1", "v1"]
        assert webhook["namespaceSelector"]["matchExpressions"][0]["values"] == [NAMESPACE]

    installation.run_operator()  # now it owns a field of the webhook that the rollback has to remove
    release.roll_back()
    assert installation.webhooks() == webhooks
    assert installation.deployment()["spec"] == deployment
    assert installation.describe_topics() == TOPICS


def test_helm_4_overwrites_what_kubectl_has_set_only_with_the_flag_of_the_manual(installation, later_chart):
    release = installation.with_helm(4)
    installation.kubectl("apply", "--server-side", f"--filename={CHART.parents[1] / 'crds' / 'topics.sluice.dev.yaml'}")
    release.upgrade(None, "--install", "--take-ownership", "--force-conflicts", chart=later_chart)
    assert installation.describe_topics() == LATER_TOPICS

    installation.kubectl("scale", f"deployment/{NAME}", "--replicas=3")
    with pytest.raises(HelmError, match=r'conflict with "kubectl".*\.spec\.replicas'):
        release.upgrade()
    release.upgrade(None, "--force-conflicts")
    assert installation.deployment()["spec"]["replicas"] == 1
    assert installation.describe_topics() == TOPICS
