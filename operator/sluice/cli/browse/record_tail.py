"""``topic tail``: print a topic's last records, and follow it."""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from typing import Final

from sluice.browse.schemas import find_topic_schemas
from sluice.browse.tail import first_records, follow_records, last_records, read_spans
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.dead_letter_decoder import DeadLetterDecoder
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.range_options import RangeFlags
from sluice.cli.browse.record_output import RecordPrinter
from sluice.cli.printing import INCOMPLETE, print_note
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.user_choice import KafkaAction

_DEFAULT_COUNT: Final = 10


@dataclass(frozen=True, kw_only=True)
class TailRequest:
    """The argument and flags of ``topic tail``. At most one of ``last`` and ``limit`` is set."""

    topic: str
    range: RangeFlags
    last: int | None
    limit: int | None
    follow: bool
    output: str | None

    def count_last_records(self) -> int | None:
        """The number of records to show from the end of the range; None if it is shown from its start."""
        if self.last is not None or self.range.start is not None:
            return self.last
        if self.limit is None:
            return _DEFAULT_COUNT
        return 0 if self.follow else self.limit


async def run_tail(flags: AccessFlags, request: TailRequest) -> int:
    """Print the records of a range, and then new records if requested. Returns the exit code."""
    async with connect(flags, KafkaAction.READ, request.topic) as to:
        found = await request.range.resolve(to)
        schemas = await find_topic_schemas(to.kube, to.place)
        for note in (*schemas.notes, *found.notes):
            print_note(note)
        if found.expired:
            from sluice.browse.archive_note import describe_archive  # late: it loads the models of all kinds

            for note in await describe_archive(to.kube, to.place, found.from_ms):
                print_note(note)
        tail = _Tail(to, request, found, DeadLetterDecoder(to, schemas))
        await tail.show_range()
        if request.follow and not tail.is_at_limit:
            await tail.show_all(follow_records(to.session, to.topic, found, found.partitions, tail.warn))
    return INCOMPLETE if tail.may_lack_records else 0


class _Tail:
    """Prints records up to the limit, and remembers whether some may be missing."""

    def __init__(self, to: Connected, request: TailRequest, found: ResolvedRange, decoder: DeadLetterDecoder) -> None:
        self._to = to
        self._request = request
        self._found = found
        self._decoder = decoder
        self._printer = RecordPrinter(request.output)
        self._printed = 0
        self.may_lack_records = found.expired or found.pinned or found.undated

    @property
    def is_at_limit(self) -> bool:
        return self._printed == self._request.limit

    def warn(self, message: str) -> None:
        print_note(message)
        self.may_lack_records = True

    async def show_range(self) -> None:
        """Print the range's last records, its first records or all of them, as the flags request.

        Then add a note if the range is empty, or if ``--last`` was probably meant to be ``--limit``.
        """
        session = self._to.session
        topic = self._to.topic
        request = self._request
        found = self._found
        last = request.count_last_records()
        if last is not None:
            await self._show(await last_records(session, topic, last, found, self.warn))
        elif request.limit is not None:
            await self._show(await first_records(session, topic, request.limit, found, self.warn))
        else:
            await self.show_all(read_spans(session, topic, found, found.spans, self.warn))

        if last == 0:
            return
        if not self._printed:
            where = "" if request.range == RangeFlags() else " in this range"
            waiting = "; waiting for one" if request.follow else ""
            print_note(f"topic {topic} has no committed record{where}{waiting}")
        elif request.range.start is not None and self._printed == last and last < found.offsets:
            print_note(
                f"--last {last} shows the end of the range. To see the records at its start, use --limit {last} instead"
            )

    async def show_all(self, parts: AsyncGenerator[list[RawRecord]]) -> None:
        async with aclosing(parts):
            async for records in parts:
                await self._show(records)
                if self.is_at_limit:
                    return

    async def _show(self, records: Sequence[RawRecord]) -> None:
        if self._request.limit is not None:
            records = records[: self._request.limit - self._printed]
        self._printer.print([await self._decoder.decode(record) for record in records])
        self._printed += len(records)
