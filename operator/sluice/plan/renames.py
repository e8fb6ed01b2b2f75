"""Renamed objects: the successor that continues an object's work on the same topic, group or user in Kafka.

Kubernetes can't rename an object. A rename is a new object with the same name in Kafka, and then the deletion of the
old one. Argo CD prunes before it applies, so an object that it tracks has a grace period after its deletion, in which
the new object may still arrive.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import KINDS, Cluster
from sluice.plan.ownership import allows_namespace, has_in_kafka, name_in_kafka
from sluice.plan.tenant.prefixes import Tenancy

_TRACKING_ANNOTATION: Final = "argocd.argoproj.io/tracking-id"
_GRACE_SECONDS: Final = 30
GRACE: Final = timedelta(seconds=_GRACE_SECONDS)
GRACE_TEXT: Final = f"{_GRACE_SECONDS} seconds"
IMPLIED_WINDOW: Final = "1d"
"""The time after the grace period for which records and offsets are kept. Argo CD also prunes an object that moves to
another Application, and one whose successor it then fails to create."""
_MARGIN_SECONDS: Final = 2.0
"""Timestamps have whole seconds, and the watch needs a moment to deliver the last successor that they allow."""
_CERTAINLY_OVER: Final = timedelta(minutes=5)
"""The age of a deletion that no difference of clocks explains. Restarts of the operator can't delay it further."""


def has_tracking_id(annotations: Mapping[str, str]) -> bool:
    """Whether Argo CD has marked the object with these annotations as a part of an Application."""
    return bool(annotations.get(_TRACKING_ANNOTATION))


def is_tracked_by_argo_cd(body: Body) -> bool:
    """The result of `has_tracking_id` for an object that isn't parsed."""
    return has_tracking_id(body["metadata"].get("annotations") or {})


def count_grace_left(body: Body, waited_seconds: float, now: datetime) -> float:
    """Seconds that are left of the grace period of a deleted object, for which the operator has already waited."""
    if now - datetime.fromisoformat(body["metadata"]["deletionTimestamp"]) > _CERTAINLY_OVER:
        return 0.0
    return max(0.0, _GRACE_SECONDS + _MARGIN_SECONDS - waited_seconds)


def describe_grace(kind: str) -> str:
    """The message of a deleted object during its grace period."""
    message = (
        f"this {kind} is deleted after {GRACE_TEXT}, because Argo CD may be renaming it. If a {kind} with another "
        f"name is created for the same {KINDS[kind].noun} in that time, it takes over. Applying this {kind} again "
        "doesn't cancel the deletion"
    )
    if kind == "User":
        return f"{message}. Clients still have access. To end it now, run kubectl sluice revoke user"
    return message


def may_succeed(old: Body, new: Body, cluster: Cluster) -> bool:
    """Whether ``new`` may take over from ``old``. Both must claim the same name in this cluster.

    A rename is a new object with the same name in Kafka, followed by the deletion of the old object. `has_in_kafka` is
    whether an object's status shows that it manages that name.
    """
    name = name_in_kafka(old)
    namespace = old["metadata"]["namespace"]
    if not has_in_kafka(old, name) or "deletionTimestamp" in new["metadata"]:
        return False
    if new["metadata"]["namespace"] != namespace or not allows_namespace(cluster, namespace):
        return False
    # The old object may have its name from before the tenant's prefixes. A new one doesn't inherit that exception.
    if not Tenancy(cluster).may_claim(new["kind"], namespace, name):
        return False
    deleted_at = old["metadata"].get("deletionTimestamp")
    if has_in_kafka(new, name):
        return deleted_at is not None
    if deleted_at is None:
        return True
    # A deletion that an outage has delayed must not be cancelled by an object that arrives later.
    latest = datetime.fromisoformat(deleted_at)
    if is_tracked_by_argo_cd(old):
        latest += GRACE
    return datetime.fromisoformat(new["metadata"]["creationTimestamp"]) <= latest


def order_by_deletion(body: Body) -> tuple[bool, str, str]:
    """A sort key by which the object that was in charge last, and so has the current status, comes last."""
    metadata = body["metadata"]
    deleted_at = metadata.get("deletionTimestamp")
    return deleted_at is None, deleted_at or "", metadata["creationTimestamp"]
