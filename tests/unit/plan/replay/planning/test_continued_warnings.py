"""A replay that goes on with a changed spec has the range of its first plan, and tells what that one left out."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.changed_spec import plan_remainder
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.planning.range_warnings import (
    describe_curtailed_range,
    describe_empty_topics,
    is_range_warning,
)
from sluice.plan.replay.planning.target_warnings import warn_of_recompression
from sluice.plan.warnings.stored_warnings import add_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

AMOUNT = {"value": {"cel": "value.amount > 100"}}
WHOLE = SourcePartition(earliest=0, stable=1000, latest=1000)


def plan_continuation(
    range_: Mapping[str, Any], then: SourcePartition, now: SourcePartition, stored: Sequence[ReplayWarning] = ()
) -> ReplayPlan:
    """The plan of what is left after 200 offsets, once invalid records are excluded."""
    first: ReplayJobSpec = spec(range_, select=AMOUNT)
    planned = plan_replay(first, [make_input(then)], NOW).plan
    assert planned is not None
    before = EarlierReplay(
        key=ledger_key("ns", "job", first),
        plan=add_warnings(planned, stored),
        at="2026-11-24T12:00:00Z",
        copied={planned.partitions[0].place: 200},
        open=True,
        likeness=ReplayHashes.of("ns", "job", first),
    )
    second = spec(range_, select={"value": {**AMOUNT["value"], "onError": "Exclude"}})
    whole = plan_replay(second, [make_input(now)], NOW + timedelta(hours=3))
    found = plan_remainder(second, ReplayHashes.of("ns", "job", second), whole, [before]).plan
    assert found is not None
    assert found.partitions[0].start == 200
    return found


def test_what_the_first_plan_left_out_is_told_though_it_would_be_there_now() -> None:
    found = plan_continuation(
        {"to": {"offset": 800}}, replace(WHOLE, stable=500, latest=500), replace(WHOLE, stable=1200, latest=1200)
    )
    assert found.partitions[0].end == 500
    assert "extends past the newest records" in (describe_curtailed_range(found) or "")


def test_a_transaction_that_is_open_behind_the_range_is_none_of_its_business() -> None:
    assert describe_curtailed_range(plan_continuation({}, WHOLE, replace(WHOLE, latest=1100))) is None


def test_a_range_that_would_be_empty_now_is_not_called_so() -> None:
    then = replace(WHOLE, from_time=100)
    found = plan_continuation({"from": {"ago": "1h"}}, then, replace(then, from_time=None))
    assert describe_empty_topics(found) is None


def test_warnings_about_the_target_are_of_now() -> None:
    assert not is_range_warning(warn_of_recompression("target", "zstd"))


@pytest.mark.parametrize(
    "code", [WarningCode.START_DELETED, WarningCode.END_NOT_REACHED, WarningCode.OTHER_TOPIC_UNREAD]
)
def test_a_risk_that_an_earlier_release_saw_in_a_harmless_range_is_only_reported(code: WarningCode) -> None:
    found = plan_continuation({}, WHOLE, WHOLE, [ReplayWarning(code, "a sentence of 0.6.0")])

    assert code not in codes_of(found)
    assert describe_curtailed_range(found) is not None


def test_a_risk_that_the_range_still_has_remains_one() -> None:
    trimmed = replace(WHOLE, earliest=100)

    found = plan_continuation({"from": {"offset": 5}}, trimmed, trimmed)

    assert WarningCode.START_DELETED in codes_of(found)
