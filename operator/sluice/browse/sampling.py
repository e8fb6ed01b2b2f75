"""Samples a topic's last records, to find out the format of its keys and the partitions that they are in."""

import math
from collections.abc import Sequence
from contextlib import aclosing
from typing import Final

from sluice.browse.reading import read_records
from sluice.browse.session import KafkaSession
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_range import ResolvedRange

_PARTITIONS: Final = 16
_OFFSETS: Final = 50
"""Of each partition."""
_BYTES: Final = 8 * 1024 * 1024


async def sample_records(session: KafkaSession, topic: str, within: ResolvedRange) -> Sequence[RawRecord]:
    """The last records in some partitions of a range, whatever their times. Raises `BrowseError`."""
    filled = [span for span in within.spans if span.start < span.end]
    step = max(1, math.ceil(len(filled) / _PARTITIONS))
    chosen = filled[::step]
    spans = [span._replace(start=max(span.start, span.end - _OFFSETS)) for span in chosen]
    sample: list[RawRecord] = []
    size = 0
    reading = read_records(session, topic, spans, topic_id=within.topic_id, on_deleted=lambda _: None)
    async with aclosing(reading) as parts:
        async for records in parts:
            sample += records
            size += sum(len(record.value or b"") for record in records)
            if size > _BYTES:
                break
    return sample
