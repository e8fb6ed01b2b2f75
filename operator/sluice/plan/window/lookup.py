"""Looks up and interprets DeletedTopics for the other reconcilers, for admission and for commands."""

import dataclasses
from collections.abc import Iterable, Mapping
from contextlib import suppress

from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.body import Body, spec_of, status_of
from sluice.api.deleted_topic import AWAITS_NAMESPACE, RESTORE_ANNOTATION
from sluice.api.duration import milliseconds
from sluice.api.floor import Floor
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import Cluster, DeletedTopic, InvalidSpecError, Key, Topic, cluster_key, clusters_of, parse
from sluice.api.topic import RETENTION_MS
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.times import format_time
from sluice.plan.topic.applied_retention_tracking import with_spent_confirmation
from sluice.plan.window.minimum_retention import mark_minimum_retentions_left


def is_original(window: DeletedTopic) -> bool:
    """Whether a DeletedTopic is in its cluster's namespace. The others are copies for display, and decide nothing."""
    return cluster_key(window.spec.cluster_ref, window.namespace).namespace == window.namespace


def is_open(window: DeletedTopic) -> bool:
    """Whether the topic is still in its deletion window: it is neither merely retained nor fully restored."""
    restored = window.status.restored
    return window.spec.window is not None and (restored is None or not restored.complete)


def parse_windows(bodies: Iterable[Body]) -> list[DeletedTopic]:
    """Parse DeletedTopics, oldest first, and skip those that this release can't read."""
    windows: list[DeletedTopic] = []
    for body in bodies:
        with suppress(InvalidSpecError):  # the object's own condition says so
            windows.append(parse(body))
    return sorted(windows, key=lambda window: (window.spec.deleted_at, window.key))


class DeletionWindows:
    """Index of the DeletedTopics of all clusters, which parses only those that are asked for."""

    def __init__(self, bodies: Iterable[Body]) -> None:
        # Each DeletedTopic is listed under (cluster, topic name), and also under its topic id.
        self._bodies: dict[tuple[Key, str] | str, list[Body]] = {}
        self._by_name: dict[str, list[Body]] = {}
        for body in bodies:
            spec = spec_of(body)
            self._by_name.setdefault(spec.get("topicName", ""), []).append(body)
            for lookup_key in (
                *((cluster, spec.get("topicName", "")) for cluster in clusters_of(body)),
                spec.get("topicId"),
            ):
                if lookup_key:
                    self._bodies.setdefault(lookup_key, []).append(body)

    def of(self, cluster: Key, name: str, topic_id: str | None) -> list[DeletedTopic]:
        """A topic's original DeletedTopics, by its name or id: another MessagingCluster may lead to the same Kafka."""
        bodies = [*self._bodies.get((cluster, name), ()), *self._bodies.get(topic_id or "", ())]
        once = {body["metadata"]["uid"]: body for body in bodies}
        return [window for window in parse_windows(once.values()) if is_original(window)]

    def with_minimum_retentions(self, name: str) -> list[DeletedTopic]:
        """The original DeletedTopics of all clusters that have minimum retentions for a topic of this name."""
        bodies = (body for body in self._by_name.get(name, ()) if body["spec"].get("floors"))
        return [window for window in parse_windows(bodies) if is_original(window)]


def find_open_window(windows: Iterable[DeletedTopic]) -> DeletedTopic | None:
    """The first of these DeletedTopics whose deletion window is still open, or None."""
    return next(filter(is_open, windows), None)


def is_catching_up(window: DeletedTopic) -> bool:
    """Whether the topic was restored, and still keeps the records that became too old in its window."""
    return window.status.restored is not None and window.status.restored.retention_ms is not None


def inherited_minimum_retentions(
    windows: Iterable[DeletedTopic], topic_id: str, restored: RestoredTopics
) -> list[Floor]:
    """The minimum retentions that a retained topic passes on to the next Topic that manages it.

    A topic that was restored from an archive also has those of its deletion window, which another cluster may have had.
    """
    return [
        minimum
        for window in windows
        if restored.current_id(window.spec.topic_id) == topic_id
        if window.spec.window is None or window.spec.topic_id != topic_id
        for minimum in mark_minimum_retentions_left(window.spec.floors, window.spec.deleted_at)
    ]


def may_restore(window: DeletedTopic, namespace: str, annotations: Mapping[str, str]) -> bool:
    """Whether a Topic in this namespace and with these annotations asks to restore the window's topic, and may.

    Every Topic asks for a topic in an implied window. The window itself checks that the namespace is still the same.
    """
    asks = AWAITS_NAMESPACE in window.annotations or annotations.get(RESTORE_ANNOTATION) == window.name
    return asks and namespace == window.spec.former.namespace


