"""Finalization of deleted objects: clean up in Kafka, then remove the finalizer."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Sequence
from datetime import datetime
from typing import Final

from sluice.api.objects import KINDS, AnyResource, Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_each, collect_errors
from sluice.engine.runtime.errors import ChangedError, NotLeaderError, WaitingError
from sluice.engine.runtime.finalizers import DueCleanup, cleanup_duty, namespace_stays, remove_finalizer
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.late_requests import deletion_deadline
from sluice.plan.settings.deleted_cluster_messages import describe_manual_undo
from sluice.plan.text import join_sentences
from sluice.plan.user.renames import describe_remaining_logins

logger = logging.getLogger(__name__)

Errors = dict[Key, Exception]
AGAIN_SECONDS: Final = 12.0
"""Seconds until a deleted object is reconciled again; with the loop's jitter never above 15."""
LAST_TRY_SECONDS: Final = 10.0
"""Longest time that a namespace's deletion waits for a Kafka that runs elsewhere and may be gone permanently."""


async def finalize_resources[ResourceT: AnyResource](
    context: Context,
    cluster: Key,
    resources: Sequence[ResourceT],
    *,
    due: Sequence[ResourceT],
    undo: Callable[[list[ResourceT]], Awaitable[Errors]],
    unhurried: Collection[Key] = (),
    instead: Callable[[list[ResourceT]], Awaitable[Errors]] | None = None,
    remembering: Collection[Key] = (),
) -> Errors:
    """Clean up in Kafka after deleted objects of one cluster, then remove the finalizers of ``resources``.

    Returns the errors by object, each with a short retry delay.

    Args:
        due: the objects that need a cleanup.
        undo: does the cleanup in Kafka, and returns the errors by object.
        unhurried: objects whose ``undo`` writes to the API server, so that a terminating namespace waits for it.
        instead: is called in place of ``undo`` if the cluster is gone or read-only.
        remembering: objects with the only record of a topic's previous settings. They wait for the end of ``readOnly``,
            unless their namespace is being deleted.
    """
    # An object's duty depends on its cluster and namespace. ALL is a complete cleanup, and TRY is a single attempt.
    # With the others, nothing is changed in Kafka, but WARN (cluster deleted) and KEEP (read-only) get an Event.
    duties, errors = await _find_duties(context, cluster, due)

    def with_duty(*wanted: DueCleanup) -> list[ResourceT]:
        return [resource for resource in due if duties.get(resource.key) in wanted]

    errors |= await _run_undo(with_duty(DueCleanup.ALL), undo)
    to_try = with_duty(DueCleanup.TRY)
    errors |= await try_last_cleanup([each for each in to_try if each.key in unhurried], undo, hurried=False)
    errors |= await try_last_cleanup([each for each in to_try if each.key not in unhurried], undo)
    if instead is not None:
        errors |= await _run_undo(with_duty(DueCleanup.NONE, DueCleanup.WARN, DueCleanup.KEEP), instead)
    for resource in with_duty(DueCleanup.KEEP):
        if resource.key in remembering and await namespace_stays(context, resource.namespace):
            errors[resource.key] = _wait_for_writable_cluster(cluster, resource.key)

    finished = [resource for resource in resources if resource.key not in errors]
    errors |= await collect_errors(finished, lambda resource: remove_finalizer(context, resource))
    for resource in with_duty(DueCleanup.WARN, DueCleanup.KEEP):
        if resource.key not in errors:
            _warn_of_leftovers(context, cluster, resource, read_only=duties[resource.key] is DueCleanup.KEEP)
    return {key: _retry_soon(error) for key, error in errors.items()}


async def _find_duties[ResourceT: AnyResource](
    context: Context, cluster: Key, resources: Sequence[ResourceT]
) -> tuple[dict[Key, DueCleanup], Errors]:
    """The cleanup that each object owes, which depends on its namespace, and the errors where that isn't known."""
    for_users = any(resource.key.kind == "User" for resource in resources)
    namespaces = sorted({resource.namespace for resource in resources})
    found = await call_each(namespaces, lambda name: cleanup_duty(context, cluster, name, for_users=for_users))
    answers = dict(zip(namespaces, found, strict=True))
    owed = {resource.key: answers[resource.namespace] for resource in resources}
    errors: Errors = {key: answer for key, answer in owed.items() if isinstance(answer, Exception)}
    return {key: answer for key, answer in owed.items() if isinstance(answer, DueCleanup)}, errors


