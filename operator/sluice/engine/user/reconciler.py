"""The User reconciler: credentials in a Secret, ACLs and quotas in Kafka. All due users of a cluster share requests."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Cluster, Key, User, find_condition
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.deletion_wait import DeletionWait
from sluice.engine.runtime.errors import ChangedError, ClusterNotReadyError, UserError, WaitingError
from sluice.engine.runtime.first_steps import (
    DueObjects,
    NameClaims,
    connect_to_cluster,
    find_name_conflicts,
    resolve_cluster,
)
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.runtime.steps import AnyStep, Scan, for_each, run_steps
from sluice.engine.runtime.tenants import body_of
from sluice.engine.user.access_removal import AccessRemoval, remove_dropped_acls
from sluice.engine.user.acl_lockout import OpenAccess
from sluice.engine.user.acls_and_quotas import all_acls, observe_users, require_for_spec
from sluice.engine.user.adoption import find_origin
from sluice.engine.user.backpressure import UserThrottle
from sluice.engine.user.broker_propagation_check import AclPropagation, LoginBrokers, explain_late_acls
from sluice.engine.user.client_restarts import record_clients, restart_clients
from sluice.engine.user.deletion import finalize_users
from sluice.engine.user.expiry import measure_expiry, warn_of_ending_logins
from sluice.engine.user.external_revocation_records import recall_audited_revocation
from sluice.engine.user.external_rotation import UserPrincipals
from sluice.engine.user.fixed_credentials import FixedCredentials
from sluice.engine.user.listener_marks import close_previous_listeners, open_own_listeners
from sluice.engine.user.logins import UserLogins
from sluice.engine.user.no_credentials import NoCredentials
from sluice.engine.user.offset_reset import OffsetReset
from sluice.engine.user.password_login_check import PasswordTrials
from sluice.engine.user.renames import add_rename_advice, take_over_users
from sluice.engine.user.revocation import REVOKED
from sluice.engine.user.secret import (
    NO_LISTENER_SECONDS,
    UserSecret,
    cache_cluster_secrets,
    delete_user_secret,
    find_own_secret,
    read_user_secret,
    secret_name,
)
from sluice.engine.user.step_values import UserScan, UserWork
from sluice.engine.user.tokens import end_previous_tokens, give_token_subject
from sluice.engine.user.unused_periods import UnusedPeriods
from sluice.engine.user.user_provided_password import REREAD_SECONDS, read_own_password
from sluice.journal.restore_record import RestoreRecords, RestoreStage
from sluice.kafka.principal_names import own_names
from sluice.kube.errors import KubeError
from sluice.plan.cluster.listeners.listener_choice import listener_problem
from sluice.plan.ownership import find_owners
from sluice.plan.standby.started import is_standby
from sluice.plan.tenant.prefixes import Tenancy, explain_refused_external
from sluice.plan.tenant.used_names import NameKind
from sluice.plan.user.acl_and_quota_changes import (
    desired_acls,
    has_external_credentials,
    has_no_credentials,
    principal,
    user_name,
)
from sluice.plan.user.acl_lockout import ExistingAcls
from sluice.plan.user.external_rotation import explain_unmanaged_principals, rotates_by_principals
from sluice.plan.user.login_names import is_login_of
from sluice.plan.user.refusal import explain_foreign_user, explain_refused_name, explain_unusable_none
from sluice.plan.user.renames import warn_of_inherited_names
from sluice.plan.user.scram import SCRAM

LONGEST_SLEEP: Final = 86_400.0
_LATE_BROKERS: Final = timedelta(seconds=10)
"""Interval of the checks whether all brokers know a User's ACLs by now."""


