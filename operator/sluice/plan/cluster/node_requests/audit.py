"""The audit entries of requested restarts, drains and undrains, and the users who requested drains.

None of these requests waits for the audit log, because the request may be what brings Kafka back. An entry is kept in
the status until it is written. Its key is stored with it, so a repeated write has the same id, and readers drop it.
"""

import json
from collections.abc import Collection, Mapping
from datetime import datetime
from typing import Final

from sluice.api.node_audit import DRAIN_BY, NodeAuditEntry
from sluice.api.node_restart import RequestedRestart, hash_request, parse_restart
from sluice.plan.replicas.drains import list_annotated_brokers
from sluice.plan.times import format_time
from sluice.plan.topic.requesters import NOT_RECORDED

NODE_RESTARTED: Final = "NodeRestarted"
DRAIN_REQUESTED: Final = "DrainRequested"
UNDRAIN_REQUESTED: Final = "UndrainRequested"


def build_restart_entry(record: RequestedRestart, name: str, now: datetime) -> NodeAuditEntry:
    """The entry for a request whose pod has gone. ``name``: the node's name."""
    request = parse_restart(record.request)
    message = f"{name} was restarted at the request of {record.by or NOT_RECORDED}"
    return NodeAuditEntry(
        fact=NODE_RESTARTED,
        key=f"{record.requested_at} {hash_request(record.request)}",
        at=format_time(now),
        node=request.node,
        by=record.by,
        message=f"{message}: {request.reason}" if request.reason else message,
    )


def list_drain_entries(
    before: Collection[int],
    after: Collection[int],
    brokers: Mapping[int, str],
    annotations: Mapping[str, str],
    version: str,
    now: datetime,
) -> list[NodeAuditEntry]:
    """The entries for a change of the drained ids.

    Args:
        brokers: names of the brokers on which the annotation has an effect, by id. Other ids get no entry.
        version: the resource version of the MessagingCluster, which tells changes within one second apart.
    """
    users, entries = read_drain_requesters(annotations), []
    for broker in sorted(({*before} ^ {*after}) & brokers.keys()):
        fact, act = (DRAIN_REQUESTED, "a drain") if broker in after else (UNDRAIN_REQUESTED, "the end of the drain")
        by, at = users.get(broker), format_time(now)
        message = f"{by or NOT_RECORDED} requested {act} of {brokers[broker]}"
        entries.append(
            NodeAuditEntry(fact=fact, key=f"{at} {version} {broker}", at=at, node=broker, by=by, message=message)
        )
    return entries


def read_drain_requesters(annotations: Mapping[str, str]) -> dict[int, str]:
    """The user who last drained or undrained each broker, by id, as far as that is recorded."""
    try:
        users = json.loads(annotations.get(DRAIN_BY) or "{}")
        return {int(broker): user for broker, user in users.items() if isinstance(user, str) and user}
    except ValueError, AttributeError:  # it was edited while the webhook wasn't installed
        return {}


def record_drain_requesters(annotations: Mapping[str, str], before: Mapping[str, str], user: str) -> str | None:
    """The value of `DRAIN_BY` after a write by ``user``. The ids that the write adds or removes get that user."""
    changed = list_annotated_brokers(annotations) ^ list_annotated_brokers(before)
    users = read_drain_requesters(before) | dict.fromkeys(changed, user)
    return json.dumps(dict(sorted(users.items())), separators=(",", ":")) if users else None
