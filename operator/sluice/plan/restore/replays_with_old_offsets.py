"""Refusals and warnings for ReplayJobs that would use offsets from before a restore, which name other records now."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_range import End, Range, Start
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.archive.commits import PartitionId
from sluice.plan.replay.planning.earlier_replays import list_ranges, target_ids
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.restore.progress import move_replay_plan
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.text import name_items
from sluice.plan.times import format_time, round_to_ms
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_ANOTHER_RUN: Final = "delete this ReplayJob and apply it with another spec.runId"
_ANOTHER_DISMISSAL: Final = "Look up the dead letters again, and give them up in a ReplayJob with a different name"


def list_restored(topic_ids: Mapping[str, str], restored: RestoredTopics) -> list[str]:
    """The names of those topics whose ``topic_ids`` are from before the restore."""
    return sorted(name for name, topic_id in topic_ids.items() if restored.is_previous(topic_id))


def has_offset_bound(chosen: Range) -> bool:
    """Whether a range has an offset as a bound. Offset 0 is the beginning, also after a restore."""
    bounds = [chosen.from_, chosen.to, *(bound for part in chosen.overrides for bound in (part.from_, part.to))]
    return any(isinstance(bound, Start | End) and bound.offset for bound in bounds)


def explain_previous_offsets(job: ReplayJob, topic_ids: Mapping[str, str], restored: RestoredTopics) -> str | None:
    """The reason to refuse a ReplayJob whose spec has offsets of these topics, if it is older than their restore."""
    names = sorted(name for name, topic_id in topic_ids.items() if restored.previous_ids(topic_id))
    if not names or not restored.is_after(job.created):
        return None
    advice = "Delete this ReplayJob, and apply it again with times or with the new offsets"
    if job.spec.mode is Mode.DISMISS:
        advice = _ANOTHER_DISMISSAL
    return (
        f"{name_items('topic', names, 'were')} restored from an archive after this ReplayJob was created, so the"
        f" offsets in its spec now refer to different records. {advice}"
    )


def explain_previous_positions(topic: str, first_requested: datetime | None, restored: RestoredTopics) -> str | None:
    """The reason to refuse a new object that repeats a dismissal by positions from before its topic's restore.

    A GitOps tool applies such a manifest again in the new cluster, and after somebody has deleted the refused object.
    """
    if first_requested is None or not restored.is_after(first_requested):
        return None
    return (
        f"topic {topic} was restored from an archive after a ReplayJob with this name and spec was first created, so"
        f" its positions now refer to different records. {_ANOTHER_DISMISSAL}"
    )


def explain_lost_rewind(at: str, names: list[str], restored: RestoredTopics) -> str | None:
    """The reason that a Rewind of the restored topics ``names``, which was completed ``at``, may have had no effect."""
    if not names or restored.older_point is None or not restored.has_lost(datetime.fromisoformat(at)):
        return None
    return (
        f"this Rewind was completed at {at}, but its consumer group was restored as of"
        f" {format_time(restored.older_point)}, so the restore may have undone the Rewind. To move the group again,"
        f" {_ANOTHER_RUN}"
    )


def describe_unfinished_rewind(names: list[str]) -> str:
    """The refusal of a Rewind that had started, and wasn't recorded as completed, when its Kafka was lost."""
    return (
        f"this Rewind was in progress before {name_items('topic', names, 'were')} restored from an archive, so it may"
        f" already have moved the group. Check the group's lag. To move the group, {_ANOTHER_RUN}"
    )


def describe_impossible_undo(names: list[str]) -> str:
    """The refusal to undo a Rewind from before a restore."""
    return (
        f"{name_items('topic', names, 'were')} restored from an archive after this Rewind, so the group's previous"
        " offsets now refer to different records. To move the group back, create another Rewind to a time"
    )


def move_to_restored_sources(earlier: ReplayPlan, plan: ReplayPlan, restored: RestoredTopics) -> ReplayPlan:
    """The plan of a replay from before its sources' restore, as one that covers all their offsets in ``plan``."""
    ends = {
        PartitionId(previous_id, span.place[1]): span.end
        for span in list_ranges(plan)
        for previous_id in restored.previous_ids(span.source)
    }
    return move_replay_plan(earlier, restored.new_ids, ends)


def list_restored_sources(
    spec: ReplayJobSpec, earlier: ReplayPlan, plan: ReplayPlan, restored: RestoredTopics
) -> list[str]:
    """The sources of ``plan`` from which ``earlier`` copied to one of its targets before they were restored."""
    targets = target_ids(plan)
    spans = (span for span in list_ranges(earlier) if span.start < span.end and not span.targets.isdisjoint(targets))
    copied = {restored.current_id(span.source) for span in spans if restored.is_previous(span.source)}
    return sorted(topic.source for topic in topic_plans(spec, plan) if topic.source_id in copied)


def refuse_after_earlier_copy(warning: str, *, is_same_run: bool) -> str:
    """The refusal of a ReplayJob that is that earlier replay, or that would skip its records by their provenance."""
    if is_same_run:
        return f"{warning}. To copy them anyway, {_ANOTHER_RUN}"
    return f"{warning}. Create a ReplayJob without spec.skipPresent, or with by: Header or Field"


def mark_previous_pointers(
    plan: ReplayPlan, oldest_ms: Iterable[int | None], restored: RestoredTopics
) -> tuple[ReplayPlan, list[ReplayWarning]]:
    """A Redrive's plan with the time before which pointers are invalid, and a warning if its range may have any.

    A share group's dead letter points to its original record by offset, and a restore changes offsets. The dead
    letter's timestamp shows whether it is older than the restore, because it is the broker's time, and a restore keeps
    timestamps. ``oldest_ms`` has the time of the first dead letter in each partition of the range, if it is known.
    """
    restored_at = restored.completed_at
    if restored_at is None or plan.destinations is None:
        return plan, []
    is_source_restored = bool(restored.previous_ids(plan.source_topic_id)) or restored.is_previous(plan.source_topic_id)
    affected_origins = [
        route.origin
        for route in plan.destinations
        if route.origin_id is not None and (is_source_restored or restored.previous_ids(route.origin_id))
    ]
    routes = [
        route.model_copy(update={"restored_at": restored_at}) if route.origin in affected_origins else route
        for route in plan.destinations
    ]
    plan = plan.model_copy(update={"destinations": routes})
    if not affected_origins:
        return plan, []
    are_all_after_restore = all(time is not None and time >= round_to_ms(restored_at) for time in oldest_ms)
    if are_all_after_restore:
        return plan, []
    return plan, [warn_of_outdated_pointers(affected_origins, restored_at)]


@warning_sentence(WarningCode.POINTERS_OUTDATED)
def warn_of_outdated_pointers(topics: list[str], restored_at: datetime) -> str:
    """Dead letters refer to offsets from before a restore."""
    return (
        f"this cluster was restored from an archive at {format_time(restored_at)}, which changed the offsets of"
        f" {name_items('topic', topics)}. Earlier dead letters that only point to an offset can't be sent, and are"
        " counted as unresolvable. To get the original records, replay those offsets from the archive, with the"
        " topic's old id in spec.source.archive.topicId"
    )
