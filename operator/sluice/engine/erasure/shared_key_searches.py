"""Tracks the unfinished searches of all Erasures, so that one read of a replica can advance several searches.

A search is only ever given batches that were fetched from its own replica, after it began, and without a gap from its
own position on. So it proves the same as if it had read them itself.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from sluice.plan.erasure.key_search import KeySearch, ReplicaSpan

LEAD_SECONDS: Final = 60.0
"""Time for which the others wait for an Erasure that has stopped in the middle of its reading, as a paused one has."""


@dataclass(frozen=True)
class SearchPurpose:
    """The step that searches, and what it looks for. With another topic or key, the step begins its search again."""

    step: str
    topic_id: str
    key: bytes | None = field(repr=False)
    any_id: bool = False


class SoughtKey(NamedTuple):
    """A search, and its key; None stands for any key."""

    search: KeySearch
    key: bytes | None


@dataclass
class ErasureProgress:
    """The searches of the Erasure with this UID. ``leads``: the one that it left unfinished at ``read_at``."""

    uid: str = ""
    searches: dict[SearchPurpose, dict[ReplicaSpan, KeySearch]] = field(default_factory=dict)
    leads: SearchPurpose | None = None
    read_at: float = 0.0


@dataclass(frozen=True)
class OtherErasures:
    """The Erasures beside one. ``wake`` queues the unfinished ones of its topic, and says whether there are any."""

    progress: Collection[ErasureProgress] = ()
    wake: Callable[[], bool] = lambda: False

    def is_reading(self, purpose: SearchPurpose, partitions: Collection[int]) -> bool:
        """Whether another Erasure is reading one of these partitions for the same step and topic.

        If so, the caller waits, because the other Erasure passes on the records that it fetches. Afterwards, the caller
        reads the rest itself. ``leads`` is the purpose of the search that an Erasure left unfinished at ``read_at``.
        """
        return any(
            span.partition in partitions
            for other in self.progress
            if other.leads is not None and time.monotonic() - other.read_at < LEAD_SECONDS
            if (other.leads.step, other.leads.topic_id) == (purpose.step, purpose.topic_id)
            for span in other.searches.get(other.leads, ())
        )

    def list_waiting(self, topic_id: str) -> Mapping[tuple[int, int | None], list[SoughtKey]]:
        """The unfinished searches in a topic, by partition and broker."""
        waiting = defaultdict(list)
        for sought in self._list_searches(topic_id):
            if not sought.search.done:
                waiting[sought.search.span.partition, sought.search.span.broker].append(sought)
        return waiting

    def _list_searches(self, topic_id: str) -> Iterator[SoughtKey]:
        for other in self.progress:
            for purpose, searches in other.searches.items():
                if purpose.topic_id == topic_id:
                    yield from (SoughtKey(search, purpose.key) for search in searches.values())
