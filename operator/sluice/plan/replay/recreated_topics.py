"""Topics that were deleted and created again since a replay read or wrote them.

A completed replay doesn't cover the new topic. And ``skipPresent: Provenance`` would take the marks in a target for
those of its records: a mark names topic, partition and offset, which are the same in the new topic.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_selection import SkipPresentBy
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.earlier_replays import NO_ID, ReplayHashes, index_ranges, list_ranges, pair_ranges
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.replay.planning.target import origin_prefix
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.text import format_count

_HOW: Final = "delete this ReplayJob and apply it with another spec.runId"


def written_topic_ids(spec: ReplayJobSpec, plan: ReplayPlan) -> dict[str, str]:
    """The topics that a plan's records went to, and Kafka's ids of them."""
    target_ids = {route.target: route.target_id for route in plan.destinations or ()}
    return target_ids or {topic.target: topic.target_id for topic in topic_plans(spec, plan)}


def explain_recreated_target(
    targets: Mapping[str, str], found: Mapping[str, TopicDescription], at: str, records: int
) -> str | None:
    """The reason that a replay completed ``at`` isn't done, if a target was deleted and created again since."""
    if (name := _find_recreated(targets, found)) is None:
        return None
    return (
        f"a replay with this name and spec completed at {at} ({format_count(records, 'record')}), but topic {name} was "
        "deleted and created again since then, and nothing was copied to the new topic. To copy the records into the "
        f"new topic, {_HOW}"
    )


def explain_recreated_source(
    spec: ReplayJobSpec, plan: ReplayPlan, found: Mapping[str, TopicDescription], at: str, restored: RestoredTopics
) -> str | None:
    """The reason that a replay completed ``at`` isn't done, if a source was deleted and created again since."""
    if spec.archive is not None and spec.archive.topic_id is not None:
        return None
    sources = {topic.source: restored.current_id(topic.source_id) for topic in topic_plans(spec, plan)}
    if (name := _find_recreated(sources, found)) is None:
        return None
    without = " and without spec.skipPresent" if skips_by_provenance(spec) else ""
    return (
        f"a replay with this name and spec completed at {at}, but its source, topic {name}, was deleted and created "
        f"again since then, and nothing was copied from the new topic. To copy the new topic, {_HOW}{without}"
    )


def _find_recreated(known: Mapping[str, str], found: Mapping[str, TopicDescription]) -> str | None:
    """The first topic whose id has changed. Missing topics, and those of clusters without ids, don't count."""
    for name, id_ in sorted(known.items()):
        if name in found and found[name].id != id_ and NO_ID.isdisjoint({id_, found[name].id}):
            return name
    return None


def skips_by_provenance(spec: ReplayJobSpec) -> bool:
    """Whether a replay skips records whose provenance headers it finds in the target."""
    return spec.skip_present is not None and spec.skip_present.by is SkipPresentBy.PROVENANCE


def name_sources(spec: ReplayJobSpec, namespace: str) -> tuple[str, ...]:
    """The names of the source topics as they appear in provenance headers, in the plan's order."""
    return tuple(f"{origin_prefix(spec, namespace)}{name}" for name in spec.sources)


def infer_source_names(spec: ReplayJobSpec, namespace: str, key: str, likeness: ReplayHashes | None) -> tuple[str, ...]:
    """The source names in the provenance headers of an older ledger entry: known only if it copied like ``spec``."""
    for like in (spec, spec.model_copy(update={"skip_present": None})):
        same_spec = key.split("/")[3] == ledger_key(namespace, "", like).split("/")[3]
        if same_spec or (likeness is not None and likeness.records == ReplayHashes.of(namespace, "", like).records):
            return name_sources(spec, namespace)
    return ()


def explain_stale_marks(
    plan: ReplayPlan, names: Sequence[str], other: ReplayPlan, other_names: Sequence[str], *, restored: bool
) -> str | None:
    """The reason to refuse a plan that would mistake an earlier replay's copies for its own records, or None.

    Provenance headers identify a record by topic name, partition and offset. They mislead if the earlier plan ``other``
    copied the same offsets to the same target from a deleted topic of the same name. If the source was ``restored``
    since then, its offsets have changed, so the ranges don't have to overlap.

    ``names`` and ``other_names`` are the source names that the two plans write into those headers.
    """
    own_name, other_name = _name_by_topic(plan, names), _name_by_topic(other, other_names)
    marked = {(other_name.get(span.place[0]), span.place[1]): span for span in list_ranges(other)}
    # A span is the range of one partition. Its place is a topic and a partition number, and its source is a topic id.
    for span in list_ranges(plan):
        name = own_name[span.place[0]]
        previous = marked.get((name, span.place[1]))
        if previous is None or span.targets.isdisjoint(previous.targets):
            continue
        if restored or (
            previous.source != span.source and max(span.start, previous.start) < min(span.end, previous.end)
        ):
            what = "restored from an archive" if restored else "deleted and created again"
            return (
                f"topic {name} was {what} after a replay copied it to this target, so spec.skipPresent.by: Provenance "
                "would mistake new records for the old records that had the same offsets. Create a ReplayJob without "
                "spec.skipPresent, or with by: Header or Field"
            )
    return None


def explain_renamed_marks(
    plan: ReplayPlan, names: Sequence[str], other: ReplayPlan, other_names: Sequence[str]
) -> str | None:
    """The reason to refuse a plan whose offsets ``other`` has copied while the source's cluster had another name.

    The provenance headers of those copies contain the other name, so the plan wouldn't recognize the copies. ``names``
    and ``other_names`` are the source names that the two plans write into those headers.
    """
    own_name, other_name = _name_by_topic(plan, names), _name_by_topic(other, other_names)
    for span, previous in pair_ranges(index_ranges(list_ranges(plan)), list_ranges(other)):
        name, marked = own_name[span.place[0]], other_name.get(previous.place[0])
        if marked not in (None, name) and span.overlaps(previous):
            return (
                f"an earlier replay copied {name} to this target under the name {marked}, so spec.skipPresent.by: "
                "Provenance wouldn't find those records. Create a ReplayJob with a later range, or with "
                "spec.skipPresent.by: Header or Field"
            )
    return None


def _name_by_topic(plan: ReplayPlan, names: Sequence[str]) -> dict[str, str]:
    return dict(zip([topic.source for topic in plan.topics or ()] or [""], names, strict=False))
