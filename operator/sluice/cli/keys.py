"""The commands ``kubectl sluice rotate user`` and ``kubectl sluice revoke user``."""

from __future__ import annotations

from typing import Annotated

import typer

from sluice.cli.kubectl_flags import Command, Group, with_kubeconfig
from sluice.cli.user_commands import Context, Namespace

UserName = Annotated[str, typer.Argument(metavar="USER", help="Name of the User.")]
Why = Annotated[str, typer.Option("--reason", help="Why, for the audit log.", show_default=False)]
Seconds = Annotated[int, typer.Option("--timeout", min=1, metavar="SECONDS", help="How long to wait for the result.")]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    for name, command, help_text in (
        ("rotate", rotate, "Replace credentials while clients keep working."),
        ("revoke", revoke, "Take credentials away at once."),
    ):
        group = typer.Typer(cls=Group, no_args_is_help=True, help=help_text)
        group.command("user", cls=Command)(with_kubeconfig(command))
        group.callback()(lambda: None)  # a group, though it has one command only
        app.add_typer(group, name=name)


def rotate(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """Give a User a new password or certificate. The former one stays valid until it is unused."""
    from sluice.cli.keys_request import run_request

    raise typer.Exit(run_request(user, reason, timeout, namespace, context, revoke=False))


def revoke(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """End all passwords and certificates of a User now, also on open connections, and give it a new one."""
    from sluice.cli.keys_request import run_request

    raise typer.Exit(run_request(user, reason, timeout, namespace, context, revoke=True))
