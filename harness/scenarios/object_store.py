"""An S3 server in the local Kubernetes. It has a namespace and a volume of its own, so it outlives any Kafka."""

import base64
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from harness.builds.cache import cached_folder, locked
from harness.local_kubernetes.embedded import binaries, image, ready_made
from harness.scenarios.environment import Environment, SetupError, load_command, run
from harness.scenarios.kubectl import Body, Kubectl
from harness.servers.object_store import SEAWEEDFS_ENVIRONMENT, SEAWEEDFS_OPTIONS, S3Access
from harness.waiting import PATIENCE, wait_until

NAMESPACE: Final = "object-store"
NAME: Final = "s3"
PORT: Final = 8333
_MASTER_GRPC_PORT: Final = "-master.port.grpc=19334"
"""With the default port, SeaweedFS 4.18 spells its master's address in two ways. Its filer then connects twice, and
the race between those connections can leave it in a busy loop that uses a whole core."""
_LABELS: Final = {"app.kubernetes.io/name": "seaweedfs"}
_SECRET_KEYS: Final = ("secret_key", "writer_secret_key")
_LOADER: Final = "lib64/ld-linux-x86-64.so.2"
"""The program needs no library, but is position-independent: it can't start without this."""


@dataclass(frozen=True, kw_only=True)
class DeployedS3(S3Access):
    """SeaweedFS in a pod. Its ``endpoint`` is a node port, for this machine."""

    pod_endpoint: str = f"http://{NAME}.{NAMESPACE}.svc:{PORT}"
    """Where pods of any namespace reach it."""


def deploy_s3(environment: Environment) -> DeployedS3:
    """Start the server, or find it running with its buckets and credentials; returns once it stores objects.

    It goes with the local Kubernetes.

    Raises:
        SetupError: there is no SeaweedFS for this machine, or its image can't be loaded.
    """
    kubectl = environment.kubectl.within(NAMESPACE)
    with locked("object-store"):
        image_name, archive = _build_image()
        run(load_command(archive))
        environment.claim(NAMESPACE)
        server = _read_or_create_credentials(kubectl)
        kubectl.apply(_render_objects(image_name))
        kubectl.run("rollout", "status", f"deployment/{NAME}", f"--timeout={PATIENCE:.0f}s", timeout=PATIENCE + 30)
        port = kubectl.run("get", "service", NAME, "--output=jsonpath={.spec.ports[0].nodePort}")
        server = replace(server, endpoint=f"http://{environment.node_address}:{port}")
        wait_until(server.stores_objects, f"SeaweedFS in the namespace {NAMESPACE} stores objects", every=0.5)
    return server


def _build_image() -> tuple[str, Path]:
    """Name and archive of an image that holds only the program and its loader."""
    package = next(iter(ready_made.pinned("seaweedfs").values()), None)
    if package is None:
        raise SetupError(f"SeaweedFS's image needs Linux on x86-64, and this is {binaries.unsupported_machine()}")
    name = f"localhost/sluice/seaweedfs:{package.version}"

    def fill(folder: Path) -> None:
        files = {"weed": binaries.seaweedfs(), _LOADER: Path("/") / _LOADER}
        image.write_archive(folder / "image.tar", name, files, ["/weed"])

    return name, cached_folder(f"seaweedfs-image-{package.version}", package.sha256, fill) / "image.tar"


def _read_or_create_credentials(kubectl: Kubectl) -> DeployedS3:
    """The server's identities, without an endpoint yet."""
    if found := kubectl.get("secret", NAME):
        return DeployedS3(endpoint="", **{key: base64.b64decode(found["data"][key]).decode() for key in _SECRET_KEYS})
    server = DeployedS3(endpoint="")
    data = {"s3.json": server.render_identities(), **{key: getattr(server, key) for key in _SECRET_KEYS}}
    kubectl.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": NAME}, "stringData": data})
    return server


def _render_objects(image_name: str) -> list[Body]:
    volumes: dict[str, Body] = {
        "data": {"persistentVolumeClaim": {"claimName": NAME}},
        "identities": {"secret": {"secretName": NAME}},
        "tmp": {"emptyDir": {}},
    }
    options = ["-dir=/data", "-s3.config=/identities/s3.json", "-s3.ip.bind=0.0.0.0", f"-s3.port={PORT}"]
    container = {
        "name": "seaweedfs",
        "image": image_name,
        "imagePullPolicy": "Never",
        "args": [*SEAWEEDFS_OPTIONS, _MASTER_GRPC_PORT, *options],
        "env": [{"name": name, "value": value} for name, value in SEAWEEDFS_ENVIRONMENT.items()],
        "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 2},
        "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in volumes],
    }
    pod = {
        "containers": [container],
        "volumes": [{"name": name, **source} for name, source in volumes.items()],
        "securityContext": {"fsGroup": 65535},
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 1,
    }
    deployment = {
        "selector": {"matchLabels": _LABELS},
        "strategy": {"type": "Recreate"},
        "template": {"metadata": {"labels": _LABELS}, "spec": pod},
    }
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
    service = {"type": "NodePort", "selector": _LABELS, "ports": [{"port": PORT}]}
    return [
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": NAME}, "spec": claim},
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": NAME}, "spec": deployment},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": NAME}, "spec": service},
    ]
