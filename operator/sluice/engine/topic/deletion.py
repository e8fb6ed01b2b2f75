"""Finalizes deleted Topics: deletes the topic in Kafka, or creates a DeletedTopic that deletes it later.

A DeletedTopic is needed for a deletion window or a minimum retention.

Mostly a DeletedTopic takes no request to Kafka: a namespace can go while Kafka is away, and the window begins later.
"""

import dataclasses
import logging
from collections.abc import Collection, Mapping, Sequence
from functools import partial

from sluice.api.body import status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.floor import Floor
from sluice.api.objects import Cluster, Key, Topic, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import DeletionPolicy
from sluice.engine.runtime import deletion
from sluice.engine.runtime.bulk import collect_errors, confirm_unchanged, get_readable
from sluice.engine.runtime.deletion import Errors
from sluice.engine.runtime.deletion_grace import keeps_policy_in_grace, wait_out_graces
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError, WaitingError
from sluice.engine.runtime.finalizers import finalizer_of, namespace_stays
from sluice.engine.runtime.holds import all_held_topics, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.audit import deletion_entry
from sluice.engine.topic.deletion_window_minimum_retention import (
    find_claiming_topics,
    find_inherited_minimum_retentions,
    with_restored_status,
)
from sluice.engine.topic.implied_windows import find_awaited_namespace, find_implied_windows
from sluice.journal.audit_entries import AuditEntry
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.partition_ends import group_answers_by_topic
from sluice.kafka.time_lookup import look_up_times
from sluice.kube.errors import AlreadyExistsError
from sluice.plan.hold.held_topics import TopicHold, describe_held_topic
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import allows_namespace, find_owners
from sluice.plan.standby.started import is_standby
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.times import truncate_to_ms
from sluice.plan.topic.adoption import has_open_creation, topic_origin
from sluice.plan.topic.changes import is_reserved, kafka_name
from sluice.plan.topic.deletion import TopicInKafka, describe_foreign_topic, describe_used_topic, explain_kept_topic
from sluice.plan.topic.requesters import deleter_of
from sluice.plan.window.deleted_topic import KIND, deleted_topic, deleted_topic_name, window_of
from sluice.plan.window.lookup import DeletionWindows, find_open_window
from sluice.plan.window.minimum_retention import minimum_retentions_of

logger = logging.getLogger(__name__)


async def finalize_topics(context: Context, cluster: Key, topics: Sequence[Topic]) -> Errors:
    """Delete topics in Kafka where `explain_kept_topic` has no reason against it, then remove the objects' finalizers.

    Returns what failed, as errors that are tried again soon.

    Only a Topic with the policy Delete or with minimum retentions (``status.floors``) needs any cleanup.
    """
    waiting = await wait_out_graces(context, [topic for topic in topics if _needs_successor(context, cluster, topic)])
    topics = [topic for topic in topics if topic.key not in waiting]
    known = with_restored_status(context, cluster, topics)
    due = [topic for topic in known if topic.spec.deletion_policy is DeletionPolicy.DELETE or topic.status.floors]
    needing_deleted_topic = {topic.key for topic in due if topic.status.floors or topic.status.deletion_window}
    return waiting | await deletion.finalize_resources(
        context,
        cluster,
        topics,
        due=due,
        undo=partial(_undo, context, cluster),
        unhurried=needing_deleted_topic,
        instead=partial(remember_minimum_retentions, context, cluster),
    )


def _needs_successor(context: Context, cluster: Key, topic: Topic) -> bool:
    """Whether the records or their policy end with this object, because no other Topic of its namespace claims them."""
    if topic.spec.deletion_policy is not DeletionPolicy.DELETE and not keeps_policy_in_grace(context, topic):
        return False
    claims = (body["metadata"] for body in context.index.claiming(cluster, topic.key.kind, [kafka_name(topic)]))
    return not any(claim["namespace"] == topic.namespace and "deletionTimestamp" not in claim for claim in claims)


