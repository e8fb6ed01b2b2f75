"""Plans of Rewinds: where positions go, what is refused, what one should know, and that undoing puts them back."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay_rewind import SHOWN, Rewind
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import (
    GroupDescription,
    GroupMember,
    TopicPartition,
)
from sluice.plan.records.offset_at_time import TimeStart
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.rewind import rewind_warnings as sentences
from sluice.plan.replay.rewind.active_clients import find_members
from sluice.plan.replay.rewind.new_group_offsets import (
    PartitionBounds,
    RewindInput,
    RewindPlanResult,
    explain_refused_rewind,
    find_other_clients,
    is_plan_current,
    plan_rewind,
    plan_undo,
    rewind_partitions,
)
from sluice.plan.replay.rewind.plan_status import rewind_status, summarize_rewind
from sluice.plan.warnings.start_warnings import warn_of_deleted_start
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.support.plan_warnings import codes_of, texts_of
from tests.unit.plan.replay.rewind.rewind_inputs import NOW, make_input, place, plan_of, rewind, spec, topic


def ways(planned: RewindPlanResult) -> dict[TopicPartition, tuple[int | None, int]]:
    assert planned.plan is not None, planned.refusal
    return {move.place: (move.before, move.after) for move in planned.plan.moves}


@pytest.mark.parametrize(
    ("to", "expected", "warning"),
    [
        ({"at": "Earliest"}, 100, None),
        ({"at": "Latest"}, 900, sentences.warn_of_skipped_records({"orders": 400}, also_moves_back=False)),
        ({"offset": 200}, 200, None),
        ({"offset": 5}, 100, warn_of_deleted_start(5, "orders-0")),
        ({"offset": 5000}, 900, sentences.warn_of_offset_after_end([place(0)], 5000)),
        ({"time": "2026-11-24T06:00:00Z"}, 300, None),
        ({"shift": -50}, 450, None),
        ({"shift": 50}, 550, sentences.warn_of_skipped_records({"orders": 50}, also_moves_back=False)),
        ({"shift": -5000}, 100, warn_of_deleted_start(0, "orders-0")),
        ({"shift": 5000}, 900, sentences.warn_of_offset_after_end([place(0)], None)),
    ],
)
def test_positions_go_where_they_should_or_to_the_nearer_end(
    to: Mapping[str, Any], expected: int, warning: ReplayWarning | None
) -> None:
    plan = plan_of(rewind(to), make_input({place(0): 500}, topics={"orders": topic("orders", 1)}))
    assert [move.after for move in plan.moves] == [expected]
    told = [found for found in plan.warnings if found.code is not WarningCode.END_IS_STABLE_OFFSET]
    assert (warning is None) is (told == [])
    assert warning is None or warning in told


def test_no_record_that_late_is_the_end_and_it_is_said() -> None:
    seen = make_input({place(0): 500}, PartitionBounds(100, 900, 900))
    plan = plan_of(rewind({"time": "2030-01-01T00:00:00Z"}), seen)
    assert [move.after for move in plan.moves] == [900]
    assert sentences.warn_of_time_after_end([place(0)], datetime(2030, 1, 1, tzinfo=UTC)) in plan.warnings


def test_an_offset_that_looks_like_a_time_is_told_with_the_time() -> None:
    plan = plan_of(rewind({"offset": 1706745600000}), make_input({place(0): 500}))
    assert texts_of(plan, WarningCode.OFFSET_LOOKS_LIKE_TIME) == [
        "there is no offset 1706745600000 yet. If you meant a time, set spec.rewind.to.time to 2024-02-01T00:00:00Z"
    ]


def test_a_number_is_an_offset_if_a_partition_has_reached_it() -> None:
    seen = make_input({place(0): 25_000_000}, PartitionBounds(0, 30_000_000, 30_000_000))
    assert WarningCode.OFFSET_LOOKS_LIKE_TIME not in codes_of(plan_of(rewind({"offset": 20240201}), seen))


def test_a_rewind_goes_ahead_as_well_unless_it_may_only_go_back() -> None:
    """Positions behind the goal would skip what the group has never read."""
    topics = {name: topic(name, 2) for name in ("orders", "other")}
    positions = {place(0): 500, place(1): 250, place(0, "other"): 110, place(1, "other"): 300}
    seen = make_input(positions, topics=topics)
    asked = {"time": "2026-11-24T06:00:00Z"}  # offset 300
    ahead = plan_rewind(rewind(asked), "job", seen, NOW)
    assert {at: after for at, (_, after) in ways(ahead).items()} == dict.fromkeys(positions, 300)
    assert ahead.plan is not None
    assert ahead.plan.skipped == 240
    assert ahead.plan.warnings[0].code is WarningCode.RECORDS_SKIPPED
    assert ahead.plan.warnings[0].values == {"by_topic": {"other": 190, "orders": 50}, "also_moves_back": True}
    back = plan_rewind(rewind(asked, onlyBack=True), "job", seen, NOW)
    assert {at: after for at, (_, after) in ways(back).items()} == {**positions, place(0): 300}
    assert back.plan is not None
    assert (back.plan.skipped, back.plan.forward) == (0, 0)
    assert sentences.warn_of_only_back([place(1), place(0, "other")]) in back.plan.warnings


@pytest.mark.parametrize("only_back", [False, True])
def test_records_that_are_deleted_are_not_skipped(only_back: bool) -> None:
    """A position before the first record goes to that one, or the clients' auto.offset.reset would decide."""
    plan = plan_of(
        rewind({"at": "Earliest"}, onlyBack=only_back),
        make_input({place(0): 20}, topics={"orders": topic("orders", 1)}),
    )
    assert [(move.after, move.shift) for move in plan.moves] == [(100, 80)]
    assert plan.skipped == 0
    assert WarningCode.RECORDS_SKIPPED not in codes_of(plan)


