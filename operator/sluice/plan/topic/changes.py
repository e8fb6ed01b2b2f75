"""Changes that a topic needs: its spec compared with its state in Kafka."""

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.retention import AppliedRetention
from sluice.api.retention_status import Shortening
from sluice.api.topic import DEFAULT_PARTITIONS, DEFAULT_REPLICAS, NO_UNCLEAN_ELECTION, TopicSpec
from sluice.plan.kafka_types import Broker, ConfigValue, NewTopic, PartitionDescription, Reassignment, TopicDescription
from sluice.plan.problem import Problem
from sluice.plan.replicas.replication_factor import Placement, place_replicas
from sluice.plan.text import format_count, name_items
from sluice.plan.topic.adoption import TopicSize, describe_needed_confirmation
from sluice.plan.topic.config_changes import config_changes, describe_ignored_keys, wanted_config
from sluice.plan.topic.min_isr_changes import MIN_ISR
from sluice.plan.topic.record_lifetime import MIN_LAG
from sluice.plan.topic.shorter_retention_confirmation import (
    RetentionCut,
    RetentionCuts,
    deferred_keys,
    describe_cuts,
    describe_retention_choice,
    find_cuts,
    shortened_limits,
    unconfirmed_cuts,
    withheld_keys,
)

RESERVED: Final = ("__", "sluice-")
"""Prefixes of the topics that belong to Kafka, its tools, or Sluice."""


@dataclass(frozen=True, kw_only=True)
class ObservedTopic:
    """A topic as Kafka has it.

    Attributes:
        topic: None if there is none of that name.
        previous: size of the topic that the object had, if it no longer exists.
        config: values of the keys that matter.
        reassigning: partitions that are being moved, other than from broker to broker.
        written: whether any record was ever written to it; None if that isn't known.
        ignored: configuration keys whose changes Kafka accepts and doesn't make.
        protection: why nothing of it may be removed (`sluice.plan.topic.adoption`); None if it may be.
        classed: whether it has a retention class, or had one until now.
        trimming: changes by which Sluice itself deletes more records (`sluice.plan.topic.applied_retention_tracking`).
        locked: prefixes of the keys whose changes have to wait (`sluice.plan.settings.temporary_topic_overrides`).
        readers: the ConsumerGroups that list it, if it is to get more partitions.
        min_isr_problem: why its ``min.insync.replicas`` may not change now (`sluice.plan.topic.min_isr_changes`).
    """

    topic: TopicDescription | None = None
    config: Mapping[str, ConfigValue] = field(default_factory=dict)
    reassigning: frozenset[int] = frozenset()
    written: bool | None = None
    ignored: frozenset[str] = frozenset()
    protection: str | None = None
    previous: TopicSize | None = None
    classed: bool = False
    trimming: tuple[RetentionCut, ...] = ()
    locked: tuple[str, ...] = ()
    readers: tuple[str, ...] = ()
    min_isr_problem: Problem | None = None


@dataclass(frozen=True, kw_only=True)
class TopicChanges:
    """Changes to apply to a topic in Kafka; each part is independent of the others.

    Attributes:
        placements: new replicas of the partitions whose replication factor changes.
        reasons: the changes in words, for the log.
        refused: config keys that stay unchanged, mostly because the topic would lose records.
        deferred: the refused keys that only wait for the end of a temporary override.
        ignored: config keys whose changes Kafka accepts and doesn't make.
        cuts: changes that delete records, and which the spec confirms.
        shorter: the new limits, if they delete records. ``effect`` describes the loss with confirmation, ``shortening``
            without.
        retention: the retention class that the topic is to have.
    """

    create: NewTopic | None = None
    config: Mapping[str, str | None] = field(default_factory=dict)
    partitions: int | None = None
    placements: Mapping[int, Placement] = field(default_factory=dict)
    reassigning: bool = False
    problem: Problem | None = None
    reasons: tuple[str, ...] = ()
    refused: frozenset[str] = frozenset()
    deferred: frozenset[str] = frozenset()
    ignored: frozenset[str] = frozenset()
    cuts: tuple[str, ...] = ()
    shorter: RetentionCuts | None = field(default=None, compare=False)
    effect: str | None = None
    shortening: Shortening | None = None
    retention: AppliedRetention | None = None

    @property
    def due(self) -> bool:
        """Whether any action is needed."""
        return bool(self.reasons or self.placements)

    @property
    def irreversible(self) -> bool:
        """Whether a newer spec can't undo the changes: they delete records, add partitions, or move replicas."""
        return bool(self.cuts or self.partitions or self.placements)


