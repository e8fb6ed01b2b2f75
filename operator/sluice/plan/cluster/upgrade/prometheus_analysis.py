"""Users' Prometheus queries while upgraded nodes are watched, and the verdict on the answers.

Pure. As in Argo Rollouts an answer is good, beyond its limits, or missing: an absent series, or a server that
doesn't answer, is neither success nor failure, and the upgrade pauses.
"""

import dataclasses
import math
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.upgrade_analysis import Query
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict, gravest_verdict
from sluice.plan.text import format_occurrences

ENOUGH: Final = 3
"""A query has passed after this many good answers in a row."""

_PLACEHOLDER: Final = re.compile(r"\{\{ ?(\w+) ?\}\}")


@dataclass(frozen=True)
class FilledQuery:
    """A user's PromQL query with its placeholders filled in; ``about`` is the pod that it names, if any."""

    query: Query
    text: str
    about: str = ""

    @property
    def title(self) -> str:
        """The query's name in messages."""
        return f"{self.query.name} of {self.about}" if self.about else self.query.name


@dataclass(frozen=True)
class QueryResults:
    """Results of running a user's Prometheus query repeatedly during an upgrade.

    Attributes:
        good: number of latest answers in a row that were within the limits.
        beyond: number of all answers that were beyond the limits.
        silent: number of latest attempts in a row without an answer.
        latest: the last answer in words, or the reason that there was none.
    """

    question: FilledQuery
    good: int = 0
    beyond: int = 0
    silent: int = 0
    latest: str = "it hasn't been queried yet"

    def with_answer(self, values: Sequence[float]) -> QueryResults:
        """These results with one more answer, which is good only if all ``values`` are within the limits."""
        query = self.question.query
        if not values:
            return self.with_failure("Prometheus returned no series")
        if any(math.isnan(value) for value in values):
            return self.with_failure("the result isn't a number (NaN)")
        if query.max is not None and max(values) > query.max:
            violation = f"{max(values):g}, above the maximum of {query.max:g}"
        elif query.min is not None and min(values) < query.min:
            violation = f"{min(values):g}, below the minimum of {query.min:g}"
        else:
            return dataclasses.replace(self, good=self.good + 1, silent=0, latest=f"{max(values):g}")
        return dataclasses.replace(self, good=0, beyond=self.beyond + 1, silent=0, latest=violation)

    def with_failure(self, why: str) -> QueryResults:
        """These results with one more attempt that got no usable answer."""
        return dataclasses.replace(self, good=0, silent=self.silent + 1, latest=why)


def build_questions(
    queries: Iterable[Query], upgraded: Mapping[int, str], others: Iterable[str], names: Mapping[str, str]
) -> list[FilledQuery]:
    """Fill in the user's PromQL queries, once for each upgraded broker if a query names a pod or node.

    Args:
        upgraded: pods of upgraded brokers, by node id.
        others: pods of brokers that aren't upgraded.
        names: values of the placeholders ``namespace`` and ``cluster``.
    """
    beside = "|".join(sorted(others))
    all_questions = []
    for query in queries:
        named = set(_PLACEHOLDER.findall(query.query))
        if "others" in named and not beside:
            continue
        each = sorted(upgraded.items()) if named & {"pod", "node"} else [(-1, "")]
        for node, pod in each:
            values = {**names, "others": beside, "pod": pod, "node": str(node)}
            all_questions.append(FilledQuery(query, _fill_template(query.query, values), pod))
    return all_questions


def _fill_template(template: str, values: Mapping[str, str]) -> str:
    return _PLACEHOLDER.sub(lambda found: values[found[1]], template)


def assess_query_failures(answers: Iterable[QueryResults], tolerated: int) -> AnalysisVerdict:
    """Fail an upgrade at once if a Prometheus query was beyond its limits more than ``tolerated`` times."""
    beyond = [
        (
            f'the query "{results.question.title}" was outside its limit {format_occurrences(results.beyond)}, and '
            f"failureLimit is {tolerated}. Latest result: {results.latest}"
        )
        for results in answers
        if results.beyond > tolerated
    ]
    return AnalysisVerdict(AnalysisResult.FAILED if beyond else AnalysisResult.PASSED, beyond)


def describe_silent_queries(answers: Iterable[QueryResults]) -> str:
    """Queries that repeatedly got no answer, each with the reason; empty if there are none."""
    return "; ".join(f"{results.question.title}: {results.latest}" for results in answers if results.silent >= ENOUGH)


def assess_answers(answers: Iterable[QueryResults], tolerated: int) -> AnalysisVerdict:
    """Assess upgraded nodes at the end of their soak, by the results of the user's Prometheus queries."""
    answers = list(answers)
    return gravest_verdict(assess_query_failures(answers, tolerated), *(_assess_results(item) for item in answers))


def _assess_results(results: QueryResults) -> AnalysisVerdict:
    """The verdict on one query, which has passed after `ENOUGH` good results in a row.

    ``good`` and ``silent`` count the latest good results and failed attempts in a row. ``beyond`` counts all results
    that were outside the limits.
    """
    title = results.question.title
    if results.good >= ENOUGH:
        return AnalysisVerdict(AnalysisResult.PASSED)
    if results.good:
        return AnalysisVerdict(
            AnalysisResult.UNKNOWN,
            [f'the query "{title}" has passed {results.good} of the required {ENOUGH} times so far'],
        )
    if results.silent or not results.beyond:
        return AnalysisVerdict(AnalysisResult.UNKNOWN, [f'the query "{title}" has no result: {results.latest}'])
    return AnalysisVerdict(AnalysisResult.UNSETTLED, [f'the query "{title}" is outside its limit: {results.latest}'])
