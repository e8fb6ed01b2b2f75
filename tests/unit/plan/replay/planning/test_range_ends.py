"""A Copy ends where no record of its range can follow: after late records, and after open transactions."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.api.replay_spec import Mode
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import plan_replay, refuse_risks
from sluice.plan.replay.planning.plan_input import find_last_end
from sluice.plan.replay.planning.range_end import RangeTail
from sluice.plan.replay.planning.range_warnings import warn_of_search_for_late_records
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, warnings_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, ranges, spec

JANUARY = {"from": {"time": "2013-01-01T00:00:00Z"}, "to": {"time": "2013-02-01T00:00:00Z"}}
LONG = replace(KEPT, stable=5_000_700, latest=5_000_700)


def plan_or_refuse(range_, partition=KEPT, **fields):
    asked = spec(range_, **fields)
    return refuse_risks(asked, plan_replay(asked, [make_input(partition)], NOW))


@pytest.mark.parametrize(("fields", "end"), [({}, 900), ({"latenessSeconds": 0}, 900), ({"readToEnd": False}, 700)])
def test_samples_end_a_range_by_time_only_if_the_spec_asks_for_that(fields, end):
    planned = plan_or_refuse(JANUARY | fields)

    assert ranges(planned) == [(300, end)]


def test_records_that_planning_has_seen_to_be_later_are_not_read_again():
    planned = plan_or_refuse(JANUARY, replace(KEPT, tail=RangeTail(700, certain=True)))

    assert ranges(planned) == [(300, 700)]


def test_the_shortcut_has_the_ledger_key_of_a_range_without_read_to_end():
    assert ledger_key("ns", "job", spec(JANUARY | {"readToEnd": False})) == ledger_key("ns", "job", spec(JANUARY))


def test_a_long_search_for_late_records_is_announced_and_counts_no_keys():
    planned = plan_or_refuse(JANUARY, LONG, select={"latestPerKey": True})

    assert warn_of_search_for_late_records(5_000_000) in warnings_of(planned.plan)
    assert WarningCode.TOO_MANY_KEYS not in codes_of(planned.plan)


def test_a_copy_includes_the_offsets_behind_an_open_transaction():
    planned = plan_or_refuse({}, replace(KEPT, latest=950))

    assert ranges(planned) == [(100, 950)]
    assert codes_of(planned.plan) == [WarningCode.WAITS_FOR_TRANSACTION]


def test_a_topic_whose_records_are_all_in_an_open_transaction_is_not_called_empty():
    planned = plan_or_refuse({"to": {"offset": 950}}, replace(KEPT, earliest=900, latest=950))

    assert codes_of(planned.plan) == [WarningCode.WAITS_FOR_TRANSACTION]


def test_a_start_time_that_no_record_has_reached_starts_at_the_open_transaction():
    planned = plan_or_refuse({"from": {"ago": "1h"}}, replace(KEPT, from_time=None, latest=950))

    assert ranges(planned) == [(900, 950)]


def test_a_redrive_ends_before_an_open_transaction():
    assert find_last_end(Mode.REDRIVE, stable=900, latest=950) == 900


@pytest.mark.parametrize(("hours", "is_refused"), [(24, False), (25, True)])
def test_an_end_is_refused_only_if_it_is_more_than_a_day_ahead(hours, is_refused):
    planned = plan_or_refuse({"to": {"time": (NOW + timedelta(hours=hours)).isoformat()}})

    assert ("spec.accept: [EndNotReached]" in (planned.refusal or "")) is is_refused


def test_an_end_offset_beyond_the_partition_refuses_nothing():
    planned = plan_or_refuse({"to": {"offset": 5000}})

    assert codes_of(planned.plan) == [WarningCode.END_AFTER_LATEST]


@pytest.mark.parametrize(
    ("partition", "code"),
    [
        (replace(KEPT, has_undated=True), "UndatedRecords"),
        (replace(KEPT, has_undated=True, from_time=None, first_ms=-1), "EmptyUndatedRange"),
    ],
)
def test_a_start_by_time_is_refused_where_records_have_no_timestamp(partition, code):
    planned = plan_or_refuse({"from": {"ago": "1h"}}, partition)

    assert "the range by offsets" in planned.refusal
    assert f"spec.accept: [{code}]" in planned.refusal


def test_a_first_batch_that_compaction_has_emptied_is_not_taken_for_undated_records():
    planned = plan_or_refuse({"from": {"ago": "1h"}}, replace(KEPT, from_time=None, first_ms=-1))

    assert codes_of(planned.plan) == [WarningCode.EMPTY_RANGE]