def kafka_name(topic: Topic) -> str:
    """Name of the topic in Kafka."""
    return topic.spec.topic_name or topic.name


def is_reserved(name: str) -> bool:
    """Whether the topic name has a prefix that is reserved for Kafka or Sluice."""
    return name.startswith(RESERVED)


def may_be_moving(spec: TopicSpec, topic: TopicDescription) -> bool:
    """Whether the topic may have a reassignment: a replica is out of sync, or replica counts differ from the spec."""
    return _is_resized(spec, topic.partitions) or any(len(part.isr) < len(part.replicas) for part in topic.partitions)


def _is_resized(spec: TopicSpec, partitions: Iterable[PartitionDescription]) -> bool:
    """Whether any partition has another number of replicas than ``spec.replicas``, if that is set."""
    return spec.replicas is not None and any(len(part.replicas) != spec.replicas for part in partitions)


def ignore_broker_swaps(
    spec: TopicSpec, topic: TopicDescription, moving: Mapping[int, Reassignment]
) -> tuple[TopicDescription, frozenset[int]]:
    """The topic as it will be after reassignments that only swap brokers, and the partitions with other reassignments.

    Swaps don't concern the Topic, nor does any move without ``spec.replicas``: a rebalance must not make it unready.
    """
    swaps = {
        number: move
        for number, move in moving.items()
        # During a swap, Kafka lists the requested number of replicas plus those that are being replaced.
        if spec.replicas is None or len(move.adding) == len(move.removing) == len(move.replicas) - spec.replicas
    }
    partitions = tuple(
        dataclasses.replace(part, replicas=tuple(r for r in part.replicas if r not in swaps[part.id].removing))
        if part.id in swaps
        else part
        for part in topic.partitions
    )
    return dataclasses.replace(topic, partitions=partitions), frozenset(moving.keys() - swaps.keys())


def was_written(ends: Iterable[int | None]) -> bool | None:
    """Whether a topic was ever written to, by its end offsets; None if an unknown offset leaves that open."""
    known = list(ends)
    if any(end for end in known):
        return True
    return None if None in known else False


def depends_on_records(
    spec: TopicSpec,
    managed: Sequence[str],
    topic: TopicDescription,
    config: Mapping[str, ConfigValue],
    *,
    spent: bool = False,
) -> bool:
    """Whether the spec's changes need confirmation unless the topic is empty, so that its end offsets have to be read.

    ``spent``: whether the spec's confirmations may be earlier ones, which don't count.
    """
    grows = (spec.partitions or 0) > len(topic.partitions) and not _may_grow(spec)
    trims = spec.retention is not None and spec.retention.until_consumed_by is not None
    changes = config_changes(spec, managed, config)
    refused = unconfirmed_cuts(find_cuts(changes, config), {} if spent else spec.allow_shorter_retention)
    return grows or trims or MIN_LAG in changes or bool(refused)


def plan_topic(
    name: str,
    spec: TopicSpec,
    managed: Sequence[str],
    observed: ObservedTopic,
    brokers: Sequence[Broker],
    *,
    resizes: bool = True,
) -> TopicChanges:
    """Compare a Topic's spec with the topic ``name`` in Kafka, and return the changes to make or the problem.

    Args:
        managed: configuration keys that Sluice has set on it before; the others are left as they are.
        resizes: whether partitions can get another number of replicas now; else they wait for their turn.
    """
    if is_reserved(name) or (observed.topic is not None and observed.topic.internal):
        return TopicChanges(problem=_refuse_reserved(name))
    if observed.topic is None:
        return _create(name, spec, brokers, observed.previous)
    partitions_problem, partitions = _partition_increase(name, spec, observed)
    changes, trimming = _plan_config(name, spec, managed, observed)
    placements, replicas_problem = _plan_replicas(name, spec, observed.topic, observed, brokers)
    reasons = list(changes.reasons)
    if partitions is not None:
        reasons.append(f"partitions: {len(observed.topic.partitions)} → {partitions}")
    waits_for_turn = bool(placements) and not resizes
    return dataclasses.replace(
        changes,
        partitions=partitions,
        placements=placements if resizes else {},
        reassigning=bool(observed.reassigning) or waits_for_turn,
        problem=partitions_problem or changes.problem or replicas_problem,
        reasons=(*reasons, *trimming),
    )


