"""The commands ``group rewind`` and ``group redrive``."""

from __future__ import annotations

from typing import Annotated

import typer

from sluice.cli.browse.options import OfCluster
from sluice.cli.options import Context, ManifestOutput, Namespace, add_commands, parse_seconds

JobName = Annotated[
    str | None, typer.Option("--name", metavar="NAME", help="Name of the ReplayJob. Default: the group's and the time.")
]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Show the plan, and change nothing.")]
Repeats = Annotated[
    list[str] | None,
    typer.Option(metavar="TOPIC", help="Deliver records again in this AtMostOnce topic; can be repeated."),
]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, rewind, redrive)


def rewind(
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup, or the group's id.")],
    *,
    to: Annotated[
        str,
        typer.Option(
            metavar="POSITION",
            help="A time (RFC 3339, or 2026-11-01 for 00:00 UTC), 6h or 7d (ago), Earliest, Latest, an offset, -N or"
            " +N offsets from where the group is, snapshot:NAME, or snapshot:@TIME (where it was then).",
        ),
    ],
    topic: Annotated[
        list[str] | None, typer.Option("--topic", metavar="TOPIC", help="Move only in this topic; can be repeated.")
    ] = None,
    only_back: Annotated[bool, typer.Option("--only-back", help="Move back only: skip no record.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Don't ask before unread records are skipped.")] = False,
    wait: Annotated[
        int,
        typer.Option(
            parser=parse_seconds, metavar="DURATION", help="Time for you to stop the consumers: 10m, or seconds."
        ),
    ] = 600,
    skip_expired: Annotated[
        bool, typer.Option("--skip-expired", help="Go to the first record if Kafka has deleted a snapshot's position.")
    ] = False,
    allow_repeats_in: Repeats = None,
    dry_run: DryRun = False,
    name: JobName = None,
    cluster: OfCluster = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Move a group's offsets, so that it reads records again or skips them.

    The group moves once its consumers have stopped; replay undo puts it back. Exit code 0 if it has moved.
    """
    from sluice.cli.group_replay import fill_in_rewind, run_group_replay
    from sluice.cli.replay.create import ReplayFlags

    request = ReplayFlags(
        name or "",
        cluster or "",
        source=None,
        target=None,
        start=None,
        end=to,
        dry_run=dry_run,
        topics=tuple(topic or ()),
        wait_seconds=wait,
        only_back=only_back,
        skip_expired=skip_expired,
        allow_repeats_in=tuple(allow_repeats_in or ()),
    )
    request = fill_in_rewind(group, request, namespace, context)
    raise typer.Exit(run_group_replay(request, output.value if output else None, namespace, context, yes=yes))


def redrive(
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup, or its groupId.")],
    *,
    topic: Annotated[
        list[str] | None,
        typer.Option(
            metavar="ORIGIN[=TARGET]",
            help="A topic that dead letters came from, and another one to send them to; can be repeated. Default: the"
            " group's topics.",
        ),
    ] = None,
    accept_reordering: Annotated[
        bool, typer.Option("--accept-reordering", help="Accept that old values come after newer ones in the topic.")
    ] = False,
    records_per_second: Annotated[int | None, typer.Option(min=1, help="Most records per second.")] = None,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Don't ask, even if some are sent a second time.")] = False,
    allow_repeats_in: Repeats = None,
    dry_run: DryRun = False,
    name: JobName = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Send a group's waiting dead letters back to the topics that they came from.

    To send only some, use replay create --dead-letters-of. Exit code 0 if they were sent, or if none is waiting.
    """
    from sluice.cli.group_replay import fill_in_redrive, run_group_replay
    from sluice.cli.replay.create import ReplayFlags

    request = ReplayFlags(
        name or "",
        cluster="",
        source=None,
        target=None,
        start=None,
        end=None,
        dry_run=dry_run,
        topics=tuple(topic or ()),
        accept_reordering=accept_reordering,
        records_per_second=records_per_second,
        allow_repeats_in=tuple(allow_repeats_in or ()),
    )
    request, letters = fill_in_redrive(group, request, namespace, context)
    form = output.value if output else None
    raise typer.Exit(run_group_replay(request, form, namespace, context, yes=yes, dead_letter_topic=letters))
