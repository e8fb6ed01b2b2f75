"""An API server of the oldest supported release that has the CRDs, and a client of it.

What rules are estimated to cost, by which an API server takes a CRD or doesn't, differs between releases.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
from kubernetes import client, config, watch

from harness.integration.shared_api_server import start_shared_api_server
from harness.local_kubernetes.embedded import binaries
from sluice.api.crd import crds
from tests.integration.crds.objects import Api, install


def wait_until_established(extensions: client.ApiextensionsV1Api) -> None:
    """Wait until the API server serves the CRDs."""
    listed = extensions.list_custom_resource_definition()
    waiting = {body["metadata"]["name"] for body in crds().values()} - {
        d.metadata.name for d in filter(served, listed.items)
    }
    if waiting:
        stream = watch.Watch().stream(
            extensions.list_custom_resource_definition,
            resource_version=listed.metadata.resource_version,
            timeout_seconds=30,
        )
        for event in stream:
            if served(event["object"]):
                waiting.discard(event["object"].metadata.name)
            if not waiting:
                return
    assert not waiting, f"not established: {waiting}"


def served(definition: client.V1CustomResourceDefinition) -> bool:
    """Whether a CRD's objects can be used."""
    return any(c.type == "Established" and c.status == "True" for c in definition.status.conditions or ())


@pytest.fixture(scope="session")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Kubeconfig of an administrator there."""
    with start_shared_api_server(tmp_path_factory.mktemp("oldest"), binaries.oldest_apiserver()) as path:
        yield path


@pytest.fixture(scope="module")
def api_client(kubeconfig: Path) -> Iterator[client.ApiClient]:
    """A client, on an API server that has the CRDs as they are in the models."""
    with config.new_client_from_config(str(kubeconfig)) as api_client:
        for body in crds().values():
            install(api_client, body)
        wait_until_established(client.ApiextensionsV1Api(api_client))
        yield api_client


@pytest.fixture(scope="module")
def api(api_client: client.ApiClient) -> Iterator[Api]:
    """Requests of a strict client, in a namespace of this run."""
    core = client.CoreV1Api(api_client)
    namespace = core.create_namespace({"metadata": {"generateName": "crds-"}}).metadata.name
    yield Api(api_client, namespace)
    core.delete_namespace(namespace)
