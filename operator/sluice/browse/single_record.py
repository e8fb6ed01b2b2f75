"""Reads the one record at a position, or finds out why there is none."""

from sluice.browse.reading import BatchesRead, build_record, read_at_offset
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.records import each_record
from sluice.plan.browse.missing_record import MissingRecord, MissingRecordCause
from sluice.plan.browse.positions import RecordPosition
from sluice.plan.browse.raw_record import RawRecord


async def read_record(session: KafkaSession, topic: str, partition: int, offset: int) -> RawRecord | MissingRecord:
    """The committed record at exactly this offset. Kafka itself would return the next record in place of a missing one.

    Raises:
        BrowseError: the topic or the partition doesn't exist, or can't be read.
    """
    position = RecordPosition(topic, partition, offset)
    offsets, part = await read_at_offset(session, topic, partition, offset)
    if isinstance(part, MissingRecordCause):
        return MissingRecord(position, part, offsets)

    try:
        found = _find_record(part, offset)
    except CorruptBatchError as error:
        raise BrowseError(f"{position} can't be read: {error}") from error
    return found if isinstance(found, RawRecord) else MissingRecord(position, found, offsets)


def _find_record(part: BatchesRead, offset: int) -> RawRecord | MissingRecordCause:
    """Return the record at ``offset``, or the reason that a consumer gets no record there."""
    for batch in part.batches:
        for record in each_record(batch):
            if record.offset == offset:
                return build_record(part.span.partition, *record)
    for batch in part.skipped:
        if not batch.base_offset <= offset < batch.next_offset:
            continue
        if batch.control:
            return MissingRecordCause.MARKER
        if batch.records > 0:  # compaction keeps a producer's last batch, but empties it
            return MissingRecordCause.ABORTED
    return MissingRecordCause.COMPACTED
