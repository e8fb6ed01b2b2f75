"""The effects of deletion windows and minimum retentions on Topics that aren't being deleted."""

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from sluice.api.deleted_topic import RESTORE_ANNOTATION
from sluice.api.floor import Floor
from sluice.api.objects import Cluster, DeletedTopic, Key, Topic
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports
from sluice.engine.topic.observation import find_ever_written
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.ownership import name_in_kafka
from sluice.plan.restored_topics import NOT_RESTORED
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.retention_classes import explain_remote_deletion
from sluice.plan.window.deleted_topic import KIND, window_of
from sluice.plan.window.lookup import (
    DeletionWindows,
    describe_missing_window,
    describe_taken_topic,
    explain_other_cluster,
    find_open_window,
    inherited_minimum_retentions,
    may_restore,
    parse_windows,
    with_claimed_name,
    with_previous_status,
)
from sluice.plan.window.minimum_retention import minimum_retentions_of


def find_claiming_topics(context: Context, cluster: Key, names: Iterable[str]) -> list[Mapping[str, Any]]:
    """Bodies of the Topics that claim these topic names. A Topic that restores a deleted topic counts as its owner."""
    bodies = context.index.claiming(cluster, "Topic", names)
    windows = parse_windows(context.index.claiming(cluster, KIND, map(name_in_kafka, bodies)))
    return [with_claimed_name(body, windows) for body in bodies]


def with_restored_status(context: Context, cluster: Key, topics: Sequence[Topic]) -> list[Topic]:
    """The Topics, where each that restores a topic from its deletion window gets the deleted Topic's status."""
    windows = DeletionWindows(context.index.list(KIND))
    cluster_object = get_readable(context, cluster)
    return [
        with_previous_status(topic, windows.of(cluster, kafka_name(topic), None), cluster_object) for topic in topics
    ]


async def add_restored_status(scan: TopicScan) -> None:
    """Step: give each Topic that restores a deleted topic the status of the Topic that was deleted."""
    scan.resources = with_restored_status(scan.context, scan.cluster.key, scan.resources)


async def find_inherited_minimum_retentions(
    context: Context, cluster: Key, topic: TopicDescription, windows: DeletionWindows
) -> list[Floor]:
    """The minimum retentions that DeletedTopics remember for a topic, also from before a restore of its cluster."""
    with_minimums = windows.with_minimum_retentions(topic.name)
    has_other_id = any(window.spec.topic_id != topic.id for window in with_minimums)
    return inherited_minimum_retentions(
        with_minimums, topic.id, await context.restores.read(cluster) if has_other_id else NOT_RESTORED
    )


async def find_restored_topics(scan: TopicScan) -> Reports:
    """Step: find the Topics whose statuses have the ids that their topics had before a restore from an archive."""
    changed = {
        topic.key: (topic.status.topic_id, found.id)
        for topic in scan.resources
        if (found := scan.observed[topic.key].topic) and topic.status.topic_id and topic.status.topic_id != found.id
    }
    try:
        restored = await scan.context.restores.read(scan.cluster.key) if changed else NOT_RESTORED
    except (KafkaError, WaitingError) as error:  # the other topics don't depend on the record of a restore
        return dict.fromkeys(changed, error)
    scan.restored = {key for key, (before, now) in changed.items() if restored.current_id(before) == now}
    return {}


