"""The commands ``hold create`` and ``hold list``."""

from typing import Annotated

import typer

from sluice.cli.browse.options import OfCluster
from sluice.cli.options import Context, Everywhere, ManifestOutput, Namespace, Output, Seconds, add_commands


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, create, list=list_holds)


def create(
    topics: Annotated[
        list[str], typer.Argument(metavar="TOPIC...", help="Names of Topic objects, or of topics in Kafka.")
    ],
    *,
    reason: Annotated[str, typer.Option(metavar="TEXT", help="Reason for the hold, such as a case number.")],
    until: Annotated[
        str | None,
        typer.Option(
            metavar="DATE", help="Last day of the hold in UTC, such as 2027-12-31. Default: until it is released."
        ),
    ] = None,
    name: Annotated[
        str | None,
        typer.Option("--name", metavar="NAME", help="Name of the RetentionHold. Default: derived from --reason."),
    ] = None,
    cluster: OfCluster = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what would be held, and change nothing.")] = False,
    timeout: Seconds = 60,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Create a RetentionHold, which keeps all records of topics until a date or until it is released.

    The exit code is 0 once the hold is in force, 1 if it is rejected, and 3 if it isn't in force after --timeout.
    """
    from sluice.cli.hold_create import HoldFlags, run_create_hold

    flags = HoldFlags(
        topics=topics, reason=reason, until=until, name=name, cluster=cluster, dry_run=dry_run, timeout=timeout
    )
    raise typer.Exit(run_create_hold(flags, output.value if output else None, namespace, context))


def list_holds(
    output: Output = None, everywhere: Everywhere = False, namespace: Namespace = None, context: Context = None
) -> None:
    """List holds with their topics, state, end date and reason."""
    from sluice.cli.hold_list_and_release import run_list_holds

    raise typer.Exit(run_list_holds(everywhere, output.value if output else None, namespace, context))