class UserReconciler:
    """Gives users their credentials, and exactly the ACLs and quotas of their specs."""

    kind = "User"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._open_access = OpenAccess(context)
        self._claims = NameClaims(context, self.kind)
        self._deletion_wait = DeletionWait(context, self.kind)
        self._throttle = UserThrottle(context)
        self._offset_reset = OffsetReset(context)
        self._trials = PasswordTrials(context)
        self._unused_periods = UnusedPeriods(context.index, self.kind)

    def lane(self, key: Key) -> str:
        """The queue lane of a User: the Users of one cluster are reconciled together."""
        return self._claims.lane(key)

    def _shared_steps(self) -> list[AnyStep[UserScan]]:
        """The steps that all due Users of a cluster pass together, so that they share requests."""
        return [
            resolve_cluster,
            for_each(_check_spec),  # the checks that need no Kafka come first, so that an outage hides no mistake
            _check_owners,
            for_each(_check_listener),
            for_each(_recheck_secret_name),
            lambda scan: connect_to_cluster(scan, allow_standby=True),
            for_each(_check_not_own),  # the connection shows whom Sluice logs in as
            self._observe_and_apply,
        ]

    async def _observe_and_apply(self, scan: UserScan) -> Results:
        async with self._context.clusters.logins_lock(scan.cluster.key):
            return await run_steps([_observe_kafka, _confirm_standby, for_each(self._apply_spec)], scan)

    def _own_steps(self) -> list[AnyStep[UserWork]]:
        """The steps that each User passes at its own pace, so that one that waits for a broker delays no other."""
        return [
            _check_support,
            self._read_secret,
            recall_audited_revocation,
            find_origin,  # before any change: the principal may be somebody else's
            close_previous_listeners,  # before ACLs change: anonymous clients never meet ACLs that aren't for them
            self._throttle.limit_quota,  # amends the spec that later steps apply
            read_own_password,
            record_clients,  # before the credentials that the clients have are replaced
            _choose_credentials,
            end_previous_tokens,  # before the login and ACLs change: a previous holder never meets new ACLs
            lambda work: work.credentials.provide(),  # before ACLs, likewise, and a revocation must not wait
            lambda work: work.credentials.grant_acls(),
            lambda work: work.credentials.finish(),
            give_token_subject,  # after ACLs: a new holder never meets previous ones
            open_own_listeners,  # likewise
            self._trials.check_password,
            restart_clients,  # once Secret and ACLs are complete
            self._write_status,
        ]

    async def reconcile(self, keys: Sequence[Key]) -> Results:
        """Reconcile due Users of one cluster, and return the result of each.

        Access is taken away before all steps, so also from Users that are paused or unreadable. Only the takeover
        from a renamed User comes earlier, because it brings the access and the requests to revoke it.
        """
        removal = AccessRemoval(self._context)
        try:
            stopped = await take_over_users(self._context, keys)
            stopped |= await removal.remove_due([key for key in keys if key not in stopped])
            results = await self._reconcile([key for key in keys if key not in stopped]) | stopped
            results |= await removal.report(results)
            return results | await self._throttle.finish(results)
        finally:
            for key in keys:
                measure_expiry(self._context, key)

    async def _reconcile(self, keys: Sequence[Key]) -> Results:
        context = self._context
        due = DueObjects[User](self._context, keys)
        for key in due.gone:
            self._claims.release(key)
            self._trials.cancel(key)
        results: Results = {**dict.fromkeys(keys, Outcome()), **due.unreadable}
        results |= await finalize_users(context, due.finalizing, self._deletion_wait)
        results |= await run_steps([for_each(_write_paused)], Scan(context, due.paused))
        # A shared request that fails must not keep revocations from being confirmed, or quotas from being restored.
        [applied] = await call_each([due.live], self._apply_all)
        if isinstance(applied, Exception):
            return results | {user.key: applied for user in due.live}
        return results | applied

    async def _apply_all(self, users: Sequence[User]) -> Results:
        with cache_cluster_secrets():
            scan = UserScan(
                context=self._context,
                resources=users,
                open_access=self._open_access,
                unused_periods=self._unused_periods,
                offset_reset=self._offset_reset,
            )
            return await run_steps(self._shared_steps(), scan)

    async def _apply_spec(self, scan: UserScan, user: User) -> Outcome | Exception:
        self._context.clusters.resolve(user.spec.cluster_ref, user.namespace)  # the namespace may be refused by now
        work = UserWork(context=self._context, resources=[user], scan=scan, observed=scan.observed[user.key])
        try:
            return (await run_steps(self._own_steps(), work))[user.key]
        except ChangedError:
            raise
        except KubeError, UserError, WaitingError:
            await remove_dropped_acls(scan, user)
            raise

    async def _read_secret(self, work: UserWork) -> None:
        user = work.user
        if has_external_credentials(user.spec):
            work.secret = UserSecret("", None)
        elif has_no_credentials(user.spec):  # a Secret from before may show that the principal is the User's
            previous = user.status.secret_name or secret_name(user)
            work.secret = UserSecret("", await find_own_secret(self._context, user, previous))
        else:
            work.secret = await read_user_secret(self._context, user)
        if not work.secret.password_is_applied:
            self._trials.cancel(work.user.key)

    async def _write_status(self, work: UserWork) -> Results:
        """Write the User's status with its ``Ready`` condition, and schedule its next reconciliation.

        If the name of the User's Secret has changed, the previous Secret is deleted first.
        """
        user = work.user
        status = work.status
        now = self._context.clock()
        settled = conditions.is_ready(user) and user.status.observed_generation == user.generation
        # This is a warning if some broker doesn't have the User's current ACLs yet.
        late_acls = await explain_late_acls(work.scan.admin, user, work.observed, settled=settled)
        ending_warnings, warn_at = warn_of_ending_logins(self._context, user, status.former_logins, now)
        work.check_times += warn_at
        work.notes += warn_of_inherited_names(user, status.secret_name)

        unchanged_fields = {
            "ignored_requests": user.status.ignored_requests,
            "revoked_passwords": user.status.revoked_passwords,
            "original_name": user.status.original_name,
        }
        ready = _build_ready_conditions(self._context, work, late_acls, ending_warnings, now)
        status = status.model_copy(update={"conditions": [*ready, *status.conditions], **unchanged_fields})
        previous_secret = user.status.secret_name
        if previous_secret and status.secret_name and previous_secret != status.secret_name:
            await delete_user_secret(self._context, user, previous_secret)
        # If Sluice is slowing the User, `add_limit` adds its rate limit and the condition `Slowed`.
        await conditions.write_status(self._context, user, self._throttle.add_limit(user, status))
        return {user.key: Outcome(_find_next_check(work, now, has_late_acls=bool(late_acls)))}


