"""Measures a standby's offset map, and the topics that prevent trimming it. `plan.standby.map_size` has the rule."""

from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Final

from sluice.engine.standby.step import StandbyPass
from sluice.journal.offset_map import find_needing_older_half
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.partition_sizes import read_partition_sizes
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.map_size import is_worth_refilling, list_large_map_partitions, warn_of_waiting_refills
from sluice.plan.standby.progress import assess_progress
from sluice.plan.standby.promotion import find_wanted_promotion

_EVERY: Final = timedelta(hours=1)
_RECENT_MS: Final = 120_000


async def find_topics_enlarging_map(step: StandbyPass, wanted: Mapping[str, TopicAtPoint]) -> set[str]:
    """The topics to fill again now, so that the next trimming frees at least half of a large partition of the map.

    The offset map translates the primary's offsets to the standby's. Its old entries can't be trimmed while a topic
    still needs them, and a topic that is copied again no longer does. The topics are searched once an hour, and
    remembered by id until they are replaced. Unless the primary reports a recent verification, they only cause a
    warning.
    """
    checks = step.known.checks
    topics = step.record.topics
    is_verified = step.handover.primary is not None and step.handover.primary.is_recently_verified
    is_due = step.is_due("map size", _EVERY, is_verified)
    checks.enlarging_map &= {topic.target_id for topic in topics.values()}
    if not (is_due or checks.enlarging_map) or not await _can_afford_refill(step, wanted):
        return set()
    if is_due:
        step.note_done("map size", is_verified)  # first, so that an error here doesn't keep the standby from following
        checks.enlarging_map = set()
        names = await _find_worth_refilling(step, wanted)
        step.known.warnings["map size"] = [] if is_verified else warn_of_waiting_refills(names)
        checks.enlarging_map = {topics[name].target_id for name in names if is_verified}
    return {name for name, topic in topics.items() if topic.target_id in checks.enlarging_map}


async def _find_worth_refilling(step: StandbyPass, wanted: Mapping[str, TopicAtPoint]) -> set[str]:
    """The topics that keep the older half of a large partition of the offset map in use, if a refill is worth it."""
    admin = step.current.admin
    record = step.record
    names = set[str]()
    copied = {topic.target_id: topic for topic in record.topics.values() if not topic.is_journal}
    map_sizes = await _read_sizes(admin, [OFFSET_MAP_TOPIC])
    for map_partition, map_bytes in list_large_map_partitions(map_sizes).items():
        starts_on_primary = {
            record.mapped[place]: start
            for topic in copied.values()
            if topic.name in wanted
            for place, start in zip(topic.places, wanted[topic.name].starts, strict=False)
        }
        needing_partitions = await find_needing_older_half(admin, map_partition, starts_on_primary)
        needing = {copied[partition.topic_id].name for partition in needing_partitions}
        if not needing:
            continue
        topics = [record.topics[name] for name in needing]
        if is_worth_refilling(topics, await _read_sizes(admin, needing), map_bytes):
            names |= needing
    return names


async def _can_afford_refill(step: StandbyPass, wanted: Mapping[str, TopicAtPoint]) -> bool:
    """A true copy is given up only while recent records are arriving, and no promotion is requested."""
    current = step.current
    if step.record.losses:  # a copy that is kept for the primary's loss needs its old entries in any case
        return False
    progress = assess_progress(step.record, wanted, step.positions)
    if not current.readiness.can_copy or progress.filling or find_wanted_promotion(current.restore_from, step.record):
        return False
    applied = await step.read_point_before(progress.commit)
    return applied is not None and current.context.archives.read_clock_ms() - applied.point.time_ms < _RECENT_MS


async def _read_sizes(admin: KafkaAdmin, names: Iterable[str]) -> dict[TopicPartition, int]:
    topics = await admin.describe_topics(sorted(names))
    return await read_partition_sizes(
        admin, {TopicPartition(name, each.id): each for name, topic in topics.items() for each in topic.partitions}
    )
