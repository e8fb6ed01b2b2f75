"""Records in the ledger of a restored or promoted cluster which dead letters were already handled."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.replays_and_groups import list_dead_letter_groups
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.earlier_replays import CarriedStart
from sluice.plan.replay.planning.gaps import list_planned_offsets
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.waiting_dead_letters import (
    HandledDeadLetters,
    WaitingAtPoint,
    has_waiting_again,
    warn_of_topics_waiting_again,
)
from sluice.plan.restored_topics import RestoredTopics


async def skip_markers(admin: KafkaAdmin, plan: RestorePlan, waiting: WaitingAtPoint) -> WaitingAtPoint:
    """Move the translated offsets past the markers of the restore's transactions, which would count as dead letters.

    An offset stays where it is if its partition can't be read.
    """
    names = {topic.source_id: topic.name for topic in plan.topics}
    translated = {}
    for group, offsets in waiting.translated.items():
        places = {TopicPartition(names[at.topic_id], at.partition): at for at, offset in offsets.items() if offset}
        batches = await admin.each_batch_time({place: offsets[at] for place, at in places.items()})
        moved = dict(offsets)
        for place, batch in batches.found.items():
            at = places[place]
            moved[at] = batch.last + 1 if batch.control else max(offsets[at], batch.first)
        translated[group] = moved
    return replace(waiting, translated=translated)


def carry_waiting_start(
    entry: LedgerEntry, moved: LedgerEntry, plan: RestorePlan, waiting: WaitingAtPoint
) -> LedgerEntry:
    """Add the first waiting offsets to the ``moved`` form of an ``entry``, if that is a Redrive or a dismissal."""
    topic_id = entry.plan.source_topic_id
    topic = next((topic for topic in plan.topics if topic_id in topic.previous_ids), None)
    if entry.plan.destinations is None or topic is None:
        return moved
    partitions = [part.partition for part in entry.plan.partitions]
    moved = replace(moved, carried=waiting.carry_start(topic.source_id, entry.origins, partitions))
    if topic_id != topic.source_id:  # it ran after another restore, so its offsets don't compare with the point's
        return moved
    return replace(moved, plan=waiting.narrow_range(moved.plan, topic_id, list_possibly_handled(entry)))


def list_possibly_handled(entry: LedgerEntry) -> dict[int, OffsetRanges]:
    """The offsets that a Redrive may have sent, or that a dismissal has given up, as far as the ledger shows that."""
    planned = list_planned_offsets(entry.plan)
    stops = entry.positions or entry.stopped_at
    if entry.restored or not (stops or entry.state is LedgerState.COMPLETED):
        return planned
    if entry.hides_unroutable and not entry.counts.records:  # these dead letters never stopped waiting
        return {}
    handled = {}
    for index, part in enumerate(entry.plan.partitions):
        offsets = planned[part.partition] & entry.handled.get(part.partition, planned[part.partition])
        handled[part.partition] = offsets.within(part.start, stops[index] if stops else part.end)
    return handled


def warn_of_restored_dead_letters(
    current: RestorePass, entries: Iterable[LedgerEntry], plan: RestorePlan, restored: RestoredTopics
) -> list[str]:
    """Warn of the topics in which dead letters wait again, given the ledger's entries after the restore."""
    names = {restored.current_id(topic.source_id): topic.name for topic in plan.topics}
    replays: dict[str, list[HandledDeadLetters]] = {}
    for entry in entries:
        if entry.restored and entry.plan.destinations is not None and entry.plan.source_topic_id in names:
            ends = {part.partition: part.end for part in entry.plan.partitions}
            handled = describe_handled(entry, ends, entry.carried or CarriedStart({}, {}))
            replays.setdefault(names[entry.plan.source_topic_id], []).append(handled)
    return warn_of_topics_waiting_again(list_topics_waiting_again(current, replays))


def describe_handled(entry: LedgerEntry, ends: Mapping[int, int], carried: CarriedStart) -> HandledDeadLetters:
    """Describe a Redrive or a dismissal whose dead letters are before ``ends``."""
    return HandledDeadLetters(entry.origins, not entry.hides_unroutable, ends, carried)


def list_topics_waiting_again(current: RestorePass, replays: Mapping[str, Sequence[HandledDeadLetters]]) -> list[str]:
    """The topics in which dead letters wait again, given the Redrives and dismissals of each."""
    affected = []
    for topic, of_topic in replays.items():
        groups = list_dead_letter_groups(current.context, current.cluster, topic)
        if has_waiting_again(of_topic, [frozenset(group.spec.topics) for group in groups]):
            affected.append(topic)
    return affected
