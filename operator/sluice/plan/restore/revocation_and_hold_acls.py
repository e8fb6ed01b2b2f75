"""Chooses the ACLs that carry revocations and holds into a restored Kafka cluster. None of them grants access.

Valid logins and tokens' subjects aren't among them: Users create theirs again, and would take these for a stranger's.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from sluice.api.objects import Cluster
from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.user.login_names import (
    OLD_CERTIFICATE,
    LastRevocation,
    last_revocation_acl,
    revocation_acl,
    revocations_in,
    revocations_in_audit,
)
from sluice.plan.user.tokens import cutoff_acl
from sluice.plan.user.user_provided_password import REVOKED_PASSWORDS

UNRECORDED_PASSWORDS: Final = (
    "this Kafka cluster doesn't support ACLs, so Sluice can't record which passwords from passwordSecretRef were"
    " revoked"
)


def find_revocations(plan: RestorePlan, audited: Iterable[Mapping[str, Any]]) -> dict[str, LastRevocation]:
    """The last revocation of each user. External clusters may have no ACLs for them, so the audit log counts too."""
    last = revocations_in_audit(audited)
    for acl in plan.acls:
        user = acl.principal.partition(":")[2]
        for recorded in revocations_in(user, [acl]):
            # An ACL replaces an entry about the same successor login. Otherwise the later revocation counts.
            last[user] = (
                recorded
                if user not in last or last[user].successor == recorded.successor
                else max(last[user], recorded)
            )
    return last


def list_held_topics(plan: RestorePlan) -> list[str]:
    """The topics whose ``cleanup.policy`` a hold has emptied."""
    return [topic.name for topic in plan.topics if topic.config.get(CLEANUP_POLICY) == ""]


def can_revoke(cluster: Cluster) -> bool:
    """Whether the cluster can keep revoked credentials from being used again."""
    return cluster.spec.external is not None or bool(cluster.status.logins)


def choose_revocation_acls(plan: RestorePlan, *, with_logins: bool) -> set[AclBinding]:
    """The plan's ACLs about revoked passwords, and for brokers that know logins, about revoked names and tokens."""
    acls = {acl for acl in plan.acls if acl.principal.startswith(REVOKED_PASSWORDS)}
    if not with_logins:
        return acls
    for acl in plan.acls:
        owner = acl.principal.partition(":")[2]
        is_cutoff = owner.isdecimal() and acl == cutoff_acl(acl.name, int(owner))
        if is_cutoff or acl == revocation_acl(owner) or acl.principal.startswith(OLD_CERTIFICATE):
            acls.add(acl)
    return acls


def choose_hold_acls(plan: RestorePlan) -> set[AclBinding]:
    """The Deny ACLs that protect the plan's held topics."""
    held = list_held_topics(plan)
    return cluster_deny_acls().union(*map(topic_deny_acls, held)) if held else set()


def choose_acls(plan: RestorePlan, revocations: Mapping[str, LastRevocation], *, external: bool) -> set[AclBinding]:
    """The ACLs to create. Only Sluice's brokers know logins, and only there is Sluice sure to get past a Deny."""
    acls = choose_revocation_acls(plan, with_logins=not external)
    if external:
        return acls
    for user, last in revocations.items():
        acls |= {revocation_acl(user), last_revocation_acl(user, last)}
    return acls | choose_hold_acls(plan)
