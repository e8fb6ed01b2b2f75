"""Minimum retentions, which keep records that were written under a class's ``atLeast``, even without the Topic.

A minimum retention uses the present ``atLeast`` of its class, so the cluster's owner can lower it, and nobody else. A
lower ``keep`` counts only with a new confirmation in the class.
"""

import dataclasses
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import milliseconds, normalize_duration
from sluice.api.floor import Floor
from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.retention import DISK, GROUPS, KEEP, RetentionClass
from sluice.api.topic import CLEANUP_POLICY, RETENTION_MS, TopicSpec
from sluice.plan.problem import Problem
from sluice.plan.times import format_time
from sluice.plan.topic.applied_retention_tracking import describe_spent_confirmation
from sluice.plan.topic.changes import TopicChanges, kafka_name
from sluice.plan.topic.retention_classes import class_of

_LONGEST: Final = timedelta(days=365_000)
"""Durations may be longer than Python's dates reach."""


def add_duration(start: datetime, duration: str) -> datetime:
    """The time at which a duration is over."""
    return start + timedelta(milliseconds=min(milliseconds(duration), _LONGEST // timedelta(milliseconds=1)))


def minimum_retention_end(minimum: Floor, last_write: datetime) -> datetime:
    """The time until which a minimum retention protects a topic's records, if none is written after ``last_write``."""
    return add_duration(minimum.left_at or last_write, minimum.at_least)


def mark_minimum_retentions_left(minimums: Iterable[Floor], at: datetime) -> list[Floor]:
    """Stamp a topic's minimum retentions with the time ``at`` which it left their class, unless they have one."""
    return [minimum if minimum.left_at else minimum.model_copy(update={"left_at": at}) for minimum in minimums]


def minimum_retentions_of(
    topic: Topic, cluster: MessagingClusterSpec, known: Iterable[Floor], now: datetime
) -> list[Floor]:
    """The minimum retentions that bind a Topic: that of its class, and the ``known`` ones that haven't ended.

    ``known`` are the minimum retentions that the topic had so far, and the result has at most one for each class. Each
    follows the present settings of its class. It remains unchanged if the class was removed, and is dropped if the
    class no longer has ``atLeast``.
    """
    classes = {class_.name: class_ for class_ in cluster.retention.classes} if cluster.retention else {}
    by_class: dict[str, Floor] = {}
    # First treat every class as left. The entry for the Topic's present class is replaced below.
    for minimum in sorted(mark_minimum_retentions_left(known, now), key=lambda previous: previous.left_at or now):
        if (class_ := classes.get(minimum.class_)) is None:
            by_class[minimum.class_] = minimum
        elif class_.at_least is not None:
            by_class[minimum.class_] = _follow_class(minimum, class_)
    if (own := class_of(topic.spec, cluster)) is not None and own.at_least is not None:
        keep = by_class[own.name].keep if own.name in by_class else own.keep
        by_class[own.name] = Floor(
            class_=own.name, at_least=own.at_least, keep=keep, earlier_consent=_confirmation_in(own)
        )
    return [minimum for _, minimum in sorted(by_class.items()) if minimum_retention_end(minimum, now) > now]


def _follow_class(minimum: Floor, class_: RetentionClass) -> Floor:
    confirmation = _confirmation_in(class_)
    may_lower = class_.has_consent and confirmation != minimum.earlier_consent
    keep = class_.keep if may_lower else max(class_.keep, minimum.keep, key=milliseconds)
    return minimum.model_copy(update={"at_least": class_.at_least, "keep": keep, "earlier_consent": confirmation})


def _confirmation_in(class_: RetentionClass) -> str | None:
    return normalize_duration(class_.allow_shorter_keep) if class_.allow_shorter_keep else None


def limit_to_minimum_retentions(spec: TopicSpec, minimums: Sequence[Floor]) -> TopicSpec:
    """The spec without those entries of ``allowShorterRetention`` that would go below a minimum retention."""
    if not minimums:
        return spec
    allowed = {
        key: value
        for key, value in spec.allow_shorter_retention.items()
        if not any(_breaks_minimum_retention(key, value, minimum) for minimum in minimums)
    }
    return spec.model_copy(update={"allow_shorter_retention": allowed})


def explain_minimum_retentions(topic: Topic, plan: TopicChanges) -> TopicChanges:
    """Reword the refusal of a shorter retention if a minimum retention forbids it, since no confirmation can help."""
    if plan.shorter is None or plan.problem is None or plan.problem.reason is not Reason.SHORTER_RETENTION_REFUSED:
        return plan
    cuts = plan.shorter.refused
    broken = [
        minimum
        for minimum in topic.status.floors
        if any(_breaks_minimum_retention(cut.key, cut.new, minimum) for cut in cuts)
    ]
    if not broken:
        return plan
    refusal = f"the retention of topic {kafka_name(topic)} isn't shortened ({', '.join(map(str, cuts))}), because"
    # A minimum retention with `left_at` comes from a class that the topic has left, and has a known end.
    ends_of_left_classes = [
        (add_duration(minimum.left_at, minimum.at_least), minimum) for minimum in broken if minimum.left_at
    ]
    if not ends_of_left_classes:  # so the refusal is due to the Topic's present class
        message = (
            f"{refusal} its retention class has atLeast, so only the cluster's owner can confirm the change, with "
            "allowShorterKeep"
        )
        if plan.retention is not None and broken[0].earlier_consent == plan.retention.keep:
            message += f". In retention class {broken[0].class_}, {describe_spent_confirmation(plan.retention.keep)}"
        return dataclasses.replace(plan, problem=dataclasses.replace(plan.problem, message=message))
    until, minimum = max(ends_of_left_classes, key=lambda pair: pair[0])
    message = (
        f"{refusal} retention class {minimum.class_} guarantees that the topic's records are kept until "
        f"{format_time(until)} (atLeast: {minimum.at_least}). Set that class in spec.retention, "
        "or ask the cluster's owner to lower atLeast"
    )
    return dataclasses.replace(plan, problem=Problem(Reason.BELOW_FLOOR, message))


def _breaks_minimum_retention(key: str, value: str | None, minimum: Floor) -> bool:
    """Whether changing the setting ``key`` to ``value`` could delete records that the minimum retention protects."""
    if key in (GROUPS, DISK):  # these concern records that are older than ``keep``
        return False
    if key == CLEANUP_POLICY and minimum.left_at is None:  # the settings of a class keep its promise with any policy
        return False
    if key == KEEP:
        return milliseconds(value or "") < milliseconds(minimum.keep)
    if key != RETENTION_MS or value is None or not value.strip().isdecimal():
        return True
    return int(value) < milliseconds(minimum.keep)
