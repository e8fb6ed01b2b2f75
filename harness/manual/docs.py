"""Reads the project's Markdown pages, and extracts their links, commands and manifests for tests."""

import re
import shlex
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

import typer.main

from sluice.cli.main import app

ROOT: Final = Path(__file__).resolve().parents[2]
PAGES: Final = sorted(
    [path for folder in ("docs", "helm/sluice", "broker_image", "bench") for path in (ROOT / folder).rglob("*.md")]
    + list(ROOT.glob("*.md"))
)
_BLOCK: Final = re.compile(r"^( *)```(\w*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)


class Link(NamedTuple):
    """A link to a file of the repository; ``anchor`` is empty if it names no heading."""

    path: Path
    anchor: str


def name(page: Path) -> str:
    """Path of a page from the project's root, as the name of its test."""
    return str(page.relative_to(ROOT))


def blocks(text: str, *languages: str) -> list[str]:
    """Code blocks in one of these languages."""
    return [textwrap.dedent(code) for _, language, code in _BLOCK.findall(text) if language in languages]


def links(page: Path) -> Iterator[Link]:
    """Links of a page that don't leave the repository."""
    prose = re.sub(r"`[^`\n]*`", "", _BLOCK.sub("", page.read_text(encoding="utf-8")))
    for target in re.findall(r"\]\(([^)\s]+)\)", prose):
        if "://" not in target:
            path, _, anchor = target.partition("#")
            yield Link((page.parent / path).resolve() if path else page, anchor)


def anchors(page: Path) -> set[str]:
    """Anchors that GitHub gives a page's headings."""
    text = _BLOCK.sub("", page.read_text(encoding="utf-8"))
    headings = re.findall(r"^#+ (.+)$", text, re.MULTILINE)
    plain = (re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading) for heading in headings)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in plain}


def shell_lines(text: str) -> list[str]:
    """Lines of the blocks that are for a shell, without comments; one that goes on in the next is one."""
    joined = "\n".join(blocks(text, "", "sh")).replace("\\\n", " ")
    return [line for line in (re.sub(r"(^|\s)#.*", "", line).strip() for line in joined.splitlines()) if line]


def inline_code(text: str) -> list[str]:
    """What stands in backticks, outside of code blocks."""
    return [" ".join(code.split()) for code in re.findall(r"`([^`]+)`", _BLOCK.sub("", text))]


def understood(command: str) -> None:
    """Parse a ``kubectl sluice …`` as the program would, without running it.

    Raises:
        Exception: the parser's own, if there is no such command, argument or option, or one is missing.
    """
    parser = typer.main.get_command(app)
    words = shlex.split(command)[2:]
    context = parser.context_class(parser, info_name="sluice")
    while hasattr(parser, "resolve_command"):
        if not words:  # a group of commands, which prints its help
            return
        _, parser, words = parser.resolve_command(context, words)
        context = parser.context_class(parser, parent=context)
    parser.parse_args(context, words)
