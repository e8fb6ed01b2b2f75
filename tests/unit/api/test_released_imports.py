"""Programs that import an earlier release's ``sluice.api`` keep working."""

import ast
import importlib
import subprocess
from collections.abc import Iterator
from pathlib import PurePosixPath

import pytest

from harness.builds.cache import ROOT
from harness.scenarios.releases import RELEASES, is_known
from sluice.api.base import ClusterReference


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout


def defined_in(source: str) -> Iterator[str]:
    for node in ast.parse(source).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            yield from (target.id for target in targets if isinstance(target, ast.Name))


@pytest.mark.parametrize("commit", RELEASES)
def test_every_public_name_of_a_release_is_still_in_its_module(commit: str) -> None:
    if not is_known(commit):
        pytest.skip(f"this checkout doesn't have commit {commit}")
    files = [PurePosixPath(line) for line in git("ls-tree", "--name-only", commit, "operator/sluice/api/").split()]
    names = [
        (f"sluice.api.{file.stem}".removesuffix(".__init__"), name)
        for file in files
        if file.suffix == ".py"
        for name in defined_in(git("show", f"{commit}:{file}"))
        if not name.startswith("_")
    ]
    assert len(names) > 100
    assert [(module, name) for module, name in names if not hasattr(importlib.import_module(module), name)] == []


@pytest.mark.parametrize(
    ("module", "released", "present"),
    [
        ("base", "slim", "share_field_sets"),
        ("base", "unwritten", "omit_default"),
        ("base", "worded", "pattern_message"),
        ("containers", "keyed", "list_map_keys"),
        ("duration", "normal", "normalize_duration"),
        ("generate", "generated", "generated_files"),
        ("generate", "stale", "find_stale_files"),
        ("record_text", "holders", "nested_record_texts"),
    ],
)
def test_a_renamed_function_keeps_its_released_name(module: str, released: str, present: str) -> None:
    found = importlib.import_module(f"sluice.api.{module}")
    assert getattr(found, released) is getattr(found, present)


def test_a_renamed_method_keeps_its_released_name() -> None:
    assert ClusterReference(name="demo").said() == {"name": "demo"}
