"""The direction of a Rewind follows from its spec, and no partition is moved past a record that nobody gave up."""

from dataclasses import replace

import pytest

from sluice.api.replay_risks import Risk
from sluice.plan.records.offset_at_time import TimeStart
from sluice.plan.replay.rewind.advance_approval import explain_uncovered_change, keep_targets, plan_in_advance
from sluice.plan.replay.rewind.direction import apply_direction
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds, fits_direction
from sluice.plan.replay.rewind.plan_status import summarize_rewind
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.plan.replay.rewind.rewind_inputs import NOW, make_input, place, plan_of, rewind, spec, topic

TIME = {"time": "2026-11-24T06:00:00Z"}
BACK, FORWARD, BOTH = (True, False), (False, True), (False, False)


@pytest.mark.parametrize(
    ("to", "fields", "accept", "direction"),
    [
        (TIME, {}, None, BACK),
        ({"offset": 38}, {}, None, BACK),
        ({"at": "Earliest"}, {}, None, BACK),
        ({"shift": -1}, {}, None, BACK),
        (TIME, {"onlyBack": False}, None, BACK),
        ({"at": "Latest"}, {}, None, FORWARD),
        ({"shift": 1}, {}, [Risk.RECORDS_SKIPPED], FORWARD),
        ({"offset": 38}, {"onlyForward": True}, None, FORWARD),
        ({"at": "Latest"}, {"onlyBack": True}, None, BACK),
        (TIME, {"onlyBack": True}, [Risk.RECORDS_SKIPPED], BACK),
        (TIME, {}, [Risk.RECORDS_SKIPPED], BOTH),
        ({"snapshot": "s"}, {}, None, BOTH),
        ({"snapshotAt": TIME}, {}, None, BOTH),
    ],
)
def test_the_direction_follows_from_the_target(to, fields, accept, direction):
    directed = apply_direction(spec(to, **fields).model_copy(update={"accept": accept}))

    assert (directed.only_back, directed.only_forward) == direction


def test_a_stored_plan_that_skips_does_not_fit_a_rewind_that_only_moves_back():
    skipping = plan_of(rewind(TIME), make_input({place(0): 200}))

    assert not fits_direction(apply_direction(spec(TIME)), skipping)


def test_a_stored_plan_that_left_out_a_skip_does_not_fit_a_rewind_that_requests_it():
    staying = plan_of(apply_direction(spec(TIME)), make_input({place(0): 200}))

    assert not fits_direction(rewind(TIME, onlyForward=True), staying)


def observe_new_partitions():
    """The group has an offset only in partition 0. All of partition 1 is from the time on, but only the end of 2."""
    bounds = {
        place(0): PartitionBounds(0, 900, 900, TimeStart(300)),
        place(1): PartitionBounds(0, 20, 20, TimeStart(0)),
        place(2): PartitionBounds(0, 20, 20, TimeStart(5)),
        place(3): PartitionBounds(0, 0, 0, TimeStart(None)),
    }
    return make_input({place(0): 500}, bounds)


@pytest.mark.parametrize(
    ("to", "fields", "started"),
    [(TIME, {}, [1]), ({"at": "Earliest"}, {}, [1, 2]), ({"at": "Latest"}, {}, []), (TIME, {"onlyForward": True}, [])],
)
def test_a_partition_gets_its_first_offset_only_if_that_passes_no_record(to, fields, started):
    plan = plan_of(apply_direction(spec(to, **fields)), observe_new_partitions())

    assert {move.place.partition: move.after for move in plan.moves if move.before is None} == dict.fromkeys(started, 0)
    assert (WarningCode.NO_COMMITTED_OFFSET in codes_of(plan)) is (2 not in started)


@pytest.mark.parametrize("fields", [{}, {"onlyForward": True}])
def test_an_approval_in_advance_covers_the_first_offsets_of_its_plan(fields):
    directed, observed = apply_direction(spec(TIME, **fields)), observe_new_partitions()

    approved = plan_in_advance(directed, "job", observed, NOW).plan

    without_times = {at: replace(bounds, at_time=None) for at, bounds in observed.bounds.items()}
    assert explain_uncovered_change(directed, approved, replace(observed, bounds=without_times)) is None
    assert plan_of(directed, keep_targets(approved, observed)).moves == approved.moves


@pytest.mark.parametrize(
    ("to", "committed", "start"),
    [(TIME, 200, 0), ({"offset": 5000}, 900, 0), ({"offset": 5}, 100, 100), ({"shift": -5}, 0, 0)],
    ids=["behind", "beyond the end", "deleted", "before the start"],
)
def test_a_group_that_is_elsewhere_is_not_said_to_be_at_the_requested_offsets(to, committed, start):
    bounds = PartitionBounds(start, 900, 900, TimeStart(300))
    observed = make_input({place(0): committed}, bounds, topics={"orders": topic("orders", 1)})

    plan = plan_of(rewind(to, onlyBack=True), observed)

    assert summarize_rewind(plan, done=True) == "no offset of group billing was changed"
