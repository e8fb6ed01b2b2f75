"""The listeners of a converted cluster.

Addresses outside Kubernetes are never copied. They lead to the old brokers until the clients have been stopped, and a
running consumer that found the new cluster under them would continue from the wrong offsets.
"""

import json
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import Any, Final

from sluice.plan.importing.strimzi_cluster.pod_templates import drop_empty
from sluice.plan.importing.strimzi_cluster.report import NOT_NEEDED, FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields

_TYPES: Final = {
    "internal": "ClusterIP",
    "cluster-ip": "ClusterIP",
    "nodeport": "NodePort",
    "loadbalancer": "LoadBalancer",
    "tlsroute": "TLSRoute",
    "route": "TLSRoute",
    "ingress": "TLSRoute",
}
_AUTHENTICATION: Final = {None: "None", "tls": "TLS", "scram-sha-512": "SCRAM-SHA-512"}
_FIXED_PORTS: Final = {"plain": 9092, "tls": 9093, "external": 9094}
"""The listeners of ``v1beta1``, which are fields instead of a list."""
_RESERVED_NAMES: Final = ("controller", "replication")
_LONGEST_NAME: Final = 11
_FIRST_FREE_PORT: Final = 9093
_CLAIMS_ADDRESS: Final = re.compile(
    r"hostname|dns-label|load-?balancer-?(name|id)|[/-]ip-?(s|v[46].*|addresses)?$|loadBalancerIPs|eip-|pip-name|ipv[46]-addr",
    re.IGNORECASE,
)
"""Keys of annotations with which a Service asks for a specific DNS name, IP address or load balancer."""


@dataclass(kw_only=True)
class ConvertedListeners:
    """The listeners of the new cluster, and the parts of the old cluster that their clients rely on."""

    written: list[dict[str, Any]] = field(default_factory=list)
    bootstrap_services: list[str] = field(default_factory=list)
    has_anonymous_clients: bool = False
    has_logins: bool = False
    needs_cluster_ca: bool = False
    needs_clients_ca: bool = False


@dataclass(frozen=True)
class _OldListener:
    name: str
    port: int
    type: str
    uses_tls: bool
    fields: StrimziFields


def convert_listeners(kafka: StrimziFields, old_name: str, anonymous: str, report: FieldReport) -> ConvertedListeners:
    """Convert the listeners in ``spec.kafka``. ``anonymous`` is the User for those without authentication."""
    old_listeners = list(_read_listeners(kafka))
    result = ConvertedListeners()
    names = [old.name for old in old_listeners]
    for old in old_listeners:
        if (listener := _convert_listener(old, kafka.inside("template"), anonymous, report)) is None:
            continue
        if not re.fullmatch(r"[a-z][a-z0-9]{0,10}", old.name) or old.name in _RESERVED_NAMES:
            listener["name"] = _choose_name(f"l{old.name}", names)
            names.append(listener["name"])
            report.conversion.notes.append(
                f"{kafka.owner}: listener {old.name} is called {listener['name']}, because Sluice doesn't allow the"
                " old name. Clients don't use a listener's name"
            )
        result.has_anonymous_clients |= listener["authentication"] == "None"
        result.has_logins |= listener["authentication"] != "None"
        result.needs_clients_ca |= listener["authentication"] == "TLS"
        result.needs_cluster_ca |= old.uses_tls and "certificate" not in listener
        if (missing := _explain_missing_address(old, listener)) is not None:
            entry = f"this listener isn't written, because {missing}: {json.dumps(listener)}"
            report.add_path(FieldOutcome.STOPS_CLIENTS, kafka.owner, old.fields.path, entry)
            continue
        result.written.append(listener)
        report.conversion.precautions += _list_precautions(old, listener)
        service = _name_bootstrap_service(old, old_name)
        if service is not None and service not in result.bootstrap_services:
            result.bootstrap_services.append(service)
    # Sluice's workers need a listener inside Kubernetes with TLS and authentication.
    if not any(map(_suits_workers, result.written)):
        result.written.append(_add_worker_listener(old_listeners, names, kafka.owner, report))
    return result


def _read_listeners(kafka: StrimziFields) -> Iterator[_OldListener]:
    if not kafka.has("listeners"):
        raise kafka.reject("listeners", "is missing")
    if isinstance(kafka.peek("listeners"), dict):
        yield from _read_fixed_listeners(kafka.inside("listeners"))
        return
    for fields in kafka.each("listeners"):
        if (port := fields.take_number("port")) is None:
            raise fields.reject("port", "is missing")
        name = fields.require_text("name")
        yield _OldListener(name, port, _read_type(fields), fields.take_flag("tls", default=False), fields)


