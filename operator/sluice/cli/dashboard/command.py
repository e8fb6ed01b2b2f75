"""The command ``dashboard``."""

from __future__ import annotations

from typing import Annotated

import typer

from sluice.cli.options import Context, Namespace, add_commands


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, dashboard)


def dashboard(
    port: Annotated[int, typer.Option(min=0, max=65535, help="Port on 127.0.0.1.", show_default="a free one")] = 0,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Serve a page on this machine: find records on a timeline, replay them, rewind groups, and approve replays.

    It prints the page's address, and runs until Ctrl-C. The page acts with your kubeconfig, so keep the address secret.
    """
    from sluice.cli.dashboard.server import run_dashboard

    run_dashboard(port, namespace, context)