async def _write_paused(scan: Scan[User], user: User) -> None:
    revoked = user.status.next_login and user.status.next_login.others_ended
    await conditions.write_paused(scan.context, user, stopped=REVOKED if revoked else None)


async def _observe_kafka(scan: UserScan) -> None:
    users = scan.resources
    admin = scan.admin
    scan.cluster = scan.context.clusters.resolve(users[0].spec.cluster_ref, users[0].namespace)  # connecting takes time
    scan.observed = await observe_users(admin, users, scan.cluster)
    if scan.cluster.spec.external is not None:
        present = await all_acls(admin) or set()
        scan.existing = ExistingAcls(present.union(*(desired_acls(user.spec, user_name(user)) for user in users)))
    scan.cluster_id = await kafka_id(scan.cluster, admin)
    scan.propagation = AclPropagation(admin)
    scan.brokers = LoginBrokers(admin)


async def _confirm_standby(scan: UserScan) -> Results:
    """Before Users lose ACLs, check that the cluster's status isn't from a backup that is older than the promotion."""
    states = (state for observed in scan.observed.values() for state in (observed, *observed.principals.values()))
    if not is_standby(scan.cluster) or not any(state.acls for state in states):
        return {}
    record = await RestoreRecords(scan.admin, scan.context.fence).read()
    if record is None or record.stage is not RestoreStage.ENDED:
        return {}
    error = ClusterNotReadyError(scan.cluster.namespace, scan.cluster.name, "its status.restore is outdated")
    return {user.key: error for user in scan.resources}


