"""Remove access that Users may no longer have, before anything else in a reconciliation.

This needs only the status, the MessagingCluster and Kafka. So it also works for a User that is paused, has an
unreadable spec, or has lost its Secret or listener. `sluice.engine.user.orphaned_principals` handles Users that no
longer exist.
"""

import logging
from collections.abc import Iterable, Sequence
from typing import Final

from sluice.api.base import API_VERSION, ClusterReference
from sluice.api.objects import Cluster, InvalidSpecError, Key, User, cluster_key, parse
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import PLANNED_AT_ONCE, call_each, get_readable, get_readable_parts
from sluice.engine.runtime.errors import ChangedError, ClusterRefusesNamespaceError, UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.user.acls_and_quotas import (
    allowed_acls,
    apply_acl_changes,
    observe_users,
    release_subjects,
    require_known_passwords,
)
from sluice.engine.user.deletion import delete_principal, secrets_of
from sluice.engine.user.listener_marks import close_listeners_of, list_kept_listeners
from sluice.engine.user.revocation import UserRevocation
from sluice.engine.user.secret import disown_secret
from sluice.engine.user.step_values import UserScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.principal_names import own_names
from sluice.kube.errors import KubeError
from sluice.plan.kafka_types import AclBinding
from sluice.plan.ownership import allows_namespace, find_owners
from sluice.plan.read_only import is_read_only
from sluice.plan.tenant.prefixes import Tenancy, narrow_acls
from sluice.plan.user import rotation, tokens
from sluice.plan.user.acl_and_quota_changes import ObservedUser, acl_changes, gives_up_acls, principal, user_name
from sluice.plan.user.adoption import PrincipalOrigin, origin_by_status
from sluice.plan.user.external_rotation import acls_for, allowing_acls, principals_of
from sluice.plan.user.open_listeners import may_have_lost_listener

logger = logging.getLogger(__name__)


AGAIN_SECONDS: Final = 15.0


