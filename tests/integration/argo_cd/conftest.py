"""Argo CD and the operator on an API server of their own, where Kubernetes' garbage collector runs too."""

import uuid
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Final

import pytest

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.played_kubelet import PlayedKubelet
from harness.integration.replica import running_replica
from harness.integration.served_crds import serve_crds
from harness.integration.shared_api_server import start_shared_api_server
from harness.integration.waiting import eventually
from harness.integration.world import Body, World, create_namespace
from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import Process
from harness.servers.kafka import KafkaCluster, start_cluster
from tests.integration.argo_cd.application import Application
from tests.integration.argo_cd.installation import install_argo_cd

_OPERATOR: Final = ("harness.integration.sluice_command", "operator")
_ADMIN: Final = {"username": "admin", "password": "secret"}


@pytest.fixture(scope="module")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Not the API server of the other tests, which don't expect a garbage collector."""
    with start_shared_api_server(tmp_path_factory.mktemp("control-plane")) as path:
        yield path


@pytest.fixture(scope="module")
def external_kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker with passwords and ACLs."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:admin",
    }
    folder = tmp_path_factory.mktemp("external") / "cluster"
    with start_cluster(folder, config=config, tls=True, scram={_ADMIN["username"]: _ADMIN["password"]}) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def chart(tmp_path_factory: pytest.TempPathFactory) -> list[Body]:
    """The objects of Sluice's chart."""
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm")).render()


@pytest.fixture
async def shop(
    kubeconfig: Path, external_kafka: KafkaCluster, chart: list[Body], tmp_path: Path
) -> AsyncIterator[World]:
    """A namespace with the operator, its webhooks and workers, and the Secret ``admin``, but no Sluice objects."""
    assert external_kafka.ca is not None
    async with AsyncExitStack() as stack:
        name = f"w-{uuid.uuid4().hex[:10]}"
        world = await stack.enter_async_context(World(kubeconfig, name, external_kafka.bootstrap))
        await serve_crds(world.as_user)
        await create_namespace(world.as_user, name)
        await world.make_secret("admin", _ADMIN | {"ca.crt": external_kafka.ca.ca_pem})
        stack.callback(_start_garbage_collector(kubeconfig, tmp_path).kill)

        replica = stack.enter_context(running_replica(kubeconfig, name, tmp_path, lease_seconds=120, module=_OPERATOR))
        await eventually(replica.ready, "the operator is ready", pause=0.5)
        for which in ("Mutating", "Validating"):
            await stack.enter_async_context(admission(world.as_user, name, replica, chart, tmp_path, which=which))

        kubelet = PlayedKubelet(world, tmp_path)
        kubelet.start()
        stack.push_async_callback(kubelet.stop)
        yield world
        kubelet.check()


@pytest.fixture
async def application(
    shop: World, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[Application]:
    """An Application for that namespace, which the test creates."""
    folder = tmp_path_factory.mktemp("argo")  # short, because the path of a Unix socket has at most 107 bytes
    async with install_argo_cd(shop, folder) as argo_cd:
        made = Application(shop, argo_cd, tmp_path / "repository")
        yield made
        await made.remove_finalizer()


@pytest.fixture
async def other_application(shop: World, application: Application, tmp_path: Path) -> AsyncIterator[Application]:
    """A second Application for that namespace, in the same Argo CD and with a repository of its own."""
    made = Application(shop, application.argo_cd, tmp_path / "other-repository", "billing")
    yield made
    await made.remove_finalizer()


def _start_garbage_collector(kubeconfig: Path, folder: Path) -> Process:
    """Argo CD deletes in the foreground: the collector first deletes what an object owns, and then releases it.

    Start it after Sluice's CRDs are served, because it looks for new kinds only twice a minute.
    """
    program = binaries.kubernetes("kube-controller-manager") / "kube-controller-manager"
    command = [
        str(program),
        f"--kubeconfig={kubeconfig}",
        "--controllers=garbagecollector",
        "--leader-elect=false",
        "--secure-port=0",
    ]
    return Process(command, folder / "garbage-collector.log")
