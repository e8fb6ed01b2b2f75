"""Creates topics so that Sluice recognizes them as its own, even if the response is lost or the operator crashes."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.objects import Key, Topic
from sluice.api.reasons import Reason
from sluice.api.topic import DeletionPolicy
from sluice.engine.runtime.bulk import call_each, collect_errors
from sluice.engine.runtime.deletion import Errors
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import finalizer_of, read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kube.errors import ConflictError, NotFoundError
from sluice.plan.kafka_types import NewTopic
from sluice.plan.topic.adoption import CREATING, TopicSize, creation_request, has_open_creation
from sluice.plan.topic.config_validation import describe_corrections

EXISTS: Final = "TOPIC_ALREADY_EXISTS"
TRIES: Final = 5
"""Attempts to write to an object that is being changed concurrently."""


async def create_missing_topics(context: Context, admin: KafkaAdmin, todo: Sequence[tuple[Topic, NewTopic]]) -> Errors:
    """Create topics that don't exist; returns what failed.

    Each Topic is annotated before the request, and the annotation is removed if Kafka refuses. So a later
    reconciliation can tell whether a topic comes from an unanswered request (`sluice.plan.topic.adoption`).
    """
    errors = await _find_repeated_refusals(admin, todo)
    due = [(topic, new) for topic, new in todo if topic.key not in errors]
    annotation_results = await call_each(due, lambda pair: _mark_creating(context, *pair))
    for (topic, _), result in zip(due, annotation_results, strict=True):
        if isinstance(result, Exception):
            errors[topic.key] = result
    to_create = [(topic, new) for topic, new in due if topic.key not in errors]
    if not to_create:
        return errors

    answers = await admin.create_topics([new for _, new in to_create])
    creation_errors = {}
    not_created = []
    for topic, new in to_create:
        error = answers.get(new.name)
        if error is None:
            continue
        creation_errors[topic.key] = _add_corrections(new, error)
        if _is_not_ours(topic, creation_errors[topic.key]):
            not_created.append(topic)
    errors |= await collect_errors(not_created, lambda topic: withdraw_creation(context, topic.key, topic.uid))
    return {**creation_errors, **errors}


async def _find_repeated_refusals(admin: KafkaAdmin, todo: Sequence[tuple[Topic, NewTopic]]) -> Errors:
    """Validate creations that Kafka refused before, and return the errors. So a retry doesn't rewrite the object."""
    before = [(topic, new) for topic, new in todo if _was_refused(topic)]
    if not before:
        return {}
    answers = await admin.create_topics([new for _, new in before], validate_only=True)
    return {
        topic.key: _add_corrections(new, error) for topic, new in before if (error := answers.get(new.name)) is not None
    }


def _add_corrections(new: NewTopic, error: KafkaError) -> KafkaError:
    """Add advice to an ``INVALID_CONFIG`` error. No topic is created without a misspelt key: it could lose records."""
    if not isinstance(error, KafkaRefusedError) or error.code != "INVALID_CONFIG":
        return error
    message = (
        f"{error.message}{describe_corrections(dict(new.config), error.message)} The topic isn't created until Kafka "
        "accepts all its settings."
    )
    return KafkaRefusedError(error.reason, message, code=error.code)


def _was_refused(topic: Topic) -> bool:
    return any(condition.reason == Reason.KAFKA_REFUSED.value for condition in topic.status.conditions)


def _is_not_ours(topic: Topic, error: KafkaError) -> bool:
    """Whether the answer says that no request for this object has created a topic.

    One that exists may come from an earlier request, if the answer to that got lost.
    """
    return isinstance(error, KafkaRefusedError) or (error.code == EXISTS and not has_open_creation(topic))


async def _mark_creating(context: Context, topic: Topic, new: NewTopic) -> None:
    """Annotate the object with the request, and add the finalizer, in one write.

    The planned resource version is a precondition, so no separate read has to confirm the object.

    Raises:
        ChangedError: the object is gone, or its spec or deletion differs from what was known.
    """
    key = topic.key
    request = creation_request(topic, TopicSize(new.partitions, new.replicas))
    for _ in range(TRIES):
        metadata: dict[str, Any] = {}
        if topic.annotations.get(CREATING) != request:
            metadata["annotations"] = {CREATING: request}
        if topic.spec.deletion_policy is DeletionPolicy.DELETE and finalizer_of(key.kind) not in topic.finalizers:
            metadata["finalizers"] = [*topic.finalizers, finalizer_of(key.kind)]
        if not metadata:
            await read_fresh(context, topic)
            return
        try:
            await _write(context, key, {"uid": topic.uid, "resourceVersion": topic.resource_version, **metadata})
        except ConflictError:  # maybe only its labels or its status have changed
            topic = await read_fresh(context, topic)
        else:
            return
    raise ChangedError(str(key))


async def withdraw_creation(context: Context, key: Key, uid: str) -> None:
    """Remove the ``creating`` annotation, so that a topic that is found later doesn't count as created by Sluice.

    Raises:
        ChangedError: the object is gone.
        ConflictError: there is another object of that name now.
    """
    body = context.index.get(key)
    if body is not None and CREATING in (body["metadata"].get("annotations") or {}):
        await _write(context, key, {"uid": uid, "annotations": {CREATING: None}})


async def _write(context: Context, key: Key, metadata: Mapping[str, Any]) -> None:
    try:
        written = await context.kube.patch(API_VERSION, key.kind, key.namespace, key.name, {"metadata": metadata})
    except NotFoundError:
        raise ChangedError(str(key)) from None
    context.index.put(written, quietly=True)
