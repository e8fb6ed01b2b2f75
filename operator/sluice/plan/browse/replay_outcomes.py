"""The effects of the replays on a timeline. A plan alone doesn't show whether any record was written."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

from sluice.plan.text import format_count

Json = Mapping[str, Any]

_COMPLETE: Final = frozenset({"Completed", "AlreadyCompleted"})
_ENDED: Final = _COMPLETE | {"Failed", "Cancelled", "Refused", "Lost"}


class ReplayEffect(StrEnum):
    """The effect of a replay. ``WAITING`` has had none yet, and ``NOTHING`` has ended without any."""

    WAITING = "Waiting"
    WRITTEN = "Written"
    DISMISSED = "Dismissed"
    MOVED = "Moved"
    NOTHING = "Nothing"
    UNKNOWN = "Unknown"


@dataclass(frozen=True)
class ReplayOutcome:
    """A replay's effect, and its mode and effect in a few words."""

    effect: ReplayEffect
    summary: str


@dataclass(frozen=True)
class ReplayRun:
    """A ReplayJob's phase or a ledger entry's stage, with its counts of records. They are None if they are unknown."""

    state: str
    counts: Json | None

    @classmethod
    def of_status(cls, status: Json) -> ReplayRun:
        """The run in a ReplayJob's status."""
        phase = status.get("phase", "Pending")
        may_have_written = "startTime" in status or phase in _COMPLETE
        return cls(phase, status.get("progress") or (None if may_have_written else {}))

    @classmethod
    def of_entry(cls, entry: Json) -> ReplayRun:
        """The run in an entry of the ledger, which doesn't follow the progress of a replay that has started."""
        has_counts = entry["state"] in ("planned", "completed") or "positions" in entry
        return cls(entry["state"].capitalize(), entry if has_counts and not entry.get("restored") else None)


def list_targets(plan: Json) -> set[str]:
    """The ids of the topics into which a plan copies records."""
    routes = [*(plan.get("topics") or ()), *(plan.get("destinations") or ())]
    return set(filter(None, [plan.get("targetTopicId"), *(route.get("targetId") for route in routes)]))


def judge_copy(run: ReplayRun, plan: Json) -> ReplayOutcome:
    """The outcome of a Copy, a Redrive or a dismissal."""
    if plan.get("destinations") == []:
        return _judge_dismissal(run.state, plan["offsets"])
    scope = " in all targets" if len(list_targets(plan)) > 1 else ""
    return _judge_writes(run, _name_mode(plan), "records", "record", scope)


def judge_invalid_records(run: ReplayRun, plan: Json) -> ReplayOutcome:
    """The outcome of a replay in the topic that gets the records that fail its validation."""
    return _judge_writes(run, _name_mode(plan), "invalid", "invalid record", "")


def judge_rewind(state: str) -> ReplayOutcome:
    """The outcome of a Rewind. From the ledger's stage ``Planned`` on, it may have committed its offsets."""
    if state in _COMPLETE:
        return ReplayOutcome(ReplayEffect.MOVED, "Rewind moved the group")
    if state in ("Pending", "AwaitingApproval"):
        return ReplayOutcome(ReplayEffect.WAITING, "Rewind hasn't moved the group yet")
    if state == "Cancelled":
        return ReplayOutcome(ReplayEffect.NOTHING, "Rewind didn't move the group")
    if state == "Undone":
        return ReplayOutcome(ReplayEffect.NOTHING, "Rewind was undone")
    return ReplayOutcome(ReplayEffect.UNKNOWN, "Rewind isn't complete")


def _name_mode(plan: Json) -> str:
    return "Redrive" if plan.get("destinations") else "Copy"


def _judge_dismissal(state: str, offsets: int) -> ReplayOutcome:
    if state in _COMPLETE and offsets:
        letters = format_count(offsets, "dead letter")
        return ReplayOutcome(ReplayEffect.DISMISSED, f"Dismissal gave up at most {letters}")
    if state in _ENDED:
        return ReplayOutcome(ReplayEffect.NOTHING, "Dismissal gave up nothing")
    return ReplayOutcome(ReplayEffect.WAITING, "Dismissal has given up nothing yet")


def _judge_writes(run: ReplayRun, mode: str, counter: str, noun: str, scope: str) -> ReplayOutcome:
    if run.counts is None:
        return ReplayOutcome(ReplayEffect.UNKNOWN, f"{mode} may have written {noun}s")
    has_ended = run.state in _ENDED
    if number := run.counts.get(counter, 0):
        written = format_count(number, noun) + scope
        summary = f"{mode} wrote {written}" if has_ended else f"{mode} has written {written} so far"
        return ReplayOutcome(ReplayEffect.WRITTEN, summary)
    if has_ended:
        return ReplayOutcome(ReplayEffect.NOTHING, f"{mode} wrote no {noun}s")
    return ReplayOutcome(ReplayEffect.WAITING, f"{mode} has written no {noun}s yet")