def _read_fixed_listeners(listeners: StrimziFields) -> Iterator[_OldListener]:
    for name, port in _FIXED_PORTS.items():
        if not listeners.has(name):
            continue
        fields = listeners.inside(name)
        if name == "external":
            yield _OldListener(name, port, _read_type(fields), fields.take_flag("tls", default=True), fields)
        else:
            yield _OldListener(name, port, "internal", name == "tls", fields)


def _read_type(fields: StrimziFields) -> str:
    if (type_ := fields.require_text("type")) not in _TYPES:
        raise fields.reject("type", f"is {type_}: set one of {', '.join(_TYPES)}")
    return type_


def _convert_listener(
    old: _OldListener, template: StrimziFields, anonymous: str, report: FieldReport
) -> dict[str, Any] | None:
    """Convert one Strimzi listener to an entry of ``spec.listeners``; None if its authentication can't be converted.

    ``anonymous`` is the User for clients without authentication. Taking a field marks it as converted, and the fields
    that nothing takes are reported later.
    """
    if (authentication := _convert_authentication(old, report)) is None:
        return None
    configuration = old.fields.inside("configuration")
    listener = {
        "name": old.name,
        "port": old.port,
        "type": _TYPES[old.type],
        "tls": None if old.uses_tls else False,
        "authentication": authentication,
        "user": anonymous if authentication == "None" else None,
        "clientPeers": old.fields.take_list("networkPolicyPeers"),
        "certificate": _convert_certificate(configuration, report) if old.uses_tls else None,
    }
    for broker in configuration.each("brokers"):
        report.add(FieldOutcome.HARMLESS, broker, "broker", NOT_NEEDED)
    if old.type == "nodeport":
        listener["advertisedHost"] = _find_common_host(configuration)
    if old.type == "loadbalancer":
        listener["loadBalancerClass"] = configuration.take_text("class")
        listener["externalTrafficPolicy"] = configuration.take_text("externalTrafficPolicy")
        listener["loadBalancerSourceRanges"] = configuration.take_list("loadBalancerSourceRanges")
    if old.type in ("nodeport", "loadbalancer", "cluster-ip"):
        listener["annotations"] = _merge_annotations(configuration, template, report)
    configuration.inside("bootstrap")  # so that the report has advice for each of its fields
    return drop_empty(listener)


def _convert_authentication(old: _OldListener, report: FieldReport) -> str | None:
    """Sluice's name for a listener's authentication; None if it has no equivalent, which is then reported.

    The string "None" means that clients don't authenticate.
    """
    authentication = old.fields.inside("authentication")
    type_ = authentication.require_text("type") if authentication.list_names() else None
    if type_ in _AUTHENTICATION:
        return _AUTHENTICATION[type_]
    # Mark all of the listener's fields as read, so that the report has one line for it instead of many.
    for fields, name in list(old.fields.list_unread()):
        fields.take(name)
    advice = (
        f"this listener isn't written, because Sluice can't convert authentication of the type {type_}. For OAuth, add"
        " a listener with authentication: OIDC, and a User for each client. Otherwise, give the clients certificates"
        " or passwords"
    )
    report.add_path(FieldOutcome.STOPS_CLIENTS, old.fields.owner, old.fields.path, advice)
    return None


def _convert_certificate(configuration: StrimziFields, report: FieldReport) -> dict[str, Any] | None:
    if not configuration.has("brokerCertChainAndKey"):
        return None
    source = configuration.inside("brokerCertChainAndKey")
    for name, key in (("certificate", "tls.crt"), ("key", "tls.key")):
        if source.take_text(name) != key:
            advice = "Sluice reads the keys tls.crt and tls.key of the certificate's Secret. Add these keys to it"
            report.add(FieldOutcome.STOPS_CLIENTS, source, name, advice)
    names = configuration.inside("bootstrap").take_list("alternativeNames")
    return drop_empty({"secretName": source.require_text("secretName"), "additionalNames": names})


