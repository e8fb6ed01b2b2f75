"""Topics write their entries to a list instead of an audit log."""

from __future__ import annotations

import pytest

from tests.unit.engine.audit_fakes import collect_entries


@pytest.fixture(autouse=True)
def audited(monkeypatch):
    return collect_entries(monkeypatch)
