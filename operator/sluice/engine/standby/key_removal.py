"""Searches a standby's compacted topics for erased keys, and makes Kafka compact them.

`plan.standby.key_removal` has the rules.
"""

import hmac
import logging
import time
from collections.abc import Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.standby.copy_checks import TURN_SECONDS
from sluice.engine.standby.remaining_keys import list_topics_with_erased_keys
from sluice.engine.standby.step import StandbyPass
from sluice.journal.replay_positions import write_markers
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.kafka.record_errors import DoubtError, ReplayError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch, split_batches
from sluice.kafka.records.compression import inspect_decompressed
from sluice.kafka.records.records import each_record, key_and_value
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.fetch_loop import OffsetRange, read_range
from sluice.kafka.wire.single_requests import connect_to_topic
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.standby.key_removal import (
    KeyRemovalProgress,
    ReplicaSearch,
    begin_key_removal,
    decide_key_removal,
    has_applied,
    list_erased_keys,
)
from sluice.plan.standby.record import KeyRemoval, StandbyTopic
from sluice.plan.standby.tail import list_topics_without_tail
from sluice.plan.text import name_items

logger = logging.getLogger(__name__)

_FETCH_BYTES: Final = 1024 * 1024
_WAIT_MS: Final = 100
_MARKERS_EVERY: Final = timedelta(seconds=20)
_RECORDS_AT_ONCE: Final = 2000


class _SoughtKeys:
    """Recognizes erased keys by their digests, and adds them to ``found``."""

    def __init__(self, keys: Sequence[ErasedKey], found: set[bytes]) -> None:
        self._found = found
        self._unseen: dict[bytes, set[bytes]] = {}
        for key in keys:
            self._unseen.setdefault(key.salt, set()).add(key.digest)
        for seen in list(found):
            self._look_up(seen)

    def may_be_in(self, batch: RecordBatch) -> bool:
        """Once all keys were seen, most batches don't have to be parsed."""

        def contains_any(records: bytes | memoryview) -> bool:
            data = bytes(records)
            return any(key in data for key in self._found)

        return any(self._unseen.values()) or inspect_decompressed(batch.codec, batch.view[HEADER_BYTES:], contains_any)

    def includes(self, key: bytes) -> bool:
        if key not in self._found:
            self._look_up(key)
        return key in self._found

    def _look_up(self, key: bytes) -> None:
        for salt, digests in self._unseen.items():
            if digests and (digest := hmac.digest(salt, key, "sha256")) in digests:
                digests.remove(digest)
                self._found.add(key)


async def remove_erased_keys(step: StandbyPass, newest: ArchiveCommit, found: Mapping[str, TopicDescription]) -> None:
    """Record the topics that may contain an erased key, and take the next step for each compacted one.

    ``found`` describes the topics in the standby's Kafka cluster. The searches share a time limit, and continue in the
    next reconciliation from the progress that is kept in ``step.known.checks.erasures``.
    """
    checks = step.known.checks
    erased = step.repository.catalog.amendments.erased
    topics = list(map(begin_key_removal, await list_topics_with_erased_keys(step.current, step.record, erased)))
    await step.save(step.record.with_topics(*topics))

    searched = [topic for topic in topics if _is_searchable(topic, found.get(topic.name))]
    searched_ids = [topic.target_id for topic in searched]
    checks.erasures = {topic_id: checks.erasures[topic_id] for topic_id in searched_ids if topic_id in checks.erasures}
    warnings: list[str] = []
    # The list is stored now, and the loop below adds to it.
    step.known.warnings["erasures"] = warnings
    without_tail = []
    if searched and newest.point is not None:
        point = NumberedPoint(newest.number, newest.point)
        without_tail = list_topics_without_tail(step.record, step.positions, point, ())

    deadline = time.monotonic() + TURN_SECONDS
    for topic in searched:
        progress = await _include_new_keys(step, topic)
        # The tail of a failover is in a commit that the workers have already applied.
        commit = min(progress.commit, step.record.last_commit or progress.commit)
        is_copied = topic.name not in without_tail and has_applied(topic, step.positions, commit)
        if not is_copied or time.monotonic() > deadline:
            progress.advanced = step.current.context.clock()  # only a search that had its turn can be overdue
            continue
        warnings += await _try_search(step, topic, found[topic.name], progress, deadline)
        await _save_decision(step, topic, progress)


