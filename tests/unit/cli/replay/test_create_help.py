"""The help of ``replay create`` lists its flags in groups."""

import re

import typer.main
from typer.testing import CliRunner

from sluice.cli.main import app


def print_help() -> str:
    result = CliRunner().invoke(app, ["replay", "create", "--help"], terminal_width=78)  # typer's width in 80 columns
    assert result.exit_code == 0
    return result.output


def list_flags(text: str) -> list[str]:
    return re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE)


def test_each_flag_is_listed_once() -> None:
    command = typer.main.get_command(app).commands["replay"].commands["create"]
    flags = [flag for param in command.params for flag in param.opts if flag.startswith("--")]
    assert sorted(list_flags(print_help())) == sorted([*flags, "--help"])


def test_only_the_flags_that_all_commands_share_have_no_group() -> None:
    ungrouped = print_help().partition("\nOther options:\n")[2]
    assert list_flags(ungrouped) == ["--namespace", "--context", "--kubeconfig", "--help"], (
        "add the new flag to a group in cli/replay/create_help.py"
    )


def test_the_help_fits_80_columns() -> None:
    assert [line for line in print_help().splitlines() if len(line) > 80] == []