def _plan_config(
    name: str, spec: TopicSpec, managed: Sequence[str], observed: ObservedTopic
) -> tuple[TopicChanges, list[str]]:
    """The changes of a topic's configuration, and in words the ``observed.trimming`` that may start now.

    A cut is a change that deletes records. A wanted change is left out if Kafka ignores it, if it is a cut without a
    confirmation, or if it has to wait for the end of a temporary override. Trimming means that Sluice itself deletes
    records, and starts only if nothing is unconfirmed or waiting.
    """
    wanted = config_changes(spec, managed, observed.config)
    cuts: list[RetentionCut] = []
    if observed.written is not False:  # a topic that never had a record can't lose any
        cuts = [*find_cuts(wanted, observed.config), *observed.trimming]
    unconfirmed = unconfirmed_cuts(cuts, spec.allow_shorter_retention)
    ignored = observed.ignored & wanted.keys()
    withheld = withheld_keys(wanted, unconfirmed, of_class=observed.classed)
    if observed.min_isr_problem is not None:
        withheld |= {MIN_ISR}
    allowed = _without_keys(wanted, ignored | withheld)
    deferred = deferred_keys(allowed, observed.config, observed.locked)
    config = _without_keys(allowed, deferred)
    problem = (
        _cuts_problem(name, unconfirmed, observed)
        or observed.min_isr_problem
        or _spec_problem(spec)
        or _ignored_problem(name, ignored, observed.config)
    )
    reasons = [
        f"{key}: {_format_present(observed.config.get(key))} → {_format_wanted(value)}" for key, value in config.items()
    ]
    changes = TopicChanges(
        config=config,
        problem=problem,
        reasons=tuple(reasons),
        refused=withheld | deferred,
        deferred=deferred,
        ignored=ignored,
    )
    if not cuts:
        return changes, []
    trimming = [] if unconfirmed or deferred else [str(cut) for cut in observed.trimming]
    applied_cuts = [str(cut) for cut in find_cuts(config, observed.config)]
    limits = shortened_limits(unconfirmed, wanted, observed.config)
    return dataclasses.replace(changes, cuts=(*applied_cuts, *trimming), shorter=limits), trimming


def _without_keys(config: Mapping[str, str | None], keys: frozenset[str]) -> dict[str, str | None]:
    return {key: value for key, value in config.items() if key not in keys}


def _plan_replicas(
    name: str, spec: TopicSpec, topic: TopicDescription, observed: ObservedTopic, brokers: Sequence[Broker]
) -> tuple[Mapping[int, Placement], Problem | None]:
    """The new replicas of the partitions whose replication factor can change, and the reason if others can't."""
    settled = [partition for partition in topic.partitions if partition.id not in observed.reassigning]
    if spec.replicas is None or not _is_resized(spec, settled):
        return {}, None
    if spec.replicas > len(brokers):
        return {}, _refuse_too_few_brokers(name, spec.replicas, brokers)
    placed = place_replicas(topic.partitions, spec.replicas, brokers)
    due = {number: replicas for number, replicas in placed.items() if number not in observed.reassigning}
    # A protected topic, such as an adopted one, may gain replicas, but loses none without a confirmation.
    if observed.protection is None:
        return due, None
    shrinking = _find_shrinking(topic, due)
    if not shrinking:
        return due, None
    harmless = {number: replicas for number, replicas in due.items() if number not in shrinking}
    return harmless, _refuse_fewer_replicas(name, spec.replicas, topic, observed.protection)


def _refuse_reserved(name: str) -> Problem:
    return Problem(
        Reason.INVALID_SPEC,
        f"topic {name} can't be managed: names that begin with __ or sluice- are reserved for Kafka and "
        "Sluice. Delete this object, and create one with another name",
    )


def _create(name: str, spec: TopicSpec, brokers: Sequence[Broker], previous: TopicSize | None) -> TopicChanges:
    """The plan to create a topic. One that was deleted in Kafka gets its previous size, where the spec sets none."""
    size = previous or TopicSize(DEFAULT_PARTITIONS, DEFAULT_REPLICAS)
    partitions, replicas = spec.partitions or size.partitions, spec.replicas or size.replicas
    if replicas > len(brokers):
        return TopicChanges(problem=_refuse_too_few_brokers(name, replicas, brokers, is_set=spec.replicas is not None))
    new = NewTopic(name, partitions, replicas, tuple(sorted(wanted_config(spec).items())))
    return TopicChanges(create=new, problem=_spec_problem(spec), reasons=(f"topic {name} doesn't exist",))


def _spec_problem(spec: TopicSpec) -> Problem | None:
    """The problem with a part of the spec that is invalid or forbidden. The topic itself works without that part."""
    if wanted_config(spec) != spec.config:
        return Problem(
            Reason.UNCLEAN_ELECTION_REFUSED,
            f"spec.{NO_UNCLEAN_ELECTION}. Until the setting is removed, the topic uses its cluster's default",
        )
    return None


