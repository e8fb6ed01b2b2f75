"""Fixtures of the tests of Users."""

from __future__ import annotations

import pytest

from sluice.engine.user import login_audit


@pytest.fixture(autouse=True)
def audit_in_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    """Rotations are audited in the log of the Kafka in memory."""
    monkeypatch.setattr(login_audit, "Audit", lambda kafka, _: kafka.audit_log)
