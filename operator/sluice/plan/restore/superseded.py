"""Superseded records of compacted topics: which of them a restore leaves out, and what users are told about that."""

from collections.abc import Collection, Mapping
from typing import Final

from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.restore.compaction_limits import CompactionLimits
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.inherited_defaults import drop_lower_limits
from sluice.plan.restore.progress import Positions
from sluice.plan.text import describe_partitions, name_items

COMPACTION_LAG: Final = "min.compaction.lag.ms"
DELETE_RETENTION: Final = "delete.retention.ms"
_KAFKAS_DEFAULTS: Final = {COMPACTION_LAG: "0", DELETE_RETENTION: "86400000"}


def choose_compaction_limits(
    plan: RestorePlan, new_configs: Mapping[str, Mapping[str, str]], held: Collection[str]
) -> dict[str, CompactionLimits]:
    """The limits for leaving out superseded records, for each compacted topic by its id in the archive.

    The ``held`` topics keep all records. Where a topic has no setting, the longer of the old default and the value in
    ``new_configs`` counts, as it will after the restore.
    """
    limits = {}
    for topic in plan.topics:
        if topic.is_compacted and topic.name not in held:
            new = {**_KAFKAS_DEFAULTS, **new_configs.get(topic.name, {})}
            config = {**new, **drop_lower_limits(plan.defaults, new), **topic.config}
            lag, retention = int(config[COMPACTION_LAG]), int(config[DELETE_RETENTION])
            day = format_key_day(max(0, plan.point_ms - lag - retention))
            limits[topic.source_id] = CompactionLimits(plan.point_ms - lag if lag > 0 else None, day)
    return limits


def warn_of_superseded(plan: RestorePlan, positions: Positions) -> list[str]:
    """Warnings about compacted topics that have more records than Kafka had, or that lack keys after an early end."""
    warnings = []
    if crowded := sorted(place for place, position in positions.items() if position.note.has_too_many_keys):
        warnings.append(
            f"workers of an earlier release couldn't track all keys of {describe_partitions(crowded)}, so they also "
            "restored some superseded records (older values of a key). Kafka's log compaction will remove these records"
        )
    unfinished = {
        place for place, (_, end) in plan.ranges.items() if place not in positions or positions[place].offset < end
    }
    if names := [topic.name for topic in plan.topics if topic.is_compacted and not unfinished.isdisjoint(topic.places)]:
        warnings.append(
            f"the compacted {name_items('topic', names, 'are')} missing every key whose latest record hadn't been"
            " restored yet, because a restore skips the earlier records of each key"
        )
    return warnings
