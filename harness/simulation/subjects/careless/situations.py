"""The independent dimensions of a situation. Most of them have both harmful and harmless values."""

from types import SimpleNamespace
from typing import NamedTuple


class Dimension(NamedTuple):
    """A situation has the ``usual`` value, or with these ``odds`` one of the ``others``."""

    usual: object
    odds: float
    others: tuple


DIMENSIONS = {
    "age": Dimension("hours", 0.5, ("days", "days", "minutes short of a week", "ten days", "ten days", "months")),
    "source": Dimension("7d", 0.6, ("forever", "forever", "30d", "compacted")),
    "target": Dimension("7d", 0.55, ("forever", "forever", "1d", "30d", "compacted", "compacted", "stamped")),
    "start": Dimension(None, 0.45, ("time", "ago", "long ago", "offset")),
    "end": Dimension(None, 0.3, ("time",)),
    "deleted": Dimension(None, 0.12, ("before the start", "beyond the start")),
    "late": Dimension(None, 0.2, ("at the end", "behind large records")),
    "undated": Dimension(None, 0.1, ("first", "in the middle")),
    "transaction": Dimension(None, 0.3, ("aborted", "commits later", "commits later", "aborts later")),
    "keys": Dimension(40, 0.15, (0, 3)),
    "partitions": Dimension(3, 0.3, (1, 6, 6)),
    "target_partitions": Dimension("as many", 0.25, ("twice as many", "one more", "one")),
    "by_key": Dimension(usual=False, odds=0.3, others=(True,)),
    "partitioner": Dimension("Murmur2", 0.35, ("CRC32", "CRC32", "FNV1a", "Custom")),
    "other_partitioner": Dimension(usual=False, odds=0.12, others=(True,)),
    "declared": Dimension((), 0.2, (("source",), ("target",), ("source", "target"))),
    "grown": Dimension(None, 0.15, ("before the start", "in the middle", "after the last record")),
    "filter": Dimension(None, 0.35, ("key", "header", "value")),
    "producer": Dimension(None, 0.2, ("active", "paused for minutes", "paused for days", "retired", "retired")),
    "other_keys": Dimension(usual=False, odds=0.15, others=(True,)),
    "schema": Dimension(
        None,
        0.25,
        ("same", "swapped", "extended", "renamed", "shortened", "other registry", "undeclared ids", "other cluster"),
    ),
    "converts": Dimension(usual=False, odds=0.5, others=(True,)),
    "commit": Dimension(None, 0.2, ("creates the target", "raises the retention")),
    "job_first": Dimension(usual=False, odds=0.3, others=(True,)),
    "approval": Dimension(None, 0.15, ("soon", "late", "late")),
    "before_approval": Dimension(None, 0.4, ("a producer starts", "the target grows")),
    "fault": Dimension(None, 0.2, ("worker", "worker", "worker", "operator", 2, 5, 9, 14)),
    "again": Dimension(
        None,
        0.4,
        ("same", "overlapping", "later", "earlier", "disjoint filter", "wider filter", "crossing filter", "no filter"),
    ),
    "again_as": Dimension("another name", 0.4, ("the same name", "the same name", "a new run")),
}
"""A ``fault`` that is a number kills the operator after so many writes, and "operator" kills it before an approval."""
_NEEDS = {
    "other_keys": "producer",
    "converts": "schema",
    "job_first": "commit",
    "before_approval": "approval",
    "again_as": "again",
}
"""These dimensions mean nothing without another one."""


def draw_situation(chance):
    """The dimensions that don't have their usual value."""
    drawn = {name: chance.choice(one.others) for name, one in DIMENSIONS.items() if chance.random() < one.odds}
    return {name: value for name, value in drawn.items() if _NEEDS.get(name, name) in drawn}


def complete_situation(unusual):
    """An object with an attribute for each dimension."""
    for name, value in unusual.items():
        assert value in DIMENSIONS[name].others, f"{name} can't be {value!r}"
    return SimpleNamespace(**{name: one.usual for name, one in DIMENSIONS.items()} | unusual)
