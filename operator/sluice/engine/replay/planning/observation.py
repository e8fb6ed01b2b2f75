"""Observation of a replay's source and target, as input of its plan."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.engine.replay.archive import OpenedSource
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.planning.active_producers import live_writers
from sluice.engine.replay.planning.archived_log import ArchivedLog
from sluice.engine.replay.target_settings import read_own_settings
from sluice.engine.runtime.archived_records import find_archive_with
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import RewindLedger
from sluice.journal.snapshot_lookup import look_up_snapshots
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, name_cluster_in_errors
from sluice.kafka.offset_at_time import find_undated_partitions
from sluice.kafka.range_end import EndCandidate, measure_logs, read_range_ends
from sluice.plan.group.snapshot_choice import Snapshots
from sluice.plan.kafka_types import OffsetAndTime, TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import TimeBounds, is_dated
from sluice.plan.replay.planning.deleted_start import find_deleted_records
from sluice.plan.replay.planning.frozen_plan import lookup_times, requested_range
from sluice.plan.replay.planning.plan_input import (
    NO_LIMIT,
    SOURCE_CONFIGS,
    TARGET_CONFIGS,
    OpenTransaction,
    PlanInput,
    SourcePartition,
    TargetTopic,
    find_last_end,
    timestamp_limit,
)
from sluice.plan.replay.planning.range import AskedBounds, explain_refused_range, partition_numbers, range_snapshots
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.selection import remembers_ids
from sluice.plan.replay.planning.topics import dead_letter_topic
from sluice.plan.settings.temporary_topic_overrides import OwnSettings
from sluice.plan.times import round_to_ms
from sluice.plan.warnings.warning_codes import ReplayWarning

_TOPIC_RETRY: Final = 5.0


async def known_snapshots(
    kafkas: ReplayClusters, job: ReplayJob, fence: Callable[[], None], now: datetime
) -> Snapshots:
    """Look up the consumer group snapshots that a replay's range uses as bounds, in the source cluster."""
    named = {name for part in job.spec.parts for name in range_snapshots(part.source.range)}
    if not named:
        return {}
    with name_cluster_in_errors(kafkas.source_label):
        admin = await kafkas.source()
        return await look_up_snapshots(
            RewindLedger(Ledger(admin, fence)), SnapshotTopic(admin, fence), job.namespace, named, now
        )


async def observe_replay(
    kafkas: ReplayClusters,
    job: ReplayJob,
    notes: Sequence[ReplayWarning],
    now: datetime,
    known: Snapshots,
    beside: int = 1,
    own: OwnSettings = lambda _, config: config,
    archived: OpenedSource | None = None,
    *,
    own_in_source: OwnSettings = lambda _, config: config,
) -> PlanInput:
    """Observe one source topic and its targets, as the input of a plan.

    ``notes`` are further warnings, and ``known`` are the group snapshots that the range refers to. ``beside`` is the
    number of topics that are observed at the same time. ``own`` returns a target's settings without temporary changes
    by Sluice, and ``own_in_source`` the source's. If ``archived`` is set, the source is read from that archive.

    Raise `WaitingError` if a topic doesn't exist.
    """
    admin = kafkas.target
    with name_cluster_in_errors(kafkas.source_label):
        source_admin = await kafkas.source()
        source = archived.topic if archived else await _require_source(source_admin, job, kafkas.source_label)
        source_config = None if archived else await _describe_source_config(source_admin, source, own_in_source)

    # Observe the topics that the replay writes to. Only a Redrive has more than one target.
    dead_letter_name = dead_letter_topic(job.spec)
    required_names = [*job.spec.targets, *origin_topics(job.spec)]
    if dead_letter_name is not None:
        required_names.append(dead_letter_name)
    topics = await _require_topics(admin, required_names, None)
    targets = await asyncio.gather(*(_observe_target(admin, topics[name], now, own) for name in job.spec.targets))
    target, *others = targets

    # Observe the requested range in each partition of the source.
    ranges = _list_requested_ranges(job, source, now, known)
    latest_accepted = _latest_time_for_all(targets, now)
    with name_cluster_in_errors(kafkas.source_label):
        log = archived.log if archived else source_admin
        partitions = await _observe_partitions(log, job, source, ranges, latest_accepted, beside, now)
        unstable = [
            place for place in ranges if partitions[place.partition].stable < partitions[place.partition].latest
        ]
        open_transactions = await _open_transactions(source_admin, unstable)
    return PlanInput(
        source=source,
        target=target.topic,
        partitions=partitions,
        source_config=source_config,
        target_config=target.config,
        target_writers=target.writers,
        scanned_offsets=await _count_scanned_offsets(admin, job.spec, target.topic, ranges),
        others=tuple(others),
        origins=await _describe_origins(admin, job.spec, topics),
        open_transactions=open_transactions,
        snapshots=known,
        notes=tuple(notes),
        dead_letters=topics[dead_letter_name] if dead_letter_name is not None else None,
        shared_kafka_id=await kafkas.find_shared_kafka_id(),
        archived=archived.source if archived else None,
    )