def with_claimed_name(body: Body, windows: Iterable[DeletedTopic]) -> Body:
    """A restoring Topic with ``status.topicName`` filled in, so that it outranks older Topics that want the name."""
    status = status_of(body)
    if status.get("topicName"):
        return body
    for window in windows:
        if is_original(window) and _is_restored_by(window, body["metadata"]):
            known = {"topicName": window.spec.topic_name, "deletionWindow": window.spec.window}
            return {**body, "status": {**status, **known}}
    return body


def _is_restored_by(window: DeletedTopic, metadata: Body) -> bool:
    """Whether the Topic with this metadata has restored a window's topic, or requests that and is allowed to."""
    if window.status.restored is not None:
        return bool(window.status.restored.uid == metadata["uid"])
    return is_open(window) and may_restore(window, metadata["namespace"], metadata.get("annotations") or {})


def with_previous_status(topic: Topic, windows: Iterable[DeletedTopic], cluster: Cluster | None) -> Topic:
    """A restoring Topic with the status of the deleted Topic, so that its topic doesn't count as adopted."""
    if topic.status.topic_name is not None:
        return topic
    for window in windows:
        spec = window.spec
        restored = window.status.restored
        retention = spec.former.retention
        if restored is not None and restored.uid == topic.uid:
            known = {
                "topic_name": spec.topic_name,
                "topic_id": spec.topic_id or None,
                "origin": spec.former.origin,
                "retention": with_spent_confirmation(retention, cluster.spec) if cluster else retention,
                "config_keys": spec.former.config_keys,
                "floors": mark_minimum_retentions_left(spec.floors, window.status.stopped_at or restored.at),
            }
            return dataclasses.replace(topic, status=topic.status.model_copy(update=known))
    return topic


def restore_command(window: DeletedTopic) -> str:
    """The ``kubectl sluice`` command that restores the window's topic."""
    return f"kubectl sluice topic restore {window.spec.former.name} -n {window.spec.former.namespace}"


def describe_taken_topic(window: DeletedTopic, namespace: str) -> str:
    """The message for a Topic in ``namespace`` whose topic name is taken by a deletion window."""
    until = f" until {format_time(window.status.until)}" if window.status.until else ""
    state = (
        f"topic {window.spec.topic_name} is in its deletion window{until}, and contains the records of a deleted Topic"
    )
    wait = "wait for the end of the window, or set another name in spec.topicName"
    if namespace != window.spec.former.namespace:
        return f"{state} from another namespace. Only that namespace can restore it: {wait}"
    return (
        f"{state}. To restore the topic, run {restore_command(window)}, or set the annotation {RESTORE_ANNOTATION}: "
        f"{window.name} with {ANNOTATE_COMMAND}. If you want an empty topic instead, {wait}"
    )


def explain_other_cluster(window: DeletedTopic, topic: Topic) -> str | None:
    """The reason that a Topic of the window's previous namespace can't restore the topic: it names another cluster."""
    theirs = cluster_key(window.spec.cluster_ref, window.namespace)
    if (
        topic.namespace != window.spec.former.namespace
        or cluster_key(topic.spec.cluster_ref, topic.namespace) == theirs
    ):
        return None
    until = f" until {format_time(window.status.until)}" if window.status.until else ""
    return (
        f"topic {window.spec.topic_name} is in its deletion window{until}. The window belongs to {theirs}. Only a "
        "Topic of that cluster can restore it. To get the records back, delete this Topic, apply that cluster again "
        f"if it was deleted, and run {restore_command(window)}. If you want an empty topic instead, wait for the end "
        "of the window"
    )


def describe_missing_window(name: str) -> str:
    """The message for a new Topic that asks to restore a topic that is in no deletion window."""
    return (
        f"topic {name} can't be restored, because it isn't in a deletion window, and doesn't exist in Kafka. To create"
        f" an empty topic, remove the annotation {RESTORE_ANNOTATION}"
    )


def own_retention(window: DeletedTopic, found: ConfigValue | None) -> FormerSetting | None:
    """The previous ``retention.ms``, if the value ``found`` in Kafka is the raised one of a restore; else None."""
    restored = window.status.restored
    if restored is None or restored.retention_ms is None or found is None or found.value != str(restored.retention_ms):
        return None
    return next((setting for setting in window.status.settings if setting.name == RETENTION_MS), None)


def promised_ms(topic: Topic) -> int:
    """The longest time for which a Topic keeps records: by its minimum retentions, and its last applied retention."""
    applied = topic.status.retention.longest_ms if topic.status.retention else 0
    return max([applied, *(milliseconds(minimum.keep) for minimum in topic.status.floors)])


def window_ends(bodies: Iterable[Body]) -> dict[str, str]:
    """The end of each open deletion window, by topic name; ``unknown`` until the countdown has begun."""
    originals = filter(is_original, parse_windows(bodies))
    ends = {window.spec.topic_name: window.status.until for window in originals if is_open(window)}
    return {name: format_time(until) if until else "unknown" for name, until in ends.items()}
