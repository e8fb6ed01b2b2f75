"""The command ``topic timeline``."""

from typing import Annotated

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName, Watch
from sluice.cli.options import Context, Namespace, Output, add_commands

_TIME = "a time (2026-11-01T14:00Z), a date, or a duration ago (90m, 6h, 7d)"


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, timeline)


def timeline(
    topic: TopicName,
    start: Annotated[
        str | None,
        typer.Option("--from", metavar="TIME", help=f"Start of the timeline: {_TIME}. Defaults to the oldest record."),
    ] = None,
    end: Annotated[
        str | None,
        typer.Option(
            "--to",
            metavar="TIME",
            help=f"End of the timeline: {_TIME}. Defaults to the newest record, or to now if --from is a duration.",
        ),
    ] = None,
    watch: Watch = False,
    output: Output = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Draw a topic's records over time, with groups' offsets, snapshots and past replays.

    The exit code is 3 if some partitions are missing, or if the bars are estimated or couldn't be verified.
    """
    from sluice.cli.browse.timeline import run_timeline

    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(run_timeline(flags, topic, start, end, output.value if output else None, watch=watch))
