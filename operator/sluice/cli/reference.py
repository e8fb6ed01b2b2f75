"""The reference page of the commands, made from the same declarations as their help."""

import inspect
import re
from collections.abc import Iterator
from enum import Enum
from typing import Any, Final

import typer
import typer.main
from typer.core import TyperGroup

from sluice.cli.main import app
from sluice.cli.option_groups import list_help_sections

_PROGRAM: Final = "kubectl sluice"
_INTRODUCTION: Final = (
    "This page lists every `kubectl sluice` command with its arguments and flags. Add `-h` or `--help` to a command to "
    "see the same descriptions in a terminal, or `--version` to see the version. "
    "[Use the command line](../guides/command-line.md) explains how to use the commands in scripts."
)
_VERBATIM: Final = "\b\n"
"""Typer's mark at the start of a paragraph whose lines it doesn't wrap."""
_FLAG: Final = re.compile(r"(?<![\w-])(--[a-z][a-z0-9-]*|-[a-zA-Z]\b)")
_MARKUP: Final = re.compile(r"[\\`*<\[|]|(?<!\w)_")


def pages() -> dict[str, str]:
    """Markdown pages by file name."""
    program = typer.main.get_command(app)
    root = typer.Context(program, info_name=_PROGRAM)
    blocks = ["# Commands", _INTRODUCTION, *_format_paragraphs(program.epilog), _format_subcommands(root)]
    for context in _walk_commands(root):
        blocks += _format_command(context)
    return {"commands.md": "\n\n".join(blocks) + "\n"}


def _list_subcommands(context: typer.Context) -> list[typer.Context]:
    """The visible commands of a group, in the order of its help. Any other command has none."""
    group = context.command
    if not isinstance(group, TyperGroup):
        return []
    names = [name for name in group.list_commands(context) if not group.commands[name].hidden]
    return [typer.Context(group.commands[name], parent=context, info_name=name) for name in names]


def _walk_commands(context: typer.Context) -> Iterator[typer.Context]:
    for subcommand in _list_subcommands(context):
        yield subcommand
        yield from _walk_commands(subcommand)


def _name_command(context: typer.Context) -> str:
    return context.command_path.removeprefix(f"{_PROGRAM} ")


def _format_command(context: typer.Context) -> list[str]:
    """The heading, paragraphs and tables of one command or group of commands."""
    command = context.command
    name = _name_command(context)
    blocks = [f"{'#' * (len(name.split()) + 1)} {name}", *_format_paragraphs(command.help)]
    if isinstance(command, TyperGroup):
        blocks.append(_format_subcommands(context))
    else:
        blocks.append(_fence(" ".join([context.command_path, *command.collect_usage_pieces(context)])))
    for heading, params in list_help_sections(command, command.params):
        rows = [(_format_param(param, context), _describe_param(param)) for param in params]
        blocks.append(_format_table(heading, rows))
    return [*blocks, *_format_paragraphs(command.epilog)]


def _format_subcommands(context: typer.Context) -> str:
    rows = []
    for subcommand in _list_subcommands(context):
        name = _name_command(subcommand)
        rows.append((f"[`{name}`](#{name.replace(' ', '-')})", _format_prose(subcommand.command.get_short_help_str())))
    return _format_table("Command", rows)


def _format_param(param: Any, context: typer.Context) -> str:
    """An argument's name, or a flag with its value, as the help shows it."""
    label: str = param.get_help_record(context)[0]
    return "`" + label.replace("|", "\\|") + "`"


def _describe_param(param: Any) -> str:
    sentences = [_format_prose(param.help or "")]
    if param.required:
        sentences.append("Required.")
    if default := _format_default(param):
        sentences.append(f"Default: {default}.")
    if param.min is not None:
        sentences.append(f"Minimum: {param.min}.")
    if param.max is not None:
        sentences.append(f"Maximum: {param.max}.")
    return " ".join(sentences)


def _format_default(param: Any) -> str:
    """The default as text, which is empty if the help shows no default."""
    if isinstance(param.show_default, str):
        return _format_prose(param.show_default)
    if not param.show_default or param.default is None or param.default is False or param.default == "":
        return ""
    return f"`{param.default.value if isinstance(param.default, Enum) else param.default}`"


def _format_paragraphs(text: str | None) -> list[str]:
    paragraphs = [paragraph for paragraph in inspect.cleandoc(text or "").split("\n\n") if paragraph]
    return [
        _fence(paragraph.removeprefix(_VERBATIM)) if paragraph.startswith(_VERBATIM) else _format_prose(paragraph)
        for paragraph in paragraphs
    ]


def _format_prose(text: str) -> str:
    """Convert plain text to one line of Markdown, with the flags in code font."""
    escaped = _MARKUP.sub(r"\\\g<0>", " ".join(text.split()))
    return _FLAG.sub(r"`\1`", escaped)


def _format_table(heading: str, rows: list[tuple[str, str]]) -> str:
    return "\n".join([f"| {heading} | Description |", "|---|---|", *(f"| {name} | {text} |" for name, text in rows)])


def _fence(text: str) -> str:
    return f"```text\n{text}\n```"
