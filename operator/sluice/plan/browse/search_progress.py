"""The progress of a search, and the flags of the replay that copies what it has found."""

from dataclasses import dataclass
from typing import Any, Final, Literal

from sluice.api.choices import ExpressionProblem
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.replay.position.expression_problems import ProblemCount, describe_causes
from sluice.plan.text import format_count
from sluice.plan.times import format_ms

OTHER_SCHEMAS: Final = "a replay may have access to schemas that this command doesn't, so it may select more records"
"""The note of a search that lacked some schemas, and couldn't judge some records."""
ALL_CAUSES: Final = "All"


@dataclass(frozen=True, kw_only=True)
class SearchProgress:
    """Totals since a search began.

    Attributes:
        offsets: in the range. Of these, ``read`` were read, and ``deleted`` expired before the search got to them.
        unjudged: records for which the expression can't be evaluated; ``first_unjudged`` names one, and the cause.
        problems: the same records, by cause.
        mismatched: records in which a comparison met different types; ``first_mismatch`` names one, and the types.
        unevaluated: set if the search lists such records as its matches: `ALL_CAUSES`, or their cause.
        expired: Kafka had deleted the beginning of the range before the search.
        ended: None while the search runs.
        pinned: an open transaction hides the end of the range.
        times: the earliest and the latest timestamp of the matches; empty if none has one.
    """

    offsets: int
    read: int = 0
    matches: int = 0
    deleted: int = 0
    unjudged: int = 0
    first_unjudged: str | None = None
    ended: Literal["EndOfRange", "Limit"] | None = None
    pinned: bool = False
    times: tuple[int, ...] = ()
    problems: tuple[ProblemCount, ...] = ()
    unevaluated: str | None = None
    expired: bool = False
    mismatched: int = 0
    first_mismatch: str | None = None

    @property
    def complete(self) -> bool:
        """Whether every record of the range was judged."""
        return self.ended == "EndOfRange" and not (self.deleted or self.unjudged or self.pinned or self.expired)

    @property
    def percent(self) -> int:
        """The share of the range that was read."""
        return self.read * 100 // self.offsets if self.offsets else 100

    def describe(self) -> str:
        """The number of matches, and how much of the range was read."""
        read = f"read {self.read:,} of {format_count(self.offsets, 'offset')} in the range ({self.percent}%)"
        return f"found {format_count(self.matches, 'record')}; {read if self.offsets else 'the range is empty'}"

    def widen_times(self, more: tuple[int, ...]) -> tuple[int, ...]:
        """``times`` with those of further matches."""
        return (min(self.times + more), max(self.times + more)) if more else self.times

    def describe_times(self) -> str | None:
        """The first and last time of the matches. Their list doesn't show these, as it goes partition by partition."""
        if self.matches < 2 or not self.times:
            return None
        return (
            f"the earliest record found is from {format_ms(self.times[0])}, the latest from {format_ms(self.times[1])}"
        )

    def describe_mismatches(self) -> list[str]:
        """The note on comparisons of different types, if there were any. They leave no gap, but are mostly a slip."""
        if not self.mismatched:
            return []
        return [
            f"in {format_count(self.mismatched, 'record')}, the expression compares values of different types, which "
            f"are never equal. An example is at {self.first_mismatch}"
        ]

    def list_gaps(self) -> list[str]:
        """The reasons that the range may have more matches."""
        gaps = []
        if self.ended == "Limit":
            gaps.append("the search stopped at its limit, and the range may have more matches")
        if self.deleted:
            gaps.append(f"Kafka deleted {format_count(self.deleted, 'offset')} of the range during the search")
        if self.expired:
            gaps.append("the range may have had more matches among the records that Kafka has deleted")
        if self.pinned:
            gaps.append("the range may have more matches after the start of an open transaction")
        if self.unjudged:
            gaps.append(
                f"the expression can't be evaluated for {format_count(self.unjudged, 'record')}: "
                f"{describe_causes(self.problems)}. An example is at {self.first_unjudged}. Such records are left "
                f"out: topic search --unevaluated {ALL_CAUSES} lists them"
            )
        return gaps

    def as_json(self) -> dict[str, Any]:
        """The totals, for programs."""
        return {
            "matches": self.matches,
            "offsetsInRange": self.offsets,
            "offsetsRead": self.read,
            "offsetsDeleted": self.deleted,
            "unjudged": self.unjudged,
            "unjudgedCauses": {problem.cause.value: problem.records for problem in self.problems},
            "typeMismatches": self.mismatched,
            "firstTypeMismatch": self.first_mismatch,
            "ended": self.ended,
            "complete": self.complete,
            "gaps": self.list_gaps(),
        }


def parse_unevaluated(text: str | None, selection: SearchSelection) -> str | None:
    """Parse ``--unevaluated``: `ALL_CAUSES` or a cause, in any case. Raises ValueError."""
    if text is None:
        return None
    if not selection.where:
        raise ValueError("--unevaluated lists the records for which --where fails: set --where too")
    causes = [
        ALL_CAUSES,
        *(problem.value for problem in ExpressionProblem if problem is not ExpressionProblem.DIFFERENT_TYPES),
    ]
    if (cause := next((cause for cause in causes if cause.lower() == text.lower()), None)) is None:
        raise ValueError(f"--unevaluated {text} is not a known cause: set one of {', '.join(causes)}")
    return cause


def excludes_on_error(selection: SearchSelection, progress: SearchProgress) -> bool:
    """Whether the replay of a search needs ``onError: Exclude``, or would fail at a record that the search left out.

    A search doesn't decode values that lack its text or its bytes, so it can't tell whether a worker could.
    """
    return bool(progress.unjudged or (selection.where and selection.cel != selection.where))


def list_replay_flags(resolved: ResolvedRange, selection: SearchSelection, progress: SearchProgress) -> list[str]:
    """The words of ``replay create`` for the range and the selection of a search."""
    pairs: list[tuple[str, str | None]] = [("--partition", str(number)) for number in resolved.partitions or ()]
    pairs += [("--from", resolved.start), ("--to", resolved.end), *selection.list_flags()]
    pairs.append(("--on-error", "Exclude" if excludes_on_error(selection, progress) else None))
    switches = {
        "--hex": selection.hex,
        "--exclude-replayed": selection.exclude_replayed,
        "--no-read-to-end": not resolved.read_to_end,
        "--skip-expired": resolved.expired and (resolved.start or "").startswith("snapshot:"),
    }
    words = []
    for flag, value in pairs:
        if value is not None:
            words += [f"{flag}={value}"] if value.startswith("-") else [flag, value]
    return words + [flag for flag, is_set in switches.items() if is_set]
