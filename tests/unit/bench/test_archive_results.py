"""The archive's benchmark counts the worse size, and its checks notice a wrong restore."""

from pathlib import Path

import pytest

from bench.archive.counting_relay import classify_request
from bench.archive.fault_checks import check_restore
from bench.archive.results import compute_figures, list_missed
from bench.archive.scene import BenchRestore
from bench.archive.worst_moment import find_worst_moment
from bench.earlier_release import CURRENT
from harness.scenarios.kafka import Read
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.progress import CommittedPosition
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute

OLD, NEW = TopicPartition("old", 0), TopicPartition("new", 0)


def describe_part(**seconds):
    costs = {who: [{"seconds": s, "cpu_seconds": s, "rss_mb": 100 * s} for s in of] for who, of in seconds.items()}
    return {"costs": costs}


def test_the_worse_size_counts_and_a_peer_that_did_not_run_gives_no_figure():
    parts = {
        "200 B": describe_part(archive=[1, 1, 2], limit=[0.9]),
        "1 kB": describe_part(archive=[2], limit=[1.6, 1.6, 9]),
        "tenfold": describe_part(restore=[2.4], archive=[2], limit=[1.5]),
    }
    figures = compute_figures(parts)
    assert figures == {"archive_vs_limit": 0.75, "short_archive_vs_limit": 0.8, "worker_rss_mb": 240}
    assert list_missed(figures | {"violations": 1, "faults": 300}) == ["archive_vs_limit", "violations"]


def test_the_operators_memory_counts_in_the_worse_store():
    figures = compute_figures({"expiry": {"rss_mb": 170}, "expiry-minio": {"rss_mb": 301}})
    assert (figures, list_missed(figures)) == ({"expiry_rss_mb": 301}, ["expiry_rss_mb"])


@pytest.mark.parametrize(
    ("restored", "resumes_at", "violation"),
    [
        ("abc", 1, None),
        ("ab", 1, "1 missing"),
        ("abbc", 1, "1 too many"),
        ("abcd", 1, "1 too many"),
        ("acb", 1, "from number 1 on"),
        ("abc", 2, "moves group billing by 1 records"),
        ("abc", 0, "moves group billing by -1 records"),
    ],
)
def test_a_restore_has_the_records_before_its_point_and_a_group_resumes_at_the_same(restored, resumes_at, violation):
    def make_reads(values, step):
        return [Read(0, step * number, None, value.encode(), 0, ()) for number, value in enumerate(values)]

    route, access = (
        TopicRoute(source="old", source_id="", target="new", target_id="", positions="new", max_batch_bytes=0),
        KafkaAccess(()),
    )
    assignment = Assignment(
        name="",
        source=access,
        target=access,
        group="",
        transactional_id_prefix="",
        routes=(route,),
        slices=(Slice(topic=0, partition=0, start=0, end=6, shard=0),),
        bookmarks=((0, 1),),
    )
    found = check_restore(
        BenchRestore(7, assignment, Path()),
        {("billing", "old", 0): 1},
        {NEW: CommittedPosition(offset=6, bookmarks=(0, resumes_at, 3))},
        {OLD: make_reads("abcd", 2)},
        {NEW: make_reads(restored, 1)},
    )
    assert [violation in text for text in found] == ([True] if violation else [])


def test_too_few_histories_of_an_aged_archive_miss_their_goal_and_so_does_a_broken_promise():
    figures = compute_figures({"histories": {"histories": 499, "violations": {"a promise": ["ages:1", "ages:2"]}}})
    assert figures == {"aged_histories": 499, "aged_violations": 2}
    assert list_missed(figures) == ["aged_histories", "aged_violations"]


