"""The figures of the benchmark of contracts, and the rules that its worker gets."""

from bench.contracts.contestants import build_rules
from bench.contracts.results import compute_figures, list_missed


def make_runs(*seconds, rss_mb=100, misread=0):
    return [{"seconds": one, "cpu_seconds": 1, "rss_mb": rss_mb, "misread": misread} for one in seconds]


def test_medians_are_compared_and_only_sluices_memory_counts():
    runs = {
        "sluice-migrate": make_runs(2, 1, 9),
        "python-migrate": make_runs(40),
        "java-migrate": make_runs(5, rss_mb=600),
        "sluice-translate": make_runs(2, 2, misread=1),
        "sluice-opened": make_runs(1, rss_mb=120),
        "sluice-select": make_runs(5),
        "python-select": make_runs(20),
    }
    figures = compute_figures(runs, warm_java_seconds=3)
    assert figures == {
        "migrate_vs_python": 20,
        "migrate_vs_java": 2.5,
        "migrate_vs_warm_java": 1.5,
        "translate_vs_opened": 0.5,
        "select_vs_python": 4,
        "worker_rss_mb": 120,
        "misread": 2,
    }
    assert list_missed(figures) == ["translate_vs_opened", "misread"]


def test_each_task_gives_the_worker_its_work():
    assert [(one.by, one.to_id) for one in build_rules("migrate").mappings] == [("Rules", 3)] * 3
    assert [(one.from_id, one.to_id) for one in build_rules("translate").mappings] == [(1, 101), (2, 102), (3, 103)]
    assert build_rules("opened").mark
    assert len(build_rules("select").read_by.versions) == 3
