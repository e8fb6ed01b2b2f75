"""Builds status conditions in the same way for all kinds, and writes a status only if it has changed."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, Condition, ConditionType, Status
from sluice.api.body import status_of
from sluice.api.objects import KINDS, AnyResource, Resource, has_true_condition, key_of, known_status
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.measurements import UNCHECKED, clear_measured_fields, list_unmeasured
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ConflictError, NotFoundError
from sluice.plan.admission.spec_mistakes import describe_stored_mistakes
from sluice.plan.problem import Problem
from sluice.plan.times import format_time as format_time

_TRIES: Final = 5
"""Attempts to write a status that is being changed concurrently."""
_PROGRESS_TYPES: Final = frozenset({"Ready", "Reconciling", "Stalled", "Planned", "Suspended", "Complete", "Failed"})
"""Condition types that report an object's progress. The metric of ``Ready`` covers them."""
_TRUE_IN_TROUBLE: Final = frozenset({ConditionType.STUCK, ConditionType.BACKPRESSURE, ConditionType.SLOWED})
"""Types of conditions that are False while all is well. All others are True then."""


def make_condition(type_: ConditionType, is_true: bool | None, reason: Reason, message: str = "") -> Condition:
    """Build a status condition without timestamps; `stamp_conditions` fills them in. None means ``Unknown``."""
    status = "Unknown" if is_true is None else "True" if is_true else "False"
    return Condition.model_validate(
        {"type": type_.value, "status": status, "reason": reason.value, "message": message, "lastTransitionTime": ""}
    )


def ready_conditions(
    resource: AnyResource,
    now: datetime,
    message: str = "",
    *,
    reason: Reason = Reason.READY,
    own: Sequence[Condition] = (),
) -> list[Condition]:
    """``Ready=True`` plus the kind's ``own`` conditions. The message also warns of mistakes in the stored spec."""
    message = "; ".join(filter(None, [message, *describe_stored_mistakes(resource)]))
    return stamp_conditions(resource, now, [make_condition(ConditionType.READY, True, reason, message), *own])


def reconciling_conditions(
    resource: AnyResource, now: datetime, reason: Reason, message: str, *, own: Sequence[Condition] = ()
) -> list[Condition]:
    """``Ready=False`` and ``Reconciling=True``, plus the kind's ``own`` conditions (kstatus: InProgress)."""
    return _make_not_ready(resource, now, ConditionType.RECONCILING, reason, message, own)


def stalled_conditions(
    resource: AnyResource, now: datetime, reason: Reason, message: str, *, own: Sequence[Condition] = ()
) -> list[Condition]:
    """``Ready=False`` and ``Stalled=True``, plus the kind's ``own`` conditions: a user must act (kstatus: Failed)."""
    return _make_not_ready(resource, now, ConditionType.STALLED, reason, message, own)


def problem_conditions(
    resource: AnyResource, now: datetime, problem: Problem, *, own: Sequence[Condition] = ()
) -> list[Condition]:
    """``Ready=False``, with ``Reconciling`` for a problem that resolves automatically and ``Stalled`` for any other."""
    why = ConditionType.RECONCILING if problem.waiting else ConditionType.STALLED
    return _make_not_ready(resource, now, why, problem.reason, problem.message, own)


def _make_not_ready(
    resource: AnyResource, now: datetime, why: ConditionType, reason: Reason, message: str, own: Sequence[Condition]
) -> list[Condition]:
    both = [make_condition(ConditionType.READY, False, reason, message), make_condition(why, True, reason, message)]
    return stamp_conditions(resource, now, [*both, *own])


def is_ready(resource: AnyResource) -> bool:
    """Whether the object has the condition ``Ready=True``."""
    return has_true_condition(resource, ConditionType.READY)


def is_failing(stored: Mapping[str, Any]) -> bool:
    """Whether a condition in an object's body reports a problem or is Unknown, beyond what ``Ready`` says."""
    if stored["type"] in _PROGRESS_TYPES:
        return False
    well = "False" if stored["type"] in _TRUE_IN_TROUBLE else "True"
    return bool(stored["status"] != well or stored["reason"] in (Reason.CANNOT_SLOW, Reason.UNCONSUMED_AT_RISK))


