"""Recognizes another region whose operator is too old for a switchover, by what it leaves out of the agreement.

An operator writes only the fields that it knows. Release 0.5.0 writes all fields that a switchover needs, with the same
meaning as later releases, so it passes. Nothing here stops a standby from following, or a primary from closing after a
failover, because two open clusters would be worse.
"""

from typing import Final

from sluice.plan.standby.handover import Handover, PrimaryReport, PromotionRequest

_OLDEST_PEER: Final = "0.6.0"


def list_old_primary_blockers(primary: PrimaryReport) -> list[str]:
    """The standby's reason against a switchover if the primary's operator is too old."""
    if primary.keeps_deadlines:
        return []
    return [f"the primary's operator is too old for a switchover. Upgrade Sluice in that region to {_OLDEST_PEER}"]


def warn_of_old_standbys(handover: Handover) -> list[str]:
    """The primary's warnings about the standbys that are too old."""
    old = [cluster for kafka_id, cluster in handover.standbys.items() if kafka_id not in handover.standby_ids]
    return [_describe_old_standby(cluster) for cluster in old]


def list_old_standby_blockers(handover: Handover) -> list[str]:
    """The reasons against a switchover for the primary's report, from which an old standby learns them in advance.

    All standbys get the same report, so an old standby, which may no longer exist, must not block the others.
    """
    return [] if handover.standbys.keys() & handover.standby_ids.keys() else warn_of_old_standbys(handover)


def explain_old_request(request: PromotionRequest) -> str:
    """Return why the primary doesn't accept the switchover of a standby that is too old, or an empty string."""
    return "" if request.standby_id else _describe_old_standby(request.cluster)


def _describe_old_standby(cluster: str) -> str:
    return (
        f"the operator of standby {cluster} is too old for a switchover, and can't prove that it has the root key if"
        f" the primary's Archive sets spec.standbys. Upgrade Sluice in that region to {_OLDEST_PEER}"
    )
