"""Checks a replay against the ``delivery`` and ``partitioner`` fields of its Topics."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from sluice.api.choices import DeadLetterFormat, Partitioner
from sluice.api.replay_redrive import Destination
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.text import format_count, name_items
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence


@dataclass(frozen=True)
class DeclaredDelivery:
    """The declarations of a replay's Topics.

    Attributes:
        at_most_once: the written topics that are ``AtMostOnce``.
        partitioners: those of the targets.
        of_sources: the partitioners of a Copy's source, or of a Redrive's origins.
        grown: the targets that are known to have had fewer partitions.
    """

    at_most_once: tuple[str, ...] = ()
    partitioners: Mapping[str, Partitioner] = field(default_factory=dict)
    of_sources: Mapping[str, Partitioner] = field(default_factory=dict)
    grown: Collection[str] = ()

    def place_in_target(self, topic: TopicDescription) -> KeyPlacement:
        """The placement of keys in a target."""
        return KeyPlacement(len(topic.partitions), self.partitioners.get(topic.name))

    def place_in_source(self, topic: TopicDescription) -> KeyPlacement:
        """The placement of keys in a Copy's source, or in an origin of a Redrive."""
        return KeyPlacement(len(topic.partitions), self.of_sources.get(topic.name))


def explain_missing_confirmation(spec: ReplayJobSpec, at_most_once: Collection[str]) -> str | None:
    """The reason to refuse a replay that delivers records again in these topics, or None."""
    if not (names := sorted(set(at_most_once) - set(spec.allow_repeats_in or ()))):
        return None
    how = (
        "this Rewind makes the group read records again"
        if spec.mode is Mode.REWIND
        else "a replay delivers records a second time"
    )
    return (
        f"{name_items('topic', names, 'are')} set to delivery: AtMostOnce, but {how}. If the consumers can handle "
        f"duplicates, create the ReplayJob again with spec.allowRepeatsIn: [{', '.join(sorted(at_most_once))}]"
    )


def explain_refused_delivery(spec: ReplayJobSpec, declared: DeclaredDelivery) -> str | None:
    """The reason to refuse a Copy or a Redrive of one source topic, or None."""
    if _is_by_key(spec) and declared.partitioners.get(spec.target.topic) is Partitioner.CUSTOM:
        return (
            f"topic {spec.target.topic} is set to partitioner: Custom, so Sluice can't determine which partition a key "
            "belongs to: set spec.target.partitioning to Preserve or Explicit"
        )
    return explain_missing_confirmation(spec, declared.at_most_once)


def choose_partitioners(spec: ReplayJobSpec, declared: DeclaredDelivery) -> dict[str, Partitioner]:
    """The partitioners that a plan freezes. Murmur2 isn't among them, so that such plans keep their hashes."""
    used = declared.partitioners if spec.mode is Mode.REDRIVE or _is_by_key(spec) else {}
    return {name: partitioner for name, partitioner in used.items() if partitioner is not Partitioner.MURMUR2}


def list_delivery_warnings(
    spec: ReplayJobSpec, declared: DeclaredDelivery, source: TopicDescription, target: TopicDescription
) -> list[ReplayWarning]:
    """Warnings about confirmed repeats, and about keys that won't be where the target's writers put them."""
    warnings = [warn_of_allowed_repeats(name) for name in declared.at_most_once]
    placement = declared.place_in_target(target)
    if spec.mode is not Mode.COPY or _is_by_key(spec) or placement.partitions == 1:
        return warnings
    if spec.target.partitioning is TargetPartitioning.EXPLICIT:
        splits_keys = placement.known is not None
    else:
        splits_keys = not declared.place_in_source(source).matches(placement)
    if splits_keys:
        warnings.append(warn_of_copied_partition_numbers(source.name, target.name, placement))
    return warnings


