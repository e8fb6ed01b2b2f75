"""The commands ``kubectl sluice node …`` with their arguments and help. Each imports its code when it runs."""

from typing import Annotated

import typer

from sluice.cli.help_texts import NODE_JOBS
from sluice.cli.only_cluster import LeadingCluster, choose_leading_cluster
from sluice.cli.options import ClusterName, Context, ManifestFormat, Namespace, add_commands, add_group, parse_seconds

NodeName = Annotated[str, typer.Argument(metavar="NODE", help="Id or name of the Kafka node, or the name of its pod.")]
NoWait = Annotated[
    bool, typer.Option("--no-wait", help="Return as soon as the request has been accepted.", show_default=False)
]
Timeout = Annotated[
    int,
    typer.Option(
        parser=parse_seconds,
        metavar="DURATION",
        help="How long to wait, as a duration such as 2h or in seconds. The request continues after a timeout.",
    ),
]


def register(app: typer.Typer) -> None:
    """Add the group ``node`` to ``app``."""
    group = add_group(app, "node", "Restart, drain or remove one Kafka node, or delete its stray folders.", NODE_JOBS)
    add_commands(group, restart, drain, undrain, remove, delete_stray)


def restart(
    *,
    cluster: LeadingCluster = None,
    node: NodeName,
    reason: Annotated[str, typer.Option(help="Reason to record in the audit log.", show_default=False)] = "",
    cancel: Annotated[bool, typer.Option("--cancel", help="Withdraw a restart that is still waiting.")] = False,
    no_wait: NoWait = False,
    timeout: Timeout = 1800,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Restart a broker or controller once, as soon as the other nodes can do without it.

    The exit code is 0 when the node is ready again and has caught up, and 3 if that takes longer than --timeout.
    """
    from sluice.cli.node.request import NodeRequest
    from sluice.cli.node.restart import run_cancel, run_restart

    namespace, name = choose_leading_cluster(cluster, namespace, context)
    request = NodeRequest(name, node, not no_wait, timeout, context)
    if cancel and reason:
        raise typer.BadParameter("a withdrawn restart has no entry in the audit log, so omit --reason")
    raise typer.Exit(
        run_cancel(request, namespace, context) if cancel else run_restart(request, reason, namespace, context)
    )


def drain(
    *,
    cluster: LeadingCluster = None,
    node: NodeName,
    no_wait: NoWait = False,
    timeout: Timeout = 3600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Move all replicas off a broker, and keep it empty until you undrain it. The broker keeps running.

    The exit code is 0 when the broker has no replicas, 1 if too few other brokers or racks would remain, and 3 if
    the drain takes longer than --timeout.
    """
    from sluice.cli.node.drain import run_drain
    from sluice.cli.node.request import NodeRequest

    namespace, name = choose_leading_cluster(cluster, namespace, context)
    raise typer.Exit(run_drain(NodeRequest(name, node, not no_wait, timeout, context), namespace, context))


def undrain(
    *,
    cluster: LeadingCluster = None,
    node: NodeName,
    no_wait: NoWait = False,
    timeout: Timeout = 3600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """End the drain of a broker, so that it receives replicas again. This also works while the broker is down.

    The exit code is 3 if the broker is still receiving its share of replicas after --timeout.
    """
    from sluice.cli.node.drain import run_undrain
    from sluice.cli.node.request import NodeRequest

    namespace, name = choose_leading_cluster(cluster, namespace, context)
    raise typer.Exit(run_undrain(NodeRequest(name, node, not no_wait, timeout, context), namespace, context))


def remove(
    *,
    cluster: LeadingCluster = None,
    node: NodeName,
    output: Annotated[
        ManifestFormat | None, typer.Option("--output", "-o", help="Print the change only as a JSON Patch.")
    ] = None,
    no_wait: NoWait = False,
    timeout: Timeout = 3600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Drain a broker, and print the change of the spec that removes it. The command doesn't change the spec.

    The exit codes are the same as for node drain. If the drain is refused because the broker is the last of its rack,
    the exit code is 1, and the error message contains the change that gives up the rack.
    """
    from sluice.cli.node.remove import run_remove
    from sluice.cli.node.request import NodeRequest

    namespace, name = choose_leading_cluster(cluster, namespace, context)
    request = NodeRequest(name, node, not no_wait, timeout, context)
    raise typer.Exit(run_remove(request, output.value if output else None, namespace, context))


def delete_stray(
    cluster: ClusterName,
    node: NodeName,
    folders: Annotated[
        list[str],
        typer.Argument(metavar="FOLDER...", help="Names of the folders, as status.strayFolders lists them."),
    ],
    *,
    timeout: Timeout = 600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Permanently delete stray folders that Sluice keeps on a broker, even if no other copy of their records exists.

    The exit code is 0 when the folders are deleted, 1 if Sluice refuses or stops the deletion, and 3 if the deletion
    takes longer than --timeout.
    """
    from sluice.cli.node.delete_stray import run_delete_stray
    from sluice.cli.node.request import NodeRequest

    request = NodeRequest(cluster, node, wait=True, seconds=timeout, context=context)
    raise typer.Exit(run_delete_stray(request, folders, namespace, context))
