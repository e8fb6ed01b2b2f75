"""The commands' output: JSON, YAML, tables, lines of text, and notes on standard error."""

import json
import re
import shutil
import sys
import textwrap
import unicodedata
from collections.abc import Iterable, Sequence
from typing import Any, Final

import typer
import yaml
from rich.cells import cell_len

from sluice.plan.browse.terminal_escaping import escape_controls

INCOMPLETE: Final = 3
"""Exit code of a command that has done a part of what was asked for."""

_PLAIN: Final = re.compile(r"[A-Za-z][A-Za-z0-9._/-]*")
"""Text that no reader of YAML takes for anything else, but for the words below."""
_WORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf"})

_UNLIMITED: Final = 1_000_000
"""The width of a pipe or a file, at which no line wraps."""
_COLUMN_GAP: Final = "  "


class _Dumper(yaml.SafeDumper):
    """Quotes text that another reader of YAML could take for a number or a truth value, such as ``1e3`` and ``y``."""


def _represent_text(dumper: yaml.SafeDumper, value: str) -> yaml.ScalarNode:
    plain = _PLAIN.fullmatch(value) and value.lower() not in _WORDS
    # PyYAML quotes a sentence where it has to. Invisible characters need escapes, which only double quotes allow.
    sentence = any(map(str.isspace, value)) and value.replace("\n", "").isprintable()
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=None if plain or sentence else '"')


_Dumper.add_representer(str, _represent_text)


def format_output(value: Any, output: str) -> str:
    """A value as ``json`` or ``yaml``, without a newline at the end."""
    if output == "json":
        text = json.dumps(value, indent=2, ensure_ascii=False)
    else:
        # PyYAML leaves some invisible characters unescaped, such as those that reverse the direction of text.
        text = yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True).rstrip("\n")
    return "\n".join(map(escape_controls, text.split("\n")))


def format_documents(values: Iterable[Any]) -> str:
    """Values as YAML, each a document of its own."""
    return "".join(f"---\n{format_output(value, 'yaml')}\n" for value in values)


def print_lines(*lines: str) -> None:
    """Print text without wrapping it. It may quote users' text, so control characters but newlines are escaped."""
    for line in lines:
        print(*map(escape_controls, line.split("\n")), sep="\n", flush=True)


def print_note(message: str, code: int = 0) -> int:
    """Print a message on standard error, and return the exit code."""
    typer.echo(escape_controls(message), err=True)
    return code


def format_table(headings: Sequence[str], rows: Iterable[Sequence[object]], *, wrap_last: bool = False) -> str:
    """The table of all commands: left-aligned columns as kubectl prints them, or an empty string without rows.

    No cell is ever cut, and in a pipe each row is one line. Control characters are escaped, and None is ``unknown``.

    Args:
        wrap_last: the last column contains sentences or lists. If such a cell doesn't fit into the terminal, it is
            printed in indented lines beneath its row.
    """
    body = [["unknown" if cell is None else escape_controls(str(cell)) for cell in row] for row in rows]
    if not body:
        return ""
    # `cell_len` counts the columns of a terminal, of which a Chinese character occupies two and an accent none.
    widths = [max(map(cell_len, column)) for column in zip(headings, *body, strict=True)]
    room = _measure_width() if wrap_last else _UNLIMITED

    def align(cells: Sequence[str]) -> str:
        padded = (cell + " " * (width - cell_len(cell)) for cell, width in zip(cells, widths, strict=False))
        return _COLUMN_GAP.join(padded).rstrip()

    lines = []
    for row in [headings, *body]:
        line = align(row)
        if cell_len(line) <= room or not row[-1]:
            lines.append(line)
        elif row is headings:
            lines.append(align(row[:-1]))
        else:
            lines += [align(row[:-1]), format_line("    ", row[-1])]
    return "\n".join(lines)


def format_line(label: str, text: str) -> str:
    """The text behind a label, with its control characters escaped. In a terminal, it wraps and is indented."""
    room = max(20, _measure_width() - len(label))
    lines = textwrap.wrap(escape_controls(text), room, break_long_words=False, break_on_hyphens=False)
    return label + f"\n{' ' * len(label)}".join(lines)


def fold_line(label: str, text: str) -> list[str]:
    """The lines of a text behind a label, wrapped to the terminal's width and indented by the label's width.

    Unlike `format_line`, this also breaks long words, so that a terminal never continues the text at its left margin.
    """
    label = escape_controls(label)
    text = escape_controls(text)
    indent = cell_len(label)
    room = max(1, _measure_width() - indent)
    if any(unicodedata.east_asian_width(character) in ("W", "F") for character in text):
        room = max(1, room // 2)  # `textwrap` counts characters, and these occupy two columns
    if len(text) <= room:
        return [label + text]
    first, *rest = textwrap.wrap(text, room, break_on_hyphens=False) or [""]
    return [label + first, *(" " * indent + line for line in rest)]


def format_fields(fields: Iterable[tuple[str, str | None]]) -> str:
    """A line for each name with its text; those without a text are left out."""
    return "\n".join(format_line(f"{name and name + ':':<15}", text) for name, text in fields if text)


def join_sections(*sections: str) -> str:
    """The sections that aren't empty, with blank lines between them."""
    return "\n\n".join(filter(None, sections))


def _measure_width() -> int:
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else _UNLIMITED
