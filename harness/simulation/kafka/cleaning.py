"""Retention and compaction of a partition."""


def clean_partition(partition, now):
    """Remove what the topic's settings let go at ``now``, in milliseconds."""
    partition.drop_segments()
    if not partition.batches or partition.leader is None:
        return
    policy = partition.topic.setting("cleanup.policy")
    if "delete" in policy:
        _apply_retention(partition, now)
    if "compact" in policy:
        _compact(partition, now)


def _newest_time(segment):
    """A segment without any timestamp is as old as its file."""
    newest = max(batch.max_timestamp for batch in segment)
    return newest if newest >= 0 else segment[-1].appended * 1000


def _apply_retention(partition, now):
    most_ms, most_bytes = partition.topic.number("retention.ms"), partition.topic.number("retention.bytes")
    if most_bytes < 0 and (most_ms < 0 or partition.batches[0].max_timestamp >= max(0, now - most_ms)):
        return
    segments = partition.list_segments()
    gone = 0
    if most_bytes >= 0:
        excess = partition.size - most_bytes
        while gone < len(segments) and (excess := excess - sum(batch.size for batch in segments[gone])) >= 0:
            gone += 1
    while most_ms >= 0 and gone < len(segments) and now - _newest_time(segments[gone]) > most_ms:
        gone += 1
    if gone == len(segments):
        partition.roll()
    if gone:
        partition.move_start(partition.end if gone == len(segments) else segments[gone][0].base, "retention")
        partition.drop_segments()


def _list_cleanable(partition, now):
    """The batches that the cleaner works on now."""
    topic = partition.topic
    lag, stable = topic.number("min.compaction.lag.ms"), partition.stable_end
    segments = partition.list_segments()
    eager = topic.kafka.rolls_every_batch
    if segments and segments[-1][0].base >= partition.segment_starts[-1]:
        segments.pop()  # the active segment: its records are neither removed, nor do they supersede others
    batches = []
    for segment in segments:
        young = lag > 0 and segment[-1].last >= partition.compacted_to and _newest_time(segment) > now - lag
        if young or segment[-1].last >= stable:
            break
        batches += segment
    dirty = [batch for batch in batches if batch.last >= partition.compacted_to]
    if dirty and not eager:
        overdue = now - min(batch.max_timestamp for batch in dirty) > topic.number("max.compaction.lag.ms")
        ratio = sum(batch.size for batch in dirty) / sum(batch.size for batch in batches)
        return batches if overdue or ratio > float(topic.setting("min.cleanable.dirty.ratio")) else []
    expired = any(batch.delete_horizon is not None and batch.delete_horizon <= now for batch in batches)
    return batches if dirty or (eager and expired) else []


def _compact(partition, now):
    batches = _list_cleanable(partition, now)
    if not batches:
        return
    latest = {record.key: record.offset for record in partition.list_visible(batches, partition.end)}
    removed = []
    for batch in batches:
        if batch.control:
            continue
        expired = batch.delete_horizon is not None and batch.delete_horizon <= now
        kept = [
            record
            for record in batch.records
            if record.key is not None
            and latest.get(record.key) == record.offset
            and not (expired and record.value is None)
        ]
        horizon = None
        if any(record.value is None for record in kept):
            horizon = batch.delete_horizon or now + partition.topic.number("delete.retention.ms")
        if len(kept) < len(batch.records) or horizon != batch.delete_horizon:
            removed += [record for record in partition.list_visible([batch], partition.end) if record not in kept]
            batch.delete_horizon = horizon
            batch.replace_records(kept)
    # The last batch stays even without records, so that consumers get past its offsets.
    partition.batches[: len(batches)] = [batch for batch in batches if batch.records or batch is batches[-1]]
    partition.compacted_to = batches[-1].last + 1
    if removed:
        start = partition.start
        partition.topic.kafka.note("remove", partition.place, start, start, cause="compaction", records=removed)
