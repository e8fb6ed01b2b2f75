"""Queries of the user's own: what is asked, and what a row of answers comes to."""

from collections.abc import Sequence

import pytest
from pydantic import ValidationError

from sluice.api.upgrade_analysis import Query
from sluice.plan.cluster.upgrade.prometheus_analysis import (
    FilledQuery,
    QueryResults,
    assess_answers,
    build_questions,
    describe_silent_queries,
)
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict

ERRORS = Query(name="errors", query='rate(errors_total{pod="{{ pod }}"}[1m])', max=0.5)
NAMES = {"namespace": "kafka", "cluster": "demo"}


def answered(*answers: Sequence[float] | str, query: Query = ERRORS) -> QueryResults:
    """What has come of it: values, or why there are none."""
    made = QueryResults(FilledQuery(query, query.query, "demo-nodes-1-0"))
    for answer in answers:
        made = made.with_failure(answer) if isinstance(answer, str) else made.with_answer(answer)
    return made


def of(*answers: Sequence[float] | str, tolerated: int = 2) -> AnalysisVerdict:
    return assess_answers([answered(*answers)], tolerated)


def test_a_query_that_names_a_pod_is_asked_for_each_upgraded_broker() -> None:
    asked = build_questions([ERRORS], {1: "demo-nodes-1-0", 2: "demo-nodes-2-0"}, ["demo-nodes-0-0"], NAMES)
    assert [question.text for question in asked] == [
        'rate(errors_total{pod="demo-nodes-1-0"}[1m])',
        'rate(errors_total{pod="demo-nodes-2-0"}[1m])',
    ]
    assert build_questions([ERRORS], {}, ["demo-nodes-0-0"], NAMES) == [], "a controller alone is upgraded"


def test_a_query_about_the_whole_is_asked_once_and_one_about_the_others_while_there_are_some() -> None:
    whole = Query(name="orders", query='sum(orders{ns="{{namespace}}", of="{{ cluster }}"})', min=1)
    beside = Query(name="beside", query='x{node="{{node}}"} / avg(x{pod=~"{{others}}"})', max=2)
    asked = build_questions([whole, beside], {1: "b"}, ["c", "a"], NAMES)
    assert [question.text for question in asked] == [
        'sum(orders{ns="kafka", of="demo"})',
        'x{node="1"} / avg(x{pod=~"a|c"})',
    ]
    assert [question.title for question in asked] == ["orders", "beside of b"]
    assert [question.title for question in build_questions([whole, beside], {1: "b"}, [], NAMES)] == ["orders"]


def test_three_good_answers_one_after_the_other_pass() -> None:
    assert of([0.1], [0.2], [0.5]).result is AnalysisResult.PASSED
    assert of([0.1], [0.2]).result is AnalysisResult.UNKNOWN
    assert of([0.9], [0.1], [0.1], [0.1]).result is AnalysisResult.PASSED, "one failure is tolerated"


def test_what_is_missing_is_no_success_and_no_failure() -> None:
    assert of().result is AnalysisResult.UNKNOWN
    for none in ([], [float("nan")], "it can't be reached"):
        assert of([0.1], [0.1], [0.1], none).result is AnalysisResult.UNKNOWN
        assert of(*[none] * 20).result is AnalysisResult.UNKNOWN
    assert of([]).why == ['the query "errors of demo-nodes-1-0" has no result: Prometheus returned no series']


def test_a_query_fails_with_more_answers_beyond_its_limits_than_are_tolerated() -> None:
    assert of([0.9], [0.9]).result is AnalysisResult.UNSETTLED, "it may get better"
    failed = of([0.9], [0.1], [0.9], [0.1, 0.8])
    assert failed.result is AnalysisResult.FAILED
    assert failed.why == [
        (
            'the query "errors of demo-nodes-1-0" was outside its limit 3 times, and failureLimit is 2. '
            "Latest result: 0.8, above the maximum of 0.5"
        )
    ]
    low = answered([1, 0.2], query=Query(name="orders", query="x", min=0.5, max=2))
    assert assess_answers([low], 0).why[0].endswith("0.2, below the minimum of 0.5")


def test_a_server_that_is_silent_again_and_again_is_told_before_the_end() -> None:
    assert describe_silent_queries([answered("no answer", "no answer")]) == ""
    assert describe_silent_queries([answered("a", "b", "no answer")]) == "errors of demo-nodes-1-0: no answer"
    assert describe_silent_queries([answered("a", "b", "c", [0.1])]) == ""


@pytest.mark.parametrize("query", ["{{ pods }}", "x{{", "{{ pod", "up{pod='{{ POD }}'}"])
def test_a_query_with_an_unknown_placeholder_is_refused(query: str) -> None:
    with pytest.raises(ValidationError):
        Query(name="x", query=query, max=1)
