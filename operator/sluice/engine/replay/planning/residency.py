"""Reads the regions to which the Topics' ``residency`` restricts a replay's records, and checks the replay."""

from collections.abc import Collection

from sluice.api.objects import Cluster, ReplayJob
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_policies
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.residency import (
    ClusterRegions,
    RegionBoundary,
    TopicRegions,
    common_regions,
    residency_boundary,
)
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.planning.topics import split_by_source, written_topics


def boundary_of(
    context: Context, job: ReplayJob, *, everywhere: bool, unknown: TopicRegions | None = None
) -> RegionBoundary:
    """The regions within which the records of a job with one source must stay, and the refusal if they wouldn't.

    ``everywhere``: Topics of other MessagingClusters for the same Kafka count, too. ``unknown`` is the rule for a
    source that no Topic restricts. Raises what `KafkaClients.resolve` and `find_policies` raise.
    """
    source = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    target = context.clusters.resolve(destination_cluster(job.spec), job.namespace)
    regions = tuple(target.spec.regions or ())
    to = ClusterRegions(str(target.key), regions, is_cross_cluster(job.spec))
    read = read_topic_regions(context, source, [job.spec.source.topic, *origin_topics(job.spec)], everywhere=everywhere)
    written = read_topic_regions(context, target, written_topics(job.spec), everywhere=everywhere, of_target=True)
    return residency_boundary(
        [rule for name, rules in read.items() for rule in rules or [unknown or TopicRegions(name)]],
        [common_regions(name, rules) for name, rules in written.items()],
        to,
    )


def explain_residency_breach(context: Context, job: ReplayJob, *, everywhere: bool) -> str | None:
    """The reason that a Copy or a Redrive would take records out of their allowed regions, or None."""
    refusals = (boundary_of(context, part, everywhere=everywhere).refusal for part in split_by_source(job))
    return next((why for why in refusals if why is not None), None)


def read_topic_regions(
    context: Context, cluster: Cluster, names: Collection[str], *, everywhere: bool, of_target: bool = False
) -> dict[str, list[TopicRegions]]:
    """The residency that each object requires of its topic, by the topic's name in Kafka.

    ``of_target``: only Topics that manage their topic count. A residency that is merely remembered would soon end, and
    then nothing would restrict the records that were copied there.
    """
    regions: dict[str, list[TopicRegions]] = {name: [] for name in names}
    for policy in find_policies(context, cluster, names, lambda policy: policy.residency, everywhere=everywhere):
        if policy.is_managing or not of_target:
            field = "spec.residency" if policy.by.kind == "Topic" else "spec.former.spec.residency"
            regions[policy.topic].append(TopicRegions(policy.topic, policy.residency, str(policy.by), field))
    return regions
