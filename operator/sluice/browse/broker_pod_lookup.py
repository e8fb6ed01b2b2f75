"""The pods to which a port-forward may lead: a MessagingCluster's brokers, or the pods of a bootstrap Service."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.api.objects import Key
from sluice.browse.permitted_reads import get_if_permitted
from sluice.browse.session import NoRouteError
from sluice.kafka.settings import with_port
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.broker_pods import find_broker_pods
from sluice.plan.browse.service_pods import (
    BootstrapServiceAddress,
    find_pod_ports,
    find_selector,
    parse_service_address,
)

_RUN_ELSEWHERE: Final = "run the command where the brokers can be reached"


@dataclass(frozen=True)
class ForwardablePods:
    """Pods of one namespace.

    Attributes:
        ports: the listener's port by pod name, ready pods first.
        by_node: the pods by node id, if Sluice runs the cluster.
        service: the Service that selects the pods, if Sluice doesn't run the cluster.
    """

    namespace: str
    ports: Mapping[str, int]
    by_node: Mapping[int, str]
    service: BootstrapServiceAddress | None = None

    def find_pod(self, host: str, node: int) -> str | None:
        """The pod of a broker that advertises ``host``; None if it isn't one of these pods."""
        pod = self.by_node.get(node) if self.service is None else host.partition(".")[0].lower()
        return pod if pod in self.ports else None


async def find_forwardable_pods(kube: Kube, cluster: Key | None, servers: Sequence[str]) -> ForwardablePods:
    """Find the pods behind bootstrap servers. ``cluster`` is None if the person has only a file with the address.

    Raises:
        NoRouteError: there are no such pods, or the person may not look them up.
    """
    try:
        if cluster is not None:
            body = await _get_cluster(kube, cluster)
            if body is None or "external" not in body["spec"]:
                names, port = find_broker_pods(body, servers)
                return ForwardablePods(cluster.namespace, dict.fromkeys(names.values(), port), names)
        return await _find_service_pods(kube, servers, is_cluster_known=cluster is not None)
    except LookupError as error:
        raise NoRouteError(error.args[0]) from error


async def _get_cluster(kube: Kube, cluster: Key) -> Body | None:
    refusal = NoRouteError(
        "a port-forward isn't possible, because the names of the brokers' pods are unknown. If the brokers run "
        "in this Kubernetes cluster, ask for permission to get the MessagingCluster, and for the verbs get and "
        f"create on pods/portforward in namespace {cluster.namespace}. Otherwise {_RUN_ELSEWHERE}"
    )
    return await get_if_permitted(kube, API_VERSION, cluster, refusal)


async def _find_service_pods(kube: Kube, servers: Sequence[str], *, is_cluster_known: bool) -> ForwardablePods:
    address = parse_service_address([with_port(server) for server in servers])
    if address is None:
        raise NoRouteError(
            "a port-forward to an external cluster requires a bootstrap address such as SERVICE.NAMESPACE.svc:9093. "
            f"If the brokers don't run in this Kubernetes cluster, {_RUN_ELSEWHERE}"
        )
    missing = f"get {address}"
    try:
        service = await kube.get("v1", "Service", address.namespace, address.service)
        selector = find_selector(address, service)
        missing = f"list the pods of {address}"
        pods = await kube.list("v1", "Pod", address.namespace, selector)
    except ForbiddenError as error:
        if error.code == 401:
            raise
        raise NoRouteError(_describe_missing_permission(missing, address, is_cluster_known=is_cluster_known)) from error
    return ForwardablePods(address.namespace, find_pod_ports(address, service or {}, pods), {}, address)


def _describe_missing_permission(missing: str, address: BootstrapServiceAddress, *, is_cluster_known: bool) -> str:
    message = (
        f"a port-forward isn't possible, because you don't have permission to {missing}. Ask for get on services, "
        f"list on pods, and get and create on pods/portforward in namespace {address.namespace}"
    )
    if not is_cluster_known:
        message += ". If Sluice runs the brokers, you need get on the MessagingCluster instead of the first two"
    if not address.is_certain:
        message += f". If the address isn't a Service, {_RUN_ELSEWHERE}"
    return message