def _is_searchable(topic: StandbyTopic, described: TopicDescription | None) -> bool:
    return topic.key_removal is not KeyRemoval.REFILLING and described is not None and described.id == topic.target_id


async def _try_search(
    step: StandbyPass, topic: StandbyTopic, described: TopicDescription, progress: KeyRemovalProgress, until: float
) -> list[str]:
    """Continue the search of a topic, and return warnings about what can't be searched."""
    warnings = []
    try:
        await _search_topic(step, topic, described, progress, until)
    except (KafkaError, DoubtError, ReplayError) as error:  # one topic must not stop the standby
        logger.warning("%s: can't search topic %s for an erased key: %s", step.current.cluster.key, topic.name, error)
        warnings.append(
            f"Sluice can't search topic {topic.name} for an erased key. Check the standby's brokers, and see the"
            " operator's log for the error"
        )

    out_of_sync: set[int] = set()
    for partition in described.partitions:
        out_of_sync |= set(partition.replicas) - set(partition.isr)
    if out_of_sync:
        brokers = name_items("broker", [str(broker) for broker in sorted(out_of_sync)])
        warnings.append(
            f"Sluice can't check that an erased key has left topic {topic.name} on {brokers}, because it searches only"
            " replicas that are in sync"
        )
    return warnings


async def _save_decision(step: StandbyPass, topic: StandbyTopic, progress: KeyRemovalProgress) -> None:
    """Record the next stage of a topic's key removal. If it has ended and other keys wait, it starts again."""
    decided = decide_key_removal(topic, progress, step.current.context.clock())
    if decided.key_removal is None:
        del step.known.checks.erasures[topic.target_id]
        if list_erased_keys(decided, step.repository.catalog.amendments.erased):
            decided = replace(decided, key_removal=KeyRemoval.SEARCHING)
    await step.save(step.record.with_topics(decided))


async def _include_new_keys(step: StandbyPass, topic: StandbyTopic) -> KeyRemovalProgress:
    """Return the progress of the topic's search for erased keys, which is created or extended by new keys if necessary.

    A search that has begun isn't extended by keys that it hasn't looked for, because it might then never end. Those
    keys wait for the next search. The result is also stored in ``step.known.checks.erasures``.
    """
    catalog = step.repository.catalog
    known = step.known.checks.erasures
    progress = known.get(topic.target_id)
    erased = catalog.amendments.erased
    keys = list_erased_keys(topic, erased)
    if progress is not None and (len(keys) <= len(progress.keys) or not progress.can_include(keys)):
        return progress
    await catalog.refresh()  # the newest commit has to be read after the keys
    commit = catalog.head.number if catalog.head else 0
    now = step.current.context.clock()
    if progress is None:
        progress = KeyRemovalProgress(erasures=len(erased), keys=keys, commit=commit, advanced=now)
    known[topic.target_id] = replace(progress, erasures=len(erased), keys=keys, commit=commit, started=None)
    return known[topic.target_id]


