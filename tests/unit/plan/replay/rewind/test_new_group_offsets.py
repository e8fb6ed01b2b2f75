"""The edges of a Rewind's plan: exact limits, partitions in different states, and what an undo leaves alone."""

from dataclasses import replace
from datetime import timedelta, timezone

import pytest

from sluice.api.group_snapshots import GroupSnapshotAt
from sluice.manifests.names import content_hash
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import GroupDescription, GroupMember
from sluice.plan.replay.rewind import new_group_offsets
from sluice.plan.replay.rewind import rewind_warnings as sentences
from sluice.plan.replay.rewind.active_clients import find_members
from sluice.plan.replay.rewind.new_group_offsets import (
    JUST_MADE,
    PartitionBounds,
    PositionMove,
    TargetOffset,
    explain_refused_rewind,
    find_deleted_records,
    find_other_clients,
    fits_direction,
    has_passed_goal,
    is_plan_current,
    partition_exists,
    plan_rewind,
    plan_undo,
    rewind_identity,
    rewind_partitions,
    rewind_snapshot_name,
    snapshot_reference,
)
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.plan.replay.rewind.rewind_inputs import NOW, make_input, place, plan_of, rewind, topic

BOUNDS = PartitionBounds(100, 900, 900)
SCHEDULED, OF_REWIND = "billing-20261124t100000z", "job-20261124t100000z-0a1b"
TWO_TOPICS = {"orders": topic("orders", 4), "other": topic("other", 2)}


def number(*offsets):
    """Offsets by partition of ``orders``; None leaves one out."""
    return {place(n): offset for n, offset in enumerate(offsets) if offset is not None}


def observe(*offsets, bounds=BOUNDS, **fields):
    """The group has these offsets, in a topic that has no further partitions."""
    return replace(make_input(number(*offsets), bounds, topics={"orders": topic("orders", len(offsets))}), **fields)


def build_snapshot(*offsets, name=SCHEDULED, **fields):
    usual = {"group": "billing", "taken_at": "2026-11-24T10:00:00Z", "topic_ids": {"orders": "id-orders"}}
    return Snapshot(name=name, positions=number(*offsets), **usual | fields)


def list_offsets(plan):
    return [move.after for move in plan.moves]


# -- identity ----------------------------------------------------------------------------------------------------------


def test_the_identity_ignores_order_time_zones_confirmations_and_the_wait():
    topics = {"topic": "b", "partitions": [9, 1, 9]}, {"topic": "a"}
    options = {"waitForInactiveSeconds": 60, "onExpired": "Skip", "onlyForward": True}
    request = rewind({"snapshotAt": {"time": "2026-11-24T07:00:00+01:00", "within": "5h"}}, *topics, **options)
    assert rewind_identity(request) == {
        "group": "billing",
        "to": {"snapshotAt": {"time": "2026-11-24T06:00:00Z"}},
        "topics": [{"topic": "a"}, {"topic": "b", "partitions": [1, 9]}],
    }


def test_a_snapshot_is_referred_to_by_its_name_or_by_the_group_and_a_time():
    at = {"time": "2026-11-24T06:00:00Z", "within": "5h"}
    assert snapshot_reference(rewind({"snapshotAt": at})) == GroupSnapshotAt.model_validate({"group": "billing", **at})
    assert [snapshot_reference(rewind(to)) for to in ({"snapshot": "s"}, {"offset": 1})] == ["s", None]


def test_a_plan_is_dated_to_the_second_and_its_snapshot_is_named_in_utc():
    now = NOW.astimezone(timezone(timedelta(hours=2))) + timedelta(microseconds=5)
    plan = plan_rewind(rewind({"offset": 200}), "job", observe(500), now).plan
    assert (plan.planned_at, plan.snapshot) == (NOW, f"job-20261124t120000z-{plan.hash[:4]}")
    assert rewind_snapshot_name("job", plan) == plan.snapshot
    moves = {"group": "billing", "moves": [["orders", 0, 500, 200]], "topics": {"orders": "id-orders"}}
    assert plan.hash == content_hash(moves), "approvals and marks of earlier releases refer to this hash"


# -- refusals ----------------------------------------------------------------------------------------------------------


def test_a_topic_of_four_partitions_has_no_partition_four():
    assert [partition_exists(place(n), TWO_TOPICS) for n in (3, 4)] == [True, False]
    requests = [rewind({"offset": 200}, {"topic": "orders", "partitions": [0, n]}) for n in (3, 4)]
    assert [explain_refused_rewind(one, make_input(number(500))) is None for one in requests] == [True, False]


