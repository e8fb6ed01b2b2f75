"""The canary benchmark's figures follow from the clients' logs, and a case that wasn't measured never passes."""

import json
from pathlib import Path
from typing import Any

from bench.canary.results import Results, compute_figures, describe
from harness.canary.bad_changes import KEYED_PRODUCER
from harness.canary.clients import find_coordinator_partition, name_for_each_coordinator, parse_log
from harness.canary.outages import Outage, find_outages, measure_span
from harness.canary.trial import Findings


def make_entry(**findings: Any) -> dict[str, Any]:
    return describe(KEYED_PRODUCER, Findings(**findings))


def make_rollback(seconds: float, **findings: Any) -> dict[str, Any]:
    return make_entry(rolled_back=True, outages=[Outage(70, 70 + seconds)], lost=0, **findings)


def test_a_log_is_parsed_without_its_unfinished_line() -> None:
    lines = ["acknowledged\t1500\tshop/0\tshop-7", "committed\t2000\tbilling\t", "error\t2100\tshop\t_TRANSPORT", "ack"]
    log = parse_log("\n".join(lines))
    assert log.successes == {"shop/0": [1.5], "billing": [2.0]}
    assert log.records == {b"shop-7"}
    assert log.errors == {"_TRANSPORT": 1}


def test_each_coordinator_gets_a_name() -> None:
    # Java's hash codes of these names are 99162322 and -1008770331.
    assert [find_coordinator_partition(name) for name in ("hello", "orders")] == [1, 0]
    assert [find_coordinator_partition(name) for name in name_for_each_coordinator("orders-1f")] == [0, 1, 2]


def test_an_outage_lasts_from_the_first_stalled_stream_until_all_streams_are_back() -> None:
    healthy, early, late = [*range(0, 101, 5)], [0, 5, 60, 70, 80, 90, 100], [0, 10, 20, 75, 85, 95]
    assert find_outages([healthy], 100) == []
    assert find_outages([healthy, early, late], 100) == [Outage(5, 75)]


def test_an_outage_whose_writes_never_return_has_no_length() -> None:
    outages = find_outages([[0, 5, 60, 65]], 100)
    assert outages == [Outage(5, 60), Outage(65, None)]
    assert measure_span(outages) is None


def test_the_client_outage_is_the_median_of_the_rollbacks_without_a_pause() -> None:
    cases = {
        "bad-1": make_rollback(80),
        "bad-2": make_entry(rolled_back=True, outages=[Outage(70, 100), Outage(120, 160)]),
        "bad-3": make_rollback(130),
        "bad-4": make_rollback(300, paused=True),
        "bad-8": make_entry(paused=True, outages=[Outage(70, 400)]),
    }
    figures = compute_figures(cases)
    assert (figures["bad_changes_stopped"], figures["client_outage_s"]) == (5, 90)


def test_a_failed_or_unmeasured_case_is_not_a_stopped_change() -> None:
    cases = {
        "bad-1": make_rollback(80, problems=["the change reached a second broker"]),
        "bad-2": make_rollback(80, not_measured="no client was refused"),
    }
    assert compute_figures(cases) == {"bad_changes_stopped": 0, "lost_records": 0, "cases_not_measured": 1}


def test_rollbacks_and_unasked_stops_count_as_false_rollbacks() -> None:
    cases = {
        "harmless-1": make_entry(stops=["a", "b", "c"], asked_stops=3),
        "harmless-2": make_entry(stops=["a", "a"], asked_stops=3, rolled_back=True, problems=["rolled back"]),
        "harmless-3": make_entry(not_measured="a client exited"),
        "harmless-8": make_entry(stops=["a", "b"], problems=["stopped"]),
    }
    assert compute_figures(cases) == {"false_rollbacks": 3, "harmless_cases_passed": 1, "cases_not_measured": 1}


def test_a_client_that_stops_for_good_is_reported_apart_from_the_false_rollbacks() -> None:
    cases = {"stopped-1": make_entry(paused=True, rolled_back=True), "limit-6": make_entry(stops=["a"], asked_stops=1)}
    figures = compute_figures(cases)
    assert (figures["stopped_client_rollbacks"], figures["false_rollbacks"]) == (1, 0)


def test_a_harmless_limit_that_is_rolled_back_is_a_false_rollback() -> None:
    assert compute_figures({"limit-4": make_entry(rolled_back=True, problems=["rolled back"])})["false_rollbacks"] == 1


def test_the_figures_of_harmful_limits_include_the_cases_that_failed() -> None:
    cases = {
        "limit-1": make_rollback(70, facts={"outages_on_other_brokers": 0}),
        "limit-2": make_rollback(130, facts={"outages_on_other_brokers": 2}, problems=["the outage lasted 130 s"]),
    }
    figures = compute_figures(cases)
    assert figures["harmful_limits_stopped"] == 1
    assert figures["limit_outage_s"] == 130
    assert figures["other_broker_outages"] == 2


def test_a_limit_that_reached_all_brokers_is_not_left_out_of_the_outages() -> None:
    cases = {
        "limit-1": make_rollback(70, facts={"outages_on_other_brokers": 0}),
        "limit-2": make_entry(outages=[Outage(70, None)], problems=["the limit reached all brokers"]),
    }
    assert compute_figures(cases).keys().isdisjoint({"limit_outage_s", "other_broker_outages"})


def test_a_sick_leaders_relapse_is_a_separate_figure() -> None:
    figures = compute_figures({"bad-10": make_entry(outages=[Outage(0, 160), Outage(220, 270)])})
    assert (figures["sick_leader_outage_s"], figures["sick_leader_relapse_s"]) == (160, 50)


def test_a_repeated_case_keeps_its_earlier_run_and_the_records_that_it_lost(tmp_path: Path) -> None:
    file = tmp_path / "canary.json"
    Results(file).add(KEYED_PRODUCER, Findings(lost=2, problems=["2 acknowledged records were lost"]), {})
    Results(file).add(KEYED_PRODUCER, Findings(lost=0), {})
    stored = json.loads(file.read_text())
    assert stored["cases"]["bad-1"]["result"] == "passed"
    assert [run["result"] for run in stored["cases"]["bad-1"]["earlier_runs"]] == ["failed"]
    assert stored["figures"]["lost_records"] == 2
