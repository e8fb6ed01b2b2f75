"""Additions that are typical of a company's Kubernetes cluster: policies, injection and other products."""

import base64
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from ipaddress import ip_network
from pathlib import Path
from typing import Final

from e2e.support import injector
from harness.scenarios import objects
from harness.scenarios.environment import image_names
from harness.scenarios.kubectl import Body, Kubectl, documents
from harness.waiting import PATIENCE, wait_until
from sluice.kube.pki import issue_certificate, make_authority

OTHER_GROUP: Final = "eventing.example.com"
"""Before ``sluice.dev`` in the alphabet, so that kubectl prefers it."""
OTHER_KIND: Final = f"consumergroups.{OTHER_GROUP}"
_NAME: Final = "e2e-injector"
_QUOTA: Final = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "budget"},
    "spec": {"hard": {"limits.cpu": "100", "limits.memory": "100Gi"}},
}


def restrict(space: Kubectl) -> None:
    """Give a namespace Pod Security ``restricted``, and a quota that refuses containers without limits."""
    space.run("label", "namespace", space.namespace, "--overwrite", "pod-security.kubernetes.io/enforce=restricted")
    space.apply(_QUOTA)
    space.wait("resourcequota", "budget", lambda body: "used" in (body or {}).get("status", {}))


@contextmanager
def install_other_product(space: Kubectl, name: str) -> Iterator[None]:
    """Another product's CRD ``consumergroups``, and one object of it."""
    schema = {"openAPIV3Schema": {"type": "object"}}
    spec = {
        "group": OTHER_GROUP,
        "scope": "Namespaced",
        "names": {"kind": "ConsumerGroup", "plural": "consumergroups"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    try:
        space.apply(_make("apiextensions.k8s.io/v1", "CustomResourceDefinition", OTHER_KIND, spec=spec))
        theirs = documents(_make(f"{OTHER_GROUP}/v1", "ConsumerGroup", name))
        wait_until(lambda: not space.attempt("apply", "-f", "-", stdin=theirs).returncode, "it is served", every=1)
        yield
    finally:
        space.delete("customresourcedefinition", OTHER_KIND, timeout=PATIENCE)


@contextmanager
def inject_into_pods(kubectl: Kubectl, namespaces: Sequence[str], path: str = "/") -> Iterator[None]:
    """Run ``injector`` in a namespace of its own, and have it change every new pod of ``namespaces``."""
    home, now = kubectl.within(_NAME), datetime.now(UTC)
    authority = make_authority(_NAME, now)
    pair = issue_certificate(authority, _NAME, [f"{_NAME}.{_NAME}.svc"], now)
    files = {"injector.py": Path(injector.__file__).read_text(), "tls.pem": pair.cert_pem + pair.key_pem}
    service = {"selector": {"app": _NAME}, "ports": [{"port": 443, "targetPort": injector.PORT}]}
    pod = _make_injector_pod(_find_services_range(kubectl))
    try:
        home.apply(objects.namespace(_NAME))
        home.wait("serviceaccount", "default", lambda body: body is not None)
        home.apply([_make("v1", "Secret", _NAME, stringData=files), _make("v1", "Service", _NAME, spec=service), pod])
        home.wait_ready("pod", _NAME)
        kubectl.apply(_make_webhook(namespaces, path, authority.cert_pem))
        trial = ("create", "--dry-run=server", "--output=yaml", "-f", "-")
        wait_until(
            lambda: injector.LABEL in kubectl.within(namespaces[0]).attempt(*trial, stdin=documents(pod)).stdout,
            "new pods are changed",
            every=1,
        )
        yield
    finally:
        kubectl.delete("mutatingwebhookconfiguration", _NAME)
        kubectl.delete("namespace", _NAME, timeout=PATIENCE)


def _find_services_range(kubectl: Kubectl) -> str:
    """A range with the API server's Service, which has the first address of all Services."""
    service = kubectl.within("default").get("service", "kubernetes")
    assert service is not None
    return str(ip_network(f"{service['spec']['clusterIP']}/16", strict=False))


def _make(version: str, kind: str, name: str, **rest: object) -> Body:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": {"app": name}}, **rest}


def _make_injector_pod(services: str) -> Body:
    image = next(name for name in image_names() if "/operator:" in name)
    container = {
        "name": "injector",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python3", "/injector/injector.py"],
        "env": [{"name": "IMAGE", "value": image}, {"name": "EXEMPT", "value": f".svc,.cluster.local,{services}"}],
        "readinessProbe": {"tcpSocket": {"port": injector.PORT}, "periodSeconds": 2},
        "resources": {"requests": {"cpu": "50m"}, "limits": {"cpu": "1", "memory": "128Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "files", "mountPath": "/injector"}],
    }
    spec = {
        "containers": [container],
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "volumes": [{"name": "files", "secret": {"secretName": _NAME}}],
    }
    return _make("v1", "Pod", _NAME, spec=spec)


def _make_webhook(namespaces: Sequence[str], path: str, ca_pem: str) -> Body:
    chosen = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": list(namespaces)}
    webhook = {
        "name": "inject.example.com",
        "admissionReviewVersions": ["v1"],
        "clientConfig": {
            "service": {"name": _NAME, "namespace": _NAME, "path": path},
            "caBundle": base64.b64encode(ca_pem.encode()).decode(),
        },
        "failurePolicy": "Fail",
        "namespaceSelector": {"matchExpressions": [chosen]},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "sideEffects": "None",
        "timeoutSeconds": 30,
    }
    return _make("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", _NAME, webhooks=[webhook])
