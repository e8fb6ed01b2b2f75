"""The flags with which ``topic tail`` and ``topic search`` choose a part of a topic."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated

import typer

from sluice.cli.options import reject_empty

if TYPE_CHECKING:
    from sluice.cli.browse.connect import Connected
    from sluice.plan.browse.search_range import ResolvedRange

RangeStart = Annotated[
    str | None,
    typer.Option(
        "--from",
        callback=reject_empty,
        help="Start of the range, inclusive: Earliest, an offset, PARTITION:OFFSET (which reads only that "
        "partition), a time (RFC 3339, or 2026-11-01 for 00:00 UTC), a duration ago (6h, 7d), snapshot:NAME, or "
        "snapshot:GROUP@TIME (the group's offsets at that time).",
    ),
]
RangeEnd = Annotated[
    str | None,
    typer.Option(
        "--to",
        callback=reject_empty,
        help="End of the range, exclusive: Latest, or any value that --from accepts.",
        show_default="Latest",
    ),
]
Partitions = Annotated[
    list[int] | None,
    typer.Option("--partition", "-p", min=0, metavar="P", help="Read only this partition. Can be repeated."),
]
Limit = Annotated[int | None, typer.Option("--limit", min=1, metavar="N", help="Stop after this many records.")]


@dataclass(frozen=True)
class RangeFlags:
    """The flags ``--from``, ``--to``, ``--partition`` and ``--no-read-to-end``."""

    start: str | None = None
    end: str | None = None
    partitions: tuple[int, ...] = ()
    read_to_end: bool = True

    async def resolve(self, to: Connected) -> ResolvedRange:
        """The offsets that the flags stand for in a command's topic. Raises `BrowseError`."""
        from sluice.browse.reading import resolve_range
        from sluice.plan.browse.positions import explain_time_of_day

        for flag, text in (("--from", self.start), ("--to", self.end)):
            if note := explain_time_of_day(flag, text, datetime.now(UTC)):
                typer.echo(note, err=True)
        return await resolve_range(
            to.session,
            to.topic,
            self.start,
            self.end,
            self.partitions,
            namespace=to.namespace,
            read_to_end=self.read_to_end,
        )
