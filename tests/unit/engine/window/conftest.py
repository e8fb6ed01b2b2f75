"""Fixtures of the tests of deletion windows."""

from __future__ import annotations

import pytest

from tests.unit.engine.window.window_fakes import Shop, with_journals_in_memory


@pytest.fixture(autouse=True)
def _journals(monkeypatch: pytest.MonkeyPatch) -> None:
    with_journals_in_memory(monkeypatch)


@pytest.fixture
def shop() -> Shop:
    return Shop()