async def _undo(context: Context, key: Key, topics: Sequence[Topic]) -> Errors:
    """Leave topics with a window or a minimum retention to their DeletedTopics, and delete the others."""
    cluster = context.clusters.resolve(topics[0].spec.cluster_ref, key.namespace)
    rest, errors = await _open_windows(context, cluster, topics)
    return errors | await _delete(context, cluster, rest)


async def _delete(context: Context, cluster: Cluster, topics: Sequence[Topic]) -> Errors:
    """Delete the topics of these Topic objects from Kafka, except those that something protects.

    A topic is kept if another object claims it, if it isn't this Topic's to delete, or if it has received records since
    the Topic was deleted. A topic under a RetentionHold waits. Returns the errors of the Topics to retry.
    """
    unclaimed, errors = _find_unclaimed(context, topics)
    if not unclaimed:
        return errors
    if is_standby(cluster):  # a Topic from the time before this standby would otherwise wait for the promotion
        for topic in unclaimed:
            _warn_of_kept_topic(context, topic, "a standby deletes a topic only when its primary does")
        return errors

    admin: KafkaAdmin = await context.clusters.connect(unclaimed[0].spec.cluster_ref, unclaimed[0].namespace)
    described = await admin.each_topic([kafka_name(topic) for topic in unclaimed])
    errors |= _errors_by_key(unclaimed, described.errors)
    owned = _select_owned(context, cluster, unclaimed, described.found)

    held_by_acl = await read_held_topics(admin) if owned else set()
    reasons_to_keep, check_errors = await _find_used_topics(context, admin, owned, described.found)
    # An implied window only ever replaces a deletion, and never a reason to keep a topic.
    implied = await find_implied_windows(context, cluster, admin, owned, described.found)
    # The Topics and the holds may have changed during these requests, so they are checked last.
    errors |= await confirm_unchanged(context, owned)
    unchanged = [topic for topic in owned if topic.key not in errors]
    without_hold, held = _split_by_holds(context, cluster, unchanged, described.found, held_by_acl)

    to_delete = []
    for topic in without_hold:
        if topic.key in check_errors:
            errors[topic.key] = check_errors[topic.key]
        elif topic.key in reasons_to_keep:
            _warn_of_kept_topic(context, topic, reasons_to_keep[topic.key], described.found[kafka_name(topic)])
        else:
            to_delete.append(topic)
    deleted, failures = await _delete_or_postpone(context, cluster, admin, to_delete, described.found, implied)

    already_gone = [
        topic for topic in unclaimed if kafka_name(topic) not in described.found and topic.key not in errors
    ]
    entries = _build_audit_entries(context, [*deleted, *already_gone], described.found)
    await context.audit.try_write(entries, cluster, admin)

    errors |= await _postpone_held(context, cluster, held, described.found)
    return errors | failures


def _errors_by_key(topics: Sequence[Topic], by_name: Mapping[str, Exception | None]) -> Errors:
    errors: Errors = {}
    for topic in topics:
        error = by_name.get(kafka_name(topic))
        if error is not None:
            errors[topic.key] = error
    return errors


def _select_owned(
    context: Context, cluster: Cluster, topics: Sequence[Topic], described: Mapping[str, TopicDescription]
) -> list[Topic]:
    """The Topics whose topic in Kafka is theirs to delete. Warns of the topics that are kept for a reason."""
    managers = _find_managed_elsewhere(context, cluster.key)
    owned = []
    for topic in topics:
        description = described.get(kafka_name(topic))
        seen = TopicInKafka(description, managers.get(description.id) if description else None)
        why = explain_kept_topic(topic, allowed=True, successor=None, seen=seen)
        # None means that the topic may be deleted. An empty reason means that it is kept without a warning.
        if why is None:
            owned.append(topic)
        elif why:
            _warn_of_kept_topic(context, topic, why, description)
    return owned


def _split_by_holds(
    context: Context,
    cluster: Cluster,
    topics: Sequence[Topic],
    described: Mapping[str, TopicDescription],
    held_by_acl: Collection[str],
) -> tuple[list[Topic], list[tuple[Topic, TopicHold | None]]]:
    """The Topics without a hold, and the others with their hold. The hold is None if only its ACLs are known."""
    holds = all_held_topics(context.index)
    free = []
    held = []
    for topic in topics:
        name = kafka_name(topic)
        hold = holds.find(cluster.key, name, described[name].id)
        if hold is None and name not in held_by_acl:
            free.append(topic)
        else:
            held.append((topic, hold))
    return free, held


