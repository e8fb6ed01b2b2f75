"""Derives the site's navigation from the manual's indexes, so that there is no second list of pages to maintain.

The indexes are ``docs/README.md`` and the ``README.md`` of any directory in ``docs``.

- The navigation starts with the repository's README and ``docs/README.md``.
- Each heading of an index is a section, nested by its level. A section contains the pages that are linked below the
  heading, in the order of the links and under their own titles. A section without pages is left out.
- A link to another index inserts that index as a section.
- A page appears only once. ``_Link.rank`` decides between several links to the same page.
- Runbooks that no index links to form the last section. Any other page without a link fails the build.
"""

import posixpath
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import groupby
from typing import Final

from hack.docs_site.pages import Page, plain_text

_HOME: Final = "README.md"
_MAIN_INDEX: Final = "docs/README.md"
_RUNBOOKS: Final = "docs/runbooks/"

Entry = str | dict[str, "str | list[Entry]"]
"""Zensical's format: ``{title: path}`` for a page, ``{title: entries}`` for a section, a path for a section's index."""


@dataclass(frozen=True)
class _Link:
    """A link from an index to a page, with the headings that it is listed under."""

    index: str
    headings: tuple[str, ...]
    page: str
    has_anchor: bool
    in_prose: bool

    @property
    def rank(self) -> tuple[bool, ...]:
        """The lowest rank places the page, and among equal ranks the first link does.

        The index of the page's own directory has priority, and the main index is next. Links to a heading, and links in
        a paragraph rather than a table or list, are usually cross-references, so any other link is preferred to them.
        """
        in_own_index = posixpath.dirname(self.index) == posixpath.dirname(self.page)
        return not in_own_index, self.index != _MAIN_INDEX, self.has_anchor, self.in_prose


def derive_navigation(pages: Mapping[str, Page]) -> tuple[list[Entry], list[str]]:
    """The navigation, and the paths of the pages that have no place in it."""
    indexes = [_MAIN_INDEX, *(path for path in pages if _is_directory_index(path))]
    links = [link for index in indexes for link in _find_links(pages[index]) if _may_place(link, pages)]
    best: dict[str, _Link] = {}
    for link in sorted(links, key=lambda link: link.rank):
        best.setdefault(link.page, link)
    placing = [link for link in links if best[link.page] is link]

    def entries_of(index: str) -> list[Entry]:
        return arrange([link for link in placing if link.index == index], depth=0)

    def arrange(links: list[_Link], depth: int) -> list[Entry]:
        entries: list[Entry] = []
        for heading, group in groupby(links, key=lambda link: link.headings[depth : depth + 1]):
            members = list(group)
            if not heading:
                entries += [{pages[link.page].title: content_of(link.page)} for link in members]
            elif len(members) == 1 and members[0].page in indexes:
                # Avoids a section "Reference" whose only entry is another section "Reference".
                entries.append({heading[0]: content_of(members[0].page)})
            else:
                entries.append({heading[0]: arrange(members, depth + 1)})
        return entries

    def content_of(path: str) -> str | list[Entry]:
        return [path, *entries_of(path)] if path in indexes else path

    navigation: list[Entry] = [{"Home": _HOME}, {pages[_MAIN_INDEX].title: _MAIN_INDEX}, *entries_of(_MAIN_INDEX)]
    unlisted = [path for path in pages if path not in (_HOME, _MAIN_INDEX, *best)]
    if runbooks := [path for path in unlisted if path.startswith(_RUNBOOKS) and path not in indexes]:
        navigation.append({"Runbooks": [{pages[path].title: path} for path in runbooks]})
    return navigation, [path for path in unlisted if path not in runbooks]


def _is_directory_index(path: str) -> bool:
    return path.startswith("docs/") and path.endswith("/README.md") and path != _MAIN_INDEX


def _may_place(link: _Link, pages: Mapping[str, Page]) -> bool:
    if link.page not in pages or link.page in (_HOME, _MAIN_INDEX):
        return False
    # Indexes link to each other. Only the main index places them, so that they can't contain each other.
    return link.index == _MAIN_INDEX or not _is_directory_index(link.page)


def _find_links(index: Page) -> Iterator[_Link]:
    headings: dict[int, str] = {}
    for at, token in enumerate(index.tokens):
        if token.type == "heading_open" and (level := int(token.tag[1])) > 1:
            headings = {above: text for above, text in headings.items() if above < level}
            headings[level] = plain_text(index.tokens[at + 1])
        for child in token.children or ():
            if child.type == "link_open" and (target := index.resolve(str(child.attrs["href"]))):
                path, anchor = target
                # The text of a paragraph has the nesting level 1. In a table or a list it is nested deeper.
                yield _Link(index.path, tuple(headings.values()), path, bool(anchor), in_prose=token.level == 1)
