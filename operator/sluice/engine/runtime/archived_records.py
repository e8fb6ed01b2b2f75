"""Finds an Archive that still has records which Kafka has deleted, so that a warning can name it."""

import asyncio
import logging
from collections.abc import Mapping
from typing import Final

from sluice.api.objects import Archive, Key, key_of
from sluice.archive.errors import ArchiveError
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import DeletedRecords

logger = logging.getLogger(__name__)

_TIMEOUT_SECONDS: Final = 5
"""For each Archive. A bucket that is away must not delay a Rewind, which needs nothing from it."""


async def find_archive_with(
    context: Context,
    cluster: Key,
    topics: Mapping[str, TopicDescription],
    deleted: Mapping[TopicPartition, DeletedRecords],
) -> str | None:
    """The kind and name of an Archive of the cluster that has some of these records; None if none is known to."""
    if not deleted:
        return None
    for key in sorted(map(key_of, context.index.of_cluster(cluster, "Archive"))):
        archive = get_readable(context, key)
        if archive is None or key.namespace != cluster.namespace or archive.status.archive_id is None:
            continue
        try:
            async with asyncio.timeout(_TIMEOUT_SECONDS):
                if await _has_records(context, archive, topics, deleted):
                    return str(key)
        except (ArchiveError, TimeoutError) as error:
            logger.info("%s can't be asked for records that Kafka has deleted: %r", key, error)
    return None


async def _has_records(
    context: Context,
    archive: Archive,
    topics: Mapping[str, TopicDescription],
    deleted: Mapping[TopicPartition, DeletedRecords],
) -> bool:
    catalog = (await context.archives.open(archive)).catalog
    for since_ms in sorted({records.since_ms for records in deleted.values()}):
        ranges = {
            PartitionId(topics[place.topic].id, place.partition): (records.offsets.start, records.offsets.stop)
            for place, records in deleted.items()
            if records.since_ms == since_ms
        }
        if await catalog.first_chunks(ranges, since_ms):
            return True
    return False