def test_only_the_listed_partitions_of_each_listed_topic_are_covered():
    offsets = {place(1, "other"): 1, place(0, "other"): 1, place(2): 1, place(1): 1, place(9): 1}
    request = rewind({"offset": 200}, {"topic": "other"}, {"topic": "orders", "partitions": [2, 9]})
    assert rewind_partitions(request, offsets, None, TWO_TOPICS) == [place(2), place(0, "other"), place(1, "other")]
    assert rewind_partitions(rewind({"offset": 200}, {"topic": "orders"}), offsets, None, TWO_TOPICS) == [
        place(1),
        place(2),
    ]


@pytest.mark.parametrize("second", [{"topic": "other"}, {"topic": "missing"}])
def test_one_listed_topic_without_offsets_refuses_the_whole_rewind(second):
    request = rewind({"offset": 200}, {"topic": "orders"}, second)
    assert second["topic"] in explain_refused_rewind(request, make_input(number(500), topics=TWO_TOPICS))


@pytest.mark.parametrize("of_snapshot", [False, True])
def test_a_partition_without_an_offset_is_refused_with_those_of_its_topic_that_have_one(of_snapshot):
    offsets = {place(1): 500, place(0, "other"): 500}
    snapshot = replace(build_snapshot(), positions=offsets) if of_snapshot else None
    group = make_input(number(None, None, 500) if of_snapshot else offsets, snapshot=snapshot, topics=TWO_TOPICS)
    why = explain_refused_rewind(rewind({"offset": 200}, {"topic": "orders", "partitions": [3]}), group)
    assert [name in why for name in ("orders-3", "orders-1", "orders-2", "other")] == [True, True, False, False]
    assert (SCHEDULED in why) == of_snapshot


def test_a_snapshot_without_offsets_is_refused_by_its_name():
    assert SCHEDULED in explain_refused_rewind(rewind({"snapshot": SCHEDULED}), observe(500, snapshot=build_snapshot()))


def test_a_commit_may_have_exactly_the_greatest_size(monkeypatch):
    size = 80 + len("billing") + len("orders")
    for limit, fits in ((size, True), (size - 1, False)):
        monkeypatch.setattr(new_group_offsets, "MAX_COMMIT_BYTES", limit)
        assert (explain_refused_rewind(rewind({"offset": 200}), observe(500)) is None) == fits


def test_a_recreated_topic_refuses_a_snapshot_only_if_the_rewind_covers_it():
    offsets = {place(0): 200, place(0, "other"): 200}
    snapshot = replace(build_snapshot(topic_ids={"other": "previous"}), positions=offsets)
    group = make_input(offsets, snapshot=snapshot, topics=TWO_TOPICS)
    assert "other" in explain_refused_rewind(rewind({"snapshot": SCHEDULED}), group)
    assert explain_refused_rewind(rewind({"snapshot": SCHEDULED}, {"topic": "orders"}), group) is None


@pytest.mark.parametrize(
    ("name", "options", "saved", "present", "is_refused"),
    [
        (SCHEDULED, {}, 50, 500, True),
        (SCHEDULED, {"onExpired": "Skip"}, 50, 500, False),
        (OF_REWIND, {}, 50, 500, False),
        (OF_REWIND, {"onExpired": "Fail"}, 50, 500, True),
        (SCHEDULED, {}, 100, 500, False),
        (SCHEDULED, {}, 50, 50, False),
        (SCHEDULED, {"onlyForward": True}, 50, 51, False),
        (SCHEDULED, {"onlyForward": True}, 50, 49, True),
        (SCHEDULED, {"onlyForward": True}, 0, None, True),
    ],
)
def test_deleted_records_refuse_a_snapshot_only_where_the_group_would_be_moved_to_them(
    name, options, saved, present, is_refused
):
    group = observe(500, present, snapshot=build_snapshot(200, saved, name=name))
    why = explain_refused_rewind(rewind({"snapshot": name}, **options), group)
    assert "spec.rewind.onExpired" in why.replace(":", " ").split() if is_refused else why is None


def test_no_goal_is_made_up_for_a_snapshot_that_is_missing():
    with pytest.raises(LookupError, match=SCHEDULED):
        find_deleted_records(rewind({"snapshot": SCHEDULED}), observe(500))


