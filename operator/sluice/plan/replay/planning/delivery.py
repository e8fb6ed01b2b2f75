"""Checks a replay against the ``delivery`` and ``partitioner`` fields of its Topics."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from sluice.api.choices import Partitioner
from sluice.api.replay_redrive import Destination
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.text import name_items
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


def list_delivery_warnings(declared: DeclaredDelivery) -> list[ReplayWarning]:
    """Warnings about confirmed repeats."""
    return [warn_of_allowed_repeats(name) for name in declared.at_most_once]


def warn_of_redriven_keys(declared: DeclaredDelivery, routes: Iterable[Destination]) -> list[ReplayWarning]:
    """Warnings about the ``routes`` of a Redrive on which a custom partitioner would have to place keys."""
    return [
        warn_of_custom_partitioner(route.origin, route.target)
        for route in routes
        if route.by_key and not KeyPlacement(route.partitions, declared.partitioners.get(route.target)).can_place_keys
    ]


@warning_sentence(WarningCode.REPEATS_ALLOWED)
def warn_of_allowed_repeats(topic: str) -> str:
    """A replay writes to a topic that normally forbids it."""
    return (
        f"topic {topic} is set to delivery: AtMostOnce, but its consumers may receive records twice, as "
        "spec.allowRepeatsIn allows"
    )


@warning_sentence(WarningCode.KEYS_UNROUTABLE)
def warn_of_custom_partitioner(origin: str, target: str) -> str:
    """A Redrive can't place keys in its target."""
    return (
        f"topic {target} is set to partitioner: Custom, and may be partitioned differently from {origin}, so "
        f"Sluice can't choose a partition for the dead letters of {origin} that have a key (they count as "
        "unroutable). Choose a target with the same partitioner and number of partitions as the origin"
    )


def _is_by_key(spec: ReplayJobSpec) -> bool:
    return spec.mode is Mode.COPY and spec.target.partitioning is TargetPartitioning.BY_KEY
