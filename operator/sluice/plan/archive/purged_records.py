"""Records that Kafka Streams deletes from its repartition topics before the archive writer has fetched them.

Streams *purges* the records below its committed offset, every 30 seconds by default. Their effect is then in its
changelogs and its output, so no later restore point needs them. The writer covers their offsets with an empty chunk, as
it does for aborted records. Readers therefore find nothing missing, and a partition's chunks remain one run.

A restore point that was proposed before the purge may still need the records, because its group is at an earlier
offset. The writer drops such a point.
"""

from collections.abc import Mapping
from typing import Final

from sluice.plan.streams_applications import list_possible_owners
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

MOST_DROPPED_POINTS: Final = 5
"""After so many in a row, points are kept with gaps until one is whole, so that one application can't stop them all."""


def find_owner_offset[P](groups: Mapping[str, Mapping[P, int]], topic: str, place: P) -> int:
    """The offset below which a repartition topic's own group has processed the partition ``place``, or else 0."""
    committed = (groups.get(owner, {}) for owner in list_possible_owners(topic))
    return min((offsets[place] for offsets in committed if place in offsets), default=0)


def warn_of_purged_records(topic: str) -> list[ReplayWarning]:
    """A warning for those who read a repartition topic's history, since the archive records no gap for a purge."""
    return [warn_of_repartition_topic(topic)] if list_possible_owners(topic) else []


@warning_sentence(WarningCode.PURGED_RECORDS)
def warn_of_repartition_topic(topic: str) -> str:
    """An application may have deleted records before they were archived."""
    return (
        f"topic {topic} is named like a repartition topic of Kafka Streams. The archive doesn't contain records"
        " that the application processed and deleted before they were archived, and doesn't report them as gaps"
    )
