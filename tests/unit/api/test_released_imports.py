"""Programs that import the first release's ``sluice.api`` keep working."""

from __future__ import annotations

import ast
import importlib
import subprocess
from collections.abc import Iterator
from pathlib import PurePosixPath

import pytest

from e2e.support.releases import FIRST, is_known
from hack.cache import ROOT


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout


def defined_in(source: str) -> Iterator[str]:
    for node in ast.parse(source).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            yield from (target.id for target in targets if isinstance(target, ast.Name))


def test_every_public_name_of_the_first_release_is_still_in_its_module() -> None:
    if not is_known(FIRST):
        pytest.skip("this checkout doesn't have the first release")
    files = [PurePosixPath(line) for line in git("ls-tree", "--name-only", FIRST, "operator/sluice/api/").split()]
    names = [
        (f"sluice.api.{file.stem}".removesuffix(".__init__"), name)
        for file in files
        if file.suffix == ".py"
        for name in defined_in(git("show", f"{FIRST}:{file}"))
        if not name.startswith("_")
    ]
    assert len(names) > 100
    assert [(module, name) for module, name in names if not hasattr(importlib.import_module(module), name)] == []
