"""``topic search``: records on standard output; progress, notes and the replay's command on standard error."""

import asyncio
import sys
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import typer

from sluice.browse.schemas import find_topic_schemas
from sluice.browse.search import SearchStep, check_expression, search_topic
from sluice.browse.search_topic_sampling import SearchContext
from sluice.browse.session import BrowseError
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.range_options import RangeFlags
from sluice.cli.browse.record_output import RecordPrinter
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail, list_place_flags
from sluice.plan.browse.decoding import RecordDecoder
from sluice.plan.browse.search_progress import OTHER_SCHEMAS, SearchProgress, list_replay_flags, parse_unevaluated
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.browse.shell_quoting import join_for_shell
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.text import join_alternatives

if TYPE_CHECKING:
    from sluice.api.objects import ConsumerGroup, Key


@dataclass(frozen=True, kw_only=True)
class SearchRequest:
    """The argument and flags of ``topic search``."""

    topic: str
    range: RangeFlags
    selection: SearchSelection
    limit: int | None
    count: bool
    output: str | None
    unevaluated: str | None = None


def run_search(request: SearchRequest, flags: AccessFlags) -> int:
    """Search, and return the exit code."""
    try:
        request.selection.check()
        request = replace(request, unevaluated=parse_unevaluated(request.unevaluated, request.selection))
    except ValueError as error:
        fail(str(error), 2)
    return asyncio.run(_search(request, flags))


async def _search(request: SearchRequest, flags: AccessFlags) -> int:
    """Run the search, and print its records, its totals and the command that replays them.

    Return the exit code: 0 with matches, 1 without any, and 3 if the search is incomplete.
    """
    async with connect(flags, "Read", request.topic) as connected:
        session = connected.session
        topic = connected.topic
        within = await request.range.resolve(connected)
        schemas = await find_topic_schemas(connected.kube, connected.place)
        _note(*schemas.notes)
        within = await check_expression(request.selection, schemas.value, within)  # may add a note to the range
        context = SearchContext(
            kube=connected.kube, place=connected.place, session=session, topic=topic, schemas=schemas, within=within
        )
        selection = await context.resolve_selection(request.selection)
        if unseen := selection.describe_unseen_text(schemas.value):
            within = within.with_note(unseen)
        steps = search_topic(
            session,
            topic,
            within,
            selection,
            schemas.value,
            request.limit,
            count_only=request.count,
            unevaluated=request.unevaluated,
        )
        progress = await _print_steps(
            steps, SearchProgress(offsets=within.offsets), RecordDecoder(schemas), request.output
        )
        hints = await context.explain_result(selection, progress)
        can_replay = request.unevaluated is None
        groups = await _find_groups(connected) if progress.matches and can_replay else []

    command, advice = _build_replay(connected, flags, within, selection, progress)
    if request.count and request.output:
        from sluice.cli.printing import format_output

        totals = {"topic": topic, **progress.as_json(), "range": within.as_json(), "hints": hints}
        # This is a copy for dead letters too: a script that fills in TARGET must not send them to their consumers.
        totals["replayCommand"] = command if can_replay else None
        typer.echo(format_output(totals, request.output))
    elif request.count:
        typer.echo(progress.matches)

    if schemas.notes and progress.unjudged:
        within = within.with_note(OTHER_SCHEMAS)
    if times := progress.describe_times():
        _note(times)
    _note(*within.notes, *progress.list_gaps(), *hints)
    if groups and connected.place is not None:
        replay_flags = list_replay_flags(within, selection, progress)
        command, advice = _build_redrive(groups, connected.place.cluster, flags, within, replay_flags)
    if progress.matches and can_replay:
        _note(advice, f"  {command}")
    _note(progress.describe())
    if not progress.complete:
        return 3
    return 0 if progress.matches else 1


async def _print_steps(
    steps: AsyncGenerator[SearchStep], progress: SearchProgress, decoder: RecordDecoder, output: str | None
) -> SearchProgress:
    """Print the records of a search as they are found, with a progress bar. Returns the final totals."""
    printer = RecordPrinter(output)
    bar = ProgressBar()
    try:
        async with aclosing(steps):
            async for step in steps:
                progress = step.progress
                if step.records:
                    if sys.stdout.isatty():
                        bar.clear()
                    printer.print(map(decoder.decode, step.records))
                bar.show(progress.percent, progress.describe())
    except BaseException as error:
        bar.clear()
        never_started = isinstance(error, BrowseError) and not progress.read
        if not never_started and not isinstance(error, BrokenPipeError):
            _note(f"stopped early: {progress.describe()}")
        raise
    bar.clear()
    return progress


def _build_replay(
    connected: Connected, flags: AccessFlags, found: ResolvedRange, selection: SearchSelection, progress: SearchProgress
) -> tuple[str, str]:
    """The command that replays what was found, and the sentence that introduces it."""
    cluster = connected.session.cluster
    cluster_name = "CLUSTER" if cluster is None else _name_cluster(cluster, connected.namespace)
    words = ["kubectl", "sluice", "replay", "create", "NAME", "--cluster", cluster_name, "--source", connected.topic]
    words += ["--target", "TARGET", *list_replay_flags(found, selection, progress)]
    words += list_place_flags(connected.namespace if connected.kube else flags.namespace, flags.context)
    records = "all matches in the range" if progress.ended == "Limit" else "these records"
    if found.grows:
        records += ", and any newer matches that arrive before the replay is created"
    placeholders = "NAME and TARGET" if cluster else "NAME, CLUSTER and TARGET"
    return join_for_shell(words), f"to replay {records}, fill in {placeholders}:"


async def _find_groups(connected: Connected) -> list[ConsumerGroup]:
    """The ConsumerGroups whose dead-letter topic was searched."""
    if connected.kube is None or connected.place is None:
        return []
    from sluice.browse.dead_letter_groups import find_dead_letter_groups  # late: --config needs no Kubernetes

    return await find_dead_letter_groups(connected.kube, connected.namespace, connected.place)


def _build_redrive(
    groups: Sequence[ConsumerGroup],
    cluster: Key,
    flags: AccessFlags,
    found: ResolvedRange,
    replay_flags: Sequence[str],
) -> tuple[str, str]:
    """The command that sends dead letters back, and the sentence that introduces it. A copy leaves them waiting."""
    namespace = groups[0].namespace
    placeholders = ["NAME"]
    name = groups[0].name
    if len(groups) > 1:
        name = "GROUP"
        placeholders.append(f"GROUP ({join_alternatives([group.name for group in groups])})")
    words = ["kubectl", "sluice", "replay", "create", "NAME", "--cluster", _name_cluster(cluster, namespace)]
    words += ["--dead-letters-of", name]
    if any(group.spec.dead_letter_format is None for group in groups):
        words += ["--redrive", "FORMAT"]
        placeholders.append("FORMAT")
    if found.start is None:
        words += ["--from", "Waiting"]
    words += [*replay_flags, *list_place_flags(namespace, flags.context)]
    advice = f"to send back the matching dead letters that are still waiting, fill in {' and '.join(placeholders)}"
    if any(group.spec.is_share for group in groups):
        advice += ". For a share group, the filters apply to the original records, so check the result with --dry-run"
    return join_for_shell(words), f"{advice}:"


def _name_cluster(cluster: Key, namespace: str) -> str:
    return cluster.name if cluster.namespace == namespace else f"{cluster.namespace}/{cluster.name}"


def _note(*lines: str) -> None:
    for line in lines:
        typer.echo(escape_controls(line), err=True)