async def add_minimum_retentions_and_windows(scan: TopicScan) -> Reports:
    """Step: record minimum retentions and deletion windows in the statuses; refuse topics that await deletion.

    The statuses change only in memory. ``scan.resources`` is replaced by the Topics that may continue, and the errors
    of the others are returned.
    """
    context = scan.context
    windows = DeletionWindows(context.index.list(KIND))
    now = context.clock().replace(microsecond=0)
    written = await find_ever_written(scan.admin, _list_leaving_topics(scan))

    ready: list[Topic] = []
    errors: dict[Key, Exception] = {}
    for topic in scan.resources:
        description = scan.observed[topic.key].topic
        known = windows.of(scan.cluster.key, kafka_name(topic), description.id if description else None)
        refusal = _find_refusal(context, topic, description, find_open_window(known))
        if refusal is not None:
            errors[topic.key] = refusal
            continue
        try:
            previous = await _find_previous_minimums(scan, topic, windows, written)
        except (KafkaError, WaitingError) as error:
            errors[topic.key] = error
            continue
        minimums = minimum_retentions_of(topic, scan.cluster.spec, previous, now)
        if conflict := _find_remote_deletion_error(topic, minimums):
            errors[topic.key] = conflict
        else:
            ready.append(_with_minimums_and_window(topic, scan.cluster, minimums))
    scan.resources = ready
    return errors


def _list_leaving_topics(scan: TopicScan) -> list[TopicDescription]:
    """The existing topics whose spec gives up a minimum retention."""
    leaving = []
    for topic in scan.resources:
        description = scan.observed[topic.key].topic
        if description and _leaves_minimum_retention(topic):
            leaving.append(description)
    return leaving


async def _find_previous_minimums(
    scan: TopicScan, topic: Topic, windows: DeletionWindows, written: Mapping[str, bool | None]
) -> list[Floor]:
    """The earlier minimum retentions that apply to the topic's records. A topic that never had records has none."""
    description = scan.observed[topic.key].topic
    if description is None or written.get(description.name) is False:
        return []
    inherited = await find_inherited_minimum_retentions(scan.context, scan.cluster.key, description, windows)
    is_same_topic = description.id == (topic.status.topic_id or "") or topic.key in scan.restored
    return [*topic.status.floors, *inherited] if is_same_topic else inherited


def _find_remote_deletion_error(topic: Topic, minimums: Iterable[Floor]) -> UserError | None:
    for minimum in minimums:
        if why := explain_remote_deletion(topic.spec, minimum.class_, minimum.at_least):
            return UserError(Reason.BELOW_FLOOR, f"{why}. Until then, Sluice doesn't change the topic in Kafka")
    return None


def _with_minimums_and_window(topic: Topic, cluster: Cluster, minimums: list[Floor]) -> Topic:
    window = window_of(topic, cluster.spec)
    if minimums == topic.status.floors and window == topic.status.deletion_window:
        return topic
    status = topic.status.model_copy(update={"floors": minimums, "deletion_window": window})
    return dataclasses.replace(topic, status=status)


def _leaves_minimum_retention(topic: Topic) -> bool:
    named = topic.spec.retention.class_ if topic.spec.retention else None
    return any(minimum.left_at is None and minimum.class_ != named for minimum in topic.status.floors)


def _find_refusal(
    context: Context, topic: Topic, found: TopicDescription | None, window: DeletedTopic | None
) -> Exception | None:
    """The error for a Topic that can't use its topic because of a deletion window, or None if it can.

    ``window`` is the topic's open deletion window, if there is one, and ``found`` is the topic in Kafka. If the Topic
    may restore the topic, the window's reconciliation is queued, and the error only makes the Topic wait.
    """
    if window is None:
        if found is None and topic.status.topic_name is None and RESTORE_ANNOTATION in topic.annotations:
            return UserError(Reason.INVALID_SPEC, describe_missing_window(kafka_name(topic)))
        return None
    why = explain_other_cluster(window, topic)
    if why is not None:
        return UserError(Reason.IN_DELETION_WINDOW, why)
    if may_restore(window, topic.namespace, topic.annotations):
        context.enqueue(window.key)
        message = (
            f"Sluice is restoring topic {kafka_name(topic)}. If this takes a long time, see {KIND} {window.name} for "
            "the reason"
        )
        return WaitingError(Reason.PROGRESSING, message)
    return UserError(Reason.IN_DELETION_WINDOW, describe_taken_topic(window, topic.namespace))
