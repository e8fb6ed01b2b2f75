"""Finds the replays and ConsumerGroups of one Kafka cluster, across all MessagingClusters that refer to it."""

from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from typing import Any

from sluice.api.body import status_of
from sluice.api.objects import Cluster, ConsumerGroup, Key, ReplayJob, cluster_key, key_of
from sluice.api.replay_phase import ReplayPhase
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_sibling_clusters
from sluice.plan.backpressure.replays import ReplayWrites, WritingReplay
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import written_topics


def count_replay_writes(context: Context, cluster: Cluster, writes: ReplayWrites, now: datetime) -> None:
    """Tell ``writes`` how far the replays to a cluster are. Finished ones count too: they may have been quick."""
    clusters = _list_clusters(context, cluster)
    counts = {}
    for cluster_of_job in clusters:
        for body in context.index.of_cluster(cluster_of_job, "ReplayJob"):
            if progress := status_of(body).get("progress"):
                counts[key_of(body)] = _count_written(body["spec"], progress)

    writes.add_counts(counts, lambda key: _describe_writer(context, clusters, key), now)


def list_replay_targets(context: Context, cluster: Cluster) -> set[str]:
    """The topics of a cluster's Kafka to which running replays write. A Rewind has no source and no target."""
    clusters = _list_clusters(context, cluster)
    jobs = [body for key in clusters for body in context.index.of_cluster(key, "ReplayJob")]
    running = [body for body in jobs if status_of(body).get("phase") == ReplayPhase.RUNNING]
    writers = [_describe_writer(context, clusters, key_of(body)) for body in running if "source" in body["spec"]]
    return {topic for writer in writers if writer is not None for topic in writer.topics}


def _describe_writer(context: Context, clusters: Collection[Key], key: Key) -> WritingReplay | None:
    job: ReplayJob | None = get_readable(context, key)
    if job is None or cluster_key(destination_cluster(job.spec), job.namespace) not in clusters:
        return None
    return WritingReplay(key, written_topics(job.spec), job.spec.parallelism)


def list_groups_with_backpressure(context: Context, cluster: Cluster) -> list[ConsumerGroup]:
    """The ConsumerGroups of a cluster's Kafka that have ``spec.backpressure``."""
    bodies = [body for body in _list_group_bodies(context, cluster) if body["spec"].get("backpressure")]
    return _parse_groups(context, bodies)


def list_declared_groups(context: Context, cluster: Cluster) -> list[ConsumerGroup]:
    """All ConsumerGroups of a cluster's Kafka."""
    return _parse_groups(context, _list_group_bodies(context, cluster))


def list_dead_letter_groups(context: Context, cluster: Cluster, topic: str) -> list[ConsumerGroup]:
    """The ConsumerGroups of a cluster's Kafka whose dead letters are in ``topic``."""
    return [
        group
        for group in list_declared_groups(context, cluster)
        if group.spec.dead_letters is not None and group.spec.dead_letters.topic == topic
    ]


def list_dead_letter_origins(context: Context, cluster: Cluster, topic: str) -> list[str]:
    """The topics of all ConsumerGroups of a cluster's Kafka whose dead letters are in ``topic``."""
    origins: set[str] = set()
    for key in _list_clusters(context, cluster):
        for body in context.index.of_cluster(key, "ConsumerGroup"):
            if (body["spec"].get("deadLetters") or {}).get("topic") == topic:
                origins.update(body["spec"].get("topics") or ())
    return sorted(origins)


def has_archive(context: Context, cluster: Cluster) -> bool:
    """Whether an Archive exists for a cluster's Kafka."""
    return any(context.index.of_cluster(key, "Archive") for key in _list_clusters(context, cluster))


def _list_clusters(context: Context, cluster: Cluster) -> list[Key]:
    siblings = find_sibling_clusters(context, cluster) if cluster.status.cluster_id is not None else ()
    return [cluster.key, *map(key_of, siblings)]


def _has_dead_letters(spec: Mapping[str, Any]) -> bool:
    return "deadLetterTopic" in (spec.get("validation") or {})


def _count_written(spec: Mapping[str, Any], progress: Mapping[str, Any]) -> int:
    """The records that a replay has written. Invalid records count if they go to a dead-letter topic."""
    written: int = progress.get("records", 0)
    if _has_dead_letters(spec):
        written += progress.get("invalid", 0)
    return written


def _list_group_bodies(context: Context, cluster: Cluster) -> list[Mapping[str, Any]]:
    return [body for key in _list_clusters(context, cluster) for body in context.index.of_cluster(key, "ConsumerGroup")]


def _parse_groups(context: Context, bodies: Iterable[Mapping[str, Any]]) -> list[ConsumerGroup]:
    groups = [get_readable(context, key_of(body)) for body in bodies]
    return [group for group in groups if group is not None]
