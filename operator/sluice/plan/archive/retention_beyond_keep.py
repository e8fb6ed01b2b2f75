"""Limits how long records may remain in an archive beyond ``keep``.

Records remain for longer if a restore point needs them, or needs other records in the same commits.

Sluice promises that a record is gone by the end of its longest time in Kafka, the Archive's ``keep``, and four days. A
first copy keeps that promise by itself, as no point needs it for longer. A base may not: it also has older records
than the one that a point needs.
"""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from sluice.api.duration import milliseconds
from sluice.plan.archive.maximum_retention import SLACK_MS, MaximumRetention


class CopyAge(NamedTuple):
    """The time of the oldest record in some chunks of a topic."""

    topic_id: str
    name: str
    base: bool
    oldest_ms: int


@dataclass(frozen=True)
class StayLimits:
    """The time of the oldest record that may stay.

    Attributes:
        of_bases: in bases, by topic id.
        of_maximum_retentions: in any copy of a topic with an ``atMost``, by name.
        shares_packs: the root key opens a record as long as its pack stays, even for another topic. That is so
            while locks keep previous keyrings, and the root key can't be destroyed.
    """

    of_bases: Mapping[str, float] = field(default_factory=dict)
    of_maximum_retentions: Mapping[str, float] = field(default_factory=dict)
    shares_packs: bool = False

    def choose_too_old(self, ages: Iterable[CopyAge]) -> set[str] | None:
        """The topic ids for which commits with these copies may not stay; None if they may stay for no topic."""
        too_old = set()
        for age in ages:
            if age.oldest_ms < self.of_maximum_retentions.get(age.name, 0):
                if self.shares_packs:
                    return None
                too_old.add(age.topic_id)
            elif age.base and age.oldest_ms < self.of_bases.get(age.topic_id, 0):
                too_old.add(age.topic_id)
        return too_old


def plan_stay_limits(
    now_ms: int,
    keep: str,
    in_kafka: Mapping[str, float],
    maximums: Mapping[str, MaximumRetention],
    *,
    shares_packs: bool,
) -> StayLimits:
    """Calculate, for each topic, the time of the oldest record that may remain in the archive beyond ``keep``.

    ``in_kafka`` is the longest time in milliseconds that Kafka keeps a record, by topic id. ``maximums`` are the
    topics' maximum retentions, by name. An infinite limit means that no record may remain.
    """
    return StayLimits(
        {topic_id: now_ms - milliseconds(keep) - longest for topic_id, longest in in_kafka.items()},
        {
            # A topic that may not be archived any more is promised to go at the end of keep.
            name: math.inf if maximum.explain_refusal(keep) else now_ms - milliseconds(maximum.at_most) + SLACK_MS
            for name, maximum in maximums.items()
        },
        shares_packs,
    )
