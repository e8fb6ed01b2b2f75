"""The confirmation of a restore that lacks records: the ``allowMissing`` entries, and the messages that ask for them.

An entry names a damaged object, a day's folder of packs, or holes. A *hole* is a range of offsets that Kafka had at the
restore point, and that the archive lacks. There can be one in each partition, so one entry names all holes of a point
by their hash. `plan.archive.incomplete_archives` has the entries for missing commits and amendments.
"""

import json
import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Final, NamedTuple

from sluice.api.restore import RestoreFrom
from sluice.manifests.names import content_hash
from sluice.plan.archive.incomplete_archives import REPEAT_REQUESTS
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import ArchiveHole, RestorePlan, TopicCoverage, describe_holes
from sluice.plan.restore.progress import Positions
from sluice.plan.text import describe_partitions, format_count, join_some, name_items

_HOLES: Final = re.compile(r"offsets/(\d{1,18})/[0-9a-f]+")
LEFT_BEHIND: Final = "topics/"
"""The prefix of entries for topics that aren't archived, and that a switchover may leave on the primary."""
_MOST_LISTED: Final = 200
"""Damaged objects in the status. Each partition may wait for another one."""


class MissingConfirmation(NamedTuple):
    """The ``entries`` that ``allowMissing`` lacks, and the message that asks for them."""

    entries: list[str]
    message: str


def list_allowed_objects(spec: RestoreFrom) -> tuple[str, ...]:
    """The objects and folders that workers pass over if they are damaged."""
    entries = {entry for entry in spec.allow_missing or () if not entry.startswith(LEFT_BEHIND)}
    return tuple(sorted(entry for entry in entries if not _HOLES.fullmatch(entry)))


def name_holes(archive_id: str, commit: int, holes: Collection[ArchiveHole]) -> str:
    """The entry for the holes of the restore point in ``commit``."""
    return f"offsets/{commit}/{content_hash([archive_id, sorted(holes)])}"


def parse_named_commit(entry: str) -> int | None:
    """The commit whose holes an entry names; None for the name of an object."""
    found = _HOLES.fullmatch(entry)
    return int(found[1]) if found else None


def are_within(holes: Collection[ArchiveHole], named: Collection[ArchiveHole]) -> bool:
    """Whether each offset of ``holes`` is in a hole that was ``named``."""
    ranges: dict[tuple[str, int], list[ArchiveHole]] = {}
    for hole in named:
        ranges.setdefault((hole.topic_id, hole.partition), []).append(hole)
    return all(
        any(
            allowed.first <= hole.first and hole.end <= allowed.end
            for allowed in ranges.get((hole.topic_id, hole.partition), ())
        )
        for hole in holes
    )


def ask_for_holes(spec: RestoreFrom, plan: RestorePlan, entry: str) -> MissingConfirmation | None:
    """The confirmation that a plan lacks, whose holes ``entry`` names; None if it has none, or they are allowed."""
    if not plan.holes or entry in (spec.allow_missing or ()):
        return None
    return MissingConfirmation(
        [entry],
        f"the archive is missing {format_count(plan.missing, 'offset')} that Kafka had at the restore point:"
        f" {describe_holes(plan.holes)}. They were never archived, have expired, or were given up because of a lost"
        f" archive commit. Choose another restore point or, to restore all other records, {_ask_for([entry])}",
    )


def ask_for_further_holes(spec: RestoreFrom, plan: RestorePlan, positions: Positions) -> MissingConfirmation | None:
    """The confirmation that a copied restore lacks, for offsets that have expired in the archive since it was planned.

    A plan without a list of holes was accepted by a release that asked for no confirmation, so its result only warns.
    """
    if plan.holes is None:
        return None
    planned: Counter[TopicPartition] = Counter()
    for hole in plan.holes:
        planned[TopicPartition(hole.topic, hole.partition)] += hole.end - hole.first
    further = Counter({place: position.counts.expired for place, position in positions.items()}) - planned
    entry = f"offsets/{plan.commit}/{content_hash([plan.archive_id, sorted(further.items())])}"
    if not further or entry in (spec.allow_missing or ()):
        return None
    return MissingConfirmation(
        [entry],
        f"{format_count(further.total(), 'offset')} of {describe_partitions(sorted(further))} expired from the archive"
        f" during the restore. All other records are restored. To finish without these offsets, {_ask_for([entry])}",
    )


