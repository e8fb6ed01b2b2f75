"""Looks for Kafka Connect's offsets topics that an Archive doesn't list. Kafka has no mark for such a topic."""

import logging
from collections.abc import Collection, Iterator
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Final

from kafka.protocol.admin import ListGroupsRequest

from sluice.api.objects import Key
from sluice.api.topic import CLEANUP_POLICY
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.index import Index
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, check_error_code
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.records import each_record, key_and_value
from sluice.plan.archive.unarchived_state import choose_likely_offsets, find_connect_offsets
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.kafka_types import TopicPartition

logger = logging.getLogger(__name__)

_EVERY: Final = timedelta(minutes=10)
_MOST_TOPICS: Final = 20
_MOST_PARTITIONS: Final = 25
"""Connect's default number of partitions."""
_SAMPLE_BYTES: Final = 16 * 1024


class ConnectOffsetsSearch:
    """Step: set ``status.unlistedConnectOffsets``, from which ``doctor`` suggests ``spec.topics.connectOffsets``."""

    def __init__(self, index: Index) -> None:
        self._searched: dict[Key, tuple[object, datetime]] = index.make_cache("Archive")

    async def __call__(self, scan: ArchiveScan) -> None:
        """Search again after a change of the spec, and otherwise every few minutes."""
        archive = scan.archive
        now = scan.context.clock()
        version = archive.uid, archive.generation
        last = self._searched.get(archive.key)
        if last is not None and last[0] == version and abs(now - last[1]) < _EVERY:
            return
        skipped = {*(archive.spec.topics.connect_offsets or ()), *scan.selection.own}
        try:
            found = await _search(scan.admin, skipped) if await _has_connect_group(scan.admin) else []
        except KafkaError as error:  # a suggestion must not stop the Archive's other steps
            logger.warning("%s: can't look for Kafka Connect's offsets topics now: %s", archive.key, error)
            found = [name for name in archive.status.unlisted_connect_offsets or () if name not in skipped]
        await scan.store({"unlistedConnectOffsets": found or None})
        self._searched[archive.key] = version, now


async def _has_connect_group(admin: KafkaAdmin) -> bool:
    """The workers of a Connect cluster form a group with a protocol type of its own."""
    for broker in await admin.broker_ids():
        response = await admin.read(ListGroupsRequest(), "groups", node=broker)
        check_error_code(response.error_code, "groups")
        if any(group.protocol_type == "connect" for group in response.groups):
            return True
    return False


async def _search(admin: KafkaAdmin, skipped: Collection[str]) -> list[str]:
    """Return the names of the topics that look like Kafka Connect's offsets topics, apart from those in ``skipped``.

    Connect requires its topics to be compacted, so only compacted topics are sampled, by each partition's first key.
    """
    topics = await admin.describe_topics()
    names = [name for name, topic in topics.items() if not topic.internal and is_restorable(name)]
    configs = await admin.each_topic_config({name: [CLEANUP_POLICY] for name in names if name not in skipped})
    compacted = [
        name
        for name, config in configs.found.items()
        if CLEANUP_POLICY in config and config[CLEANUP_POLICY].value == "compact"
    ]

    keys: dict[str, list[bytes]] = {}
    places = []
    for name in choose_likely_offsets(compacted, _MOST_TOPICS):
        keys[name] = []
        places += [TopicPartition(name, partition.id) for partition in topics[name].partitions[:_MOST_PARTITIONS]]
    starts = await admin.each_earliest_offset(places, topics)
    samples = await admin.each_sample({place: (start, _SAMPLE_BYTES) for place, start in starts.found.items()}, topics)
    for place, sample in samples.found.items():
        with suppress(CorruptBatchError):  # the other partitions, or the topic's name, are evidence enough
            keys[place.topic].extend(_read_first_keys(sample.batches, place))
    return find_connect_offsets(keys)


def _read_first_keys(batches: bytes, place: TopicPartition) -> Iterator[bytes]:
    """The key of the partition's first record, if it has one."""
    for batch in split_batches(memoryview(bytearray(batches)), str(place)):
        if batch.records and not batch.control:
            key, _ = key_and_value(next(each_record(batch)).content)
            yield key or b""
            return
