"""Fixtures of the tests of deletion windows."""

from __future__ import annotations

import pytest

from tests.unit.engine.window.window_fakes import Shop


@pytest.fixture
def shop() -> Shop:
    return Shop()