# -- new offsets -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("options", "offsets", "skipped", "warning"),
    [
        ({}, [400, 400, 400], 1, sentences.warn_of_skipped_records({"orders": 1}, also_moves_back=True)),
        ({"onlyBack": True}, [399, 400, 400], 0, sentences.warn_of_only_back([place(0)])),
        ({"onlyForward": True}, [400, 400, 401], 1, sentences.warn_of_only_forward([place(2)])),
    ],
)
def test_a_direction_holds_back_only_the_partitions_on_the_other_side_of_the_goal(options, offsets, skipped, warning):
    plan = plan_of(rewind({"offset": 400}, **options), observe(399, 400, 401))
    assert (list_offsets(plan), plan.skipped, warning in plan.warnings) == (offsets, skipped, True)


def test_skipped_records_are_added_up_without_those_that_are_deleted():
    plan = plan_of(rewind({"offset": 400}), observe(20, 390, 400))
    assert plan.skipped == 310
    assert plan.warnings == (sentences.warn_of_skipped_records({"orders": 310}, also_moves_back=False),)


def test_only_back_moves_an_offset_whose_records_are_deleted_no_further_than_to_the_first_record():
    assert list_offsets(plan_of(rewind({"offset": 400}, onlyBack=True), observe(20))) == [100]


def test_an_approved_target_replaces_the_goal_and_is_reported_where_it_moves_the_group_elsewhere():
    approved = {place(n): TargetOffset(offset, offset) for n, offset in enumerate((300, 300, 400, 50))}
    plan = plan_of(rewind({"offset": 400}), observe(500, 300, 500, 500, targets=approved, targets_planned_at="noon"))
    assert (list_offsets(plan), plan.targets, plan.targets_planned_at) == ([300, 300, 400, 100], approved, "noon")
    assert plan.warnings == (sentences.warn_of_approved_target([place(0), place(3)]),)


def test_an_approved_target_before_the_end_is_not_reported_as_the_end():
    plan = plan_of(rewind({"offset": 5000}), observe(500, targets={place(0): TargetOffset(300, 300)}))
    assert codes_of(plan) == [WarningCode.APPROVED_TARGET_KEPT]


def test_a_plan_reports_open_transactions_and_partitions_that_have_no_offset():
    plan = plan_of(rewind({"offset": 200}), observe(500, None, bounds=PartitionBounds(100, 900, 950)))
    assert set(codes_of(plan)) == {WarningCode.END_IS_STABLE_OFFSET, WarningCode.NO_COMMITTED_OFFSET}


def test_a_plan_keeps_all_warnings_about_its_snapshot():
    group = observe(500, snapshot=build_snapshot(200, is_metadata_dropped=True))
    by_name = plan_of(rewind({"snapshot": SCHEDULED}), group)
    by_time = plan_of(rewind({"snapshotAt": {"time": "2026-11-24T10:00:30Z"}}), group)
    assert codes_of(by_name) == [WarningCode.METADATA_DROPPED]
    assert (by_name.warnings[0] in by_time.warnings, len(by_time.warnings)) == (True, 2)


def test_only_offsets_that_move_get_the_metadata_of_the_snapshot():
    snapshot = build_snapshot(200, 500, metadata={place(0): "saved", place(1): "saved"})
    group = observe(500, 500, snapshot=snapshot, metadata={place(0): "present", place(1): "present"})
    assert plan_of(rewind({"snapshot": SCHEDULED}), group).metadata == {place(0): "saved"}


@pytest.mark.parametrize(
    ("request_", "offsets", "has_passed"),
    [
        (rewind({"offset": 400}, onlyForward=True), (400, 401), True),
        (rewind({"offset": 400}, onlyForward=True), (400, 399), False),
        (rewind({"offset": 400}, {"topic": "orders", "partitions": [0]}, onlyForward=True), (400, 399), True),
        (rewind({"offset": 50}, onlyForward=True), (100, 99), False),
        (rewind({"offset": 400}), (400, 401), False),
        (rewind({"at": "Earliest"}, onlyForward=True), (400, 401), False),
    ],
)
def test_a_skip_is_needless_once_each_partition_is_at_the_goal_and_in_range(request_, offsets, has_passed):
    assert has_passed_goal(request_, observe(*offsets)) == has_passed


# -- stored plans ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("planned", "requested"), [(False, False), (False, True), (True, False), (True, True)])
def test_a_stored_plan_fits_the_direction_that_it_was_made_for(planned, requested):
    plan = plan_of(rewind({"offset": 400}, onlyForward=planned), observe(300, 500))
    assert fits_direction(rewind({"offset": 400}, onlyForward=requested), plan) == (planned == requested)


