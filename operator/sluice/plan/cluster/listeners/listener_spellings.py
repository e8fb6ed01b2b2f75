"""Hints for listeners that use Strimzi's or Kafka's spelling, which the CRD would reject without a solution."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from sluice.api.choices import AuthenticationType
from sluice.api.listener import ListenerType

_NONE: Final = "authentication: None"
_SCRAM: Final = "authentication: SCRAM-SHA-512"
_AUTHENTICATIONS: Final = {
    "none": _NONE,
    "anonymous": _NONE,
    "false": _NONE,
    "plaintext": f"{_NONE} and tls: false",
    "tls": "authentication: TLS",
    "mtls": "authentication: TLS",
    "ssl": f"authentication: TLS for client certificates, or {_NONE} for encryption alone",
    "scram": _SCRAM,
    "scram-sha-256": f"{_SCRAM}, which is the only password mechanism",
    "scram-sha-512": _SCRAM,
    "plain": f"{_SCRAM} for passwords, or {_NONE} and tls: false for a plaintext listener",
    "sasl-ssl": _SCRAM,
    "sasl-plaintext": f"{_SCRAM} and tls: false",
    "oauth": "authentication: OIDC",
    "oidc": "authentication: OIDC",
}
_GATEWAY: Final = "type: TLSRoute, which uses a Gateway, or type: LoadBalancer"
_TYPES: Final = {
    "internal": "type: ClusterIP",
    "cluster-ip": "type: ClusterIP",
    "clusterip": "type: ClusterIP",
    "nodeport": "type: NodePort",
    "loadbalancer": "type: LoadBalancer",
    "tlsroute": "type: TLSRoute",
    "route": _GATEWAY,
    "ingress": _GATEWAY,
}
_FIELDS: Final = {"networkPolicyPeers": "clientPeers"}


def find_foreign_spellings(spec: object) -> Iterator[str]:
    """A refusal for each field of a listener, in an unvalidated spec, that is written as in Strimzi or in Kafka."""
    listeners = spec.get("listeners") if isinstance(spec, Mapping) else None
    if not isinstance(listeners, list):
        return
    for number, listener in enumerate(listeners):
        if isinstance(listener, Mapping):
            yield from (f"spec.listeners[{number}].{hint}" for hint in _list_hints(listener))


def _list_hints(listener: Mapping[str, Any]) -> Iterator[str]:
    if hint := _explain_authentication(listener.get("authentication")):
        yield hint
    type_ = listener.get("type")
    if type_ not in list(ListenerType) and (remedy := _TYPES.get(_normalize(type_))):
        yield f"type can't be {type_}: set {remedy}"
    for foreign, own in _FIELDS.items():
        if foreign in listener:
            yield f"{foreign} isn't a field of Sluice's listeners: rename it to {own}"


def _explain_authentication(value: object) -> str | None:
    if value is None or value in list(AuthenticationType):
        return None
    if isinstance(value, Mapping):
        remedy = _AUTHENTICATIONS.get(_normalize(value.get("type", "")))
        return remedy and f"authentication is a single value, without type: set {remedy}"
    remedy = _AUTHENTICATIONS.get(_normalize(value))
    return remedy and f"authentication can't be {value}: set {remedy}"


def _normalize(value: object) -> str:
    return str(value).lower().replace("_", "-")
