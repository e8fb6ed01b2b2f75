"""A plugin of the root ``conftest.py``: a test fails if a message that it produces breaks one of two rules.

1. No output of a command, and no condition, shows one of Sluice's regular expressions.
2. No output of a command mentions a flag that the command doesn't have, except beside a command that has the flag.

It sees the commands that run in pytest's process, and the conditions that the operator's code builds there.
"""

import re
from collections.abc import Generator, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

import pytest
import typer.main
from typer.testing import CliRunner

from sluice.api.base import Condition
from sluice.api.objects import KINDS
from sluice.cli.main import app

_QUOTED_PATTERN: Final = re.compile(r"should match (?:pattern )?'.*|regex used for validation.*|failed rule: .*")
"""The words with which pydantic and the API server show a pattern or a rule."""
_FLAG: Final = re.compile(r"(?<![^\s(\[])--[a-z][a-z0-9-]*")
_OTHER_PROGRAM: Final = re.compile(r"\bkubectl (?!sluice\b)|\b(?:git|helm) |\bkafka-[a-z-]+|\bkcat\b")
_EVERYWHERE: Final = frozenset({"--help", "--version"})

_faults: list[str] = []
"""The findings in the running test."""


def find_regular_expression(text: str) -> str | None:
    """A pattern of Sluice's fields in the text. Users' own patterns, as in a filter, may be shown."""
    if quoted := _QUOTED_PATTERN.search(text):
        return quoted[0]
    if "^" not in text:
        return None
    return next((pattern for pattern in _list_patterns() if pattern in text), None)


@cache
def _list_patterns() -> frozenset[str]:
    def find(node: Any) -> Iterator[str]:
        if isinstance(node, Mapping):
            if isinstance(node.get("pattern"), str):
                yield node["pattern"]
            node = list(node.values())
        if not isinstance(node, list):
            return
        for part in node:
            yield from find(part)

    return frozenset(pattern for kind in KINDS.values() for pattern in find(kind.spec.model_json_schema()))


def find_foreign_flags(arguments: Sequence[str], output: str) -> list[str]:
    """The lines of a command's output that mention a flag which the user can't give to that command."""
    commands = _list_commands()
    typed = {flag for word in arguments for flag in _FLAG.findall(word)}
    own = _EVERYWHERE | typed | commands.get(_find_command(arguments), frozenset())
    lines = []
    for line in re.split(r"(?<!\\)\n(?! )", output):  # an indented line continues the previous one
        flags = set(_FLAG.findall(line)) - own
        if not flags or _OTHER_PROGRAM.search(line):
            continue
        words = " ".join(line.split())
        for name, others in commands.items():
            if re.search(rf"\b{name}\b" if " " in name else rf"sluice {name}\b|\b{name} --", words):
                flags -= others
        if flags:
            lines.append(f"{', '.join(sorted(flags))} in: {words}")
    return lines


@cache
def _list_commands() -> Mapping[str, frozenset[str]]:
    """The flags of each command, by its name such as ``topic tail``."""

    def walk(command: Any, path: tuple[str, ...]) -> Iterator[tuple[str, frozenset[str]]]:
        for name, inner in getattr(command, "commands", {}).items():
            yield from walk(inner, (*path, name))
        if not hasattr(command, "commands"):
            flags = (flag for one in command.params for flag in (*one.opts, *one.secondary_opts))
            yield " ".join(path), frozenset(flags)

    return dict(walk(typer.main.get_command(app), ()))


def _find_command(arguments: Sequence[str]) -> str:
    """The name of the command that these arguments run; empty if there is none. kubectl's flags may come first."""
    for start, first in enumerate(arguments):
        for name in (first, *(f"{first} {second}" for second in arguments[start + 1 :])):
            if name in _list_commands():
                return name
    return ""


def _check_output(arguments: Sequence[str], output: str) -> None:
    if "^" not in output and "--" not in output and not _QUOTED_PATTERN.search(output):
        return
    command = _find_command(arguments)
    if command in ("", "completion") or not {"-h", "--help", "help"}.isdisjoint(arguments):
        return  # help and completion describe other commands too
    _faults.extend(f"{command} doesn't have {line}" for line in find_foreign_flags(arguments, output))
    if pattern := find_regular_expression(output):
        _faults.append(f"{command} shows a regular expression: {pattern}")


def pytest_configure(config: pytest.Config) -> None:
    patches = pytest.MonkeyPatch()
    config.add_cleanup(patches.undo)
    invoke = CliRunner.invoke
    validate = Condition.model_validate

    def invoke_and_check(runner: CliRunner, program: Any, args: Any = None, *more: Any, **options: Any) -> Any:
        result = invoke(runner, program, args, *more, **options)
        if program is app:
            _check_output(args.split() if isinstance(args, str) else list(map(str, args or ())), result.output)
        return result

    def validate_and_check(*values: Any, **options: Any) -> Condition:
        condition = validate(*values, **options)
        if pattern := find_regular_expression(condition.message):
            _faults.append(f"the condition {condition.type} shows a regular expression: {pattern}")
        return condition

    patches.setattr(CliRunner, "invoke", invoke_and_check)
    patches.setattr(Condition, "model_validate", staticmethod(validate_and_check))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    """Fail a test that would pass otherwise, if it or its fixtures have produced such a message."""
    try:
        yield
        if _faults:
            pytest.fail("\n".join(dict.fromkeys(_faults)), pytrace=False)
    finally:
        _faults.clear()
