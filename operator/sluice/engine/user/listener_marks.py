"""Writes and removes the marker ACLs (*marks*) that let an open listener act as a User.

A mark is written only after the User's ACLs are complete, and is removed when the listener may no longer act as that
principal.
"""

import logging
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace

from sluice.api.base import API_VERSION
from sluice.api.objects import Cluster, InvalidSpecError, Key, User, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable_parts
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.renames import follow_rename, list_other_names
from sluice.engine.user.step_values import UserWork
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.cluster.listeners.open_listener_admission import FORBIDDEN
from sluice.plan.cluster.listeners.open_listener_support import explain_missing_support
from sluice.plan.problem import Problem
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.text import name_items
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, user_name
from sluice.plan.user.listener_marks import ListenerMark, marks_in
from sluice.plan.user.open_listeners import is_mark_allowed, list_open_listeners, list_own_listeners

logger = logging.getLogger(__name__)


def list_kept_listeners(context: Context, cluster: Cluster, user: User) -> list[str]:
    """Names of the listeners that may act as the User. There are none if the chart forbids open listeners."""
    if not context.settings.allow_open_listeners:
        return []
    # While a User is renamed, a listener that is open already may refer to either name.
    keys = [user.key, *list_other_names(context, user.key)]
    return [name for key in keys for name in list_own_listeners(cluster, replace(user, key=key))]


def find_listener_user(context: Context, key: Key) -> User | None:
    """The User that a listener refers to. During a rename, it has the state of the object that is in charge."""
    user = get_readable_parts(context, key)
    if user is None:
        return None
    in_charge = follow_rename(context, user)
    # Under another object name, the default of userName would be another principal.
    spec = in_charge.spec.model_copy(update={"user_name": user_name(in_charge)})
    return replace(in_charge, key=key, spec=spec)


async def close_previous_listeners(work: UserWork) -> None:
    """Step: remove the marks of the listeners that may no longer act as the User. On a standby, none may."""
    cluster = work.scan.cluster
    kept = [] if waits_for_restore(cluster) else list_kept_listeners(work.context, cluster, work.user)
    await close_listeners_of(work.context, cluster, work.scan.admin, work.user, work.observed, kept)


async def close_listeners_of(
    context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, observed: ObservedUser, kept: Collection[str]
) -> None:
    """Remove the marks that map other listeners than ``kept`` to the User's principal."""
    previous = [ListenerMark(listener, user_name(user)) for listener in observed.listeners if listener not in kept]
    if not previous:
        return
    await read_fresh(context, user)
    await read_fresh(context, cluster)
    await _remove_marks(cluster, admin, previous)
    context.enqueue(cluster.key)


async def open_own_listeners(work: UserWork) -> None:
    """Step: let the open listeners that refer to the User act as its principal.

    A listener is opened by a mark, which is an ACL that maps the listener to the principal. A mark for another
    principal is removed first. If the listeners can't be opened, ``work.closed_listeners`` gets the reason.
    """
    context = work.context
    cluster = work.scan.cluster
    admin = work.scan.admin
    user = work.user
    own = list_own_listeners(cluster, user)
    if not own or waits_for_restore(cluster):
        return
    if not context.settings.allow_open_listeners:
        message = f"{name_items('listener', own, 'allow')} nothing, because {FORBIDDEN}"
        work.closed_listeners = Problem(Reason.CLUSTER_NOT_READY, message, waiting=True)
        return
    missing = [name for name in own if name not in work.observed.listeners]
    if not missing:
        return
    why = explain_missing_support(cluster)
    if why is not None:
        message = f"{name_items('listener', missing, 'allow')} nothing yet: {why}"
        work.closed_listeners = Problem(Reason.OPEN_LISTENERS_PENDING, message, waiting=True)
        return
    await read_fresh(context, user)
    await read_fresh(context, cluster)
    for listener in missing:
        mark = ListenerMark(listener, user_name(user))
        present = marks_in(await admin.describe_acls(name=listener))
        await _remove_marks(cluster, admin, [other for other in present if other != mark])
        await admin.create_acls([mark.acl])
        logger.info("%s: listener %s now acts as %s", cluster.key, listener, principal(mark.user))
        # Brokers receive a new ACL from the controllers with a delay.
        await work.scan.propagation.wait(mark.acl)
    context.enqueue(cluster.key)


async def remove_forbidden_marks(
    context: Context, cluster: Cluster, admin: KafkaAdmin, marks: Sequence[ListenerMark]
) -> list[ListenerMark]:
    """Remove the marks that the cluster and its Users don't allow, whether or not they have a User. Returns the rest.

    Raises:
        ChangedError: the cluster's spec has changed in the meantime.
    """
    named = {listener.name: listener.user for listener in list_open_listeners(cluster)}
    forbidden = []
    for mark in marks:
        name = named.get(mark.listener)
        if name is None or not await _is_allowed(context, cluster, mark, Key("User", cluster.namespace, name)):
            forbidden.append(mark)
    if forbidden:
        await read_fresh(context, cluster)
        await _remove_marks(cluster, admin, forbidden)
    return [mark for mark in marks if mark not in forbidden]


async def _is_allowed(context: Context, cluster: Cluster, mark: ListenerMark, user: Key) -> bool:
    if not context.settings.allow_open_listeners:
        return False
    if is_mark_allowed(cluster, mark, find_listener_user(context, user)):
        return True
    # Closing a listener stops its clients, and the index may be incomplete, as after the operator's start.
    body = await context.kube.get(API_VERSION, user.kind, user.namespace, user.name)
    with suppress(InvalidSpecError):
        return body is not None and is_mark_allowed(cluster, mark, parse(body, to_stop=True))
    return False


async def _remove_marks(cluster: Cluster, admin: KafkaAdmin, marks: Sequence[ListenerMark]) -> None:
    await admin.delete_acls([mark.acl for mark in marks])
    for mark in marks:
        logger.info("%s: listener %s no longer acts as %s", cluster.key, mark.listener, principal(mark.user))
