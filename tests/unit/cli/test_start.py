"""Commands start fast: heavy modules are imported only where a command needs them."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import typer
from typer.core import TyperGroup

from sluice import __version__
from sluice.cli.main import app

HEAVY = {"aiohttp", "cryptography", "kafka", "kopf", "kubernetes", "numpy", "rich", "sluice.api.base", "yaml"}
"""``sluice.api.base`` stands for the models of the kinds. Typer itself imports pydantic, to check values."""

SCRIPT = """
import json, sys
from sluice.cli.main import app
for words in json.loads(sys.argv[1]):
    try:
        app(words)
    except SystemExit as ended:
        assert not ended.code, words
print(*sys.modules, file=sys.stderr)
"""


def _run(commands: Sequence[Sequence[str]]) -> tuple[str, set[str]]:
    """What commands print in one process, and the modules that it has imported by then."""
    run = subprocess.run([sys.executable, "-c", SCRIPT, json.dumps(commands)], capture_output=True, text=True)
    assert run.returncode == 0, run.stderr
    return run.stdout, set(run.stderr.split())


def _all_commands() -> Iterator[list[str]]:
    """The words of every command and every group of commands."""
    groups: list[tuple[list[str], Any]] = [([], typer.main.get_command(app))]
    while groups:
        words, group = groups.pop()
        yield words
        for name, command in group.commands.items():
            if isinstance(command, TyperGroup):
                groups.append(([*words, name], command))
            else:
                yield [*words, name]


def test_the_version_is_printed_without_heavy_modules() -> None:
    printed, packages = _run([["version"]])
    assert printed == f"{__version__}\n"
    assert "typer" in packages
    assert not packages & HEAVY


def test_help_of_every_command_is_printed_without_heavy_modules() -> None:
    helps = [[*words, "--help"] for words in _all_commands()]
    printed, packages = _run(helps)
    assert printed.count("Usage: ") == len(helps) > 20
    assert not packages & HEAVY