async def _require_source(admin: KafkaAdmin, job: ReplayJob, label: str | None) -> TopicDescription:
    name = job.spec.source.topic
    topics = await _require_topics(admin, [name], label)
    return topics[name]


async def _describe_source_config(
    admin: KafkaAdmin, source: TopicDescription, own: OwnSettings
) -> dict[str, str] | None:
    """The settings that decide how long the source keeps its records; None if Sluice may not describe them."""
    try:
        return (await read_own_settings(admin, [source], SOURCE_CONFIGS, own))[source.name] or None
    except KafkaRefusedError:
        return None


def _list_requested_ranges(
    job: ReplayJob, source: TopicDescription, now: datetime, known: Snapshots
) -> dict[TopicPartition, AskedBounds]:
    """The bounds that the spec requests in each existing partition. Empty if the plan is going to refuse the range."""
    if explain_refused_range(job.spec.source.range, source, known) is not None:
        return {}
    existing = {partition.id for partition in source.partitions}
    return {
        TopicPartition(source.name, number): requested_range(job.spec, number, now, known)
        for number in partition_numbers(job.spec.source.range, source)
        if number in existing
    }


async def _describe_origins(
    admin: KafkaAdmin, spec: ReplayJobSpec, described: Mapping[str, TopicDescription]
) -> dict[str, TopicDescription]:
    """A Redrive's origins, without those that are gone or hidden: dead letters can go to another topic all the same."""
    names = [topic.origin for topic in spec.redrive.topics] if spec.mode is Mode.REDRIVE else []
    origins = {name: described[name] for name in names if name in described}
    if others := [name for name in names if name not in origins]:
        answers = await admin.each_topic(others)
        for error in answers.errors.values():
            if not isinstance(error, KafkaRefusedError):
                raise error
        origins |= answers.found
    return origins


async def add_archive_with_deleted(context: Context, job: ReplayJob, observed: PlanInput, now: datetime) -> PlanInput:
    """Name an Archive that has the beginning of the range, if Kafka has deleted it."""
    asked = {number: requested_range(job.spec, number, now, observed.snapshots) for number in observed.partitions}
    cluster = cluster_key(job.spec.cluster_ref, job.namespace)
    topics = {observed.source.name: observed.source}
    archive = await find_archive_with(context, cluster, topics, find_deleted_records(asked, observed))
    return replace(observed, archive_with_deleted=archive)


