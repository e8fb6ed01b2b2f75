"""Calculates from the workers' positions how much of the primary a standby has copied."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.restore.frozen_plan import ArchiveHole, describe_holes
from sluice.plan.restore.missing_records_confirmation import name_holes
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.kept_topics import describe_kept_topics
from sluice.plan.standby.lost_records import (
    PRIMARY_LOSS,
    LossKeptCopy,
    assess_kept_copy,
    describe_ways_out,
    warn_of_kept_copies,
)
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.standby.topics import POSITIONS_LOST, RECREATED, explain_outdated, has_positions
from sluice.plan.text import name_items


@dataclass(frozen=True, kw_only=True)
class StandbyProgress:
    """The state of a standby's topics.

    Attributes:
        commit: the last archive commit that all following partitions have applied; None if no partition follows yet.
        oldest_commit: the same with the partitions that have stopped, or whose topics have left the archive.
        filling: the topics that are missing, or that are being copied from their start.
        outdated: the topics that are no true copies, with the reasons. All but the ``lost`` ones wait for a refill.
        holes: ranges with offsets that the primary has, but that the workers couldn't get from the archive.
        gaps: the same for offsets that the primary has deleted too.
        mixed: the topics to which a client of the standby has written.
        without_tail: the topics to which a failover has yet to append the tail of its restore point.
        kept: the topics that have left the archive without a confirmation from the primary.
        erasing: the topics that may still contain an erased key, and that a promotion waits for.
        lost: the topics of which the primary has lost records, and whose copies the standby keeps.
    """

    commit: int | None
    oldest_commit: int | None
    filling: Sequence[str]
    outdated: Mapping[str, str]
    holes: Sequence[ArchiveHole]
    gaps: Sequence[ArchiveHole]
    mixed: Sequence[str]
    without_tail: Sequence[str] = ()
    kept: Sequence[str] = ()
    erasing: Sequence[str] = ()
    lost: Mapping[str, LossKeptCopy] = field(default_factory=dict)

    def has_reached(self, commit: int) -> bool:
        """Whether every partition that can follow has applied this commit, and contains no erased key."""
        return not (self.filling or self.without_tail or self.erasing) and (
            self.commit is None or self.commit >= commit
        )

    def list_waits(self) -> list[str]:
        """The work that has to finish before any promotion."""
        waits = [f"{name_items('topic', self.filling, 'are')} still being filled"] if self.filling else []
        if self.erasing:
            waits.append(f"Sluice is still removing an erased key from {name_items('topic', self.erasing)}")
        return waits

    def list_differing(self) -> set[str]:
        """The filled topics whose copies may differ from the primary's topics."""
        return {*self.outdated, *self.kept, *(hole.topic for hole in self.holes)}

    def list_kept(self) -> list[str]:
        """The reasons against a switchover that come from ``kept`` and ``lost`` topics."""
        reasons = [describe_ways_out(self.lost.values())] if self.lost else []
        if unconfirmed := [name for name in self.kept if name not in self.lost]:
            reasons.append(describe_kept_topics(unconfirmed))
        return reasons

    def list_outdated(self) -> list[str]:
        """A message for each reason for which topics wait for a refill."""
        by_reason: dict[str, list[str]] = {}
        for name, reason in self.outdated.items():
            if name not in self.lost:
                by_reason.setdefault(reason, []).append(name)
        return [
            f"{name_items('topic', names)} may be missing records or differ from the primary, because {reason}"
            for reason, names in by_reason.items()
        ]

    def list_warnings(self) -> list[str]:
        """The known differences between the standby and the primary."""
        warnings = [*warn_of_kept_copies(self.lost.values()), *self.list_outdated()]
        if self.kept:
            warnings.append(
                f"{name_items('topic', self.kept)} left the archive, and may be missing records or may have been"
                " deleted on the primary"
            )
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
    topics = _select_continuable_topics(record, wanted, positions)
    filling = set(wanted.keys() - record.topics.keys())
    commits: list[int] = []
    for name, topic in topics.items():
        if _is_filling(topic, wanted.get(name), positions):
            filling.add(name)
        if name not in given_up:
            commits += _list_followed_commits(topic, positions)
    outdated = _explain_outdated_topics(topics, positions)
    for name in sorted(given_up):
        if name in wanted:
            outdated[name] = "the failover didn't wait for all records"
    lost = _assess_kept_copies(record, wanted, positions, outdated)
    outdated |= dict.fromkeys(lost, PRIMARY_LOSS)
    holes, gaps = _find_missing_ranges(topics, wanted, positions)
    return StandbyProgress(
        commit=min(commits, default=None),
        oldest_commit=_find_oldest_commit(record, positions),
        filling=sorted(filling.difference(given_up)),
        outdated=outdated,
        holes=holes,
        gaps=gaps,
        mixed=sorted(name for name, topic in record.topics.items() if topic.has_other_records),
        kept=sorted(name for name, topic in record.topics.items() if topic.archived_until),
        erasing=sorted(name for name, topic in record.topics.items() if topic.key_removal and name not in given_up),
        lost=lost,
    )


