"""Users whose clients may still have a certificate that Strimzi issued, with the User's plain name as its subject."""

from sluice.api.body import Body, status_of
from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster, User


def accepts_previous_certificates(user: User, cluster: Cluster) -> bool:
    """Whether the User's first login is its plain name, which automatic renewals of its certificate then keep.

    Any other User gets a login with a random suffix, so that a certificate that the same CA has issued for an earlier
    owner of the name gains nothing.
    """
    return _has_provided_ca(cluster) and user.spec.strimzi_keys and user.spec.authentication is AuthenticationType.TLS


def _has_provided_ca(cluster: Cluster) -> bool:
    return cluster.spec.keys is not None and cluster.spec.keys.clients_ca is not None


def warn_of_late_strimzi_keys(body: Body, old_body: Body | None, cluster: Cluster | None) -> list[str]:
    """The admission warning for ``strimziKeys`` on a User that already has a login with a suffix."""
    if old_body is None or cluster is None or not _has_provided_ca(cluster):
        return []
    is_added = body["spec"].get("strimziKeys") and not old_body["spec"].get("strimziKeys")
    if not is_added or body["spec"].get("authentication", AuthenticationType.TLS) != AuthenticationType.TLS:
        return []
    name = body["spec"].get("userName") or body["metadata"]["name"]
    login = (status_of(old_body).get("login") or {}).get("name")
    if login in (None, name):
        return []
    return [
        f"the Secret gets Strimzi's keys, but this doesn't make a previous certificate for CN={name} valid, because "
        f"the User already has the login {login}. If clients use such a certificate, delete the User and create it "
        "again with strimziKeys"
    ]