def _ignored_problem(name: str, keys: Iterable[str], config: Mapping[str, ConfigValue]) -> Problem | None:
    values = {key: config[key].value if key in config else None for key in keys}
    return Problem(Reason.CONFIG_IGNORED, describe_ignored_keys(name, values)) if values else None


def _refuse_too_few_brokers(name: str, replicas: int, brokers: Sequence[Broker], *, is_set: bool = True) -> Problem:
    why, remedy = ("", "lower") if is_set else (" unless spec.replicas is set", "set")
    return Problem(
        Reason.TOO_FEW_BROKERS,
        f"topic {name} needs {format_count(replicas, 'replica')}{why}, but only "
        f"{format_count(len(brokers), 'broker', 'are')} available: {remedy} spec.replicas, or add brokers. Sluice "
        "retries automatically",
        waiting=True,
    )


def _find_shrinking(topic: TopicDescription, placements: Mapping[int, Placement]) -> set[int]:
    """Partitions that would lose replicas."""
    return {part.id for part in topic.partitions if len(placements.get(part.id, part.replicas)) < len(part.replicas)}


def _refuse_fewer_replicas(name: str, replicas: int, topic: TopicDescription, protection: str) -> Problem:
    most = max(len(part.replicas) for part in topic.partitions)
    return Problem(
        Reason.FEWER_REPLICAS_REFUSED,
        f"topic {name} keeps its {most} replicas, though spec.replicas is {replicas}, because {protection}. To remove "
        f"the extra replicas, {describe_needed_confirmation(topic)}. To keep them, set spec.replicas: {most}",
    )


def _may_grow(spec: TopicSpec) -> bool:
    """Whether the spec confirms its number of partitions, although keys move to other ones."""
    return spec.allow_partition_increase or spec.allow_partitions == spec.partitions


def _partition_increase(name: str, spec: TopicSpec, observed: ObservedTopic) -> tuple[Problem | None, int | None]:
    """Number of partitions to raise the topic to, or why not."""
    number = len(observed.topic.partitions) if observed.topic else 0
    if spec.partitions is None or spec.partitions == number:
        return None, None
    if spec.partitions < number:
        return Problem(
            Reason.PARTITION_DECREASE,
            f"set spec.partitions to {number}, or omit the field: topic {name} has "
            f"{format_count(number, 'partition')}, and Kafka can't remove partitions. If you need fewer partitions, "
            "create another topic and copy the records with a ReplayJob",
        ), None
    if _may_grow(spec) or observed.written is False:
        return None, spec.partitions
    if observed.written is None:
        return Problem(
            Reason.PARTITION_INCREASE_REFUSED,
            f"topic {name} keeps its {format_count(number, 'partition')} for now: wait, because Sluice retries "
            f"automatically, or accept the risk with spec.allowPartitions: {spec.partitions}. Some partitions have no "
            "reachable leader, so Sluice can't check whether the topic contains records. If it does, adding "
            "partitions could break their order",
            waiting=True,
        ), None
    readers = f" ({name_items('ConsumerGroup', observed.readers, 'read')} this topic)" if observed.readers else ""
    return Problem(
        Reason.PARTITION_INCREASE_REFUSED,
        f"topic {name} keeps its {format_count(number, 'partition')}, because it contains records: set "
        f"spec.partitions back to {number}, or accept the risks with spec.allowPartitions: {spec.partitions}. More "
        "partitions can break the order of a key's records. Running consumers without auto.offset.reset=earliest "
        f"would skip the first records of a new partition{readers}",
    ), None


def _cuts_problem(name: str, refused: Sequence[RetentionCut], observed: ObservedTopic) -> Problem | None:
    """The problem that reports refused cuts of retention, with the remedy; None if no cut is refused."""
    if not refused:
        return None
    changes = describe_cuts(refused)
    if observed.written is None:
        return Problem(
            Reason.SHORTER_RETENTION_REFUSED,
            f"the retention of topic {name} isn't shortened for now ({changes}). Some partitions have no reachable "
            "leader, so Sluice can't check whether the topic contains records that would be deleted. Sluice retries "
            "automatically",
            waiting=True,
        )
    cause = f"the shorter retention of topic {name} needs confirmation: {changes}"
    remedy = describe_retention_choice(refused, of_class=observed.classed)
    return Problem(
        Reason.SHORTER_RETENTION_REFUSED, f"{cause}. {remedy}. Deleted records can't be restored", cause=cause
    )


def _format_present(value: ConfigValue | None) -> str:
    if value is None:
        return "not set"
    return f"{value.value}" if value.overridden else f"{value.value} (default)"


def _format_wanted(value: str | None) -> str:
    return "default" if value is None else value
