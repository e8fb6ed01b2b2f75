"""The pods behind the bootstrap Service of a Kafka cluster that Sluice doesn't run."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.api.body import Body, status_of

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?"
_SERVICE: Final = rf"(?P<service>{_LABEL})\.(?P<namespace>{_LABEL})"
_PORT: Final = r":(?P<port>[0-9]{1,5})"
_FULL: Final = re.compile(rf"(?:{_LABEL}\.)??{_SERVICE}\.svc(?:\.[a-z0-9.-]*)?{_PORT}")
"""The name of a Service, or the name that a headless Service gives to one of its pods."""
_SHORT: Final = re.compile(_SERVICE + _PORT)


class BootstrapServiceAddress(NamedTuple):
    """The Service and the port in an address.

    Attributes:
        is_certain: False for ``SERVICE.NAMESPACE``, which may also be a name outside of Kubernetes.
    """

    service: str
    namespace: str
    port: int
    is_certain: bool

    def __str__(self) -> str:
        return f"Service {self.namespace}/{self.service}"


def parse_service_address(servers: Sequence[str]) -> BootstrapServiceAddress | None:
    """The first Service among bootstrap servers, which must include their ports."""
    for pattern in (_FULL, _SHORT):
        for server in servers:
            if match := pattern.fullmatch(server.lower()):
                return BootstrapServiceAddress(
                    match["service"], match["namespace"], int(match["port"]), pattern is _FULL
                )
    return None


def find_selector(address: BootstrapServiceAddress, service: Body | None) -> dict[str, str]:
    """The labels of a Service's pods.

    Raises:
        LookupError: the Service is missing or selects no pods; the text has cause and remedy.
    """
    if service is None:
        raise LookupError(
            f"a port-forward isn't possible, because {address} doesn't exist. Check the address and your kubeconfig's "
            "context, or run the command where the brokers can be reached"
        )
    selector: dict[str, str] = service["spec"].get("selector") or {}
    if not selector or service["spec"].get("type") == "ExternalName":
        raise LookupError(
            f"a port-forward isn't possible, because {address} doesn't select any pods. Run the command where the "
            "brokers can be reached"
        )
    return selector


def find_pod_ports(address: BootstrapServiceAddress, service: Body, pods: Sequence[Body]) -> dict[str, int]:
    """The port to which the Service sends connections in each of its running pods, by pod name, ready pods first.

    Raises:
        LookupError: the Service doesn't have the address's port; the text has cause and remedy.
    """
    target = _find_target_port(address, service["spec"])
    ports = {}
    for pod in sorted(pods, key=lambda pod: not _is_ready(pod)):
        port = target if isinstance(target, int) else _find_named_port(pod, target)
        if port is not None and status_of(pod).get("phase") == "Running":
            ports[pod["metadata"]["name"]] = port
    return ports


def _find_target_port(address: BootstrapServiceAddress, spec: Body) -> int | str:
    if spec.get("clusterIP") == "None":  # clients connect to the pods themselves, so no port is translated
        return address.port
    targets: dict[int, int | str] = {
        entry["port"]: entry.get("targetPort", entry["port"])
        for entry in spec.get("ports") or ()
        if entry.get("protocol", "TCP") == "TCP"
    }
    if address.port not in targets:
        raise LookupError(
            f"{address} has no port {address.port}. Change the bootstrap address to use one of its ports "
            f"({', '.join(map(str, targets))})"
        )
    return targets[address.port]


def _find_named_port(pod: Body, name: str) -> int | None:
    containers = [*pod["spec"]["containers"], *pod["spec"].get("initContainers", ())]
    ports = (port for container in containers for port in container.get("ports") or ())
    return next((port["containerPort"] for port in ports if port.get("name") == name), None)


def _is_ready(pod: Body) -> bool:
    conditions = status_of(pod).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)