async def _check_support(work: UserWork) -> None:
    await require_for_spec(work.scan.admin, work.user, work.observed)


async def _choose_credentials(work: UserWork) -> None:
    """Set ``work.credentials`` to the implementation that manages this User's kind of credentials."""
    if has_no_credentials(work.user.spec):
        work.credentials = NoCredentials(work)
    elif rotates_by_principals(work.user, work.scan.cluster, work.observed):
        work.credentials = UserPrincipals(work)
    elif (why := explain_unmanaged_principals(work.user, work.observed)) is not None:
        raise UserError(Reason.INVALID_SPEC, why)
    elif work.scan.cluster.status.logins and not has_external_credentials(work.user.spec):
        work.credentials = UserLogins(work)
    else:
        work.credentials = FixedCredentials(work)


def _build_ready_conditions(
    context: Context, work: UserWork, late_acls: str | None, ending: Sequence[str], now: datetime
) -> list[Condition]:
    """The conditions of an applied User. A refused password, closed listeners or late ACLs make it unready."""
    user = work.user
    closed = work.closed_listeners
    why_closed = closed.message if closed else None
    message = ". ".join(filter(None, [work.password_refusal, why_closed, late_acls, *ending, *work.notes]))
    applied = _applied_conditions(context, user, message)
    if applied[0].status != "True":
        return applied
    if work.password_refusal:
        return conditions.stalled_conditions(user, now, Reason.PASSWORD_REFUSED, message)
    if closed:
        return conditions.reconciling_conditions(user, now, closed.reason, message)
    if late_acls:
        return conditions.reconciling_conditions(user, now, Reason.KAFKA_UNREACHABLE, message)
    return applied


def _find_next_check(work: UserWork, now: datetime, *, has_late_acls: bool) -> float | None:
    """Seconds until the User has to be reconciled again, if anything is due."""
    times = [time for time in work.check_times if time]
    if work.user.spec.password_secret_ref:
        times.append(now + timedelta(seconds=REREAD_SECONDS))
    if has_late_acls:
        times.append(now + _LATE_BROKERS)
    if not times:
        return None
    return min(LONGEST_SLEEP, max(1.0, (min(times) - now).total_seconds()))


def _applied_conditions(context: Context, user: User, message: str) -> list[Condition]:
    """Conditions of an applied User. It isn't ready if ``spec.tenants`` denies it some ACLs of its spec."""
    cluster = context.clusters.resolve(user.spec.cluster_ref, user.namespace)
    now = context.clock()
    reason = Reason.READY
    if is_standby(cluster):
        waits = f"{cluster.key} is a standby, so this User gets its ACLs when that cluster is promoted"
        reason = Reason.STANDBY
        message = ". ".join(filter(None, [waits, message]))
    limits = Tenancy(cluster).of(user.namespace)
    outside = limits.outside(body_of(user)) if limits else []
    if limits is None or not outside:
        return conditions.ready_conditions(user, now, message, reason=reason)
    in_acls = [name for name in outside if name.noun is not NameKind.PRINCIPAL]
    if not in_acls:
        note = (
            f"{principal(user_name(user))} keeps working, but a new User couldn't use this name: "
            f"{limits.refusal(outside)}"
        )
        return conditions.ready_conditions(user, now, ". ".join(filter(None, [message, note])), reason=reason)
    why = f"{limits.refusal(in_acls)}. Until then this User's ACLs apply only to names that its namespace may use"
    if all(condition.reason != Reason.OUTSIDE_TENANT.value for condition in user.status.conditions):
        context.events.publish(user, "Warning", Reason.OUTSIDE_TENANT, why)
    return conditions.stalled_conditions(user, now, Reason.OUTSIDE_TENANT, ". ".join(filter(None, [why, message])))