async def _search_topic(
    step: StandbyPass, topic: StandbyTopic, described: TopicDescription, progress: KeyRemovalProgress, until: float
) -> None:
    """Continue to search the topic's in-sync replicas for the erased keys, ``until`` that monotonic time.

    ``progress`` is updated in place. A replica's search ``is_clean`` when it has reached its end without finding a
    value of an erased key.
    """
    admin = step.current.admin
    clock = step.current.context.clock
    partitions = {TopicPartition(topic.name, partition.id): partition for partition in described.partitions}
    if any(partition.leader is None for partition in described.partitions):
        raise KafkaUnreachableError("a partition has no leader")
    ends = await admin.latest_offsets(list(partitions), {topic.name: described})
    replicas = [(place, broker) for place, partition in partitions.items() for broker in partition.replicas]
    progress.prepare_turn(replicas, ends, clock(), is_up_to_date=has_applied(topic, step.positions, step.seen_commit))

    searches = list(progress.searches.values())
    on_leaders = [search for search in searches if search.broker == partitions[search.place].leader]
    sought = _SoughtKeys(progress.keys, progress.found)
    async with connect_to_topic(admin, topic.name, topic.target_id) as cluster:
        # The leaders come first, so that the followers are read only once, after they have compacted too.
        for round_searches in (on_leaders, searches):
            for search in round_searches:
                is_in_sync = search.broker in partitions[search.place].isr
                if search.is_clean or not is_in_sync or time.monotonic() > until:
                    continue
                has_advanced = await _continue_search(cluster, topic.target_id, search, sought, until)
                if has_advanced:
                    progress.advanced = clock()
            if not all(search.is_clean for search in round_searches):
                break
    await _write_markers_if_due(step, topic, progress)


async def _write_markers_if_due(step: StandbyPass, topic: StandbyTopic, progress: KeyRemovalProgress) -> None:
    current = step.current
    waiting = progress.list_unrolled()
    is_due = progress.marked is None or abs(current.context.clock() - progress.marked) >= _MARKERS_EVERY
    # In this state, an earlier reconciliation has lowered the settings, so a marker closes the tombstones' segment.
    if waiting and is_due and topic.key_removal is KeyRemoval.ROLLING:
        await write_markers(current.admin, current.context.fence, current.run_name, step.record.parallelism, waiting)
        progress.marked = current.context.clock()
        progress.markers.update(waiting)


async def _continue_search(
    cluster: BrokerConnections, topic_id: str, search: ReplicaSearch, sought: _SoughtKeys, until: float
) -> bool:
    """Continue the search of one replica, updating ``search`` in place, and return whether it has advanced.

    A search that has found values of erased keys waits for Kafka to compact them. It first checks only the offset of
    the last value. When that value is gone, it reads again from the first value.
    """
    if search.awaits_compaction and search.first_value is not None:
        last_value_check = ReplicaSearch(
            place=search.place, broker=search.broker, end=search.last_value + 1, position=search.last_value
        )
        await _read_replica(cluster, topic_id, last_value_check, sought, until)
        if not last_value_check.is_clean:
            return False
        search.position = search.first_value
        search.first_value = None
    before = search.position
    await _read_replica(cluster, topic_id, search, sought, until)
    return search.position > before


async def _read_replica(
    cluster: BrokerConnections, topic_id: str, search: ReplicaSearch, sought: _SoughtKeys, until: float
) -> None:
    """Read a replica from ``search.position``, and note the records of the ``sought`` keys in ``search``.

    The read stops at ``search.end``, or at the monotonic time ``until``. Records of aborted transactions are included,
    because consumers with ``read_uncommitted`` can read them.
    """
    unread = OffsetRange(topic_id, search.place, search.position, search.end)
    async with aclosing(read_range(cluster, search.broker, unread, _FETCH_BYTES, _WAIT_MS)) as answers:
        async for parts in answers:
            before = search.position
            search.position = max(search.position, unread.position)
            for part in parts:
                for batch in split_batches(part.records, str(search.place)):
                    await _search_batch(batch, search, sought)
            unread.position = search.position
            # Without any records, a transaction is open there, or the replica is behind.
            if search.position == before or time.monotonic() > until:
                return


async def _search_batch(batch: RecordBatch, search: ReplicaSearch, sought: _SoughtKeys) -> None:
    if batch.records and not batch.control and batch.base_offset < search.end and sought.may_be_in(batch):
        async for record in iterate_cooperatively(each_record(batch), _RECORDS_AT_ONCE):
            key, value = key_and_value(record.content)
            if key is not None and search.position <= record.offset < search.end and sought.includes(key):
                search.note(key, record.offset, is_tombstone=value is None)
    search.position = max(search.position, min(batch.next_offset, search.end))
