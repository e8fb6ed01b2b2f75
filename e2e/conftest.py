"""Fixtures of the end-to-end scenarios: a real local Kubernetes, the operator from its Helm chart, real Kafka.

``make e2e`` runs all of them, ``make e2e E2E=replay`` those of ``e2e/test_replay*.py``. What a failed scenario leaves
to read is in ``artifacts/<test>/``.

They mostly wait, so that groups run side by side on the one Kubernetes: modules of the three-node cluster, of the
one-node cluster, and each that needs neither. Those marked ``alone`` run beside no other scenario.
"""

import secrets
from collections.abc import Generator, Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadScopeScheduling

from harness.builds.cache import locked
from harness.local_kubernetes.state import kubeconfig_path, state_folder
from harness.scenarios import artifacts, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import SYSTEM_NAMESPACE, USUAL_IMAGES, Environment, connect, prepare
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.object_store import DeployedS3, deploy_s3
from harness.scenarios.turns import ALONE, runs_alone
from harness.scenarios.turns import alone_if_marked as alone_if_marked
from harness.scenarios.turns import pytest_runtest_protocol as pytest_runtest_protocol

GROUPS = {
    "upgrade": ("upgrade",),  # takes longest of those by themselves, and what runs alone would wait for it
    "canary": ("canary",),
    "trio": ("chaos", "idempotence", "lost_disk", "lost_machine", "node_died", "quickstart", "rolling", "runbooks"),
    "solo": (),
    "disaster": ("disaster", "lost_registry", "switchover"),
    "move_in": ("move_in",),
    "identity": ("identity", "lost_namespace"),
    "controllers": ("controllers",),
    "zones": ("zones",),
    "nodes": ("nodes",),
    "cluster": ("cluster",),
    "keys": ("keys",),  # runs alone, too
    "unkind": ("unkind",),  # and so does this
    "releases": ("releases",),  # runs alone, so it comes last
}
"""Modules by what they need, in the order in which they begin; those that aren't here are of the group ``solo``."""


def pytest_configure(config: pytest.Config) -> None:
    """Say what the marks are."""
    config.addinivalue_line("markers", f"{ALONE}: stops or changes the operator, the API server or a machine")


def group_of(module: str) -> str:
    """The group of modules in which ``test_<module>.py`` is."""
    return next((group for group, modules in GROUPS.items() if module in modules), "solo")


class _Groups(LoadScopeScheduling):  # type: ignore[misc]  # xdist has no types
    """Gives each worker a whole group at a time, so that each cluster is made once."""

    def _split_scope(self, nodeid: str) -> str:
        return group_of(_module(nodeid))


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> _Groups:
    """How tests are shared out: xdist's own marks for groups have no effect with pytest 9.2."""
    return _Groups(config, log)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Insist on groups that are apart, and put them in order, with what runs alone at the end."""
    for item in items:
        needs: list[str] = getattr(item, "fixturenames", [])
        group = group_of(_module(item.nodeid))
        if not ({"trio", "solo"} & set(needs) <= {group}):
            raise pytest.UsageError(f"{item.nodeid} is in the group {group} and needs another's cluster: {needs}")
    turns = [*GROUPS]
    items.sort(key=lambda item: (runs_alone(item), turns.index(group_of(_module(item.nodeid)))))


def _module(nodeid: str) -> str:
    return Path(nodeid.partition("::")[0]).stem.removeprefix("test_")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Keep what explains a failure before the fixtures' ends take it away."""
    report = yield
    if report.failed and report.when != "teardown" and kubeconfig_path().exists():
        kubectl = connect().kubectl
        ours = kubectl.attempt("get", "namespaces", "--selector=sluice-e2e=true", "--output=name").stdout.split()
        names = [SYSTEM_NAMESPACE, *(name.removeprefix("namespace/") for name in ours)]
        report.sections.append(("objects, events and logs", str(artifacts.collect(kubectl, item.name, names))))
    return report


