"""Decides whether an open listener may act as a User, and explains why not."""

from collections.abc import Collection
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.listener import Listener
from sluice.api.objects import Cluster, User, cluster_key, find_condition
from sluice.api.reasons import Reason
from sluice.plan.text import name_items
from sluice.plan.user.acl_and_quota_changes import ObservedUser, has_no_credentials, user_name
from sluice.plan.user.listener_marks import ListenerMark
from sluice.plan.user.login_names import placeholder_login

_REFUSALS: Final = (Reason.CONFLICT, Reason.INVALID_SPEC)


def list_open_listeners(cluster: Cluster) -> list[Listener]:
    """The listeners without authentication in the cluster's spec."""
    return [listener for listener in cluster.spec.listeners if listener.is_open]


def list_markable_listeners(cluster: Cluster) -> list[str]:
    """Names of the listeners that are open in the spec, or were until recently."""
    in_spec = {listener.name for listener in list_open_listeners(cluster)}
    served = {entry.name for entry in cluster.status.listeners if entry.is_open}
    reported = {entry.name for entry in cluster.status.open_listeners}
    return sorted(in_spec | served | reported)


def list_naming_listeners(cluster: Cluster, user: User) -> list[str]:
    """Names of the cluster's open listeners whose ``user`` refers to this object."""
    if user.namespace != cluster.namespace:
        return []
    return sorted(listener.name for listener in list_open_listeners(cluster) if listener.user == user.name)


def list_own_listeners(cluster: Cluster, user: User) -> list[str]:
    """Names of the open listeners that may act as this User, according to the two specs."""
    return [] if _explain_unfit_spec(cluster, user) else list_naming_listeners(cluster, user)


def may_have_lost_listener(cluster: Cluster, user: User, kept: Collection[str]) -> bool:
    """Whether another listener than those that the User keeps names it, or did so until recently."""
    if user.namespace != cluster.namespace:
        return False
    naming = set(list_naming_listeners(cluster, user))
    naming.update(entry.name for entry in cluster.status.listeners if entry.user == user.name)
    naming.update(entry.name for entry in cluster.status.open_listeners if entry.user == user.name)
    return bool(naming - set(kept))


def is_mark_allowed(cluster: Cluster, mark: ListenerMark, user: User | None) -> bool:
    """Whether a mark may remain in Kafka. ``user``: the object that its listener names, if there is one."""
    if user is None or explain_unfit_user(cluster, user) is not None:
        return False
    return mark.user == user_name(user) and mark.listener in list_naming_listeners(cluster, user)


def explain_unfit_user(cluster: Cluster, user: User) -> str | None:
    """The reason that a listener which names this User may not act as it; None if it may.

    A User that merely isn't ready keeps its listeners, just as other Users keep their credentials.
    """
    if (why := _explain_unfit_spec(cluster, user)) is not None:
        return why
    if (refusal := _find_refusal(user)) is not None:
        return f"User {user.name} was rejected with the reason {refusal}. See its Ready condition"
    return None


def _explain_unfit_spec(cluster: Cluster, user: User) -> str | None:
    if user.deleting:
        return f"User {user.name} is being deleted"
    if (other := cluster_key(user.spec.cluster_ref, user.namespace)) != cluster.key:
        return f"User {user.name} belongs to {other}. Set the listener's user field to a User of this cluster"
    if not has_no_credentials(user.spec):
        return (
            f"User {user.name} has authentication: {user.spec.authentication.value}. Set the listener's user field "
            "to a User with authentication: None"
        )
    return None


def _find_refusal(user: User) -> str | None:
    """The reason of the Ready condition, if Sluice has refused the User's present spec."""
    ready = find_condition(user, ConditionType.READY)
    if ready is None or ready.observed_generation != user.generation:
        return None
    return ready.reason if ready.reason in _REFUSALS else None


def is_placeholder_of(cluster: Cluster, user: User, observed: ObservedUser) -> bool:
    """Whether the principal's placeholder login shows that Sluice created it for such a User, which has no Secret."""
    is_fitting = has_no_credentials(user.spec) and user.namespace == cluster.namespace
    return is_fitting and placeholder_login(user_name(user)) in observed.logins


def warn_of_no_listener(cluster: Cluster, user: User) -> str:
    """A sentence if no listener names a User without credentials; otherwise empty."""
    if list_naming_listeners(cluster, user):
        return ""
    return (
        f"no listener of {cluster.key} refers to this User, so no client can use it. Set user: {user.name} on a "
        "listener with authentication: None, or delete this User"
    )


def describe_missing_credentials(user: User, listeners: Collection[str]) -> str:
    """The reason that a User with authentication None can't be rotated or revoked, with the alternatives."""
    if user.status.secret_name is not None:
        return (
            "this User's change to authentication: None hasn't been applied, so its previous credentials may still "
            "work. See its Ready condition, or undo the change and repeat this request"
        )
    if not listeners:
        return "a User with authentication: None has no credentials. To take away its access, remove its spec.acls"
    return (
        "a User with authentication: None has no credentials, and every client that can reach "
        f"{name_items('listener', sorted(listeners))} acts as this User. To take away their access, remove the "
        "User's spec.acls, restrict the listener's clientPeers, or remove the listener"
    )