class AccessRemoval:
    """Revokes credentials and removes ACLs that the Users of one cluster may no longer have; one per reconciliation."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._failed: dict[Key, Exception] = {}
        self._revocations: dict[Key, UserRevocation] = {}

    async def remove_due(self, keys: Sequence[Key]) -> dict[Key, Exception]:
        """Remove forbidden access. Returns errors of Users in disallowed namespaces, which need no further steps."""
        found = [get_readable_parts(self._context, key) async for key in iterate_cooperatively(keys, PLANNED_AT_ONCE)]
        users = [user for user in found if user is not None and not user.deleting]
        if not users:
            return {}
        cluster = get_readable(self._context, cluster_key(users[0].spec.cluster_ref, users[0].namespace))
        if cluster is None:
            return {}

        disallowed = [user for user in users if not allows_namespace(cluster, user.namespace)]
        shut_out = await withdraw_access(self._context, disallowed)
        users = [user for user in users if user.key not in shut_out]
        await self._record_ignored_requests(cluster, users)
        if not cluster.deleting and not is_read_only(cluster):
            await self._remove_in_kafka(cluster, users)
        return shut_out

    async def _record_ignored_requests(self, cluster: Cluster, users: Sequence[User]) -> None:
        changed = [
            user for user in users if rotation.find_ignored(user, cluster) != (user.status.ignored_requests or {})
        ]
        results = await call_each(changed, lambda user: self._ignore_requests(cluster, user))
        self._note_failures(changed, results)

    async def _remove_in_kafka(self, cluster: Cluster, users: Sequence[User]) -> None:
        """Remove forbidden access from the principals that these Users own."""
        tenancy = Tenancy(cluster)
        candidates = [user for user in users if user.status.user_name and self._may_lose(cluster, tenancy, user)]
        claims = self._context.index.claiming(cluster.key, "User", map(user_name, candidates))
        owners = find_owners(claims, cluster)
        owning = [user for user in candidates if owners.get(user_name(user)) == user.key]
        if not owning:
            return
        try:
            await self._take_in_kafka(cluster, tenancy, owning)
        except (KafkaError, WaitingError) as error:
            self._note_failures(owning, [error] * len(owning))

    async def report(self, results: Results) -> Results:
        """Amend the results of paused or failed Users with the access that they have lost, or wrongly still have."""
        unapplied = [
            key
            for key in {*self._failed, *self._revocations}
            if isinstance(results[key], Exception)
            or ((user := get_readable_parts(self._context, key)) is not None and user.paused)
        ]

        async def report_one(key: Key) -> Outcome | Exception:
            if key in self._failed:
                return _retry_with(self._failed[key], results[key])
            return await self._revocations[key].report(results[key])

        return dict(zip(unapplied, await call_each(unapplied, report_one), strict=True))

    def _note_failures(self, users: Sequence[User], answers: Sequence[object]) -> None:
        self._failed |= {user.key: err for user, err in zip(users, answers, strict=True) if isinstance(err, Exception)}

    async def _ignore_requests(self, cluster: Cluster, user: User) -> None:
        patch = conditions.merge_patch(
            user.status.ignored_requests or {}, ignored := rotation.find_ignored(user, cluster)
        )
        await conditions.write_fields(self._context, user, {"ignoredRequests": patch if ignored else None})

    def _may_lose(self, cluster: Cluster, tenancy: Tenancy, user: User) -> bool:
        return bool(
            _revocation_due(cluster, user)
            or tenancy.of(user.namespace)
            or tokens.withdrawn_claim(cluster, user)
            or may_have_lost_listener(cluster, user, list_kept_listeners(self._context, cluster, user))
            or self._gives_up_acls(user)
        )

    def _gives_up_acls(self, user: User) -> bool:
        return gives_up_acls(user) and get_readable(self._context, user.key) is not None

    async def _take_in_kafka(self, cluster: Cluster, tenancy: Tenancy, users: Sequence[User]) -> None:
        """Remove the listeners, credentials, token subjects and ACLs that these Users may no longer have.

        Only principals that Sluice has created are changed, and never the one that Sluice logs in as. Each User's error
        is noted in ``_failed``.
        """
        _, admin = await self._context.clusters.connect_for_cleanup(cluster.key, allow_standby=True)
        cluster_id = await kafka_id(cluster, admin)
        observed = await observe_users(admin, users, cluster)

        async def take_from(user: User) -> None:
            state = observed[user.key]
            kept = list_kept_listeners(self._context, cluster, user)
            await close_listeners_of(self._context, cluster, admin, user, state, kept)
            if asked := _revocation_due(cluster, user):
                await require_known_passwords(admin, user, state)
                self._revocations[user.key] = await UserRevocation.begin(
                    self._context, cluster, admin, user, state, asked
                )
                # The revocation has changed the status and Kafka, so read both again.
                user = get_readable_parts(self._context, user.key) or user
                state = (await observe_users(admin, [user], cluster))[user.key]
            await self._release_subject(cluster, admin, user)
            await self._narrow_acls(cluster, tenancy, admin, user, state)

        owners = [
            user
            for user in users
            if origin_by_status(user, cluster, cluster_id) is PrincipalOrigin.SLUICE
            and user_name(user) not in own_names(admin.settings)
        ]
        self._note_failures(owners, await call_each(owners, take_from))

    async def _release_subject(self, cluster: Cluster, admin: KafkaAdmin, user: User) -> None:
        claim = tokens.withdrawn_claim(cluster, user)
        if claim is None:
            return
        await release_subjects(admin, user_name(user), [claim.in_kafka])
        await conditions.write_fields(self._context, user, {"tokens": None})
        self._warn(
            user,
            f"{cluster.key} no longer allows this namespace to use the subject {claim.subject}, so tokens with that "
            "subject are no longer accepted",
        )

    async def _narrow_acls(
        self, cluster: Cluster, tenancy: Tenancy, admin: KafkaAdmin, user: User, observed: ObservedUser
    ) -> None:
        """Remove all Allow ACLs of a User that gives up its ACLs. Otherwise, limit its ACLs to its tenant's names."""
        principals = principals_of(user, observed).values()
        present = {acl for state in principals for acl in state.acls or ()}
        if self._gives_up_acls(user):
            await read_fresh(self._context, user)
            await apply_acl_changes(
                admin, acl_changes(set(), {acl for state in principals for acl in allowing_acls(state)})
            )
            return
        changes = acl_changes(narrow_acls(present, tenancy.of(user.namespace)), present)
        if changes.create or changes.delete:
            await apply_acl_changes(admin, changes)
            self._warn(
                user,
                f"Sluice removed the access of {principal(user_name(user))} to names that namespace {user.namespace} "
                f"may not use according to spec.tenants of {cluster.key}",
            )

    def _warn(self, user: User, message: str) -> None:
        logger.warning("%s: %s", user.key, message)
        self._context.events.publish(user, "Warning", Reason.OUTSIDE_TENANT, message)


async def remove_dropped_acls(scan: UserScan, user: User) -> None:
    """Delete the Allow ACLs that were removed from the spec of a User that can't be applied, such as for its Secret.

    A principal that would also get new ACLs keeps the old ones, because clients may need either.
    """
    cluster = scan.cluster
    if is_read_only(cluster) or origin_by_status(user, cluster, scan.cluster_id) is not PrincipalOrigin.SLUICE:
        return
    dropped: set[AclBinding] = set()
    for login, state in principals_of(user, scan.observed[user.key]).items():
        wanted = acls_for(allowed_acls(cluster, user), login)
        if wanted.issubset(state.acls or ()):
            dropped |= set(allowing_acls(state)) - wanted
    if dropped:
        await read_fresh(scan.context, user)
        await apply_acl_changes(scan.admin, acl_changes(set(), dropped))


def _revocation_due(cluster: Cluster, user: User) -> str | None:
    return None if rotation.explain_unrotatable(user, cluster, revoke=True) else rotation.revocation_due(user)