async def _delete_or_postpone(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    topics: Sequence[Topic],
    described: Mapping[str, TopicDescription],
    implied: Mapping[Key, str | Exception],
) -> tuple[list[Topic], Errors]:
    """Delete these topics, or open their ``implied`` windows. Returns the Topics of deleted topics, and errors."""
    to_delete = [topic for topic in topics if topic.key not in implied]
    failures = await _delete_in_kafka(admin, to_delete, described)

    async def open_window(topic: Topic) -> None:
        awaited = implied[topic.key]
        if isinstance(awaited, Exception):
            raise awaited
        with_id = _with_topic_id(topic, described[kafka_name(topic)])
        await _create_deleted_topic(context, cluster.key, cluster.spec, with_id, [], retained=False, awaited=awaited)

    failures |= await collect_errors([topic for topic in topics if topic.key in implied], open_window)
    return [topic for topic in to_delete if topic.key not in failures], failures


async def _delete_in_kafka(
    admin: KafkaAdmin, topics: Sequence[Topic], described: Mapping[str, TopicDescription]
) -> Errors:
    if not topics:
        return {}
    ids = {}
    for topic in topics:
        name = kafka_name(topic)
        ids[name] = described[name].id
        logger.warning("%s: topic %s (id %s) is deleted: deletionPolicy is Delete", topic.key, name, ids[name])
    # Kafka gives a topic that is created again a new id. Deleting by id therefore spares a topic that somebody has
    # created under the same name since the checks.
    return _errors_by_key(topics, await admin.delete_topics(ids))


def _build_audit_entries(
    context: Context, topics: Sequence[Topic], described: Mapping[str, TopicDescription]
) -> list[tuple[Topic, AuditEntry]]:
    """An entry for each deleted topic whose id is known. A topic that isn't in ``described`` was gone already."""
    entries = []
    for topic in topics:
        description = described.get(kafka_name(topic))
        topic_id = (description.id if description else None) or topic.status.topic_id
        if topic_id:
            entry = deletion_entry(context.index, topic, topic_id, was_gone=description is None)
            entries.append((topic, entry))
    return entries


async def _postpone_held(
    context: Context,
    cluster: Cluster,
    held: Sequence[tuple[Topic, TopicHold | None]],
    described: Mapping[str, TopicDescription],
) -> Errors:
    """Let the Topics wait for their holds to end, unless their namespace is being deleted."""
    errors: Errors = {}
    for topic, hold in held:
        if await namespace_stays(context, topic.namespace):
            errors[topic.key] = _wait_for_hold(context, topic, hold)
        else:  # the namespace doesn't wait: a DeletedTopic deletes the topic when its last hold has ended
            with_id = _with_topic_id(topic, described[kafka_name(topic)])
            await _create_deleted_topic(context, cluster.key, cluster.spec, with_id, [], retained=False)
    return errors


async def _find_used_topics(
    context: Context, admin: KafkaAdmin, topics: Sequence[Topic], described: Mapping[str, TopicDescription]
) -> tuple[dict[Key, str], Errors]:
    """Find topics with records from after their deletion's deadline. Nobody has asked to delete those records.

    Returns the reasons to keep these topics, and the errors of those that can't be checked.
    """
    now = context.clock()
    deadlines = {topic.key: deletion.find_deletion_deadline(context, topic) for topic in topics}
    late = [topic for topic in topics if now > deadlines[topic.key]]
    times = {
        TopicPartition(kafka_name(topic), partition.id): truncate_to_ms(deadlines[topic.key])
        for topic in late
        for partition in described[kafka_name(topic)].partitions
    }
    # Kafka doesn't report when a topic was last written to. Its lookup by time returns the first offset that is dated
    # at or after the deadline, so any result means that the topic may still be in use.
    list_offsets = partial(admin.each_offset, topics=described)
    read_at = partial(admin.read_at, topics=described)
    lookups = group_answers_by_topic(await look_up_times(list_offsets, times, read_at))
    used: dict[Key, str] = {}
    unknown: Errors = {}
    for topic in late:
        name = kafka_name(topic)
        if name in lookups.errors:
            unknown[topic.key] = WaitingError(
                Reason.KAFKA_UNREACHABLE,
                f"topic {name} isn't deleted yet, because Sluice can't check whether it has received records since "
                f"the Topic was deleted: {lookups.errors[name].message}",
            )
        elif any(lookup.offset is not None for lookup in lookups.found[name].values()):
            used[topic.key] = describe_used_topic(topic, described[name], deadlines[topic.key])
    return used, unknown