async def _count_scanned_offsets(
    admin: KafkaAdmin, spec: ReplayJobSpec, target: TopicDescription, asked: Mapping[TopicPartition, AskedBounds]
) -> Mapping[int, int]:
    """By partition, the number of target offsets that workers scan for keys or ids."""
    scans_for_ids = remembers_ids(spec)
    if not scans_for_ids and spec.ordering is not Ordering.SKIP_SUPERSEDED:
        return {}
    existing = {partition.id for partition in target.partitions}
    wanted = {
        TopicPartition(target.name, place.partition): bounds
        for place, bounds in asked.items()
        if place.partition in existing
    }
    starts = await admin.earliest_offsets(list(wanted))
    ends = await admin.latest_offsets(list(wanted))

    # Target records from before the range's start can't supersede a copied record.
    from_times = {place: round_to_ms(bounds.from_time) for place, bounds in wanted.items() if bounds.from_time}
    if from_times and not scans_for_ids:
        at_times = await admin.offsets_for_times(from_times)
        for place, found in at_times.items():
            starts[place] = ends[place] if found.offset is None else found.offset
    return {place.partition: max(0, ends[place] - starts[place]) for place in wanted}


async def _require_topics(admin: KafkaAdmin, names: Sequence[str], where: str | None) -> Mapping[str, TopicDescription]:
    descriptions = await admin.describe_topics(list(dict.fromkeys(names)))
    for name in names:
        if name not in descriptions:
            raise WaitingError(
                Reason.TOPIC_NOT_FOUND,
                f"topic {name} doesn't exist{f' in {where}' if where else ''}: create it with a Topic object, or "
                "create another ReplayJob with the correct topic name",
                _TOPIC_RETRY,
            )
    return descriptions


async def _observe_target(admin: KafkaAdmin, topic: TopicDescription, now: datetime, own: OwnSettings) -> TargetTopic:
    config = (await read_own_settings(admin, [topic], TARGET_CONFIGS, own))[topic.name]
    return TargetTopic(topic, config, await live_writers(admin, topic, now))


def _latest_time_for_all(targets: Sequence[TargetTopic], now: datetime) -> int | None:
    """The latest timestamp that all targets accept now, or None if none of them has a limit."""
    limits = [_latest_accepted_time(target.config, now) for target in targets]
    return min((limit for limit in limits if limit is not None), default=None)


def _latest_accepted_time(config: Mapping[str, str], now: datetime) -> int | None:
    """The latest timestamp that the target takes now; None: any."""
    _, ahead = timestamp_limit(config, "after")
    return None if ahead == NO_LIMIT else round_to_ms(now) + ahead


