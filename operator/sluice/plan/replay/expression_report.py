"""Sums up the records that a replay's expression had problems with, and describes them in messages."""

from collections.abc import Iterable, Iterator, Sequence

from sluice.api.choices import ExpressionProblem, OnError
from sluice.api.replay_plan import Place
from sluice.api.replay_progress import ProblemRecords, ReplayProgress
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.position.expression_problems import ProblemCount, count_unevaluated, describe_causes
from sluice.plan.text import format_count


def total_problems(counts: Iterable[tuple[Place, ProblemCount]]) -> list[ProblemRecords]:
    """The totals of each cause, the most frequent first, each with its first example."""
    totals: dict[ExpressionProblem, ProblemRecords] = {}
    for (topic, partition), count in counts:
        if (known := totals.get(count.cause)) is None:
            totals[count.cause] = ProblemRecords(topic=topic or None, partition=partition, **count._asdict())
        else:
            totals[count.cause] = known.model_copy(update={"records": known.records + count.records})
    return sorted(totals.values(), key=lambda total: -total.records)


def selects_unevaluated(spec: ReplayJobSpec) -> bool:
    """Whether a replay takes the records for which its expression can't be evaluated."""
    return spec.select is not None and spec.select.value is not None and spec.select.value.on_error is OnError.INCLUDE


def count_unmatched(measured: ReplayProgress, *, included: bool) -> int:
    """The number of records that don't meet the selection. ``included`` is the result of `selects_unevaluated`."""
    return measured.filtered - (0 if included else measured.unevaluated)


def describe_example(problem: ProblemRecords) -> str:
    """The example of a cause: the record's place, and the reason."""
    of_topic = f" of {problem.topic}" if problem.topic else ""
    return f"offset {problem.offset} of partition {problem.partition}{of_topic}: {problem.reason}"


def describe_problems(problems: Sequence[ProblemRecords], *, included: bool, estimated: bool = False) -> Iterator[str]:
    """Clauses on records that couldn't be evaluated, and on comparisons of different types."""
    about = "about " if estimated else ""
    if count := count_unevaluated(problems):
        verb = "would be" if estimated else "was" if count == 1 else "were"
        outcome = "selected, although" if included else "left out, because"
        yield (
            f"{about}{format_count(count, 'record')} {verb} {outcome} the expression can't be evaluated for"
            f" {'it' if count == 1 else 'them'}: {describe_causes(problems)}"
        )
    for problem in problems:
        if problem.cause is ExpressionProblem.DIFFERENT_TYPES:
            # The reason quotes the comparison, whose literals must not reach the audit log.
            example = describe_example(problem.model_copy(update={"reason": quote_record_text(problem.reason)}))
            yield (
                f"in {about}{format_count(problem.records, 'record')}, the expression compares values of different"
                f" types, which are never equal, such as at {example}"
            )
