"""Backpressure on Users. Their reconciler stays the only writer of their quotas, and derives them from the groups.

A User has its spec's quota unless an existing group asks for a lower one. So nothing has to be undone for a deleted
group. ``status.slowed`` is written before Kafka gets a limit: a User that is paused or fails later
can still get its quota back. An external MessagingCluster has a finalizer meanwhile
(`sluice.engine.cluster.external`), since its Kafka outlives it.
"""

import asyncio
import dataclasses
import logging
from collections.abc import Sequence
from typing import Final

from sluice.api.backpressure import Cause, Slowed
from sluice.api.base import ConditionType
from sluice.api.body import Body, status_of
from sluice.api.objects import Cluster, Key, User, cluster_key, find_condition
from sluice.api.reasons import Reason
from sluice.api.user import Quotas, UserStatus
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import call_each, get_readable, get_readable_parts
from sluice.engine.runtime.deletion import LAST_TRY_SECONDS
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.runtime.renames import follow_rename, list_other_names
from sluice.engine.user.acls_and_quotas import restore_quota
from sluice.engine.user.step_values import UserWork
from sluice.kafka.errors import KafkaError
from sluice.observability.metrics import Labels
from sluice.plan.backpressure import user_quota
from sluice.plan.backpressure.user_quota import PRODUCER_RATE, QuotaDemand, describe_leftover_quota, find_quota_demand
from sluice.plan.ownership import allows_namespace
from sluice.plan.read_only import is_read_only, says_read_only
from sluice.plan.user.acl_and_quota_changes import user_name

_RETRY_SECONDS: Final = 15.0


logger = logging.getLogger(__name__)

LIMIT_KEPT: Final = "LimitKept"


