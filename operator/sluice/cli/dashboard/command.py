"""The command ``dashboard``."""

from typing import Annotated

import typer

from sluice.cli.browse.options import AsUser, ClusterOfUser, require_user_for_cluster
from sluice.cli.options import Context, Namespace, add_commands


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, dashboard)


def dashboard(
    port: Annotated[int, typer.Option(min=0, max=65535, help="Port on 127.0.0.1.", show_default="a free one")] = 0,
    user: AsUser = None,
    cluster: ClusterOfUser = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Start a local web dashboard to find and replay records, rewind groups, and approve replays.

    The command prints the dashboard's address, and runs until you press Ctrl-C. The dashboard uses your kubeconfig,
    so keep the address secret.
    """
    from sluice.cli.dashboard.server import run_dashboard

    require_user_for_cluster(user, cluster)
    run_dashboard(port, user, cluster, namespace, context)
