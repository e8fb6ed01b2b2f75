"""The place where tests put a stand-in for the audit log's topic."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from unittest.mock import AsyncMock

import pytest

from sluice.engine.runtime import audit


def use_audit_log(monkeypatch: pytest.MonkeyPatch, log_of: Callable[[Any], Any]) -> None:
    """Have the audit service write to what ``log_of`` returns for a Kafka, and add no ACLs."""
    monkeypatch.setattr(audit, "Audit", lambda kafka, *_: log_of(kafka))
    monkeypatch.setattr(audit, "keep_others_out", AsyncMock())
