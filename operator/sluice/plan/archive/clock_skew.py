"""Detects and reports a wrong clock of the archive writer or the operator, and corrects times in the future."""

from dataclasses import replace
from typing import Final, NamedTuple

from sluice.plan.archive.commits import WRITER_CLOCK, ArchiveCommit
from sluice.plan.text import format_count

MOST_SKEW_MS: Final = 120_000
"""Clocks that differ by more count as wrong."""
_REMEDY: Final = (
    "Check the clocks of the Kubernetes nodes that run the archive writer and the operator, and correct the one that "
    "is wrong. A running writer then returns to the correct time automatically within a few minutes"
)


class CommitSighting(NamedTuple):
    """The newest commit's ``number`` at the operator's last look, and the time of that look.

    ``missing_ms`` is the time of the last look before that commit appeared. ``backdated`` counts the new commits in a
    row that were dated long before a look at which even their predecessors were still missing.
    """

    number: int
    time_ms: int
    missing_ms: int = 0
    backdated: int = 0

    @property
    def is_writer_behind(self) -> bool:
        """Whether the writer's clock is behind the operator's. A single look may only have taken long."""
        return self.backdated > 1


def note_sighting(before: CommitSighting | None, head: ArchiveCommit, now_ms: int) -> CommitSighting:
    """Update the record of the operator's looks at the archive, after a look that found the newest commit ``head``.

    The record counts consecutive commits that are dated too early, which shows that the writer's clock is behind. A
    commit is dated before its upload, which may take minutes, but only after its predecessor was stored. So its time
    can't be earlier than a look at which the predecessor was still missing.
    """
    if before is None:
        return CommitSighting(head.number, now_ms)
    if head.number == before.number:
        return before._replace(time_ms=now_ms)
    # The last look without the predecessor: an earlier one if `before` saw the predecessor, or else `before` itself.
    predecessor_missing_ms = before.missing_ms if head.number == before.number + 1 else before.time_ms
    is_backdated = min(predecessor_missing_ms, now_ms) - head.time_ms > MOST_SKEW_MS
    return CommitSighting(head.number, now_ms, before.time_ms, before.backdated + 1 if is_backdated else 0)


def find_future_time(head: ArchiveCommit | None, now_ms: int) -> int:
    """The time of the newest commit if it lies in the future, or else 0.

    The limit is lower than the writer's, so that a writer never waits for an operator that sees nothing wrong.
    """
    return head.time_ms if head is not None and head.time_ms - now_ms > MOST_SKEW_MS // 2 else 0


def set_back(head: ArchiveCommit, now_ms: int) -> ArchiveCommit:
    """A commit without its times in the future. The true ones aren't known, so they count as long ago."""
    positions = {
        place: position._replace(caught_up_ms=0) if position.caught_up_ms > now_ms else position
        for place, position in head.positions.items()
    }
    base_ms = 0 if head.base_ms > now_ms else head.base_ms
    histories = {topic_id: history for topic_id, history in head.histories.items() if history.since_ms <= now_ms}
    return replace(head, time_ms=min(head.time_ms, now_ms), base_ms=base_ms, positions=positions, histories=histories)


def explain_clock_skew(
    head: ArchiveCommit | None, point_ms: int | None, now_ms: int, *, is_writer_behind: bool
) -> str | None:
    """The sign that the writer's or the operator's clock is wrong, with the remedy; None without one."""
    if head is None:
        return None
    if (latest := max(head.time_ms, point_ms or 0)) - now_ms > MOST_SKEW_MS:
        return (
            f"the archive's latest timestamps are {_format_skew(latest - now_ms)} ahead of the operator's clock."
            f" {_REMEDY}"
        )
    if is_writer_behind:
        return (
            f"the timestamps of new archive commits are {_format_skew(now_ms - head.time_ms)} behind the operator's "
            "clock. Check the clocks of the Kubernetes nodes that run the archive writer and the operator, and "
            "correct the one that is wrong"
        )
    return head.stuck.get(WRITER_CLOCK)


def describe_writer_skew(skew_ms: int) -> str:
    """The writer's own sentence while it doesn't use its node's clock, which is ``skew_ms`` ahead or behind."""
    if skew_ms > 0:
        return (
            f"the archive writer's clock has jumped {_format_skew(skew_ms)} ahead, so no restore points are created"
            " for up to a minute. Correct the clock of the writer's Kubernetes node, unless the node was suspended for"
            " that long"
        )
    return (
        f"the archive writer's clock is {_format_skew(-skew_ms)} behind the last archive commit, so the writer"
        f" calculates the time from that commit instead of using its clock. {_REMEDY}"
    )


def _format_skew(skew_ms: int) -> str:
    """Rounded, so that a condition isn't written again each time."""
    minutes = round(skew_ms / 60_000)
    if minutes < 120:
        return format_count(minutes, "minute")
    return format_count(round(minutes / 60), "hour") if minutes < 2880 else format_count(round(minutes / 1440), "day")
