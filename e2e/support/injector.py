"""A mutating webhook that adds a sidecar, proxy variables and a label to every pod, as meshes and policies do.

It runs as a script in a pod of the operator's image, with its certificate beside it. ``IMAGE`` is the
sidecar's image, and ``EXEMPT`` becomes ``NO_PROXY``. At the path ``WITHOUT_IMAGES``, it instead gives every pod
images that no Kubernetes node has.
"""

import base64
import json
import os
import signal
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final

PORT: Final = 8443
SIDECAR: Final = "mesh"
LABEL: Final = "example.com/injected"
PROXY: Final = "http://127.0.0.1:9"
"""Nothing listens there."""
WITHOUT_IMAGES: Final = "/without-images"


def make_patch(pod: dict[str, Any], image: str, no_proxy: str) -> list[dict[str, Any]]:
    """The JSON patch for a pod. The sidecar comes first, and ends only when its pod is deleted."""
    sidecar = {
        "name": SIDECAR,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sh", "-c", "trap 'exit 0' TERM; sleep infinity & wait"],
        "resources": {"requests": {"cpu": "1m", "memory": "4Mi"}, "limits": {"cpu": "100m", "memory": "32Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    variables = {"HTTP_PROXY": PROXY, "HTTPS_PROXY": PROXY, "NO_PROXY": no_proxy}
    added = [{"name": spelled, "value": value} for name, value in variables.items() for spelled in (name, name.lower())]
    spec = pod["spec"]
    for container in (*spec["containers"], *spec.get("initContainers", ())):
        container["env"] = [*container.get("env", ()), *added]
    spec["containers"].insert(0, sidecar)
    return _replace_spec(pod, spec)


def make_patch_without_images(pod: dict[str, Any]) -> list[dict[str, Any]]:
    """The JSON patch after which a pod can't get its images. The kubelet contacts no registry for them."""
    spec = pod["spec"]
    for container in spec["containers"]:
        container["image"] += "-lost"
        container["imagePullPolicy"] = "Never"
    return _replace_spec(pod, spec)


def _replace_spec(pod: dict[str, Any], spec: dict[str, Any]) -> list[dict[str, Any]]:
    return [
        {"op": "replace", "path": "/spec", "value": spec},
        {"op": "add", "path": "/metadata/labels", "value": {**pod["metadata"].get("labels", {}), LABEL: "true"}},
    ]


class InjectionHandler(BaseHTTPRequestHandler):
    """Answers AdmissionReviews."""

    def do_POST(self) -> None:
        """Let the pod in, with the changes."""
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        if self.path.startswith(WITHOUT_IMAGES):
            patch = make_patch_without_images(request["object"])
        else:
            patch = make_patch(request["object"], os.environ["IMAGE"], os.environ["EXEMPT"])
        review["response"] = {
            "uid": request["uid"],
            "allowed": True,
            "patchType": "JSONPatch",
            "patch": base64.b64encode(json.dumps(patch).encode()).decode(),
        }
        answer = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(Path(__file__).with_name("tls.pem"))
    server = ThreadingHTTPServer(("", PORT), InjectionHandler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
