"""The command ``topic search``."""

from typing import Annotated

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName
from sluice.cli.browse.range_options import Limit, Partitions, RangeEnd, RangeFlags, RangeStart
from sluice.cli.options import Context, Namespace, RecordOutput, add_commands
from sluice.cli.replay import selection_options as selects


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, search)


def search(
    topic: TopicName,
    partition: Partitions = None,
    start: RangeStart = None,
    end: RangeEnd = None,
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
    read_to_end: selects.ReadToEnd = None,
    limit: Limit = None,
    count: Annotated[bool, typer.Option("--count", help="Print the number of records instead of the records.")] = False,
    output: RecordOutput = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Find or count records by time, offset, key, header or value, and print the command that replays them.

    Without --from, the search starts at the earliest record. Write keys and headers as topic tail shows them. The exit
    code is 1 if no record is found, and 2 if a flag is invalid. It is 3 if the search stopped early or couldn't
    evaluate some records, or if Kafka has deleted records in the range.
    """
    from sluice.cli.browse.search import SearchRequest, run_search
    from sluice.plan.browse.search_selection import SearchSelection

    selection = SearchSelection(
        keys=key or (),
        key_prefixes=key_prefix or (),
        key_regex=key_regex,
        key_share=key_share,
        headers=header or (),
        exclude_replayed=exclude_replayed,
        where=where,
        text=text,
        hex=is_hex,
    )
    form = output.value if output else None
    chosen = RangeFlags(start, end, tuple(partition or ()), read_to_end is not False)
    request = SearchRequest(
        topic=topic, range=chosen, selection=selection, limit=limit, count=count, output=form, unevaluated=unevaluated
    )
    raise typer.Exit(run_search(request, AccessFlags(cluster, user, config, namespace, context)))
