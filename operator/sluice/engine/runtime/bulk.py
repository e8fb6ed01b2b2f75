"""Helpers that process many objects with limited concurrency, and keep each object's result or error apart."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.objects import AnyResource, InvalidSpecError, Key, parse
from sluice.engine.runtime.errors import ChangedError, NotLeaderError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context

SIDE_BY_SIDE: Final = 16
LIST_FROM: Final = 20
"""From this many objects of a namespace on, one LIST may be cheaper than a GET for each."""
LISTED_PER_GET: Final = 4
"""Objects that a LIST returns for the CPU time of one GET, in the API server and the operator."""
PLANNED_AT_ONCE: Final = 25
"""For `iterate_cooperatively`, where an item takes a plan's time: 200 at once would block the event loop for 100 ms."""
_PIECE: Final = 1_000
"""Items that `call_in_chunks` handles in one step of the event loop."""


async def call_each[T, R](
    items: Iterable[T], call: Callable[[T], Awaitable[R]], limit: int = SIDE_BY_SIDE
) -> list[R | Exception]:
    """Call ``call`` for each item, ``limit`` at a time. Returns each result or exception, in the order of ``items``.

    Raises:
        NotLeaderError: this replica no longer leads; no further call is started.
    """
    gate = asyncio.Semaphore(limit)

    async def one(item: T) -> R | Exception:
        async with gate:
            await asyncio.sleep(0)  # or all calls that wait for nothing would run in one step of the event loop
            try:
                return await call(item)
            except NotLeaderError:
                raise
            except Exception as error:  # noqa: BLE001 - it is the outcome of this item, for the caller to report
                return error

    return await asyncio.gather(*(one(item) for item in items))


async def collect_errors[ResourceT: AnyResource](
    resources: Sequence[ResourceT], call: Callable[[ResourceT], Awaitable[object]]
) -> dict[Key, Exception]:
    """Call ``call`` for the objects concurrently, and return the exceptions by object key."""
    answers = zip(resources, await call_each(resources, call), strict=True)
    return {resource.key: answer for resource, answer in answers if isinstance(answer, Exception)}


async def confirm_unchanged(context: Context, resources: Sequence[AnyResource]) -> dict[Key, Exception]:
    """Check cached objects against the API server; returns a `ChangedError` for each that has changed or is gone.

    Call it before creating or destroying anything outside Kubernetes: the index may lag behind.
    """
    changed: dict[Key, Exception] = {}
    by_namespace: dict[str, list[AnyResource]] = {}
    for resource in resources:
        by_namespace.setdefault(resource.namespace, []).append(resource)
    for namespace, in_namespace in by_namespace.items():
        kind = in_namespace[0].key.kind
        # Use a GET for each object, unless one LIST of the namespace is cheaper.
        if len(in_namespace) < max(LIST_FROM, len(context.index.keys(kind)) // LISTED_PER_GET):
            changed |= await collect_errors(in_namespace, lambda resource: read_fresh(context, resource))
        else:
            changed |= await _confirm_by_listing(context, kind, namespace, in_namespace)
    return changed


async def _confirm_by_listing(
    context: Context, kind: str, namespace: str, resources: Sequence[AnyResource]
) -> dict[Key, Exception]:
    """Check many objects with one request, and correct the index for those that have changed."""
    bodies = await context.kube.list(API_VERSION, kind, namespace)
    listed = {body["metadata"]["name"]: body for body in bodies}
    changed: dict[Key, Exception] = {}
    for resource in resources:
        body = listed.get(resource.name)
        metadata = body["metadata"] if body else {}
        is_same_object = metadata.get("uid") == resource.uid
        is_deleting = "deletionTimestamp" in metadata
        if is_same_object and metadata.get("generation", 1) == resource.generation and is_deleting == resource.deleting:
            continue
        if not is_same_object:
            context.index.remove(resource.key, resource.uid)
        if body is not None:
            context.index.put(body)
        changed[resource.key] = ChangedError(str(resource.key))
    return changed


def get_readable(context: Context, key: Key) -> AnyResource | None:
    """The cached object, parsed; None if it doesn't exist or its spec is invalid (the loop reports that)."""
    try:
        return context.index.resource(key)
    except InvalidSpecError:
        return None


def get_readable_parts(context: Context, key: Key) -> AnyResource | None:
    """The parts of a cached object that suffice to undo its work; None if it is gone, or has no readable cluster."""
    body = context.index.get(key)
    try:
        return None if body is None else parse(body, to_stop=True)
    except InvalidSpecError:
        return None


def cluster_key_of(body: Mapping[str, Any]) -> Key:
    """Key of the MessagingCluster that a body refers to."""
    reference = body["spec"].get("clusterRef") or {}
    namespace = reference.get("namespace") or body["metadata"]["namespace"]
    return Key("MessagingCluster", namespace, reference.get("name", ""))


def lane_of(cluster: Key, body: Mapping[str, Any] | None) -> str:
    """The work queue lane of an object: one per cluster, and a second so that deletions don't wait for slow brokers."""
    leaving = body is not None and "deletionTimestamp" in body["metadata"]
    return f"{cluster}, leaving" if leaving else str(cluster)


def call_in_chunks[T](items: Sequence[T], act: Callable[[T], None]) -> None:
    """Call ``act`` for each item: the first ones now, and the rest in later steps of the event loop."""
    for item in items[:_PIECE]:
        act(item)
    if rest := items[_PIECE:]:
        asyncio.get_running_loop().call_soon(call_in_chunks, rest, act)
