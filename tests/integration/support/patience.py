"""Short time limits of the operator, lifted for tests that assert the result of a single reconciliation."""

from typing import Final

import pytest

_SECONDS: Final = 120.0
_LIMITS: Final = (
    "sluice.engine.cluster.keys.rotation._SECONDS",
    "sluice.engine.group.lag_meter.MORE_SECONDS",
    "sluice.engine.user.broker_propagation_check.ACL_SECONDS",
    "sluice.engine.user.login_audit._SECONDS",
    "sluice.kafka.admin.acls_scram_quotas.PROPAGATION_SECONDS",
    "sluice.kafka.tls_handshake._SECONDS",
)
"""After each of them the operator leaves the rest to its next reconciliation. A busy machine exceeds them all."""


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """An operator in this process waits for slow brokers."""
    for limit in _LIMITS:
        monkeypatch.setattr(limit, _SECONDS)
