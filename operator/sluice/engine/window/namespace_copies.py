"""Copies of DeletedTopics in the namespaces of their Topics, whose users may not read the cluster's namespace."""

from contextlib import suppress

from sluice.api.base import API_VERSION
from sluice.api.objects import DeletedTopic, Key, cluster_key
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import AlreadyExistsError, ForbiddenError, InvalidError, NotFoundError
from sluice.plan.window.deleted_topic import KIND


def copy_key(original: DeletedTopic) -> Key:
    """The key of a DeletedTopic's copy in its Topic's namespace; its own key if that is the cluster's namespace."""
    return Key(KIND, original.spec.former.namespace, original.name)


async def ensure_copy(context: Context, original: DeletedTopic) -> None:
    """Create a DeletedTopic's copy in its Topic's namespace, if that exists, and queue the copy for an update."""
    key = copy_key(original)
    if key == original.key:
        return
    if context.index.get(key) is None:
        metadata = {"name": key.name, "namespace": key.namespace}
        body = {"apiVersion": API_VERSION, "kind": KIND, "metadata": metadata, "spec": original.spec.manifest()}
        # The namespace is gone or going, or the cluster no longer gives it the name: the original is enough then.
        with suppress(AlreadyExistsError, NotFoundError, ForbiddenError, InvalidError):
            context.index.put(await context.kube.create(body))
    if context.index.get(key) is not None:
        context.enqueue(key)


async def mirror_original(context: Context, copy: DeletedTopic) -> None:
    """Update a DeletedTopic's copy with the original's spec and status; delete the copy if the original is gone."""
    home = cluster_key(copy.spec.cluster_ref, copy.namespace).namespace
    original = get_readable(context, Key(KIND, home, copy.name))
    if original is None or copy_key(original) != copy.key:
        await delete_deleted_topic(context, copy.key, copy.uid)
        return
    if changes := conditions.merge_patch(copy.spec.manifest(), original.spec.manifest()):
        patch = {"metadata": {"uid": copy.uid}, "spec": changes}
        context.index.put(await context.kube.patch(API_VERSION, KIND, copy.namespace, copy.name, patch))
        return  # the change triggers another reconciliation
    generation = {"observed_generation": copy.generation}
    mirrored = [condition.model_copy(update=generation) for condition in original.status.conditions]
    await conditions.write_status(context, copy, original.status.model_copy(update={"conditions": mirrored}))


async def delete_deleted_topic(context: Context, key: Key, uid: str) -> None:
    """Delete a DeletedTopic that has no finalizer."""
    await context.kube.delete(API_VERSION, KIND, key.namespace, key.name, uid=uid)
    context.index.remove(key, uid)
