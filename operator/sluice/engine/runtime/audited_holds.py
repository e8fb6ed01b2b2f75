"""The RetentionHolds that are in force according to the audit log, which outlives their objects."""

from datetime import datetime
from typing import Any, Final

from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.client import KafkaAdmin

POLICIES: Final = "cleanupPolicies"
"""The field of a ``Held`` entry that contains each topic's previous ``cleanup.policy``."""


async def read_holds_in_force(context: Context, admin: KafkaAdmin) -> dict[str, list[str]]:
    """The topics of each hold (namespace/name) that has begun and not ended, according to the audit log.

    Raises:
        KafkaError: the log can't be read now.
    """
    return {entry["job"]: entry["topics"] for entry in await _read_starts(context, admin)}


async def read_previous_policies(context: Context, admin: KafkaAdmin) -> dict[str, str]:
    """The ``cleanup.policy`` that each held topic had before its hold, as far as the audit log records it."""
    starts = await _read_starts(context, admin)
    return {name: policy for entry in starts for name, policy in entry.get(POLICIES, {}).items() if policy}


async def read_hold_ends(context: Context, admin: KafkaAdmin, hold: Key) -> list[datetime]:
    """The times at which a hold with this namespace and name was released or expired, according to the audit log.

    Raises:
        KafkaError: the log can't be read now.
    """
    entries = await context.audit.read(admin, (AuditFact.HOLD_RELEASED, AuditFact.HOLD_EXPIRED))
    return [datetime.fromisoformat(entry["at"]) for entry in entries if entry["job"] == f"{hold.namespace}/{hold.name}"]


async def _read_starts(context: Context, admin: KafkaAdmin) -> list[dict[str, Any]]:
    entries = await context.audit.read(admin, (AuditFact.HELD, AuditFact.HOLD_RELEASED, AuditFact.HOLD_EXPIRED))
    last = {entry["job"]: entry for entry in entries}
    return [entry for entry in last.values() if entry["fact"] == AuditFact.HELD]
