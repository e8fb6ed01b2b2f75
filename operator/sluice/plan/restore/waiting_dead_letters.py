"""Keeps dead letters that were already handled from waiting again after a restore or a promotion.

The restore point has the first waiting offsets as those of the `waiting_groups`, and the ledger has what each Redrive
and dismissal has handled. Whatever is beyond those offsets waits again.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from sluice.api.replay_plan import ReplayPlan
from sluice.plan.archive.commits import GroupOffsets, PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, RangesByPartition
from sluice.plan.replay.planning.earlier_replays import CarriedStart
from sluice.plan.replay.planning.waiting_groups import WAITING_GROUPS, name_waiting_group
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.text import name_items


@dataclass(frozen=True)
class WaitingAtPoint:
    """The first waiting offsets of a restore point. Partitions are identified as in the archive.

    Attributes:
        previous: the groups' offsets in the previous cluster; only those that were translated exactly.
        translated: the groups' offsets in the new cluster.
        firsts: the partitions' first offsets in the previous cluster, where they are known.
        ends: the previous cluster's offsets up to which the new one has the records, where they are known.
    """

    previous: GroupOffsets = field(default_factory=dict)
    translated: GroupOffsets = field(default_factory=dict)
    firsts: Mapping[PartitionId, int] = field(default_factory=dict)
    ends: Mapping[PartitionId, int] = field(default_factory=dict)

    def carry_start(self, topic_id: str, origins: Collection[str], partitions: Collection[int]) -> CarriedStart:
        """The first waiting offsets in the new cluster, for the ledger entry of a replay with these ``origins``."""
        common = {number: _get_offset(self.translated, PartitionId(topic_id, number), ()) for number in partitions}
        own = {number: _get_offset(self.translated, PartitionId(topic_id, number), origins) for number in partitions}
        return CarriedStart(common, own)

    def find_last_handled(self, place: PartitionId, handled: RangesByPartition) -> int | None:
        """The last of a replay's ``handled`` offsets whose dead letter is in the new cluster; None if there is none."""
        offsets = handled.get(place.partition, NO_OFFSETS)
        last = max((end for _, end in offsets), default=0)
        present = offsets.within(self.firsts.get(place, 0), self.ends.get(place, last))
        return max((end - 1 for _, end in present), default=None)

    def narrow_range(self, moved: ReplayPlan, topic_id: str, handled: RangesByPartition) -> ReplayPlan:
        """End each partition of a ``moved`` plan at the first translated offset after its ``handled`` dead letters.

        Such a plan's range is everything that the replay may have handled. So later plans only warn if they overlap it.
        """
        parts = []
        for part in moved.partitions:
            place = PartitionId(topic_id, part.partition)
            last = self.find_last_handled(place, handled)
            end = 0 if last is None else min([part.end, *self._list_translations_after(place, last)])
            parts.append(part.model_copy(update={"end": end}))
        return moved.model_copy(update={"partitions": parts})

    def _list_translations_after(self, place: PartitionId, offset: int) -> Iterator[int]:
        for group, offsets in self.translated.items():
            has_translation = offsets.get(place, 0) > 0
            if has_translation and self.previous.get(group, {}).get(place, 0) > offset:
                yield offsets[place]


class HandledDeadLetters(NamedTuple):
    """A Redrive or a dismissal that has handled dead letters before ``ends``, with the first waiting offsets.

    It ``is_for_all`` groups of the topic unless its ledger entry ``hides_unroutable`` dead letters.
    """

    origins: frozenset[str]
    is_for_all: bool
    ends: Mapping[int, int]
    carried: CarriedStart


def _get_offset(groups: GroupOffsets, place: PartitionId, origins: Collection[str]) -> int:
    names = {name_waiting_group(place.topic_id), name_waiting_group(place.topic_id, origins)}
    return max(groups.get(name, {}).get(place, 0) for name in names)


def identify_waiting_groups(plan: RestorePlan, groups: Mapping[str, Mapping[TopicPartition, int]]) -> GroupOffsets:
    """The offsets of the waiting groups among ``groups``, with partitions that are identified as in the archive."""
    ids = {topic.name: topic.source_id for topic in plan.topics}
    return {
        group: {PartitionId(ids[name], number): offset for (name, number), offset in offsets.items() if name in ids}
        for group, offsets in groups.items()
        if group.startswith(WAITING_GROUPS)
    }


def find_waiting_in_plan(
    plan: RestorePlan, translated: Mapping[str, Mapping[TopicPartition, int]], *, is_complete: bool
) -> WaitingAtPoint:
    """The first waiting offsets of a restore, whose groups get the ``translated`` offsets."""
    translated_waiting = identify_waiting_groups(plan, translated)
    if not is_complete:
        return WaitingAtPoint(translated=translated_waiting)
    # With too many different offsets in a partition, some groups get an earlier one.
    exact = {place for place, offsets in plan.list_group_offsets().items() if len(offsets) < MOST_BOOKMARKS}
    previous = {
        group: {place: plan.groups[group][place.topic][place.partition] for place in offsets if place in exact}
        for group, offsets in translated.items()
    }
    firsts = {}
    ends = {}
    for topic in plan.topics:
        for number, (first, end) in enumerate(zip(topic.starts, topic.ends, strict=True)):
            firsts[PartitionId(topic.source_id, number)] = first
            ends[PartitionId(topic.source_id, number)] = end
    return WaitingAtPoint(identify_waiting_groups(plan, previous), translated_waiting, firsts, ends)


def has_waiting_again(replays: Sequence[HandledDeadLetters], readers: Iterable[frozenset[str]]) -> bool:
    """Whether some of a topic's handled dead letters wait again, for a replay's own origins or for one of its groups.

    ``readers`` has the topics of each ConsumerGroup with this dead-letter topic. If none is known, there may be any.
    """
    known_readers = set(readers) or {frozenset[str]()}
    for origins in known_readers | {replay.origins for replay in replays}:
        starts: dict[int, int] = {}
        for replay in replays:
            carried = replay.carried.own if origins & replay.origins else replay.carried.common
            starts |= {number: max(offset, starts.get(number, 0)) for number, offset in carried.items()}
        counted = (replay for replay in replays if replay.is_for_all or origins & replay.origins)
        if any(end > starts.get(number, 0) for replay in counted for number, end in replay.ends.items()):
            return True
    return False


def warn_of_topics_waiting_again(topics: Collection[str]) -> list[str]:
    """The warning in the result of a restore or a promotion."""
    if not topics:
        return []
    message = (
        f"some dead letters in {name_items('topic', sorted(topics))} that were sent or given up may wait again, so the"
        " next Redrive may send them. Before it runs, check them with kubectl sluice group redrive --dry-run, and give"
        " them up with kubectl sluice group dismiss"
    )
    return [message]


def warn_before_promotion(topics: Collection[str]) -> list[str]:
    """The warning of a standby that follows."""
    if not topics:
        return []
    message = (
        f"some dead letters in {name_items('topic', sorted(topics))} that were sent or given up would wait again after"
        " a promotion, because the standby only gets the first waiting offset of each partition. To avoid that, send or"
        " give up the dead letters before them on the primary. If none is waiting there, check that a ConsumerGroup"
        f" has this dead-letter topic, and that Sluice may commit offsets for groups with the prefix {WAITING_GROUPS}"
    )
    return [message]