async def _observe_partitions(
    admin: KafkaAdmin | ArchivedLog,
    job: ReplayJob,
    source: TopicDescription,
    asked: Mapping[TopicPartition, AskedBounds],
    latest_taken: int | None,
    beside: int,
    now: datetime,
) -> Mapping[int, SourcePartition]:
    """Look up the offsets and times that a plan needs in each source partition, for the bounds in ``asked``.

    ``latest_taken`` is the latest timestamp that the targets accept, or None without a limit. ``beside`` is the number
    of topics that are read at the same time.
    """
    places = list(asked)
    # ``from_ms`` and ``to_ms`` have only the partitions whose range starts, or ends, at a time.
    from_ms, to_ms = _list_lookup_times(job, asked)
    earliest = await admin.earliest_offsets(places)
    starts = await admin.offsets_for_times({place: from_ms.get(place, 0) for place in places})
    ends = await admin.offsets_for_times(to_ms)
    too_new: Mapping[TopicPartition, OffsetAndTime] = {}
    if latest_taken is not None:
        too_new = await admin.offsets_for_times(dict.fromkeys(places, latest_taken + 1))
    latest = await admin.latest_offsets(places)
    # Read last, so that it is below the high watermark only if a transaction is open.
    stable = await admin.stable_offsets(places)

    # Timestamps can be out of order, so records have to be read to find where a range by time really ends.
    read_ends = admin.read_range_ends if isinstance(admin, ArchivedLog) else partial(read_range_ends, admin.read_at)
    last_ends = {place: find_last_end(job.spec.mode, stable[place], latest[place]) for place in places}
    range_ends = await read_ends(_list_end_candidates(asked, ends, to_ms, earliest, last_ends), beside)
    oldest_times = await _find_oldest_times(admin, asked, starts, earliest, from_ms)

    # Where all records are older than the start time, read the time of the first one.
    without_start = [place for place in from_ms if starts[place].offset is None and earliest[place] < stable[place]]
    first_batches = await admin.batch_times({place: earliest[place] for place in without_start})

    # Where records were deleted, look up the first remaining one. In a compacted log, it may follow the first offset.
    trimmed = [place for place in from_ms if 0 < earliest[place] < (starts[place].offset or 0)]
    first_dated = await admin.offsets_for_times(dict.fromkeys(trimmed, 0)) if trimmed else {}
    at_first = {place: earliest[place] for place in from_ms if 0 < earliest[place] == starts[place].offset}
    lost_starts = await _find_lost_starts(admin, at_first, from_ms)
    # A lookup has no timestamp if the late records of the segment that Kafka has searched are all deleted.
    lost_starts += [place for place in at_first if starts[place].timestamp_ms is None]
    cut = await _find_cut_segments(admin, source, at_first, beside)
    start_times = {place: starts[place].timestamp_ms or oldest_times.get(place) for place in from_ms}
    halfway_ms = {place: (time + round_to_ms(now)) // 2 for place in at_first if (time := start_times[place])}
    halfway = await admin.offsets_for_times(halfway_ms) if halfway_ms else {}

    # A lookup by time can't find records that have no timestamp, so search for those separately.
    bounds_at_time = {place: TimeBounds.of(earliest[place], starts[place].offset, stable[place]) for place in from_ms}
    undated = await find_undated_partitions(admin.read_at, bounds_at_time)

    return {
        place.partition: SourcePartition(
            earliest=earliest[place],
            stable=stable[place],
            latest=latest[place],
            from_time=starts[place].offset if place in from_ms else None,
            tail=range_ends.get(place),
            oldest_ms=oldest_times.get(place),
            first_ms=first_batches[place].timestamp_ms if place in first_batches else None,
            first_dated=first_dated[place].offset if place in first_dated else None,
            future=too_new[place].offset if place in too_new else None,
            has_undated=place in undated,
            from_time_ms=start_times.get(place),
            has_lost_start=place in lost_starts,
            has_cut_segment=place in cut,
            halfway=halfway[place].offset if place in halfway else None,
        )
        for place in places
    }


async def _find_lost_starts(
    admin: KafkaAdmin | ArchivedLog, earliest: Mapping[TopicPartition, int], from_ms: Mapping[TopicPartition, int]
) -> list[TopicPartition]:
    """The partitions whose first batch begins with a deleted record of the range. Retention never splits a batch."""
    try:
        batches = await admin.batch_times(earliest)
    except KafkaRefusedError:  # the workers may be allowed to read what Sluice's own user may not
        return []
    return [at for at, batch in batches.items() if batch.first < earliest[at] and batch.timestamp_ms >= from_ms[at]]


async def _find_cut_segments(
    admin: KafkaAdmin | ArchivedLog, source: TopicDescription, earliest: Mapping[TopicPartition, int], beside: int
) -> list[TopicPartition]:
    """The partitions whose replicas all have more bytes than can be read, because their log starts within a segment.

    One such replica proves nothing: a follower takes the start from its leader, whose segments begin elsewhere.
    """
    if not earliest or isinstance(admin, ArchivedLog):
        return []
    try:
        replicas = [one for folder in await admin.describe_log_dirs() for one in folder.replicas]
        # The ends are read after the sizes, so that new records can't look like deleted ones.
        ends = await admin.latest_offsets(list(earliest))
        readable = await measure_logs(admin.read_at, {at: range(earliest[at], ends[at]) for at in earliest}, beside)
    except KafkaRefusedError:
        return []
    sizes = {(one.partition, one.broker): one.size_bytes for one in replicas if one.topic == source.name}
    smallest = {one.id: min(sizes.get((one.id, broker), 0) for broker in one.replicas) for one in source.partitions}
    return [place for place, size in readable.items() if size < smallest[place.partition]]


def _list_lookup_times(
    job: ReplayJob, asked: Mapping[TopicPartition, AskedBounds]
) -> tuple[dict[TopicPartition, int], dict[TopicPartition, int]]:
    """The times to look up in the partitions that start at a time, and in those that end at a time."""
    from_ms = {}
    to_ms = {}
    for place, bounds in asked.items():
        start, end = lookup_times(job.spec, bounds)
        if start is not None:
            from_ms[place] = start
        if end is not None:
            to_ms[place] = end
    return from_ms, to_ms


def _list_end_candidates(
    asked: Mapping[TopicPartition, AskedBounds],
    ends: Mapping[TopicPartition, OffsetAndTime],
    to_ms: Mapping[TopicPartition, int],
    earliest: Mapping[TopicPartition, int],
    last_ends: Mapping[TopicPartition, int],
) -> dict[TopicPartition, EndCandidate]:
    """The offsets that have to be read to find where a range that ends at a time really ends."""
    candidates = {}
    for place, found in ends.items():
        bounds = asked[place]
        if found.offset is None or bounds.to_time is None:
            continue
        begin = max(found.offset, earliest[place], bounds.from_offset or 0)
        if begin < last_ends[place]:
            candidates[place] = EndCandidate(begin, last_ends[place], round_to_ms(bounds.to_time), to_ms[place])
    return candidates


async def _find_oldest_times(
    admin: KafkaAdmin | ArchivedLog,
    asked: Mapping[TopicPartition, AskedBounds],
    starts: Mapping[TopicPartition, OffsetAndTime],
    earliest: Mapping[TopicPartition, int],
    from_ms: Mapping[TopicPartition, int],
) -> dict[TopicPartition, int | None]:
    """The timestamp at the start of each range, for which the batch there is read.

    The timestamp of a lookup isn't enough. It may be that of a transaction marker, which is dated when old records were
    written, and it is missing where the lookup has fallen back to the first offset.
    """
    by_offset = {}
    by_lookup = {}
    for place, bounds in asked.items():
        found = starts[place]
        if bounds.from_offset is not None:
            by_offset[place] = max(bounds.from_offset, earliest[place])
        elif found.offset is not None:
            by_lookup[place] = max(found.offset, earliest[place])
    batches = await admin.batch_times(by_offset)
    # The workers may be allowed to read what Sluice's own user may not. The lookup's timestamp then has to do.
    with suppress(KafkaRefusedError):
        batches |= await admin.batch_times(by_lookup)
    oldest: dict[TopicPartition, int | None] = {}
    for place in (*by_offset, *by_lookup):
        looked_up = starts[place].timestamp_ms if place in by_lookup else None
        times = (looked_up, batches[place].timestamp_ms if place in batches else None)
        dated = [time for time in times if time is not None and is_dated(time)]
        # A range that starts at a time has no older record, even if the batch has one.
        oldest[place] = max(min(dated), from_ms.get(place, 0)) if dated else None
    return oldest


async def _open_transactions(admin: KafkaAdmin, pinned: Sequence[TopicPartition]) -> tuple[OpenTransaction, ...]:
    """Describe the open transactions in the ``pinned`` partitions, as far as Sluice is allowed to see them."""
    if not pinned:
        return ()
    try:
        producers = await admin.describe_producers(pinned)
    except KafkaRefusedError:
        return ()
    open_there = []
    for place, states in producers.items():
        for producer in states:
            start = producer.transaction_start
            if start is not None:
                open_there.append((place, producer, start))

    try:
        known = await admin.open_transactions({producer.producer_id for _, producer, _ in open_there})
    except KafkaRefusedError:
        known = []
    by_place = {(place, found.producer_id): found for found in known for place in found.partitions}

    transactions = []
    for place, producer, start in open_there:
        description = by_place.get((place, producer.producer_id))
        transactions.append(
            OpenTransaction(place.partition, producer.producer_id, start, producer.last_timestamp_ms, description)
        )
    return tuple(transactions)
