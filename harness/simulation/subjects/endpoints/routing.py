"""The ways to a broker's pod: Services, node ports, load balancers, Gateways, and the DNS records that lead to them."""

import re
import zlib

from harness.simulation.kubernetes.values import matches_labels
from harness.simulation.subjects.cluster import CLUSTER

MACHINES = ("nodes.example.com", "node-{nodeId}.example.com", "192.0.2.10", "2001:db8::10")
"""Hosts at which clients outside reach the node ports."""
EXTERNAL_DNS = "external-dns.alpha.kubernetes.io/hostname"
GATEWAYS = {"edge": "gateways", "own": CLUSTER.namespace}
"""The namespace of each Gateway. ``*.<name>.example.com`` resolves to it."""
SECTIONS = {"public": 443, "partners": 9443}
"""The port of each listener of a Gateway."""
_API = "gateway.networking.k8s.io/v1"


class ConnectionFailedError(Exception):
    """A client doesn't get to use a broker. The text says where it fails."""


def find_load_balancer(service):
    """The address that the cloud gives to the Service of this name: an IP address or a host name."""
    number = zlib.crc32(service.encode())
    return {"ip": f"10.200.{number >> 8 & 255}.{number & 255}"} if number & 1 else {"hostname": f"{service}.lb.example"}


class Routing:
    """Call `play` whenever a Service or a TLSRoute may have changed."""

    def __init__(self, server):
        self._server, self._node_ports = server, {}
        for kind in ("Gateway", "TLSRoute"):
            server.serve(_API, kind)
        for name, namespace in GATEWAYS.items():
            common = {"protocol": "TLS", "hostname": f"*.{name}.example.com", "tls": {"mode": "Passthrough"}}
            common["allowedRoutes"] = {"namespaces": {"from": "All"}}
            spec = {"listeners": [{"name": section, "port": port, **common} for section, port in SECTIONS.items()]}
            server.put({"kind": "Gateway", "metadata": {"namespace": namespace, "name": name}, "spec": spec})

    def play(self):
        for service in self._list("Service"):
            self._assign_addresses(service)
        for route in self._list("TLSRoute"):
            parents = [self._answer(route, one) for one in route["spec"]["parentRefs"] if _find_gateway(one)]
            if route.get("status", {}).get("parents") != parents:
                self._merge(route, {"status": {"parents": parents}})

    def reach(self, host, port, *, from_inside):
        """The pod and its port at which a connection arrives."""
        if from_inside and (name := re.fullmatch(rf"([\w-]+)\.{CLUSTER.namespace}\.svc", host)):
            return self._forward(self._server.peek("Service", CLUSTER.namespace, name[1]), "port", port)
        if re.sub(r"^node-\d+", "node-{nodeId}", host) in MACHINES:
            owners = (one for one in self._list("Service") if port in (p.get("nodePort") for p in one["spec"]["ports"]))
            return self._forward(next(owners, None), "nodePort", port)
        for service in self._list("Service"):
            for ingress in service.get("status", {}).get("loadBalancer", {}).get("ingress", ()):
                if host in (*ingress.values(), service["metadata"].get("annotations", {}).get(EXTERNAL_DNS)):
                    return self._forward(service, "port", port)
        gateway = next((name for name in GATEWAYS if host.endswith(f".{name}.example.com")), None)
        if gateway is None:
            raise ConnectionFailedError(f"{host} can't be resolved")
        for spec in (route["spec"] for route in self._list("TLSRoute") if host in route["spec"]["hostnames"]):
            if any(_find_gateway(one) == gateway and port in _list_ports(one) for one in spec["parentRefs"]):
                [backend] = spec["rules"][0]["backendRefs"]
                service = self._server.peek("Service", CLUSTER.namespace, backend["name"])
                return self._forward(service, "port", backend["port"])
        raise ConnectionFailedError(f"Gateway {gateway} has no route for {host}:{port}")

    def _forward(self, service, field, port):
        spec = service["spec"] if service else {"ports": ()}
        for target in (one.get("targetPort") for one in spec["ports"] if one.get(field) == port):
            for pod in self._list("Pod"):
                ports = {one["name"]: one["containerPort"] for one in pod["spec"]["containers"][0]["ports"]}
                ports |= {number: number for number in ports.values()}
                if matches_labels({"matchLabels": spec["selector"]}, pod["metadata"]["labels"]) and target in ports:
                    return pod, ports[target]
        raise ConnectionFailedError(f"no Service leads from the {field} {port} to a pod")

    def _assign_addresses(self, service):
        """The API server gives node ports without owning them, so they go with their port or the Service's type."""
        name, spec = service["metadata"]["name"], service["spec"]
        number = self._node_ports.setdefault(name, 30_000 + len(self._node_ports))
        ports = [{k: v for k, v in one.items() if k != "nodePort"} for one in spec["ports"] if "name" in one]
        if spec["type"] == "NodePort":
            ports[0]["nodePort"] = number
        ingress = [find_load_balancer(name)] if spec["type"] == "LoadBalancer" else None
        if (ports, ingress) != (spec["ports"], service.get("status", {}).get("loadBalancer", {}).get("ingress")):
            self._merge(service, {"spec": {"ports": ports}, "status": {"loadBalancer": {"ingress": ingress}}})

    def _answer(self, route, parent):
        [host] = route["spec"]["hostnames"]
        reason = "Accepted" if host.endswith(f".{parent['name']}.example.com") else "NoMatchingListenerHostname"
        reason = reason if _list_ports(parent) else "NoMatchingParent"
        accepted = {"type": "Accepted", "status": str(reason == "Accepted"), "reason": reason}
        return {"parentRef": parent, "conditions": [accepted | {"observedGeneration": route["metadata"]["generation"]}]}

    def _list(self, kind):
        return self._server.peek_all(kind, CLUSTER.namespace)

    def _merge(self, body, patch):
        self._server.merge(body["kind"], CLUSTER.namespace, body["metadata"]["name"], patch)


def _find_gateway(parent):
    return parent["name"] if GATEWAYS.get(parent["name"]) == parent.get("namespace", CLUSTER.namespace) else None


def _list_ports(parent):
    return [port for section, port in SECTIONS.items() if parent.get("sectionName", section) == section]
