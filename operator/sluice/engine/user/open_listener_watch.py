"""Closes a cluster's open listeners if their User is missing or unsuitable, and reports their use in its status."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.listener import Listener
from sluice.api.objects import Cluster, Key, User, ready_condition
from sluice.api.open_listeners import OpenListenerStatus
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.broker_propagation_check import LoginBrokers
from sluice.engine.user.listener_marks import find_listener_user, list_kept_listeners, remove_forbidden_marks
from sluice.engine.user.unused_periods import UnusedPeriods
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.cluster.listeners.closed_listeners import explain_closed_listener, is_served_to_clients
from sluice.plan.cluster.listeners.open_listener_admission import FORBIDDEN
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.user.listener_marks import ListenerMark, listener_use_principal, marks_in
from sluice.plan.user.old_login_removal import to_minute
from sluice.plan.user.open_listener_use import assess_listener_use
from sluice.plan.user.open_listeners import (
    list_markable_listeners,
    list_open_listeners,
)
from sluice.plan.user.unused_period import choose_stored_period

_ASK_EVERY: Final = timedelta(seconds=30)
"""A cluster that changes is reconciled every few seconds, and a broker that doesn't answer delays each question."""


class OpenListenerWatch:
    """Builds a cluster's ``status.openListeners``, and has the cluster reconciled when one of their Users changes."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._asked: dict[Key, datetime] = context.index.make_cluster_cache()
        self._unused = UnusedPeriods(context.index, "MessagingCluster")
        context.index.subscribe(self._note_user_change)

    def _note_user_change(self, key: Key, _: IndexChange, before: Body | None, after: Body | None) -> None:
        if key.kind != "User" or _read_relevant_fields(before) == _read_relevant_fields(after):
            return
        for cluster in {cluster_key_of(body) for body in (before, after) if body is not None}:
            listeners = spec_of(self._context.index.get(cluster) or {}).get("listeners") or ()
            if cluster.namespace == key.namespace and any(entry.get("user") == key.name for entry in listeners):
                self._context.enqueue(cluster)

    def report_unchecked(self, cluster: Cluster) -> list[OpenListenerStatus]:
        """The status of the open listeners for as long as Kafka hasn't answered."""
        statuses = []
        for listener in list_open_listeners(cluster):
            before = _find_status(cluster, listener)
            was_marked = before is not None and before.closed is None and before.user == listener.user
            status = self._report_access(cluster, listener, is_marked=was_marked)
            statuses.append(assess_listener_use(status, {}, self._context.clock()))
        return statuses

    async def check(self, cluster: Cluster, admin: KafkaAdmin) -> list[OpenListenerStatus]:
        """Remove the marks that the listeners may not have, and return the status of each open listener.

        Raises:
            KafkaError: Kafka doesn't list or delete the marks.
        """
        marks: list[ListenerMark] = []
        for name in list_markable_listeners(cluster):
            marks += marks_in(await admin.describe_acls(name=name))
        marked = {mark.listener for mark in await remove_forbidden_marks(self._context, cluster, admin, marks)}
        statuses = []
        for listener in list_open_listeners(cluster):
            if listener.name not in marked:
                self._wake_user(cluster, listener)
            statuses.append(self._report_access(cluster, listener, is_marked=listener.name in marked))
        return await self._add_use(cluster, admin, statuses)

    def _find_user(self, cluster: Cluster, listener: Listener) -> User | None:
        return find_listener_user(self._context, Key("User", cluster.namespace, listener.user or ""))

    def _wake_user(self, cluster: Cluster, listener: Listener) -> None:
        """Have the User's reconciler write a mark that is missing, for example because somebody has deleted it."""
        user = self._find_user(cluster, listener)
        if user is None or waits_for_restore(cluster):
            return
        if listener.name in list_kept_listeners(self._context, cluster, user):
            self._context.enqueue(user.key)

    def _report_access(self, cluster: Cluster, listener: Listener, *, is_marked: bool) -> OpenListenerStatus:
        """The listener's previous status, with its present User and the reason that it allows nothing."""
        user = listener.user or ""
        closed = explain_closed_listener(cluster, listener, self._find_user(cluster, listener), is_marked=is_marked)
        if not is_marked and not self._context.settings.allow_open_listeners:
            closed = FORBIDDEN
        before = _find_status(cluster, listener) or OpenListenerStatus(name=listener.name, user=user)
        served_since = None
        if is_served_to_clients(cluster, listener):
            served_since = before.served_since or to_minute(self._context.clock())
        return before.model_copy(update={"user": user, "closed": closed, "served_since": served_since})

    async def _add_use(
        self, cluster: Cluster, admin: KafkaAdmin, statuses: Sequence[OpenListenerStatus]
    ) -> list[OpenListenerStatus]:
        now = self._context.clock()
        asked = self._asked.get(cluster.key)
        is_unchanged = list(statuses) == cluster.status.open_listeners
        if is_unchanged and asked is not None and now - asked < _ASK_EVERY:
            return list(statuses)
        brokers = LoginBrokers(admin)
        updated = []
        periods = {}
        for status in statuses:
            reports = await brokers.read_uses(listener_use_principal(status.name))
            latest = status.model_copy(update={"unused": self._unused.recall(cluster.key, status.name, status.unused)})
            assessed = assess_listener_use(latest, reports, self._context.clock())
            periods[status.name] = assessed.unused
            updated.append(assessed.model_copy(update={"unused": choose_stored_period(status.unused, assessed.unused)}))
            self._asked[cluster.key] = now
        self._unused.remember(cluster.key, periods)
        return updated


def _find_status(cluster: Cluster, listener: Listener) -> OpenListenerStatus | None:
    return next((entry for entry in cluster.status.open_listeners if entry.name == listener.name), None)


def _read_relevant_fields(user: Body | None) -> object:
    """The parts of a User that can change whether a listener may act as it."""
    if user is None:
        return None
    metadata = user["metadata"]
    ready = ready_condition(user)
    is_deleted = "deletionTimestamp" in metadata
    return metadata["uid"], metadata.get("generation"), is_deleted, ready.get("reason"), ready.get("observedGeneration")