def stamp_conditions(resource: AnyResource, now: datetime, conditions: Sequence[Condition]) -> list[Condition]:
    """Fill in generation and ``lastTransitionTime``, which stays the same as long as ``status`` does."""
    before = {c.type: c for c in resource.status.conditions}
    settled = []
    for new in conditions:
        old = before.get(new.type)
        since = old.last_transition_time if old is not None and old.status == new.status else format_time(now)
        settled.append(
            new.model_copy(update={"last_transition_time": since, "observed_generation": resource.generation})
        )
    return settled


async def write_status(context: Context, resource: AnyResource, status: Status) -> bool:
    """Write the object's status if it differs from the cached status; True if it was written.

    ``observedGeneration`` is filled in. What was written is put into the index at once, so that the next
    reconciliation compares with it. An object that is gone, or another of the same name, is left alone.

    Raises:
        ConflictError: there is another object of that name now.
    """
    return await _write(context, resource, status.model_copy(update={"observed_generation": resource.generation}))


async def _write(context: Context, resource: AnyResource, status: Status) -> bool:
    def change(old: Mapping[str, Any]) -> dict[str, Any]:
        # An empty list says nothing that its absence doesn't: a new field of the model must not rewrite every object.
        new = {name: value for name, value in status.manifest().items() if name in old or value not in ([], {})}
        # During an upgrade, an old replica can lead after a new one. So it leaves unknown fields alone.
        known = {field.alias for field in type(status).model_fields.values()}
        return merge_patch({name: value for name, value in old.items() if name in known}, new)

    return await _patch(context, resource, change)


async def write_fields(context: Context, resource: AnyResource, fields: Mapping[str, Any]) -> None:
    """Write some fields of the status (None: remove), and nothing else.

    Raises:
        ChangedError: the object is gone.
        ConflictError: there is another object of that name now.
    """
    if not await _patch(context, resource, lambda _: fields):
        raise ChangedError(str(resource.key))


async def _patch(
    context: Context, resource: AnyResource, change: Callable[[Mapping[str, Any]], Mapping[str, Any]]
) -> bool:
    """Patch the status with the result of ``change``, which gets the stored status. Retry on conflicts.

    Return False if the patch would be empty, or if the object is gone. The index is updated with what the API server
    returns.
    """
    key = resource.key
    body = context.index.get(key)
    for tries_left in reversed(range(_TRIES)):
        patch = _build_patch(resource, body, change)
        if patch is None:
            return False
        try:
            written = await context.kube.patch(
                API_VERSION, key.kind, key.namespace, key.name, patch, subresource="status"
            )
        except NotFoundError:
            break
        except ConflictError:
            if not tries_left:
                raise
        else:
            context.index.put(written)
            return True
        body = await context.kube.get(API_VERSION, key.kind, key.namespace, key.name)
        if body is None:
            break
        context.index.put(body)
    context.index.remove(key, resource.uid)
    return False


def _build_patch(
    resource: AnyResource, body: Mapping[str, Any] | None, change: Callable[[Mapping[str, Any]], Mapping[str, Any]]
) -> dict[str, Any] | None:
    """The patch for the object's newest ``body``, or None if the status wouldn't change."""
    # The API server doesn't compare UIDs when a status is patched. But no successor has the same resource version.
    if body is None:
        return {"metadata": {"resourceVersion": resource.resource_version}, "status": change({})}
    if body["metadata"]["uid"] != resource.uid:
        why = f"{resource.key} was deleted, and a new object with the same name was created"
        raise ConflictError(409, "Conflict", why)
    status_patch = change(status_of(body))
    if not status_patch:
        return None
    return {"metadata": {"resourceVersion": body["metadata"]["resourceVersion"]}, "status": status_patch}


async def write_observed_generation(context: Context, resource: AnyResource) -> bool:
    """Set ``observedGeneration`` of the status and of all its conditions to the present generation."""
    seen = [c.model_copy(update={"observed_generation": resource.generation}) for c in resource.status.conditions]
    return await write_status(context, resource, resource.status.model_copy(update={"conditions": seen}))


async def write_conditions(context: Context, resource: AnyResource, conditions: Sequence[Condition]) -> bool:
    """Write these conditions, and keep the object's others except ``Reconciling`` and ``Stalled``.

    Those two are present only while they are true, as kstatus requires.
    """
    types = {c.type for c in conditions} | {ConditionType.RECONCILING.value, ConditionType.STALLED.value}
    kept = [c for c in resource.status.conditions if c.type not in types]
    status = resource.status.model_copy(update={"conditions": [*conditions, *kept]})
    return await write_status(context, resource, status)


