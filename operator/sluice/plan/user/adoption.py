"""Decides from a User's status and Secret whether Sluice created its principal."""

import enum
from dataclasses import dataclass

from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster, User
from sluice.api.user import UserOrigin
from sluice.plan.ownership import is_status_of_kafka
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, user_name
from sluice.plan.user.login_names import is_login_of


@dataclass(frozen=True)
class SecretOrigin:
    """The principal that the credentials in a User's Secret are for.

    Attributes:
        user_name: name of the principal, or of one of its logins.
        cluster: name of the MessagingCluster; None if the Secret doesn't tell.
        cluster_id: Kafka's cluster id; None in Secrets that the first release wrote.
    """

    user_name: str | None
    cluster: str | None = None
    cluster_id: str | None = None


class PrincipalOrigin(enum.Enum):
    """The answer to whether Sluice created a principal."""

    SLUICE = "Sluice"
    UNKNOWN = "unknown"
    """There is no evidence, so the principal may belong to somebody else."""
    TRY_CREDENTIALS = "try credentials"
    """Sluice created it if this Kafka accepts the credentials in the Secret."""


def origin_by_status(user: User, cluster: Cluster, cluster_id: str) -> PrincipalOrigin:
    """The creator of the User's principal in the Kafka with this id, according to the status."""
    created = user.status.user_name == user_name(user) and is_status_of_kafka(user, cluster, cluster_id)
    return PrincipalOrigin.SLUICE if created else PrincipalOrigin.UNKNOWN


def recorded_origin(user: User, cluster: Cluster, cluster_id: str, *, found: bool) -> UserOrigin | None:
    """The principal's origin, for the status. Once it is recorded, later changes of the spec don't affect it.

    ``found``: Kafka has ACLs, passwords or quotas for the principal that Sluice didn't create.
    """
    if origin_by_status(user, cluster, cluster_id) is PrincipalOrigin.SLUICE:
        return user.status.origin
    return UserOrigin.ADOPTED if found else UserOrigin.CREATED


def missing_confirmation(user: User, cluster_id: str, of_secret: str | None) -> str | None:
    """The spec fields that the User must set before it may adopt an existing principal; None if it may.

    Confirmation given for one Kafka doesn't count for another. ``of_secret`` is the cluster id in the User's Secret,
    which a backup restores while the status is lost.
    """
    spec = user.spec
    counts_here = (spec.adopt_in or user.status.cluster_id or of_secret) in (None, cluster_id)
    missing = [] if spec.adopt_existing else ["spec.adoptExisting: true"]
    return " and ".join(missing if counts_here else [*missing, f"spec.adoptIn: {cluster_id}"]) or None


def advise_on_conflict(user: User, cluster: Cluster, confirmation: str) -> str:
    """Advice on how to adopt a principal that Sluice didn't create. ``confirmation``: the spec fields to set."""
    if user.namespace != cluster.namespace:
        return (
            "have the cluster's administrator remove the principal, if nobody else uses it. Only Users in namespace "
            f"{cluster.namespace} can take over a principal"
        )
    fates = {AuthenticationType.EXTERNAL: "is kept", AuthenticationType.NONE: "is deleted"}
    password = fates.get(user.spec.authentication, "is replaced")
    return (
        f"set {confirmation} to take it over (its password {password}, and its ACLs and quotas are replaced with those "
        "in the spec)"
    )


def warn_of_unread_passwords(user: User, observed: ObservedUser, origin: UserOrigin | None) -> str:
    """A sentence if the User may have taken a stranger's principal without a confirmation; otherwise empty."""
    if observed.passwords_unread is None or user.spec.adopt_existing or origin is UserOrigin.ADOPTED:
        return ""
    return (
        "Kafka doesn't let Sluice list SCRAM credentials, so Sluice can't check whether somebody else has a password "
        f"for {principal(user_name(user))}. Anybody who logs in with that name gets this User's access, so make sure "
        "that nobody else uses the name"
    )


def origin_by_secret(user: User, cluster: Cluster, cluster_id: str, secret: SecretOrigin) -> PrincipalOrigin:
    """The creator of the User's principal in the Kafka with this id, according to the Secret.

    The Secret is written before the principal is created, and is kept with the data of a deleted cluster. In another
    namespace than the cluster's, somebody else may have written it: there only its credentials count.
    """
    if not is_login_of(user_name(user), secret.user_name):
        return PrincipalOrigin.UNKNOWN
    if secret.cluster_id == cluster_id and user.namespace == cluster.namespace:
        return PrincipalOrigin.SLUICE
    if cluster.spec.external is not None:
        return PrincipalOrigin.TRY_CREDENTIALS  # Kafka's users may have moved to another cluster together
    if secret.cluster_id in (None, cluster_id) and secret.cluster in (None, cluster.name):
        return PrincipalOrigin.TRY_CREDENTIALS
    return PrincipalOrigin.UNKNOWN
