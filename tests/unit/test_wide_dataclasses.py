"""Wide dataclasses are built with keywords, because mypy can't notice swapped arguments of the same type."""

import ast
from collections.abc import Mapping

import pytest

from harness.manual.docs import ROOT

PACKAGE = ROOT / "operator" / "sluice"
WIDE = 6
POSITIONAL = {
    "BatchColumns": "built for each fetch of batches",
    "BatchRun": "built for each run of batches that is archived",
    "DecodedPart": "built for each key and value that is shown",
    "DecodedRecord": "built for each record that is shown",
    "JudgedRecords": "built for each group of batches that is searched",
    "NewRecord": "built for each record that a command produces",
    "OutputBatch": "built for each batch that a worker writes",
    "RawRecord": "built for each record that a command reads",
    "RecordBatch": "built for each batch that is parsed",
    "RecordColumns": "built for each group of batches that is opened",
    "RecordRow": "built for each record that is taken out of its columns",
    "RoutedRecords": "built for each group of batches whose records change partitions",
    "_Group": "built for each group of batches that is repacked",
    "_PendingRequest": "built for each request that fetches or produces batches",
}
"""Calls with keywords are slower, so these classes may take positional arguments."""


def list_fields(node: ast.ClassDef, classes: Mapping[str, ast.ClassDef]) -> set[str]:
    """The names of a class's own and inherited fields."""
    own = [line for line in node.body if isinstance(line, ast.AnnAssign)]
    names = {ast.unparse(line.target) for line in own if "ClassVar" not in ast.unparse(line.annotation)}
    bases = [ast.unparse(base).partition("[")[0] for base in node.bases]
    return names.union(*(list_fields(classes[base], classes) for base in bases if base in classes))


def find_wide_positional(sources: list[str]) -> set[str]:
    """The names of the wide dataclasses that aren't keyword-only."""
    classes, positional = {}, set()
    for node in (node for source in sources for node in ast.parse(source).body if isinstance(node, ast.ClassDef)):
        decorators = " ".join(map(ast.unparse, node.decorator_list))
        if "dataclass" in decorators:
            classes[node.name] = node
            if "kw_only=True" not in decorators:
                positional.add(node.name)
    return {name for name in positional if len(list_fields(classes[name], classes)) >= WIDE}


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("@dataclass\nclass Wide(Five):\n f: int", {"Wide"}),
        ("@dataclass(frozen=True, kw_only=True)\nclass Wide(Five):\n f: int", set()),
        ("@dataclass\nclass Narrow(Five):\n f: ClassVar[int]", set()),
    ],
)
def test_own_and_inherited_fields_count(source: str, expected: set[str]) -> None:
    five = "@dataclass\nclass Five:\n a: int; b: int; c: int; d: int; e: int"
    assert find_wide_positional([five, source]) == expected


def test_wide_dataclasses_are_keyword_only() -> None:
    # Programs may build the released classes of sluice.api by position.
    files = [file for file in PACKAGE.rglob("*.py") if not file.is_relative_to(PACKAGE / "api")]
    sources = [source for file in files if "dataclass" in (source := file.read_text(encoding="utf-8"))]
    assert find_wide_positional(sources) == set(POSITIONAL), "add kw_only=True, or update POSITIONAL"
