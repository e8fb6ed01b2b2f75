"""The part of the primary that a standby has, judged by its workers' positions."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.restore.frozen_plan import ArchiveHole, describe_holes
from sluice.plan.restore.missing_records_confirmation import name_holes
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.topics import explain_outdated
from sluice.plan.text import name_items


@dataclass(frozen=True)
class StandbyProgress:
    """The state of a standby's topics.

    Attributes:
        commit: the last archive commit that all following partitions have applied; None if no partition follows yet.
        oldest_commit: the same with the partitions that have stopped.
        filling: the topics that are missing, or that are being copied from their start.
        outdated: the topics that wait until the archive can fill them again, with the reasons.
        holes: ranges with offsets that the primary has, but that the workers couldn't get from the archive.
        gaps: the same for offsets that the primary has deleted too.
        mixed: the topics to which a client of the standby has written.
        without_tail: the topics to which a failover has yet to append the tail of its restore point.
    """

    commit: int | None
    oldest_commit: int | None
    filling: Sequence[str]
    outdated: Mapping[str, str]
    holes: Sequence[ArchiveHole]
    gaps: Sequence[ArchiveHole]
    mixed: Sequence[str]
    without_tail: Sequence[str] = ()

    def has_reached(self, commit: int) -> bool:
        """Whether every partition that can follow has applied this commit."""
        return not self.filling and not self.without_tail and (self.commit is None or self.commit >= commit)

    def list_outdated(self) -> list[str]:
        """A message for each reason for which topics are outdated."""
        by_reason: dict[str, list[str]] = {}
        for name, reason in self.outdated.items():
            by_reason.setdefault(reason, []).append(name)
        return [
            f"{name_items('topic', names)} may be missing records or differ from the primary, because {reason}"
            for reason, names in by_reason.items()
        ]

    def list_warnings(self) -> list[str]:
        """The known differences between the standby and the primary."""
        warnings = self.list_outdated()
        if self.holes:
            warnings.append(
                f"the archive didn't have all records in the primary's offsets {describe_holes(self.holes)}, so this"
                " cluster doesn't have them either"
            )
        if self.gaps:
            warnings.append(
                f"records in the primary's offsets {describe_holes(self.gaps)} never reached this cluster. The primary"
                " has deleted these records too"
            )
        if self.mixed:
            warnings.append(f"{name_items('topic', self.mixed, 'contain')} records that a client wrote to the standby")
        return warnings


def assess_progress(
    record: StandbyRecord, wanted: Mapping[str, TopicAtPoint], positions: Positions, given_up: Collection[str] = ()
) -> StandbyProgress:
    """Compare the standby's topics with the ``wanted`` ones of the newest restore point.

    A failover doesn't wait for the topics that the user has ``given_up``, so these count as outdated.
    """
    filling = set(wanted.keys() - record.topics.keys())
    commits, outdated, holes, gaps = list[int](), dict[str, str](), list[ArchiveHole](), list[ArchiveHole]()
    for name, topic in sorted(record.topics.items()):
        at_point = wanted.get(name)
        if at_point is not None and (at_point.topic_id != topic.source_id or len(at_point.ends) > len(topic.fills)):
            filling.add(name)
        if why := explain_outdated(topic, positions):
            outdated[name] = why
        starts = dict(enumerate(at_point.starts if at_point else ()))
        for place in topic.places:
            note = positions[place].note if place in positions else None
            if note is None or not (note.commit or note.outdated):
                filling.add(name)
            elif not note.outdated and name not in given_up:
                commits.append(topic.find_applied_commit(note))
            if note is not None and note.missing is not None:
                hole = ArchiveHole(name, topic.source_id, place.partition, *note.missing)
                (holes if hole.end > starts.get(place.partition, 0) else gaps).append(hole)
    mixed = sorted(name for name, topic in record.topics.items() if topic.has_other_records)
    outdated |= {name: "the failover didn't wait for all records" for name in sorted(given_up) if name in wanted}
    applied = [
        topic.find_applied_commit(positions[place].note)
        for topic in record.topics.values()
        for place in topic.places
        if place in positions
    ]
    oldest = min(filter(None, applied), default=None)
    return StandbyProgress(
        min(commits, default=None), oldest, sorted(filling.difference(given_up)), outdated, holes, gaps, mixed
    )


def name_standby_holes(record: StandbyRecord, holes: Sequence[ArchiveHole]) -> str:
    """The entry of ``allowMissing`` that allows a switchover with exactly these holes."""
    commit = min(record.topics[hole.topic].fills[hole.partition].commit for hole in holes)
    return name_holes(record.archive_id, commit, holes)