@pytest.fixture(scope="session")
def environment(testrun_uid: str) -> Environment:
    """Kubernetes up, images in it, operator installed and ready. Replays get credentials that live for a minute.

    Only the first worker of a run prepares it. The others would check every image and run Helm again for nothing.
    """
    values = {"replays": {"credentialsSeconds": 60}}
    prepared_for = state_folder() / "prepared-for-run"
    with locked("e2e-prepare"):
        if prepared_for.exists() and prepared_for.read_text() == testrun_uid:
            return replace(connect(), values=values)
        prepared = prepare(values, USUAL_IMAGES)
        prepared_for.write_text(testrun_uid)
        return prepared


@pytest.fixture(scope="session")
def kubectl(environment: Environment) -> Kubectl:
    """kubectl against the local Kubernetes."""
    return environment.kubectl


@pytest.fixture(scope="session")
def s3(environment: Environment) -> DeployedS3:
    """SeaweedFS in a namespace of its own. Each scenario creates its own buckets."""
    return deploy_s3(environment)


def _namespace(kubectl: Kubectl, name: str) -> Kubectl:
    kubectl.apply(objects.namespace(name))
    return kubectl.within(name)


@pytest.fixture
def space(request: pytest.FixtureRequest, environment: Environment) -> Iterator[Kubectl]:
    """A namespace for one test, deleted (and not waited for) at its end."""
    story = request.node.originalname.removeprefix("test_").replace("_", "-")[:36].strip("-")
    name = f"e2e-{story}-{secrets.token_hex(2)}"
    yield _namespace(environment.kubectl, name)
    environment.kubectl.delete("namespace", name, wait=False)


@pytest.fixture
def standby_namespace(space: Kubectl) -> Iterator[str]:
    """A second namespace for one test, which represents another region."""
    name = f"{space.namespace}-west"
    space.apply(objects.namespace(name))
    yield name
    space.delete("namespace", name, wait=False)


@pytest.fixture(scope="session")
def solo(environment: Environment) -> Iterator[KafkaCluster]:
    """One Kafka node for every scenario that needs no more; objects of any namespace may refer to it."""
    space = _namespace(environment.kubectl, f"e2e-solo-{secrets.token_hex(2)}")
    sharing = {"allowedNamespaces": ["*"], "tenants": [{"namespace": "*", "allNames": True}]}
    space.apply(objects.cluster("solo", host=environment.node_address, **sharing))
    space.apply(objects.user("tester", {"name": "solo"}))
    space.wait_ready("messagingcluster", "solo")
    space.wait_ready("user.sluice.dev", "tester")
    yield KafkaCluster(space, "solo", "tester")
    environment.kubectl.delete("namespace", space.namespace, wait=False)


@pytest.fixture(scope="session")
def trio(environment: Environment) -> Iterator[KafkaCluster]:
    """The quickstart: three nodes, topics, users and a group, applied in one go; shared by its tests."""
    space = _namespace(environment.kubectl, f"e2e-quickstart-{secrets.token_hex(2)}")
    # In the worst order: what refers to the cluster comes before it.
    space.apply(
        sorted(
            objects.quickstart(space.namespace, environment.node_address), key=lambda b: b["kind"] == "MessagingCluster"
        )
    )
    space.apply(objects.user("tester", {"name": "demo"}))
    space.wait_ready("messagingcluster", "demo")
    space.wait_ready("user.sluice.dev", "tester")
    yield KafkaCluster(space, "demo", "tester")
    environment.kubectl.delete("namespace", space.namespace, wait=False)


@pytest.fixture(autouse=True)
def trio_goes_after_its_last_test(request: pytest.FixtureRequest) -> Iterator[None]:
    """Its idle nodes would use half a core while the remaining scenarios run."""
    users = [item for item in request.session.items if "trio" in getattr(item, "fixturenames", ())]
    cluster: KafkaCluster | None = request.getfixturevalue("trio") if users[-1:] == [request.node] else None
    yield
    if cluster is not None:
        cluster.space.delete("namespace", cluster.space.namespace, wait=False)
