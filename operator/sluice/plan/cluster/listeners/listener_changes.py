"""Admission of the changes of listeners that cut off clients, which need a confirmation."""

from collections.abc import Iterator, Sequence
from typing import Final

from sluice.api.base import Model
from sluice.api.body import Body, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.listener import Listener, ListenerType
from sluice.api.objects import ready_condition
from sluice.api.reading import read_what_is_known

_SAFE_WAY: Final = "To avoid an outage, add a second listener with its own addresses, and move the clients to it first"


def check_listener_changes(body: Body, old_body: Body | None) -> tuple[list[str], list[str]]:
    """The refusals for unconfirmed changes of listeners, and the warnings for confirmations that are left over."""
    spec = read_what_is_known(MessagingClusterSpec, spec_of(body))
    old_spec = read_what_is_known(MessagingClusterSpec, spec_of(old_body or body))
    if spec is None or old_spec is None or old_spec.external is not None:
        return [], []
    status = status_of(old_body or {})
    served = {entry["name"] for entry in status.get("listeners") or ()}
    # `check` assumes that previous manifests are ready, without listing their listeners.
    serves_all = "listeners" not in status and ready_condition(old_body or {}).get("status") == "True"
    outages = {old.name: _describe_outage(old, spec.listeners, status) for old in old_spec.listeners}
    # The previous confirmation counts too, so that a confirmed change can be reverted.
    confirmed = {*spec.allow_listener_outage, *old_spec.allow_listener_outage}
    refusals = [
        f"{outage}. To confirm the change, add {name} to spec.allowListenerOutage"
        for name, outage in outages.items()
        if outage and name not in confirmed and (serves_all or name in served)
    ]
    warnings = [
        f"spec.allowListenerOutage lets any later change cut off the clients of listener {listener.name}: remove the "
        "entry when you no longer need it"
        for listener in spec.listeners
        if listener.name in spec.allow_listener_outage and not outages.get(listener.name)
    ]
    return refusals, warnings


def _describe_outage(old: Listener, listeners: Sequence[Listener], status: Body) -> str | None:
    """The effect on the clients of the listener ``old``, if there is one. ``listeners`` are those of the new spec."""
    new = next((listener for listener in listeners if listener.name == old.name), None)
    if new is None:
        return _describe_removal(old)
    if fields := [*_list_protection_changes(old, new), *_list_address_changes(old, new, status)]:
        return f"changing {' and '.join(fields)} of listener {old.name} cuts off its present clients. {_SAFE_WAY}"
    return None


def _describe_removal(old: Listener) -> str:
    removal = f"listener {old.name} is no longer in the spec, which cuts off its remaining clients"
    if [old] == MessagingClusterSpec.model_fields["listeners"].default:
        return f"{removal}. To keep this default listener, add {{name: {old.name}, port: {old.port}}} to spec.listeners"
    if old.node_ports or old.tls_route:
        return f"{removal}. A listener that takes over its addresses must keep port {old.port} to avoid an outage"
    return f"{removal}. Move them to another listener first"


def _list_protection_changes(old: Listener, new: Listener) -> Iterator[str]:
    if old.authentication is not new.authentication:
        yield "authentication"
    if old.uses_tls != new.uses_tls:
        yield "tls"
    if old.oidc is not None and new.oidc is not None:
        yield from _list_changed(old.oidc, new.oidc, "oidc.", "issuer", "audience", "subjectClaim")


def _list_address_changes(old: Listener, new: Listener, status: Body) -> Iterator[str]:
    if old.type in (ListenerType.CLUSTER_IP, ListenerType.LOAD_BALANCER) and old.port != new.port:
        yield "port"  # the clients of other types use a node port or the Gateway's port
    if old.type is not new.type:
        # A Service of any type still has its name inside Kubernetes.
        if old.type is not ListenerType.CLUSTER_IP:
            yield "type"
        return
    yield from _list_changed(old, new, "", "advertisedHost")
    if any(new.node_ports.get(key, port) != port for key, port in _find_node_ports(old, status).items()):
        yield "nodePorts"
    if old.tls_route is not None and new.tls_route is not None:
        yield from _list_changed(old.tls_route, new.tls_route, "tlsRoute.", "bootstrapHost", "brokerHost", "port")


def _find_node_ports(listener: Listener, status: Body) -> dict[str, int | None]:
    """The node ports that are in use, by their keys in ``nodePorts``; None where Kubernetes has chosen a broker's."""
    ports: dict[str, int | None] = {str(node["id"]): None for node in status.get("nodes") or ()}
    for entry in status.get("listeners") or ():
        if entry["name"] == listener.name:
            ports["bootstrap"] = int(entry["bootstrapServers"].rpartition(":")[2])
    return ports | listener.node_ports


def _list_changed(old: Model, new: Model, prefix: str, *fields: str) -> list[str]:
    before, after = old.manifest(), new.manifest()
    return [f"{prefix}{field}" for field in fields if before.get(field) != after.get(field)]
