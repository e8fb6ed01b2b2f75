"""A cluster at a glance, from its MessagingCluster: nodes, disks, addresses and the expiry of certificates."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.certificates import NOUNS, Subject
from sluice.api.cluster_status import ListenerStatus, MessagingClusterStatus, NodeStatus
from sluice.api.node_requests import DrainState
from sluice.api.node_restart import NodeRestartState
from sluice.api.objects import parse_status
from sluice.api.storage_status import BrokerStorage
from sluice.plan.browse.object_views import JsonView, ObjectSummary, summarise_object
from sluice.plan.browse.standby_view import StandbySummary, summarise_standby
from sluice.plan.standby.started import reports_standby
from sluice.plan.text import format_count

_LOGINS: Final = {"TLS": "client certificates", "None": "no authentication"}
_DRAIN_STATES: Final = {
    DrainState.MOVING: "being drained",
    DrainState.WAITING: "waiting to be drained",
    DrainState.REFUSED: "can't be drained",
    DrainState.DRAINED: "drained",
    DrainState.IGNORED: "not drained although its id is listed",
}


@dataclass(frozen=True, kw_only=True)
class NodeSummary(JsonView):
    """A node. ``disk`` is as the operator last recorded it, which it does when the disk's room or size changes.

    ``requests``: the state of its drain and of its requested restart, in words. ``drain``: the state of its drain.
    """

    id: int
    name: str
    roles: tuple[str, ...]
    ready: bool
    disk: BrokerStorage | None
    requests: tuple[str, ...] = ()
    drain: DrainState | None = None


@dataclass(frozen=True)
class CertificateEnd(JsonView):
    """The end of a CA, or of the oldest of some certificates."""

    what: str
    expires: datetime
    renew_at: datetime | None


@dataclass(frozen=True, kw_only=True)
class ClusterSummary(JsonView):
    """A cluster. An external one has no nodes or certificates of which Sluice knows.

    ``active_controller``: the name of the node that leads the controller quorum; None if that is unknown.
    """

    object: ObjectSummary
    external: bool
    version: str | None
    brokers: int | None
    nodes: tuple[NodeSummary, ...]
    listeners: tuple[ListenerStatus, ...]
    certificates: tuple[CertificateEnd, ...]
    standby: StandbySummary | None = None
    active_controller: str | None = None


def summarise_cluster(body: Body, now: datetime, ca_expires: datetime | None = None) -> ClusterSummary:
    """Summarise a MessagingCluster. ``ca_expires`` counts without ``status.keys``, where the status doesn't list it."""
    status = parse_status(MessagingClusterStatus, body)
    spec = spec_of(body)
    may_be_standby = "restoreFrom" in spec or reports_standby(body)
    return ClusterSummary(
        object=summarise_object(body, now),
        external="external" in spec,
        version=status.version,
        brokers=status.brokers,
        nodes=tuple(_summarise_nodes(spec, status)),
        listeners=tuple(status.listeners or _list_external_listeners(spec)),
        certificates=tuple(_list_certificates(status, ca_expires)),
        standby=summarise_standby(status.restore, now) if may_be_standby else None,
        active_controller=next((node.name for node in status.nodes if node.active_controller), None),
    )


def _summarise_nodes(spec: Body, status: MessagingClusterStatus) -> Iterator[NodeSummary]:
    roles = {pool["name"]: tuple(pool.get("roles", ())) for pool in spec.get("nodePools") or ()}
    disks = {disk.broker: disk for disk in status.storage}
    for node in status.nodes:
        yield NodeSummary(
            id=node.id,
            name=node.name,
            roles=roles.get(node.pool, ()),
            ready=node.ready,
            disk=disks.get(node.id),
            requests=_describe_requests(node, status),
            drain=node.drain.state if node.drain else None,
        )


def _list_external_listeners(spec: Body) -> list[ListenerStatus]:
    servers = ",".join((spec.get("external") or {}).get("bootstrapServers", ()))
    return [ListenerStatus(name="external", bootstrap_servers=servers)] if servers else []


def _list_certificates(status: MessagingClusterStatus, ca_expires: datetime | None) -> list[CertificateEnd]:
    """The cluster's certificates, the one that expires first at the front."""
    certificates = []
    if status.keys:
        for subject in Subject:
            key = status.keys.of(subject)
            if key.expires:
                certificates.append(CertificateEnd(NOUNS[subject], key.expires, key.renew_at))
    if not certificates and ca_expires is not None:
        certificates.append(CertificateEnd(NOUNS[Subject.CA], ca_expires, None))
    first = status.first_expiry
    # Certificates that were issued together expire within seconds of each other, and need only one line.
    if first is not None and all(first.expires.date() < listed.expires.date() for listed in certificates):
        certificates.append(CertificateEnd(first.certificate, first.expires, None))
    return sorted(certificates, key=lambda certificate: certificate.expires)


def describe_listener(listener: ListenerStatus) -> str:
    """A listener's name and address, with its encryption and authentication if Sluice runs the cluster."""
    address = f"{listener.name}: {listener.bootstrap_servers}"
    if listener.authentication is None:
        return address
    encryption = "encrypted" if listener.uses_tls else "not encrypted"
    login = _LOGINS.get(listener.authentication, listener.authentication)
    user = f", as User {listener.user}" if listener.user else ""
    return f"{address} ({encryption}, {login}{user})"


def _describe_requests(node: NodeStatus, status: MessagingClusterStatus) -> tuple[str, ...]:
    words = []
    if (drain := node.drain) is not None:
        is_left = drain.replicas and drain.state in (DrainState.MOVING, DrainState.WAITING)
        left = f" ({format_count(drain.replicas or 0, 'replica')} left)" if is_left else ""
        words.append(_DRAIN_STATES[drain.state] + left)
    if (restart := status.restart) is not None and restart.node == node.id and restart.is_open:
        state = "waiting for its requested restart" if restart.state is NodeRestartState.WAITING else "restarting"
        words.append(f"{state} ({restart.message})" if restart.message else state)
    return tuple(words)
