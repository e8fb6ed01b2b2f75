"""The grace period of deleted objects that Argo CD tracks, in which a successor may still arrive.

A waiting object occupies no worker. Its reconciliation ends with a `WaitingError`, and is repeated when the time is up.
"""

from collections.abc import Iterable
from typing import Final

from sluice.api.objects import AnyResource, Key, Topic, cluster_key
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_each, get_readable_parts
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import finalizer_of, namespace_stays
from sluice.engine.runtime.reconciler import Context
from sluice.plan.approval.topic_policy import restricts_replays
from sluice.plan.ownership import allows_namespace
from sluice.plan.renames import describe_grace, is_tracked_by_argo_cd
from sluice.plan.user.renames import has_open_revocation

_SHARE_OF_TIME_LEFT: Final = 0.8
"""The loop stretches a delay by up to a fifth, which must not make the grace period longer."""
_SHORTEST_RETRY_SECONDS: Final = 0.5


def keeps_policy_in_grace(context: Context, topic: Topic) -> bool:
    """Whether a Topic needs a grace period even if it retains its topic, so that a rename lifts no restriction."""
    body = context.index.get(topic.key)
    return body is not None and is_tracked_by_argo_cd(body) and restricts_replays(body)


def is_in_grace(context: Context, resource: AnyResource) -> bool:
    """Whether a deleted object may still get a successor, so that nothing of it may be removed from Kafka yet."""
    if finalizer_of(resource.key.kind) not in resource.finalizers or not context.graces.seconds_left(resource.key):
        return False
    if resource.key.kind == "User" and has_open_revocation(resource):
        return False
    cluster = get_readable_parts(context, cluster_key(resource.spec.cluster_ref, resource.namespace))
    return cluster is not None and not cluster.deleting and allows_namespace(cluster, resource.namespace)


async def read_namespace_uid(context: Context, namespace: str) -> str | None:
    """The UID of a namespace; None if it is gone or is being deleted, so that no object can return to it."""
    body = await context.kube.get("v1", "Namespace", None, namespace)
    return None if body is None or "deletionTimestamp" in body["metadata"] else str(body["metadata"]["uid"])


async def wait_out_graces(context: Context, without_successor: Iterable[AnyResource]) -> dict[Key, Exception]:
    """The errors with which those of these deleted objects wait that are in their grace period."""
    waiting = [resource for resource in without_successor if is_in_grace(context, resource)]
    namespaces = sorted({resource.namespace for resource in waiting})
    answers = await call_each(namespaces, lambda namespace: namespace_stays(context, namespace))
    stays = dict(zip(namespaces, answers, strict=True))

    errors: dict[Key, Exception] = {}
    for resource in waiting:
        answer = stays[resource.namespace]
        if isinstance(answer, Exception):
            errors[resource.key] = answer
        elif answer:  # nothing can be created in a namespace that is being deleted
            retry_after = max(_SHORTEST_RETRY_SECONDS, context.graces.seconds_left(resource.key) * _SHARE_OF_TIME_LEFT)
            errors[resource.key] = WaitingError(Reason.PROGRESSING, describe_grace(resource.key.kind), retry_after)
    return errors
