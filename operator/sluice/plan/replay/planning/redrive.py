"""Plans where a Copy or a Redrive sends records: its source and targets, their checks, and their part of the hash."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.api.choices import DeadLetterFormat
from sluice.api.objects import ConsumerGroup, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay_needs import NO_DEAD_LETTERS_THERE, ONTO_ITSELF
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_redrive import Destination
from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.problem import Problem
from sluice.plan.records.key_partitioning import must_redrive_by_key
from sluice.plan.replay.planning import target as replay_target
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.range import has_waiting_start, starts_at_waiting
from sluice.plan.text import join_alternatives, join_some
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_OF_KAFKA: Final = frozenset(
    {"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__remote_log_metadata"}
)
_OF_SLUICE: Final = RESERVED_TOPICS[1]


def routing_identity(spec: ReplayJobSpec, namespace: str) -> dict[str, Any]:
    """The settings that decide where records go, as input of the ledger key; ``namespace`` is the job's.

    ``onUnroutable`` is left out, since it changes no record that is sent.
    """
    if spec.mode is Mode.DISMISS:
        return {"mode": spec.mode.value}
    if spec.mode is not Mode.REDRIVE:
        return {"target": replay_target.target_identity(spec.target, namespace)}
    return {"redrive": _dump_redrive(spec, without={"on_unroutable"})}


def hashed_routing(spec: ReplayJobSpec) -> dict[str, Any]:
    """The routing settings that a plan's hash covers; no partitioning for a Copy that preserves partitions."""
    return {"redrive": _dump_redrive(spec)} if spec.mode is Mode.REDRIVE else replay_target.hashed_target(spec.target)


def _dump_redrive(spec: ReplayJobSpec, without: set[str] | None = None) -> dict[str, Any]:
    left_out = {"topics", *(without or ())}
    fields = spec.redrive.model_dump(mode="json", by_alias=True, exclude_defaults=True, exclude=left_out)
    return fields | {"topics": sorted([topic.origin, topic.goes_to] for topic in spec.redrive.topics)}


def sends_only_waiting(spec: ReplayJobSpec, number: int | None = None) -> bool:
    """Whether a replay is a Redrive that leaves out what was sent or given up, in this partition or else in any.

    The start ``Waiting`` asks for that even if the spec accepts repeats, such as those that Sluice can't rule out.
    """
    if spec.mode is not Mode.REDRIVE:
        return False
    chosen = spec.source.range
    is_requested = has_waiting_start(chosen) if number is None else starts_at_waiting(chosen, number)
    return is_requested or Risk.COPIED_BEFORE not in (spec.accept or ())


def starts_at_first_waiting(spec: ReplayJobSpec, plan: ReplayPlan) -> bool:
    """Whether a Redrive's plan shows that no dead letter waited before its start, in each of its partitions.

    With a selection or times, a plan of release 0.6.0 may start behind dead letters that an earlier spec has left out.
    """
    if spec.select is not None or spec.exclude_replayed or any(map(plan.has_times, plan.partitions)):
        return False
    return all(starts_at_waiting(spec.source.range, part.partition) for part in plan.partitions)


def follows_pointers(spec: ReplayJobSpec) -> bool:
    """Whether a Redrive's dead letters (of a share group) point to originals, which are read from their topics."""
    return spec.mode is Mode.REDRIVE and spec.redrive.format is DeadLetterFormat.SHARE_GROUP


def origin_topics(spec: ReplayJobSpec) -> list[str]:
    """The topics from which a Redrive reads the original records that dead letters point to."""
    return sorted(topic.origin for topic in spec.redrive.topics) if follows_pointers(spec) else []


def describe_sources(spec: ReplayJobSpec) -> str:
    """A replay's source topics for messages, with the Archive from which they are read."""
    if (archive := spec.archive) is None:
        return join_some(spec.sources)
    topic_id = f" (id {archive.topic_id})" if archive.topic_id else ""
    return f"{join_some(spec.sources)}{topic_id} in Archive {archive.name}"


def describe_targets(spec: ReplayJobSpec) -> str:
    """A replay's target topics for messages, with their cluster if it isn't the source's."""
    return join_some(spec.targets) + replay_target.describe_target_cluster(spec)


def describe_written_targets(spec: ReplayJobSpec) -> str:
    """The topics that a replay has written to. A Redrive sends each record to one target, so some may receive none."""
    targets = join_alternatives(spec.targets) if spec.mode is Mode.REDRIVE else join_some(spec.targets)
    return targets + replay_target.describe_target_cluster(spec)


