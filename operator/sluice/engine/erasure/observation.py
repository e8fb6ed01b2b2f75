"""The state of an erasure's topic, according to Kafka and to other objects."""

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.choices import Framing
from sluice.api.floor import Floor
from sluice.api.objects import Cluster, Erasure, Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.erasure.archives import ErasureArchives
from sluice.engine.runtime.bulk import cluster_key_of, get_readable
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_sibling_clusters, read_cluster
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.feature_support import require_support
from sluice.plan.erasure.compaction_settings import LOWERED, TOMBSTONES_KEPT, lowered_topics
from sluice.plan.erasure.refusal import ErasureTarget
from sluice.plan.external_kafka.required_requests import READING_SETTINGS
from sluice.plan.ownership import find_owners
from sluice.plan.renames import IMPLIED_WINDOW
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.topic.record_lifetime import LIFETIME_KEYS
from sluice.plan.window.deleted_topic import implies_window
from sluice.plan.window.lookup import DeletionWindows, inherited_minimum_retentions
from sluice.plan.window.minimum_retention import minimum_retention_end, minimum_retentions_of

_KEYS: Final = (*LIFETIME_KEYS, *LOWERED, TOMBSTONES_KEPT)


async def observe_erasure(context: Context, erasure: Erasure, cluster: Cluster, admin: KafkaAdmin) -> ErasureTarget:
    """Read the Erasure's topic from Kafka before its holds, minimum retentions and windows, to miss no new hold.

    Raises:
        KafkaError: Kafka doesn't answer, or refuses.
        ClusterNotReadyError: it isn't known which other MessagingClusters are for the same Kafka.
    """
    await require_support(admin, READING_SETTINGS)
    name = erasure.spec.topic
    kafka = await kafka_id(cluster, admin)
    restored = await context.restores.read(cluster.key)
    topic = (await admin.each_topic([name])).all().get(name)
    config = (await admin.describe_topic_configs({name: _KEYS})).get(name) if topic else None
    if topic is None or config is None:
        return ErasureTarget(
            cluster=cluster,
            owner=_owner(context, cluster, name, None),
            kafka=kafka,
            has_archives=bool(ErasureArchives(context, erasure, cluster).list_all()),
            framed_keys=_has_framed_keys(_topic(context, cluster, name) or {}),
        )

    clusters = _list_clusters_of_same_kafka(context, cluster)
    topic_objects = [_topic(context, each, name) or {} for each in clusters]
    # If an erasure has lowered the topic's compaction settings, its status has their previous values.
    lowered = lowered_topics(context.index.list(erasure.key.kind)).get(topic.id)
    ids = {topic.id, *restored.previous_ids(topic.id)}
    return ErasureTarget(
        cluster=cluster,
        topic=topic,
        config=config,
        previous=lowered.previous if lowered else {},
        owner=_owner(context, cluster, name, ids),
        hold=_find_hold(context, clusters, name, topic.id),
        minimum_retentions=_list_minimums_in_force(context, clusters, name, topic.id, restored),
        window=next(_windows(context, cluster, topic.id, ids), None),
        coming_window=_find_coming_window(context, cluster, topic_objects[0]),
        kafka=kafka,
        previous_ids=restored.previous_ids(topic.id),
        trimmed=any(_is_trimmed(body) for body in topic_objects),
        framed_keys=any(_has_framed_keys(body) for body in topic_objects),
    )


def _list_clusters_of_same_kafka(context: Context, cluster: Cluster) -> list[Cluster]:
    """This MessagingCluster, followed by the other ones that lead to the same Kafka cluster."""
    others = [read_cluster(body) for body in find_sibling_clusters(context, cluster)]
    if others and cluster.status.cluster_id is None:
        why = "Sluice doesn't know Kafka's cluster id yet, and needs it to find holds and retention classes"
        raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
    return [cluster, *others]


def _find_hold(context: Context, clusters: Sequence[Cluster], name: str, topic_id: str) -> Key | None:
    holds = all_held_topics(context.index)
    for cluster in clusters:
        if hold := holds.find(cluster.key, name, topic_id):
            return hold.by
    return None


def _list_minimums_in_force(
    context: Context, clusters: Sequence[Cluster], name: str, topic_id: str, restored: RestoredTopics
) -> list[Floor]:
    """The minimum retentions of the topic's Topic objects, and those that deleted Topics have left behind."""
    minimums = []
    for cluster in clusters:
        minimums += _minimum_retentions(context, cluster, name)
    deleted_topics = DeletionWindows(context.index.list("DeletedTopic")).with_minimum_retentions(name)
    inherited = inherited_minimum_retentions(deleted_topics, topic_id, restored)
    now = context.clock()
    return minimums + [minimum for minimum in inherited if minimum_retention_end(minimum, now) > now]


def _has_framed_keys(topic: Mapping[str, Any]) -> bool:
    return bool((spec_of(topic).get("schema") or {}).get("keyFraming") == Framing.CONFLUENT)


def _is_trimmed(topic: Mapping[str, Any]) -> bool:
    return any("untilConsumedBy" in ((topic.get(part) or {}).get("retention") or {}) for part in ("spec", "status"))


def _topic(context: Context, cluster: Cluster, name: str) -> Mapping[str, Any] | None:
    key = find_owners(context.index.claiming(cluster.key, "Topic", [name]), cluster).get(name)
    return None if key is None else context.index.get(key)


def _find_coming_window(context: Context, cluster: Cluster, body: Mapping[str, Any]) -> str | None:
    """The deletion window that the Topic with this body would leave. Its status doesn't show one that is implied."""
    topic = get_readable(context, key_of(body)) if body else None
    if topic is None:
        return None
    return IMPLIED_WINDOW if implies_window(topic, cluster.spec) else topic.status.deletion_window


def _owner(context: Context, cluster: Cluster, name: str, ids: Container[str] | None) -> Key | None:
    """The Topic object that manages the topic with one of these ids. Claiming the topic's name isn't enough."""
    body = _topic(context, cluster, name)
    applied = status_of(body or {}).get("topicId")
    return key_of(body) if body is not None and applied and (ids is None or applied in ids) else None


def _minimum_retentions(context: Context, cluster: Cluster, name: str) -> list[Floor]:
    """The minimum retentions of the Topic's present and previous retention classes."""
    body = _topic(context, cluster, name)
    if body is None:
        return []
    topic = get_readable(context, key_of(body))
    if topic is None:
        message = f"the spec of {key_of(body)} can't be read, so its retention class isn't known: correct it"
        raise WaitingError(Reason.PROGRESSING, message)
    return minimum_retentions_of(topic, cluster.spec, topic.status.floors, context.clock())


def _windows(context: Context, cluster: Cluster, topic_id: str, ids: Container[str]) -> Iterator[Key]:
    """Yield the DeletedTopics whose deletion window for this topic is open, without their copies in other namespaces.

    ``ids`` contains the topic's present id, and the ids that it had before restores from an archive.
    """
    for body in context.index.list("DeletedTopic"):
        key = key_of(body)
        restored = status_of(body).get("restored") or {}
        is_original = cluster_key_of(body).namespace == key.namespace
        is_open = "window" in body["spec"] and not restored.get("complete")
        # Only a DeletedTopic of this cluster goes on after a restore.
        its_id = body["spec"].get("topicId")
        is_same = its_id == topic_id or (its_id in ids and cluster_key_of(body) == cluster.key)
        if is_same and is_original and is_open:
            yield key
