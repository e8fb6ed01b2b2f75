"""Floors of a topic: records that were written under ``atLeast`` stay, whatever becomes of the Topic or its class.

A floor uses the present ``atLeast`` of its class, so the cluster's owner can lower it, and nobody else.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import milliseconds
from sluice.api.floor import Floor
from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.retention import DISK, GROUPS, KEEP
from sluice.api.topic import RETENTION_MS, TopicSpec
from sluice.plan.problem import Problem
from sluice.plan.times import stamp
from sluice.plan.topic.changes import TopicPlan, kafka_name
from sluice.plan.topic.classes import class_of

_LONGEST: Final = timedelta(days=365_000)
"""Durations may be longer than Python's dates reach."""


def after(start: datetime, duration: str) -> datetime:
    """The time at which a duration is over."""
    return start + timedelta(milliseconds=min(milliseconds(duration), _LONGEST // timedelta(milliseconds=1)))


def end_of(floor: Floor, last_write: datetime) -> datetime:
    """Until when records are promised, if none was written after ``last_write``."""
    return after(floor.left_at or last_write, floor.at_least)


def left(floors: Iterable[Floor], at: datetime) -> list[Floor]:
    """The floors of a topic that leaves its class."""
    return [floor if floor.left_at else floor.model_copy(update={"left_at": at}) for floor in floors]


def floors_of(topic: Topic, cluster: MessagingClusterSpec, known: Iterable[Floor], now: datetime) -> list[Floor]:
    """The floor of the Topic's class, and those of the ``known`` ones that aren't over."""
    classes = {of.name: of for of in cluster.retention.classes} if cluster.retention else {}
    by_class: dict[str, Floor] = {}
    for floor in sorted(left(known, now), key=lambda one: one.left_at or now):
        if (of := classes.get(floor.class_)) is None:
            by_class[floor.class_] = floor
        elif of.at_least is not None:
            by_class[floor.class_] = floor.model_copy(update={"at_least": of.at_least, "keep": of.keep})
    if (of := class_of(topic.spec, cluster)) is not None and of.at_least is not None:
        by_class[of.name] = Floor(class_=of.name, at_least=of.at_least, keep=of.keep)
    return [floor for _, floor in sorted(by_class.items()) if end_of(floor, now) > now]


def bound(spec: TopicSpec, floors: Iterable[Floor]) -> TopicSpec:
    """The spec without consents to a retention that would break the floor of a former class."""
    former = [floor for floor in floors if floor.left_at is not None]
    if not former:
        return spec
    allowed = {
        key: value
        for key, value in spec.allow_shorter_retention.items()
        if not any(_breaks(key, value, floor) for floor in former)
    }
    return spec.model_copy(update={"allow_shorter_retention": allowed})


def explained(topic: Topic, plan: TopicPlan) -> TopicPlan:
    """The plan of a `bound` spec, which asks for no consent where a floor is in the way."""
    if plan.shorter is None or plan.problem is None or plan.problem.reason is not Reason.SHORTER_RETENTION_REFUSED:
        return plan
    cuts = plan.shorter.refused
    broken = [
        (after(floor.left_at, floor.at_least), floor)
        for floor in topic.status.floors
        if floor.left_at is not None and any(_breaks(cut.key, cut.new, floor) for cut in cuts)
    ]
    if not broken:
        return plan
    until, floor = max(broken, key=lambda pair: pair[0])
    message = (
        f"the retention of topic {kafka_name(topic)} isn't shortened ({', '.join(map(str, cuts))}), because retention"
        f" class {floor.class_} guarantees that the topic's records are kept until {stamp(until)} (atLeast:"
        f" {floor.at_least}). Set that class in spec.retention, or ask the cluster's owner to lower atLeast"
    )
    return dataclasses.replace(plan, problem=Problem(Reason.BELOW_FLOOR, message))


def _breaks(key: str, value: str | None, floor: Floor) -> bool:
    """Whether a change by which the topic keeps less could delete promised records."""
    if key in (GROUPS, DISK):  # these concern records that are older than ``keep``
        return False
    if key == KEEP:
        return milliseconds(value or "") < milliseconds(floor.keep)
    if key != RETENTION_MS or value is None or not value.strip().isdecimal():
        return True
    return int(value) < milliseconds(floor.keep)
