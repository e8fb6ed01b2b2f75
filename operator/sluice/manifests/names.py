"""Names of everything that Sluice makes; the only place that builds them."""

import hashlib
import json
from typing import Any, Final

RECORD_TOPIC: Final = "sluice-restore"
OFFSET_MAP_TOPIC: Final = "sluice-standby-offsets"
PROBE_TOPIC: Final = "sluice-probe"


NODE_PRINCIPAL: Final = "sluice-node"
"""Common name of the certificate of every Kafka node; a super user."""
OPERATOR_PRINCIPAL: Final = "sluice-operator"
"""Common name of the operator's own certificate; a super user."""
HANDSHAKE_PRINCIPAL: Final = "sluice-handshake"
"""Common name of the certificates with which the operator finds out which CAs a broker trusts."""

CONTROLLER_LISTENER: Final = "CONTROLLER"
USUAL_DOMAIN: Final = "cluster.local"
"""DNS domain of most Kubernetes clusters."""
CONTROLLER_PORT: Final = 9090
REPLICATION_LISTENER: Final = "REPLICATION"
REPLICATION_PORT: Final = 9091
METRICS_PORT: Final = 9404
SUPERVISOR_PORT: Final = 9089
"""Set in the broker image, and below the ports that listeners may have. Pod templates don't name it."""

LONGEST_NODE_NAME: Final = 52
"""Kubernetes puts a StatefulSet's name and a hash of eleven characters into a label value (at most 63)."""
_LONGEST_PORT_NAME: Final = 15


def node(cluster: str, pool: str, node_id: int) -> str:
    """StatefulSet of a Kafka node."""
    return f"{cluster}-{pool}-{node_id}"


def pod(node_name: str) -> str:
    """The one pod of a node's StatefulSet."""
    return f"{node_name}-0"


def volume_claim(node_name: str) -> str:
    """PersistentVolumeClaim of a node."""
    return f"data-{node_name}"


def config_map(node_name: str, content: str) -> str:
    """Immutable ConfigMap with a node's configuration, named by its content hash."""
    return f"{node_name}-config-{content}"


def tls_secret(node_name: str, content: str) -> str:
    """Immutable Secret with a node's key and the CAs that it trusts, named by its content hash."""
    return f"{node_name}-tls-{content}"


def token_keys(cluster: str) -> str:
    """ConfigMap with the public keys of tokens' issuers."""
    return f"{cluster}-token-keys"


def listeners_secret(node_name: str) -> str:
    """Secret with the files that a broker reloads while it runs: its listeners' keystores and truststores."""
    return f"{node_name}-listeners"


def nodes_service(cluster: str) -> str:
    """Headless Service that gives every node a DNS name."""
    return f"{cluster}-nodes"


def node_host(cluster: str, namespace: str, node_name: str) -> str:
    """DNS name of a node's pod, as resolved anywhere in the Kubernetes cluster."""
    return f"{pod(node_name)}.{nodes_service(cluster)}.{namespace}.svc"


def bootstrap_service(cluster: str, listener: str) -> str:
    """Service of a listener, in front of all brokers."""
    return f"{cluster}-{listener}-bootstrap"


def broker_service(cluster: str, listener: str, node_id: int) -> str:
    """Service of one broker at a listener."""
    return f"{cluster}-{listener}-{node_id}"


def client_port(listener: str) -> str:
    """Name of a listener's port: ``client-<listener>``, or without the prefix if that exceeds 15 characters."""
    marked = f"client-{listener}"
    return marked if len(marked) <= _LONGEST_PORT_NAME else listener


def bootstrap_host(cluster: str, namespace: str, listener: str) -> str:
    """DNS name of a listener's Service inside the Kubernetes cluster."""
    return f"{bootstrap_service(cluster, listener)}.{namespace}.svc"


def broker_host(cluster: str, namespace: str, listener: str, node_id: int) -> str:
    """DNS name of a broker at a listener inside the Kubernetes cluster."""
    return f"{broker_service(cluster, listener, node_id)}.{namespace}.svc"


def identity_secret(cluster: str) -> str:
    """Name of the Secret with the Kafka cluster's identity, which has to match the data on its volumes."""
    return f"{cluster}-identity"


def cluster_ca_secret(cluster: str) -> str:
    """Secret with the CA that signs nodes and operator: ``ca.crt``, ``ca.key``."""
    return f"{cluster}-cluster-ca"


def cluster_issuer_secret(cluster: str) -> str:
    """Secret with the CA that signs brokers now (``spec.keys``): a copy of the cluster CA, except during a rotation."""
    return f"{cluster}-cluster-issuer"


def quorum_ca_secret(cluster: str) -> str:
    """Secret with the CA of connections to controllers, its successor and its predecessor."""
    return f"{cluster}-quorum-ca"


def clients_ca_secret(cluster: str) -> str:
    """Secret with the CA that is to sign users: ``ca.crt``, ``ca.key``."""
    return f"{cluster}-clients-ca"


def clients_issuer_secret(cluster: str) -> str:
    """Secret with the CA that signs users now (``ca.crt``, ``ca.key``), and with its predecessors (``former``).

    It is a copy of the clients' CA Secret, except while nodes don't trust a new CA yet.
    """
    return f"{cluster}-clients-issuer"


def ca_cert_secret(cluster: str) -> str:
    """Secret with the public certificate that clients trust: ``ca.crt``."""
    return f"{cluster}-ca-cert"


def operator_secret(cluster: str) -> str:
    """Secret with the operator's own certificate at this cluster: ``tls.crt``, ``tls.key``."""
    return f"{cluster}-operator"


def node_tls_secret(cluster: str) -> str:
    """Secret with the current certificates of all nodes: ``<node id>.crt``, ``<node id>.key``."""
    return f"{cluster}-node-certificates"


def listener_certificates_secret(cluster: str) -> str:
    """Secret with checked copies of listeners' own certificates: ``<listener>.crt``, ``<listener>.key``."""
    return f"{cluster}-listener-certificates"


def issued_certificate(cluster: str, purpose: str) -> str:
    """Certificate of cert-manager, and its Secret. ``purpose``: a listener, ``listeners-ca`` or ``clients-ca``."""
    return f"{cluster}-{purpose}-issued"


def placements(cluster: str, broker: int) -> str:
    """Name of the ConfigMap that records a lost broker's replicas before they are moved to other brokers."""
    return f"{cluster}-replaced-{broker}"


def disruption_budget(cluster: str) -> str:
    """PodDisruptionBudget of all nodes of a cluster."""
    return f"{cluster}-nodes"


def network_policy(cluster: str) -> str:
    """NetworkPolicy of all nodes of a cluster."""
    return f"{cluster}-nodes"


def user_secret(user: str) -> str:
    """Secret with a User's credentials and client configurations, unless its spec says another."""
    return f"{user}-kafka"


def content_hash(content: Any) -> str:
    """A hash of JSON-like content, as ten hexadecimal digits."""
    text = json.dumps(content, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(text.encode()).hexdigest()[:10]
