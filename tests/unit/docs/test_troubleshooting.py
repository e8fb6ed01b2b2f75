"""A reader who looks up a reason or a message in the troubleshooting pages finds it, and what to do about it."""

import re
from collections import Counter
from pathlib import Path
from typing import Final, NamedTuple

import pytest

from harness.manual import docs
from harness.manual.docs import ROOT
from sluice.api.reasons import Reason
from sluice.cli.dashboard import manual

INDEX: Final = ROOT / "docs" / "troubleshooting" / "README.md"
PAGES: Final = {path: path.read_text(encoding="utf-8") for path in sorted(INDEX.parent.glob("*.md"))}
SOURCE: Final = "\n".join(path.read_text(encoding="utf-8") for path in (ROOT / "operator" / "sluice").rglob("*.py"))
OF_THE_SYSTEM: Final = {"Name or service not known", "Connect call failed", "certificate verify failed"}
"""Messages of Python and the operating system."""


class Entry(NamedTuple):
    """The section about one reason."""

    reason: str
    page: Path
    paragraphs: list[str]


ENTRIES: Final = [
    Entry(reason, page, body.strip().split("\n\n"))
    for page, text in PAGES.items()
    for reason, body in re.findall(r"^### `(\w+)`\n(.*?)(?=^#|\Z)", text, re.MULTILINE | re.DOTALL)
]


def messages() -> list[str]:
    """The parts of messages that tables quote in their first column."""
    tables = [table for text in PAGES.values() for table in text.split("| The message includes |")[1:]]
    lines = [line for table in tables for line in table.partition("\n\n")[0].splitlines()[2:]]
    return [quoted for line in lines for quoted in re.findall(r"`([^`]+)`", line.split("|")[1])]


def test_every_reason_has_one_entry_and_no_entry_is_about_another() -> None:
    assert Counter(entry.reason for entry in ENTRIES) == Counter(reason.value for reason in Reason)


@pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: entry.reason)
def test_an_entry_is_one_paragraph_or_starts_with_the_cause_and_what_to_do(entry: Entry) -> None:
    """The dashboard shows these two paragraphs, and expects each of them on one line."""
    cause, *rest = entry.paragraphs
    assert re.fullmatch(r"[A-Z].+\.", cause)
    if rest:
        assert re.fullmatch(r"\*\*What to do:\*\* .+\.", rest[0])


def test_the_index_links_every_reason_to_its_entry_in_alphabetical_order() -> None:
    listed = re.findall(r"\[`(\w+)`\]\(([^)]+)\)", PAGES[INDEX].partition("\n## Find the page for a reason\n")[2])
    entries = sorted(ENTRIES, key=lambda entry: entry.reason.lower())
    assert listed == [(entry.reason, f"{entry.page.name}#{entry.reason.lower()}") for entry in entries]


def test_the_index_links_to_every_page() -> None:
    assert PAGES.keys() - {INDEX} <= {link.path for link in docs.links(INDEX) if not link.anchor}


def test_messages_are_quoted_as_the_operator_writes_them() -> None:
    quoted = messages()
    assert len(quoted) > 10
    assert not [message for message in quoted if message not in SOURCE and message not in OF_THE_SYSTEM]


def test_the_dashboard_shows_each_entry_and_nothing_of_the_next_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(manual, "read_manual", lambda: {path.name: text.splitlines() for path, text in PAGES.items()})
    for entry in ENTRIES:
        advice = manual.find_advice(entry.reason)
        shown = [advice["cause"], f"**What to do:** {advice['remedy']}"] if advice["remedy"] else [advice["cause"]]
        assert shown == entry.paragraphs[:2]
