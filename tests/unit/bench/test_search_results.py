"""The figures of the search benchmark."""

from __future__ import annotations

from bench.replay.measured import Run
from bench.search.results import SearchResults


def test_figures_are_those_of_the_slower_way_and_the_worse_topic() -> None:
    results = SearchResults()
    seconds = {"config": 1.0, "user": 2.0, "kcat": 6.0, "kcat-keys": 2.0, "kcat-defaults": 8.0}
    for task in ("key", "text", "timeline"):
        for who, taken in seconds.items():
            results.runs[task, "plain", who].append(Run(taken, 0, 900 if who == "kcat" else 100))
            results.runs[task, "lz4", who].append(Run(taken / 2 if who == "kcat" else taken, 0, 50))
    figures = results.figures()
    assert (figures["key_vs_kcat"], figures["key_with_config_vs_kcat"], figures["rss_mb"]) == (1.5, 3, 100)
    assert results.list_misses() == ["timeline_s"]
    results.runs["text", "lz4", "kcat"] = [Run(2.4, 0, 50)]
    assert results.list_misses() == ["text_vs_kcat", "timeline_s"]
