"""Records that two replays have in common, by Kafka's ids of their topics, by offsets and by times."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from sluice.api.replay_plan import Place, ReplayPlan

NO_ID: Final = frozenset({"", "A" * 22})
"""Ids that brokers give where topics have none, as printed."""


@dataclass(frozen=True)
class Stretch:
    """Offsets of one partition that are copied to the topics ``targets``, as far as their times are within bounds."""

    place: Place
    source: str
    targets: frozenset[str]
    start: int
    end: int
    since: datetime | None = None
    until: datetime | None = None

    def meets(self, other: Stretch) -> bool:
        """Whether a record can be in both, and goes to the same topic twice."""
        return (
            self.source == other.source
            and self.place[1] == other.place[1]
            and not self.targets.isdisjoint(other.targets)
            and max(self.start, other.start) < min(self.end, other.end)
            and _before(self.since, other.until)
            and _before(other.since, self.until)
        )

    def has_times_of(self, other: Stretch) -> bool:
        """Whether no record of the other one is left out here because of its time."""
        begins = self.since is None or (other.since is not None and self.since <= other.since)
        ends = self.until is None or (other.until is not None and other.until <= self.until)
        return begins and ends


def _before(time: datetime | None, end: datetime | None) -> bool:
    return time is None or end is None or time < end


def stretches(plan: ReplayPlan) -> list[Stretch]:
    """The partitions of a plan; none of topics that Kafka gives no ids."""
    topics = {topic.source: topic for topic in plan.topics or ()}
    sent_to = {destination.target_id for destination in plan.destinations or ()}
    all_stretches = []
    for p in plan.partitions:
        topic = topics.get(p.topic or "")
        source, target = (topic.source_id, topic.target_id) if topic else (plan.source_topic_id, plan.target_topic_id)
        targets = (sent_to | {target}) - NO_ID
        if source not in NO_ID and targets:
            since, until = p.from_time or plan.from_time, p.to_time or plan.to_time
            all_stretches.append(Stretch(p.place, source, frozenset(targets), p.start, p.end, since, until))
    return all_stretches


def target_ids(plan: ReplayPlan) -> frozenset[str]:
    """Kafka's ids of all topics that a plan's records go to."""
    return frozenset(one for stretch in stretches(plan) for one in stretch.targets)


def common(wanted: Sequence[Stretch], others: Sequence[Stretch]) -> int:
    """The number of offsets in the ``wanted`` stretches that the ``others`` have too."""
    return sum(_covered(one, [other for other in others if one.meets(other)]) for one in wanted)


def _covered(one: Stretch, others: Iterable[Stretch]) -> int:
    count, until = 0, one.start
    for other in sorted(others, key=lambda stretch: stretch.start):
        end = min(other.end, one.end)
        count += max(0, end - max(other.start, until))
        until = max(until, end)
    return count


def without(one: Stretch, done: Iterable[Stretch]) -> Stretch | None:
    """The remainder of a stretch; None unless that is a single stretch with the same time bounds."""
    left = one
    for other in sorted(done, key=lambda stretch: (stretch.start, stretch.end)):
        if not left.meets(other):
            continue
        if not other.has_times_of(one):
            return None
        if other.start <= left.start:
            left = replace(left, start=min(other.end, left.end))
        elif other.end >= left.end:
            left = replace(left, end=other.start)
        else:
            return None
    return left


def until(plan: Sequence[Stretch], positions: Mapping[Place, int]) -> Iterator[Stretch]:
    """The parts of stretches before the positions; a stretch without a position counts as a whole."""
    for one in plan:
        end = min(one.end, positions.get(one.place, one.end))
        if end > one.start:
            yield replace(one, end=end)


def since(plan: Sequence[Stretch], positions: Mapping[Place, int]) -> Iterator[Stretch]:
    """The parts of stretches from the positions on; a stretch without a position counts as a whole."""
    for one in plan:
        start = max(one.start, positions.get(one.place, one.start))
        if start < one.end:
            yield replace(one, start=start)
