"""The course of a request to delete stray folders.

Kafka puts a random id into the name of each stray folder, so a request can't apply to a later folder. A request waits
only for Kafka or the broker to respond, and only until it expires. Every other obstacle ends it.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from sluice.api.node_restart import LONGEST_REQUEST, REMEMBERED_REQUESTS, hash_request
from sluice.api.stray_deletion import (
    DELETE_STRAY_ANNOTATION,
    DELETE_STRAY_BY,
    REQUEST_LIFETIME,
    StrayDeletion,
    StrayDeletionRequest,
    StrayDeletionState,
    parse_stray_deletion,
)
from sluice.plan.replicas.stray_folders import HeldNames, StrayFolder
from sluice.plan.text import describe_bytes, format_count, name_items
from sluice.plan.times import format_time
from sluice.plan.topic.requesters import NOT_RECORDED

_WITHDRAWN: Final = f"the annotation {DELETE_STRAY_ANNOTATION} was removed"


def read_deletion_request(before: StrayDeletion | None, annotations: Mapping[str, str]) -> StrayDeletion | None:
    """Update the status record of the request to delete stray folders from its annotation.

    A new request is read only when the previous request has ended. The record's ``handled`` list has hashes of recent
    values, so that each value is carried out only once.
    """
    value = annotations.get(DELETE_STRAY_ANNOTATION)
    if before is not None and before.is_open:
        return before if value else end_deletion(before, _WITHDRAWN)
    if not value or (before is not None and before.has_handled(value)):
        return before
    earlier = before.handled if before else []
    handled = [*earlier, hash_request(value)][-REMEMBERED_REQUESTS:]
    by = annotations.get(DELETE_STRAY_BY) or None
    record = StrayDeletion(request=value, by=by, state=StrayDeletionState.WAITING, handled=handled)
    try:
        parse_stray_deletion(value)
    except ValueError as error:
        return end_deletion(record.model_copy(update={"request": value[:LONGEST_REQUEST]}), str(error))
    return record


def explain_expiry(request: StrayDeletionRequest, now: datetime) -> str | None:
    """The reason that a request isn't valid at this time; None if it is."""
    if abs(now - request.at) <= REQUEST_LIFETIME:
        return None
    return (
        f"a request is valid for only one hour, and the time in this request is {format_time(request.at)}. "
        "Make a new request with the current time"
    )


def explain_obstacle(record: StrayDeletion, found: Sequence[StrayFolder], held: HeldNames, now: datetime) -> str | None:
    """The reason that ends a request before its next step; None if it may continue.

    ``found``: those of the requested folders that exist.
    """
    request = parse_stray_deletion(record.request)
    if (expiry := explain_expiry(request, now)) is not None:
        return expiry
    existing = {folder.name for folder in found}
    missing = [name for name in request.folders if name not in existing]
    if missing and record.state is StrayDeletionState.WAITING:
        return f"broker {request.broker} doesn't have {name_items('stray folder', missing)}"
    if topics := sorted({folder.topic for folder in found if held.cover(folder)}):
        return f"{name_items('topic', topics, 'are')} under a RetentionHold. Make a new request when the hold has ended"
    return None


def postpone_deletion(record: StrayDeletion, why: str, now: datetime) -> StrayDeletion:
    """The record after Kafka or the broker has failed to respond."""
    if explain_expiry(parse_stray_deletion(record.request), now) is None:
        return record.model_copy(update={"message": why})
    return end_deletion(record, f"the request has expired. The last error was: {why}")


def end_deletion(record: StrayDeletion, why: str) -> StrayDeletion:
    """The record of a request that ends before all of its folders are deleted."""
    has_started = record.state is StrayDeletionState.DELETING
    state = StrayDeletionState.STOPPED if has_started else StrayDeletionState.REFUSED
    return record.model_copy(update={"state": state, "message": why})


def describe_deletion_start(record: StrayDeletion, broker: int, folders: Sequence[StrayFolder]) -> str:
    """The message of the audit entry."""
    topics = name_items("topic", sorted({folder.topic for folder in folders}))
    size = describe_bytes(sum(folder.size_bytes for folder in folders))
    return (
        f"Sluice is deleting {format_count(len(folders), 'stray folder')} of {topics} with {size} on broker {broker}, "
        f"at the request of {record.by or NOT_RECORDED}"
    )


def describe_deletion_end(record: StrayDeletion) -> str:
    """The result of a request that has ended, for its Event and for the command."""
    if record.state is StrayDeletionState.REFUSED:
        return f"no stray folder was deleted: {record.message}"
    if record.state is StrayDeletionState.STOPPED:
        return f"the deletion of stray folders has stopped, and some of them may remain: {record.message}"
    request = parse_stray_deletion(record.request)
    return (
        f"Sluice deleted {format_count(len(request.folders), 'stray folder')} on broker {request.broker}, at the "
        f"request of {record.by or NOT_RECORDED}"
    )
