"""Completes a plan by samples of keys: infers its partitioners, and finds keys that it would put in two partitions."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.choices import DeadLetterFormat, Partitioner
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_redrive import Destination
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.partitioner_inference import HASHES, KeySample
from sluice.plan.replay.planning.frozen_plan import topic_plans, with_plan_hash
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.selection import reads_target
from sluice.plan.text import format_count
from sluice.plan.warnings.stored_warnings import add_warnings, find_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_CONTINUED: Final = (WarningCode.CONTINUED, WarningCode.CONTINUED_AFTER_SKIPS)


@dataclass(frozen=True)
class SampledKeys:
    """The samples for one source topic. A sample is None if Sluice may not read it.

    Attributes:
        in_range: keys from both ends of the planned range.
        by_topic: the latest keys of the targets and of a Redrive's origins, unless their Topics declare a partitioner.
    """

    in_range: KeySample | None
    by_topic: Mapping[str, KeySample | None] = field(default_factory=dict)

    @property
    def has_keys(self) -> bool:
        """Whether the range may have records with a key."""
        return self.in_range is None or bool(self.in_range.keys)


def place_keys(
    spec: ReplayJobSpec, plan: ReplayPlan, observed: Sequence[PlanInput], samples: Sequence[SampledKeys]
) -> ReplayPlan:
    """The plan with the partitioners that the ``samples`` show, and with warnings about keys that would be split."""
    # A Copy that continues an earlier spec places keys as that spec did.
    is_continued = bool(find_warnings(plan, *_CONTINUED))
    inferred: dict[str, Partitioner] = {}
    warnings: list[ReplayWarning] = []
    for part, found, sampled in zip(spec.parts, observed, samples, strict=True):
        if sampled.has_keys and spec.mode is Mode.REDRIVE:
            routes = plan.destinations or []
            inferred |= _infer_for_redrive(routes, found, sampled)
            warnings += filter(None, (_warn_of_route(part, found, one) for one in routes if one.target not in inferred))
        elif sampled.has_keys and len(found.target.partitions) > 1:
            warnings += _check_copy(part, found, sampled, None if is_continued else inferred)
    return add_warnings(_freeze_inferred(spec, plan, inferred), warnings)


def _freeze_inferred(spec: ReplayJobSpec, plan: ReplayPlan, inferred: Mapping[str, Partitioner]) -> ReplayPlan:
    if not inferred:
        return plan
    listed = {name: one for name, one in inferred.items() if one is not Partitioner.MURMUR2}
    partitioners = dict(sorted({**(plan.partitioners or {}), **listed}.items()))
    routes = [
        route.model_copy(update={"by_key": True}) if route.target in inferred else route
        for route in plan.destinations or ()
    ]
    changed = {"partitioners": partitioners or None, "destinations": routes or None}
    return with_plan_hash(spec, plan.model_copy(update=changed))


def _list_fitting(declared: Partitioner | None, sample: KeySample | None) -> tuple[Partitioner, ...]:
    """The partitioners that a topic's producers may use."""
    if declared is not None:
        return (declared,)
    return HASHES if sample is None else sample.candidates


def _choose(
    target: KeySample | None, of_sources: Iterable[Sequence[Partitioner]], copied: KeySample | None
) -> Partitioner | None:
    """The partitioner of a target's producers, or None if the evidence leaves a doubt that matters to the keys.

    The target's own keys count first. The partitioners that fit the sources decide between those that remain.
    """
    if target is None:
        return None
    candidates = list(target.candidates)
    for fitting in of_sources:
        common = [one for one in candidates if one in fitting]
        if common or not target.keys:
            candidates = common
    if len(candidates) < 2 or (candidates[0] is Partitioner.MURMUR2 and target.is_good_evidence):
        return candidates[0] if candidates else None
    keys = copied.keys if copied else ()
    do_agree = all(len({key.place(one, target.partitions) for one in candidates}) == 1 for key in keys)
    return candidates[0] if keys and do_agree else None


# -- Copies ------------------------------------------------------------------------------------------------------------