@pytest.mark.parametrize(
    ("move", "only_forward", "is_current"),
    [
        ((500, 100), False, True),
        ((500, 99), False, False),
        ((500, 950), False, True),
        ((500, 951), False, False),
        ((500, 951), True, False),
        ((951, 951), False, False),
        ((951, 951), True, True),
        ((99, 99), True, False),
    ],
)
def test_a_plan_is_current_while_each_new_offset_exists(move, only_forward, is_current):
    group = observe(500, move[0], bounds=PartitionBounds(100, 900, 950))
    plan = plan_of(rewind({"offset": 200}), group)
    plan = replace(plan, moves=(plan.moves[0], PositionMove(place(1), *move)))
    options = {"only_forward": True} if only_forward else {}
    assert is_plan_current(plan, group.positions, group.bounds, group.topics, **options) == is_current


def test_a_plan_is_outdated_if_its_partition_is_gone_or_was_not_observed():
    group = observe(500)
    plan = plan_of(rewind({"offset": 200}), group)
    assert not is_plan_current(plan, group.positions, {}, group.topics)
    assert not is_plan_current(plan, group.positions, group.bounds, {})


@pytest.mark.parametrize("before", [None, BOUNDS.start - 1], ids=["a missing offset", "a deleted offset"])
def test_an_offset_that_sluice_itself_sets_shows_no_other_clients(before):
    group = observe(500, before)
    plan = plan_of(rewind({"at": "Earliest"}), group)

    clients = find_other_clients(plan, number(500, BOUNDS.start), group.bounds, NOW)

    assert place(1) in [move.place for move in plan.moves]
    assert clients is None


def test_a_commit_shows_other_clients_only_while_the_plan_is_new():
    plan = plan_of(rewind({"offset": 200}), observe(500, 500))
    clients = find_other_clients(plan, number(500, 501), {}, NOW + JUST_MADE)
    assert ("orders-0" in clients.summary, "orders-1" in clients.summary) == (False, True)
    assert find_other_clients(plan, number(500, 501), {}, NOW + JUST_MADE + timedelta(seconds=1)) is None


@pytest.mark.parametrize(("count", "named"), [(1, 1), (5, 5), (6, 5)])
def test_up_to_five_members_are_named(count, named):
    members = [GroupMember(f"member-{n}", "app", "/10.0.0.7") for n in range(count)]
    details = find_members(GroupDescription("billing", "Stable", "consumer", count), members).details
    assert (details.count("member-"), "more" in details) == (named, count > named)


# -- undo --------------------------------------------------------------------------------------------------------------


def test_an_undo_skips_what_it_can_not_put_back_and_continues_with_the_other_partitions():
    gone = place(0, "gone")
    moves = [(gone, 500, 200), (place(0), None, 200), (place(1), 500, 200), (place(2), 200, 200), (place(3), 990, 200)]
    done = replace(
        plan_of(rewind({"offset": 200}), observe(500)),
        moves=tuple(PositionMove(*move) for move in moves),
        topic_ids={"gone": "id-gone", "orders": "id-orders"},
        targets={place(1): TargetOffset(200, 200)},
    )
    group = observe(300, None, 300, 300, bounds=PartitionBounds(100, 900, 950))
    undo = plan_undo(done, group, NOW + timedelta(hours=1, microseconds=5))
    assert undo.moves == (PositionMove(place(1), None, 500), PositionMove(place(3), 300, 950))
    assert (undo.planned_at, undo.topic_ids, undo.targets) == (NOW + timedelta(hours=1), {"orders": "id-orders"}, {})
    assert len(undo.warnings) == 3
    assert sentences.warn_of_undo_in_deleted_topic([gone]) in undo.warnings
    assert sentences.warn_of_undo_without_offset([place(0)]) in undo.warnings
    assert sentences.warn_of_undo_to_nearest([place(3)]) in undo.warnings


def test_an_undo_repeats_only_the_records_that_were_read_since_the_rewind():
    done = plan_of(rewind({"offset": 400}), observe(300, 500, 500))
    undo = plan_undo(done, observe(410, 503, 450), NOW)
    assert undo.warnings == (sentences.warn_of_undo_with_repeats(13),)


def test_an_undo_brings_back_the_saved_metadata_or_says_that_it_was_dropped():
    done = plan_of(rewind({"offset": 400}), observe(500))
    saved = plan_undo(done, observe(400, snapshot=build_snapshot(500, metadata={place(0): "saved"})), NOW)
    dropped = plan_undo(done, observe(400, snapshot=build_snapshot(500, is_metadata_dropped=True)), NOW)
    assert (saved.metadata, codes_of(dropped)) == ({place(0): "saved"}, [WarningCode.METADATA_DROPPED])
