"""Finds settings of a MessagingCluster that its CRD accepts but that can't work, mostly because they conflict.

The first release accepted them. So a new conflict is refused, and one that a stored object has is only a warning.
"""

import ipaddress
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.body import spec_of
from sluice.api.cluster import MessagingClusterSpec, NodePool, Role
from sluice.api.listener import Listener, ListenerType
from sluice.api.node_pool import HEAP_UNITS
from sluice.api.quantity import is_quantity
from sluice.api.reading import read
from sluice.manifests.names import SUPERVISOR_PORT
from sluice.manifests.strimzi_objects import POD_SELECTOR_LABEL
from sluice.plan.cluster.config.broker_config import list_low_replication
from sluice.plan.cluster.nodes.spec_brokers import count_spec_brokers
from sluice.plan.cluster.storage.claim_settings import list_metadata_conflicts
from sluice.plan.cluster.storage.volume_limits import list_limit_conflicts
from sluice.plan.cluster.storage.volumes import quantity_bytes
from sluice.plan.tenant.prefixes import describe_overlaps

BESIDE_HEAP: Final = 128 * 2**20
"""Memory in bytes that Java and Kafka need at least in addition to the heap."""
_NAMESPACE: Final = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?")
_HOST: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?)*\.?")


def list_spec_conflicts(spec: MessagingClusterSpec) -> list[str]:
    """Messages on settings of a spec that can't work together. For external clusters, only on namespaces."""
    pools = spec.node_pools or []
    brokers = count_spec_brokers(spec)
    if not pools:
        return [*_namespace_conflicts(spec)]
    return [
        *_namespace_conflicts(spec),
        *(sentence for pool in pools for sentence in (*_quantity_conflicts(pool), *_heap_conflicts(pool))),
        *(sentence for pool in pools for sentence in (*list_limit_conflicts(pool), *list_metadata_conflicts(pool))),
        *(sentence for listener in spec.listeners for sentence in _listener_conflicts(listener, brokers)),
        *_shared_hosts(spec.listeners),
        *_supervisor_port_conflicts(spec),
        *_strimzi_label_conflicts(spec),
        *list_low_replication(spec.config, brokers),
    ]


def known_conflicts(body: Mapping[str, Any] | None) -> frozenset[str]:
    """Messages on conflicting settings in a MessagingCluster's body; none for other kinds or an unreadable spec."""
    if body is None or body["kind"] != "MessagingCluster":
        return frozenset()
    try:
        spec, _ = read(MessagingClusterSpec, spec_of(body))
    except ValidationError:
        return frozenset()
    return frozenset(list_spec_conflicts(spec))


def _namespace_conflicts(spec: MessagingClusterSpec) -> Iterator[str]:
    yield from describe_overlaps(spec.tenants)
    for name in spec.allowed_namespaces:
        if name != "*" and not _NAMESPACE.fullmatch(name):
            yield (
                f"allowedNamespaces contains {name}, which isn't a valid namespace name. The entry matches no "
                "namespace, so Users in the namespace that you meant lose their ACLs. List each namespace by its "
                "name, or use * alone to allow all namespaces"
            )


def _quantity_conflicts(pool: NodePool) -> Iterator[str]:
    for part in ("requests", "limits"):
        for resource, value in (getattr(pool.resources, part, None) or {}).items():
            if not is_quantity(value):
                yield (
                    f"node pool {pool.name} sets resources.{part}.{resource} to {value}, which isn't a valid "
                    "Kubernetes quantity, so its pods can't be created. Use values such as 500m or 2 for CPU, and "
                    "512Mi or 2Gi for memory"
                )


def heap_fits(heap: str, limit: str) -> bool:
    """Whether a heap, as Java writes it, leaves enough of a container's memory limit."""
    try:
        memory = quantity_bytes(limit)
    except ValueError:
        return True  # Kubernetes refuses the quantity
    return int(heap[:-1]) * HEAP_UNITS[heap[-1].lower()] + BESIDE_HEAP <= memory


