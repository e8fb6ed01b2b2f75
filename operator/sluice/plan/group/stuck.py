"""Stuck partitions: the group has members and records arrive, yet its committed offset stands still."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from sluice.api.group_lag import StuckPartition
from sluice.plan.group.lag import Ends, Lag
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import count
from sluice.plan.times import stamp

STUCK_SECONDS: Final = 300.0
"""Kafka's default of ``max.poll.interval.ms``: the longest that a healthy consumer works without a poll."""
LONGEST_STEP_SECONDS: Final = 60.0
"""Time that counts between two scans at most: nobody knows whether the group had members during a longer gap."""
MOST_LISTED: Final = 20


class Wait(NamedTuple):
    """Records wait at a committed offset.

    Attributes:
        end: the partition's end when they began to.
        attended: seconds since then in which the group had members.
    """

    offset: int | None
    since: datetime
    end: int
    attended: float = 0.0


Waits = dict[TopicPartition, Wait]


def waits_of(stuck: Sequence[StuckPartition]) -> Waits:
    """The waits that a status tells of, for an operator that has just started."""
    return {TopicPartition(one.topic, one.partition): Wait(one.offset, one.since, -1, STUCK_SECONDS) for one in stuck}


def waits_after(
    before: Waits,
    lags: Mapping[TopicPartition, Lag],
    committed: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, Ends],
    now: datetime,
    attended: float,
) -> Waits:
    """The waits after a scan; ``attended``: seconds since the last one, or 0 for a group without members."""
    waits: Waits = {}
    attended = min(max(attended, 0.0), LONGEST_STEP_SECONDS)
    for place, lag in lags.items():
        if lag.records == 0:
            continue
        wait, offset = before.get(place), committed.get(place)
        if wait is not None and wait.offset == offset:
            waits[place] = Wait(offset, wait.since, wait.end, wait.attended + attended) if lag.records else wait
        elif lag.records:
            waits[place] = Wait(offset, now, ends[place].end)
    return waits


def stuck_in(waits: Waits, ends: Mapping[TopicPartition, Ends]) -> list[StuckPartition]:
    """The stuck partitions, those first that are stuck longest."""
    stuck = sorted(
        (wait.since.replace(microsecond=0), place, wait.offset)
        for place, wait in waits.items()
        if wait.attended >= STUCK_SECONDS and (place not in ends or ends[place].end > wait.end)
    )
    return [
        StuckPartition(topic=place.topic, partition=place.partition, offset=offset, since=since)
        for since, place, offset in stuck[:MOST_LISTED]
    ]


def stuck_message(stuck: Sequence[StuckPartition]) -> str:
    """The condition of a group with stuck partitions."""
    first, others = stuck[0], len(stuck) - 1
    where = "has committed nothing" if first.offset is None else f"has been stuck at offset {first.offset}"
    at_least = "at least " if len(stuck) == MOST_LISTED else ""
    more = f" ({at_least}{count(others, 'more partition', 'are')} stuck)" if others else ""
    return (
        f"the group {where} in {first.topic}-{first.partition} since {stamp(first.since)}, while records"
        f" arrive{more}: look in the log of the partition's consumer for a record at which it fails"
    )