def warn_of_redriven_keys(spec: ReplayJobSpec, declared: DeclaredDelivery, route: Destination) -> ReplayWarning | None:
    """A warning if a Redrive may put keys elsewhere than the target's writers do, or can't place them; else None.

    ``route`` leads from the dead letters' origin to their target topic. ``placement.known`` is the partitioner that the
    target's Topic declares. There is no warning if that is one that Sluice implements.
    """
    placement = KeyPlacement(route.partitions, declared.partitioners.get(route.target))
    if placement.partitions == 1 or placement.known not in (None, Partitioner.CUSTOM):
        return None
    if route.by_key and not placement.can_place_keys:
        return warn_of_custom_partitioner(route.origin, route.target)
    if route.by_key:
        return warn_of_assumed_partitioner(route.origin, route.target, placement)
    # Sluice's own dead letters come from a copy's source, which may be a topic of the same name in another cluster.
    if route.target != route.origin or spec.redrive.format is DeadLetterFormat.SLUICE:
        return warn_of_kept_partition_numbers(route.origin, route.target, placement, has_grown=False)
    if route.target in declared.grown:
        return warn_of_kept_partition_numbers(route.origin, route.target, placement, has_grown=True)
    return None


@warning_sentence(WarningCode.REPEATS_ALLOWED)
def warn_of_allowed_repeats(topic: str) -> str:
    """A replay writes to a topic that normally forbids it."""
    return (
        f"topic {topic} is set to delivery: AtMostOnce, but its consumers may receive records twice, as "
        "spec.allowRepeatsIn allows"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_copied_partition_numbers(source: str, target: str, placement: KeyPlacement) -> str:
    """A Copy keeps partition numbers, although the target's producers place keys differently."""
    has = f"partitioner: {placement.known}" if placement.known else format_count(placement.partitions, "partition")
    remedy = ". To avoid that, set spec.target.partitioning to ByKey" if placement.can_place_keys else ""
    return (
        f"topic {target} has {has}, but this replay chooses each record's partition from its partition "
        f"number in {source}, so records with the same key can end up in two partitions{remedy}"
    )


@warning_sentence(WarningCode.KEYS_UNROUTABLE)
def warn_of_custom_partitioner(origin: str, target: str) -> str:
    """A Redrive can't place keys in its target."""
    return (
        f"topic {target} is set to partitioner: Custom, and may be partitioned differently from {origin}, so "
        f"Sluice can't choose a partition for the dead letters of {origin} that have a key (they count as "
        "unroutable). Choose a target with the same partitioner and number of partitions as the origin"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_assumed_partitioner(origin: str, target: str, placement: KeyPlacement) -> str:
    """A Redrive places keys without knowing how the target's producers do."""
    return (
        f"topic {target} doesn't specify a partitioner, so the dead letters of {origin} are distributed by key over "
        f"its {placement.partitions} partitions with {placement.partitioner}, the Java client's default. If the "
        "topic's producers use another partitioner, records with the same key can end up in two partitions"
        f"{_advise_partitioner(placement)}"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_kept_partition_numbers(origin: str, target: str, placement: KeyPlacement, *, has_grown: bool) -> str:
    """A Redrive keeps partition numbers, which may not be those of the keys in the target."""
    doubt = f"If the producers of topic {target} assign keys to partitions differently"
    if has_grown:
        doubt = f"Partitions were added to topic {target}. If they were added after a record became a dead letter"
    return (
        f"the dead letters of {origin} keep their partition numbers. {doubt}, records with the same key can end up in "
        f"two partitions{_advise_partitioner(placement)}"
    )


def _advise_partitioner(placement: KeyPlacement) -> str:
    if placement.known:
        return ""
    return ". To avoid that, set spec.partitioner in its Topic object, and create another ReplayJob"


def _is_by_key(spec: ReplayJobSpec) -> bool:
    return spec.mode is Mode.COPY and spec.target.partitioning is TargetPartitioning.BY_KEY