def find_deletion_deadline(context: Context, resource: AnyResource) -> datetime:
    """The time at which the request to delete an object expires.

    Raises:
        ChangedError: the object is gone, or isn't being deleted.
    """
    body = context.index.get(resource.key)
    if body is None or body["metadata"]["uid"] != resource.uid or "deletionTimestamp" not in body["metadata"]:
        raise ChangedError(str(resource.key))
    return deletion_deadline(body)


def _wait_for_writable_cluster(cluster: Key, key: Key) -> WaitingError:
    return WaitingError(
        Reason.READ_ONLY,
        f"{cluster} is read-only, so Sluice can't revert the topic settings that this {key.kind} changed. Set "
        "spec.external.readOnly to false. Alternatively, remove this object's finalizer, which leaves those settings "
        "and any Deny ACLs of this object in Kafka",
    )


def _warn_of_leftovers[ResourceT: AnyResource](
    context: Context, cluster: Key, resource: ResourceT, *, read_only: bool
) -> None:
    """Publish a Warning Event that the deleted object's state stays in Kafka, and why."""
    undo = describe_manual_undo(resource)
    if undo is not None:
        why = "is read-only (spec.external.readOnly)" if read_only else f"was deleted before this {resource.key.kind}"
        message = f"{cluster} {why}, so Sluice can't undo its changes in Kafka. {undo}"
    elif read_only:
        message = (
            f"{cluster} is read-only (spec.external.readOnly), so nothing was removed in Kafka. Everything that "
            f"belongs to {resource.name} remains there until you remove it with Kafka's own tools"
        )
    else:
        message = (
            f"{cluster} was deleted before this {resource.key.kind}, so nothing was removed in Kafka. If that Kafka "
            "cluster is still running, or is recreated from its volumes, it still contains everything that belonged "
            f"to {resource.name}. To remove that, apply both objects again, and delete the {resource.key.kind} first"
        )
        if resource.key.kind == "User":
            message += (
                ". Its Secret also remains. If Sluice runs the cluster, it removes the Kafka user and the Secret "
                "when the cluster is recreated"
            )
    if resource.key.kind == "User" and (remaining := describe_remaining_logins(resource)):
        message = join_sentences([message, remaining])
    logger.warning("%s: %s", resource.key, message)
    context.events.publish(resource, "Warning", KINDS[resource.key.kind].kept_event, message)


async def _run_undo[ResourceT: AnyResource](
    resources: list[ResourceT], undo: Callable[[list[ResourceT]], Awaitable[Errors]]
) -> Errors:
    """Run ``undo``, and return the errors by object."""
    if not resources:
        return {}
    try:
        return await undo(resources)
    except NotLeaderError:
        raise
    except Exception as error:  # noqa: BLE001 - it is the outcome of each of them
        return {resource.key: error for resource in resources}


async def try_last_cleanup[ResourceT: AnyResource](
    resources: list[ResourceT], undo: Callable[[list[ResourceT]], Awaitable[Errors]], *, hurried: bool = True
) -> Errors:
    """Try once to clean up in Kafka after objects whose namespace is being deleted; ``hurried`` sets a time limit.

    Kafka's failures are only logged, so that they don't block the namespace. Other errors are returned for a retry.
    """
    try:
        async with asyncio.timeout(LAST_TRY_SECONDS if hurried else None):
            errors = await _run_undo(resources, undo)
    except TimeoutError:
        errors = dict.fromkeys((r.key for r in resources), TimeoutError(f"no answer within {LAST_TRY_SECONDS:g} s"))
    left = {key: error for key, error in errors.items() if _is_given_up(error)}
    for key, error in left.items():
        logger.warning("%s is deleted with its namespace, and its resources in Kafka are left behind: %s", key, error)
    return {key: error for key, error in errors.items() if key not in left}


def _is_given_up(error: Exception) -> bool:
    """Whether the cleanup is abandoned after this error, so that the namespace can be deleted."""
    return isinstance(error, (KafkaError, WaitingError, TimeoutError)) and not isinstance(error, ChangedError)


def _retry_soon(error: Exception) -> Exception:
    """The error with a short, fixed retry delay in place of the backoff."""
    if isinstance(error, KafkaUnreachableError):
        return WaitingError(Reason.KAFKA_UNREACHABLE, error.message, retry_after=AGAIN_SECONDS)
    if isinstance(error, WaitingError):
        return WaitingError(error.reason, error.message, retry_after=min(error.retry_after, AGAIN_SECONDS))
    return error
