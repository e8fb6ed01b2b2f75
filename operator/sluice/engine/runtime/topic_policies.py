"""Finds a topic's policies across all MessagingClusters for one Kafka cluster, since each team may have its own.

Whoever reads or repeats records asks `find_policies`, or one of the functions that are built on it.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.objects import Cluster, InvalidSpecError, Key, key_of, parse
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.approval.approvers import approvals_needed, policy_approvals
from sluice.plan.approval.topic_policy import TopicPolicy, list_orphaned_policies, list_policies, read_policy
from sluice.plan.ownership import find_owners

_KINDS: Final = ("Topic", "DeletedTopic")


def find_topic_bodies(context: Context, cluster: Key, names: Collection[str]) -> list[Mapping[str, Any]]:
    """Bodies of a cluster's Topics and DeletedTopics for these names in Kafka."""
    return [body for kind in _KINDS for body in context.index.claiming(cluster, kind, names)]


def find_topic_bodies_in_kafka(context: Context, cluster: Cluster, names: Collection[str]) -> list[Mapping[str, Any]]:
    """As `find_topic_bodies`, from all MessagingClusters that are known to lead to the same Kafka."""
    siblings = find_sibling_clusters(context, cluster) if cluster.status.cluster_id is not None else ()
    return [body for key in (cluster.key, *map(key_of, siblings)) for body in find_topic_bodies(context, key, names)]


def _find_orphans(context: Context, namespace: str, names: Collection[str]) -> list[Mapping[str, Any]]:
    """Bodies of the Topics and DeletedTopics for these names whose MessagingCluster in a namespace is missing."""
    clusters = {key for kind in _KINDS for key in context.index.clusters_of(kind) if key.namespace == namespace}
    missing = (key for key in clusters if context.index.get(key) is None)
    return [body for key in missing for body in find_topic_bodies(context, key, names)]


def find_policies(
    context: Context,
    cluster: Cluster,
    names: Collection[str],
    is_relevant: Callable[[TopicPolicy], object],
    *,
    everywhere: bool = True,
) -> list[TopicPolicy]:
    """The relevant policies of these topics; those in ``cluster`` come first.

    With ``everywhere``, other MessagingClusters for the same Kafka count, too. So do deleted ones of the cluster's
    namespace: nothing says which Kafka they led to, and a new name must not end a policy.

    Raises:
        ClusterNotReadyError: another cluster has such a policy, and its spec can't be read, or it isn't known yet
            whether it is the same Kafka.
    """
    policies = list(filter(is_relevant, list_policies(cluster, find_topic_bodies(context, cluster.key, names))))
    if not everywhere:
        return policies

    for other in find_sibling_clusters(context, cluster):
        bodies = find_topic_bodies(context, key_of(other), names)
        if not any(is_relevant(read_policy(body)) for body in bodies):
            continue
        if theirs := list(filter(is_relevant, list_policies(read_cluster(other), bodies))):
            _require_kafka_id(cluster)
            policies += theirs

    if orphans := _find_orphans(context, cluster.namespace, names):
        own = find_topic_bodies_in_kafka(context, cluster, names)
        policies += filter(is_relevant, list_orphaned_policies(cluster, orphans, own))
    return policies


def approvals_for(context: Context, cluster: Cluster, names: Collection[str]) -> int:
    """The number of approvals that a replay, an erasure or a restore of these topics needs: the most that anybody asks.

    Raises:
        ClusterNotReadyError: another cluster may be for the same Kafka, and its id or policy isn't known yet.
    """
    siblings = list(find_sibling_clusters(context, cluster))
    for body in siblings:
        read_cluster(body)  # a later release may have written a policy that this one doesn't see
        if policy_approvals(body):
            _require_kafka_id(cluster)
    of_topics = find_policies(context, cluster, names, lambda policy: policy.approvals)
    return max([approvals_needed(cluster, siblings), *(policy.approvals for policy in of_topics)])


def find_at_most_once_topics(context: Context, cluster: Cluster, names: Collection[str]) -> list[str]:
    """The topics among these in which no record may be delivered twice. Raises as `find_policies`."""
    return sorted(
        {policy.topic for policy in find_policies(context, cluster, names, lambda policy: policy.at_most_once)}
    )


def _require_kafka_id(cluster: Cluster) -> None:
    if cluster.status.cluster_id is None:
        why = "Sluice doesn't know Kafka's cluster id yet, and needs it to find the policies of topics"
        raise ClusterNotReadyError(cluster.namespace, cluster.name, why)


def find_topic_objects(
    context: Context, cluster: Cluster, names: Iterable[str]
) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Each of the topic ``names`` that a Topic of this cluster owns, with the body of that Topic."""
    owner = find_owners(context.index.of_cluster(cluster.key, "Topic"), cluster)
    for name in names:
        body = context.index.get(owner[name]) if name in owner else None
        if body is not None:
            yield name, body


def find_topics_with_field(
    context: Context, cluster: Cluster, names: Iterable[str], field: str, *, everywhere: bool
) -> dict[str, list[Mapping[str, Any]]]:
    """For each topic name, the bodies of its Topics that set ``spec.<field>``; the Topic in ``cluster`` comes first.

    With ``everywhere``, Topics of other MessagingClusters for the same Kafka count, too.

    Raises:
        ClusterNotReadyError: another cluster has such a Topic, and it isn't known yet whether it is the same Kafka.
    """
    bodies_by_topic: dict[str, list[Mapping[str, Any]]] = {name: [] for name in names}
    for name, body in find_topic_objects(context, cluster, bodies_by_topic):
        if _has(body, field):
            bodies_by_topic[name].append(body)
    if not everywhere:
        return bodies_by_topic

    for other in find_sibling_clusters(context, cluster):
        for name, body in find_topic_objects(context, read_cluster(other), bodies_by_topic):
            if not _has(body, field):
                continue
            if cluster.status.cluster_id is None:
                why = f"Sluice doesn't know Kafka's cluster id yet, and needs it to find each spec.{field} of a topic"
                raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
            bodies_by_topic[name].append(body)
    return bodies_by_topic


def _has(body: Mapping[str, Any], field: str) -> bool:
    return spec_of(body).get(field) is not None


def find_sibling_clusters(context: Context, cluster: Cluster) -> Iterator[Mapping[str, Any]]:
    """Bodies of other MessagingClusters for the same Kafka; of all others while the cluster's own id isn't known."""
    own = cluster.status.cluster_id
    for body in context.index.list(cluster.key.kind):
        kafka = status_of(body).get("clusterId")
        if key_of(body) != cluster.key and kafka is not None and own in (None, kafka):
            yield body


def read_cluster(body: Mapping[str, Any]) -> Cluster:
    """Parse the body of a MessagingCluster whose replay policy may apply.

    Raises:
        ClusterNotReadyError: its spec can't be read.
    """
    try:
        cluster: Cluster = parse(body)
    except InvalidSpecError as error:
        key = key_of(body)
        why = f"its spec, which may have a replay policy, can't be read: {error}"
        raise ClusterNotReadyError(key.namespace, key.name, why) from error
    return cluster