async def _check_spec(scan: UserScan, user: User) -> None:
    """Raise a `UserError` if the name, or something else in the spec, isn't allowed for this namespace."""
    cluster = scan.cluster
    name = user_name(user)
    why = explain_refused_name(user.spec, name)
    if why is not None:
        raise UserError(Reason.INVALID_SPEC, why)
    why = explain_unusable_none(user.spec, user.namespace, cluster)
    if why is not None:
        raise UserError(Reason.INVALID_SPEC, why)
    if user.namespace != cluster.namespace and (why := explain_foreign_user(user.spec)) is not None:
        raise UserError(Reason.INVALID_SPEC, why)
    is_new = user.status.user_name is None and user.status.origin is None
    if is_new and (why := explain_refused_external(cluster, user.namespace, user.spec)) is not None:
        raise UserError(Reason.INVALID_SPEC, why)
    _check_name(cluster, user)


async def _check_owners(scan: UserScan) -> Results:
    """Refuse Users whose name in Kafka belongs to another object."""
    claimants = scan.context.index.claiming(scan.cluster.key, "User", map(user_name, scan.resources))
    conflicts = find_name_conflicts(scan, user_name, claimants)
    owners = find_owners(claimants, scan.cluster) if conflicts else {}
    for user in scan.resources:
        conflict = conflicts.get(user.key)
        if isinstance(conflict, UserError):
            conflicts[user.key] = add_rename_advice(scan.context, user, owners[user_name(user)], conflict)
    return conflicts


async def _check_listener(scan: UserScan, user: User) -> None:
    """Check that the cluster has a listener for the User's kind of authentication.

    Raises:
        UserError: the external cluster can't accept such credentials.
        WaitingError: the cluster doesn't have the listener that the spec names yet.
    """
    cluster = scan.cluster
    listener = user.spec.listener
    if listener is not None and (why := listener_problem(cluster, listener, user.spec.authentication)) is not None:
        if cluster.spec.external is not None:
            raise UserError(Reason.INVALID_SPEC, why)
        raise WaitingError(Reason.INVALID_SPEC, why, NO_LISTENER_SECONDS)
    if cluster.spec.external is not None and user.spec.authentication is AuthenticationType.TLS:
        raise UserError(
            Reason.INVALID_SPEC,
            f"MessagingCluster {cluster.name} is external, so Sluice can't sign certificates that it trusts: use"
            f" authentication: {SCRAM}",
        )


async def _recheck_secret_name(scan: UserScan, user: User) -> None:
    """Raise a `UserError` if a new User still waits for the name of its Secret.

    That is checked every few seconds, and the later steps may list all ACLs. A User with a principal has to pass them,
    because it may have ACLs to lose.
    """
    ready = find_condition(user, ConditionType.READY)
    if ready is None or ready.reason != Reason.CONFLICT.value or user.status.user_name is not None:
        return
    if not has_external_credentials(user.spec) and not has_no_credentials(user.spec):
        await read_user_secret(scan.context, user)


async def _check_not_own(scan: UserScan, user: User) -> None:
    """Raise a `UserError` if the principal is the one that Sluice logs in as."""
    if any(is_login_of(user_name(user), own) for own in own_names(scan.admin.settings)):
        raise UserError(
            Reason.INVALID_SPEC,
            f"{user_name(user)} is the user name with which Sluice itself logs in to this cluster, so changing its "
            "password or ACLs would lock Sluice out. Create a User with another userName",
        )


def _check_name(cluster: Cluster, user: User) -> None:
    """Raise a `UserError` if a new principal's name is outside the prefixes of the User's tenant.

    An existing principal stays: its name gives no permissions, and another name would be another login for all its
    clients.
    """
    limits = Tenancy(cluster).of(user.namespace)
    if limits is None or user.status.user_name == user_name(user):
        return
    if names := [name for name in limits.outside(body_of(user)) if name.noun is NameKind.PRINCIPAL]:
        raise UserError(Reason.OUTSIDE_TENANT, f"{limits.refusal(names)}. Sluice doesn't create this principal")
