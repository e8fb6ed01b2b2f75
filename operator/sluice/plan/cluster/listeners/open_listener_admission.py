"""Refusals and warnings for listeners without authentication or TLS, and the chart's ban on open listeners."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.choices import AuthenticationType
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.listener import Listener
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.plan.cluster.listeners.listener_choice import admits_workers
from sluice.plan.cluster.listeners.listener_peers import admits_everybody, list_effective_peers
from sluice.plan.problem import Problem

FORBIDDEN: Final = (
    "this installation of Sluice forbids listeners without authentication (chart value allowOpenListeners)"
)


def find_forbidden_listener_problems(listeners: Iterable[Listener], *, allow_open_listeners: bool) -> list[Problem]:
    """A problem for each open listener if the chart forbids them. No User gets access through such a listener."""
    if allow_open_listeners:
        return []
    return [Problem(Reason.INVALID_SPEC, _describe_closed(listener)) for listener in listeners if listener.is_open]


def _describe_closed(listener: Listener) -> str:
    return (
        f"listener {listener.name} denies all requests, because {FORBIDDEN}. Move its clients to a listener with "
        "authentication, and then remove it"
    )


def refuse_forbidden_listeners(body: Body, old_body: Body | None) -> Iterator[str]:
    """Refusals for new and changed open listeners, for an installation that forbids them."""
    stored = _list_open_listeners(old_body)
    for listener in _list_open_listeners(body):
        if not any(_is_unchanged(listener, old) for old in stored):
            yield (
                f"listener {listener.name} has authentication: None, but {FORBIDDEN}: choose another authentication, "
                "or remove the listener"
            )


def warn_of_forbidden_listeners(body: Body) -> list[str]:
    """Warnings for the open listeners that a cluster has kept, for an installation that forbids them."""
    return [_describe_closed(listener) for listener in _list_open_listeners(body)]


def warn_of_unprotected_listeners(body: Body, old_body: Body | None, dependents: Sequence[Body]) -> Iterator[str]:
    """Warnings for changes to listeners without authentication or TLS. ``dependents`` refer to the cluster."""
    spec, old_spec = _read_spec(body), _read_spec(old_body)
    if spec is None:
        return
    stored = _list_open_listeners(old_body)
    for listener in _list_open_listeners(body):
        is_changed = not any(_is_unchanged(listener, old) for old in stored)
        peers = list_effective_peers(spec, listener)
        # The cluster's networkPolicy can expose a listener that hasn't changed itself.
        has_other_peers = old_spec is None or peers != list_effective_peers(old_spec, listener)
        if (is_changed or has_other_peers) and admits_everybody(peers):
            yield _describe_exposure(spec, listener)
        if is_changed:
            yield from _warn_of_unfit_user(listener, body["metadata"]["namespace"], dependents)
    if spec.image is not None and _list_open_listeners(body) and not stored:
        yield (
            "listeners without authentication need Sluice's broker image of release 0.5.0 or later, and brokers with "
            "an older image don't start. Check spec.image"
        )
    if _shuts_out_workers(spec) and not (old_spec and _shuts_out_workers(old_spec)):
        yield (
            "replays, archives, restores and standbys can't run on this cluster, because Sluice's workers use only "
            "encrypted listeners that accept a certificate or a password. To use them, add a listener with the "
            "defaults, which are TLS and certificates"
        )


def _describe_exposure(spec: MessagingClusterSpec, listener: Listener) -> str:
    if not spec.network_policy.enabled:
        advice = "remove networkPolicy.enabled: false and set the listener's clientPeers, or use your own NetworkPolicy"
    elif listener.client_peers:
        advice = "narrow the listener's clientPeers, which match all pods or all addresses"
    elif spec.network_policy.client_peers:
        advice = "set the listener's clientPeers, because networkPolicy.clientPeers match all pods or all addresses"
    else:
        advice = "set the listener's clientPeers"
    return (
        f"anyone who can reach listener {listener.name} has the access of User {listener.user}: to limit who can "
        f"connect, {advice}"
    )


def _warn_of_unfit_user(listener: Listener, namespace: str, dependents: Sequence[Body]) -> Iterator[str]:
    """A missing User gets no warning, since it usually follows in the same ``kubectl apply``."""
    for other in dependents:
        metadata = other["metadata"]
        if (other["kind"], metadata["namespace"], metadata["name"]) != ("User", namespace, listener.user):
            continue
        authentication = other["spec"].get("authentication", AuthenticationType.TLS)
        if authentication != AuthenticationType.NONE:
            yield (
                f"listener {listener.name} denies all requests while User {listener.user} has authentication "
                f"{authentication}: name a User with authentication: None"
            )


def _shuts_out_workers(spec: MessagingClusterSpec) -> bool:
    has_unprotected = any(listener.is_open or not listener.uses_tls for listener in spec.listeners)
    return has_unprotected and not any(map(admits_workers, spec.listeners))


def _is_unchanged(listener: Listener, old: Listener) -> bool:
    return listener.manifest() == old.manifest()


def _list_open_listeners(body: Body | None) -> list[Listener]:
    spec = _read_spec(body)
    return [listener for listener in spec.listeners if listener.is_open] if spec else []


def _read_spec(body: Body | None) -> MessagingClusterSpec | None:
    return None if body is None else read_what_is_known(MessagingClusterSpec, spec_of(body))
