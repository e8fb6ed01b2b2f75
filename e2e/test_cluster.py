"""The local Kubernetes cluster itself. If Kafka or the operator fails on it, these tests show the broken part."""

import secrets
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from harness.local_kubernetes.provider import choose
from harness.scenarios.environment import USUAL_IMAGES, connect, image_names, prepare_kubernetes, run
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.objects import namespace
from harness.waiting import PATIENCE

PYTHON = "/opt/sluice/bin/python"
SERVE = "import http.server as h; h.ThreadingHTTPServer(('', 8000), h.SimpleHTTPRequestHandler).serve_forever()"


@pytest.fixture(scope="module")
def kubernetes() -> Kubectl:
    """The local Kubernetes with our images, whether or not the operator is installed."""
    prepare_kubernetes(USUAL_IMAGES)
    return connect().kubectl


@pytest.fixture(scope="module")
def home(kubernetes: Kubectl) -> Iterator[Kubectl]:
    """A namespace with a web server that keeps its files on a volume."""
    space = kubernetes.within(f"e2e-cluster-{secrets.token_hex(2)}")
    space.apply(namespace(space.namespace))
    space.apply([claim("files", "16Mi"), service(), pod("server", SERVE, volume="files", labels={"app": "web"})])
    space.wait_ready("pod", "server")
    yield space
    space.delete("namespace", space.namespace, wait=False)


def pod(name: str, script: str, *, volume: str | None = None, labels: dict[str, str] | None = None) -> Body:
    """A pod that runs Python as Kafka and the operator run: not root, root file system read-only, nothing allowed."""
    container: dict[str, Any] = {
        "name": "main",
        "image": next(image for image in image_names() if "/operator:" in image),
        "imagePullPolicy": "IfNotPresent",
        "command": [PYTHON, "-uc", script],
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
    }
    spec: dict[str, Any] = {
        "containers": [container],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": 1001,
            "fsGroup": 1001,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    if volume:
        container |= {"volumeMounts": [{"name": "data", "mountPath": "/data"}], "workingDir": "/data"}
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": volume}}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": labels or {}}, "spec": spec}


def claim(name: str, size: str, storage_class: str | None = None) -> Body:
    """A claim; of the default class unless another is named."""
    spec: dict[str, Any] = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    if storage_class:
        spec["storageClassName"] = storage_class
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


