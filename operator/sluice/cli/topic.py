"""The commands ``kubectl sluice topic …``."""

from __future__ import annotations

import typer

from sluice.cli.kubectl_flags import Group


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    topic = typer.Typer(cls=Group, no_args_is_help=True, help="Act on the records of a topic.")
    topic.callback()(lambda: None)  # a group, however few commands it has
    app.add_typer(topic, name="topic")
