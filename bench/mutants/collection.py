"""Collects the tests once, so that forked processes can run any of them without importing anything."""

import ast
import gc
import hashlib
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest
from hypothesis import Phase, settings
from pydantic import BaseModel

from bench.mutants.functions import walk_definitions
from bench.mutants.project import Project


@dataclass(frozen=True, eq=False)
class Case:
    """A test with one set of parameters."""

    item: pytest.Item
    key: str
    """The test's name and a hash of its code. It changes with the test function, but not if the file moves."""

    @property
    def name(self) -> str:
        return self.item.nodeid


def run_with_cases(project: Project, paths: Sequence[str], work: Callable[[Sequence[Case]], None]) -> None:
    """Collect the tests, and call ``work`` in the place where pytest would run them."""
    os.environ.pop("CI", None)  # it would turn skipped tests into failures
    plugin = _Plugin(work)
    options = [
        "--hypothesis-seed=0",
        "--capture=sys",
        "--tb=line",
        "--disable-warnings",
        "-qq",
        "-p",
        "no:cacheprovider",
    ]
    code = pytest.main([*options, f"--rootdir={project.root}", *paths], plugins=[plugin])
    if plugin.error is not None:
        raise plugin.error
    if code != pytest.ExitCode.OK:
        raise SystemExit(f"pytest stopped with exit code {int(code)}")


class _Plugin:
    def __init__(self, work: Callable[[Sequence[Case]], None]) -> None:
        self._work = work
        self.error: BaseException | None = None

    def pytest_sessionstart(self) -> None:
        # The first failing example is enough, and must not become an example of later runs.
        settings.register_profile("mutants", settings.default, phases=[Phase.explicit, Phase.generate], database=None)
        settings.load_profile("mutants")

    @pytest.hookimpl(tryfirst=True, optionalhook=True)
    def pytest_timeout_set_timer(self) -> bool:
        """Keep pytest-timeout from failing a test, because a timeout isn't a catch."""
        return True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("some tests can't be collected")
        cases = [Case(item, make_key(item.path, item.nodeid)) for item in session.items]
        _build_models(BaseModel)
        gc.collect()
        try:
            self._work(cases)
        except BaseException as error:  # noqa: BLE001 - pytest would report it as its own
            self.error = error
        return True


def _build_models(base: type[BaseModel]) -> None:
    """Build the models that pydantic would build on first use, and therefore again in each fork."""
    for model in base.__subclasses__():
        model.model_rebuild(raise_errors=False)
        _build_models(model)


def make_key(file: Path, node_id: str) -> str:
    """The `Case.key` of a test."""
    name = node_id.partition("::")[2]
    function = name.partition("[")[0].replace("::", ".")
    return f"{name} {_hash_functions(file).get(function, file.name)}"


@cache
def _hash_functions(file: Path) -> Mapping[str, str]:
    definitions = walk_definitions(ast.parse(file.read_text(encoding="utf-8")).body)
    return {name: hashlib.sha256(ast.dump(node).encode()).hexdigest()[:12] for name, node in definitions}
