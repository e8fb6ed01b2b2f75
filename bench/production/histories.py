"""Runs random histories of a large cluster.

A history takes about 7 seconds of CPU time on a 2 GHz Xeon. Histories accumulate over runs, unless you pass ``--anew``.
"""

import argparse
from collections.abc import Mapping
from typing import Any, Final

from bench.common import keep_part
from bench.production.results import AT_LEAST, PartResult
from bench.simulation import histories

_SERIES: Final = histories.HistorySeries(1_000_001, 25, ("--theme", "production"))


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """Add this part's flags."""
    histories.add_arguments(parser, AT_LEAST["histories"])


def measure(options: argparse.Namespace) -> PartResult:
    """Add histories to those of earlier runs."""
    total = _SERIES.read_total(options)
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    return PartResult(_list_figures(total), total)


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {"histories": total["histories"], "violations": histories.count_violations(total)}