def _retry_with(error: Exception, before: Outcome | Exception) -> Exception:
    """Combine a failed removal with the User's earlier result, into an error that is retried."""
    if isinstance(before, Exception) and not isinstance(before, UserError):
        return before
    if not isinstance(error, (KafkaError, WaitingError)):
        return error
    message = f"this User may still have access that should have been removed. Sluice will retry: {error.message}"
    if isinstance(before, UserError):
        return UserError(before.reason, f"{before.message}. Also, {message}", AGAIN_SECONDS)
    return WaitingError(Reason.KAFKA_UNREACHABLE, message, AGAIN_SECONDS)


async def withdraw_access(context: Context, refused: Sequence[User]) -> dict[Key, Exception]:
    """Delete the ACLs, passwords and quotas of Users whose namespace the cluster no longer allows.

    Returns an error for each User's condition. Their Secrets stay. An interrupted call can be repeated.
    """
    if not refused:
        return {}
    key = cluster_key(refused[0].spec.cluster_ref, refused[0].namespace)
    answers: dict[Key, Exception] = {user.key: _describe_withdrawal(key, user) for user in refused}
    applied = [user for user in refused if user.status.user_name == user_name(user)]
    if not applied:
        return answers
    try:
        await confirm_refusal(context, key, {user.namespace for user in applied})
        cluster, admin = await context.clusters.connect_for_cleanup(key, allow_standby=True)
        observed = await observe_users(admin, applied, cluster)
    except (KafkaError, WaitingError) as error:
        return answers | {user.key: _describe_failed_withdrawal(key, user, error) for user in applied}
    except KubeError as error:  # the revocations of other Users don't depend on that request
        return answers | {user.key: error for user in applied}
    results = await call_each(applied, lambda user: _withdraw(context, cluster, admin, user, observed[user.key]))
    for user, result in zip(applied, results, strict=True):
        if isinstance(result, (KafkaError, WaitingError)):
            answers[user.key] = _describe_failed_withdrawal(key, user, result)
        elif isinstance(result, Exception):
            answers[user.key] = result
    return answers


def find_namespace_refusal(
    context: Context, cluster: ClusterReference, namespace: str
) -> ClusterRefusesNamespaceError | None:
    """The error to report if the cluster doesn't allow the namespace; None if it does, or the cluster is unknown."""
    try:
        context.clusters.resolve(cluster, namespace)
    except ClusterRefusesNamespaceError as error:
        return error
    except WaitingError:
        return None
    return None


async def confirm_refusal(context: Context, key: Key, namespaces: Iterable[str]) -> None:
    """Read the MessagingCluster from the API server, and confirm that it allows none of these namespaces.

    Raises:
        ChangedError: it allows one of them, can't be read, or is being deleted.
        WaitingError: it has fields of a later release, which may allow more.
    """
    body = await context.kube.get(API_VERSION, key.kind, key.namespace, key.name)
    if body is not None and "deletionTimestamp" not in body["metadata"]:
        context.index.put(body)
        try:
            cluster: Cluster = parse(body)
        except InvalidSpecError:
            raise ChangedError(str(key)) from None
        if cluster.unknown:
            why = f"{key} has fields that this release of Sluice doesn't recognize ({', '.join(cluster.unknown)})"
            raise WaitingError(Reason.CLUSTER_REFUSES_NAMESPACE, why)
        if not any(allows_namespace(cluster, namespace) for namespace in namespaces):
            return
    raise ChangedError(str(key))


async def _withdraw(context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, observed: ObservedUser) -> None:
    await read_fresh(context, user)
    secrets = await secrets_of(context, user)
    if await delete_principal(context, cluster, admin, user, observed, secrets):
        message = (
            f"Sluice removed the ACLs, passwords and quotas of {principal(user_name(user))} from Kafka, because "
            f"{cluster.key} no longer allows objects from namespace {user.namespace}"
        )
        logger.warning("%s: %s", user.key, message)
        context.events.publish(user, "Warning", Reason.CLUSTER_REFUSES_NAMESPACE, message)
    for secret in secrets:
        await disown_secret(context, user, secret)
    written = user.status.model_copy(
        update={"user_name": None, "cluster_id": None, "tokens": None, "former_logins": []}
    )
    await conditions.write_status(context, user, written)


def _describe_withdrawal(cluster: Key, user: User) -> WaitingError:
    error = ClusterRefusesNamespaceError(cluster.namespace, cluster.name, user.namespace)
    error.message += ". Until then this User has no ACLs, passwords or quotas in Kafka; its Secret is kept"
    return error


def _describe_failed_withdrawal(cluster: Key, user: User, why: KafkaError | WaitingError) -> WaitingError:
    error = ClusterRefusesNamespaceError(cluster.namespace, cluster.name, user.namespace)
    error.message += f". This User still has access to Kafka, and Sluice will try again to remove it: {why.message}"
    error.retry_after = why.retry_after if isinstance(why, ChangedError) else AGAIN_SECONDS
    return error
