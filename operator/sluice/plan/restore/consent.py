"""The consent to a restore that lacks records: the entries of ``allowMissing``, and the messages that ask for them.

An entry names a damaged object, a day's folder of packs, or holes. A *hole* is a range of offsets that Kafka had at the
restore point, and that the archive lacks. There can be one in each partition, so one entry names all holes of a point
by their hash.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from sluice.api.restore import RestoreFrom
from sluice.manifests.names import content_hash
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import ArchiveHole, RestorePlan, describe_holes
from sluice.plan.restore.progress import Positions
from sluice.plan.text import describe_partitions, format_count

_HOLES: Final = re.compile(r"offsets/(\d{1,18})/[0-9a-f]+")


class MissingConsent(NamedTuple):
    """The ``entries`` that ``allowMissing`` lacks, and the message that asks for them."""

    entries: list[str]
    message: str


def list_allowed_objects(spec: RestoreFrom) -> tuple[str, ...]:
    """The objects and folders that workers pass over if they are damaged."""
    return tuple(sorted({entry for entry in spec.allow_missing or () if not _HOLES.fullmatch(entry)}))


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
        any(one.first <= hole.first and hole.end <= one.end for one in ranges.get((hole.topic_id, hole.partition), ()))
        for hole in holes
    )


def ask_for_holes(spec: RestoreFrom, plan: RestorePlan, entry: str) -> MissingConsent | None:
    """The consent that a plan lacks, whose holes ``entry`` names; None if it has none, or they are allowed."""
    if not plan.holes or entry in (spec.allow_missing or ()):
        return None
    return MissingConsent(
        [entry],
        f"the archive lacks {format_count(plan.missing, 'offset')} that Kafka had at the restore point:"
        f" {describe_holes(plan.holes)}. They were never archived, or have expired. Choose another point, or restore"
        f" all other records: {_ask_for([entry])}",
    )


def ask_for_further_holes(spec: RestoreFrom, plan: RestorePlan, positions: Positions) -> MissingConsent | None:
    """The consent that a copied restore lacks, for offsets that have expired in the archive since it was planned.

    A plan without a list of holes was accepted by a release that asked for no consent, so its result only warns.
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
    return MissingConsent(
        [entry],
        f"{format_count(further.total(), 'offset')} of {describe_partitions(sorted(further))} expired in the archive"
        f" during the restore. All other records are restored. To finish without these offsets, {_ask_for([entry])}",
    )


def _ask_for(entries: Sequence[str]) -> str:
    named = ", ".join(map(json.dumps, entries)) if len(entries) <= 3 else "the entries of status.restore.missing"
    return f"add {named} to spec.restoreFrom.allowMissing"