def test_a_restore_of_30_days_is_extrapolated_by_the_cost_of_a_further_commit():
    restores = [{"commits": 1000, "seconds": 50}, {"commits": 10_000, "seconds": 410}]
    parts = {
        "aged": {"restores": restores, "costs": {"replay": [{"seconds": 20}]}},
        "compacted": {"largest_bytes": 40, "compacted_bytes": 10},
    }
    figures = compute_figures(parts)
    assert figures == {"aged_restore_vs_replay": 0.4, "aged_restore_30d_hours": 2.883, "compacted_restore_size": 4}
    assert list_missed(figures) == ["compacted_restore_size"]


def test_a_restore_of_400_days_is_extrapolated_to_the_worst_moment():
    quiet = {
        "worst": {"compacted": {"commits": 72_000}, "for_ever": {"commits": 360_000, "copied": 720_000}},
        "compacted": [{"commits": 100, "seconds": 20}, {"commits": 1000, "seconds": 200}],
        "restores": [{"commits": 100, "copied": 0, "seconds": 4}, {"commits": 1000, "copied": 0, "seconds": 40}],
        "after_large_copy": {"commits": 100, "copied": 1000, "seconds": 9},
        "costs": {"replay": [{"seconds": 2}]},
    }
    figures = compute_figures({"aged": quiet})
    assert (figures["restore_400d_hours"], figures["restore_400d_for_ever_hours"]) == (4, 4 + 1)
    assert list_missed(figures) == []


def test_long_restores_and_plans_are_judged_by_their_time_relative_to_a_release():
    def compare(figure, ours, theirs):
        runs = {"old": [{figure: theirs, "rss_mb": 900}], CURRENT: [{figure: ours, "rss_mb": 200}]}
        return {"release": "old", "runs": runs}

    quiet = {
        "restores": [{"commits": 100, "seconds": 40}, {"commits": 1000, "seconds": 400}],
        "comparisons": {"history": compare("cpu_seconds", 40, 40), "compacted": compare("cpu_seconds", 6, 5)},
        "costs": {"replay": [{"seconds": 2}]},
    }
    plans = [{"added_latency_s": latency, "planned_s": 1.3, "granted_s": 2} for latency in (0, 0.02)]
    figures = compute_figures(
        {"aged": quiet, "year": {"plans": plans, "comparison": compare("planned_cpu_seconds", 1.3, 1)}}
    )
    assert (figures["aged_restore_vs_release"], figures["worker_rss_mb"]) == (1, 200)
    assert {name: figures[name] for name in list_missed(figures)} == {
        "plan_year_vs_release": 1.3,
        "restore_400d_vs_release": 1.2,
    }


def test_the_worst_moment_of_a_topic_that_is_kept_for_ever_has_two_rounds_of_history():
    assert find_worst_moment(is_compacted=False) == (360 * 8640, 360 * 8640)


def test_an_idle_month_counts_the_dearer_bucket_with_its_warm_up_in_every_hour_and_the_summaries():
    cheap = {"warm_up": {}, "writer": {"PUT": 1}, "operator": {}}
    dear = {"warm_up": {"LIST": 100}, "writer": {"PUT": 1}, "operator": {"LIST": 2, "GET": 10, "DELETE": 9}}
    figures = compute_figures({"idle": {"seconds": 10, "buckets": {"plain": cheap, "locked": dear}}})
    assert figures["idle_dollars_per_month"] == pytest.approx(3 * 1.296 + 1.037 + 0.36 + 0.126, abs=0.002)
    assert list_missed(figures) == ["idle_dollars_per_month"]


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("GET /b?list-type=2&prefix=main%2Fcommits%2F", "LIST"),
        ("GET /b/?versions&prefix=main/keys/", "LIST"),
        ("GET /b/main/commits/1?versionId=1", "GET"),
        ("HEAD /b/main/packs/1", "GET"),
        ("PUT /b/main/archive.json?retention", "PUT"),
    ],
)
def test_a_request_is_billed_by_its_method_and_path(line, kind):
    head = f"{line} HTTP/1.1\r\nauthorization: AWS4-HMAC-SHA256 Credential=ann/20270101/s3\r\n\r\n"
    assert classify_request(head) == ("b", "ann", kind)
