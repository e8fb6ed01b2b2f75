"""A plan's warnings about records that other replays have copied to the same topic, or are copying now."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.planning.earlier_replays import Earlier
from sluice.plan.replay.planning.overlap import Stretch, common, stretches
from sluice.plan.replay.planning.redrive import goal

_MOST_NAMED: Final = 5
_AGAIN: Final = ": this replay copies them again"
_BUT_PRESENT: Final = ", except those that spec.skipPresent finds there"


def warnings(
    spec: ReplayJobSpec, plan: ReplayPlan, others: Sequence[Earlier], unreadable: Sequence[str] = ()
) -> list[str]:
    """Warnings about records that the plan would copy twice, the latest first; ``unreadable`` are ledger keys."""
    wanted = stretches(plan)
    latest_first = sorted(others, key=lambda other: (other.at, other.key), reverse=True)
    repeats = [text for one in latest_first if (text := _told(spec, plan, wanted, one)) is not None]
    but = _BUT_PRESENT if spec.skip_present else ""
    messages = [f"{text}{_AGAIN}{but}" for text in repeats[:_MOST_NAMED]]
    if more := len(repeats) - len(messages):
        jobs = "ReplayJob" if more == 1 else "ReplayJobs"
        messages.append(f"{more} more {jobs} copied some of these offsets to {goal(spec)}")
    if unreadable:
        names = ", ".join("/".join(key.split("/")[:2]) for key in unreadable[:_MOST_NAMED])
        messages.append(
            f"some of these records may already be in {goal(spec)}: ReplayJob {names} copied to it, and this release of"
            " Sluice can't read in the ledger which records. A later release wrote that entry"
        )
    return messages


def _told(spec: ReplayJobSpec, plan: ReplayPlan, wanted: Sequence[Stretch], one: Earlier) -> str | None:
    """The part of the ``wanted`` ranges that another replay has copied or will copy, in words, or None."""
    done, left = common(wanted, one.done), common(wanted, one.left)
    to = _shared_targets(plan, wanted, [*one.done, *one.left]) or goal(spec)
    most = min(done, one.counts.records) if one.counts.left_out else done
    if most and one.known:
        copied = f"{'at most ' if one.counts.left_out else ''}{most:,}"
        more = f" and is copying {left:,} more" if left else ""
        return f"ReplayJob {one.name} copied {copied} of these offsets to {to} {one.when}{more}"
    if done and not one.known:
        return f"ReplayJob {one.name} may have copied {done:,} of these offsets to {to} {one.when}"
    return f"ReplayJob {one.name} will also copy {left:,} of these offsets to {to}" if left else None


def _shared_targets(plan: ReplayPlan, wanted: Sequence[Stretch], others: Sequence[Stretch]) -> str:
    """Names of the targets that both replays copy the same records to; none where a plan has one topic."""
    ids = {target for one in wanted for other in others if one.meets(other) for target in one.targets & other.targets}
    return ", ".join(sorted({topic.target for topic in plan.topics or () if topic.target_id in ids}))


def repeated(plan: ReplayPlan, present: int) -> str | None:
    """A clause on what a completed replay copied though another one had; None if a plan warned of nothing like that.

    ``present`` is how many records spec.skipPresent found in the target: if it found none, it kept nothing out.
    """
    messages = [text if present else text.removesuffix(_BUT_PRESENT) for text in plan.warnings]
    repeats = [text.removesuffix(_AGAIN) for text in messages if text.endswith(_AGAIN)]
    more = f" (and {len(repeats) - 1} more: status.plan.warnings)" if len(repeats) > 1 else ""
    return f"some records may be in the target twice: {repeats[0]}{more}" if repeats else None
