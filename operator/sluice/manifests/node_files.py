"""ConfigMaps and Secrets that a node mounts. Each revision has its own, so a crashed node returns unchanged."""

from collections.abc import Mapping
from typing import Any, Final, Protocol

from sluice.api.body import MutableBody
from sluice.manifests import labels, names
from sluice.manifests.metadata import make_config_map, metadata, secret
from sluice.manifests.node import Node

CONFIG_PART: Final = "config"
TLS_PART: Final = "tls"
LISTENERS_PART: Final = "listeners"
PROPERTIES: Final = "server.properties"
_QUORUM_CA: Final = "quorum-ca.pem"


class PemPair(Protocol):
    """A certificate, perhaps with its chain, and its key."""

    @property
    def cert_pem(self) -> str:
        """The certificate and its chain, as PEM."""

    @property
    def key_pem(self) -> str:
        """The private key, as PEM."""


def config_map(node: Node, properties: str, owner: Mapping[str, Any], *, named_after: str | None = None) -> MutableBody:
    """ConfigMap with ``server.properties``.

    Args:
        named_after: the file without the lines that may change without a restart. Another name restarts the node.
    """
    name = names.config_map(node.name, names.content_hash({PROPERTIES: named_after or properties}))
    meta = metadata(name, node.namespace, _labels(node, CONFIG_PART), owner=owner)
    return make_config_map(meta, {PROPERTIES: properties})


def tls_secret(
    node: Node,
    *,
    cert_pem: str,
    key_pem: str,
    cluster_ca_pem: str,
    clients_ca_pem: str,
    owner: Mapping[str, Any],
    quorum_ca_pem: str = "",
) -> MutableBody:
    """The immutable Secret with a node's key and certificate, and the CAs of other nodes and of clients.

    ``quorum_ca_pem`` has CAs that the node trusts in advance, since they will soon sign the controllers' connections.
    """
    data = {"keystore.pem": _keystore(key_pem, cert_pem), **truststores(cluster_ca_pem, clients_ca_pem)}
    if quorum_ca_pem:
        data |= {"cluster-ca.pem": f"{cluster_ca_pem}\n{quorum_ca_pem}", _QUORUM_CA: quorum_ca_pem}
    return _immutable(node, data, owner)


def without_quorum_ca(files: Mapping[str, str]) -> dict[str, str]:
    """The files of a node's TLS Secret, without the quorum CA that the node trusts in advance."""
    if _QUORUM_CA not in files:
        return dict(files)
    rest = {name: text for name, text in files.items() if name != _QUORUM_CA}
    return rest | {"cluster-ca.pem": files["cluster-ca.pem"].removesuffix(f"\n{files[_QUORUM_CA]}")}


def quorum_secret(node: Node, pair: PemPair, trusted_pem: str, owner: Mapping[str, Any]) -> MutableBody:
    """The immutable Secret with a node's keystore and CAs for the controller quorum, without its listeners' files."""
    return _immutable(node, {"keystore.pem": keystore(pair), "cluster-ca.pem": trusted_pem}, owner)


def listeners_secret(
    node: Node, files: Mapping[str, str], notes: Mapping[str, str], owner: Mapping[str, Any]
) -> MutableBody:
    """Secret with the files that a broker reloads while it runs."""
    name, marks = names.listeners_secret(node.name), _labels(node, LISTENERS_PART)
    return secret(metadata(name, node.namespace, marks, owner=owner, annotations=notes), files)


def keystore(pair: PemPair) -> str:
    """A PEM keystore for Kafka: the private key, then the certificate chain."""
    return _keystore(pair.key_pem, pair.cert_pem)


def truststores(cluster_ca_pem: str, clients_ca_pem: str) -> dict[str, str]:
    """A node's PEM truststores by file name: the CAs of other nodes, and the CAs of clients."""
    return {"cluster-ca.pem": cluster_ca_pem, "clients-ca.pem": clients_ca_pem}


def _keystore(key_pem: str, cert_pem: str) -> str:
    return f"{key_pem.strip()}\n{cert_pem.strip()}\n"


def _immutable(node: Node, data: Mapping[str, str], owner: Mapping[str, Any]) -> MutableBody:
    name = names.tls_secret(node.name, names.content_hash(data))
    return secret(metadata(name, node.namespace, _labels(node, TLS_PART), owner=owner), data, immutable=True)


def _labels(node: Node, part: str) -> dict[str, str]:
    return {**node.labels, labels.PART: part}
