"""``topic tail``: print a topic's last records, and follow it."""

from __future__ import annotations

import re
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from typing import Final

from sluice.browse.reading import resolve_range
from sluice.browse.schemas import find_topic_schemas
from sluice.browse.session import BrowseError
from sluice.browse.tail import follow_records, last_records, read_spans
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.record_output import RecordPrinter
from sluice.cli.printing import INCOMPLETE, print_note
from sluice.plan.browse.decoding import DecodedRecord, RecordDecoder, RecordSchemas
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.user_choice import KafkaAction

_TOPIC_NAME: Final = re.compile(r"[\w-][\w.-]{0,248}", re.ASCII)
_MOST_ORIGINS: Final = 20


async def run_tail(
    flags: AccessFlags,
    topic: str,
    count: int | None,
    start: str | None,
    partitions: Sequence[int] | None,
    follow: bool,
    output: str | None,
) -> int:
    """Print the last ``count`` records from ``start`` on; with None, all. Returns the exit code."""
    code, printed, printer = 0, 0, RecordPrinter(output)

    def warn(message: str) -> None:
        nonlocal code
        code = print_note(message, INCOMPLETE)

    async def show(records: Sequence[RawRecord]) -> None:
        nonlocal printed
        printer.print([await decoder.decode(record) for record in records])
        printed += len(records)

    async def show_all(parts: AsyncGenerator[list[RawRecord], None]) -> None:
        async with aclosing(parts):
            async for records in parts:
                await show(records)

    async with connect(flags, KafkaAction.READ, topic) as to:
        session, schemas = to.session, await find_topic_schemas(to.kube, to.place)
        decoder = _DeadLetterDecoder(to, schemas)
        found = await resolve_range(session, to.topic, start, None, partitions, namespace=to.namespace)
        for note in schemas.notes:
            print_note(note)
        for note in found.notes:
            warn(note)
        if found.expired:
            from sluice.browse.archive_note import describe_archive  # late: it loads the models of all kinds

            for note in await describe_archive(to.kube, to.place, found.from_ms):
                warn(note)
        if count is None:
            await show_all(read_spans(session, to.topic, found, found.spans, warn))
        else:
            await show(await last_records(session, to.topic, count, found, warn))
        if not printed and count != 0:
            where = " in this range" if start or partitions else ""
            print_note(f"topic {to.topic} has no committed record{where}{'; waiting for one' if follow else ''}")
        if follow:
            await show_all(follow_records(session, to.topic, found, partitions, warn))
    return code


class _DeadLetterDecoder:
    """Decodes records by their topic's schema. Without one, dead letters get that of their origin, if it fits."""

    def __init__(self, to: Connected, schemas: RecordSchemas) -> None:
        self._to, self._own, self._has_schema = to, RecordDecoder(schemas), schemas.value is not None
        self._origins: dict[str, RecordDecoder] = {}

    async def decode(self, record: RawRecord) -> DecodedRecord:
        decoded, kube, place = self._own.decode(record), self._to.kube, self._to.place
        origin = decoded.failure.topic if decoded.failure else None
        if self._has_schema or origin is None or kube is None or place is None:
            return decoded
        if origin not in self._origins and len(self._origins) < _MOST_ORIGINS and _TOPIC_NAME.fullmatch(origin):
            from sluice.browse.user_secret_access import locate_topic

            self._origins[origin] = self._own
            with suppress(BrowseError):  # the record is still shown, as it is
                cluster = f"{place.cluster.namespace}/{place.cluster.name}"
                found = await locate_topic(kube, self._to.namespace, origin, cluster)
                if found.name == origin:
                    self._origins[origin] = RecordDecoder(await find_topic_schemas(kube, found))
        return self._origins.get(origin, self._own).decode(record)