def _heap_conflicts(pool: NodePool) -> Iterator[str]:
    limit = ((pool.resources and pool.resources.limits) or {}).get("memory")
    if pool.jvm.heap is not None and limit is not None and not heap_fits(pool.jvm.heap, str(limit)):
        yield (
            f"node pool {pool.name} has jvm.heap {pool.jvm.heap} and a memory limit of {limit}, so Kubernetes will "
            "kill its nodes when the heap fills up. Set the heap to half of the limit, or remove jvm.heap"
        )


def _supervisor_port_conflicts(spec: MessagingClusterSpec) -> Iterator[str]:
    for pool in spec.node_pools or ():
        if Role.BROKER not in pool.roles:
            continue
        template = pool.template or spec.template
        for container in (*template.sidecars, *template.init_containers):
            if any(port.container_port == SUPERVISOR_PORT for port in container.ports or ()):
                yield (
                    f"container {container.name} of node pool {pool.name} uses port {SUPERVISOR_PORT}, which Sluice "
                    "reserves for checking the brokers' disks. All containers of a pod share its ports: choose "
                    "another port"
                )


def _strimzi_label_conflicts(spec: MessagingClusterSpec) -> Iterator[str]:
    for pool in spec.node_pools or ():
        if POD_SELECTOR_LABEL in (pool.template or spec.template).labels:
            yield (
                f"the pods of node pool {pool.name} have the label {POD_SELECTOR_LABEL}, so Strimzi's Services could "
                "send their clients to this cluster. Remove Strimzi's labels from the template"
            )


def _listener_conflicts(listener: Listener, brokers: int) -> Iterator[str]:
    host = listener.advertised_host
    if host is None:
        return
    if not _is_host(host.replace("{nodeId}", "0")):
        yield (
            f"listener {listener.name} has advertisedHost {host}, which is neither a host name nor an IP address, so "
            "clients can't connect to it. Specify only the host, without a scheme or port"
        )
    elif listener.type is ListenerType.LOAD_BALANCER and "{nodeId}" not in host and brokers > 1:
        yield (
            f"listener {listener.name} advertises the same host ({host}) and port for every broker, so clients can't "
            f"reach a specific broker. Include {{nodeId}} in advertisedHost, or remove the field"
        )


def _shared_hosts(listeners: Sequence[Listener]) -> Iterator[str]:
    """Messages on host names that two routes use at one port of a Gateway, which can serve only one of them."""
    # Each use of a host name: the Gateways with their port, the host name, and a description for the message.
    uses = [
        (
            {(parent.namespace, parent.name, route.port) for parent in route.parent_refs},
            host,
            f"{field} {host} of listener {listener.name}",
        )
        for listener in listeners
        if (route := listener.tls_route) is not None
        for field, host in (("bootstrapHost", route.bootstrap_host), ("brokerHost", route.broker_host))
    ]
    for (gateways, host, use), (other_gateways, other_host, other_use) in combinations(uses, 2):
        if gateways & other_gateways and (_matches_template(host, other_host) or _matches_template(other_host, host)):
            yield (
                f"{use} is the same as {other_use}, so clients would reach the wrong broker: set another host name for "
                "one of them"
            )


def _matches_template(template: str, host: str) -> bool:
    """Whether ``host`` equals ``template``, with any number for ``{nodeId}``."""
    return template == host or re.fullmatch(re.escape(template).replace(r"\{nodeId\}", "[0-9]+"), host) is not None


def _is_host(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return _HOST.fullmatch(host) is not None
    return True


def warn_of_unapplied_fields(body: Mapping[str, Any]) -> list[str]:
    """Warnings on fields of ``spec.template`` that a pool doesn't get, because its own template replaces them."""
    try:
        spec, _ = read(MessagingClusterSpec, spec_of(body))
    except ValidationError:
        return []
    common = spec.template.dump_non_defaults()
    return [
        f"the nodes of pool {pool.name} don't inherit {', '.join(lost)} from spec.template, because the pool's own "
        "template replaces spec.template completely. Repeat the fields that these nodes need in the pool's template"
        for pool in spec.node_pools or ()
        if pool.template is not None and (lost := sorted(common.keys() - pool.template.dump_non_defaults().keys()))
    ]