def withdraw_measurements(resource: AnyResource, now: datetime, reason: Reason) -> AnyResource:
    """The object with the status that is left while Sluice can't measure anything for it."""
    stored = resource.status.conditions
    unknown = stamp_conditions(resource, now, list_unmeasured(resource.key.kind, stored, reason, UNCHECKED))
    by_type = {condition.type: condition for condition in (*stored, *unknown)}
    status = clear_measured_fields(resource.status).model_copy(update={"conditions": list(by_type.values())})
    return replace(resource, status=status)


def _reports_stop(ready: Condition, plain: str) -> bool:
    """Whether ``Ready`` is False because work was stopped during a pause, which adds to the ``plain`` message."""
    return ready.reason == Reason.PAUSED and ready.status == "False" and ready.message != plain


async def write_paused(context: Context, resource: AnyResource, *, stopped: str | None = None) -> bool:
    """Report in the reason of ``Ready`` that reconciliation is paused. Its status and observed generation stay.

    ``stopped`` describes how the object's work was stopped during the pause. ``Ready`` is False then, and Unknown once
    the work runs again. Measurements are withdrawn.
    """
    resource = withdraw_measurements(resource, context.clock(), Reason.PAUSED)
    context.metrics.forget_measurements(resource.key)
    message = f"reconciliation is suspended by the annotation {PAUSED_ANNOTATION}: remove it to resume"
    others = {condition.type: condition for condition in resource.status.conditions}
    ready_before = others.pop(ConditionType.READY.value, None)
    others.pop(ConditionType.RECONCILING.value, None)
    others.pop(ConditionType.STALLED.value, None)

    ready = _build_paused_condition(ready_before, message, stopped, context.clock())
    if ConditionType.LOCKED.value in others:  # An Archive's locks end while nobody extends them.
        why = f"the object locks may expire, because {message}"
        unknown = make_condition(ConditionType.LOCKED, None, Reason.PAUSED, why)
        others[ConditionType.LOCKED.value] = stamp_conditions(resource, context.clock(), [unknown])[0]
    status = resource.status.model_copy(update={"conditions": [ready, *others.values()]})
    return await _write(context, resource, status)


def _build_paused_condition(before: Condition | None, message: str, stopped: str | None, now: datetime) -> Condition:
    """The ``Ready`` condition of a paused object. It keeps its observed generation, and its time if it can."""
    if stopped is not None:
        paused = make_condition(ConditionType.READY, False, Reason.PAUSED, f"{stopped}; {message}")
    elif before is None or _reports_stop(before, message):
        paused = make_condition(ConditionType.READY, None, Reason.PAUSED, message)
    else:
        paused = before.model_copy(update={"reason": Reason.PAUSED.value, "message": message})
    if before is None:
        return paused.model_copy(update={"last_transition_time": format_time(now), "observed_generation": None})
    since = before.last_transition_time if before.status == paused.status else format_time(now)
    return paused.model_copy(update={"last_transition_time": since, "observed_generation": before.observed_generation})


def parse_without_spec(body: Mapping[str, Any]) -> AnyResource:
    """Parse only metadata and status of an object, so that an invalid spec can be reported. ``spec`` is None."""
    metadata = body["metadata"]
    kind = KINDS[body["kind"]]
    return Resource(
        key=key_of(body),
        uid=metadata["uid"],
        generation=metadata.get("generation", 1),
        resource_version=metadata.get("resourceVersion", ""),
        created=datetime.fromisoformat(metadata["creationTimestamp"]),
        spec=None,
        status=known_status(kind, body),
        deleting="deletionTimestamp" in metadata,
        finalizers=tuple(metadata.get("finalizers", ())),
    )


def merge_patch(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """The JSON merge patch (RFC 7386) that makes ``new`` of ``old``."""
    patch: dict[str, Any] = {key: None for key in old if key not in new}
    for key, value in new.items():
        if key not in old:
            patch[key] = value
        elif isinstance(value, Mapping) and isinstance(old[key], Mapping):
            if inner := merge_patch(old[key], value):
                patch[key] = inner
        elif old[key] != value:
            patch[key] = value
    return patch