def ask_for_damage(spec: RestoreFrom, positions: Positions) -> MissingConfirmation | None:
    """The confirmation that a running restore lacks, for the damaged objects at which workers have stopped; or None.

    An entry of ``allowMissing`` allows an object either by its name or by the directory that contains it.
    """
    allowed = frozenset(list_allowed_objects(spec))
    stopped = {
        place: damage.name
        for place, position in positions.items()
        if (damage := position.damage) and allowed.isdisjoint((damage.name, f"{damage.name.rpartition('/')[0]}/"))
    }
    if not stopped:
        return None
    names = sorted(set(stopped.values()))
    # A day has thousands of packs, and a partition notices only one at a time.
    days = sorted({json.dumps(f"{name.rpartition('/')[0]}/") for name in names if name.startswith("packs/")})
    for_days = f". To skip all damaged packs of a whole day, add {join_some(days)} instead" if days else ""
    return MissingConfirmation(
        names[:_MOST_LISTED],
        f"the archive's {name_items('object', names, 'are')} missing or damaged, so the restore of"
        f" {describe_partitions(sorted(stopped))} is waiting. Put {'it' if len(names) == 1 else 'them'} back from a"
        f" copy of the bucket or, to restore all other records, {_ask_for(names)}{for_days}",
    )


def offer_to_skip_object(name: str) -> str:
    """The alternative to an earlier restore point, if a recent commit is missing a pack, a listing or a keyring."""
    day = (
        f", or {json.dumps(name.rpartition('/')[0] + '/')} for all packs of that day"
        if name.startswith("packs/")
        else ""
    )
    return (
        f"To use the newest restore point instead, and give up the records that need the missing object, add"
        f" {json.dumps(name)}{day}"
    )


def ask_for_tail(spec: RestoreFrom, commit: int, pack: str) -> MissingConfirmation | None:
    """The confirmation to restore the point in ``commit`` without its tail, whose ``pack`` is damaged; or None."""
    entry = f"tail/{commit}"
    if entry in (spec.allow_missing or ()):
        return None
    return MissingConfirmation(
        [entry],
        f"the archive's object {pack} is missing or damaged. It contains a part of the restore point's tail, which"
        " consists of the committed records behind open transactions. Put the object back from a copy of the bucket."
        " Without the tail, the affected partitions end before those transactions, and all consumer groups go back to"
        f" their offsets of that time. To restore without the tail, {_ask_for([entry])}",
    )


def warn_of_known_damage(plan: RestorePlan, coverage: Mapping[str, TopicCoverage]) -> list[str]:
    """A warning about the offsets that a verification couldn't read. Their objects may have been put back since."""
    places = [TopicPartition(t.name, n) for t in plan.topics for n in sorted(coverage[t.source_id].damaged)]
    if not places:
        return []
    return [
        (
            f"a verification found damaged objects that contain records of {describe_partitions(places)}. Put these "
            "objects back from a copy of the bucket. Otherwise, the restore will pause when it reaches them, until "
            "you list them in spec.restoreFrom.allowMissing"
        )
    ]


def warn_of_missing_records(plan: RestorePlan, positions: Positions) -> list[str]:
    """Warnings about the offsets that workers have passed over for damage, and about what any loss means."""
    damaged = {place: position.counts for place, position in sorted(positions.items()) if position.counts.invalid}
    warnings = []
    if damaged:
        offsets = format_count(sum(counts.invalid for counts in damaged.values()), "offset")
        names = sorted({sample.reason for counts in damaged.values() for sample in counts.samples})
        firsts = [f"{sample.offset} of {place}" for place, counts in damaged.items() for sample in counts.samples]
        warnings.append(
            f"the restore skipped {offsets} of {describe_partitions(list(damaged))} from the damaged"
            f" {name_items('object', names)}. The gaps start at the original offsets {join_some(firsts)}"
        )
        if REPEAT_REQUESTS not in plan.warnings:
            warnings.append(REPEAT_REQUESTS)
    return warnings + _warn_of_incomplete_topics(plan, positions)


def _warn_of_incomplete_topics(plan: RestorePlan, positions: Positions) -> list[str]:
    """Warnings about the effect of missing records in compacted topics, and in Sluice's own topics."""
    lacking = {
        place.topic for place, position in positions.items() if position.counts.invalid or position.counts.expired
    }
    warnings = []
    if names := [topic.name for topic in plan.topics if topic.is_compacted and topic.name in lacking]:
        warnings.append(
            f"the compacted {name_items('topic', names, 'are')} missing records, so keys may be missing or have an"
            " older value, and deleted keys may have reappeared"
        )
    if names := [topic.name for topic in plan.topics if topic.is_journal and topic.name in lacking]:
        warnings.append(
            f"Sluice's own {name_items('topic', names, 'are')} missing records, so audit entries, revocations and the"
            " history of completed replays may be incomplete. Check which Users were revoked, and which ReplayJobs"
            " would run again"
        )
    return warnings


def _ask_for(entries: Sequence[str]) -> str:
    named = ", ".join(map(json.dumps, entries)) if len(entries) <= 3 else "the entries of status.restore.missing"
    return f"add {named} to spec.restoreFrom.allowMissing"