def test_without_topics_every_position_moves_that_the_group_has_and_none_is_made() -> None:
    topics = {"orders": topic("orders", 4), "other": topic("other", 1)}
    seen = make_input({place(1): 200, place(0, "other"): 500, place(0, "gone"): 3}, topics=topics)
    planned = plan_rewind(rewind({"offset": 100}), "job", seen, NOW)
    assert ways(planned) == {place(1): (200, 100), place(0, "other"): (500, 100)}
    assert planned.plan is not None
    assert sentences.warn_of_deleted_partitions([place(0, "gone")]) in planned.plan.warnings


def test_topics_and_partitions_restrict_it_and_what_has_no_position_is_left_alone() -> None:
    seen = make_input({place(n): 500 for n in range(3)})
    asked = rewind({"offset": 100}, {"topic": "orders", "partitions": [1, 3]})
    planned = plan_rewind(asked, "job", seen, NOW)
    assert ways(planned) == {place(1): (500, 100)}
    assert planned.plan is not None
    untouched = planned.plan.warnings[0]
    assert (untouched.code, untouched.values["partitions"]) == (WarningCode.NO_COMMITTED_OFFSET, [place(3)])


@pytest.mark.parametrize(
    ("asked", "seen", "sentence_"),
    [
        (rewind({"at": "Latest"}), make_input({}), "group billing has no committed offsets"),
        (rewind({"at": "Latest"}, {"topic": "x"}), make_input({place(0): 1}), "topic x doesn't exist"),
        (
            rewind({"at": "Latest"}, {"topic": "orders", "partitions": [9]}),
            make_input({place(0): 1}),
            "has 4 partitions, so there is no partition 9",
        ),
        (
            rewind({"at": "Latest"}, {"topic": "other"}),
            make_input({place(0): 1}, topics={"orders": topic("orders", 4), "other": topic("other", 1)}),
            "group billing has no committed offsets in topic other",
        ),
        (rewind({"at": "Latest"}), make_input({place(0, "gone"): 1}), "every topic in which group"),
        (rewind({"at": "Latest"}), make_input({}, kind="share"), "is a share group"),
        (rewind({"snapshot": "s"}), make_input({place(0): 1}), "snapshot s doesn't exist in this namespace"),
        (
            rewind({"snapshot": "s"}),
            make_input(
                {},
                snapshot=Snapshot(
                    name="s", group="sales", taken_at="t", topic_ids={"orders": "id-orders"}, positions={place(0): 1}
                ),
            ),
            "snapshot s belongs to group sales, not to billing",
        ),
        (
            rewind({"snapshot": "s"}),
            make_input(
                {},
                snapshot=Snapshot(
                    name="s", group="billing", taken_at="t", topic_ids={"orders": "another"}, positions={place(0): 1}
                ),
            ),
            "topic orders was deleted and created again, or restored from an archive, after snapshot s",
        ),
    ],
)
def test_what_can_not_be_is_refused_with_a_sentence(asked: Rewind, seen: RewindInput, sentence_: str) -> None:
    found = explain_refused_rewind(asked, seen)
    assert found is not None
    assert sentence_ in found
    assert plan_rewind(asked, "job", seen, NOW) == RewindPlanResult(None, found)