def _check_copy(
    spec: ReplayJobSpec, found: PlanInput, sampled: SampledKeys, inferred: dict[str, Partitioner] | None
) -> list[ReplayWarning]:
    """The warnings for one source topic. Its target's partitioner is added to ``inferred``, unless that is None."""
    if spec.target.partitioning is TargetPartitioning.PRESERVE:
        return _check_preserved(spec, found, sampled)
    if spec.target.partitioning is TargetPartitioning.EXPLICIT:
        return []
    warnings = _check_source_order(found, sampled.in_range)
    name = found.target.name
    if inferred is None or name in found.declared.partitioners:
        return warnings
    of_source = _list_fitting(found.declared.of_sources.get(found.source.name), sampled.in_range)
    partitioner = _choose(sampled.by_topic[name], [of_source], sampled.in_range)
    if partitioner is None:
        return [*warnings, warn_of_unknown_partitioner(name)]
    inferred[name] = partitioner
    return warnings


def needs_range_keys(spec: ReplayJobSpec, found: PlanInput, by_topic: Mapping[str, KeySample | None]) -> bool:
    """Whether keys of the range can change the plan, given the samples of its targets."""
    if spec.mode is Mode.REDRIVE:
        return True
    count = len(found.target.partitions)
    if count == 1 or spec.target.partitioning is TargetPartitioning.EXPLICIT:
        return False
    is_preserved = spec.target.partitioning is TargetPartitioning.PRESERVE and count == len(found.source.partitions)
    return not is_preserved or _find_known(found, by_topic) is not None


def _find_known(found: PlanInput, by_topic: Mapping[str, KeySample | None]) -> Partitioner | None:
    """The partitioner that a Copy's target declares, or that many of its keys show."""
    sample = by_topic.get(found.target.name)
    shown = sample.fitting[0] if sample and len(sample.fitting) == 1 and sample.is_good_evidence else None
    return found.declared.partitioners.get(found.target.name, shown)


def _check_preserved(spec: ReplayJobSpec, found: PlanInput, sampled: SampledKeys) -> list[ReplayWarning]:
    count, source_count = len(found.target.partitions), len(found.source.partitions)
    known = _find_known(found, sampled.by_topic)
    declared = found.declared.of_sources.get(found.source.name)
    of_source = _list_fitting(declared, sampled.in_range)
    if count != source_count:
        difference = f"has {format_count(count, 'partition')} instead of {source_count:,}"
    # Only a declaration tells a custom partitioner from a known one, which it may follow for most keys.
    elif known is not None and of_source and known not in of_source and (declared or known in HASHES):
        difference = f"uses the partitioner {known} instead of {of_source[0]}"
    else:
        return []
    by_key = known is not Partitioner.CUSTOM and not reads_target(spec)
    advice = _advise_by_key(found, sampled, of_source) if by_key else ""
    return [warn_of_copied_partition_numbers(found.source.name, found.target.name, difference, advice)]


def _advise_by_key(found: PlanInput, sampled: SampledKeys, of_source: Sequence[Partitioner]) -> str:
    """All that ``ByKey`` needs, so that following the advice leads to no second refusal."""
    name, steps = found.target.name, ["set spec.target.partitioning to ByKey"]
    if name not in found.declared.partitioners and not _choose(sampled.by_topic[name], [of_source], sampled.in_range):
        steps.append(f"set spec.partitioner in the Topic object of {name}")
    if _check_source_order(found, sampled.in_range):
        steps.append("copy the ranges before and after the source's keys changed their partitions one after the other")
    return f"{' and '.join(steps)}, or "


def list_grown_targets(
    spec: ReplayJobSpec,
    plan: ReplayPlan,
    sources: Mapping[str, TopicDescription],
    targets: Mapping[str, TopicDescription],
) -> list[str]:
    """The targets of a frozen Copy that have more partitions than it expects, if that matters to records with a key."""
    is_chosen = spec.mode is not Mode.COPY or spec.target.partitioning is TargetPartitioning.EXPLICIT
    if is_chosen or find_warnings(plan, WarningCode.KEYS_SPLIT, *_CONTINUED):
        return []
    grown, counts = [], Counter(one.topic for one in plan.partitions)
    for topic in topic_plans(spec, plan):
        planned = counts[None] + counts[topic.source]
        of_source = len(sources[topic.source].partitions) if topic.source in sources else planned
        if topic.target in targets and len(targets[topic.target].partitions) > (topic.target_partitions or of_source):
            grown.append(topic.target)
    return grown