def _find_common_host(configuration: StrimziFields) -> str | None:
    """The host that all brokers of a nodeport listener advertise. Hosts of single brokers remain unread."""
    brokers = configuration.each("brokers")
    hosts = [broker.peek("advertisedHost") for broker in brokers]
    template = configuration.peek("advertisedHostTemplate")
    if isinstance(template, str) and "{" not in template and not any(hosts):
        return configuration.take_text("advertisedHostTemplate")
    if not hosts or any(host != hosts[0] for host in hosts):
        return None
    taken = [broker.take_text("advertisedHost") for broker in brokers]
    return taken[0]


def _merge_annotations(configuration: StrimziFields, template: StrimziFields, report: FieldReport) -> dict[str, str]:
    """The annotations for all Services of a listener.

    One that only some of the old Services have is included, since it may be what keeps a load balancer private.
    """
    sources = [
        configuration.inside("bootstrap").inside("annotations"),
        configuration.inside("perBrokerAnnotationsTemplate"),
        *(broker.inside("annotations") for broker in configuration.each("brokers")),
        template.inside("externalBootstrapService").inside("metadata").inside("annotations"),
        template.inside("perPodService").inside("metadata").inside("annotations"),
    ]
    merged = {}
    for key in dict.fromkeys(key for source in sources for key in source.list_names()):
        values = {source.take_text(key) or "" for source in sources if source.has(key)}
        value = min(values)
        if len(values) == 1 and not _CLAIMS_ADDRESS.search(key) and "{nodePodName}" not in value:
            merged[key] = value
            continue
        advice = (
            "this annotation differs between Services, or claims an address of the old cluster. After you have stopped"
            " the clients, add it to the listener's annotations, where {nodeId} is a new broker's id"
        )
        for source in sources:
            report.add(FieldOutcome.STOPS_CLIENTS, source, key, advice)
    return merged


def _explain_missing_address(old: _OldListener, listener: dict[str, Any]) -> str | None:
    if old.type == "tlsroute":
        return (
            "Strimzi's routes still have its host names. After you have stopped the clients and deleted those routes,"
            " add this entry to listeners, with tlsRoute"
        )
    if listener["type"] == "TLSRoute":
        return (
            f"Sluice has no listeners of the type {old.type}. Add this entry to listeners, either with tlsRoute for a"
            " Gateway, or with type LoadBalancer"
        )
    if listener["type"] == "NodePort" and "advertisedHost" not in listener:
        return (
            "Sluice needs the host at which clients reach the Kubernetes nodes. Add this entry to listeners, with that"
            " host as advertisedHost"
        )
    return None


def _list_precautions(old: _OldListener, listener: dict[str, Any]) -> Iterator[str]:
    if listener["type"] != "ClusterIP":
        yield (
            f"listener {old.name} gets new addresses outside Kubernetes. After you have stopped its clients, give"
            " them the address in status.listeners, or point your DNS names to it"
        )
    if "certificate" in listener:
        yield (
            f"the certificate in Secret {listener['certificate']['secretName']} has to be valid for the addresses of"
            f" the new brokers at listener {old.name}. The MessagingCluster's status lists any that are missing"
        )


def _name_bootstrap_service(old: _OldListener, old_name: str) -> str | None:
    """The Service through which clients inside Kubernetes find a listener of Strimzi's."""
    if old.type == "internal":
        return f"{old_name}-kafka-bootstrap"
    if old.type == "cluster-ip":
        return f"{old_name}-kafka-{old.name}-bootstrap"
    return None


def _suits_workers(listener: dict[str, Any]) -> bool:
    has_tls = bool(listener.get("tls", True))
    return has_tls and listener["type"] == "ClusterIP" and listener["authentication"] != "None"


def _add_worker_listener(
    old_listeners: Sequence[_OldListener], names: Collection[str], owner: str, report: FieldReport
) -> dict[str, Any]:
    ports = {old.port for old in old_listeners}
    port = next(port for port in count(_FIRST_FREE_PORT) if port not in ports)
    name = _choose_name("sluice", names)
    report.conversion.notes.append(
        f"{owner}: listener {name} on port {port} is new. Sluice's workers, which copy the records, need a listener"
        " inside Kubernetes with TLS and authentication"
    )
    return {"name": name, "port": port, "type": "ClusterIP", "authentication": "TLS"}


def _choose_name(wanted: str, taken: Collection[str]) -> str:
    stem = re.sub(r"[^a-z0-9]", "", wanted.lower())
    name = stem[:_LONGEST_NAME]
    numbers = count(2)
    while name in taken:
        suffix = str(next(numbers))
        name = stem[: _LONGEST_NAME - len(suffix)] + suffix
    return name
