"""Reduces the tree of commands to the one that is called, because typer builds the parser of every command in it."""

from collections.abc import Sequence
from copy import copy

import typer
from typer.models import CommandInfo

from sluice.cli.usage_errors_and_suggestions import move_kubectl_flags


def select_command(group: typer.Typer, words: Sequence[str]) -> typer.Typer:
    """A copy of ``group`` without the commands that ``words`` don't lead to.

    A group remains complete if the words select none of its commands, because its help and its suggestions list them.
    """
    name, *rest = move_kubectl_flags(words) or [""]
    commands = [command for command in group.registered_commands if _name_command(command) == name]
    subgroups = [copy(subgroup) for subgroup in group.registered_groups if subgroup.name == name]
    if not commands and not subgroups:
        return group
    for subgroup in subgroups:
        subgroup.typer_instance = subgroup.typer_instance and select_command(subgroup.typer_instance, rest)
    selected = copy(group)
    selected.registered_commands = commands
    selected.registered_groups = subgroups
    return selected


def _name_command(command: CommandInfo) -> str:
    return command.name or typer.main.get_command_name(getattr(command.callback, "__name__", ""))
