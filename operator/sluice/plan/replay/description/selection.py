"""Describes which records a Copy or a Redrive selects.

Keys, headers and expressions are never shortened, because each of them affects the selection.
"""

import json
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Final

from sluice.api.choices import Framing, OnError, OnExpired
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_range import Range
from sluice.api.replay_selection import HeaderSelection, KeySelection, Selection, SkipPresent, SkipPresentBy
from sluice.api.replay_source import Source
from sluice.api.replay_spec import Ordering, ReplayJobSpec
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.replay.chosen_positions import collect_offsets, format_positions
from sluice.plan.replay.description.request import describe_bound, format_instant, list_all_partitions
from sluice.plan.replay.planning.gaps import count_with_gaps
from sluice.plan.replay.planning.range_warnings import describe_unread_offsets
from sluice.plan.text import format_count

_ON_ERROR: Final = {
    OnError.FAIL: "the replay fails",
    OnError.EXCLUDE: "the record is left out",
    OnError.INCLUDE: "the record is included",
}


def describe_range(source: Source) -> Iterator[PlanFact]:
    """The range that was requested, with its exceptions for single topics and partitions."""
    if source.positions is not None:
        yield PlanFact("Positions", ", ".join(format_positions(collect_offsets(source.positions))))
        return
    common = source.range
    yield PlanFact("Range", _describe_bounds(common))
    for topic in source.topics or ():
        own = topic.within(common)
        if own != common:
            yield PlanFact(f"Range in {topic.topic}", _describe_bounds(own))
    for override in common.overrides:
        start = describe_bound(override.from_ or common.from_)
        end = describe_bound(override.to or common.to)
        yield PlanFact(f"Range in partition {override.partition}", f"from {start} to {end}")
    if source.on_expired is OnExpired.SKIP:
        yield PlanFact("Expired records", "skipped")


def _describe_bounds(bounds: Range) -> str:
    text = f"from {describe_bound(bounds.from_)} to {describe_bound(bounds.to)}"
    if bounds.partitions:
        return f"{text}, {list_all_partitions(bounds.partitions)}"
    return text


def describe_planned_times(requested: Range, plan: ReplayPlan) -> Iterator[PlanFact]:
    """The timestamps by which the plan selects records, unless the requested range already states them."""
    times = (plan.from_time, plan.to_time)
    if any(times) and times != (requested.from_.time, requested.to.time):
        yield PlanFact("Timestamps", _describe_times(*times))
    partitions_by_times: dict[tuple[str | None, str], list[int]] = {}
    for partition in plan.partitions:
        if partition.from_time or partition.to_time:
            text = _describe_times(partition.from_time, partition.to_time)
            partitions_by_times.setdefault((partition.topic, text), []).append(partition.partition)
    for (topic, text), numbers in partitions_by_times.items():
        of_topic = f" of {topic}" if topic else ""
        yield PlanFact("Timestamps", f"{text} in {list_all_partitions(numbers)}{of_topic}")
    if (unread := describe_unread_offsets(plan)) is not None:
        yield PlanFact("Late records", unread, is_background=True)


def _describe_times(start: datetime | None, end: datetime | None) -> str:
    first = format_instant(start) if start else "the beginning"
    if end is None:
        return f"from {first} to the end"
    return f"from {first} up to, but not including, {format_instant(end)}"


def describe_filters(spec: ReplayJobSpec, plan: ReplayPlan | None) -> list[PlanFact]:
    """The conditions that a record in the range must meet, or the statement that there are none."""
    if spec.source.positions is not None:
        return [PlanFact("Records", "only the waiting dead letters at these positions")]
    records = "all records in the range"
    if plan is not None and plan.gaps:
        left_out = format_count(count_with_gaps(plan) - plan.offsets, "offset")
        records += f", except at {left_out} that the plan leaves out"
    return list_filters(spec) or [PlanFact("Records", records)]


def list_filters(spec: ReplayJobSpec) -> list[PlanFact]:
    """The conditions that a record in the range must meet; empty if the replay selects all records."""
    return [*_describe_select(spec.select or Selection()), *_describe_left_out(spec)]


def _describe_select(select: Selection) -> Iterator[PlanFact]:
    if select.key is not None:
        yield PlanFact("Key", _describe_key(select.key))
    for header in select.headers:
        yield PlanFact("Header", f"{quote_all([header.name])} {_describe_header(header)}")
    if select.value is not None:
        yield PlanFact("Expression", select.value.cel)
        if select.value.framing is not Framing.NONE:
            yield PlanFact("Framing", f"{select.value.framing.value}, so a schema id precedes each value")
        yield PlanFact("On an error", _ON_ERROR[select.value.on_error])
    if select.latest_per_key:
        yield PlanFact("Of each key", "only the last selected record")


def _describe_key(key: KeySelection) -> str:
    conditions = list(_list_comparisons(key))
    if key.hash_range is not None:
        conditions.append(f"is in the share from {key.hash_range.from_} % to {key.hash_range.to} %")
    return " and ".join(conditions)


def _describe_header(header: HeaderSelection) -> str:
    conditions = list(_list_comparisons(header))
    if header.absent:
        conditions.append("is absent")
    return " and ".join(conditions) or "is present"


def _list_comparisons(match: KeySelection | HeaderSelection) -> Iterator[str]:
    if match.exact is not None:
        yield f"is {quote_all(match.exact, ' or ')}"
    if match.prefix is not None:
        yield f"begins with {quote_all(match.prefix, ' or ')}"
    if match.regex is not None:
        yield f"matches {quote_all([match.regex])}"


def quote_all(texts: Iterable[str], separator: str = ", ") -> str:
    """Users' texts as strings of JSON, so that none of them can pass for several, or for a part of the sentence."""
    return separator.join(json.dumps(text, ensure_ascii=False) for text in texts)


def _describe_left_out(spec: ReplayJobSpec) -> Iterator[PlanFact]:
    if spec.exclude_replayed:
        yield PlanFact("Left out", "records that a replay has written")
    if spec.skip_present is not None:
        recognized_by = _describe_recognition(spec.skip_present)
        yield PlanFact("Left out", f"records that are already in the target, matched by {recognized_by}")
    if spec.ordering is Ordering.SKIP_SUPERSEDED:
        yield PlanFact("Left out", "records whose keys have newer records in the target")


def _describe_recognition(present: SkipPresent) -> str:
    if present.by is SkipPresentBy.HEADER:
        return f"header {quote_all([present.header or ''])}"
    if present.by is SkipPresentBy.FIELD:
        return f"field {present.field}"
    return "provenance"
