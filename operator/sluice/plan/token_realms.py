"""Finds the listeners that accept tokens, and derives each one's audience and subject prefix (its *realm*)."""

from typing import Final

from sluice.api.base import GROUP
from sluice.api.listener import Listener
from sluice.api.objects import Cluster
from sluice.manifests import names

KUBERNETES: Final = "kubernetes"
"""Realm of ServiceAccounts."""


def token_listeners(cluster: Cluster) -> list[Listener]:
    """The cluster's listeners that take tokens."""
    return [listener for listener in cluster.spec.listeners if listener.authentication.by_token]


def realm_of(listener: Listener) -> str:
    """The prefix that separates token subjects by issuer and audience: ``kubernetes``, or ``oidc-HASH``."""
    oidc = listener.oidc
    if oidc is None:
        return KUBERNETES
    return "oidc-" + names.content_hash({"iss": oidc.issuer, "aud": oidc.audience, "claim": oidc.subject_claim})


def audience_of(cluster: Cluster, listener: Listener) -> str:
    """The audience that tokens need at a listener. For ServiceAccounts, it is unique to this MessagingCluster."""
    return listener.oidc.audience if listener.oidc else f"{GROUP}/{cluster.namespace}/{cluster.name}"
