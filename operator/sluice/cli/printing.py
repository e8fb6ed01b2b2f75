"""Formatting of the commands' output: JSON, YAML, tables and durations."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Final

import yaml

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
        return json.dumps(value, indent=2, ensure_ascii=False)
    return yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True).rstrip("\n")


def format_documents(values: Iterable[Any]) -> str:
    """Values as YAML, each a document of its own."""
    return "".join(f"---\n{format_output(value, 'yaml')}\n" for value in values)


def print_table(table: RenderableType) -> None:
    """Print a table: in a terminal as wide as that is, and otherwise with each row in one line, as `grep` needs it."""
    console = make_console()
    if console.is_terminal:
        console.print(table)
    else:
        print(format_plain(table))


def make_console() -> Console:
    """A console for standard output, on which text stays text."""
    from rich.console import Console

    return Console(markup=False, emoji=False, highlight=False)


def format_plain(shown: RenderableType) -> str:
    """A table or the like as text for a pipe, in which no line wraps."""
    console = make_console()
    console.width = _UNLIMITED
    lines = console.render_lines(shown, pad=False)
    return "\n".join("".join(segment.text for segment in line).rstrip() for line in lines)


def format_duration(seconds: int) -> str:
    """A number of seconds in its two largest units: ``3 h 20 min``."""
    units = ((86_400, "d"), (3600, "h"), (60, "min"), (1, "s"))
    largest = next((n for n, (size, _) in enumerate(units) if seconds >= size), len(units) - 1)
    parts = []
    for size, unit in units[largest : largest + 2]:
        count, seconds = divmod(seconds, size)
        parts += [f"{count} {unit}"] if count else []
    return " ".join(parts) or "0 s"
