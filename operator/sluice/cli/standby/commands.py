"""The commands ``kubectl sluice standby …`` with their arguments and help. Each imports its code when it runs."""

from typing import Annotated, Final

import typer

from sluice.cli.node.commands import Timeout
from sluice.cli.only_cluster import OptionalCluster, choose_cluster
from sluice.cli.options import ClusterName, Context, Namespace, Output, add_commands, add_group, parse_seconds

DryRun = Annotated[
    bool, typer.Option("--dry-run", help="Print the change of the manifest for Git, and change nothing.")
]
_REASON_HELP: Final = "Reason to record in the audit log, such as the number of an incident."


def register(app: typer.Typer) -> None:
    """Add the group ``standby`` to ``app``."""
    group = add_group(app, "standby", "Check a standby cluster, or make it the primary.")
    add_commands(group, show, switchover, failover, cancel)


def show(
    cluster: OptionalCluster = None,
    *,
    output: Output = None,
    replays: Annotated[
        bool, typer.Option("--replays", help="Print only the ReplayJobs that copy a previous primary's missed records.")
    ] = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show a standby's delay, and whether a switchover and a failover would work now.

    For a previous primary, show the offsets that the new primary doesn't have, and the ReplayJobs that copy them.

    The exit code is 1 if a promotion is blocked, or if a previous primary may be open or has such offsets. It is 3 if
    the status is out of date or incomplete, or if a promotion is in progress.
    """
    from sluice.cli.standby.show import run_standby_show, run_stranded_replays

    namespace, cluster = choose_cluster(cluster, namespace, context)
    run = run_stranded_replays if replays else run_standby_show
    raise typer.Exit(run(cluster, output.value if output else None, namespace, context))


def switchover(
    cluster: ClusterName,
    *,
    reason: Annotated[str, typer.Option(help=_REASON_HELP, show_default=False)] = "",
    clients_stopped: Annotated[
        bool,
        typer.Option(
            "--clients-stopped", help="Confirm that you have stopped all clients of a primary that Sluice can't close."
        ),
    ] = False,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Don't ask for confirmation before aborting long transactions.")
    ] = False,
    deadline: Annotated[
        int,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help="Time after which the primary cancels an unfinished switchover and reopens. 0 means no limit.",
        ),
    ] = 600,
    dry_run: DryRun = False,
    timeout: Timeout = 720,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Close the primary, copy its last records to this standby, and make the standby the primary.

    A switchover aborts open transactions. On a terminal, the command asks first if the primary has transactions with
    a timeout of more than a minute, or if that is unknown.

    The exit code is 1 if the switchover is refused, blocked or cancelled. It is 3 if the switchover is still waiting
    or running after --timeout, or has ended without all records. Run the command again to keep waiting.
    """
    from sluice.api.duration import in_short
    from sluice.api.standby import LONGEST_DEADLINE_MS, SHORTEST_DEADLINE_MS, PromotionMode
    from sluice.cli.standby.promote import PromotionFlags, run_promotion

    if deadline and not SHORTEST_DEADLINE_MS <= deadline * 1000 <= LONGEST_DEADLINE_MS:
        raise typer.BadParameter("--deadline has to be between 1m and 7d, or 0 for no limit")
    limit = in_short(deadline * 1000) if deadline else None
    flags = PromotionFlags(
        mode=PromotionMode.SWITCHOVER,
        reason=reason.strip(),
        clients_stopped=clients_stopped,
        dry_run=dry_run,
        seconds=timeout,
        context=context,
        yes=yes,
        deadline=limit,
    )
    raise typer.Exit(run_promotion(cluster, flags, namespace, context))


def failover(
    cluster: ClusterName,
    *,
    reason: Annotated[
        str | None,
        typer.Option(help=f"{_REASON_HELP} Required unless a failover is already requested.", show_default=False),
    ] = None,
    open_now: Annotated[
        bool,
        typer.Option(
            "--open-now",
            help="Open the standby with the records that it has after one more minute, even if topics are incomplete."
            " This needs no new pod, bucket or Vault. You can add it to a failover that is already requested.",
        ),
    ] = False,
    dry_run: DryRun = False,
    timeout: Timeout = 600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Make this standby the primary after a disaster. The primary's last records may be lost.

    The command prints the standby's delay, requests the failover, and waits for its approvals and its result.

    The exit code is 1 if the failover is blocked or cancelled. It is 3 if the failover is still waiting or running
    after --timeout, or has ended with incomplete topics.
    """
    from sluice.api.standby import PromotionMode
    from sluice.cli.standby.promote import PromotionFlags, run_promotion

    if reason is not None and not reason.strip():
        raise typer.BadParameter("a failover can lose records, so --reason must not be empty")
    flags = PromotionFlags(
        mode=PromotionMode.FAILOVER,
        reason=(reason or "").strip(),
        clients_stopped=False,
        dry_run=dry_run,
        seconds=timeout,
        context=context,
        open_now=open_now,
    )
    raise typer.Exit(run_promotion(cluster, flags, namespace, context))


def cancel(
    cluster: OptionalCluster = None,
    *,
    dry_run: DryRun = False,
    timeout: Timeout = 120,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Cancel a promotion that hasn't finished, so that the primary opens again.

    Specify the standby. If the standby or its operator is down during a switchover, specify the primary instead.

    The exit code is 1 if there is nothing to cancel or it is too late, and 3 if the operator hasn't confirmed the
    cancellation within --timeout.
    """
    from sluice.cli.standby.cancel import run_cancellation

    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_cancellation(cluster, dry_run, timeout, namespace, context))
