"""Listeners that take tokens: their settings in ``server.properties``, and the public keys of the tokens' issuers."""

import json
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.listener import Listener
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.api.tokens import HTTPS_URL
from sluice.manifests.tokens import KEYS_FOLDER, LOGIN_MODULE, MECHANISM
from sluice.plan.cluster.config.broker_config import LOGIN_CLASSES
from sluice.plan.problem import Problem
from sluice.plan.token_realms import audience_of, realm_of, token_listeners

ISSUER_KEY: Final = "kubernetes-issuer"
"""Key of the ConfigMap with the issuer that the API server has named last."""
_USUAL_ISSUER: Final = "https://kubernetes.default.svc.cluster.local"
"""Stands in until the API server has named its issuer. Brokers have no keys until then, so they accept no token."""
_SESSION_MS: Final = 3_600_000
"""Open connections reauthenticate after this time, so that withdrawing a signing key ends them."""
_FILE: Final = re.compile(r"\.jwks\.endpoint\.url=file://.*/([^/\n]+)$", re.MULTILINE)
NO_KEYS: Final = '{"keys":[]}'
"""A file with which brokers start, and refuse every token."""
_PUBLIC: Final = {"RSA": ("n", "e"), "EC": ("crv", "x", "y"), "OKP": ("crv", "x")}
"""Parameters of public keys by their type (RFC 7518, RFC 8037). With a symmetric key every reader could sign."""
_BASE64: Final = re.compile(r"[A-Za-z0-9_+/=-]+")
_LARGEST: Final = 48_000
"""Bytes of one file: ten listeners, each with a previous issuer, fit into a ConfigMap."""


def keys_file(listener: Listener) -> str:
    """Name of a token listener's JWKS file. The name depends on the issuer, so no other issuer gets these keys."""
    return f"{realm_of(listener)}.{listener.name}.json"


def needed_key_files(properties: str) -> list[str]:
    """The JWKS files that a node with this ``server.properties`` needs to start."""
    return _FILE.findall(properties)


def listener_for_nodes(listener: Listener) -> dict[str, Any]:
    """A listener's explicitly set fields, for hashing, without the OIDC fields that only the operator reads."""
    fields = listener.dump_non_defaults()
    if listener.oidc:
        return fields | {"oidc": realm_of(listener)}
    return fields


def broker_settings(cluster: Cluster, keys: Mapping[str, str], folder: str = KEYS_FOLDER) -> dict[str, str]:
    """OAUTHBEARER settings for ``server.properties``. ``keys``: data of the JWKS ConfigMap mounted at ``folder``."""
    settings: dict[str, str] = {}
    for listener in token_listeners(cluster):
        oidc = listener.oidc
        own = {
            "sasl.enabled.mechanisms": MECHANISM,
            "oauthbearer.sasl.jaas.config": LOGIN_MODULE,
            "oauthbearer.sasl.server.callback.handler.class": "dev.sluice.kafka.TokenHandler",
            "oauthbearer.connections.max.reauth.ms": str(_SESSION_MS),
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{folder}/{keys_file(listener)}",
            "sasl.oauthbearer.expected.issuer": oidc.issuer if oidc else keys.get(ISSUER_KEY, _USUAL_ISSUER),
            "sasl.oauthbearer.expected.audience": audience_of(cluster, listener),
            "sasl.oauthbearer.sub.claim.name": oidc.subject_claim if oidc else "sub",
        }
        # With Kafka's own principal builder, a subject would be a principal.
        settings |= {**LOGIN_CLASSES, **{f"listener.name.{listener.name}.{key}": value for key, value in own.items()}}
    return settings


class UnusableError(Exception):
    """A token issuer's response is unusable. The message never quotes the response, which any server may have sent."""


@dataclass(frozen=True)
class IssuerKeys:
    """A token issuer's name, and its public keys as a JWKS file for brokers."""

    issuer: str
    keys: str


@dataclass(frozen=True)
class KeyFiles:
    """Data of the ConfigMap with token issuers' JWKS files, and problems and notes for the cluster's condition."""

    data: Mapping[str, str]
    problems: Sequence[Problem] = ()
    notes: Sequence[str] = ()


