"""The target of a replay: its cluster, its partitioning, and the rule that old values don't come after newer ones."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.api.base import ClusterReference
from sluice.api.replay_spec import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_target import Target, TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replay.planning.active_producers import LIVE_WITHIN
from sluice.plan.text import format_count, join_some
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_MOST_WRITERS: Final = 2
"""The producers that a refusal lists. One producer appears once for each partition that it writes to."""
_WAIT: Final = f"try again when its producers have been stopped for {LIVE_WITHIN.seconds // 60} minutes"


def is_cross_cluster(spec: ReplayJobSpec) -> bool:
    """Whether a replay copies records to another cluster than the source's."""
    return spec.target_ is not None and spec.target_.cluster_ref is not None


def destination_cluster(spec: ReplayJobSpec) -> ClusterReference:
    """The cluster that a replay writes to, which also has its committed positions and its ledger entry."""
    return (spec.target_.cluster_ref if spec.target_ else None) or spec.cluster_ref


def describe_target_cluster(spec: ReplayJobSpec) -> str:
    """The target cluster, in words; empty unless the replay copies between clusters."""
    if not is_cross_cluster(spec):
        return ""
    named = destination_cluster(spec)
    return f" of MessagingCluster {'/'.join(filter(None, (named.namespace, named.name)))}"


def commits_in_target(spec: ReplayJobSpec) -> bool:
    """Whether positions are committed under the target's name, as Kafka keeps offsets only for its own topics."""
    return is_cross_cluster(spec) or spec.archive is not None


def position_topics(spec: ReplayJobSpec) -> dict[str, str]:
    """For each source topic ("" if there is only one), the topic under whose name its positions are committed."""
    parts = spec.parts
    return {
        part.source.topic if len(parts) > 1 else "": part.target.topic if commits_in_target(spec) else part.source.topic
        for part in parts
    }


def origin_prefix(spec: ReplayJobSpec, namespace: str) -> str:
    """The prefix that names the source cluster in provenance headers; empty within one cluster."""
    return f"{spec.cluster_ref.namespace or namespace}/{spec.cluster_ref.name}/" if is_cross_cluster(spec) else ""


def target_identity(target: Target, namespace: str = "") -> dict[str, Any]:
    """A canonical form of ``spec.target``: equal exactly if the same records go to the same partitions.

    ``namespace`` is the job's, the default for the target's ``clusterRef``.
    """
    fields = target.model_dump(mode="json", by_alias=True, exclude_defaults=True)
    if target.cluster_ref is not None:
        fields["clusterRef"] = [target.cluster_ref.namespace or namespace, target.cluster_ref.name]
    if target.partitions is not None:
        fields["partitions"] = sorted([pair.source, pair.target] for pair in target.partitions)
    if target.migrations is not None:
        fields["migrations"].sort(key=str)
    if not target.converts:  # Keep only removes a warning
        fields.pop("schema", None)
    return fields


def hashed_target(target: Target) -> dict[str, Any]:
    """The target settings that a plan's hash covers; no partitioning if partitions are preserved."""
    fields = target_identity(target)
    cluster = {"cluster": fields["clusterRef"]} if "clusterRef" in fields else {}
    cluster |= {name: fields.pop(name) for name in ("schema", "migrations") if name in fields}
    if target.partitioning is TargetPartitioning.PRESERVE:
        return cluster
    place = ("topic", "topics", "clusterRef")
    return cluster | {"partitioning": {name: value for name, value in fields.items() if name not in place}}


def map_partitions(target: Target, partitions: Sequence[int]) -> Mapping[int, int]:
    """The target partition of each source partition. Empty for ``ByKey``; unmapped partitions are left out."""
    if target.partitioning is TargetPartitioning.BY_KEY:
        return {}
    if target.partition is not None:
        return dict.fromkeys(partitions, target.partition)
    if target.partitions is not None:
        pairs = {pair.source: pair.target for pair in target.partitions}
        return {number: pairs[number] for number in partitions if number in pairs}
    return {number: number for number in partitions}


def explain_same_kafka(kafka_id: str | None) -> str | None:
    """The reason to refuse a copy between two MessagingClusters that share ``kafka_id``; None without that id."""
    if kafka_id is None:
        return None
    return (
        f"spec.clusterRef and spec.target.clusterRef are the same Kafka cluster ({kafka_id}): remove "
        "spec.target.clusterRef, or specify another cluster"
    )


def explain_refused_target(
    target: Target, wanted: Sequence[int], source: TopicDescription, found: TopicDescription, *, archived: bool = False
) -> str | None:
    """The reason that records of the ``wanted`` partitions of ``source`` can't go to the target, or None.

    ``target`` is the spec's target, and ``found`` is that topic in Kafka. ``wanted`` is sorted. ``archived`` is True if
    the records are read from an archive.
    """
    count = len(found.partitions)
    saves_progress_on_target = target.cluster_ref is not None or archived
    if saves_progress_on_target and wanted and wanted[-1] >= count:
        # Kafka accepts no offset commit for a partition that it doesn't have, so no other partitioning would help.
        kind = "from an archive" if archived else "between clusters"
        return (
            f"topic {found.name} needs at least {wanted[-1] + 1} partitions (it has {count}): add partitions, or "
            "first copy to a topic in the target cluster that has enough partitions, and then copy from there. A "
            f"replay {kind} saves its progress as committed offsets on the target topic, so partition {wanted[-1]} of "
            f"{source.name} needs a target partition with the same number"
        )
    if target.partitioning is TargetPartitioning.BY_KEY:
        return None
    return _explain_missing_target_partition(target, wanted, source, found)


