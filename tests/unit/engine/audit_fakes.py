"""The place where tests put a stand-in for the audit log's topic."""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from sluice.engine.runtime import audit
from sluice.journal.audit_entries import AuditRecord


def use_audit_log(monkeypatch: pytest.MonkeyPatch, log_of: Callable[[Any], Any]) -> None:
    """Have the audit service write to what ``log_of`` returns for a Kafka, and add no ACLs."""
    monkeypatch.setattr(audit, "Audit", lambda kafka, *_: log_of(kafka))
    monkeypatch.setattr(audit, "keep_others_out", AsyncMock())


def collect_entries(monkeypatch: pytest.MonkeyPatch) -> list[AuditRecord]:
    """Have the audit service write the entries of all clusters to a list."""
    entries: list[AuditRecord] = []
    log = SimpleNamespace(write=AsyncMock(side_effect=entries.extend), check=AsyncMock(return_value=0))
    use_audit_log(monkeypatch, lambda _: log)
    return entries
