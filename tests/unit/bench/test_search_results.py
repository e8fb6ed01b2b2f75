"""The figures of the search benchmark."""

from bench.earlier_release import CURRENT
from bench.replay.measured import Run
from bench.search.results import SearchResults, TimelineResults, list_misses
from harness.scenarios.releases import PREVIOUS


def test_figures_are_those_of_the_slower_way_and_the_worse_topic() -> None:
    results = SearchResults()
    seconds = {"config": 1.0, "user": 2.0, "kcat": 6.0, "kcat-keys": 2.0, "kcat-defaults": 8.0}
    for task in ("key", "text"):
        for who, taken in seconds.items():
            results.runs[task, "plain", who].append(Run(taken, 0, 900 if who == "kcat" else 100))
            results.runs[task, "lz4", who].append(Run(taken / 2 if who == "kcat" else taken, 0, 50))
    figures = results.figures()
    assert (figures["key_vs_kcat"], figures["key_with_config_vs_kcat"], figures["rss_mb"]) == (1.5, 3, 100)
    assert list_misses(figures) == []
    results.runs["text", "lz4", "kcat"] = [Run(2.4, 0, 50)]
    assert list_misses(results.figures()) == ["text_vs_kcat"]


def test_a_timeline_misses_its_goal_if_any_case_is_slower_than_in_the_release() -> None:
    results = TimelineResults()
    for way, ours, theirs in (("config", 1.2, 1.0), ("user", 2.0, 4.0)):
        results.runs["wide", way, CURRENT].append(Run(ours, ours / 2, 100))
        results.runs["wide", way, PREVIOUS].append(Run(theirs, theirs / 2, 900))
    figures = results.figures()
    assert figures == {
        "timeline_vs_release": 1.2,
        "timeline_s": 2,
        "timeline_with_config_s": 1.2,
        "timeline_rss_mb": 100,
    }
    assert list_misses(figures) == ["timeline_vs_release"]
