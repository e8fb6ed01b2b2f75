"""Buckets, samples and marks of a timeline."""

import random
from typing import Any

import pytest

from sluice.plan.browse.replay_outcomes import ReplayRun
from sluice.plan.browse.timeline import (
    DAY_MS,
    LAST_MS,
    PartitionCurve,
    TopicTimeline,
    choose_edges,
    choose_probes,
    count_offsets,
    format_edge,
    join_samples,
    make_curve,
    misplaced_share,
)
from sluice.plan.browse.timeline_marks import MarkPlacer
from sluice.plan.records.offset_at_time import RecordTimes

HOUR = 3_600_000
EDGES = range(2 * HOUR, 9 * HOUR, HOUR)
HOURLY = PartitionCurve([(100 * hour, hour * HOUR) for hour in range(1, 10)], 1000)
"""Offsets 100 to 999, a hundred an hour."""
PLACER = MarkPlacer("orders", "id", {0: HOURLY, 1: HOURLY}, EDGES)
PLAN = {"plannedAt": "2026-01-01T00:00:00Z", "sourceTopicId": "id", "targetTopicId": "other"}
DONE = ReplayRun("Completed", {"records": 5})


def spans(marks: Any) -> list[tuple[Any, ...]]:
    return [(m.kind, m.outside or (m.start_ms // HOUR, m.end_ms // HOUR)) for m in marks]


def test_any_range_gets_round_buckets_that_cover_it_and_can_be_printed() -> None:
    draw = random.Random(1)  # noqa: S311
    for _ in range(2000):
        start = draw.randrange(10 ** draw.randrange(1, 14))
        end, most = start + 1 + draw.randrange(10 ** draw.randrange(1, 14)), draw.randrange(2, 200)
        edges = choose_edges({}, start, end, most)
        assert 1 <= len(edges) - 1 <= most
        assert edges[0] <= start < edges[1]
        assert edges[-2] < end <= edges[-1]
        assert edges[0] % edges.step == 0
        assert format_edge(edges[-1])


def test_one_record_gets_one_bucket_and_no_record_gets_none() -> None:
    curves = {0: PartitionCurve([(7, 5000)], 8)}
    assert count_offsets(curves, choose_edges(curves, None, None, 80)) == [1]
    empty = TopicTimeline(
        topic="t",
        identity="me",
        edges=choose_edges({}, 5, None, 80),
        counts=[],
        method="lookup",
        complete=True,
        marks=[],
        notes=[],
    ).as_json()
    assert (empty["start"], empty["bucketMs"], empty["buckets"]) == (None, None, [])


def test_a_timestamp_in_nanoseconds_is_counted_at_the_last_time() -> None:
    curves = {0: make_curve([(0, DAY_MS), (1, 1_700_000_000 * 10**9)], 2)}
    edges = choose_edges(curves, None, None, 2)
    assert edges[-2] <= LAST_MS < edges[-1]
    assert count_offsets(curves, edges) == [1, 1]
    assert format_edge(edges[-1])


def test_offsets_outside_of_the_range_are_not_counted_but_those_behind_it_are_probed() -> None:
    assert count_offsets({0: HOURLY}, EDGES) == [100] * 6
    probes = [offset for _, offset in choose_probes({0: HOURLY}, EDGES)]
    assert min(probes) >= 200
    assert sum(offset >= 800 for offset in probes) == 3


def test_records_count_as_misplaced_only_if_they_are_more_than_a_bucket_early() -> None:
    sample = RecordTimes(500, 504, [500, 501, 502, 503], [5 * HOUR, 4 * HOUR, 4 * HOUR - 1, 0])
    assert misplaced_share(HOURLY, sample, EDGES) == 0.5


def test_unread_offsets_are_spread_between_samples_but_not_over_a_jump_in_time() -> None:
    times = [0, HOUR, 2 * HOUR, 1000 * HOUR, 1001 * HOUR]
    samples = [RecordTimes(n * 320, n * 320 + 1, [n * 320], [time]) for n, time in enumerate(times)]
    counts = count_offsets({0: join_samples(samples, 1281, 1)}, range(0, 1002 * HOUR, HOUR // 2))
    assert sum(counts) == 1281
    assert all(150 <= count <= 170 for count in counts[:4])
    assert not any(counts[5:2000])


def test_a_group_is_marked_at_the_partitions_in_which_records_wait() -> None:
    (mark,) = PLACER.mark_positions("group", "g", {0: 350, 1: 1000})
    assert (spans([mark]), mark.detail) == ([("group", (3, 3))], "650 offsets before the end")
    assert spans(PLACER.mark_positions("group", "g", {0: 0, 1: 550})) == [("group", (2, 5))]
    (done,) = PLACER.mark_positions("group", "g", {0: 1000})
    assert (done.outside, done.detail) == ("after", "at the end, without a committed offset in 1 partition")
    assert not [*PLACER.mark_positions("group", "g", {})]


def test_a_replay_whose_records_are_deleted_is_not_drawn_on_those_that_are_left() -> None:
    placer = MarkPlacer("orders", "id", {0: HOURLY}, range(0, 11 * HOUR, HOUR))
    plan = {**PLAN, "partitions": [{"partition": 0, "start": 0, "end": 100}]}
    assert spans(placer.mark_copy("r", DONE, plan, None)) == [("replay", "before")]


def test_a_mark_covers_all_records_of_its_range_although_their_times_are_out_of_order() -> None:
    jumbled = PartitionCurve([(offset, hour * HOUR) for offset, hour in enumerate((5, 3, 7, 6, 2))], 5)
    placer = MarkPlacer("orders", "id", {0: jumbled}, EDGES)
    plan = {**PLAN, "partitions": [{"partition": 0, "start": 0, "end": 4}]}
    assert spans(placer.mark_copy("r", DONE, plan, None)) == [("replay", (3, 7))]
    assert spans(placer.mark_rewind("r", "Completed", "g", [(0, 3, 0)])) == [("rewind", (3, 7))]


def test_a_replay_of_several_topics_is_marked_by_its_range_in_this_one() -> None:
    topics = [{"source": "orders", "sourceId": "id"}, {"source": "other", "sourceId": "x", "targetId": "id"}]
    parts = [
        {"topic": "orders", "partition": 0, "start": 300, "end": 500},
        {"topic": "other", "partition": 1, "start": 100, "end": 900},
    ]
    plan = {**PLAN, "sourceTopicId": "", "topics": topics, "partitions": parts}
    assert spans(PLACER.mark_copy("r", DONE, plan, None)) == [("replay", (3, 4)), ("write", "after")]


COPY = {**PLAN, "partitions": [{"partition": 0, "start": 300, "end": 500}]}
REDRIVE = {**COPY, "targetTopicId": "", "destinations": [{"targetId": "other"}]}
DISMISSAL = {**REDRIVE, "destinations": [], "offsets": 9}
TWELVE = {"progress": {"records": 12}}


def list_outcomes(marks: Any) -> list[tuple[str, str]]:
    return [(mark.as_json()["effect"], mark.as_json()["summary"]) for mark in marks]


def make_job(plan: Any, phase: str, status: Any) -> dict[str, Any]:
    return {
        "metadata": {"namespace": "shop", "name": "r"},
        "spec": {},
        "status": {"phase": phase, "plan": plan, **status},
    }


@pytest.mark.parametrize(
    ("plan", "phase", "status", "effect", "summary"),
    [
        (REDRIVE, "AwaitingApproval", {}, "Waiting", "Redrive has written no records yet"),
        (REDRIVE, "Running", TWELVE, "Written", "Redrive has written 12 records so far"),
        (REDRIVE, "Completed", TWELVE, "Written", "Redrive wrote 12 records"),
        (COPY, "Cancelled", TWELVE, "Written", "Copy wrote 12 records"),
        (COPY, "Completed", {"progress": {"records": 0}}, "Nothing", "Copy wrote no records"),
        (COPY, "Refused", {}, "Nothing", "Copy wrote no records"),
        (COPY, "Failed", {"startTime": PLAN["plannedAt"]}, "Unknown", "Copy may have written records"),
        (DISMISSAL, "AwaitingApproval", {}, "Waiting", "Dismissal has given up nothing yet"),
        (DISMISSAL, "Completed", {}, "Dismissed", "Dismissal gave up at most 9 dead letters"),
        (DISMISSAL | {"offsets": 0}, "Completed", {}, "Nothing", "Dismissal gave up nothing"),
        (DISMISSAL, "Cancelled", {}, "Nothing", "Dismissal gave up nothing"),
    ],
)
def test_a_replay_that_has_written_differs_from_one_that_waits_and_from_a_dismissal(
    plan, phase, status, effect, summary
):
    job = make_job(plan, phase, status)
    (mark,) = PLACER.mark_job(job)
    assert list_outcomes([mark]) == [(effect, summary)]
    assert mark.detail.startswith(f"{phase}, {summary}")
    in_target = MarkPlacer("target", "other", {0: HOURLY}, EDGES).mark_job(job)
    assert list_outcomes(in_target) == ([] if plan.get("destinations") == [] else [(effect, summary)])


@pytest.mark.parametrize(
    ("fields", "effect"),
    [
        ({"state": "planned"}, "Waiting"),
        ({"state": "started"}, "Unknown"),
        ({"state": "cancelled"}, "Unknown"),
        ({"state": "cancelled", "positions": [300]}, "Nothing"),
        ({"state": "completed", "records": 3}, "Written"),
        ({"state": "completed", "restored": True}, "Unknown"),
    ],
)
def test_a_ledger_entry_without_counts_isnt_taken_for_a_replay_that_wrote_nothing(fields, effect):
    entry = {"plan": COPY, "at": PLAN["plannedAt"], "records": 0, **fields}
    assert [one for one, _ in list_outcomes(PLACER.mark_entry("x:shop/r/v1/h", entry))] == [effect]


def test_a_target_doesnt_claim_the_records_that_went_to_other_topics():
    plan = {**REDRIVE, "destinations": [{"targetId": "a"}, {"targetId": "b"}], "deadLetterTopicId": "invalid"}
    job = make_job(plan, "Completed", {"progress": {"records": 12, "invalid": 1}})
    for topic_id, summary in (
        ("a", "Redrive wrote 12 records in all targets"),
        ("invalid", "Redrive wrote 1 invalid record"),
    ):
        assert list_outcomes(MarkPlacer("t", topic_id, {0: HOURLY}, EDGES).mark_job(job)) == [("Written", summary)]


@pytest.mark.parametrize(
    ("state", "effect"),
    [
        ("AwaitingApproval", "Waiting"),
        ("Planned", "Unknown"),
        ("Completed", "Moved"),
        ("Cancelled", "Nothing"),
        ("Undone", "Nothing"),
    ],
)
def test_only_a_completed_rewind_has_moved_its_group(state, effect):
    assert [one for one, _ in list_outcomes(PLACER.mark_rewind("r", state, "g", [(0, 700, 300)]))] == [effect]


def test_a_dry_run_has_no_mark_and_a_rewind_spans_its_moves() -> None:
    moves = [{"topic": "orders", "partition": 0, "from": 700, "to": 300}, {"topic": "x", "partition": 0, "to": 100}]
    job: dict[str, Any] = {
        "metadata": {"namespace": "shop", "name": "back"},
        "spec": {"rewind": {"group": "billing"}},
        "status": {"phase": "Completed", "rewind": {"positions": moves}},
    }
    assert spans(PLACER.mark_job(job)) == [("rewind", (3, 7))]
    assert [mark.as_json()["group"] for mark in PLACER.mark_job(job)] == ["billing"]
    job["spec"]["dryRun"] = True
    assert not [*PLACER.mark_job(job)]


def test_a_snapshot_of_an_earlier_topic_of_the_same_name_has_no_mark() -> None:
    entry = {"takenAt": "", "topics": {"orders": "id"}, "positions": {"orders": {"0": 400}}}
    assert spans(PLACER.mark_entry("shop/g-1", entry)) == [("snapshot", (4, 4))]
    assert not [*PLACER.mark_entry("shop/g-1", {**entry, "topics": {"orders": "earlier"}})]