def test_groups_of_sluice_are_left_alone_whoever_let_the_object_in() -> None:
    found = explain_refused_rewind(
        rewind({"at": "Latest"}).model_copy(update={"group": "sluice-replay-1"}), make_input({place(0): 1})
    )
    assert found is not None
    assert "choose another group" in found


def test_more_than_fits_into_one_commit_is_refused_and_thousands_fit() -> None:
    for count, fits in ((5_000, True), (20_000, False)):
        seen = make_input({place(n): 500 for n in range(count)}, topics={"orders": topic("orders", count)})
        found = explain_refused_rewind(rewind({"at": "Earliest"}), seen)
        assert (found is None) is fits, found


def test_a_snapshot_is_restored_as_it_was_and_what_it_does_not_have_stays() -> None:
    snapshot = Snapshot(
        name="s",
        group="billing",
        taken_at="t",
        topic_ids={"orders": "id-orders"},
        positions={place(0): 940, place(1): 200},
    )
    planned = plan_rewind(
        rewind({"snapshot": "s"}), "job", make_input({place(0): 100, place(2): 500}, snapshot=snapshot), NOW
    )
    assert ways(planned) == {place(0): (100, 940), place(1): (None, 200)}
    assert planned.plan is not None
    assert sentences.warn_of_partitions_after_snapshot([place(2)]) in planned.plan.warnings
    assert planned.plan.skipped == 840, "the group may have been put back to read them again"


def test_who_keeps_a_group_busy_is_named() -> None:
    assert find_members(GroupDescription("g", "Empty", "consumer", 0), ()) is None
    assert find_members(GroupDescription("g", "Dead", "", 0), ()) is None
    members = [GroupMember(f"m{n}", "app", "/10.0.0.7") for n in range(7)]
    found = find_members(GroupDescription("g", "Stable", "consumer", 7), members)
    assert found is not None
    message = found.describe("stop them")
    assert message.startswith("group g has 7 members: stop them. The members are m0 (client app at 10.0.0.7); m1")
    assert message.endswith(" and 2 more")
    hidden = find_members(GroupDescription("g", "Stable", "streams", 0), ())
    assert hidden is not None
    assert hidden.describe("stop them") == "group g has members: stop them. The group's state is Stable"


def test_a_plan_holds_as_long_as_the_group_stands_and_its_goal_exists() -> None:
    seen = make_input({place(0): 500, place(1): 100})
    plan = plan_of(rewind({"offset": 100}), seen)
    assert [move.place for move in plan.moved] == [place(0)]
    assert is_plan_current(plan, seen.positions, seen.bounds, seen.topics)
    assert not is_plan_current(plan, {place(0): 501, place(1): 100}, seen.bounds, seen.topics)
    assert not is_plan_current(plan, {place(0): 500, place(1): 101}, seen.bounds, seen.topics), (
        "one that was to stay has moved"
    )
    later = dict.fromkeys(seen.bounds, PartitionBounds(101, 900, 900))
    assert not is_plan_current(plan, seen.positions, later, seen.topics)
    assert not is_plan_current(plan, seen.positions, seen.bounds, {"orders": topic("orders", 4, "another")})