class UserThrottle:
    """Lowers the produce quotas of Users when ConsumerGroups ask for backpressure, and reports that."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._groups: dict[Key, set[Key]] = {}
        """For each User, the groups whose status asks to limit it."""
        self._decided: dict[Key, tuple[Slowed, list[QuotaDemand]]] = {}
        """Limits chosen in the running reconciliations, with the demands behind them."""
        self._announced: dict[Key, set[Key]] = {}
        """For each slowed User, the groups that its condition reports. After a restart, all count as reported."""
        for key in context.index.keys("ConsumerGroup"):
            self._note_group_change(key, IndexChange.OBJECT, None, context.index.get(key))
        context.index.subscribe(self._note_group_change)

    def _note_group_change(self, key: Key, _: IndexChange, before: Body | None, after: Body | None) -> None:
        """Reconcile the Users on which a changed group has, or had, a limit."""
        if key.kind != "ConsumerGroup":
            return
        limited_before = _list_limited_users(before)
        limited_now = _list_limited_users(after)
        for user in limited_before | limited_now:
            groups = self._groups.pop(user, set()) - {key}
            if user in limited_now:
                groups.add(key)
            if groups:
                self._groups[user] = groups
            else:
                self._announced.pop(user, None)
            for name in (user, *list_other_names(self._context, user)):
                self._context.enqueue(name)

    def _list_demands(self, user: User, cluster: Cluster) -> list[QuotaDemand]:
        """Return the quotas that ConsumerGroups with backpressure demand for this User, at most one for each group.

        Groups that refer to the User by its name before or after a rename are included.
        """
        context = self._context
        other_names = list_other_names(context, user.key)
        group_keys = {group for key in (user.key, *other_names) for group in self._groups.get(key, ())}
        demands: dict[Key, QuotaDemand] = {}
        for key in sorted(group_keys):
            group = get_readable(context, key)
            if group is None or not allows_namespace(cluster, group.namespace):
                continue
            if demand := find_quota_demand(follow_rename(context, group), user, context.clock(), other_names):
                demands[demand.group] = demand
        return list(demands.values())

    async def limit_quota(self, work: UserWork) -> None:
        """Step: lower ``producerByteRate`` in the User's in-memory spec to the limit that groups ask for.

        The limit is first recorded in ``status.slowed``, so that it can be removed even if the User fails later. Later
        steps apply the changed spec in ``work.resources`` to Kafka.
        """
        user = work.user
        admin = work.scan.admin
        cluster = work.scan.cluster
        cluster_id = work.scan.cluster_id
        before = user.status.slowed
        status = user.status
        self._decided.pop(user.key, None)
        if is_read_only(cluster) or (status.user_name, status.cluster_id) != (user_name(user), cluster_id):
            return
        demands = self._list_demands(user, cluster)
        if not demands:
            return
        # On an external cluster, the login is the principal that clients use.
        name = status.login.name if status.login and cluster.spec.external else user_name(user)
        in_kafka = (await admin.describe_user_quotas([name])).get(name, {}).get(PRODUCER_RATE)
        slowed = user_quota.next_quota(demands, user_quota.own_rate(user), before, in_kafka, self._context.clock())
        if slowed is None:
            return
        if slowed != before:
            await conditions.write_fields(
                self._context, user, {"slowed": slowed.model_dump(mode="json", by_alias=True)}
            )
        if cluster.spec.external is not None:
            await add_finalizer(self._context, cluster)
        self._decided[user.key] = slowed, demands
        quotas = (user.spec.quotas or Quotas()).model_copy(update={"producer_byte_rate": slowed.bytes_per_second})
        work.resources = [dataclasses.replace(user, spec=user.spec.model_copy(update={"quotas": quotas}))]

    def add_limit(self, user: User, status: UserStatus) -> UserStatus:
        """Add the limit and the condition ``Slowed`` to a status, after Kafka has accepted the User's quotas."""
        if user.key not in self._decided:
            self._report_release(user)
            return status
        now = self._context.clock()
        (slowed, demands) = self._decided[user.key]
        slowed = slowed.model_copy(update={"lowered_at": slowed.lowered_at or now})
        is_for_disk = any(demand.cause is Cause.DISK for demand in demands)
        reason = Reason.DISK_FILLING if is_for_disk else Reason.LAGGING
        message = user_quota.describe_slowdown(slowed, demands)
        demanding = {demand.group for demand in demands}
        # Without a record of earlier announcements, as after a restart, no group counts as new.
        new_groups = demanding - self._announced.get(user.key, demanding)
        self._announced[user.key] = demanding
        if new_groups or find_condition(user, ConditionType.SLOWED) is None:
            self._context.events.publish(user, "Warning", Reason.SLOWED, message)
        labels = (user.namespace, user.spec.cluster_ref.name, user.name)
        groups: list[Labels] = [(*labels, demand.group.namespace, demand.group.name) for demand in demands]
        series = dict.fromkeys(groups, float(slowed.bytes_per_second))
        self._context.metrics.replace(user.key, self._context.metrics.user_slowed, series)
        slowed_conditions = conditions.stamp_conditions(
            user, now, [conditions.make_condition(ConditionType.SLOWED, True, reason, message)]
        )
        return status.model_copy(update={"slowed": slowed, "conditions": [*status.conditions, *slowed_conditions]})

    def _report_release(self, user: User) -> None:
        if user.status.slowed is not None:
            self._context.metrics.replace(user.key, self._context.metrics.user_slowed, {})
            message = "backpressure has ended, and this User's normal quotas apply again"
            self._context.events.publish(user, "Normal", Reason.RELEASED, message)

    async def finish(self, results: Results) -> Results:
        """Schedule the next check of slowed Users, and release those that weren't applied. Returns changed results."""
        changed: Results = {}
        to_release: list[User] = []
        for key, result in results.items():
            decided = self._decided.pop(key, None)
            if decided is not None and isinstance(result, Outcome):
                seconds = user_quota.next_quota_check(*decided, self._context.clock())
                changed[key] = Outcome(min(seconds, result.requeue_after or seconds))
            elif "slowed" in status_of(self._context.index.get(key) or {}):
                user = get_readable_parts(self._context, key)
                if user is not None and not user.deleting:
                    to_release.append(user)
        for user, answer in zip(to_release, await call_each(to_release, self._release), strict=True):
            # False means that the limit remains, and an exception means that removing it has failed.
            if answer is not True:
                changed[user.key] = _retry_soon(results[user.key], answer or None)
        return changed

    async def _release(self, user: User) -> bool:
        """Restore the quota of a paused or failing User, unless a group still needs the limit; True if restored."""
        slowed = user.status.slowed
        key = cluster_key(user.spec.cluster_ref, user.namespace)
        if slowed is not None and user.status.user_name == user_name(user):
            obstacle = find_quota_obstacle(self._context, key)
            if obstacle is not None:
                await self._report_kept_limit(user, obstacle[0], describe_leftover_quota(user, slowed, obstacle[1]))
                return False
            cluster, admin = await self._context.clusters.connect_for_cleanup(key, allow_standby=True)
            needed = any(demand.rate <= slowed.bytes_per_second for demand in self._list_demands(user, cluster))
            if needed and not user.paused and not cluster.deleting:
                return False
            await restore_quota(cluster, admin, user)
        kept = [entry for entry in user.status.conditions if entry.type != ConditionType.SLOWED.value]
        await conditions.write_fields(
            self._context, user, {"slowed": None, "conditions": [entry.manifest() for entry in kept]}
        )
        self._report_release(user)
        return True

    async def _report_kept_limit(self, user: User, reason: Reason, message: str) -> None:
        if any(condition.message == message for condition in user.status.conditions):
            return
        kept = [entry for entry in user.status.conditions if entry.type != ConditionType.SLOWED.value]
        kept_limit = conditions.make_condition(ConditionType.SLOWED, True, reason, message)
        written = [*kept, *conditions.stamp_conditions(user, self._context.clock(), [kept_limit])]
        await conditions.write_fields(self._context, user, {"conditions": [entry.manifest() for entry in written]})
        self._context.events.publish(user, "Warning", LIMIT_KEPT, message)


