"""``topic timeline``: reads a timeline once or again and again, and prints it."""

import asyncio
import re
import shlex
import shutil
import sys
from datetime import UTC, datetime

import typer

from sluice.api.duration import DURATION, milliseconds
from sluice.browse.timeline import read_timeline
from sluice.cli.browse.connect import connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.timeline_drawing import MARGIN, draw_timeline
from sluice.cli.printing import format_output
from sluice.cli.usage_errors_and_suggestions import fail, list_place_flags
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.browse.timeline import TopicTimeline, format_edge
from sluice.plan.replay.range_parsing import UnknownBoundError, parse_copy_bound, suggest_bound
from sluice.plan.times import round_to_ms

_FORMS = "write 2026-11-01T14:00Z, a date, a duration ago (90m, 6h, 7d), or an epoch time as time:1793541600"
_BUCKETS = 100
"""Most buckets: each costs a lookup in each partition."""


def run_timeline(
    flags: AccessFlags, topic: str, start: str | None, end: str | None, output: str | None, *, watch: bool
) -> int:
    """Print the timeline of a topic, and return the exit code."""
    _parse_range(start, end)
    return asyncio.run(_show(flags, topic, start, end, output, watch=watch))


async def _show(
    flags: AccessFlags, topic: str, start: str | None, end: str | None, output: str | None, *, watch: bool
) -> int:
    """Print the timeline once and return the exit code, or with ``watch`` redraw it until Ctrl-C."""
    encoding = sys.stdout.encoding  # a live view replaces standard output with a stream that has none
    async with connect(flags, "Describe", topic) as at:

        async def read() -> tuple[TopicTimeline, str]:
            width = shutil.get_terminal_size().columns
            buckets = _BUCKETS if output else min(_BUCKETS, width - MARGIN)
            timeline = await read_timeline(
                at.kube, at.session, at.namespace, at.topic, *_parse_range(start, end), buckets
            )
            if output:
                return timeline, format_output(timeline.as_json(), output)
            return timeline, draw_timeline(timeline, width, encoding)

        def list_remarks(timeline: TopicTimeline) -> list[str]:
            remarks = [f"note: {note}" for note in timeline.notes]
            if any(timeline.counts):
                remarks.append(f"to see these records: {_search_command(flags, topic, timeline)}")
            return [escape_controls(remark) for remark in remarks]

        async def render() -> str:
            timeline, text = await read()
            remarks = [] if output else list_remarks(timeline)
            # A terminal cuts the end of a view, and must not cut the reason that it is incomplete.
            return "\n".join([text, *remarks] if timeline.complete else [*remarks, text])

        if watch:
            from sluice.cli.browse.watch_flag import keep_live

            await keep_live(render, output=output)
        timeline, text = await read()
    print(text, flush=True)
    for remark in list_remarks(timeline):
        typer.echo(remark, err=True)
    return 0 if timeline.complete else 3


def _parse_range(start: str | None, end: str | None) -> tuple[int | None, int | None]:
    """The times of ``--from`` and ``--to`` as of now, in Unix milliseconds."""
    now = datetime.now(UTC)
    since = _parse_time("--from", start, "Earliest", now)
    until = _parse_time("--to", end, "Latest", now)
    if since is not None and until is not None and since >= until:
        fail(f"--from {start} isn't earlier than --to {end}: choose an earlier start or a later end", 2)
    if end is None and start is not None and re.match(DURATION, start):  # silence up to now is worth seeing
        until = round_to_ms(now) + 1
    return since, until


def _parse_time(flag: str, text: str | None, edge: str, now: datetime) -> int | None:
    if text is None:
        return None
    try:
        bound = parse_copy_bound(flag, text, edge, now)
    except UnknownBoundError:
        fail(f"{flag} {escape_controls(text)} is not a valid time: {_FORMS}{suggest_bound(text, now)}", 2)
    except ValueError as error:
        fail(escape_controls(str(error)), 2)
    if "ago" in bound:
        return round_to_ms(now) - milliseconds(bound["ago"])
    if "time" in bound:
        return round_to_ms(datetime.fromisoformat(bound["time"]))
    if "at" not in bound:
        fail(f"{flag} {escape_controls(text)} is an offset or a snapshot, but a timeline needs a time: {_FORMS}", 2)
    return None


def _search_command(flags: AccessFlags, topic: str, found: TopicTimeline) -> str:
    given = {
        "--from": format_edge(found.edges[0]),
        "--to": format_edge(found.edges[-1]),
        "--cluster": flags.cluster,
        "--user": flags.user,
        "--config": flags.config,
    }
    words = ["kubectl", "sluice", "topic", "search", topic]
    for flag, value in given.items():
        if value is not None:
            words += [flag, str(value)]
    words += list_place_flags(flags.namespace, flags.context)
    return shlex.join(words)