def test_a_group_that_moves_without_members_is_no_empty_one() -> None:
    plan = plan_of(rewind({"at": "Earliest"}), make_input({place(0): 500}))
    assert find_other_clients(plan, {place(0): 500}, {}, NOW) is None
    assert "clients that aren't members" in find_other_clients(plan, {place(0): 501}, {}, NOW).details
    assert find_other_clients(plan, {place(0): 501}, {}, NOW + timedelta(minutes=1)) is None


def test_what_is_shown_is_bounded_and_has_the_longest_ways() -> None:
    seen = make_input({place(n): 101 + n for n in range(500)}, topics={"orders": topic("orders", 500)})
    plan = plan_of(rewind({"at": "Earliest"}), seen)
    status = rewind_status(plan, snapshot=True)
    assert (status.moved, len(status.positions)) == (500, SHOWN)
    assert [p.partition for p in status.positions] == list(range(400, 500))
    assert status.backward == sum(range(1, 501))
    assert status.snapshot == f"job-20261124t120000z-{status.hash[:4]}"  # another plan in that second has its own
    assert (
        summarize_rewind(plan, done=True)
        == "group billing was moved back by 125,250 offsets in total in 500 partitions of topic orders"
    )


def test_nothing_to_do_is_said() -> None:
    plan = plan_of(rewind({"shift": 0}), make_input({place(0): 500}, topics={"orders": topic("orders", 1)}))
    assert plan.moved == ()
    assert summarize_rewind(plan, done=False) == "group billing is already at the requested offsets"


def test_undoing_says_what_is_consumed_again_and_what_it_can_not_put_back() -> None:
    seen = make_input({place(0): 500, place(1): 600})
    plan = plan_of(rewind({"offset": 200}), seen)
    cut = {**seen.bounds, place(1): PartitionBounds(650, 900, 900)}
    back = plan_undo(plan, make_input({place(0): 520, place(1): 700}, cut), NOW)
    assert {m.place: m.after for m in back.moves} == {place(0): 500, place(1): 650}
    assert back.warnings == (
        sentences.warn_of_undo_with_repeats(70),
        sentences.warn_of_undo_to_nearest([place(1)]),
    )
    gone = plan_undo(plan, make_input({place(0): 200}, topics={"orders": topic("orders", 4, "another")}), NOW)
    assert gone.moves == ()
    assert gone.warnings == (sentences.warn_of_undo_in_deleted_topic([place(0), place(1)]),)


OFFSETS = st.integers(0, 120)
TARGETS = st.one_of(
    st.builds(lambda n: {"offset": n}, OFFSETS),
    st.builds(lambda n: {"shift": n}, st.integers(-150, 150)),
    st.sampled_from([{"at": "Earliest"}, {"at": "Latest"}, {"time": "2026-01-01T00:00:00Z"}]),
)


@st.composite
def partitions(draw: st.DrawFn) -> tuple[int, PartitionBounds]:
    """A position, in or out of what the partition has."""
    start = draw(st.integers(0, 50))
    stable = start + draw(st.integers(0, 50))
    latest = stable + draw(st.integers(0, 10))
    at_time = TimeStart(draw(st.none() | st.integers(start, latest)))
    return draw(OFFSETS), PartitionBounds(start, stable, latest, at_time)


@given(st.lists(partitions(), min_size=1, max_size=4), TARGETS)
def test_positions_never_leave_what_is_stable(found: list[tuple[int, PartitionBounds]], to: Mapping[str, Any]) -> None:
    positions = {place(n): position for n, (position, _) in enumerate(found)}
    bounds = {place(n): bound for n, (_, bound) in enumerate(found)}
    plan = plan_of(rewind(to), make_input(positions, bounds))
    assert [move.place for move in plan.moves] == rewind_partitions(
        rewind(to), positions, None, {"orders": topic("orders", 4)}
    )
    for move in plan.moves:
        assert bounds[move.place].start <= move.after <= bounds[move.place].stable


