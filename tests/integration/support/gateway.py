"""A gateway in front of a loopback cluster: Traefik, its parts of the Gateway API, and forwarding Services."""

import os
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any, Final

from harness.integration.waiting import eventually
from harness.processes.lifecycle import Process
from harness.servers.relay import Relay
from sluice.kube.client import Kube
from sluice.manifests.tls_routes import GATEWAY_GROUP

Body = dict[str, Any]

_ANYTHING: Final = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
_PARENT: Final = {
    **_ANYTHING,
    "properties": {
        "group": {"type": "string", "default": GATEWAY_GROUP},
        "kind": {"type": "string", "default": "Gateway"},
    },
}
_BACKEND: Final = {
    **_ANYTHING,
    "properties": {
        "group": {"type": "string", "default": ""},
        "kind": {"type": "string", "default": "Service"},
        "weight": {"type": "integer", "default": 1},
    },
}
_ROUTE: Final = {
    **_ANYTHING,
    "properties": {
        "hostnames": {"type": "array", "items": {"type": "string"}},
        "parentRefs": {"type": "array", "items": _PARENT},
        "rules": {
            "type": "array",
            "items": {**_ANYTHING, "properties": {"backendRefs": {"type": "array", "items": _BACKEND}}},
        },
    },
}
"""With the defaults that the API server writes into a route."""
_KINDS: Final = {
    # kind: (plural, version, scope); Traefik watches all of them
    "GatewayClass": ("gatewayclasses", "v1", "Cluster"),
    "Gateway": ("gateways", "v1", "Namespaced"),
    "HTTPRoute": ("httproutes", "v1", "Namespaced"),
    "GRPCRoute": ("grpcroutes", "v1", "Namespaced"),
    "BackendTLSPolicy": ("backendtlspolicies", "v1", "Namespaced"),
    "ReferenceGrant": ("referencegrants", "v1beta1", "Namespaced"),
}
TRAEFIK: Final = {
    "apiVersion": f"{GATEWAY_GROUP}/v1",
    "kind": "GatewayClass",
    "metadata": {"name": "traefik"},
    "spec": {"controllerName": "traefik.io/gateway-controller"},
}


@asynccontextmanager
async def gateway_api(kube: Kube, route_version: str = "v1") -> AsyncIterator[None]:
    """Have the Gateway API served meanwhile, as far as it matters here."""
    kinds = {**_KINDS, "TLSRoute": ("tlsroutes", route_version, "Namespaced")}
    crds = [_crd(kind, *of) for kind, of in kinds.items()]
    for body in crds:
        await kube.create(body)
    for kind, (_, version, _) in kinds.items():
        await _until_served(kube, kind, version, True)
    yield
    for body in crds:
        await kube.delete(body["apiVersion"], body["kind"], None, body["metadata"]["name"])
    for kind, (_, version, _) in kinds.items():
        await _until_served(kube, kind, version, False)


async def _until_served(kube: Kube, kind: str, version: str, served: bool) -> None:
    async def has_changed() -> bool:
        return (kind in await kube.served_kinds(f"{GATEWAY_GROUP}/{version}")) is served

    await eventually(has_changed, f"{kind} is served: {served}")


def _crd(kind: str, plural: str, version: str, scope: str) -> Body:
    spec = _ROUTE if kind == "TLSRoute" else _ANYTHING
    schema = {"type": "object", "properties": {"spec": spec, "status": _ANYTHING}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{plural}.{GATEWAY_GROUP}",
            "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"},
        },
        "spec": {
            "group": GATEWAY_GROUP,
            "names": {"kind": kind, "plural": plural, "singular": kind.lower(), "listKind": f"{kind}List"},
            "scope": scope,
            "versions": [
                {
                    "name": version,
                    "served": True,
                    "storage": True,
                    "schema": {"openAPIV3Schema": schema},
                    "subresources": {"status": {}},
                }
            ],
        },
    }


def gateway(namespace: str, port: int, hostname: str) -> Body:
    """A Gateway that passes TLS on unopened, for routes of its own namespace."""
    listener = {
        "name": "kafka",
        "port": port,
        "protocol": "TLS",
        "hostname": hostname,
        "tls": {"mode": "Passthrough"},
    }
    return {
        "apiVersion": f"{GATEWAY_GROUP}/v1",
        "kind": "Gateway",
        "metadata": {"name": "edge", "namespace": namespace},
        "spec": {"gatewayClassName": TRAEFIK["metadata"]["name"], "listeners": [listener]},
    }


@contextmanager
def traefik(program: Path, kubeconfig: Path, port: int, log: Path) -> Iterator[Process]:
    """Traefik at a port of loopback, as the controller of Gateways. It asks nobody for newer versions of itself."""
    command = [
        str(program),
        "--global.checknewversion=false",
        "--global.sendanonymoususage=false",
        f"--entrypoints.kafka.address=127.0.0.1:{port}",
        "--providers.kubernetesgateway=true",
        "--providers.kubernetesgateway.nativelbbydefault=true",
        "--providers.providersthrottleduration=100ms",
    ]
    process = Process(command, log, {"PATH": os.environ["PATH"], "KUBECONFIG": str(kubeconfig)})
    try:
        yield process
    finally:
        process.kill()


@contextmanager
def served_services(services: Sequence[Body], brokers: Mapping[int, int]) -> Iterator[dict[str, Relay]]:
    """What a kube-proxy does for Services, by their names: ``brokers`` are ports of loopback by node id."""
    relays = {}
    with ExitStack() as stack:
        for body in services:
            meta, spec = body["metadata"], body["spec"]
            node = int(meta["labels"].get("sluice.dev/node-id", next(iter(brokers))))
            relay = Relay(spec["ports"][0]["port"], brokers[node], spec["clusterIP"])
            relays[meta["name"]] = stack.enter_context(relay)
        yield relays
