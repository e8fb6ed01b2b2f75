"""A Rewind's plan as users see it: in ``status.rewind``, and in words."""

from dataclasses import replace
from typing import Final

from sluice.api.replay_rewind import SHOWN, RewindStatus, RewoundPosition
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan, Targets
from sluice.plan.text import format_count, name_items
from sluice.plan.warnings.stored_warnings import (
    with_warnings,
)
from sluice.plan.warnings.warning_codes import WarningCode, list_texts, sort_by_weight

_OF_MISSED_GOALS: Final = (
    WarningCode.NOT_REACHED,
    WarningCode.OFFSETS_NOT_MOVED,
    WarningCode.NO_COMMITTED_OFFSET,
    WarningCode.START_DELETED,
    WarningCode.MOVED_TO_START,
    WarningCode.MOVED_TO_NEAREST,
)
"""Warnings that show that the group isn't at the requested offset in some partition."""


def rewind_status(plan: RewindPlan, *, snapshot: bool) -> RewindStatus:
    """Convert a Rewind's plan to ``status.rewind``; ``snapshot``: the group's snapshot has been taken."""
    listed = plan.moves if plan.targets else plan.moved
    # Skips come first: a small one loses records, and must not be hidden by large moves back.
    furthest = sorted(listed, key=lambda move: (move.shift <= 0, -abs(move.shift)))[:SHOWN]
    status = RewindStatus(
        hash=plan.hash,
        planned_at=plan.planned_at,
        snapshot=plan.snapshot if snapshot else None,
        moved=len(plan.moved),
        backward=plan.backward,
        forward=plan.forward,
        skipped=plan.skipped,
        in_advance=True if plan.targets else None,
        topic_ids=dict(plan.topic_ids),
        positions=[_show_move(move, plan.targets) for move in sorted(furthest, key=lambda move: move.place)],
    )
    return with_warnings(status, plan.warnings)


def completed_rewind_status(plan: RewindPlan) -> RewindStatus:
    """``status.rewind`` once the group was moved: the moves, under the hash by which they were approved."""
    status = rewind_status(replace(plan, targets={}), snapshot=bool(plan.moved))
    return status.model_copy(update={"hash": plan.hash})


def _show_move(move: PositionMove, targets: Targets) -> RewoundPosition:
    target = targets.get(move.place)
    return RewoundPosition(
        topic=move.place.topic,
        partition=move.place.partition,
        from_=move.before,
        to=move.after,
        target=None if target is None else target.offset,
    )


def summarize_rewind(plan: RewindPlan, *, done: bool) -> str:
    """Summary of a plan in a sentence; in the past tense if it is ``done``."""
    if not plan.moved:
        if plan.has_warning(*_OF_MISSED_GOALS):
            return f"no offset of group {plan.group} {'was' if done else 'will be'} changed"
        where = "at or past" if plan.has_warning(WarningCode.ALREADY_PAST) else "at"
        return f"group {plan.group} {'was' if done else 'is'} already {where} the requested offsets"
    back = f"back by {format_count(plan.backward, 'offset')}" if plan.backward else ""
    forward = f"forward by {format_count(plan.forward, 'offset')}" if plan.forward else ""
    distance = " and ".join(filter(None, (back, forward)))
    topics = sorted({move.place.topic for move in plan.moved})
    where = f"in {format_count(len(plan.moved), 'partition')} of {name_items('topic', topics)}"
    verb = "was" if done else "will be"
    if not distance:
        return f"group {plan.group} {verb} given committed offsets {where}, where it had none"
    return f"group {plan.group} {verb} moved {distance}{' in total' if len(plan.moved) > 1 else ''} {where}"


def describe_rewind(plan: RewindPlan, *, done: bool) -> str:
    """A Rewind's summary followed by its warnings; in the past tense if it is ``done``."""
    return "; ".join([summarize_rewind(plan, done=done), *list_texts(sort_by_weight(plan.warnings))])
