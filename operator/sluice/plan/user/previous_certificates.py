"""Users whose clients may still have a certificate that Strimzi issued, with the User's plain name as its subject."""

from __future__ import annotations

from sluice.api.objects import Cluster, User
from sluice.api.user import AuthenticationType


def accepts_previous_certificates(user: User, cluster: Cluster) -> bool:
    """Whether the User's first login is its plain name, which automatic renewals of its certificate then keep.

    Any other User gets a login with a random suffix, so that a certificate that the same CA has issued for an earlier
    owner of the name gains nothing.
    """
    has_provided_ca = cluster.spec.keys is not None and cluster.spec.keys.clients_ca is not None
    return has_provided_ca and user.spec.strimzi_keys and user.spec.authentication is AuthenticationType.TLS
