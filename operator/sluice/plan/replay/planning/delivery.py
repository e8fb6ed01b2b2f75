"""The demands that Topics' ``delivery`` and ``partitioner`` make of a replay."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from sluice.api.choices import Partitioner
from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.text import name_items


@dataclass(frozen=True)
class DeclaredDelivery:
    """The written topics that are ``AtMostOnce``, and the declared partitioners of the targets and of the source."""

    at_most_once: tuple[str, ...] = ()
    partitioners: Mapping[str, Partitioner] = field(default_factory=dict)
    of_source: Partitioner | None = None


def explain_missing_consent(spec: ReplayJobSpec, at_most_once: Collection[str]) -> str | None:
    """The reason to refuse a replay that delivers records again in these topics, or None."""
    if not (names := sorted(set(at_most_once) - set(spec.allow_repeats_in or ()))):
        return None
    how = "this Rewind makes the group read records again" if spec.mode is Mode.REWIND else "a replay repeats records"
    return (
        f"{name_items('topic', names, 'have')} delivery: AtMostOnce, and {how}. If consumers can take that, create the"
        f" ReplayJob again with spec.allowRepeatsIn: [{', '.join(sorted(at_most_once))}] (--allow-repeats-in)"
    )


def explain_refused_delivery(spec: ReplayJobSpec, declared: DeclaredDelivery) -> str | None:
    """The reason to refuse a Copy or a Redrive of one source topic, or None."""
    if _is_by_key(spec) and declared.partitioners.get(spec.target.topic) is Partitioner.CUSTOM:
        return (
            f"topic {spec.target.topic} has partitioner: Custom, so Sluice doesn't know the partition of a key: set"
            " spec.target.partitioning to Preserve or Explicit"
        )
    return explain_missing_consent(spec, declared.at_most_once)


def choose_partitioners(spec: ReplayJobSpec, declared: DeclaredDelivery) -> dict[str, Partitioner]:
    """The partitioners that a plan freezes. Murmur2 isn't among them, so that such plans keep their hashes."""
    used = declared.partitioners if spec.mode is Mode.REDRIVE or _is_by_key(spec) else {}
    return {name: partitioner for name, partitioner in used.items() if partitioner is not Partitioner.MURMUR2}


def list_delivery_warnings(
    spec: ReplayJobSpec, declared: DeclaredDelivery, source: TopicDescription, target: TopicDescription
) -> list[str]:
    """Warnings about repeats that have a consent, and about keys that won't be where the target's writers put them."""
    warnings = [
        f"topic {name} has delivery: AtMostOnce, and its consumers may get records twice (spec.allowRepeatsIn)"
        for name in declared.at_most_once
    ]
    wanted = declared.partitioners.get(target.name)
    if spec.mode is Mode.COPY and not _is_by_key(spec) and wanted is not None and len(target.partitions) > 1:
        is_alike = len(source.partitions) == len(target.partitions) and declared.of_source in (None, wanted)
        if not is_alike or spec.target.partitioning is TargetPartitioning.EXPLICIT:
            remedy = "" if wanted is Partitioner.CUSTOM else ": set spec.target.partitioning to ByKey"
            warnings.append(
                f"topic {target.name} has partitioner: {wanted}, but records go to partitions by the numbers that they"
                f" have in {source.name}, so a key can end up in two partitions{remedy}"
            )
    return warnings


def _is_by_key(spec: ReplayJobSpec) -> bool:
    return spec.mode is Mode.COPY and spec.target.partitioning is TargetPartitioning.BY_KEY
