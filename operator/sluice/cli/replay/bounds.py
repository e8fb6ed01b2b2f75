"""Bounds as people type them. `sluice.plan.bounds` parses them, for commands and the dashboard alike."""

from sluice.plan.bounds import (
    EARLIEST,
    LATEST,
    OFFSET,
    WAITING,
    describe_bound_time,
    names_snapshot,
    parse_bare_number,
    parse_copy_bound,
    parse_range_bound,
    parse_rewind_goal,
)

__all__ = [
    "EARLIEST",
    "LATEST",
    "OFFSET",
    "WAITING",
    "describe_bound_time",
    "names_snapshot",
    "parse_bare_number",
    "parse_copy_bound",
    "parse_range_bound",
    "parse_rewind_goal",
]
