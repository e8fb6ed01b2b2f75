"""The sum of the suites' times, which may have been measured in several runs."""

import json
from pathlib import Path
from typing import Any, Final

from bench.common import keep, keep_part
from hack.suites import EVERY_SUITE

SUM: Final = "all_suites_minutes"


def record_suite(file: Path, name: str, measured: dict[str, Any]) -> None:
    """Replace one suite's time in the result file, and add up the suites again."""
    keep_part(file, _key(name), {}, measured)
    keep(file, add_up(json.loads(file.read_text())))


def add_up(results: dict[str, Any]) -> dict[str, Any]:
    """The results with the sum of today's suites, which is None until each of them has been measured."""
    runs = [results[_key(suite.name)] for suite in EVERY_SUITE if _key(suite.name) in results]
    missing = [suite.name for suite in EVERY_SUITE if _key(suite.name) not in results]
    minutes = None if missing else round(sum(run["measured"]["minutes"] for run in runs), 1)
    processors = sorted({run["machine"]["processor"] for run in runs})
    return {
        **results,
        "figures": {**results["figures"], SUM: minutes},
        "all_suites": {"processors": processors, "not_measured": missing},
    }


def _key(name: str) -> str:
    return f"suite {name}"
