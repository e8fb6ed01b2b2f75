"""The ``delivery`` and ``partitioner`` that Topics now declare for a replay's topics."""

from __future__ import annotations

from collections.abc import Iterable

from sluice.api.base import ClusterReference
from sluice.api.choices import Delivery, Partitioner
from sluice.api.objects import ReplayJob
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_topics_with_field
from sluice.plan.replay.planning.delivery import DeclaredDelivery
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import written_topics


def find_at_most_once(context: Context, job: ReplayJob, names: Iterable[str]) -> tuple[str, ...]:
    """The topics of these names, where the job writes or moves a group, for which any Topic says ``AtMostOnce``."""
    declared = _read_field(context, destination_cluster(job.spec), job, names, "delivery")
    return tuple(name for name, values in declared.items() if Delivery.AT_MOST_ONCE in values)


def find_declared_delivery(context: Context, job: ReplayJob) -> DeclaredDelivery:
    """The declarations for a Copy or a Redrive of one source topic. A partitioner of a later release is custom."""
    spec, known = job.spec, {partitioner.value: partitioner for partitioner in Partitioner}
    targets = _read_field(context, destination_cluster(spec), job, spec.targets, "partitioner")
    source = _read_field(context, spec.cluster_ref, job, spec.sources, "partitioner")
    return DeclaredDelivery(
        find_at_most_once(context, job, written_topics(spec)),
        {name: known.get(values[0], Partitioner.CUSTOM) for name, values in targets.items()},
        next((known.get(values[0], Partitioner.CUSTOM) for values in source.values()), None),
    )


def _read_field(
    context: Context, reference: ClusterReference, job: ReplayJob, names: Iterable[str], field: str
) -> dict[str, list[str]]:
    cluster = context.clusters.resolve(reference, job.namespace)
    found = find_topics_with_field(context, cluster, names, field, everywhere=True)
    return {name: [body["spec"][field] for body in bodies] for name, bodies in found.items() if bodies}
