"""Decides how an erased key leaves a topic of a standby.

A compacted topic receives the Erasure's tombstones like any other record. The operator then makes Kafka compact the
topic, and reads all replicas to prove that the key's values are gone. If that fails, and for all other topics, the
only way is to fill the topic again, because the archive hides the key from the workers.

Kafka compacts only closed segments, so the topic is first *rolling*: it starts a new segment every few seconds, and the
operator writes transaction markers to it. That stage is short, because a busy topic would get too many segments.

The standby's offsets differ from the primary's, so the search counts every value of the key. If a producer has written
the key again, that causes a needless refill, but the new value returns with it.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.record import KeyRemoval, StandbyRecord, StandbyTopic

_TOMBSTONES_WITHIN: Final = timedelta(minutes=1)
"""An Erasure hides the key in the archive first, and writes its tombstones a moment later."""
_PROGRESS_WITHIN: Final = timedelta(minutes=15)
_MARKERS: Final = 3
"""The first marker can be too early to close a segment, and the last one races with the end of the rolling."""


@dataclass(kw_only=True)
class ReplicaSearch:
    """The search of one replica. Below ``first_value``, or else below ``position``, it has no value of an erased key.

    ``undeleted`` are the keys whose last record so far is a value, which compaction would keep. If it ``is_final``, its
    ``end`` was read when the tombstones should have arrived.
    """

    place: TopicPartition
    broker: int
    end: int
    position: int = 0
    first_value: int | None = None
    last_value: int = 0
    undeleted: set[bytes] = field(default_factory=set, repr=False)
    is_final: bool = False

    def note(self, key: bytes, offset: int, *, is_tombstone: bool) -> None:
        """Count a record of an erased key."""
        if is_tombstone:
            self.undeleted.discard(key)
            return
        self.undeleted.add(key)
        self.last_value = offset
        if self.first_value is None:
            self.first_value = offset

    @property
    def is_clean(self) -> bool:
        """Whether it was read to its end, and has no value."""
        return self.position >= self.end and self.first_value is None

    @property
    def awaits_tombstone(self) -> bool:
        """Whether it was read to its end, and has a value without a later tombstone."""
        return self.position >= self.end and bool(self.undeleted)

    @property
    def awaits_compaction(self) -> bool:
        """Whether it was read to its end, and has only values that compaction would remove."""
        return self.position >= self.end and self.first_value is not None and not self.undeleted


@dataclass(kw_only=True)
class KeyRemovalProgress:
    """The search for ``keys``, which are those among the archive's first ``erasures`` that concern the topic.

    Attributes:
        commit: the archive's newest commit after these keys were erased. No later one gives the workers a value.
        started: when the workers had applied that commit, so that the search could begin. None until then.
        advanced: when a search last read anything.
        marked: when the operator last wrote transaction markers to close the topic's segments.
        markers: the number of these markers in each partition.
        found: the keys that were seen so far. The archive has only their digests, which are slower to search for.
    """

    erasures: int
    keys: Sequence[ErasedKey] = field(repr=False)
    commit: int
    advanced: datetime
    started: datetime | None = None
    marked: datetime | None = None
    markers: Counter[TopicPartition] = field(default_factory=Counter)
    searches: dict[tuple[TopicPartition, int], ReplicaSearch] = field(default_factory=dict)
    found: set[bytes] = field(default_factory=set, repr=False)

    def can_include(self, keys: Sequence[ErasedKey]) -> bool:
        """Whether the results so far are true for these keys too. An Erasure hides its key twice."""
        return not self.searches or {key.digest for key in keys} <= {key.digest for key in self.keys}

    def prepare_turn(
        self,
        replicas: Sequence[tuple[TopicPartition, int]],
        ends: Mapping[TopicPartition, int],
        now: datetime,
        *,
        is_up_to_date: bool,
    ) -> None:
        """Start a search for each new replica, and extend the searches that still wait for a tombstone to ``ends``.

        ``replicas`` are pairs of partition and broker. If the topic ``is_up_to_date``, it has all tombstones that the
        archive has. Once the tombstones are overdue too, the extended searches become final.
        """
        self.searches = {
            (place, broker): self.searches.get((place, broker))
            or ReplicaSearch(place=place, broker=broker, end=ends[place])
            for place, broker in replicas
        }
        is_overdue = is_up_to_date and self.started is not None and now - self.started >= _TOMBSTONES_WITHIN
        for search in self.searches.values():
            if self.started is None or search.awaits_tombstone:
                search.end, search.is_final = ends[search.place], is_overdue
        self.started = self.started or now

    def list_unrolled(self) -> list[TopicPartition]:
        """The partitions whose tombstones may still be in an open segment."""
        waiting = {search.place for search in self.searches.values() if search.awaits_compaction}
        return sorted(place for place in waiting if self.markers[place] < _MARKERS)


def list_erased_keys(topic: StandbyTopic, erased: Sequence[ErasedKey]) -> list[ErasedKey]:
    """The erased keys that the topic may still contain."""
    return [
        key
        for key in erased[topic.erasures :]
        if any(end and place.topic_id == topic.source_id for place, end in key.ends.items())
    ]


def find_erased_topics(record: StandbyRecord, erased: Sequence[ErasedKey]) -> set[str]:
    """The topics that may contain an erased key.

    An entry stops listing its topics once the primary has deleted its offsets. The standby may have kept these, so the
    record remembers the topics.
    """
    last = {place.topic_id: number for number, key in enumerate(erased) for place, end in key.ends.items() if end}
    return {
        name
        for name, topic in record.topics.items()
        if topic.key_removal is not None or last.get(topic.source_id, -1) >= topic.erasures
    }


def begin_key_removal(topic: StandbyTopic) -> StandbyTopic:
    """The topic that may contain an erased key, with the way in which the key can leave it."""
    if not topic.is_compacted or topic.is_journal:
        return replace(topic, key_removal=KeyRemoval.REFILLING)
    return replace(topic, key_removal=topic.key_removal or KeyRemoval.SEARCHING)


def has_applied(topic: StandbyTopic, positions: Positions, commit: int) -> bool:
    """Whether the workers will write nothing more to the topic from this commit or an earlier one."""
    notes = (positions[place].note for place in topic.places if place in positions)
    return all(note.outdated or topic.find_applied_commit(note) >= commit for note in notes)


def decide_key_removal(topic: StandbyTopic, progress: KeyRemovalProgress, now: datetime) -> StandbyTopic:
    """The topic with the next stage of removing its erased keys, given the results of the searches so far.

    The removal ends when no replica contains a value of an erased key. The topic is filled again if a tombstone never
    arrives or the searches make no progress. Otherwise it first rolls its segments, and is then compacted.
    """
    searches = progress.searches.values()
    if progress.started is None:
        return topic
    if not progress.keys:  # the archive has forgotten the key, so no search can prove that it is gone
        return replace(topic, key_removal=KeyRemoval.REFILLING)
    if all(search.is_clean for search in searches):
        later_keys = tuple(key for key in topic.erased_keys if key.erasures > progress.erasures)
        return replace(topic, erasures=progress.erasures, key_removal=None, erased_keys=later_keys)
    if any(search.awaits_tombstone and search.is_final for search in searches):
        return replace(topic, key_removal=KeyRemoval.REFILLING)
    if now - progress.advanced >= _PROGRESS_WITHIN:
        return replace(topic, key_removal=KeyRemoval.REFILLING)
    if progress.list_unrolled():
        return replace(topic, key_removal=KeyRemoval.ROLLING)
    if topic.key_removal is KeyRemoval.ROLLING or any(search.awaits_compaction for search in searches):
        return replace(topic, key_removal=KeyRemoval.COMPACTING)
    return topic
