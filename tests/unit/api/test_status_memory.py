"""The reference of each kind marks the status fields that are only Sluice's own memory."""

import re
from functools import cache

import pytest

from sluice.api.generate import ROOT, generated_files
from sluice.api.objects import KINDS
from sluice.api.reference import page
from sluice.api.status_memory import MEMORY_FIELDS, is_memory_field

MARK = "*Sluice's own memory.*"


def read_status_rows(kind: str) -> dict[str, str]:
    status = page(KINDS[kind]).partition("\n## status\n")[2]
    return dict(re.findall(r"^\| `([^`]+)` \| (.*)$", status, re.MULTILINE))


@cache
def list_mentioned_paths() -> set[str]:
    """The paths below ``status`` in the handwritten manual, the alerts and the examples, without their brackets."""
    generated = {ROOT / path for path in generated_files()}
    files = [path for folder in ("docs", "helm", "examples") for path in (ROOT / folder).rglob("*")]
    texts = [path.read_text(encoding="utf-8") for path in set(files) - generated if path.suffix in (".md", ".yaml")]
    paths = re.findall(r"\bstatus\.((?:\w+(?:\[[^]]*\])?\.)*\w+)", "\n".join(texts))
    return {remove_brackets(path) for path in paths}


def remove_brackets(path: str) -> str:
    return re.sub(r"\[[^]]*\]", "", path)


def test_every_kind_has_a_list() -> None:
    assert MEMORY_FIELDS.keys() == KINDS.keys()


@pytest.mark.parametrize("kind", KINDS)
def test_each_listed_field_exists_and_is_marked(kind: str) -> None:
    marked = {path for path, row in read_status_rows(kind).items() if MARK in row}
    assert set(MEMORY_FIELDS[kind]) <= marked


def test_the_mark_covers_the_fields_inside_a_listed_field_but_not_similar_names_or_the_spec() -> None:
    assert is_memory_field("Archive", "cleanedDays[].firstDay")
    assert MARK in read_status_rows("Topic")["retentionWatch.seenAt"]
    assert MARK not in read_status_rows("MessagingCluster")["openListeners[].unusedSince"]
    assert MARK not in page(KINDS["Topic"]).partition("\n## status\n")[0]


@pytest.mark.parametrize("kind", KINDS)
def test_users_are_not_directed_to_a_listed_field(kind: str) -> None:
    columns = [*KINDS[kind].columns, *KINDS[kind].last_columns]
    shown = list_mentioned_paths() | {
        remove_brackets(column["jsonPath"].removeprefix(".status.")) for column in columns
    }
    assert "locks" in shown
    prefixes = tuple(f"{remove_brackets(field)}." for field in MEMORY_FIELDS[kind])
    assert [path for path in shown if f"{path}.".startswith(prefixes)] == []
