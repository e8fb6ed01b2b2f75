"""The ACLs that a restored Kafka gets: those of revocations and of holds. They grant nothing.

Valid logins and tokens' subjects aren't among them: Users create theirs again, and would take these for a stranger's.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any

from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.user.login_names import LastRevocation, last_revocation_acl, revocation_acl, revocations_in
from sluice.plan.user.tokens import cutoff_acl
from sluice.plan.user.user_provided_password import REVOKED_PASSWORDS


def find_revocations(plan: RestorePlan, audited: Iterable[Mapping[str, Any]]) -> dict[str, LastRevocation]:
    """The last revocation of each user. External clusters have no ACLs for them, so the audit log counts too."""
    last = {}
    for fact in audited:
        last[fact["userName"]] = LastRevocation(int(datetime.fromisoformat(fact["at"]).timestamp()), fact["login"])
    for acl in plan.acls:
        user = acl.principal.partition(":")[2]
        for recorded in revocations_in(user, [acl]):
            last[user] = (
                recorded
                if user not in last or last[user].successor == recorded.successor
                else max(last[user], recorded)
            )
    return last


def list_held_topics(plan: RestorePlan) -> list[str]:
    """The topics whose ``cleanup.policy`` a hold has emptied."""
    return [topic.name for topic in plan.topics if topic.config.get(CLEANUP_POLICY) == ""]


def choose_acls(plan: RestorePlan, revocations: Mapping[str, LastRevocation], *, external: bool) -> set[AclBinding]:
    """The ACLs to create. Only Sluice's brokers know logins, and only there is Sluice sure to get past a Deny."""
    acls = {acl for acl in plan.acls if acl.principal.startswith(REVOKED_PASSWORDS)}
    if external:
        return acls
    for acl in plan.acls:
        owner = acl.principal.partition(":")[2]
        if acl == revocation_acl(owner) or (owner.isdecimal() and acl == cutoff_acl(acl.name, int(owner))):
            acls.add(acl)
    for user, last in revocations.items():
        acls |= {revocation_acl(user), last_revocation_acl(user, last)}
    if held := list_held_topics(plan):
        acls |= cluster_deny_acls().union(*map(topic_deny_acls, held))
    return acls
