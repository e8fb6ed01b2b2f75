"""Shared helpers are in support modules, so that a test module can be renamed, split or removed on its own."""

import ast
import re

import pytest

from harness.manual.docs import ROOT

FOLDERS = ("tests", "e2e", "bench", "hack", "demo", "harness")
TEST_MODULE = re.compile(r"(tests\.|e2e\.|\.)(\w+\.|\.)*test_\w+")


def list_imported_test_modules(source: str) -> list[str]:
    """The test modules of this repository that the source imports, also inside functions."""
    tree = ast.parse(source)
    # These functions run in the tree of an earlier release, and import from that release's modules.
    run_in_release = re.findall(r"run_in_release\(\s*(\w+)", source)
    tree.body = [node for node in tree.body if getattr(node, "name", None) not in run_in_release]
    names = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            module = "." * node.level + (node.module or "")
            names += [f"{module}.{alias.name}" for alias in node.names]
    return [match[0] for name in names if (match := TEST_MODULE.match(name))]


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("from tests.unit.test_kinds import helper", ["tests.unit.test_kinds"]),
        ("from tests.unit import patches, test_kinds as kinds", ["tests.unit.test_kinds"]),
        ("def run():\n    import e2e.test_replay", ["e2e.test_replay"]),
        ("from .test_kinds import helper", [".test_kinds"]),
        ("from aiohttp.test_utils import TestServer", []),
        ("def old():\n    import e2e.test_replay\nrun_in_release(old)", []),
    ],
)
def test_each_form_of_import_is_found(source: str, expected: list[str]) -> None:
    assert list_imported_test_modules(source) == expected


def test_no_module_imports_from_a_test_module() -> None:
    found = {}
    for folder in FOLDERS:
        for file in sorted((ROOT / folder).rglob("*.py")):
            source = file.read_text(encoding="utf-8")
            # Parsing every file would take many seconds.
            if not re.search(r"(?<!def )\btest_", source):
                continue
            if imported := list_imported_test_modules(source):
                found[file.relative_to(ROOT).as_posix()] = imported
    assert not found, "move the shared helpers to a module whose name doesn't start with test_"


def test_tests_import_nothing_from_e2e() -> None:
    """import-linter checks the other directories, but it can't read ``tests``, which has no ``__init__.py`` files."""
    found = [
        file.relative_to(ROOT).as_posix()
        for file in sorted((ROOT / "tests").rglob("*.py"))
        if re.search(r"^ *(from|import) e2e\b", file.read_text(encoding="utf-8"), re.MULTILINE)
    ]
    assert not found, "move the shared helpers to harness"


def test_import_linter_sees_every_module_outside_tests() -> None:
    folders = {file.parent for folder in FOLDERS if folder != "tests" for file in (ROOT / folder).rglob("*.py")}
    skipped = [folder.relative_to(ROOT).as_posix() for folder in folders if not (folder / "__init__.py").exists()]
    assert not skipped, "add an __init__.py, because import-linter skips directories without one"


def test_the_harness_contains_no_tests() -> None:
    assert list((ROOT / "harness").rglob("test_*.py")) == []
