"""The commands ``group rewind``, ``group redrive`` and ``group dismiss``."""

from typing import Annotated

import typer

from sluice.cli.browse.options import OfCluster
from sluice.cli.options import Context, ManifestOutput, Namespace, add_commands, parse_seconds, reject_empty
from sluice.cli.replay.selection_options import Accept, MaxReplays, SkipUnroutable

JobName = Annotated[
    str | None,
    typer.Option(
        "--name", metavar="NAME", help="Name of the ReplayJob. Default: a name made from the group's name and the time."
    ),
]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Print the plan without changing anything.")]
Repeats = Annotated[
    list[str] | None,
    typer.Option(
        metavar="TOPIC", help="Allow duplicates in this topic, which has delivery: AtMostOnce. Can be repeated."
    ),
]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, rewind, redrive, dismiss)


def rewind(
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup, or the group's id.")],
    *,
    to: Annotated[
        str,
        typer.Option(
            metavar="POSITION",
            help="Where to move the group: a time (RFC 3339, or 2026-11-01 for 00:00 UTC), a duration before now (6h,"
            " 7d), Earliest, Latest, an offset, an offset in one partition (orders/2:38), -N or +N relative to the"
            " committed offset, snapshot:NAME, or snapshot:@TIME (the group's offsets at that time).",
        ),
    ],
    topic: Annotated[
        list[str] | None,
        typer.Option(
            "--topic",
            metavar="TOPIC[:PARTITIONS]",
            callback=reject_empty,
            help="Move only the offsets in this topic, or in some of its partitions, such as orders:2 or orders:0,1,2."
            " Can be repeated.",
        ),
    ] = None,
    only_back: Annotated[
        bool, typer.Option("--only-back", help="Never move offsets forward, so that no record is skipped.")
    ] = False,
    only_forward: Annotated[
        bool,
        typer.Option(
            "--only-forward",
            help="Never move offsets back. To skip records up to a time or an offset, you have to set this flag.",
        ),
    ] = False,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Don't ask for confirmation before skipping unread records.")
    ] = False,
    wait: Annotated[
        int,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help="How long to wait for the group's consumers to stop, as a duration (10m) or in seconds.",
        ),
    ] = 600,
    accept: Accept = None,
    skip_expired: Annotated[
        bool,
        typer.Option(
            "--skip-expired",
            help="If Kafka has deleted the record at a snapshot's offset, use the first remaining record.",
        ),
    ] = False,
    allow_repeats_in: Repeats = None,
    dry_run: DryRun = False,
    name: JobName = None,
    cluster: OfCluster = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Move a group's committed offsets, so that the group reads records again or skips them.

    The offsets are moved as soon as the group's consumers have stopped. To restore the previous offsets, run kubectl
    sluice replay undo. Exits with code 0 if the offsets were moved.

    Latest and +N only move the group forward, a snapshot moves it both ways, and any other position only moves it back.
    To skip a poison record at offset 37 in partition 2 of orders, use --topic orders:2 --to 38 --only-forward.
    """
    from sluice.cli.group_rewind import fill_in_rewind, run_rewind
    from sluice.cli.replay.create import ReplayFlags

    request = ReplayFlags(
        name=name or "",
        cluster=cluster or "",
        source=None,
        target=None,
        start=None,
        end=to,
        dry_run=dry_run,
        topics=tuple(topic or ()),
        wait_seconds=wait,
        only_back=only_back,
        only_forward=only_forward,
        accept=tuple(accept or ()),
        skip_expired=skip_expired,
        allow_repeats_in=tuple(allow_repeats_in or ()),
    )
    request = fill_in_rewind(group, request, namespace, context)
    raise typer.Exit(run_rewind(request, output.value if output else None, namespace, context, yes=yes))


def redrive(
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup, or its groupId.")],
    *,
    topic: Annotated[
        list[str] | None,
        typer.Option(
            metavar="ORIGIN[=TARGET]",
            callback=reject_empty,
            help="Send back the dead letters that came from the topic ORIGIN. With =TARGET, send them to the "
            "topic TARGET instead. Can be repeated. Default: the group's topics.",
        ),
    ] = None,
    accept: Accept = None,
    accept_reordering: Annotated[
        bool,
        typer.Option(
            "--accept-reordering", help="Allow dead letters to be written after newer records that have the same key."
        ),
    ] = False,
    skip_unroutable: SkipUnroutable = False,
    max_replays: MaxReplays = None,
    records_per_second: Annotated[int | None, typer.Option(min=1, help="Maximum number of records per second.")] = None,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Don't ask for confirmation.")] = False,
    allow_repeats_in: Repeats = None,
    dry_run: DryRun = False,
    name: JobName = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Send a group's waiting dead letters back to the topics that they came from.

    To send back only some of the dead letters, use kubectl sluice replay create --dead-letters-of. Exits with code 0
    if the dead letters were sent or none are waiting, and with code 3 if some couldn't be sent and are still waiting.
    """
    from sluice.cli.group_redrive import fill_in_redrive, run_redrive
    from sluice.cli.replay.create import ReplayFlags

    request = ReplayFlags(
        name=name or "",
        cluster="",
        source=None,
        target=None,
        start=None,
        end=None,
        dry_run=dry_run,
        topics=tuple(topic or ()),
        accept=tuple(accept or ()),
        accept_reordering=accept_reordering,
        skip_unroutable=skip_unroutable,
        max_replays=max_replays,
        records_per_second=records_per_second,
        allow_repeats_in=tuple(allow_repeats_in or ()),
    )
    request, letters = fill_in_redrive(group, request, namespace, context)
    form = output.value if output else None
    raise typer.Exit(run_redrive(request, letters, form, namespace, context, yes=yes))


def dismiss(
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup, or its groupId.")],
    *,
    only: Annotated[
        list[str] | None,
        typer.Option(
            metavar="POSITIONS",
            help="Give up only the dead letters at these positions, as topic tail and topic search print them. "
            "Separate positions and ranges with commas, as in 0:3,0:7-9,1:4. Can be repeated.",
        ),
    ] = None,
    through: Annotated[
        list[str] | None,
        typer.Option(
            metavar="PARTITION:OFFSET",
            help="Give up all waiting dead letters in this partition, up to and including this offset. Can be "
            "repeated.",
        ),
    ] = None,
    accept: Accept = None,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Don't ask for confirmation.")] = False,
    dry_run: DryRun = False,
    name: JobName = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Give up a group's dead letters that can never be processed, so that they no longer wait.

    Without --only and --through, all waiting dead letters are given up. Nothing is sent or deleted. The command shows
    what it gives up, and asks for confirmation. Exits with code 0 if the dead letters no longer wait.
    """
    from sluice.cli.group_dismiss import fill_in_dismissal, run_dismiss
    from sluice.cli.replay.create import ReplayFlags

    flags = ReplayFlags(
        name=name or "",
        cluster="",
        source=None,
        target=None,
        start=None,
        end=None,
        dry_run=dry_run,
        accept=tuple(accept or ()),
    )
    request = fill_in_dismissal(group, flags, namespace, context)
    form = output.value if output else None
    raise typer.Exit(run_dismiss(request, only or (), through or (), form, context, yes=yes))
