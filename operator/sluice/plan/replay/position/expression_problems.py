"""Counts the records that a selection's expression had problems with, by cause, and stores and describes the counts."""

import json
from collections.abc import Iterable
from typing import Final, NamedTuple, Protocol

from sluice.api.choices import ExpressionProblem

_LONGEST_REASON: Final = 200
"""Characters of a stored reason. The reasons of all causes together leave half of an offset's metadata free."""
_PHRASES: Final = {
    ExpressionProblem.NOT_JSON: ("isn't JSON", "aren't JSON"),
    ExpressionProblem.UNKNOWN_SCHEMA_ID: ("has an unknown schema id", "have an unknown schema id"),
    ExpressionProblem.SCHEMA_MISMATCH: ("doesn't match the schema", "don't match the schema"),
    ExpressionProblem.TOMBSTONE: ("has no value", "have no value"),
    ExpressionProblem.MISSING_FIELD: ("is missing a field", "are missing a field"),
    ExpressionProblem.NULL_VALUE: ("has null in place of a value", "have null in place of a value"),
    ExpressionProblem.WRONG_TYPE: ("has a value of another type", "have a value of another type"),
    ExpressionProblem.OTHER: ("has another cause", "have other causes"),
}
"""Singular and plural of each cause for which an expression has no result."""


class ProblemCount(NamedTuple):
    """The number of a partition's records with one cause, and the first of them. ``reason`` quotes no record."""

    cause: ExpressionProblem
    records: int
    offset: int
    reason: str


class CountedCause(Protocol):
    """A number of records with their cause, of one partition or of a whole replay."""

    @property
    def cause(self) -> ExpressionProblem:
        """The problem of these records."""

    @property
    def records(self) -> int:
        """The number of records."""


def sum_problems(counts: Iterable[ProblemCount]) -> tuple[ProblemCount, ...]:
    """One count for each cause, with the first example of it."""
    firsts: dict[ExpressionProblem, ProblemCount] = {}
    totals: dict[ExpressionProblem, int] = {}
    for count in counts:
        firsts.setdefault(count.cause, count)
        totals[count.cause] = totals.get(count.cause, 0) + count.records
    return tuple(first._replace(records=totals[cause]) for cause, first in firsts.items())


def drop_reasons(counts: Iterable[ProblemCount]) -> tuple[ProblemCount, ...]:
    """The counts without their reasons, for offset metadata that has no room for those."""
    return tuple(count._replace(reason="…") for count in counts)


def count_unevaluated(counts: Iterable[CountedCause]) -> int:
    """The number of records for which the expression has no result."""
    return sum(count.records for count in counts if count.cause in _PHRASES)


def describe_cause(count: CountedCause) -> str:
    """A cause for which the expression has no result, with its number of records: ``6 aren't JSON (NotJSON)``."""
    return f"{count.records:,} {_PHRASES[count.cause][count.records != 1]} ({count.cause})"


def describe_causes(counts: Iterable[CountedCause]) -> str:
    """The causes for which the expression has no result, the most frequent first."""
    ordered = sorted(counts, key=lambda count: -count.records)
    return ", ".join(describe_cause(count) for count in ordered if count.cause in _PHRASES)


def serialize_problems(counts: Iterable[ProblemCount]) -> str:
    """Serialize counts as JSON in ASCII, without ``;`` and ``|``, which separate the parts of offset metadata."""
    rows = (f'["{count.cause}",{count.records},{count.offset},{_serialize_reason(count.reason)}]' for count in counts)
    return f"[{','.join(rows)}]"


def _serialize_reason(reason: str) -> str:
    while len(text := json.dumps(reason).replace(";", r"\u003b").replace("|", r"\u007c")) > _LONGEST_REASON:
        reason = reason[: min(_LONGEST_REASON, len(reason) - 2)] + "…"
    return text


def parse_problems(text: str) -> tuple[ProblemCount, ...]:
    """Parse the result of `serialize_problems`; empty if it is malformed. A later release's cause counts as Other."""
    causes = {cause.value: cause for cause in ExpressionProblem}
    try:
        return sum_problems(
            ProblemCount(causes.get(cause, ExpressionProblem.OTHER), int(records), int(offset), str(reason))
            for cause, records, offset, reason in json.loads(text)
        )
    except ValueError, TypeError:
        return ()