def _assess_kept_copies(
    record: StandbyRecord, wanted: Mapping[str, TopicAtPoint], positions: Positions, outdated: Mapping[str, str]
) -> dict[str, LossKeptCopy]:
    """The topics of which the primary has lost records, each with a reason that would otherwise cause a refill."""
    copies = {}
    for name in sorted({place.topic for place in record.losses}):
        topic = record.topics[name]
        reason = outdated.get(name, "")
        if name in wanted and wanted[name].topic_id != topic.source_id:
            reason = RECREATED
        elif not has_positions(topic, positions):
            reason = POSITIONS_LOST
        copies[name] = assess_kept_copy(topic, positions, "" if reason == PRIMARY_LOSS else reason)
    return copies


def _select_continuable_topics(
    record: StandbyRecord, wanted: Mapping[str, TopicAtPoint], positions: Positions
) -> dict[str, StandbyTopic]:
    """The topics that a worker can continue or that a restore point can fill again, sorted by name."""
    return {
        name: topic
        for name, topic in sorted(record.topics.items())
        if not topic.archived_until or name in wanted or has_positions(topic, positions)
    }


def _is_filling(topic: StandbyTopic, wanted: TopicAtPoint | None, positions: Positions) -> bool:
    """Whether a topic has to be replaced or extended, or has a partition that is being copied from its start."""
    if _needs_replacement(topic, wanted, positions):
        return not topic.losses
    if wanted is not None and len(wanted.ends) > len(topic.fills):
        return True
    for place in topic.places:
        note = positions[place].note
        if not note.commit and not note.outdated:
            return True
    return False


def _needs_replacement(topic: StandbyTopic, wanted: TopicAtPoint | None, positions: Positions) -> bool:
    return (wanted is not None and wanted.topic_id != topic.source_id) or not has_positions(topic, positions)


def _list_followed_commits(topic: StandbyTopic, positions: Positions) -> list[int]:
    """The archive commit that each of a topic's following partitions has applied."""
    if topic.losses and not has_positions(topic, positions):  # no worker gets it, and no refill will change that
        return []
    notes = [positions[place].note for place in topic.places if place in positions]
    return [topic.find_applied_commit(note) for note in notes if note.commit and not note.outdated]


def _explain_outdated_topics(topics: Mapping[str, StandbyTopic], positions: Positions) -> dict[str, str]:
    """The reason for each topic that is still in the archive, and that has stopped being a true copy."""
    reasons = {}
    for name, topic in topics.items():
        if not topic.archived_until and (why := explain_outdated(topic, positions)):
            reasons[name] = why
    return reasons


def _find_missing_ranges(
    topics: Mapping[str, StandbyTopic], wanted: Mapping[str, TopicAtPoint], positions: Positions
) -> tuple[list[ArchiveHole], list[ArchiveHole]]:
    """The ``holes`` and the ``gaps`` of `StandbyProgress`."""
    holes: list[ArchiveHole] = []
    gaps: list[ArchiveHole] = []
    for name, topic in topics.items():
        starts_on_primary = dict(enumerate(wanted[name].starts)) if name in wanted else {}
        for place in topic.places:
            missing = positions[place].note.missing if place in positions else None
            if missing is None:
                continue
            hole = ArchiveHole(name, topic.source_id, place.partition, *missing)
            if hole.end > starts_on_primary.get(place.partition, 0):
                holes.append(hole)
            else:
                gaps.append(hole)
    return holes, gaps


def _find_oldest_commit(record: StandbyRecord, positions: Positions) -> int | None:
    """The oldest archive commit that any partition has applied, or at which a kept copy has ended."""
    commits = []
    for topic in record.topics.values():
        commits += [topic.find_applied_commit(positions[place].note) for place in topic.places if place in positions]
        commits.append(topic.archived_until)
        # A kept copy isn't filled again if its positions are lost, so it has to count without them.
        commits += [loss.commit for loss in topic.losses.values()]
    return min(filter(None, commits), default=None)


def name_standby_holes(record: StandbyRecord, holes: Sequence[ArchiveHole]) -> str:
    """The entry of ``allowMissing`` that allows a switchover with exactly these holes."""
    commit = min(record.topics[hole.topic].fills[hole.partition].commit for hole in holes)
    return name_holes(record.archive_id, commit, holes)
