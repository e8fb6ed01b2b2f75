"""Cleanup of principals in Kafka, and of their Secrets, when their objects are deleted."""

import logging
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from sluice.api.body import Body, status_of
from sluice.api.objects import Cluster, Key, User, cluster_key, key_of
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType, UserOrigin
from sluice.engine.runtime import deletion
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.deletion import Errors
from sluice.engine.runtime.deletion_grace import wait_out_graces
from sluice.engine.runtime.deletion_wait import RECHECK_SECONDS, DeletionWait
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import DueCleanup, cleanup_duty
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import (
    observe_users,
    record_old_certificate,
    remove_access,
    require_known_passwords,
    restore_quota,
)
from sluice.engine.user.adoption import is_created_by_sluice
from sluice.engine.user.backpressure import end_last_backpressure
from sluice.engine.user.broker_propagation_check import explain_late_acls
from sluice.engine.user.renames import leave_to_successor
from sluice.engine.user.secret import UserSecret, delete_user_secret, find_own_secret, list_secret_names, mark_deleted
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.principal_names import own_names
from sluice.kube.pki import certificate_expiry
from sluice.plan.backpressure.user_quota import PRODUCER_RATE
from sluice.plan.ownership import allows_namespace
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, quota_changes, user_name
from sluice.plan.user.external_rotation import principals_of
from sluice.plan.user.login_names import is_login_of
from sluice.plan.user.open_listeners import is_placeholder_of
from sluice.plan.user.renames import describe_remaining_logins, has_open_revocation
from sluice.plan.user.scram import scram_mechanisms

logger = logging.getLogger(__name__)


async def finalize_users(context: Context, users: Sequence[User], wait: DeletionWait) -> Errors:
    """Delete the principals and Secrets of deleted Users, if their cluster exists, and remove their finalizers.

    A User with a successor leaves both to that User. Returns the errors of the Users that have to be retried.
    """
    if not users:
        return {}
    cluster = cluster_key(users[0].spec.cluster_ref, users[0].namespace)

    errors: Errors = {}
    without_successor: list[User] = []
    has_successor = await call_each(users, lambda user: leave_to_successor(context, user))
    for user, answer in zip(users, has_successor, strict=True):
        if isinstance(answer, Exception):
            errors[user.key] = answer
        elif not answer:
            without_successor.append(user)
    errors |= await wait_out_graces(context, without_successor)
    for user in without_successor:
        if not has_open_revocation(user) and wait.continues(user.key, await _list_dependents(context, user)):
            message = "Sluice logs in to Kafka as this User, so it first waits for objects that may be deleted with it"
            errors[user.key] = WaitingError(Reason.PROGRESSING, message, RECHECK_SECONDS)
    finalizable = [user for user in users if user.key not in errors]
    cleanup_errors = await deletion.finalize_resources(
        context,
        cluster,
        finalizable,
        due=[user for user in without_successor if user.key not in errors],
        undo=lambda deleted: _undo_users(context, cluster, deleted),
        instead=lambda deleted: _leave_principals_behind(context, cluster, deleted),
    )
    return errors | cleanup_errors


async def _list_dependents(context: Context, user: User) -> list[Body]:
    """If Sluice logs in to Kafka as this User: the other Users that need the login, and the User's own cluster."""
    dependents: list[Body] = []
    for cluster in context.index.list("MessagingCluster"):
        key = key_of(cluster)
        if "external" not in cluster["spec"] or status_of(cluster).get("clusterId", "") != user.status.cluster_id:
            continue
        with suppress(WaitingError):  # then that cluster has no login to lose
            if _is_own_login(await context.clusters.admin_of(key), user):
                dependents += [other for other in context.index.of_cluster(key, "User") if key_of(other) != user.key]
                is_own_cluster = key == cluster_key(user.spec.cluster_ref, user.namespace)
                dependents += [cluster] if is_own_cluster and "deletionTimestamp" not in cluster["metadata"] else []
    return dependents


def _is_own_login(admin: KafkaAdmin, user: User) -> bool:
    return any(is_login_of(user_name(user), own) for own in own_names(admin.settings))


async def _leave_principals_behind(context: Context, cluster: Key, users: Sequence[User]) -> Errors:
    """Finish Users whose principals can't be deleted, because their cluster is deleted or read-only."""

    async def leave_behind(user: User) -> None:
        await end_last_backpressure(context, user)
        duty = await cleanup_duty(context, cluster, user.namespace, for_users=True)
        if duty is DueCleanup.NONE and (remaining := describe_remaining_logins(user)):
            # No Event can be created in a namespace that is being deleted.
            logger.warning("%s is deleted with its namespace. If Kafka keeps running, %s", user.key, remaining)
        if duty is DueCleanup.WARN:
            # The cluster may come back. `sluice.engine.user.orphaned_principals` then looks for this mark.
            for secret in await secrets_of(context, user):
                if secret.body is not None:
                    await mark_deleted(context, user, secret, deleted=True)

    answers = zip(users, await call_each(users, leave_behind), strict=True)
    return {user.key: error for user, error in answers if error is not None}


async def _undo_users(context: Context, key: Key, users: Sequence[User]) -> Errors:
    try:
        cluster, admin = await context.clusters.connect_for_cleanup(key, allow_standby=True)
    except WaitingError as error:
        return {user.key: error for user in users}
    observed = await observe_users(admin, users, cluster)
    answers = await call_each(users, lambda user: _undo_user(context, cluster, admin, user, observed[user.key]))
    return {user.key: error for user, error in zip(users, answers, strict=True) if error is not None}


