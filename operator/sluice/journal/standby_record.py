"""Stores a standby's record in the topic that contains the record of a restore, which replaces it in the end."""

import zlib
from collections.abc import Callable
from typing import Final

from pydantic import TypeAdapter

from sluice.journal.restore_record import STANDBY_KEY, open_record_topic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.standby.record import StandbyRecord

_RECORD: Final = TypeAdapter(StandbyRecord)
_SMALL_SEGMENTS: Final = (("segment.bytes", str(16 * 1024 * 1024)),)
"""Kafka never compacts the newest segment, and the operator reads the whole topic."""


class StandbyRecords:
    """The record is a single Kafka record, so each change is atomic, and compaction removes the earlier versions."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None]) -> None:
        self._topic = open_record_topic(admin, fence, _SMALL_SEGMENTS)

    async def read(self, *, is_expected: bool = False) -> StandbyRecord | None:
        """The newest version; None if this Kafka cluster has never been a standby. Raises `KafkaError`."""
        newest = None
        async for key, value in self._topic.records(is_expected=is_expected):
            if key == STANDBY_KEY:
                newest = value
        return _RECORD.validate_json(zlib.decompress(newest)) if newest else None

    async def write(self, record: StandbyRecord) -> None:
        """Write a new version. After a `KafkaError`, it may or may not have been written."""
        kept = await self._topic.ensure()
        await self._topic.append(kept.topic_id, [(STANDBY_KEY, zlib.compress(_RECORD.dump_json(record)))])
