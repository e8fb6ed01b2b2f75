"""A Copy whose start Kafka has deleted is refused, unless the source's settings show that the range lost nothing."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.plan.replay.planning.frozen_plan import plan_replay, refuse_risks
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.planning.range_warnings import describe_curtailed_range
from sluice.plan.times import round_to_ms
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

DAY_MS = 86_400_000
WEEK = {"cleanup.policy": "delete", "retention.ms": str(7 * DAY_MS), "retention.bytes": "-1"}
THREE_DAYS = {"from": {"ago": "3d"}}
TRIMMED = SourcePartition(
    earliest=100, stable=900, latest=900, from_time=100, from_time_ms=round_to_ms(NOW - timedelta(hours=6))
)
"""A partition whose oldest record is six hours old."""


def plan_or_refuse(range_, partition=TRIMMED, config=WEEK, *, fields=None, on_expired="Fail", **observed):
    asked = spec(source={"topic": "source", "range": range_, "onExpired": on_expired}, **(fields or {}))
    return refuse_risks(
        asked, plan_replay(asked, [replace(make_input(partition), source_config=config, **observed)], NOW)
    )


@pytest.mark.parametrize("age", ["3d", "7d"])
def test_a_quiet_topic_whose_retention_has_not_reached_the_range_is_copied(age):
    planned = plan_or_refuse({"from": {"ago": age}})

    assert codes_of(planned.plan) == [WarningCode.OLDER_RECORDS_EXPIRED]
    assert describe_curtailed_range(planned.plan) is None


@pytest.mark.parametrize(
    "partition",
    [
        pytest.param(replace(TRIMMED, halfway=890), id="one burst"),
        pytest.param(replace(TRIMMED, halfway=500, from_time_ms=round_to_ms(NOW - timedelta(days=6))), id="a day off"),
    ],
)
def test_a_topic_that_is_written_in_bursts_or_with_pauses_counts_as_quiet(partition):
    planned = plan_or_refuse({"from": {"ago": "7d"}}, partition)

    assert planned.refusal is None


def test_a_young_topic_is_copied_from_before_its_first_record_whatever_its_retention():
    planned = plan_or_refuse({"from": {"ago": "300d"}}, replace(TRIMMED, earliest=0, from_time=0))

    assert planned.plan.warnings == []


def test_a_remaining_older_record_shows_that_the_range_is_complete():
    planned = plan_or_refuse({"from": {"ago": "300d"}}, replace(TRIMMED, from_time=101), config=None)

    assert planned.plan.warnings == []


def test_a_start_before_the_retention_is_refused_with_the_time_from_which_the_range_is_complete():
    planned = plan_or_refuse({"from": {"ago": "8d"}})

    assert planned.refusal == (
        "the range starts at 2026-11-16T12:00:00Z, but the beginning of partition 0 is deleted. To copy only the "
        "remaining records, set spec.source.onExpired to Skip, or start the range at 2026-11-24T06:00:01Z. To run the "
        "replay anyway, create it again with spec.accept: [StartDeleted]"
    )


@pytest.mark.parametrize(
    "cause",
    [
        pytest.param({"config": None}, id="unknown settings"),
        pytest.param({"config": WEEK | {"retention.ms": "-1"}}, id="only a client can have deleted records"),
        pytest.param({"config": WEEK | {"cleanup.policy": "compact"}}, id="retention doesn't apply"),
        pytest.param({"config": WEEK | {"retention.bytes": "1000000"}}, id="a size limit"),
        pytest.param({"partition": replace(TRIMMED, has_lost_start=True)}, id="a batch that was cut"),
        pytest.param({"partition": replace(TRIMMED, has_cut_segment=True)}, id="a segment that was cut"),
        pytest.param({"source_expired_ms": round_to_ms(NOW) - DAY_MS}, id="a retention that was raised"),
        pytest.param({"partition": replace(TRIMMED, halfway=500)}, id="too busy to have been silent for days"),
        pytest.param({"archive_with_deleted": "Archive kafka/main"}, id="an archive has the records"),
        pytest.param({"source_keep_ms": DAY_MS}, id="consumed records are deleted"),
    ],
)
def test_a_start_within_the_retention_is_refused_if_something_else_may_have_deleted_it(cause):
    planned = plan_or_refuse(THREE_DAYS, **cause)

    assert "spec.accept: [StartDeleted]" in planned.refusal


@pytest.mark.parametrize(
    "cause",
    [
        pytest.param({"config": WEEK | {"retention.bytes": str(10**10)}}, id="a size limit that can't be reached"),
        pytest.param({"config": WEEK | {"retention.ms": "-1"}, "source_keep_ms": 4 * DAY_MS}, id="untilConsumedBy"),
        pytest.param(
            {"partition": replace(TRIMMED, has_cut_segment=True), "source_keep_ms": 4 * DAY_MS},
            id="a segment that Sluice has cut",
        ),
        pytest.param(
            {"config": WEEK | {"retention.ms": "-1"}, "source_expired_ms": round_to_ms(NOW) - 4 * DAY_MS},
            id="an earlier retention",
        ),
    ],
)
def test_a_limit_that_cannot_have_reached_the_range_refuses_nothing(cause):
    planned = plan_or_refuse(THREE_DAYS, **cause)

    assert planned.refusal is None


def test_a_deleted_offset_is_refused_with_the_first_one_that_remains():
    planned = plan_or_refuse({"from": {"offset": 5}})

    assert "or start the range at offset 100" in planned.refusal


@pytest.mark.parametrize(("offset", "on_expired"), [(0, "Fail"), (5, "Skip")])
def test_a_copy_of_what_remains_runs_and_reports_the_deleted_start(offset, on_expired):
    planned = plan_or_refuse({"from": {"offset": offset}}, on_expired=on_expired)

    assert codes_of(planned.plan) == [WarningCode.DELETED_START_SKIPPED]
    assert "had already deleted" in describe_curtailed_range(planned.plan)


def test_an_accepted_deleted_start_is_copied():
    planned = plan_or_refuse({"from": {"offset": 5}}, fields={"accept": ["StartDeleted"]})

    assert codes_of(planned.plan) == [WarningCode.START_DELETED]
