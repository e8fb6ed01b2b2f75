"""The ``delivery`` and ``partitioner`` that Topics now declare for a replay's topics."""

from collections.abc import Iterable, Mapping
from typing import Any

from sluice.api.base import ClusterReference
from sluice.api.body import status_of
from sluice.api.choices import Partitioner
from sluice.api.objects import ReplayJob
from sluice.api.replay import Mode
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_at_most_once_topics, find_topic_objects, find_topics_with_field
from sluice.plan.replay.planning.delivery import DeclaredDelivery
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import written_topics


def find_at_most_once(context: Context, job: ReplayJob, names: Iterable[str]) -> tuple[str, ...]:
    """The topics of these names, where the job writes or moves a group, whose policy says ``AtMostOnce``."""
    cluster = context.clusters.resolve(destination_cluster(job.spec), job.namespace)
    return tuple(find_at_most_once_topics(context, cluster, list(names)))


def find_declared_delivery(context: Context, job: ReplayJob) -> DeclaredDelivery:
    """The declarations for a Copy or a Redrive of one source topic."""
    spec = job.spec
    destination = destination_cluster(job.spec)
    sources = [topic.origin for topic in spec.redrive.topics] if spec.mode is Mode.REDRIVE else spec.sources
    targets = find_topic_objects(context, context.clusters.resolve(destination, job.namespace), spec.targets)
    return DeclaredDelivery(
        find_at_most_once(context, job, written_topics(spec)),
        _read_partitioners(context, destination, job, spec.targets),
        _read_partitioners(context, spec.cluster_ref, job, sources),
        [name for name, body in targets if _has_grown(body)],
    )


def _has_grown(topic: Mapping[str, Any]) -> bool:
    """Whether partitions were added. Of a topic that Sluice didn't create, only the confirmation of that shows it."""
    status = status_of(topic)
    if "initialPartitions" in status:
        return bool(status["initialPartitions"] != status.get("partitions"))
    return "allowPartitions" in topic["spec"]


def _read_partitioners(
    context: Context, reference: ClusterReference, job: ReplayJob, names: Iterable[str]
) -> dict[str, Partitioner]:
    """The declared partitioners by topic. A partitioner of a later release counts as a custom one."""
    known = {partitioner.value: partitioner for partitioner in Partitioner}
    declared = _read_field(context, reference, job, names, "partitioner")
    return {name: known.get(values[0], Partitioner.CUSTOM) for name, values in declared.items()}


def _read_field(
    context: Context, reference: ClusterReference, job: ReplayJob, names: Iterable[str], field: str
) -> dict[str, list[str]]:
    cluster = context.clusters.resolve(reference, job.namespace)
    found = find_topics_with_field(context, cluster, names, field, everywhere=True)
    return {name: [body["spec"][field] for body in bodies] for name, bodies in found.items() if bodies}