def service() -> Body:
    """The web server's service, open at a node port too."""
    spec = {"type": "NodePort", "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8000}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}


def finished(space: Kubectl, body: Body) -> tuple[str, str]:
    """Run a pod to its end; its phase and what it printed."""
    name = body["metadata"]["name"]
    space.apply(body)

    def over(seen: Body | None) -> bool:
        return seen is not None and seen["status"].get("phase") in ("Succeeded", "Failed")

    ended = space.wait("pod", name, over)
    assert ended is not None
    return ended["status"]["phase"], space.run("logs", name)


def fetched(url: str) -> int:
    """HTTP status of a page; a few tries, as a service is open a moment after its pod is ready."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            with urllib.request.urlopen(url, timeout=5) as answer:  # noqa: S310
                return int(answer.status)
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def embedded() -> bool:
    """Whether the local Kubernetes is the embedded one."""
    return choose().name == "embedded"


def test_a_pod_that_is_not_root_can_write_to_its_volume(home: Kubectl) -> None:
    home.run(
        "exec", "server", "--", PYTHON, "-c", "open('/data/kept', 'w').write('by ' + str(__import__('os').getuid()))"
    )
    assert home.run("exec", "server", "--", "cat", "/data/kept") == "by 1001"
    volume = home.get("pv", (home.get("pvc", "files") or {})["spec"]["volumeName"])
    assert volume is not None
    if "hostPath" not in volume["spec"]:  # as kind's are, whose owner kubelets leave as it is
        assert home.run("exec", "server", "--", "stat", "-c", "%g", "/data").strip() == "1001", "fsGroup isn't applied"


def test_a_service_is_reachable_by_name_from_another_pod_and_from_its_own_pod(home: Kubectl) -> None:
    ask = "import urllib.request as u; print(u.urlopen('http://{}', timeout=10).status)"
    phase, said = finished(home, pod("client", ask.format(f"web.{home.namespace}.svc")))
    assert (phase, said.strip()) == ("Succeeded", "200")
    assert home.run("exec", "server", "--", PYTHON, "-c", ask.format("web")).strip() == "200", "no hairpin"


def test_a_node_port_is_reachable_from_the_host(home: Kubectl) -> None:
    port = home.list("services")[0]["spec"]["ports"][0]["nodePort"]
    assert fetched(f"http://{connect().node_address}:{port}/") == 200


def test_the_api_server_reaches_pods_and_services(home: Kubectl) -> None:
    """Admission webhooks are called like this."""
    assert "Directory listing" in home.raw(f"/api/v1/namespaces/{home.namespace}/pods/server:8000/proxy/")
    assert "Directory listing" in home.raw(f"/api/v1/namespaces/{home.namespace}/services/web:80/proxy/")
    if embedded():  # its API server isn't in a pod: it finds services as everything on this machine does
        assert fetched(f"http://{home.list('services')[0]['spec']['clusterIP']}/") == 200


def test_the_api_server_authenticates_a_pod_as_its_service_account(home: Kubectl) -> None:
    script = """
import json, ssl, urllib.request as u
folder = '/var/run/secrets/kubernetes.io/serviceaccount/'
request = u.Request('https://kubernetes.default.svc/apis/authentication.k8s.io/v1/selfsubjectreviews', method='POST')
request.add_header('Authorization', 'Bearer ' + open(folder + 'token').read())
request.add_header('Content-Type', 'application/json')
tls = ssl.create_default_context(cafile=folder + 'ca.crt')
review = b'{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}'
print(json.load(u.urlopen(request, review, context=tls))['status']['userInfo']['username'])
"""
    phase, said = finished(home, pod("account", script))
    assert (phase, said.strip()) == ("Succeeded", f"system:serviceaccount:{home.namespace}:default")


@pytest.fixture
def neighbour() -> Iterator[str]:
    """The address of a web server outside of the pods' network: a network namespace of this machine."""
    if not embedded():
        pytest.skip("only the embedded Kubernetes keeps pods inside")
    name, near, far = "e2e-neighbour", "10.245.0.1", "10.245.0.2"
    for kind in ("link", "netns"):  # what a killed run left
        subprocess.run(["ip", kind, "delete", name], capture_output=True, check=False)
    run(["ip", "netns", "add", name])
    try:
        for command in (
            f"link add {name} type veth peer name eth0 netns {name}",
            f"address add {near}/30 dev {name}",
            f"link set {name} up",
            f"-n {name} address add {far}/30 dev eth0",
            f"-n {name} link set eth0 up",
            f"-n {name} route add default via {near}",
        ):
            run(["ip", *command.split()])
        with TemporaryDirectory() as empty:
            server = subprocess.Popen(["ip", "netns", "exec", name, sys.executable, "-c", SERVE], cwd=empty)
            try:
                yield far
            finally:
                server.kill()
                server.wait()
    finally:
        run(["ip", "netns", "delete", name])


def test_a_pod_cannot_connect_to_anything_outside_kubernetes(home: Kubectl, neighbour: str) -> None:
    assert fetched(f"http://{neighbour}:8000/") == 200
    script = f"import socket; socket.create_connection(('{neighbour}', 8000), timeout=60)"
    phase, said = finished(home, pod("runaway", script))
    assert phase == "Failed"
    assert "ConnectionRefusedError" in said


def test_a_volume_with_a_size_limit_fills_up_and_is_deleted_with_its_claim(home: Kubectl) -> None:
    if not embedded():
        pytest.skip("only the embedded Kubernetes has the class `limited`")
    home.apply(claim("small", "16Mi", "limited"))
    script = """
import errno
try:
    open('/data/x', 'wb').write(b'x' * 2**25)
except OSError as error:
    print(errno.errorcode[error.errno])
"""
    phase, said = finished(home, pod("filler", script, volume="small"))
    assert (phase, said.strip()) == ("Succeeded", "ENOSPC")
    bound = home.get("pvc", "small")
    assert bound is not None
    home.delete("pod", "filler")
    home.delete("pvc", "small")
    home.wait_gone("pv", bound["spec"]["volumeName"])