def _warn_of_kept_topic(context: Context, topic: Topic, why: str, found: TopicDescription | None = None) -> None:
    message = f"topic {kafka_name(topic)}{f' (id {found.id})' if found else ''} is kept in Kafka: {why}"
    logger.warning("%s: %s", topic.key, message)
    context.events.publish(topic, "Warning", "TopicKept", message)


def _wait_for_hold(context: Context, topic: Topic, hold: TopicHold | None) -> WaitingError:
    """The error with which a deleted Topic waits for the end of a RetentionHold. The first time, publish an Event."""
    message = describe_held_topic(kafka_name(topic), hold.by if hold else None)
    if all(condition.reason != Reason.HELD.value for condition in topic.status.conditions):
        context.events.publish(topic, "Warning", Reason.HELD, message)
    return WaitingError(Reason.HELD, message)


def _find_managed_elsewhere(context: Context, ours: Key) -> dict[str, Key]:
    """Topics of other MessagingClusters by the id in Kafka: two of those may lead to one Kafka.

    What refers to a cluster that is gone manages nothing.
    """
    managers = {}
    for cluster in context.index.clusters_of("Topic"):
        if cluster == ours or context.index.get(cluster) is None:
            continue
        for body in context.index.of_cluster(cluster, "Topic"):
            topic_id = status_of(body).get("topicId")
            if topic_id and "deletionTimestamp" not in body["metadata"]:
                managers[topic_id] = key_of(body)
    return managers


def _find_unclaimed(context: Context, topics: Sequence[Topic]) -> tuple[list[Topic], Errors]:
    """Return the deleted Topics whose topics may be deleted in Kafka, and the errors of those that have to wait.

    A topic is kept if its deletion policy says so, if another object claims it, or if the namespace may no longer use
    the cluster or the topic's name. Only a namespace problem is reported in a warning.
    """
    to_delete: list[Topic] = []
    errors: Errors = {}
    successors: dict[str, Key] | None = None  # the other objects that claim these topics; looked up only once
    for topic in topics:
        allowed = True
        try:
            cluster = context.clusters.resolve(topic.spec.cluster_ref, topic.namespace)
            if successors is None:
                bodies = context.index.claiming(cluster.key, topic.key.kind, map(kafka_name, topics))
                remaining = [body for body in bodies if "deletionTimestamp" not in body["metadata"]]
                successors = find_owners(remaining, cluster)
        except ClusterRefusesNamespaceError:
            allowed = False
        except WaitingError as error:
            errors[topic.key] = error
            continue

        name = kafka_name(topic)
        successor = (successors or {}).get(name)
        # None means that the topic may be deleted. An empty reason means that it is kept without a warning.
        reason_to_keep = explain_kept_topic(topic, allowed=allowed, successor=successor)
        if reason_to_keep is None and not Tenancy(cluster).may_claim(topic.key.kind, topic.namespace, name):
            reason_to_keep = describe_foreign_topic(topic)
        if reason_to_keep:
            _warn_of_kept_topic(context, topic, reason_to_keep)
        elif reason_to_keep is None:
            to_delete.append(topic)
    return to_delete, errors


