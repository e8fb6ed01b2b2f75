"""Users in a cluster with tenants: they have rights on the names of their namespace, and on no others."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence

from sluice.api.base import Condition
from sluice.api.objects import Cluster, Key, User
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import each, readable, referred
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.kafka_id import kafka_id
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.tenants import body_of
from sluice.engine.user.rights import grant, observe
from sluice.engine.user.withdrawal import AGAIN_SECONDS
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.own_names import own_names
from sluice.plan.kafka_types import AclBinding
from sluice.plan.ownership import owners
from sluice.plan.read_only import is_read_only
from sluice.plan.tenant.acls import narrowed
from sluice.plan.tenant.limits import Tenancy
from sluice.plan.tenant.names import Noun
from sluice.plan.user.changes import ObservedUser, acl_changes, desired_acls, principal, user_name
from sluice.plan.user.origin import Origin, origin_by_status
from sluice.plan.user.principals import all_of

logger = logging.getLogger(__name__)


def check_name(cluster: Cluster, user: User) -> None:
    """Raise a `UserError` if the principal is new, and its name isn't the namespace's.

    One that exists stays: its name gives no rights, and another name would be another login for all its clients.
    """
    limits = Tenancy(cluster).of(user.namespace)
    if limits is None or user.status.user_name == user_name(user):
        return
    if names := [name for name in limits.outside(body_of(user)) if name.noun is Noun.PRINCIPAL]:
        raise UserError(Reason.OUTSIDE_TENANT, f"{limits.refusal(names)}. Sluice doesn't create this principal")


def allowed_acls(cluster: Cluster, user: User) -> set[AclBinding]:
    """ACLs of the spec, as far as they are about names of the User's namespace."""
    return narrowed(desired_acls(user.spec, user_name(user)), Tenancy(cluster).of(user.namespace))


def wanted_acls(cluster: Cluster, user: User, observed: ObservedUser) -> set[AclBinding]:
    """As `allowed_acls`. Raises a `KafkaRefusedError` if there are some, and the cluster has no authorizer."""
    acls = allowed_acls(cluster, user)
    if observed.acls is None and acls:
        raise KafkaRefusedError(
            Reason.KAFKA_REFUSED,
            "the cluster has no authorizer, so it doesn't support ACLs: remove spec.acls, or configure an authorizer",
            code="SECURITY_DISABLED",
        )
    return acls


def applied_conditions(context: Context, user: User, message: str) -> list[Condition]:
    """Conditions of a User that was applied: it isn't ready if it has fewer rights than its spec asks for."""
    cluster, now = context.clusters.resolve(user.spec.cluster_ref, user.namespace), context.clock()
    limits = Tenancy(cluster).of(user.namespace)
    outside = limits.outside(body_of(user)) if limits else []
    if limits is None or not outside:
        return conditions.ready(user, now, message)
    rights = [name for name in outside if name.noun is not Noun.PRINCIPAL]
    if not rights:
        note = f"{principal(user_name(user))} stays, but a new User couldn't have this name: {limits.refusal(outside)}"
        return conditions.ready(user, now, ". ".join(filter(None, [message, note])))
    why = f"{limits.refusal(rights)}. Until then this User has its rights only on names that its namespace may use"
    if all(condition.reason != Reason.OUTSIDE_TENANT.value for condition in user.status.conditions):
        context.events.publish(user, "Warning", Reason.OUTSIDE_TENANT, why)
    return conditions.stalled(user, now, Reason.OUTSIDE_TENANT, ". ".join(filter(None, [why, message])))


async def confine(context: Context, results: Mapping[Key, Outcome | Exception]) -> dict[Key, Exception]:
    """Take rights on the names of others from Users of one cluster whose specs weren't applied, as ``results`` tell.

    Otherwise a tenant could keep them by pausing its User, or by a mistake in its spec. Returns what failed.
    """
    body = next(filter(None, map(context.index.get, results)), None)
    cluster = readable(context, referred(body)) if body else None
    if cluster is None or not cluster.spec.tenants or cluster.deleting or is_read_only(cluster):
        return {}
    users = [
        user
        for key, result in results.items()
        if key.namespace != cluster.namespace and (user := readable(context, key)) is not None
        if not user.deleting and (user.paused or isinstance(result, Exception))
    ]
    owner = owners(context.index.claiming(cluster.key, "User", map(user_name, users)), cluster)
    left = [user for user in users if owner.get(user.status.user_name or "") == user.key]
    try:
        failed = await _confine(context, cluster, left) if left else {}
    except (KafkaError, WaitingError) as error:
        failed = {user.key: error for user in left}
    return {key: _again(error, results.get(key)) for key, error in failed.items()}


async def _confine(context: Context, cluster: Cluster, users: Sequence[User]) -> dict[Key, Exception]:
    _, admin = await context.clusters.to_take_back(cluster.key)
    cluster_id, observed, tenancy = (
        await kafka_id(cluster, admin),
        await observe(admin, users, cluster),
        Tenancy(cluster),
    )

    async def one(user: User) -> None:
        if origin_by_status(user, cluster, cluster_id) is not Origin.SLUICE or user_name(user) in own_names(
            admin.settings
        ):
            return
        present = {acl for has in all_of(user, observed[user.key]).values() for acl in has.acls or ()}
        changes = acl_changes(narrowed(present, tenancy.of(user.namespace)), present)
        if changes.create or changes.delete:
            await grant(admin, changes)
            message = (
                f"{principal(user_name(user))} has lost its rights on names that spec.tenants of {cluster.key} doesn't"
                f" give to namespace {user.namespace}"
            )
            logger.warning("%s: %s", user.key, message)
            context.events.publish(user, "Warning", Reason.OUTSIDE_TENANT, message)

    answers = zip(users, await each(users, one), strict=True)
    return {user.key: answer for user, answer in answers if isinstance(answer, Exception)}


def _again(error: Exception, before: Outcome | Exception | None) -> Exception:
    """The error by which a User is looked at again; one that it has anyway goes first if it is retried, too."""
    if isinstance(before, Exception) and not isinstance(before, UserError):
        return before
    if not isinstance(error, (KafkaError, WaitingError)):
        return error
    message = f"Sluice can't check this User's ACLs against spec.tenants, and tries again: {error.message}"
    if isinstance(before, UserError):
        return UserError(before.reason, f"{before.message}. {message}", AGAIN_SECONDS)
    return WaitingError(Reason.KAFKA_UNREACHABLE, message, AGAIN_SECONDS)