@given(st.lists(partitions(), min_size=1, max_size=4), TARGETS)
def test_undoing_what_was_done_changes_nothing(found: list[tuple[int, PartitionBounds]], to: Mapping[str, Any]) -> None:
    bounds = {place(n): bound for n, (_, bound) in enumerate(found)}
    before = {place(n): max(b.start, min(position, b.latest)) for n, (position, b) in enumerate(found)}
    plan = plan_of(rewind(to), make_input(before, bounds))
    after = {**before, **{move.place: move.after for move in plan.moved}}
    back = plan_undo(plan, make_input(after, bounds), NOW)
    assert {**after, **{move.place: move.after for move in back.moved}} == before
    assert back.warnings == ()


@given(st.lists(partitions(), min_size=1, max_size=4), TARGETS)
def test_a_rewind_that_may_only_go_back_skips_nothing(
    found: list[tuple[int, PartitionBounds]], to: Mapping[str, Any]
) -> None:
    bounds = {place(n): bound for n, (_, bound) in enumerate(found)}
    seen = make_input({place(n): position for n, (position, _) in enumerate(found)}, bounds)
    plan = plan_of(rewind(to, onlyBack=True), seen)
    assert plan.skipped == 0
    assert all(move.after <= max(move.before or 0, bounds[move.place].start) for move in plan.moves)
    assert is_plan_current(plan, seen.positions, seen.bounds, seen.topics)


def test_the_ledger_knows_a_rewind_by_what_it_moves() -> None:
    key = ledger_key("ns", "job", spec({"time": "2026-11-24T06:00:00Z"}))
    assert key == "ns/job/v1/dc642bed91"
    assert key == ledger_key("ns", "job", spec({"time": "2026-11-24T07:00:00+01:00"}, waitForInactiveSeconds=60))
    assert key != ledger_key("ns", "job", spec({"time": "2026-11-24T06:00:00Z"}, topics=[{"topic": "orders"}]))
    assert key != ledger_key("ns", "job", spec({"shift": 1}))
    assert key == ledger_key("ns", "job", spec({"time": "2026-11-24T06:00:00Z"}, onlyBack=False))
    assert key != ledger_key("ns", "job", spec({"time": "2026-11-24T06:00:00Z"}, onlyBack=True))


def test_a_move_ahead_to_a_snapshot_counts_as_skipped_and_newer_partitions_are_named() -> None:
    snapshot = Snapshot(
        name="s",
        group="billing",
        taken_at="2026-11-24T10:00:00Z",
        topic_ids={"orders": "id-orders"},
        positions={place(0): 600},
    )
    there = make_input({place(0): 200, place(2): 300, place(3): 300}, snapshot=snapshot)
    plan = plan_rewind(rewind({"snapshot": "s"}, {"topic": "orders", "partitions": [0, 2]}), "job", there, NOW).plan
    assert plan is not None
    assert plan.skipped == 400
    assert sentences.warn_of_partitions_after_snapshot([place(2)]) in plan.warnings


def test_internal_topics_of_kafka_streams_move_only_if_they_are_named() -> None:
    name = "billing-by-customer-repartition"
    topics = {"orders": topic("orders", 1), name: topic(name, 1)}
    there = make_input({place(0): 500, place(0, name): 500}, topics=topics)
    planned = plan_rewind(rewind({"at": "Earliest"}), "job", there, NOW)
    assert planned.plan is not None
    assert list(ways(planned)) == [place(0)]
    assert list(ways(plan_rewind(rewind({"at": "Earliest"}, {"topic": name}), "job", there, NOW))) == [place(0, name)]
    only_internal = make_input({place(0, name): 500}, topics=topics)
    assert "only in internal topics of Kafka Streams" in (
        explain_refused_rewind(rewind({"at": "Earliest"}), only_internal) or ""
    )


def test_a_group_that_commits_without_members_may_overwrite_its_rewind() -> None:
    plan = plan_rewind(rewind({"at": "Earliest"}), "job", make_input({place(0): 500}, kind=""), NOW).plan
    assert plan is not None
    assert WarningCode.CONSUMERS_UNDETECTABLE in codes_of(plan)
