"""Argo CD's own application controller and repo server. Its API server and its web page aren't needed."""

import asyncio
import json
import os
import shlex
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import yaml
from kubernetes import config

from harness.builds.cache import ROOT
from harness.integration.release import as_service_account
from harness.integration.waiting import eventually
from harness.integration.world import Body, World, create_namespace
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.embedded.api import Api
from harness.manual.guides import find_block
from harness.processes.lifecycle import Process, free_port
from harness.waiting import wait_until
from sluice.kube.client import Kube
from tests.support.network_namespace import NetworkNamespace, open_network_namespace

ARGO_VERSION: Final = "argoproj.io/v1alpha1"
_KINDS: Final = ("Application", "AppProject")
_ACCOUNT: Final = "argocd-application-controller"
_RBAC: Final = "rbac.authorization.k8s.io"
_POLL_SECONDS: Final = 3
"""The interval at which Argo CD looks for new commits, instead of three minutes."""


@dataclass(frozen=True)
class ArgoCd:
    """A running Argo CD.

    Attributes:
        namespace: the namespace of its configuration and its Applications.
        server: the address of the only Kubernetes cluster that it can deploy to.
        user: its name in that cluster.
    """

    namespace: str
    server: str
    user: str
    processes: tuple[Process, ...]

    def check(self) -> None:
        """Fail if one of its servers has ended."""
        for process in self.processes:
            assert process.running, f"{process.log} ends with:\n{process.tail()}"


def path_of(resource: str, namespace: str) -> str:
    """The path of Argo CD's objects of one kind, which Sluice's own client doesn't know."""
    return f"/apis/{ARGO_VERSION}/namespaces/{namespace}/{resource}"


@asynccontextmanager
async def install_argo_cd(world: World, folder: Path) -> AsyncIterator[ArgoCd]:
    """Argo CD with Sluice's health check. It may do everything in the world's namespace, and logs into ``folder``."""
    kube = world.as_user
    namespace = await create_namespace(kube, f"{world.namespace}-argocd")
    await _serve_crds(kube)
    await _create_account(kube, namespace, world.namespace)
    with config.new_client_from_config(str(world.kubeconfig)) as api:
        kubeconfig = await asyncio.to_thread(as_service_account, api, world.kubeconfig, namespace, _ACCOUNT, folder)
    access = yaml.safe_load(kubeconfig.read_text())
    server = access["clusters"][0]["cluster"]["server"]
    for body in _make_configuration(namespace, world.namespace, access):
        await kube.create(body)
    project = _make_project(server, world.namespace)
    await asyncio.to_thread(Api(world.kubeconfig).create, path_of("appprojects", namespace), project)
    await asyncio.to_thread(_install_health_check, world.kubeconfig, namespace, folder)
    # The controller serves its metrics on all addresses, and has no option to change that.
    with open_network_namespace() as network:
        port = urlsplit(server).port
        assert port is not None
        network.allow_port(port)
        processes = await asyncio.to_thread(_start_servers, network, kubeconfig, namespace, folder)
        yield ArgoCd(namespace, server, f"system:serviceaccount:{namespace}:{_ACCOUNT}", processes)


async def _serve_crds(kube: Kube) -> None:
    for kind in _KINDS:
        await kube.create(_make_crd(kind))

    async def are_served() -> bool:
        return await kube.served_kinds(ARGO_VERSION) >= set(_KINDS)

    await eventually(are_served, "Argo CD's CRDs are served")


def _make_crd(kind: str) -> Body:
    """A CRD that accepts any fields, because the package doesn't contain Argo CD's own CRDs.

    It has no status subresource, because the controller writes the status together with the rest of the object.
    """
    group, version = ARGO_VERSION.split("/")
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
        },
    }


async def _create_account(kube: Kube, namespace: str, destination: str) -> None:
    account = {"name": _ACCOUNT, "namespace": namespace}
    await kube.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
    for allowed in (namespace, destination):
        binding = {
            "apiVersion": f"{_RBAC}/v1",
            "kind": "RoleBinding",
            "metadata": {"name": _ACCOUNT, "namespace": allowed},
            "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", **account}],
        }
        await kube.create(binding)


