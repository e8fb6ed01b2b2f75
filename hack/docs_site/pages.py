"""Converts the repository's Markdown into Zensical's input, and checks every link on the way.

Zensical parses with Python-Markdown, which differs from the CommonMark of Git hosts: for example, it needs four
spaces to nest a list, and a blank line before a list. So markdown-it, a CommonMark parser, renders everything to HTML
here. Only headings remain Markdown, because Zensical builds a page's table of contents from them.

All paths are strings relative to the repository's root. Pages keep their paths in the site. A link to any other file
or directory leads to a page that shows it, since the project has no public address to send the reader to.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Final
from urllib.parse import quote, unquote, urlsplit

from markdown_it import MarkdownIt
from markdown_it.renderer import RendererHTML
from markdown_it.token import Token
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexer import Lexer
from pygments.lexers import TextLexer, get_lexer_by_name, get_lexer_for_filename
from pygments.util import ClassNotFound

PAGE_PATTERNS: Final = ("*.md", "docs/**/*.md", "bench/README.md", "broker_image/README.md", "helm/sluice/README.md")
MERMAID_SCRIPT: Final = "assets/mermaid.js"
_IMAGE_SUFFIXES: Final = (".png", ".svg", ".jpg")
_MARKDOWN: Final = MarkdownIt("commonmark").enable(["table", "strikethrough"])
_HTML: Final = RendererHTML()


class ManualError(Exception):
    """The site can't be built. The message lists what to correct."""


@dataclass(frozen=True)
class Page:
    """A parsed Markdown file.

    Attributes:
        anchors: the anchor of each heading, by the index of the heading's opening token.
    """

    path: str
    title: str
    tokens: list[Token]
    anchors: dict[int, str]

    def resolve(self, address: str) -> tuple[str, str] | None:
        """The path and the anchor that a link on this page refers to, or None if the link leaves the repository."""
        parts = urlsplit(address)
        if parts.scheme or parts.netloc:
            return None
        path = posixpath.join(posixpath.dirname(self.path), unquote(parts.path)) if parts.path else self.path
        return posixpath.normpath(path), unquote(parts.fragment)


def read_pages(root: Path) -> dict[str, Page]:
    """The pages of the site, by their paths."""
    paths = sorted(file.relative_to(root).as_posix() for pattern in PAGE_PATTERNS for file in root.glob(pattern))
    return {path: _parse(path, (root / path).read_text(encoding="utf-8")) for path in paths}


def plain_text(inline: Token) -> str:
    """The text of a heading without its formatting."""
    return "".join(child.content for child in inline.children or () if child.type in ("text", "code_inline"))


def _parse(path: str, text: str) -> Page:
    tokens = _MARKDOWN.parse(text)
    headings = {at: plain_text(tokens[at + 1]) for at, token in enumerate(tokens) if token.type == "heading_open"}
    anchors: dict[int, str] = {}
    for at, heading in headings.items():
        # GitHub's rule: drop punctuation, replace each space with a hyphen, and number repeated headings.
        anchor = first_choice = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        repeats = 0
        while anchor in anchors.values():
            repeats += 1
            anchor = f"{first_choice}-{repeats}"
        anchors[at] = anchor
    return Page(path, next(iter(headings.values()), path), tokens, anchors)


