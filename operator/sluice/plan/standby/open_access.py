"""Whether clients can write to a standby, although its Users have no ACLs."""

from sluice.api.capabilities import Capability, Works
from sluice.api.objects import Cluster
from sluice.plan.external_kafka.capabilities import explain_ignored_acls
from sluice.plan.user.acl_lockout import SETTING


def warn_of_open_standby(cluster: Cluster) -> list[str]:
    """A warning if Sluice can't keep all clients out of this standby.

    In a cluster that Sluice runs, every listener authenticates, and everything without an ACL is denied. Only the nodes
    and the operator are super users, and ``spec.config`` can change none of this.
    """
    if cluster.spec.external is None:
        return []
    why = f"Sluice doesn't control its super users, the ACLs that others create, or {SETTING}"
    if any((entry.name, entry.works) == (Capability.ACLS, Works.NO) for entry in cluster.status.capabilities or ()):
        why = "Sluice can't manage its ACLs"
    return [
        (
            f"clients may be able to write to this standby, because {explain_ignored_acls(cluster) or why}. Keep all"
            " clients away until the promotion, because their records would mix with the copied ones"
        )
    ]
