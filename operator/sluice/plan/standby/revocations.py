"""The primary's revocations that a standby has yet to carry out.

The standby's audit log contains the entries of both clusters. Its own entries about revocations have its Kafka id.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.objects import Cluster
from sluice.plan.kafka_types import AclBinding
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.revocation_and_hold_acls import find_revocations
from sluice.plan.text import name_items
from sluice.plan.user.tokens import state_in

ON_STANDBY: Final = "standbyKafkaId"
"""The field of an audit entry that identifies the standby which wrote it."""


def find_unfollowed(plan: RestorePlan, audited: Sequence[Mapping[str, Any]], kafka_id: str) -> dict[str, str]:
    """By user name, the login after the primary's last revocation, unless the standby has carried that one out.

    That login identifies the revocation. Times can't, because the two operators have different clocks.
    """
    done = {fact["login"] for fact in audited if fact.get(ON_STANDBY) == kafka_id}
    revoked = find_revocations(plan, (fact for fact in audited if fact.get(ON_STANDBY) != kafka_id))
    return {user: last.successor for user, last in sorted(revoked.items()) if last.successor not in done}


def list_missing_markers(wanted: Iterable[AclBinding], present: Collection[AclBinding]) -> list[AclBinding]:
    """The marker ACLs to create. A User deletes a token cutoff that a later one supersedes, so that isn't missing."""
    latest: dict[str, int] = {}
    for acl in present:
        for cutoff in state_in(acl.name, [acl]).cutoffs:
            latest[acl.name] = max(cutoff, latest.get(acl.name, 0))
    return sorted(
        acl
        for acl in wanted
        if acl not in present and all(cutoff > latest.get(acl.name, -1) for cutoff in state_in(acl.name, [acl]).cutoffs)
    )


def warn_of_unenforced(cluster: Cluster, users: Collection[str]) -> str:
    """The warning for a standby that can't revoke credentials."""
    return (
        f"the credentials of {name_items('user', sorted(users))} were revoked on the primary, but this cluster may"
        f" still accept them: {explain_missing_keys(cluster)}. If this cluster has already been"
        " promoted, then revoke each of these Users again"
    )
