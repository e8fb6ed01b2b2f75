"""Flux removes the annotations whose field manager is kubectl, so all advice to set one has another field manager."""

import re
from pathlib import Path

import pytest

from tests.support.messages import list_source_texts, messages

ROOT = Path(__file__).resolve().parents[3]
FLAG = "--field-manager=sluice-cli"
COMMAND = re.compile(r"kubectl\b[^\n`]* annotate [^\n`]*=[^\n`]*")
ADVICE = re.compile(
    r"(?:^|[.,:|(] ?|\b(?:or|and|can|also|then|so|first) |\*\*)"
    r"(?:annotate\b|(?:set|add|edit|change|pause)\b(?:[^.,:|]|\.\w){0,90}\bannotations?\b)"
    r"|\bby setting (?:an|the) annotation|\bset with kubectl\b(?! annotate)|, set another value",
    re.IGNORECASE,
)
ABOUT_SOMETHING_ELSE = (
    # Annotations in a manifest or in the chart's values:
    "template",
    "chart's values",
    "labels and annotations",
    "labels, annotations",
    "listener's annotations",
    "in the manifest instead",
    "add the annotation there instead",
    "argocd.argoproj.io/",
    # Descriptions of what Sluice does:
    "Set while the annotation",
    "asks the operator for a new measurement",
)


def list_pages():
    manual = [page for page in (ROOT / "docs").rglob("*.md") if "development" not in page.parts]
    others = [*ROOT.glob("examples/**/*.md"), *ROOT.glob("examples/**/*.yaml"), *ROOT.glob("helm/sluice/*.md")]
    return [*manual, *others, ROOT / "README.md", ROOT / "SECURITY.md", ROOT / "helm/sluice/templates/NOTES.txt"]


def split_passages(page):
    """A page's lines. A line that introduces a block of commands includes that block."""
    page = page.replace("\\\n", " ")
    return re.findall(r"^.+:\n\n```\w*\n(?s:.*?)\n```$|^.+$", page, re.MULTILINE)


def find_faults(text):
    commands = [command for command in COMMAND.findall(text) if FLAG not in command]
    if FLAG in text or any(words in text for words in ABOUT_SOMETHING_ELSE):
        return commands
    return commands or [advice[0] for advice in ADVICE.finditer(text)]


def test_the_manual_sets_annotations_with_the_field_manager_of_the_plugin():
    passages = [(page.relative_to(ROOT), text) for page in list_pages() for text in split_passages(page.read_text())]
    assert [f"{page}: {fault}" for page, text in passages for fault in find_faults(text)] == []


def test_messages_alerts_and_help_set_annotations_with_the_field_manager_of_the_plugin():
    texts = [*messages(), *list_source_texts()]
    assert [f"{one.where}: {fault}" for one in texts for fault in find_faults(one.text)] == []


@pytest.mark.parametrize(
    ("text", "is_fault"),
    [
        ("kubectl -n shop annotate topic orders sluice.dev/paused=true", True),
        (f"kubectl annotate {FLAG} topic a a=b\nkubectl annotate topic b a=b", True),
        ("To pause it, set the Topic's `sluice.dev/paused` annotation.", True),
        ("an administrator can annotate it with a=b", True),
        ("kubectl annotate topic orders sluice.dev/paused-", False),
        (f"set the annotation a with kubectl annotate {FLAG}", False),
    ],
)
def test_advice_without_the_field_manager_is_found(text, is_fault):
    assert bool(find_faults(text)) == is_fault
