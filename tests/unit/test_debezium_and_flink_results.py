"""The benchmark of applications notices wrong results of Debezium and Flink."""

from pathlib import Path

import pytest

from bench.applications.debezium.rows import compare_rows
from bench.applications.flink.application import choose_checkpoint
from bench.applications.flink.numbers import compare_numbers
from bench.applications.guide_settings import read_guide_settings

TABLE = {"1": "10", "2": "20"}
VISITS = ["ann 0", "bob 1", "ann 2"]
RESULTS = ["ann 0 1", "bob 1 1", "ann 2 2"]


def test_a_target_that_equals_the_table_is_right():
    comparison = compare_rows(TABLE, dict(TABLE))
    assert (comparison.wrong, comparison.lost) == (0, 0)


@pytest.mark.parametrize(
    ("target", "kind"),
    [
        ({"1": "10"}, "missing_rows"),
        ({"1": "10", "2": "19"}, "outdated_rows"),
        ({"1": "10", "2": "20", "3": "30"}, "deleted_rows_left"),
    ],
)
def test_a_change_that_never_arrived_is_wrong_and_lost(target, kind):
    comparison = compare_rows(TABLE, target)
    assert (comparison.wrong, comparison.lost, comparison.details[kind]) == (1, 1, 1)


def test_results_in_any_order_are_right():
    comparison = compare_numbers(VISITS, reversed(RESULTS))
    assert (comparison.wrong, comparison.lost) == (0, 0)


@pytest.mark.parametrize(
    ("results", "kind", "lost"),
    [
        (RESULTS[1:], "missing", 1),
        ([*RESULTS[:2], "ann 2 1"], "too_low", 1),
        ([*RESULTS[:2], "ann 2 3"], "too_high", 0),
        ([*RESULTS, "bob 1 1"], "repeated", 0),
        ([*RESULTS, "eve 3 1"], "without_input", 0),
    ],
)
def test_every_other_result_is_wrong_but_only_some_are_losses(results, kind, lost):
    comparison = compare_numbers(VISITS, results)
    assert (comparison.wrong, comparison.lost, comparison.details[kind]) == (1, lost, 1)


def test_a_right_result_from_before_a_disaster_does_not_hide_lost_state():
    assert compare_numbers(VISITS, [*RESULTS, "ann 2 1"]).lost == 1


@pytest.mark.parametrize(("groups_time", "chosen"), [(150, "chk-1"), (159, "chk-2"), (210, "chk-2"), (900, "chk-3")])
def test_the_chosen_checkpoint_is_never_older_than_the_groups_offsets(groups_time, chosen):
    written = {Path("chk-3"): 220.0, Path("chk-1"): 100.0, Path("chk-2"): 160.0}
    assert choose_checkpoint(written, groups_time) == Path(chosen)


def test_no_checkpoint_is_chosen_if_all_are_too_new():
    with pytest.raises(LookupError):
        choose_checkpoint({Path("chk-1"): 100.0}, 50)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("consumer.isolation.level", "read_committed"),
        ("insert.mode", "upsert"),
        ("lsn.flush.mode", "manual"),
        ("execution.checkpointing.interval", "1 min"),
    ],
)
def test_the_guide_has_the_settings_that_the_benchmark_reads(name, value):
    assert read_guide_settings(name)[name] == value