async def _open_windows(context: Context, cluster: Cluster, topics: Sequence[Topic]) -> tuple[list[Topic], Errors]:
    """Create DeletedTopics for Topics with a deletion window or minimum retention. Return the others, and errors."""
    windows = DeletionWindows(context.index.list(KIND))
    candidates, others = _select_window_candidates(context, cluster, topics, windows)
    if not candidates:
        return others, {}
    errors = await confirm_unchanged(context, candidates)
    confirmed = [topic for topic in candidates if topic.key not in errors]
    managers = _find_managed_elsewhere(context, cluster.key)

    async def open_window(topic: Topic) -> None:
        description = await _topic_of(context, cluster, topic)
        if description is None or description.internal or is_reserved(description.name):
            return
        # Only now is it certain whether the topic needs a DeletedTopic. If it doesn't, it joins the others.
        minimums = await _collect_minimum_retentions(context, cluster, topic, description, windows)
        if minimums or window_of(topic, cluster.spec) is not None:
            await _leave_deleted_topic(context, cluster, topic, description, managers.get(description.id), minimums)
        else:
            others.append(topic)

    errors |= await collect_errors(confirmed, open_window)
    return others, errors


def _select_window_candidates(
    context: Context, cluster: Cluster, topics: Sequence[Topic], windows: DeletionWindows
) -> tuple[list[Topic], list[Topic]]:
    """The Topics that may need a DeletedTopic, and those that don't. A Topic with nothing left to do is in neither."""
    candidates = []
    others = []
    for topic in with_restored_status(context, cluster.key, topics):
        deleted_topics = windows.of(cluster.key, kafka_name(topic), topic.status.topic_id)
        window = find_open_window(deleted_topics)
        never_had_topic = topic.status.topic_name is None
        if window is not None and (window.status.restored is None or never_had_topic):
            continue  # it has opened the window already, or has never got the topic
        if never_had_topic and _has_other_owner(context, cluster, topic):
            continue
        minimums = minimum_retentions_of(topic, cluster.spec, topic.status.floors, context.clock())
        deleted_topics += windows.with_minimum_retentions(kafka_name(topic))  # its cluster may have had another name
        if deleted_topics or minimums or window_of(topic, cluster.spec):
            candidates.append(topic)
        else:
            others.append(topic)
    return candidates, others


async def _leave_deleted_topic(
    context: Context,
    cluster: Cluster,
    topic: Topic,
    description: TopicDescription,
    manager: Key | None,
    minimums: Sequence[Floor],
) -> None:
    """Create the Topic's DeletedTopic. A topic that has to be kept only gets one if it has minimum retentions."""
    allowed = allows_namespace(cluster, topic.namespace)
    successor = _find_successor(context, cluster, topic)
    why_kept = explain_kept_topic(topic, allowed=allowed, successor=successor, seen=TopicInKafka(description, manager))
    if why_kept is None and not Tenancy(cluster).may_claim(topic.key.kind, topic.namespace, description.name):
        why_kept = describe_foreign_topic(topic)
    if why_kept:
        _warn_of_kept_topic(context, topic, why_kept, description)
    is_kept = why_kept is not None
    if minimums or not is_kept:
        with_id = _with_topic_id(topic, description)
        awaited = None if is_kept else await find_awaited_namespace(context, cluster, topic)
        await _create_deleted_topic(
            context, cluster.key, cluster.spec, with_id, minimums, retained=is_kept, awaited=awaited
        )


async def pass_minimum_retentions_on(context: Context, cluster: Cluster, keys: Sequence[Key]) -> Errors:
    """Save the minimum retentions of Topics that lose their topics in DeletedTopics; returns the errors."""
    topics: list[Topic | None] = [get_readable(context, key) for key in keys]
    with_minimums = [topic for topic in topics if topic is not None and topic.status.floors]
    return await _retain(context, cluster.key, cluster.spec, with_minimums)


async def remember_minimum_retentions(context: Context, cluster: Key, topics: Sequence[Topic]) -> Errors:
    """Save minimum retentions in DeletedTopics if the cluster is gone or read-only; returns the errors.

    The cluster may come back with its topics. Only if its namespace goes too, there is no place for the minimum
    retentions.
    """
    with_minimums = [topic for topic in topics if topic.status.floors and topic.status.topic_id]
    if not with_minimums or not await namespace_stays(context, cluster.namespace):
        return {}
    return await _retain(context, cluster, None, with_minimums)


