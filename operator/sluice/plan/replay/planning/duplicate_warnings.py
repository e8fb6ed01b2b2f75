"""A plan's warnings about records that other replays have copied to the same topic, or are copying now."""

from __future__ import annotations

from typing import Final

from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.planning.earlier_replays import (
    EarlierReplay,
    count_common_offsets,
    index_ranges,
    list_ranges,
    pair_ranges,
)
from sluice.plan.replay.planning.range_and_target_warnings import quote_first_warning
from sluice.plan.replay.planning.redrive import describe_targets, is_redrive_from_waiting

_MOST_NAMED: Final = 5
_AGAIN: Final = ": this replay copies them again"
_PERHAPS: Final = "some of these records may already be in "
"""The ledger has plans with these two phrases, and commands of other releases look for them: they can't change."""
_BUT_PRESENT: Final = ", except those that spec.skipPresent finds there"


class RepeatFinder:
    """Compares a plan with other replays, one at a time, and warns of records that would be copied twice."""

    def __init__(self, spec: ReplayJobSpec, plan: ReplayPlan) -> None:
        self._spec = spec
        self._plan = plan
        self._wanted = index_ranges(list_ranges(plan))
        self._latest: list[tuple[str, str, str]] = []
        """Time, ledger key and text."""
        self._count = 0
        self._unreadable: list[str] = []

    def overlaps(self, other: ReplayPlan) -> bool:
        """Whether another plan copies some of the same offsets to the same topic."""
        return count_common_offsets(self._wanted, list_ranges(other)) > 0

    def add(self, other: EarlierReplay) -> None:
        """Compare the plan with another replay."""
        if (text := self._describe(other)) is not None:
            self._count += 1
            self._latest = sorted([*self._latest, (other.at, other.key, text)], reverse=True)[:_MOST_NAMED]

    def add_unreadable(self, key: str) -> None:
        """Note a replay to the same topics whose entry in the ledger can't be read."""
        self._unreadable = [*self._unreadable, "/".join(key.split("/")[:2])][:_MOST_NAMED]

    def warnings(self) -> list[str]:
        """Warnings about records that the plan would copy twice, the latest first."""
        but, to = _BUT_PRESENT if self._spec.skip_present else "", describe_targets(self._spec)
        messages = [f"{text}{_AGAIN}{but}" for _, _, text in self._latest]
        if more := self._count - len(messages):
            jobs = "ReplayJob" if more == 1 else "ReplayJobs"
            messages.append(f"{more:,} more {jobs} copied some of these offsets to {to}")
        if messages and self._spec.mode is Mode.REDRIVE and not is_redrive_from_waiting(self._spec):
            messages.append(
                "to skip the dead letters that earlier Redrives already sent, set spec.source.range.from.at to Waiting"
            )
        if self._unreadable:
            messages.append(
                f"{_PERHAPS}{to}: ReplayJob {', '.join(self._unreadable)} copied records there, but this version of "
                "Sluice can't determine which records, because a newer version wrote that replay's ledger entry"
            )
        return messages

    def _describe(self, other: EarlierReplay) -> str | None:
        """The part of the plan that another replay has copied or will copy, in words, or None."""
        done, left = count_common_offsets(self._wanted, other.done), count_common_offsets(self._wanted, other.left)
        to = self._shared_targets(other) or describe_targets(self._spec)
        most = min(done, other.counts.records) if other.counts.left_out else done
        if most and other.known:
            copied = f"{'at most ' if other.counts.left_out else ''}{most:,}"
            more = f" and is copying {left:,} more" if left else ""
            return f"ReplayJob {other.name} copied {copied} of these offsets to {to} {other.when}{more}"
        if done and not other.known:
            return f"ReplayJob {other.name} may have copied {done:,} of these offsets to {to} {other.when}"
        return f"ReplayJob {other.name} will also copy {left:,} of these offsets to {to}" if left else None

    def _shared_targets(self, earlier: EarlierReplay) -> str:
        """Names of the targets that both replays copy the same records to; none where the plan has one topic."""
        if self._plan.topics is None:
            return ""
        both = pair_ranges(self._wanted, [*earlier.done, *earlier.left])
        ids = {target for span, other in both if span.overlaps(other) for target in span.targets & other.targets}
        return ", ".join(sorted({topic.target for topic in self._plan.topics if topic.target_id in ids}))


def find_repeats(plan: ReplayPlan) -> list[str]:
    """The warnings of a plan that name a replay which has copied some of its records, or may have."""
    return [text for text in plan.warnings if text.endswith(_AGAIN) or text.startswith(_PERHAPS)]


def describe_repeats(plan: ReplayPlan, present: int) -> str | None:
    """A clause for a completed replay's message on records that may be in the target twice, or None.

    ``present`` is the number of records that spec.skipPresent found in the target; with 0 it prevented no duplicate.
    """
    messages = [text if present else text.removesuffix(_BUT_PRESENT) for text in plan.warnings]
    quoted = quote_first_warning([text.removesuffix(_AGAIN) for text in messages if text.endswith(_AGAIN)])
    return quoted and f"some records may be in the target twice, because {quoted}"