def public_keys(answer: bytes | str) -> str:
    """The public signing keys of a JWKS. Their order is fixed, so that the same keys give the same file.

    Raises:
        UnusableError: there is none, or there are too many.
    """
    listed = _object(answer).get("keys")
    if not isinstance(listed, list):
        listed = []
    keys = sorted({key for key in map(_public_key, listed) if key})
    if not keys:
        raise UnusableError("the response contains no public signing key (expected a JWKS with RSA, EC or OKP keys)")
    text = f'{{"keys":[{",".join(keys)}]}}'
    if len(text) > _LARGEST:
        raise UnusableError(f"the keys are larger than {_LARGEST:,} bytes")
    return text


def issuer_in(discovery: bytes | str) -> str:
    """The issuer that a discovery document names. Raises `UnusableError` if it names none."""
    issuer = _object(discovery).get("issuer")
    if not isinstance(issuer, str) or not re.fullmatch(r"[!-~]{1,500}", issuer):
        raise UnusableError("the response doesn't specify an issuer")
    return issuer


def keys_url(discovery: bytes | str, issuer: str) -> str:
    """URL of the keys of this issuer. Raises `UnusableError` if the document is another issuer's, or has none."""
    named = issuer_in(discovery)
    if named != issuer:
        shown = f"the issuer {named}" if re.fullmatch(HTTPS_URL, named) else "another issuer"
        raise UnusableError(f"the response specifies {shown}, which differs from oidc.issuer")
    url = _object(discovery).get("jwks_uri")
    if not isinstance(url, str) or not re.fullmatch(HTTPS_URL, url):
        raise UnusableError("the response contains no jwks_uri that begins with https://")
    return url


def key_files(
    answers: Sequence[tuple[Listener, IssuerKeys | str | None]], present: Mapping[str, str], in_use: Collection[str]
) -> KeyFiles:
    """Build the JWKS files for brokers, from the newest keys that could be read from each token issuer.

    Args:
        answers: for each listener its issuer's keys, or why they can't be read, or None before the first answer.
        present: data of the ConfigMap.
        in_use: files that configurations of nodes name. A broker doesn't start without one.
    """
    data = {file: present.get(file, NO_KEYS) for file in in_use}
    problems, notes = [], []
    for listener, answer in answers:
        file = keys_file(listener)
        data[file] = answer.keys if isinstance(answer, IssuerKeys) else present.get(file, NO_KEYS)
        issuer = answer.issuer if isinstance(answer, IssuerKeys) else present.get(ISSUER_KEY)
        # A listener without `oidc` accepts ServiceAccount tokens, whose issuer only the API server knows.
        if listener.oidc is None and issuer is not None:
            data[ISSUER_KEY] = issuer
        why = (
            "Sluice can't read the public keys of the token issuer, and will retry: "
            f"{answer or 'there is no response yet'}"
        )
        if data[file] == NO_KEYS:
            message = f"listener {listener.name} refuses all tokens, because {why}. {_remedy(listener)}"
            problems.append(Problem(Reason.TOKEN_KEYS_MISSING, message, waiting=True))
        elif isinstance(answer, str):
            notes.append(f"listener {listener.name} continues to use the last known keys, because {why}")
    return KeyFiles(data, problems, notes)


def _remedy(listener: Listener) -> str:
    if listener.oidc is None:
        return "Check that the operator has the ClusterRole system:service-account-issuer-discovery"
    return "Check oidc.issuer, oidc.jwksUri and oidc.caSecretRef, and that the operator's pod can reach the issuer"


def _object(answer: bytes | str) -> Mapping[str, Any]:
    try:
        read = json.loads(answer)
    except ValueError, RecursionError:
        read = None
    if not isinstance(read, dict):
        raise UnusableError("the response isn't a JSON object")
    return read


def _public_key(key: object) -> str | None:
    if not isinstance(key, dict) or key.get("use", "sig") != "sig":
        return None
    texts = {name: value for name, value in key.items() if isinstance(value, str)}
    needed = _PUBLIC.get(texts.get("kty", ""))
    if needed is None or not all(_BASE64.fullmatch(texts.get(name, "")) for name in needed):
        return None
    kept = {name: texts[name] for name in ("kty", "kid", "alg", *needed) if name in texts}
    return json.dumps(kept, sort_keys=True, separators=(",", ":"))
