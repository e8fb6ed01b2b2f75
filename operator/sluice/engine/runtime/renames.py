"""Find the Users and ConsumerGroups that are being renamed, and give a successor the status of the old object.

The successor's reconciliation copies the status, because only it may write there. Until then, the old object keeps its
finalizer, and counts as if it weren't deleted.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice.api.objects import AnyResource, Cluster, Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import call_each, cluster_key_of, get_readable, get_readable_parts
from sluice.engine.runtime.deletion_grace import is_in_grace
from sluice.engine.runtime.errors import ChangedError, WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.reconciler import Context
from sluice.plan.ownership import find_owners, has_in_kafka, name_in_kafka
from sluice.plan.renames import may_succeed, order_by_deletion
from sluice.plan.user.renames import explain_unfit_successor

_ABOUT_THE_OBJECT: Final = ("conditions", "observedGeneration")
"""The fields of a status that a successor doesn't get."""


@dataclass(frozen=True)
class Rename[ResourceT: AnyResource]:
    """An object and its successor. ``is_taken_over``: the old object is deleted, and the new one has its status."""

    old: ResourceT
    new: ResourceT
    cluster: Cluster
    is_taken_over: bool

    @property
    def is_due(self) -> bool:
        """Whether the old object is deleted, and waits for its successor to take over."""
        return self.old.deleting and not self.is_taken_over


def list_renames(context: Context, key: Key) -> list[Rename[Any]]:
    """Find the renames among all objects that claim the same name in Kafka as this one, the latest one first.

    In a rename, an old object manages the group or user in Kafka, and a new object is going to take it over.
    """
    body = context.index.get(key)
    if body is None:
        return []
    name = name_in_kafka(body)
    claimants = context.index.claiming(cluster_key_of(body), key.kind, [name])
    if len(claimants) < 2:
        return []
    cluster = get_readable_parts(context, cluster_key_of(body))
    if cluster is None:
        return []

    renames: list[Rename[Any]] = []
    for old_body in sorted(claimants, key=order_by_deletion, reverse=True):
        old = get_readable_parts(context, key_of(old_body))
        if old is None or _is_finalized(old) or not has_in_kafka(old_body, name):
            continue
        # If several objects can succeed the old one, the successor is the one that would own the name among them.
        candidates = [new for new in claimants if may_succeed(old_body, new, cluster)]
        fitting = [new for new in candidates if _fits(old, get_readable(context, key_of(new)), cluster)]
        successor = get_readable(context, find_owners(fitting, cluster)[name]) if fitting else None
        if successor is not None:
            is_taken_over = any(has_in_kafka(new, name) for new in fitting)
            renames.append(Rename(old, successor, cluster, is_taken_over))
        elif (later := _find_due_rename(renames, old.namespace)) is not None:
            renames.append(replace(later, old=old))  # the object's own successor is being renamed in turn
    return renames


def _find_due_rename(renames: Iterable[Rename[Any]], namespace: str) -> Rename[Any] | None:
    return next((rename for rename in renames if rename.is_due and rename.old.namespace == namespace), None)


def _is_finalized(resource: AnyResource) -> bool:
    return resource.deleting and finalizer_of(resource.key.kind) not in resource.finalizers


def _fits(old: AnyResource, new: AnyResource | None, cluster: Cluster) -> bool:
    if new is None:
        return False
    return old.key.kind != "User" or explain_unfit_successor(old, new, cluster) is None


def list_other_names(context: Context, key: Key) -> list[Key]:
    """The keys of the object's successor and of the objects that it succeeds. References to them apply to it too."""
    renames = list_renames(context, key)
    successors = [rename.new.key for rename in renames if rename.old.key == key]
    predecessors = [rename.old.key for rename in renames if rename.new.key == key]
    return [*successors, *predecessors]


def follow_rename[ResourceT: AnyResource](context: Context, resource: ResourceT) -> ResourceT:
    """The object that is in charge of this object's group or user: the old one until the new one has taken over."""
    renames = list_renames(context, resource.key)
    for rename in renames:
        if resource.key in (rename.old.key, rename.new.key):
            latest = next(other for other in renames if other.new.key == rename.new.key)
            in_charge: ResourceT = latest.new if latest.is_taken_over else replace(latest.old, deleting=False)
            return in_charge
    if is_in_grace(context, resource):
        return replace(resource, deleting=False)
    return resource


def require_takeover(context: Context, key: Key) -> None:
    """Raise a `WaitingError` while a successor has yet to take over this deleted object's group or user."""
    for rename in list_renames(context, key):
        if rename.is_due:
            raise wait_for_successor(context, rename)


def wait_for_successor(context: Context, rename: Rename[Any]) -> WaitingError:
    """Have the successor reconciled, and return the error with which the old object waits for that."""
    context.enqueue(rename.new.key)
    message = f"{rename.new.key} is taking over from this object. If that takes a long time, see its Ready condition"
    return WaitingError(Reason.PROGRESSING, message)


async def run_for_successors(
    context: Context, keys: Iterable[Key], take_over: Callable[[Context, Rename[Any]], Awaitable[None]]
) -> dict[Key, Exception]:
    """Call ``take_over`` for each rename whose new object is among ``keys``. Returns the errors by that object."""

    async def run(key: Key) -> None:
        for old_key in list_other_names(context, key):
            # The call for another old object may have changed the successor.
            for rename in list_renames(context, key):
                if (rename.old.key, rename.new.key) == (old_key, key):
                    await take_over(context, rename)

    renamed = [key for key in keys if list_renames(context, key)]
    answers = zip(renamed, await call_each(renamed, run), strict=True)
    return {key: error for key, error in answers if error is not None}


async def inherit_status(context: Context, rename: Rename[Any], message: str, more: Mapping[str, Any]) -> None:
    """Copy the old object's status to its successor, together with ``more`` fields, and report that in an Event.

    Raises:
        ChangedError: one of the objects is gone.
    """
    old_body = context.index.get(rename.old.key)
    if old_body is None:
        raise ChangedError(str(rename.old.key))
    fields = {name: value for name, value in old_body["status"].items() if name not in _ABOUT_THE_OBJECT}
    # The successor's Conflict must end in the same write, because an open listener is closed for a rejected User.
    progressing = conditions.reconciling_conditions(rename.new, context.clock(), Reason.PROGRESSING, message)
    fields["conditions"] = [condition.manifest() for condition in progressing]
    await conditions.write_fields(context, rename.new, {**fields, **more})
    context.events.publish(rename.new, "Normal", "TakenOver", message)
