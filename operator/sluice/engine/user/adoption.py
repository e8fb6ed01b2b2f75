"""Whether Sluice created a User's principal or has to adopt it, where necessary by trying the Secret's credentials."""

from collections.abc import Sequence

from sluice.api.objects import Cluster, User
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.password_login_check import accepts_password
from sluice.engine.user.secret import UserSecret, clients_authority, trusted_ca
from sluice.engine.user.step_values import UserWork
from sluice.kube.pki import KeyPair, certificates_in, inspect_certificate
from sluice.plan.user.acl_and_quota_changes import principal, user_name
from sluice.plan.user.adoption import (
    PrincipalOrigin,
    advise_on_conflict,
    missing_confirmation,
    origin_by_secret,
    origin_by_status,
    recorded_origin,
)
from sluice.plan.user.login_names import is_login_of
from sluice.plan.user.open_listeners import is_placeholder_of


async def is_created_by_sluice(
    context: Context, cluster: Cluster, user: User, secrets: Sequence[UserSecret], cluster_id: str
) -> bool:
    """Whether Sluice created the User's principal in the Kafka with this id.

    Raises:
        KafkaUnreachableError: only its credentials could tell, and Kafka doesn't answer.
    """
    if origin_by_status(user, cluster, cluster_id) is PrincipalOrigin.SLUICE:
        return True
    for secret in secrets:
        origin = origin_by_secret(user, cluster, cluster_id, secret.origin)
        if origin is PrincipalOrigin.TRY_CREDENTIALS and await _has_valid_credentials(context, cluster, user, secret):
            origin = PrincipalOrigin.SLUICE
        if origin is PrincipalOrigin.SLUICE:
            return True
    return False


async def find_origin(work: UserWork) -> None:
    """Step: find out whether Sluice created the User's principal, or adopts it; sets ``work.ours`` and ``origin``.

    Raises:
        UserError: Kafka has one that Sluice didn't create, and the spec doesn't confirm its adoption.
    """
    user = work.user
    observed = work.observed
    cluster = work.scan.cluster
    cluster_id = work.scan.cluster_id
    # A Secret proves nothing if its user name belongs to a foreign principal that only looks like one of the User's.
    proofs = [] if work.secret.origin.user_name in observed.lookalikes else [work.secret]
    is_restored = cluster.status.restore is not None and observed.has_only_placeholders
    is_evident = is_restored or is_placeholder_of(cluster, user, observed)
    # `traces` lists what Kafka has for the principal, such as ACLs or passwords. Without any, the principal is new.
    work.ours = bool(observed.traces) and (
        is_evident or await is_created_by_sluice(work.context, cluster, user, proofs, cluster_id)
    )
    is_foreign = bool(observed.traces) and not work.ours
    if is_foreign and (confirmation := missing_confirmation(user, cluster_id, work.secret.cluster_id)):
        raise UserError(
            Reason.CONFLICT,
            f"{principal(user_name(user))} has {' and '.join(observed.traces)} in Kafka that Sluice didn't create, so "
            "somebody else may be using this principal. Create a User with another userName, or "
            f"{advise_on_conflict(user, cluster, confirmation)}",
        )
    work.origin = recorded_origin(user, cluster, cluster_id, found=is_foreign)


async def record_principal(work: UserWork, revoke: str | None = None) -> None:
    """Record in the User's status that it owns its principal, before Sluice gives that principal any ACLs.

    This is needed if the Secret can't prove it after an interruption: the User has none, or is in a namespace where
    others could have written it. ``revoke``: the revocation request that the User's login has fulfilled.

    Raises:
        ChangedError: the object is gone.
    """
    user = work.user
    name = user_name(user)
    cluster_id = work.scan.cluster_id
    has_secret = user.spec.authentication not in (AuthenticationType.EXTERNAL, AuthenticationType.NONE)
    is_secret_proof = has_secret and user.namespace == work.scan.cluster.namespace
    is_recorded = user.status.user_name == name and user.status.cluster_id == cluster_id
    if is_secret_proof or is_recorded:
        return
    fields = {"userName": name, "clusterId": cluster_id, "origin": work.origin and work.origin.value}
    if revoke:
        fields["revoke"] = revoke
    await write_fields(work.context, user, fields)


async def _has_valid_credentials(context: Context, cluster: Cluster, user: User, secret: UserSecret) -> bool:
    """Whether the credentials in a Secret are good for the Kafka that the MessagingCluster leads to now."""
    data = secret.data
    if cluster.spec.external is None and user.namespace == cluster.namespace:
        # Clusters that Sluice runs keep their authority as long as their data.
        present = certificates_in(await trusted_ca(context, cluster))
        return not set(present).isdisjoint(certificates_in(data.get("ca.crt", "")))
    if cluster.spec.external is None and "user.crt" in data:
        pair = KeyPair(data["user.crt"], data.get("user.key", ""))
        facts = inspect_certificate(pair, (await clients_authority(context, cluster)).cert_pem)
        return facts is not None and facts.trusted and is_login_of(user_name(user), facts.common_name)
    return await accepts_password(context, cluster, secret)
