"""Prints the commands to try after each demo. Commands that change something don't run if their line is pasted."""

from collections.abc import Mapping, Sequence

from demo.progress import Steps
from harness.scenarios import environment


def format_next_commands(shell: Sequence[str], commands: Sequence[str], changes: Mapping[str, str]) -> list[str]:
    """The lines to print. ``changes`` are commands by their purpose, and don't run if their line is pasted."""
    changes = {**changes, "remove everything": "make demo-down"}
    return [
        "",
        "Prepare your shell:",
        *(f"  {line}" for line in shell),
        "",
        "Next, try these commands, which change nothing:",
        *(f"  {line}" for line in commands),
        "",
        *(f"To {purpose}, run: {command}" for purpose, command in changes.items()),
    ]


def print_next_commands(steps: Steps, commands: Sequence[str], changes: Mapping[str, str] | None = None) -> None:
    """Print commands to try, after the commands that prepare the shell."""
    for line in format_next_commands(environment.shell_setup(), commands, changes or {}):
        steps.console.print(line, markup=False, highlight=False, soft_wrap=True)