def _check_source_order(found: PlanInput, in_range: KeySample | None) -> list[ReplayWarning]:
    if in_range is not None and in_range.spans_growth:
        return [warn_of_grown_source(found.source.name, in_range.previous or 0, in_range.partitions)]
    return [warn_of_split_source(found.source.name)] if in_range is not None and in_range.has_split_key else []


# -- Redrives ----------------------------------------------------------------------------------------------------------


def _infer_for_redrive(routes: Sequence[Destination], found: PlanInput, sampled: SampledKeys) -> dict[str, Partitioner]:
    """The partitioners of the targets whose Topics declare none, as far as they are known."""
    declared = found.declared
    inferred = {}
    for name in {route.target for route in routes if route.partitions > 1} - declared.partitioners.keys():
        own = [route for route in routes if route.target == name]
        origins = [(declared.of_sources.get(route.origin), sampled.by_topic.get(route.origin)) for route in own]
        target = sampled.by_topic[name]
        partitioner = _choose(target, (_list_fitting(*origin) for origin in origins), sampled.in_range)
        # Previous partition numbers are right for any partitioner, so they are given up only for a certain one.
        is_certain = target is not None and target.is_good_evidence and bool(not target.misses or target.previous)
        must_place = name in declared.grown or any(route.by_key for route in own)
        if partitioner is not None and (is_certain or must_place):
            inferred[name] = partitioner
    return inferred


def _warn_of_route(spec: ReplayJobSpec, found: PlanInput, route: Destination) -> ReplayWarning | None:
    """The warning if a Redrive can't place keys as the target's producers do, given that none was inferred."""
    known = found.declared.partitioners.get(route.target)
    if route.partitions == 1 or known in HASHES:
        return None
    if route.by_key:
        return warn_of_unknown_partitioner(route.target) if known is None else None
    # Sluice's own dead letters come from a copy's source, which may be a topic of the same name in another cluster.
    if route.target != route.origin or spec.redrive.format is DeadLetterFormat.SLUICE:
        return warn_of_kept_partition_numbers(route.origin, route.target, has_grown=False)
    has_grown = route.target in found.declared.grown
    return warn_of_kept_partition_numbers(route.origin, route.target, has_grown=True) if has_grown else None


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_copied_partition_numbers(source: str, target: str, difference: str, advice: str) -> str:
    """A Copy keeps partition numbers, although the target's producers place keys differently."""
    return (
        f"topic {target} {difference}, but the records of {source} would keep their partition numbers, so records with "
        f"the same key would end up in two partitions: {advice}copy to a topic that is partitioned like {source}"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_unknown_partitioner(target: str) -> str:
    """Keys have to be placed, and Sluice can only assume how the target's producers do that."""
    return (
        f"Sluice can't determine from the existing records which partitioner the producers of topic {target} use, so "
        "records with the same key could end up in two partitions: set spec.partitioner in that topic's Topic object"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_grown_target(target: str) -> str:
    """The target's producers no longer place keys as a frozen plan does."""
    return (
        f"partitions were added to topic {target} after the plan was made, so records with the same key would end up "
        "in two partitions: create the replay again, with spec.target.partitioning set to ByKey"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_grown_source(source: str, previous: int, partitions: int) -> str:
    """A key's records come from two source partitions, which are copied independently of each other."""
    return (
        f"topic {source} grew from {previous:,} to {partitions:,} partitions within the range, so a key's old values "
        "could come after its newer ones: copy the range up to the time at which the partitions were added, and then "
        "copy the rest"
    )


@warning_sentence(WarningCode.KEYS_SPLIT)
def warn_of_split_source(source: str) -> str:
    """As `warn_of_grown_source`, if the samples don't show the cause."""
    return (
        f"topic {source} has records with the same key in two partitions, so a key's old values could come after its "
        "newer ones. If partitions were added or the partitioner was changed, copy the range up to that time, and "
        "then copy the rest"
    )


@warning_sentence(WarningCode.PARTITION_NUMBERS_KEPT)
def warn_of_kept_partition_numbers(origin: str, target: str, *, has_grown: bool) -> str:
    """A Redrive keeps partition numbers, and no record shows whether they are those of the keys in the target."""
    doubt = f"If the producers of topic {target} assign keys to partitions differently"
    if has_grown:
        doubt = f"Partitions were added to topic {target}. If they were added after a record became a dead letter"
    return (
        f"the dead letters of {origin} keep their partition numbers. {doubt}, records with the same key can end up in "
        "two partitions"
    )
