"""Finalizers: set while an object has state in Kafka to clean up, and removed afterwards or if that is impossible."""

import enum
from collections.abc import Mapping
from typing import Any

from sluice.api.base import API_VERSION, GROUP
from sluice.api.objects import AnyResource, Key, parse
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ConflictError, NotFoundError
from sluice.plan.read_only import says_read_only


def finalizer_of(kind: str) -> str:
    """Name of the finalizer of a kind."""
    return f"{GROUP}/{kind.lower()}"


async def add_finalizer(context: Context, resource: AnyResource) -> None:
    """Make sure that the object has the finalizer before anything is made for it outside Kubernetes.

    Raises:
        ChangedError: the object is gone, is being deleted, or is another one now.
    """
    name = finalizer_of(resource.key.kind)
    if name not in resource.finalizers:
        await _change_finalizers(context, resource, add=name)


async def remove_finalizer(context: Context, resource: AnyResource) -> None:
    """Remove the finalizer, if the object (still) has it."""
    name = finalizer_of(resource.key.kind)
    if name in resource.finalizers:
        await _change_finalizers(context, resource, remove=name)


async def read_fresh(context: Context, resource: AnyResource) -> AnyResource:
    """Read the object from the API server and confirm that it is unchanged, before a change outside Kubernetes.

    Raises:
        ChangedError: it is gone, was replaced, has a newer spec, or is being deleted now.
        InvalidSpecError: its spec can't be read.
    """
    # With the same generation, it is the spec that the caller has read.
    return parse(await require_unchanged(context, resource), to_stop=True)


async def require_unchanged(context: Context, resource: AnyResource) -> Mapping[str, Any]:
    """Read the object's raw body from the API server; raise `ChangedError` if it is gone, replaced or has changed."""
    key = resource.key
    body = await context.kube.get(API_VERSION, key.kind, key.namespace, key.name)
    if body is None or body["metadata"]["uid"] != resource.uid:
        context.index.remove(key, resource.uid)
        raise ChangedError(str(key))
    context.index.put(body)
    metadata = body["metadata"]
    if metadata.get("generation", 1) != resource.generation or ("deletionTimestamp" in metadata) != resource.deleting:
        raise ChangedError(str(key))
    return body


class DueCleanup(enum.Enum):
    """The cleanup that is due in Kafka before an object's finalizer is removed."""

    NONE = "none"
    """No cleanup: the namespace is being deleted, and the cluster with it or before it."""
    WARN = "warn"
    """Only a warning: the cluster is deleted, and waiting for its brokers could block for ever. But its Kafka may run
    on or come back, with the object's state still there."""
    TRY = "try"
    """One short attempt: the object's namespace is being deleted, and the cluster is elsewhere or waits."""
    KEEP = "keep"
    """No cleanup, because the cluster is read-only."""
    ALL = "all"


async def is_gone_or_deleting(context: Context, api_version: str, key: Key) -> bool:
    """Whether the API server reports the object as missing or as being deleted."""
    body: Mapping[str, Any] | None = await context.kube.get(api_version, key.kind, key.namespace or None, key.name)
    return body is None or "deletionTimestamp" in body["metadata"]


async def namespace_stays(context: Context, namespace: str) -> bool:
    """Whether a namespace exists, and isn't being deleted."""
    return not await is_gone_or_deleting(context, "v1", Key("Namespace", "", namespace))


def keeps_cluster_for_users(cluster: Mapping[str, Any]) -> bool:
    """Whether a MessagingCluster is external, and has the finalizer with which its deletion waits for its Users."""
    finalizers = cluster["metadata"].get("finalizers") or ()
    return "external" in cluster["spec"] and finalizer_of(cluster["kind"]) in finalizers


async def cleanup_duty(context: Context, cluster: Key, namespace: str, *, for_users: bool = False) -> DueCleanup:
    """The cleanup that objects in ``namespace`` that refer to ``cluster`` owe in that cluster.

    ``for_users``: the objects are Users, which lose their access even while an external cluster is being deleted.
    """
    body = await context.kube.get(API_VERSION, cluster.kind, cluster.namespace, cluster.name)
    stays = await namespace_stays(context, namespace)
    is_kept = for_users and body is not None and keeps_cluster_for_users(body)
    if body is None or ("deletionTimestamp" in body["metadata"] and not is_kept):
        return DueCleanup.WARN if stays else DueCleanup.NONE
    if says_read_only(body):
        return DueCleanup.KEEP
    if stays:
        return DueCleanup.ALL
    return DueCleanup.NONE if cluster.namespace == namespace and not is_kept else DueCleanup.TRY


async def _change_finalizers(
    context: Context, resource: AnyResource, *, add: str | None = None, remove: str | None = None
) -> None:
    """Add or remove one finalizer, retrying on conflicts. The resource version protects others' finalizers."""
    key = resource.key
    body = context.index.get(key)
    if not _is_same_object(body, resource):
        body = None
    for _ in range(5):
        if body is None:
            body = await context.kube.get(API_VERSION, key.kind, key.namespace, key.name)
        if body is None or not _is_same_object(body, resource):
            _note_gone(context, resource, is_removing=bool(remove))
            return
        context.index.put(body)
        patch = _build_patch(key, body["metadata"], add, remove)
        if patch is None:
            return
        try:
            written = await context.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
        except ConflictError:
            body = None
            continue
        except NotFoundError:
            _note_gone(context, resource, is_removing=bool(remove))
            return
        context.index.put(written, quietly=True)
        return
    raise ChangedError(str(key))


def _is_same_object(body: Mapping[str, Any] | None, resource: AnyResource) -> bool:
    return body is not None and body["metadata"]["uid"] == resource.uid


def _note_gone(context: Context, resource: AnyResource, *, is_removing: bool) -> None:
    """Remove a deleted object from the index, and raise `ChangedError` unless its finalizer was to be removed."""
    context.index.remove(resource.key, resource.uid)
    if not is_removing:
        raise ChangedError(str(resource.key)) from None


def _build_patch(key: Key, meta: Mapping[str, Any], add: str | None, remove: str | None) -> dict[str, Any] | None:
    """The patch that adds or removes a finalizer, or None if the finalizers wouldn't change."""
    if add and "deletionTimestamp" in meta:
        raise ChangedError(str(key))
    present = meta.get("finalizers") or []
    wanted = [name for name in present if name != remove]
    if add and add not in wanted:
        wanted.append(add)
    if wanted == present:
        return None
    return {"metadata": {"uid": meta["uid"], "resourceVersion": meta["resourceVersion"], "finalizers": wanted}}
