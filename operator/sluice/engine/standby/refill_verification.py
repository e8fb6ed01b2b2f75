"""Reads and decrypts everything that a refill would read, before the standby deletes its copy of the topic."""

import time
from collections.abc import Mapping, Sequence
from contextlib import aclosing
from datetime import timedelta
from typing import Final, NamedTuple

from sluice.archive.catalog.chunk_walk import DamagedOffsets
from sluice.archive.catalog.offsets_and_chunks import OffsetRanges
from sluice.archive.catalog.points import assess_topic
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.repository import ArchiveRepository
from sluice.engine.standby.copy_checks import TURN_SECONDS, RefillVerification
from sluice.engine.standby.fill_ranges import read_needed_starts
from sluice.engine.standby.step import StandbyPass
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, TopicAtPoint
from sluice.plan.standby.refill_obstacles import INCOMPLETE, describe_damaged_object
from sluice.worker.restore.chunk_reader import ChunkReader

_RETRY_EVERY: Final = timedelta(seconds=30)


class RefillFindings(NamedTuple):
    """The names of the ``verified`` topics, and the ``obstacles`` of others by name. The rest is still being read."""

    verified: set[str]
    obstacles: dict[str, str]


async def verify_refills(step: StandbyPass, newest: ArchiveCommit, topics: Sequence[TopicAtPoint]) -> RefillFindings:
    """Continue to check that the archive can supply all records of these ``topics``, before they are filled again.

    The topics are from the restore point in ``newest``. The check can take several reconciliations, so its progress is
    kept in ``step.known.checks.refills``. The progress of all other topics is dropped.
    """
    checks = step.known.checks
    checks.refills = {topic.topic_id: checks.refills.get(topic.topic_id) or RefillVerification() for topic in topics}
    if not topics:
        return RefillFindings(set(), {})
    try:
        obstacles = {}
        for topic in topics:
            archived = await assess_topic(step.repository.catalog, newest.number, topic)
            if archived.missing or archived.damaged:
                obstacles[topic.name] = INCOMPLETE
                checks.refills[topic.topic_id] = RefillVerification()
        findings = await _continue_reading(step, newest, [topic for topic in topics if topic.name not in obstacles])
    except DamagedArchiveError as error:  # the copies must remain usable for a failover
        return RefillFindings(set(), {topic.name: describe_damaged_object(error.name) for topic in topics})
    return RefillFindings(findings.verified, obstacles | findings.obstacles)


async def _continue_reading(step: StandbyPass, newest: ArchiveCommit, topics: Sequence[TopicAtPoint]) -> RefillFindings:
    """Read the topics' archived records for a limited time, and report the topics that are complete or damaged."""
    catalog = step.repository.catalog
    checks = step.known.checks.refills
    needed = await read_needed_starts(catalog, newest.point) if newest.point else {}
    starts = {}
    for topic in topics:
        for number, start in enumerate(topic.starts):
            place = PartitionId(topic.topic_id, number)
            starts[place] = needed.get(place, start)

    # The copy also has the records after the restore point, which a refill gets from the later commits.
    commits = newest, await catalog.read_commit(step.seen_commit)
    if step.is_due("damage", _RETRY_EVERY):
        step.note_done("damage")
        await _forget_repaired_damage(step.repository, commits[-1].number, starts, checks)

    for commit in commits:
        if not await _read_ranges(step.repository, commit.number, _list_unread(commit, starts, checks), checks):
            break
    unread = {place.topic_id for commit in commits for place in _list_unread(commit, starts, checks)}

    obstacles = {}
    for topic in topics:
        damage = checks[topic.topic_id].damage
        if damage is not None:
            obstacles[topic.name] = describe_damaged_object(next(iter(damage.objects), None))
    fully_read = {topic.name for topic in topics if topic.topic_id not in unread}
    return RefillFindings(fully_read - obstacles.keys(), obstacles)


def _list_unread(
    commit: ArchiveCommit, starts: Mapping[PartitionId, int], checks: Mapping[str, RefillVerification]
) -> dict[PartitionId, tuple[int, int]]:
    """The offsets up to an archive commit that remain to be read, in the topics without known damage."""
    ranges = {}
    for place, first_needed in starts.items():
        check = checks[place.topic_id]
        if check.damage is not None:
            continue
        start = max(first_needed, check.offsets.get(place, 0))
        end = commit.find_offset(place)
        if start < end:
            ranges[place] = (start, end)
    return ranges


async def _forget_repaired_damage(
    repository: ArchiveRepository, commit: int, starts: Mapping[PartitionId, int], checks: dict[str, RefillVerification]
) -> None:
    """Read the first needed offset of each damaged range again. If that works, reset the topic's entry in ``checks``.

    The whole verification of that topic starts again, because a repair can replace all of its objects. ``starts`` are
    the first offsets that a refill needs.
    """
    damaged = [check.damage for check in checks.values() if check.damage is not None]
    ranges = {}
    for damage in damaged:
        first_needed = max(damage.first, starts.get(damage.place, damage.end))
        if first_needed < damage.end:
            ranges[damage.place] = (first_needed, first_needed + 1)
    retries = {damage.place.topic_id: RefillVerification() for damage in damaged}
    await _read_ranges(repository, commit, ranges, retries)
    checks.update({topic_id: RefillVerification() for topic_id, check in retries.items() if check.damage is None})


async def _read_ranges(
    repository: ArchiveRepository, commit: int, ranges: OffsetRanges, checks: Mapping[str, RefillVerification]
) -> bool:
    """Read these ranges from the archive as a worker would, and return False if the time for this turn ran out first.

    ``checks`` is updated in place, by topic id, with the offsets that were reached and the first damage that was found.
    """
    if not ranges:
        return True
    walk = await repository.catalog.walk_for_restore(ranges, commit)
    reader = ChunkReader(repository, walk, lambda chunk: checks[chunk.place.topic_id].damage is None)
    deadline = None
    async with aclosing(reader.read()) as groups:
        async for group in groups:
            # The turn starts only now, because finding the first chunk can take a long time.
            deadline = deadline or time.monotonic() + TURN_SECONDS
            for part in group:
                if isinstance(part, DamagedOffsets):
                    check = checks[part.place.topic_id]
                    check.damage = check.damage or part
                    walk.drop(part.place)
                else:
                    chunk = part[0]
                    checks[chunk.place.topic_id].offsets[chunk.place] = chunk.end
            if time.monotonic() > deadline:
                return False
    for place, (_, end) in ranges.items():
        checks[place.topic_id].offsets[place] = end
    return True
