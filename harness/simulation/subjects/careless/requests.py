"""The one or two replays that the user asks for in a situation, as manifests and as the records that they mean."""

import math
from typing import NamedTuple

from harness.simulation.subjects.careless.topics import END_SLOT, SLOTS, START_SLOT
from harness.simulation.subjects.contracts.registries import OTHER_CLUSTER
from harness.simulation.subjects.copying.specs import write_time

_FIRST_OFFSET = 4
_CHOICES = {
    "key": (("customer-0", "customer-1", "customer-3"), ("customer-2", "customer-4", "customer-5")),
    "header": (("SE",), ("NO",)),
    "value": (("SE",), ("NO",)),
}
"""Two disjoint choices for each part of a record that a filter can test."""


class Filter(NamedTuple):
    part: str
    accepted: tuple

    def write(self):
        accepted = list(self.accepted)
        return {
            "key": {"key": {"exact": accepted}},
            "header": {"headers": [{"name": "country", "exact": accepted}]},
            "value": {"value": {"cel": f"value != null && value.country in {accepted}"}},
        }[self.part]

    def selects(self, original):
        if self.part == "key":
            return (original.record.key or b"").decode() in self.accepted
        return original.order is not None and original.order["country"] in self.accepted


class Request(NamedTuple):
    """``start`` is a bound of a manifest, and ``since`` and ``until`` are seconds."""

    name: str
    start: dict | None = None
    since: float = -math.inf
    until: float = math.inf
    filter: Filter | None = None
    run_id: str | None = None

    def has_in_range(self, original):
        return self.since <= original.time < self.until and original.record.offset >= (self.start or {}).get(
            "offset", 0
        )

    def selects(self, original):
        return self.has_in_range(original) and (self.filter is None or self.filter.selects(original))

    def write_spec(self, topics, situation):
        end = {"time": write_time(int(self.until * 1000))} if self.until < math.inf else None
        target = _drop_unset(
            topic=topics.target,
            clusterRef=topics.is_elsewhere and OTHER_CLUSTER,
            partitioning=situation.by_key and "ByKey",
            schema=situation.converts and topics.values.conversion,
        )
        return _drop_unset(
            source=_drop_unset(topic=topics.source, range=_drop_unset(**{"from": self.start, "to": end})),
            target=target,
            select=self.filter and self.filter.write(),
            runId=self.run_id,
            pace=situation.fault == "worker" and {"recordsPerSecond": 10},  # so that the worker dies halfway
        )


def list_requests(topics, situation, now):
    first = _choose_first(topics, situation, now)
    if not situation.again:
        return [first]
    first, second = _choose_pair(topics, situation.again, first)
    if situation.again_as == "another name":
        return [first, second._replace(name=f"{first.name}-again")]
    return [first, second._replace(run_id="second" if situation.again_as == "a new run" else None)]


def _choose_first(topics, situation, now):
    request = Request(topics.source)
    if situation.start == "offset":
        request = request._replace(start={"offset": _FIRST_OFFSET})
    elif situation.start:
        request = _start_at(request, topics, -SLOTS if situation.start == "long ago" else START_SLOT)
    # An age counts from the time of the plan, which must not move it past a record.
    if situation.start == "ago" and situation.approval != "late" and situation.age != "minutes short of a week":
        request = request._replace(start={"ago": f"{int(now - request.since)}s"})
    if situation.end:
        request = _end_at(request, topics, END_SLOT)
    part = situation.filter or ("key" if "filter" in (situation.again or "") else None)
    if part == "value" and not topics.values.has_fields:
        part = "header"
    return request._replace(filter=part and Filter(part, _CHOICES[part][0]))


def _choose_pair(topics, relation, request):
    middle = SLOTS // 2
    early, late = _end_at(request, topics, middle), _start_at(request, topics, middle)
    match relation:
        case "same":
            return request, request
        case "overlapping":
            return _end_at(request, topics, middle + 2), late
        case "later":
            return early, late
        case "earlier":
            return late, early
    part = request.filter.part
    crossing = "header" if part == "key" else "key"
    filters = {
        "disjoint filter": Filter(part, _CHOICES[part][1]),
        "wider filter": Filter(part, (*_CHOICES[part][0], *_CHOICES[part][1])),
        "crossing filter": Filter(crossing, _CHOICES[crossing][0]),
        "no filter": None,
    }
    return request, request._replace(filter=filters[relation])


def _start_at(request, topics, slot):
    since = topics.find_time(slot - 0.5)
    return request._replace(start={"time": write_time(int(since * 1000))}, since=since)


def _end_at(request, topics, slot):
    return request._replace(until=topics.find_time(slot - 0.5))


def _drop_unset(**fields):
    return {name: value for name, value in fields.items() if value}
