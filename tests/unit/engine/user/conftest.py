"""Fixtures of the tests of Users."""

from __future__ import annotations

import pytest

from tests.unit.engine.audit_fakes import use_audit_log


@pytest.fixture(autouse=True)
def audit_in_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    """Rotations are audited in the log of the Kafka in memory."""
    use_audit_log(monkeypatch, lambda kafka: kafka.audit_log)