class PageWriter:
    """Writes the pages, and the files that they link to, into the directory that Zensical reads."""

    def __init__(self, root: Path, pages: Mapping[str, Page], output: Path) -> None:
        self._root, self._pages, self._output = root, pages, output
        self._problems: list[str] = []

    def write_all(self) -> list[str]:
        """Write everything, and return a message for each broken link."""
        for page in self._pages.values():
            self._write(page.path, "".join(self._convert(page)).encode())
        return self._problems

    def _convert(self, page: Page) -> Iterator[str]:
        for at, token in enumerate(page.tokens):
            previous = page.tokens[at - 1]
            if token.type == "inline" and previous.type == "heading_open":
                yield f"{self._render_inline(page, token)} {{#{page.anchors[at - 1]}}}"
            elif token.type == "inline" and previous.type == "td_open":
                yield _allow_breaks_in_code(self._render_inline(page, token))
            elif token.type == "inline":
                yield self._render_inline(page, token)
            elif token.type == "heading_open":
                yield f"\n{'#' * int(token.tag[1])} "
            elif token.type == "heading_close":
                yield "\n\n"
            elif token.type == "fence" and token.info == "mermaid":
                yield f'<pre class="mermaid"><code>{escape(token.content)}</code></pre>\n'
            elif token.type in ("fence", "code_block"):
                yield _highlight(token.content, _find_lexer(language=token.info))
            elif token.type == "html_block":
                yield token.content
            else:
                yield _HTML.renderToken(page.tokens, at, _MARKDOWN.options, {})
        # Mermaid has several megabytes, so only pages with a diagram load it.
        if any(token.type == "fence" and token.info == "mermaid" for token in page.tokens):
            yield f'\n<script src="{_relative_address(page.path, MERMAID_SCRIPT)}"></script>\n'

    def _render_inline(self, page: Page, inline: Token) -> str:
        children: Sequence[Token] = [self._with_site_address(page, inline, child) for child in inline.children or ()]
        return _HTML.render([inline.copy(children=children)], _MARKDOWN.options, {})

    def _with_site_address(self, page: Page, inline: Token, token: Token) -> Token:
        """A link or an image with its address in the site. Other tokens are returned unchanged."""
        attribute = {"link_open": "href", "image": "src"}.get(token.type)
        if attribute is None:
            return token
        address = str(token.attrs[attribute])
        target = page.resolve(address)
        if target is None:
            problem = "the site loads no image from another host" if token.type == "image" else None
        else:
            problem = self._find_problem(*target)
        if problem:
            line = inline.map[0] + 1 if inline.map else 1
            self._problems.append(f"{page.path}:{line}: {address}: {problem}")
        if problem or target is None:
            return token
        path, anchor = target
        address = _relative_address(page.path, self._include(path)) + (f"#{anchor}" if anchor else "")
        return token.copy(attrs=token.attrs | {attribute: address})

    def _find_problem(self, path: str, anchor: str) -> str | None:
        if path.startswith(("/", "../")) or path == "..":
            return "the link must be a relative path inside the repository"
        if not (self._root / path).exists():
            return "the file doesn't exist"
        if anchor and (path not in self._pages or anchor not in self._pages[path].anchors.values()):
            return "the file has no heading with this anchor"
        return None

    def _include(self, path: str) -> str:
        """Make a file or directory part of the site, and return the path of the file that shows it."""
        if path in self._pages:
            return path
        if (readme := posixpath.normpath(f"{path}/README.md")) in self._pages:
            return readme
        source = self._root / path
        if path.endswith(_IMAGE_SUFFIXES):
            self._write(path, source.read_bytes())
            return path
        # Zensical skips names that start with a dot, such as .github.
        shown_at = "source/" + re.sub(r"(^|/)\.", r"\1_", path) + ".md"
        if not (self._output / shown_at).exists():
            if source.is_dir():
                body = self._list_directory(path, shown_at)
            else:
                body = _highlight(source.read_text(encoding="utf-8"), _find_lexer(file_name=source.name))
            front_matter = f'---\ntitle: "{path}"\nsearch: {{exclude: true}}\nhide: [toc]\n---\n'
            self._write(shown_at, f"{front_matter}\n# `{path}`\n\n{body}".encode())
        return shown_at

    def _list_directory(self, path: str, shown_at: str) -> str:
        items = []
        for entry in sorted((self._root / path).iterdir()):
            if entry.name.startswith(".") or entry.name == "__pycache__" or entry.suffix == ".so":
                continue
            item = f"<code>{escape(entry.name)}{'/' if entry.is_dir() else ''}</code>"
            # Following every subdirectory could copy the entire source code into the site.
            if entry.is_file() or path.partition("/")[0] == "examples":
                address = _relative_address(shown_at, self._include(f"{path}/{entry.name}"))
                item = f'<a href="{address}">{item}</a>'
            items.append(f"<li>{item}</li>\n")
        return f"<ul>\n{''.join(items)}</ul>\n"

    def _write(self, path: str, content: bytes) -> None:
        file = self._output / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)


def _relative_address(page: str, target: str) -> str:
    return quote(posixpath.relpath(f"/{target}", posixpath.dirname(f"/{page}")))


def _allow_breaks_in_code(html: str) -> str:
    """Let a browser wrap long names, such as ``spec.source.topic``, between their parts."""
    return re.sub(r"<code>.*?</code>", lambda code: re.sub(r"(?<=[\w\]][._/])(?=\w)", "<wbr>", code[0]), html)


def _find_lexer(*, language: str = "", file_name: str = "") -> Lexer:
    try:
        lexer: Lexer = get_lexer_for_filename(file_name) if file_name else get_lexer_by_name(language)
    except ClassNotFound:
        lexer = TextLexer()
    return lexer


def _highlight(code: str, lexer: Lexer) -> str:
    return highlight(code, lexer, HtmlFormatter(wrapcode=True))