def _list_limited_users(group: Body | None) -> set[Key]:
    """The Users on which a group's status has a limit."""
    users: Sequence[Body] = (status_of(group or {}).get("backpressure") or {}).get("users") or ()
    return {Key("User", user["namespace"], user["name"]) for user in users if "bytesPerSecond" in user}


def _retry_soon(result: Outcome | Exception, error: Exception | None) -> Outcome | Exception:
    """Change the result of a User that still has its limit, so that it is reconciled again soon."""
    if isinstance(result, UserError):
        return UserError(result.reason, result.message, _RETRY_SECONDS)
    if isinstance(result, Exception):
        return result
    if error is None or isinstance(error, (KafkaError, WaitingError)):
        return Outcome(_RETRY_SECONDS)
    return error


async def end_last_backpressure(context: Context, user: User) -> None:
    """Restore the quota of a slowed User that is deleted with its cluster; on failure, publish an Event."""
    slowed = user.status.slowed
    key = cluster_key(user.spec.cluster_ref, user.namespace)
    if slowed is None:
        return
    obstacle = find_quota_obstacle(context, key)
    if obstacle is not None:
        why = obstacle[1]
    else:
        try:
            async with asyncio.timeout(LAST_TRY_SECONDS):
                await restore_quota(*await context.clusters.connect_for_cleanup(key, allow_standby=True), user)
                return
        except KafkaError, WaitingError, TimeoutError:
            why = f"{key} was deleted, and Sluice's last attempt to remove the limit failed"
    message = describe_leftover_quota(user, slowed, why)
    logger.warning("%s: %s", user.key, message)
    context.events.publish(user, "Warning", LIMIT_KEPT, message)


def find_quota_obstacle(context: Context, cluster: Key) -> tuple[Reason, str] | None:
    """Reason and message if the cluster is deleted or read-only, so that no quota can be changed; else None."""
    body = context.index.get(cluster)
    if body is None:
        return Reason.CLUSTER_NOT_FOUND, f"{cluster} was deleted"
    return (Reason.READ_ONLY, f"{cluster} is read-only (spec.external.readOnly)") if says_read_only(body) else None
