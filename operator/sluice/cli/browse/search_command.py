"""The command ``topic search``."""

from __future__ import annotations

from typing import Annotated

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName
from sluice.cli.options import Context, Namespace, Output, add_commands
from sluice.cli.replay import selection_options as selects

SearchStart = Annotated[
    str | None,
    typer.Option(
        "--from",
        help="Start of the range, inclusive: Earliest, an offset, a time (RFC 3339, or 2026-11-01 for 00:00 UTC), "
        "a duration ago (6h, 7d), snapshot:NAME, or snapshot:GROUP@TIME (the group's offsets at that time).",
        show_default="Earliest",
    ),
]
SearchEnd = Annotated[
    str | None,
    typer.Option(
        "--to", help="End of the range, exclusive: Latest, or any value that --from accepts.", show_default="Latest"
    ),
]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, search)


def search(
    topic: TopicName,
    start: SearchStart = None,
    end: SearchEnd = None,
    key: selects.Key = None,
    key_prefix: selects.KeyPrefix = None,
    key_regex: selects.KeyRegex = None,
    key_share: selects.KeyShare = None,
    header: selects.Header = None,
    text: selects.Text = None,
    is_hex: selects.Hex = False,
    where: selects.Where = None,
    unevaluated: Annotated[
        str | None,
        typer.Option(
            metavar="CAUSE",
            help="Instead of the matches, print the records for which --where can't be evaluated. Specify All, or "
            "one cause such as NotJSON or MissingField.",
        ),
    ] = None,
    exclude_replayed: selects.ExcludeReplayed = False,
    read_to_end: selects.ReadToEnd = False,
    limit: Annotated[int | None, typer.Option(min=1, metavar="N", help="Stop after this many records.")] = None,
    count: Annotated[bool, typer.Option("--count", help="Print the number of records instead of the records.")] = False,
    output: Output = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Find records by time, key, header or value, and print the command that replays them.

    Write keys and headers as topic tail shows them. The exit code is 1 if no record is found. It is 3 if the search
    stopped early or couldn't evaluate some records, or if Kafka has deleted records in the range.
    """
    from sluice.cli.browse.search import SearchRequest, run_search
    from sluice.plan.browse.search_selection import SearchSelection

    selection = SearchSelection(
        key or (),
        key_prefix or (),
        key_regex,
        key_share,
        header or (),
        exclude_replayed,
        where=where,
        text=text,
        hex=is_hex,
    )
    form = output.value if output else None
    request = SearchRequest(topic, start, end, read_to_end, selection, limit, count, form, unevaluated)
    raise typer.Exit(run_search(request, AccessFlags(cluster, user, config, namespace, context)))