async def _undo_user(context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, observed: ObservedUser) -> None:
    secrets = await secrets_of(context, user)
    # adoptExisting may never have been used, or be removed by now. It counts only if the status has no origin.
    origin = user.status.origin
    adopted = user.spec.adopt_existing if origin is None else origin is UserOrigin.ADOPTED
    if adopted and user.spec.authentication is AuthenticationType.EXTERNAL:
        await restore_quota(cluster, admin, user)
        _warn_of_kept(
            context, user, observed, "because this User had adopted an existing principal that clients still use"
        )
    elif cluster.deleting and _is_own_login(admin, user) and scram_mechanisms(user.spec) and origin is not None:
        # Sluice needs the ACLs to delete the password, and the password to delete the ACLs.
        for login, state in principals_of(user, observed).items():
            await admin.delete_scram(login, sorted(state.scram))
        _warn_of_kept(context, user, replace(observed, scram={}), "because Sluice itself has logged in as this User")
    else:
        await delete_principal(context, cluster, admin, user, observed, secrets)
    for secret in secrets:
        await delete_user_secret(context, user, secret.name)


async def secrets_of(context: Context, user: User) -> list[UserSecret]:
    """Read the User's Secrets."""
    return [UserSecret(name, await find_own_secret(context, user, name)) for name in list_secret_names(user)]


async def delete_principal(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    user: User,
    observed: ObservedUser,
    secrets: Sequence[UserSecret],
) -> bool:
    """Delete a User's principal in Kafka: ACLs, passwords and quotas.

    Returns False, and deletes nothing, if the principal may belong to somebody else.
    """
    name = user_name(user)
    cluster_id = await kafka_id(cluster, admin)
    if _is_own_login(admin, user):
        return False
    other = _find_other_owner(context, cluster.key, cluster_id, user)
    if other is not None:
        logger.info("%s: %s isn't removed from Kafka, because %s now manages it", user.key, principal(name), other)
        return False
    if not allows_namespace(cluster, user.namespace) and user.status.user_name != name:
        return False  # anybody in that namespace could have written the Secret, so it proves nothing

    proofs = [secret for secret in secrets if secret.origin.user_name not in observed.lookalikes]
    is_evident = is_placeholder_of(cluster, user, observed)
    if not is_evident and not await is_created_by_sluice(context, cluster, user, proofs, cluster_id):
        _warn_of_kept(
            context, user, observed, "because neither this User's status nor its Secret shows that Sluice created them"
        )
        return False

    if user.spec.authentication is AuthenticationType.EXTERNAL:
        observed = replace(observed, scram={})  # its passwords aren't Sluice's
    plain = [secret for secret in secrets if secret.origin.user_name == name or name in observed.logins]
    expiries = (certificate_expiry(secret.data.get("user.crt", "")) for secret in plain)
    await record_old_certificate(admin, user, max(filter(None, expiries), default=None))
    await remove_access(admin, name, observed)
    if name not in observed.lookalikes:
        await _remove_unseen(admin, user, observed)
    await require_known_passwords(admin, user, observed)
    if late := await explain_late_acls(admin, user, observed, settled=False):
        raise WaitingError(Reason.KAFKA_UNREACHABLE, late)
    if observed.quotas_unread is not None and user.spec.quotas is not None:
        message = f"{principal(name)} may still have quotas in Kafka: {observed.quotas_unread}"
        context.events.publish(user, "Warning", "PrincipalKept", message)
    return True


async def _remove_unseen(admin: KafkaAdmin, user: User, observed: ObservedUser) -> None:
    """Delete the User's quotas and password that the broker didn't show: it may not have heard of them yet."""
    quotas = set(quota_changes(user.spec, {}))
    if user.status.slowed:
        quotas.add(PRODUCER_RATE)
    quotas -= observed.quotas.keys()
    if quotas:
        with suppress(KafkaRefusedError):  # then Sluice couldn't set them either
            await admin.alter_user_quotas(user_name(user), dict.fromkeys(sorted(quotas)))
    if mechanisms := scram_mechanisms(user.spec) - observed.scram.keys():
        with suppress(KafkaRefusedError):
            await admin.delete_scram(user_name(user), sorted(mechanisms))


def _warn_of_kept(context: Context, user: User, observed: ObservedUser, why: str) -> None:
    """Publish an Event about the ACLs, passwords and quotas that stay in Kafka."""
    if observed.traces:
        message = (
            f"{principal(user_name(user))} keeps its {' and '.join(observed.traces)} in Kafka, {why}. If nobody else"
            " uses them, delete them with Kafka's own tools"
        )
        logger.warning("%s: %s", user.key, message)
        context.events.publish(user, "Warning", "PrincipalKept", message)


def _find_other_owner(context: Context, cluster: Key, cluster_id: str, user: User) -> Key | None:
    """Another User, not being deleted, whose status has the same principal in this Kafka.

    It may refer to another MessagingCluster for the same Kafka. Users of a deleted MessagingCluster don't count.
    """
    name = user_name(user)
    for through in context.index.clusters_of(user.key.kind):
        if context.index.get(through) is None:
            continue
        for body in context.index.claiming(through, user.key.kind, [name]):
            status = status_of(body)
            metadata = body["metadata"]
            here = through == cluster or status.get("clusterId") == cluster_id
            stays = metadata["uid"] != user.uid and "deletionTimestamp" not in metadata
            if status.get("userName") == name and here and stays:
                return key_of(body)
    return None