def destinations(spec: ReplayJobSpec, observed: PlanInput) -> list[Destination] | None:
    """The target topic for the dead letters of each origin topic; None unless the replay is a Redrive."""
    if spec.mode is not Mode.REDRIVE:
        return None
    targets, declared = {view.target.name: view.target for view in observed.split_by_target()}, observed.declared
    origins = {name: declared.place_in_source(topic) for name, topic in observed.origins.items()}
    return [
        Destination(
            origin=route.origin,
            origin_id=observed.origins[route.origin].id if follows_pointers(spec) else None,
            target=route.goes_to,
            target_id=target.id,
            partitions=len(target.partitions),
            by_key=must_redrive_by_key(origins.get(route.origin), declared.place_in_target(target)) or None,
        )
        for route in sorted(spec.redrive.topics, key=lambda topic: topic.origin)
        for target in [targets[route.goes_to]]
    ]


def warn_of_other_targets(spec: ReplayJobSpec) -> list[ReplayWarning]:
    """A warning that dead letters stop waiting although their origins don't get them; empty if all go back."""
    routes = spec.redrive.topics if spec.mode is Mode.REDRIVE else []
    elsewhere = {route.origin: route.goes_to for route in routes if route.goes_to != route.origin}
    return [warn_of_sending_elsewhere(elsewhere)] if elsewhere else []


@warning_sentence(WarningCode.SENT_ELSEWHERE)
def warn_of_sending_elsewhere(targets_by_origin: Mapping[str, str]) -> str:
    """Dead letters go to another topic than their origin."""
    routes = [f"of {origin} to {target}" for origin, target in targets_by_origin.items()]
    return (
        f"this Redrive sends the dead letters {join_some(routes)}, and not back to the topic that they came "
        f"from. Afterwards they no longer count as waiting. To also send them to their original topic, "
        "create another Redrive of their offsets with CopiedBefore in spec.accept"
    )


def explain_internal_source(spec: ReplayJobSpec) -> str | None:
    """The reason to refuse a source that is an internal topic of Kafka or Sluice, or None.

    Other topics that begin with ``__`` belong to applications (Kafka Connect, Debezium), and can be read.
    """
    internal = [name for name in spec.sources if name in _OF_KAFKA or name.startswith(_OF_SLUICE)]
    if not internal:
        return None
    return (
        f"{internal[0]} is an internal topic of Kafka or Sluice, which a replay can't copy: choose another source. To "
        "read Sluice's audit log, use kubectl sluice audit"
    )


def explain_refused_routing(
    spec: ReplayJobSpec, wanted: Sequence[int], source: TopicDescription, target: TopicDescription
) -> str | None:
    """The reason that records of the ``wanted`` partitions of ``source`` can't go to ``target``, or None."""
    # The CRD has this rule too, but the object may be older than the rule.
    if reserved := [name for name in spec.targets if name.startswith(RESERVED_TOPICS)]:
        return f"topic names like {reserved[0]} are reserved for Kafka and Sluice: choose another target"
    if problem := explain_internal_source(spec):
        return problem
    if spec.mode is Mode.REDRIVE:
        return None
    if has_waiting_start(spec.source.range):
        return (
            "a range that starts at Waiting needs mode: Redrive, because Waiting refers to dead letters. For a Copy, "
            "choose a different start"
        )
    return replay_target.explain_refused_target(spec.target, wanted, source, target, archived=spec.archive is not None)


def routing_warnings(spec: ReplayJobSpec, wanted: Sequence[int], target: TopicDescription) -> list[ReplayWarning]:
    """Warnings about the routing of records to the target."""
    if spec.mode is not Mode.REDRIVE:
        return replay_target.partitioning_warnings(spec.target, wanted, target)
    return warn_of_other_targets(spec)


def source_topic(job: ReplayJob, group: ConsumerGroup | None) -> str | Problem:
    """The dead-letter topic of the job's ConsumerGroup, or a problem: ``Refused`` if waiting wouldn't help."""
    name = f"ConsumerGroup {job.namespace}/{job.spec.source.dead_letters_of} (spec.source.deadLettersOf)"
    if group is None:
        return Problem(Reason.PROGRESSING, f"{name} doesn't exist: create it, or create another ReplayJob")
    cluster = cluster_key(group.spec.cluster_ref, group.namespace)
    if cluster != cluster_key(job.spec.cluster_ref, job.namespace):
        return Problem(Reason.REFUSED, f"{name} belongs to {cluster}: set that cluster in spec.clusterRef")
    if group.spec.dead_letters is None:
        return Problem(Reason.PROGRESSING, f"{name} has no dead-letter topic: set its spec.deadLetters.topic")
    topic = group.spec.dead_letters.topic
    if topic in job.spec.targets:
        return Problem(Reason.REFUSED, f"{name} has the dead-letter topic {topic}, and {ONTO_ITSELF}")
    if job.spec.validation is not None and job.spec.validation.dead_letter_topic == topic:
        return Problem(Reason.REFUSED, f"{name} has the dead-letter topic {topic}, and {NO_DEAD_LETTERS_THERE}")
    return topic
