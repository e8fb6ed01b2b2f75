"""Stores the erased keys with which a standby has opened, beside the record of its restore."""

from collections.abc import Callable, Sequence
from typing import Final

from pydantic import TypeAdapter

from sluice.journal.restore_record import open_record_topic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.standby.remaining_keys import RemainingKey

_PREFIX: Final = b"erased/"
_ENTRY: Final = TypeAdapter(RemainingKey)


class RemainingKeyRecords:
    """Each key has its own Kafka record, so Erasures can remove theirs at the same time. Methods raise `KafkaError`."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None]) -> None:
        self._topic = open_record_topic(admin, fence)

    async def read(self, *, is_expected: bool = False) -> list[RemainingKey]:
        """The keys that were added, and haven't been removed. ``is_expected`` is as in `InternalTopic.records`."""
        records = self._topic.records(is_expected=is_expected)
        newest = {key: value async for key, value in records if key is not None and key.startswith(_PREFIX)}
        return [_ENTRY.validate_json(value) for value in newest.values() if value]

    async def add(self, keys: Sequence[RemainingKey]) -> None:
        """Store these keys."""
        await self._write([(_PREFIX + key.name.encode(), _ENTRY.dump_json(key)) for key in keys])

    async def remove(self, keys: Sequence[RemainingKey]) -> None:
        """Delete these keys."""
        await self._write([(_PREFIX + key.name.encode(), None) for key in keys])

    async def _write(self, records: Sequence[tuple[bytes, bytes | None]]) -> None:
        kept = await self._topic.ensure()
        await self._topic.append_many(kept.topic_id, records)
