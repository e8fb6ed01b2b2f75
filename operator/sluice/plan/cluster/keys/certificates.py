"""The certificates that a cluster needs, the authorities that its nodes trust, and the time to renew a certificate."""

import ipaddress
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.certificates import FirstExpiry
from sluice.api.cluster import BootstrapService
from sluice.api.listener import Listener
from sluice.manifests import names
from sluice.manifests.names import USUAL_DOMAIN
from sluice.manifests.node import Node

AUTHORITY_LIFETIME: Final = timedelta(days=3653)
LIFETIME: Final = timedelta(days=365)
"""Lifetime of the certificates of nodes, operator and Users."""
NODE_CERTIFICATES: Final = "the nodes' certificates"
_RENEW_AT: Final = 2 / 3
"""Share of its lifetime after which a certificate is renewed."""


@dataclass(frozen=True, kw_only=True)
class CertificateFacts:
    """Facts of an existing certificate. ``names``: DNS names and IP addresses that it is valid for."""

    common_name: str
    names: frozenset[str]
    not_before: datetime
    not_after: datetime
    trusted: bool
    """Whether the current CA has signed the certificate, and its private key matches."""
    latest: datetime
    """Expiry of that CA, which no certificate that it signs outlasts."""


@dataclass(frozen=True)
class KeysInUse:
    """Certificates (PEM) that a node runs with: read when it started, even if newer ones exist.

    Attributes:
        trusts: authorities that the node accepts from its peers and the operator, or from clients.
        issuer: the trusted authority that signed the node's certificate; None if another authority did.
        not_after: expiry of the node's certificate.
    """

    trusts: frozenset[str]
    issuer: str | None
    not_after: datetime


@dataclass(frozen=True)
class ExtraTrust:
    """The state of a rotation of the nodes' CA.

    Attributes:
        previous: authorities whose certificates nodes still run with.
        settled: all nodes trust the current CA; only then may they get certificates from it.
    """

    previous: Sequence[str] = ()
    settled: bool = True


def plan_node_trust(present: str, in_use: Iterable[KeysInUse], now: datetime) -> ExtraTrust:
    """The next step in rotating the nodes' authority, by three rolling restarts that keep all nodes connected.

    First all nodes trust both authorities, then they get certificates of the new one, then the previous one is dropped.
    The step follows from what nodes run with. Nodes whose certificates have expired can't connect, and are ignored.

    Args:
        present: the authority that signs from now on (PEM).
        in_use: certificates that nodes run with.
    """
    lasting = [keys for keys in in_use if keys.not_after > now]
    issuers = {keys.issuer for keys in lasting if keys.issuer is not None}
    return ExtraTrust(sorted(issuers - {present}), all(present in keys.trusts for keys in lasting))


@dataclass(frozen=True)
class Issuer:
    """The CA that signs client certificates now, and the previous CAs that brokers still trust, all as PEM.

    Attributes:
        authority: the signing CA; None if the previous one is unknown, and not all nodes trust the new one yet.
        previous: authorities of which clients may still have certificates, and when the last of these ends.
    """

    authority: str | None
    previous: Mapping[str, datetime] = field(default_factory=dict)


def plan_clients_issuer(wanted: str, present: Issuer | None, in_use: Sequence[KeysInUse], now: datetime) -> Issuer:
    """The next step in rotating the clients' authority, by two rolling restarts of the nodes that refuse no client.

    First all nodes trust both authorities, then clients get certificates of the new one. The previous one is dropped
    when all that it signed has expired, so clients have as much time to load a new certificate as after any other
    renewal.

    Args:
        wanted: the authority that should sign (PEM).
        present: the current issuer; None if that isn't known any more.
        in_use: certificates that nodes run with, and the client authorities that they trust.
    """
    settled = plan_node_trust(wanted, in_use, now).settled
    if present is None:
        # Clients may have certificates from any CA that a node trusts.
        trusted = frozenset[str]().union(*(keys.trusts for keys in in_use))
        return Issuer(wanted if settled else None, dict.fromkeys(trusted - {wanted}, now + LIFETIME))
    previous = {authority: end for authority, end in present.previous.items() if now < end and authority != wanted}
    if present.authority is None or present.authority == wanted:
        return Issuer(wanted, previous)
    if not settled:
        return Issuer(present.authority, previous)
    return Issuer(wanted, {**previous, present.authority: now + LIFETIME})


def renewal_time(facts: CertificateFacts) -> datetime:
    """Renewal time of a certificate; its expiry if it expires with its authority, as a new certificate would too.

    Otherwise the last year of an authority would bring renewals, and with them restarts, at ever shorter intervals.
    """
    if facts.not_after >= facts.latest:
        return facts.not_after
    return facts.not_before + (facts.not_after - facts.not_before) * _RENEW_AT


def find_first_expiry(ends: Mapping[str, datetime | None]) -> FirstExpiry | None:
    """The certificate that expires first. Of several that expire at the same time, the one that is listed first."""
    known = {what: end for what, end in ends.items() if end is not None}
    first = min(known, key=known.__getitem__, default=None)
    return None if first is None else FirstExpiry(certificate=first, expires=known[first])


def why_renew(facts: CertificateFacts | None, common_name: str, wanted: Collection[str], now: datetime) -> str | None:
    """The reason to issue or renew a certificate, or None if the present one will do."""
    if facts is None:
        return "it has no readable certificate"
    if not facts.trusted:
        return "it was signed by an earlier CA"
    if facts.common_name != common_name:
        return f"it is for {facts.common_name}, not {common_name}"
    if changed := sorted(facts.names ^ {_normalize_name(name) for name in wanted}):
        return f"its names have changed: {', '.join(changed[:5])}"
    if now >= renewal_time(facts):
        return f"it expires on {facts.not_after:%Y-%m-%d}"
    return None


def node_names(
    node: Node,
    listeners: Iterable[Listener],
    outside_hosts: Iterable[str],
    domain: str = USUAL_DOMAIN,
    further: Iterable[BootstrapService] = (),
) -> frozenset[str]:
    """The DNS names and IP addresses that a Kafka node's certificate has to cover.

    Args:
        outside_hosts: hosts and addresses at which outside listeners of this node and their bootstraps are reached.
        domain: DNS domain of the Kubernetes cluster.
        further: the entries of ``spec.bootstrapServices``.
    """
    hostnames = service_name_forms(f"{node.pod}.{names.nodes_service(node.cluster)}", node.namespace, domain)
    if node.is_broker:
        for listener in listeners:
            hostnames |= service_name_forms(
                names.bootstrap_service(node.cluster, listener.name), node.namespace, domain
            )
            hostnames |= service_name_forms(
                names.broker_service(node.cluster, listener.name, node.id), node.namespace, domain
            )
        for service in further:
            hostnames |= service_name_forms(service.name, node.namespace, domain)
        hostnames |= {host for host in outside_hosts if host}
    return frozenset(hostnames)


def _normalize_name(name: str) -> str:
    """Normalize an IP address as a certificate returns it, since IPv6 has many spellings. Host names are unchanged."""
    try:
        return str(ipaddress.ip_address(ipaddress.ip_address(name).packed))
    except ValueError:
        return name


def service_name_forms(name: str, namespace: str, domain: str) -> set[str]:
    """A Service's name as it may be written inside a Kubernetes cluster, which may answer under both domains."""
    service = f"{name}.{namespace}.svc"
    return {name, f"{name}.{namespace}", service, f"{service}.{USUAL_DOMAIN}", f"{service}.{domain}"}
