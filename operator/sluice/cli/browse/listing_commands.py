"""The commands that show what is there: ``status``, and ``list`` and ``show`` of topics, groups and Users."""

from __future__ import annotations

from typing import Annotated

import typer

from sluice.cli.options import Context, Everywhere, ManifestFormat, Namespace, add_commands

GroupName = Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup.")]
StatusOutput = Annotated[
    ManifestFormat | None, typer.Option("--output", "-o", help="Print the status in a machine-readable format.")
]


def register_status(app: typer.Typer) -> None:
    """Add ``status`` to ``app``."""
    add_commands(app, status)


def register_topics(topics: typer.Typer) -> None:
    """Add the commands of the group ``topic``."""


def register_groups(groups: typer.Typer) -> None:
    """Add the commands of the group ``group``."""
    add_commands(groups, show)


def register_users(users: typer.Typer) -> None:
    """Add the commands of the group ``user``."""


def status(
    output: Annotated[
        ManifestFormat | None,
        typer.Option("--output", "-o", help="Print the objects in a machine-readable format, as kubectl get does."),
    ] = None,
    namespace: Namespace = None,
    everywhere: Everywhere = False,
    context: Context = None,
) -> None:
    """Show every object of Sluice, whether it is ready, and what trouble it has.

    Exit code 1 if one isn't ready, or the namespace doesn't exist. Finished replays and erasures don't count.
    """
    from sluice.cli.status import run_status

    raise typer.Exit(run_status(namespace, everywhere, context, output.value if output else None))


def show(name: GroupName, output: StatusOutput = None, namespace: Namespace = None, context: Context = None) -> None:
    """Show a group's lag in each partition, its objective, members and stuck partitions."""
    from sluice.cli.group_show import run_show

    raise typer.Exit(run_show(name, output.value if output else None, namespace, context))
