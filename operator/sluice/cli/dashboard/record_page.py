"""The data for the dashboard's page of a record: the result of ``topic get``.

If the offset contains no record, the data includes the position of the next record.
"""

from contextlib import aclosing
from typing import Any

from sluice.browse.reading import read_records
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.single_record import read_record
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.missing_record import MissingRecord
from sluice.plan.browse.positions import parse_position
from sluice.plan.browse.search_range import PartitionSpan


async def read_record_page(session: KafkaSession, topic: str, typed: str, schemas: RecordSchemas) -> dict[str, Any]:
    """The record at the ``typed`` position, or the reason that there is none.

    Raises:
        BrowseError: the text is no position in this topic, or the partition can't be read.
    """
    position = parse_position(typed)
    if position is None or position.topic not in (None, topic):
        raise BrowseError(f"{typed} isn't a position in topic {topic}: write the partition and the offset, as in 2:68")
    found = await read_record(session, topic, position.partition, position.offset)
    page = {"readAs": session.identity, "notes": list(schemas.notes)}
    if isinstance(found, MissingRecord):
        return page | {"record": None, "why": found.describe(), "next": await _find_next(session, topic, found)}
    return page | {"record": RecordDecoder(schemas).decode(found).as_json(as_text=True)}


async def _find_next(session: KafkaSession, topic: str, missing: MissingRecord) -> dict[str, int] | None:
    """The position of the record that a consumer gets if it asks for the missing one."""
    start = max(missing.position.offset + 1, missing.offsets.earliest)
    span = PartitionSpan(missing.position.partition, start, missing.offsets.stable)
    async with aclosing(read_records(session, topic, [span], on_deleted=lambda _: None)) as parts:
        records = await anext(parts, None)
    return None if records is None else {"partition": records[0].partition, "offset": records[0].offset}
