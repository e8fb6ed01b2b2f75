"""Reads from Kafka what the plan of a Rewind, or of its undo, needs: the group and the bounds of its partitions."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

from sluice.api.replay_rewind import Rewind
from sluice.engine.group.next_record import pass_gap
from sluice.engine.group.start_by_time import starts_by_time
from sluice.journal.rewind_positions import MarkedPositions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import (
    PartitionBounds,
    RewindInput,
    RewindPlan,
    Topics,
    partition_exists,
    rewind_partitions,
    untouched_partitions,
)
from sluice.plan.times import round_to_ms

_MOST_MARKERS: Final = 100
"""A group that is further behind is taken to have unread records, so that a lagging group costs no reads."""


async def observe_rewind(
    admin: KafkaAdmin,
    rewind: Rewind,
    found: MarkedPositions,
    snapshot: Snapshot | None,
    declared: Iterable[str] = (),
    *,
    times: bool = True,
) -> RewindInput:
    """Observe a group and the partitions that a Rewind concerns. ``found`` has the group's present offsets.

    Without ``times``, the Rewind's target time isn't looked up, which reads no records and suffices for a check.

    Raise `KafkaRefusedError` if Sluice may not describe a topic that the Rewind lists. If it lists none, the
    ConsumerGroup's ``declared`` topics are checked, because Kafka silently leaves such a topic out of a group's
    offsets.
    """
    positions = found.positions
    names = {place.topic for place in positions}
    if snapshot:
        names |= {place.topic for place in snapshot.positions}

    def places(topics: Topics) -> Sequence[TopicPartition]:
        untouched = untouched_partitions(rewind, positions, snapshot, topics)
        return [*rewind_partitions(rewind, positions, snapshot, topics), *untouched]

    time_ms = None if rewind.to.time is None or not times else round_to_ms(rewind.to.time)
    named = names | ({topic.topic for topic in rewind.topics} or set(declared))
    observed = await _observe(admin, rewind.group, found, named, places, time_ms, snapshot)
    return await _pass_markers(admin, observed) if rewind.only_back and observed.group.empty else observed


async def _pass_markers(admin: KafkaAdmin, observed: RewindInput) -> RewindInput:
    """Find out where a group that is just before the requested time has only transaction markers left until then."""
    bounds = dict(observed.bounds)
    for place, of_place in observed.bounds.items():
        if of_place.at_time is None or place not in observed.positions:
            continue
        goal = of_place.stable if of_place.at_time.offset is None else of_place.at_time.offset
        position = max(observed.positions[place], of_place.start)
        if 0 < goal - position <= _MOST_MARKERS:
            reached, _ = await pass_gap(admin, observed.topics, place, position)
            bounds[place] = replace(of_place, first_unread=reached)
    return replace(observed, bounds=bounds)


async def observe_for_undo(admin: KafkaAdmin, done: RewindPlan, found: MarkedPositions) -> RewindInput:
    """Observe the group, and the partitions that the Rewind ``done`` has moved, in order to plan its undo."""

    def places(topics: Topics) -> Sequence[TopicPartition]:
        return [move.place for move in done.moved if partition_exists(move.place, topics)]

    return await _observe(admin, done.group, found, done.topic_ids, places, None, None)


async def _observe(
    admin: KafkaAdmin,
    name: str,
    found: MarkedPositions,
    names: Iterable[str],
    places: Callable[[Topics], Sequence[TopicPartition]],
    time_ms: int | None,
    snapshot: Snapshot | None,
) -> RewindInput:
    """Read the members of the group ``name``, and the offset bounds of its partitions in the topics ``names``.

    ``places`` selects the partitions once the topics are described. If ``time_ms`` is set, the offset for that time is
    looked up too.
    """
    group = (await admin.describe_groups([name]))[name]
    members, topics = await asyncio.gather(admin.group_members(group), admin.describe_topics(sorted(names)))
    chosen = places(topics)
    starts, latest = await asyncio.gather(admin.earliest_offsets(chosen, topics), admin.latest_offsets(chosen, topics))
    ends = {place: latest[place] for place in chosen}
    times = {} if time_ms is None else await starts_by_time(admin, time_ms, ends, topics)
    # Read last, so that it is below the high watermark only if a transaction is open.
    stable = await admin.stable_offsets(chosen, topics)
    for place, at_time in times.items():
        if (
            at_time.offset is None
        ):  # the group moves to the end, but not past a record that has arrived since the lookup
            stable[place] = min(stable[place], latest[place])
    bounds = {
        place: PartitionBounds(
            start=starts[place],
            stable=max(starts[place], stable[place]),
            latest=max(latest[place], stable[place]),
            at_time=times.get(place),
        )
        for place in chosen
    }
    return RewindInput(
        group=group,
        members=members,
        positions=found.positions,
        topics=topics,
        bounds=bounds,
        snapshot=snapshot,
        metadata=found.metadata,
    )
