"""The topics with an application's state, which a standby copies only up to the ends of a restore point.

The groups' offsets come from a restore point. With a newer changelog, an application would count records twice, and
with newer offsets of Kafka Connect, a connector would skip records. Kafka can't remove the end of a log.
"""

from collections.abc import Callable, Iterator, Mapping

from sluice.plan.archive.application_topics import list_state_topics
from sluice.plan.archive.commits import ArchiveCommit, GapCause, PartitionId, RestorePoint
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.text import name_items


def list_passing_partitions(commit: ArchiveCommit, ends: Mapping[PartitionId, int]) -> set[PartitionId]:
    """The partitions that are archived beyond their ``ends`` as of this commit."""
    return {place for place, end in ends.items() if commit.find_offset(place) > end}


def list_rewritten_partitions(commit: ArchiveCommit) -> set[PartitionId]:
    """The partitions whose earlier records this commit corrects, so that a fill must not end before it."""
    with_gaps = {gap.place for gap in commit.gaps if gap.cause is not GapCause.EXPIRED}
    return with_gaps | {chunk.place for chunk in commit.chunks if chunk.base}


def list_newer_state(record: StandbyRecord, positions: Positions, point: RestorePoint) -> list[str]:
    """The topics with state that the standby had copied before it knew that they must end at a restore point."""
    return _list_topics(record, positions, point, lambda _, copied, end: copied > end)


def warn_of_newer_state(record: StandbyRecord, positions: Positions, point: RestorePoint) -> list[str]:
    """The warning about the topics of `list_newer_state`."""
    names = list_newer_state(record, positions, point)
    if not names:
        return []
    message = (
        f"{name_items('topic', names, 'contain')} state that is newer than the consumer groups' offsets, because the"
        " standby had already copied it. Kafka Streams may count records twice, and a source connector may skip"
        " records. Rebuild that state from the application's input"
    )
    return [message]


def warn_of_omitted_state(
    record: StandbyRecord, positions: Positions, point: RestorePoint, last: ArchiveCommit
) -> list[str]:
    """A note on the topics that end at the restore point, although the ``last`` commit has more."""
    names = _list_topics(record, positions, point, lambda place, copied, end: copied == end < last.find_offset(place))
    if not names:
        return []
    message = (
        f"the archive has later records of {name_items('topic', names)}. The failover left them out, so that the"
        " applications' state matches the consumer groups' offsets. Don't replay these records"
    )
    return [message]


def warn_of_unmatched_state(record: StandbyRecord) -> list[str]:
    """The warning for an abandoned standby whose groups couldn't be set a last time."""
    names = record.list_state_topics()
    message = (
        f"the state in {name_items('topic', names)} may be newer than the consumer groups' offsets, because Sluice"
        " couldn't set these offsets from the last restore point. Kafka Streams may count records twice"
    )
    return [message] if names else []


def _list_topics(
    record: StandbyRecord, positions: Positions, point: RestorePoint, fits: Callable[[PartitionId, int, int], bool]
) -> list[str]:
    compared = _compare_ends(record, positions, point)
    return sorted({name for name, place, copied, end in compared if fits(place, copied, end)})


def _compare_ends(
    record: StandbyRecord, positions: Positions, point: RestorePoint
) -> Iterator[tuple[str, PartitionId, int, int]]:
    """Each partition with state: its topic's name, its id, the offset up to which it is copied, and the point's end.

    A copy that is kept for the primary's loss is left out, because the restore point's offsets belong to another log.
    """
    state = list_state_topics(point)
    for at_point in point.topics:
        topic = record.topics.get(at_point.name)
        if topic is None or topic.source_id != at_point.topic_id or topic.source_id not in state:
            continue
        for place, end in zip(topic.places, at_point.ends, strict=False):
            if place in positions and place not in record.losses:
                yield topic.name, PartitionId(topic.source_id, place.partition), positions[place].offset, end