def _make_configuration(namespace: str, destination: str, kubeconfig: Body) -> list[Body]:
    """Argo CD's settings, and the cluster of the kubeconfig as its only destination."""
    cluster = kubeconfig["clusters"][0]["cluster"]
    credentials = {
        "bearerToken": kubeconfig["users"][0]["user"]["token"],
        "tlsClientConfig": {"caData": cluster["certificate-authority-data"]},
    }
    own = {"namespace": namespace, "labels": {"app.kubernetes.io/part-of": "argocd"}}
    settings = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "argocd-cm", **own},
        "data": {"cluster.inClusterEnabled": "false"},
    }
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "argocd-secret", **own},
        "stringData": {"server.secretkey": "unused without the API server"},
    }
    registration = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "test", "namespace": namespace, "labels": {"argocd.argoproj.io/secret-type": "cluster"}},
        "stringData": {
            "name": "test",
            "server": cluster["server"],
            "namespaces": destination,
            "config": json.dumps(credentials),
        },
    }
    return [settings, secret, registration]


def _make_project(server: str, destination: str) -> Body:
    spec = {"sourceRepos": ["*"], "destinations": [{"server": server, "namespace": destination}]}
    return {"apiVersion": ARGO_VERSION, "kind": "AppProject", "metadata": {"name": "default"}, "spec": spec}


def _install_health_check(kubeconfig: Path, namespace: str, folder: Path) -> None:
    """Run the guide's command."""
    command = find_block("argo-cd.md", {"-n argocd ": f"-n {namespace} "}, "", "patch configmap argocd-cm")
    program, *arguments = shlex.split(command)
    assert program == "kubectl"
    environment = {"KUBECONFIG": str(kubeconfig), "HOME": str(folder)}
    subprocess.run([binaries.kubectl(), *arguments], cwd=ROOT, env=environment, check=True)


def _start_servers(network: NetworkNamespace, kubeconfig: Path, namespace: str, folder: Path) -> tuple[Process, ...]:
    # Nothing is inherited from the environment, so Argo CD finds no proxy, no other cluster and no trace collector.
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(folder),
        "TMPDIR": str(folder),
        "KUBECONFIG": str(kubeconfig),
        "OTEL_SDK_DISABLED": "true",
        "GRPC_ENABLE_TXT_SERVICE_CONFIG": "false",
        "ARGOCD_GPG_ENABLED": "false",
        "ARGOCD_ASK_PASS_SOCK": str(folder / "socket"),
        "ARGOCD_PLUGINSOCKFILEPATH": str(folder / "plugins"),
        "ARGOCD_RECONCILIATION_TIMEOUT": f"{_POLL_SECONDS}s",
        "ARGOCD_RECONCILIATION_JITTER": "0s",
    }
    (folder / "plugins").mkdir()

    def start(name: str, port: int, program: Path, *arguments: str) -> Process:
        command = [str(program), *arguments]
        process = network.start(command, folder / f"{name}.log", environment | {"ARGOCD_BINARY_NAME": name})
        wait_until(lambda: network.listens(process, port), lambda: f"{name} listens:\n{process.tail()}", every=0.2)
        return process

    cache_port, repo_port, metrics_port = free_port(), free_port(), free_port()
    cache = start("redis", cache_port, binaries.redis(), "--port", str(cache_port), "--dir", str(folder), "--save", "")
    repo_server = start(
        "argocd-repo-server",
        repo_port,
        binaries.argo_cd(),
        f"--redis=127.0.0.1:{cache_port}",
        f"--port={repo_port}",
        "--disable-tls",
    )
    controller = start(
        "argocd-application-controller",
        metrics_port,
        binaries.argo_cd(),
        f"--kubeconfig={kubeconfig}",
        f"--namespace={namespace}",
        f"--redis=127.0.0.1:{cache_port}",
        f"--repo-server=127.0.0.1:{repo_port}",
        f"--metrics-port={metrics_port}",
        "--repo-server-plaintext",
        "--persist-resource-health",
    )
    return cache, repo_server, controller