def _explain_missing_target_partition(
    target: Target, wanted: Sequence[int], source: TopicDescription, target_topic: TopicDescription
) -> str | None:
    """The refusal if a ``wanted`` source partition is mapped to no partition that the target has; or None."""
    target_partition_of = map_partitions(target, wanted)
    if unmapped := [number for number in wanted if number not in target_partition_of]:
        return (
            f"spec.target.partitions has no entry for partition {', '.join(map(str, unmapped[:5]))} of {source.name}, "
            "which is part of the replay: add an entry, or leave the partition out of spec.source.range.partitions"
        )
    count = len(target_topic.partitions)
    mapped_beyond_end = [number for number in wanted if target_partition_of[number] >= count]
    if not mapped_beyond_end:
        return None
    last = max(mapped_beyond_end, key=lambda number: (target_partition_of[number], number))
    if target.partitioning is TargetPartitioning.PRESERVE:
        return (
            f"topic {target_topic.name} needs at least {last + 1} partitions (it has {count}): add partitions, or set "
            f"spec.target.partitioning to ByKey. Records keep their partition number, and partition {last} of "
            f"{source.name} is copied"
        )
    highest = target_partition_of[last]
    return (
        f"partition {last} of {source.name} would be copied to partition {highest} of {target_topic.name}, which "
        f"doesn't exist: increase the target's partitions from {count} to at least {highest + 1}, or choose another "
        "partition in spec.target"
    )


def partitioning_warnings(target: Target, wanted: Sequence[int], found: TopicDescription) -> list[ReplayWarning]:
    """Warnings that distributing by key, or merging partitions, changes the order or place of records."""
    if target.partitioning is TargetPartitioning.BY_KEY:
        return [warn_of_distribution_by_key(found.name, len(found.partitions))]
    where = map_partitions(target, wanted)
    if len(set(where.values())) < len(where):
        return [warn_of_merged_partitions(found.name)]
    return []


@warning_sentence(WarningCode.DISTRIBUTED_BY_KEY)
def warn_of_distribution_by_key(topic: str, partitions: int) -> str:
    """Records don't keep their partition numbers."""
    return (
        f"records are distributed by key over the {format_count(partitions, 'partition')} that topic {topic} currently "
        "has. Records with the same key stay in order if they come from the same source partition "
        "(spec.target.partitioning)"
    )


@warning_sentence(WarningCode.PARTITIONS_MERGED)
def warn_of_merged_partitions(topic: str) -> str:
    """Records of several partitions are interleaved."""
    return (
        f"several source partitions are copied to one partition of topic {topic}. The records of each "
        "source partition stay in order, but are interleaved with the records of the other partitions "
        "(spec.target)"
    )


def explain_reordering(
    spec: ReplayJobSpec, target: str, config: Mapping[str, str], writers: Sequence[str]
) -> str | None:
    """The reason to refuse a replay that would put old values after newer ones in ``target``, or None.

    The records in the target are judged later, by `sluice.plan.replay.planning.target_order`.
    """
    if spec.ordering is Ordering.ACCEPT_REORDERING:
        return None
    if spec.ordering is Ordering.SKIP_SUPERSEDED:
        if config.get("message.timestamp.type", "CreateTime") == "CreateTime":
            return None
        return (
            f"topic {target} has message.timestamp.type LogAppendTime: set the topic's message.timestamp.type to "
            "CreateTime, or set spec.ordering to AcceptReordering. The topic's records look newer than the copied "
            "ones, so SkipSuperseded can't compare them"
        )
    if spec.mode is Mode.REDRIVE and "compact" in config.get("cleanup.policy", ""):
        return explain_compacted(spec, target)
    if writers:
        return (
            f"topic {target} is being written to: {_WAIT if spec.mode is Mode.REDRIVE else 'copy to another topic'}, "
            f"or, {advise_ordering(spec)}. Old values would come after newer ones ({join_some(writers, _MOST_WRITERS)})"
        )
    return None


def explain_compacted(spec: ReplayJobSpec, target: str) -> str:
    """The reason to refuse a replay into a compacted topic that may have newer values."""
    return (
        f"topic {target} is compacted: {advise_ordering(spec)}. Old values would come after newer ones and replace them"
    )


def advise_ordering(spec: ReplayJobSpec) -> str:
    """The values of ``spec.ordering`` with which a refused replay can run."""
    advice = "if its consumers can handle reordered values, set spec.ordering to AcceptReordering"
    can_skip = spec.mode is Mode.COPY and spec.target.partitioning is TargetPartitioning.PRESERVE
    return f"{advice}, or to SkipSuperseded to skip those old values" if can_skip else advice
