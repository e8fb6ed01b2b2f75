"""Formatting of the commands' output: JSON, YAML, tables and durations."""

from __future__ import annotations

import json
import re
import shutil
import sys
import textwrap
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, Final

import yaml

from sluice.plan.browse.safe_text import escape_controls

if TYPE_CHECKING:
    from rich.console import Console, RenderableType

_PLAIN: Final = re.compile(r"[A-Za-z][A-Za-z0-9._/-]*")
"""Text that no reader of YAML takes for anything else, but for the words below."""
_WORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf"})

_UNLIMITED: Final = 1_000_000
"""A console width at which no row wraps."""


class _Dumper(yaml.SafeDumper):
    """Quotes text that another reader of YAML could take for a number or a truth value, such as ``1e3`` and ``y``."""


def _represent_text(dumper: yaml.SafeDumper, value: str) -> yaml.ScalarNode:
    plain = _PLAIN.fullmatch(value) and value.lower() not in _WORDS
    sentence = any(map(str.isspace, value))  # which PyYAML quotes where it has to be
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=None if plain or sentence else '"')


_Dumper.add_representer(str, _represent_text)


def format_output(value: Any, output: str) -> str:
    """A value as ``json`` or ``yaml``, without a newline at the end."""
    if output == "json":
        return "\n".join(map(escape_controls, json.dumps(value, indent=2, ensure_ascii=False).split("\n")))
    return yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True).rstrip("\n")


def format_documents(values: Iterable[Any]) -> str:
    """Values as YAML, each a document of its own."""
    return "".join(f"---\n{format_output(value, 'yaml')}\n" for value in values)


def print_table(table: RenderableType) -> None:
    """Print a table: in a terminal as wide as that is, and otherwise with each row in one line, as `grep` needs it."""
    console = make_console()
    if console.is_terminal:
        console.print(table)
        return
    console.width = _UNLIMITED
    for line in console.render_lines(table, pad=False):
        print("".join(segment.text for segment in line).rstrip())


def make_console() -> Console:
    """A console for standard output, on which text stays text."""
    from rich.console import Console

    return Console(markup=False, emoji=False, highlight=False)


def format_rows(headers: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """A table of harmless text, in which None is ``unknown``; empty without rows. It is quick for thousands of rows.

    In a pipe each row is one line. In a terminal, a last cell that doesn't fit goes into lines beneath its row.
    """
    cells = [["unknown" if cell is None else escape_controls(str(cell)) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(headers, *cells, strict=True)]
    lines = []
    for row in [headers, *cells] if cells else ():
        line = "  ".join(map(str.ljust, row, widths)).rstrip()
        if len(line) > _measure_width() and row[-1]:
            beneath = "" if row is headers else "\n" + format_line("    ", row[-1])
            line = line.removesuffix(row[-1].rstrip()).rstrip() + beneath
        lines.append(line)
    return "\n".join(lines)


def format_line(label: str, text: str) -> str:
    """Harmless text behind a label. In a terminal it wraps, with an indent of the label's width."""
    room = max(20, _measure_width() - len(label))
    lines = textwrap.wrap(escape_controls(text), room, break_long_words=False, break_on_hyphens=False)
    return label + f"\n{' ' * len(label)}".join(lines)


def format_fields(fields: Iterable[tuple[str, str | None]]) -> str:
    """A line for each name with its text; those without a text are left out."""
    return "\n".join(format_line(f"{name and name + ':':<15}", text) for name, text in fields if text)


def join_sections(*sections: str) -> str:
    """The sections that aren't empty, with blank lines between them."""
    return "\n\n".join(filter(None, sections))


def _measure_width() -> int:
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else _UNLIMITED


def format_duration(seconds: int) -> str:
    """A number of seconds in its two largest units: ``3 h 20 min``."""
    units = ((86_400, "d"), (3600, "h"), (60, "min"), (1, "s"))
    largest = next((n for n, (size, _) in enumerate(units) if seconds >= size), len(units) - 1)
    parts = []
    for size, unit in units[largest : largest + 2]:
        count, seconds = divmod(seconds, size)
        parts += [f"{count} {unit}"] if count else []
    return " ".join(parts) or "0 s"
