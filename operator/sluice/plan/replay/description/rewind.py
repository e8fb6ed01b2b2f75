"""The description of a Rewind."""

from collections.abc import Iterator

from sluice.api.replay_rewind import SHOWN, Rewind, RewindStatus, RewindTopic, RewoundPosition
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.approval.plan_description import PlanDescription, PlanFact, PlanTable
from sluice.plan.replay.description.request import (
    describe_accepted_risks,
    describe_allowed_repeats,
    describe_bound,
    describe_source_cluster,
    describe_topic_ids,
    list_all_partitions,
)
from sluice.plan.replay.rewind.descriptions import describe_advance_approval, describe_skips
from sluice.plan.replay.rewind.direction import apply_direction
from sluice.plan.text import format_count


def describe_rewind_plan(spec: ReplayJobSpec, plan: RewindStatus | None) -> PlanDescription:
    """Describe a Rewind's plan, or only its request if ``plan`` is None."""
    subject = f"group {spec.rewind.group}"
    requested = (
        describe_source_cluster(spec),
        *_describe_request(spec.rewind),
        PlanFact("Direction", _describe_direction(spec, plan)),
        *describe_allowed_repeats(spec),
        *describe_accepted_risks(spec),
    )
    if plan is None:
        return PlanDescription(subject, requested)
    facts = (
        *requested,
        *_describe_moves(plan, is_dry_run=spec.dry_run),
        *describe_approval_scope(spec.rewind, plan),
        *describe_topic_ids((plan.topic_ids or {}).items()),
    )
    return PlanDescription(subject, facts, _build_table(plan), plan.hash, plan.planned_at)


def describe_approval_scope(rewind: Rewind, plan: RewindStatus) -> list[PlanFact]:
    """The scope of an approval that is given while the consumers run; empty for other plans."""
    return [PlanFact("Approval", text) for text in describe_advance_approval(rewind, plan)]


def _build_table(plan: RewindStatus) -> PlanTable:
    headings = ("Topic", "Partition", "From", "To", "Offsets")
    if not plan.in_advance:
        return PlanTable(headings, tuple(map(_format_row, plan.positions)))
    rows = tuple((*_format_row(position), _format_target(position)) for position in plan.positions)
    return PlanTable((*headings, "Target"), rows)


def _describe_request(rewind: Rewind) -> Iterator[PlanFact]:
    yield PlanFact("Moves to", describe_bound(rewind.to))
    topics = "; ".join(map(_describe_topic, rewind.topics))
    yield PlanFact("Topics", topics or "all topics in which the group has a committed offset")


def _describe_direction(spec: ReplayJobSpec, plan: RewindStatus | None) -> str:
    """In plans of releases up to 0.6.0, a Rewind without a stated direction moved both ways."""
    rewind = apply_direction(spec)
    if spec.rewind.only_back or (rewind.only_back and not (plan and describe_skips(plan))):
        return "back only"
    if rewind.only_forward and not (plan and plan.backward):
        return "forward only, so records may be skipped, but none is read again"
    return "back or forward, so records may be skipped"


def _describe_topic(entry: RewindTopic) -> str:
    if not entry.partitions:
        return entry.topic
    return f"{entry.topic}, {list_all_partitions(entry.partitions)}"


def _describe_moves(plan: RewindStatus, *, is_dry_run: bool) -> Iterator[PlanFact]:
    back = format_count(plan.backward, "offset")
    forward = format_count(plan.forward, "offset")
    size = f"{back} back and {forward} forward, in {format_count(plan.moved, 'partition')}"
    if plan.in_advance:
        size += ", from where the group was when the plan was made"
    # A plan that is approved in advance also lists the targets of partitions that wouldn't move now.
    may_have_more_targets = plan.in_advance and len(plan.positions) == SHOWN
    is_cut = plan.moved > len(plan.positions) or may_have_more_targets
    if is_cut:
        size += f"; the table shows only the {format_count(len(plan.positions), 'largest move')}, skips first"
    yield PlanFact("Size", size)
    if is_cut:
        yield PlanFact("All moves", _locate_all_moves(plan, is_dry_run=is_dry_run), is_background=True)
    if plan.snapshot:
        yield PlanFact("Previous offsets", f"saved as snapshot:{plan.snapshot}")


def _locate_all_moves(plan: RewindStatus, *, is_dry_run: bool) -> str:
    """The place that lists the moves for which the status has no room."""
    if is_dry_run:
        return "not recorded for a dry run. A real Rewind writes them to the audit log before it can be approved"
    return (
        f"in the audit log, in the Planned entry of plan {plan.hash}. To read it, run kubectl sluice audit NAME "
        "--user USER --json, with the name of this Rewind and a User that may read the log"
    )


def _format_target(position: RewoundPosition) -> str:
    return "" if position.target is None else f"{position.target:,}"


def _format_row(position: RewoundPosition) -> tuple[str, ...]:
    place = (position.topic, str(position.partition))
    if position.from_ is None:
        return (*place, "none", f"{position.to:,}", "")
    return (*place, f"{position.from_:,}", f"{position.to:,}", f"{position.to - position.from_:+,}")