async def _retain(context: Context, cluster: Key, spec: MessagingClusterSpec | None, topics: Sequence[Topic]) -> Errors:
    return await collect_errors(
        topics, lambda topic: _create_deleted_topic(context, cluster, spec, topic, topic.status.floors, retained=True)
    )


def _has_other_owner(context: Context, cluster: Cluster, topic: Topic) -> bool:
    """Whether another Topic, even one that is being deleted, has the topic with a window or a minimum retention."""
    statuses = (status_of(body) for body in find_claiming_topics(context, cluster.key, [kafka_name(topic)]))
    return any(status.get("deletionWindow") or status.get("floors") for status in statuses)


async def _topic_of(context: Context, cluster: Cluster, topic: Topic) -> TopicDescription | None:
    """The object's topic: by its status, unless that may lag behind Kafka. The window checks the id by itself."""
    name = kafka_name(topic)
    if topic.status.topic_id is not None and not has_open_creation(topic):
        return TopicDescription(name, topic.status.topic_id, ())
    _, admin = await context.clusters.connect_for_cleanup(cluster.key)
    return (await admin.each_topic([name])).all().get(name)


async def _collect_minimum_retentions(
    context: Context, cluster: Cluster, topic: Topic, described: TopicDescription, windows: DeletionWindows
) -> list[Floor]:
    """Minimum retentions of the object's topic. The class of an object that never had the topic promises nothing."""
    inherited = await find_inherited_minimum_retentions(context, cluster.key, described, windows)
    known = [*topic.status.floors, *inherited]
    if topic.status.topic_name is None and not has_open_creation(topic):
        topic = dataclasses.replace(topic, spec=topic.spec.model_copy(update={"retention": None}))
    return minimum_retentions_of(topic, cluster.spec, known, context.clock())


def _find_successor(context: Context, cluster: Cluster, topic: Topic) -> Key | None:
    """Another Topic that has the topic, or gets it now. One of another namespace doesn't get it by waiting for it."""
    name = kafka_name(topic)
    bodies = [
        body
        for body in find_claiming_topics(context, cluster.key, [name])
        if "deletionTimestamp" not in body["metadata"]
        and (body["metadata"]["namespace"] == topic.namespace or status_of(body).get("topicName") == name)
    ]
    return find_owners(bodies, cluster).get(name)


def _with_topic_id(topic: Topic, described: TopicDescription) -> Topic:
    status = topic.status.model_copy(update={"topic_id": described.id, "origin": topic_origin(topic, described)})
    return dataclasses.replace(topic, status=status)


async def _create_deleted_topic(
    context: Context,
    cluster: Key,
    spec: MessagingClusterSpec | None,
    topic: Topic,
    minimums: Sequence[Floor],
    *,
    retained: bool,
    awaited: str | None = None,
) -> None:
    """Create the DeletedTopic that takes over a Topic's topic and its minimum retentions, unless it exists already.

    If the topic is ``retained``, the object only remembers the minimum retentions. Otherwise, it deletes the topic
    later, so it gets a finalizer. ``spec`` is the cluster's, or None if the cluster is gone or read-only.
    ``awaited`` is the UID of the Topic's namespace, if the window is implied.
    """
    stored = (context.index.get(topic.key) or {}).get("spec") or topic.spec.manifest()
    now = context.clock().replace(microsecond=0)
    body = deleted_topic(topic, stored, cluster, minimums, now, cluster_spec=spec, retained=retained, awaited=awaited)
    by = deleter_of(context.index.get(topic.key))
    if by is not None:
        body["spec"]["deletedBy"] = by
    if not retained:
        body["metadata"]["finalizers"] = [finalizer_of(KIND)]
    try:
        context.index.put(await context.kube.create(body))
    except AlreadyExistsError:
        return
    if not retained:
        message = (
            f"topic {kafka_name(topic)} isn't deleted yet: {KIND} {deleted_topic_name(topic)} shows when its deletion "
            f"window ends. To undo the deletion: kubectl sluice topic restore {topic.name} -n {topic.namespace}"
        )
        logger.warning("%s: %s", topic.key, message)
        context.events.publish(topic, "Normal", Reason.IN_DELETION_WINDOW, message)
