"""The MessagingCluster of a world with simulated nodes: apply it, reconcile it, and inspect its objects."""

import re
from collections.abc import Sequence
from typing import Any, Final, cast

from harness.integration.world import CLUSTER, Body, World
from sluice.api.base import API_VERSION
from sluice.engine.runtime.reconciler import Outcome

MADE: Final = (
    ("v1", "Secret"),
    ("v1", "ConfigMap"),
    ("v1", "Service"),
    ("v1", "PersistentVolumeClaim"),
    ("apps/v1", "StatefulSet"),
    ("policy/v1", "PodDisruptionBudget"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
)
"""What the operator makes for a cluster."""
RETAINED: Final = tuple(
    f"demo-{name}" for name in ("identity", "cluster-ca", "cluster-issuer", "clients-ca", "clients-issuer", "quorum-ca")
)
"""The Secrets that outlive a cluster."""
PLAIN_IMAGE: Final = "example.com/kafka:without-logins"
_HASH: Final = re.compile(r"-[0-9a-f]{10}$")


async def apply_cluster(world: World, **changes: Any) -> None:
    """Apply a cluster of three nodes, with these changes of its spec."""
    spec = {
        "version": "4.4.0",
        "upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0},
        "nodePools": [
            {
                "name": "nodes",
                "roles": ["controller", "broker"],
                "replicas": 3,
                "storage": {"size": "1Gi"},
                "resources": {"limits": {"memory": "1Gi"}},
            }
        ],
        "listeners": [
            {"name": "tls", "port": 9093},
            {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": "192.0.2.1"},
        ],
    } | changes
    await world.as_user.apply(world.manifest("MessagingCluster", CLUSTER, spec))


async def settle_without_keys(world: World) -> Body:
    """Bring up a cluster whose image has no login classes, so that its nodes read their certificates only at start."""
    world.nodes.kafka.has_login_classes = False
    await apply_cluster(world, image=PLAIN_IMAGE)
    await settle_cluster(world)
    return await settle_cluster(world)


async def reconcile_cluster(world: World) -> Outcome:
    """One reconciliation, as the queue would have it done, and then the kubelet's part."""
    world.index.put(await world.body(world.cluster))
    result = (await world.reconcilers["MessagingCluster"].reconcile([world.cluster]))[world.cluster]
    assert isinstance(result, Outcome)
    await world.nodes.play_kubelet()
    return result


async def ready_condition(world: World) -> Body:
    """The condition Ready."""
    [found] = [c for c in (await world.body(world.cluster))["status"]["conditions"] if c["type"] == "Ready"]
    return cast(Body, found)


async def settle_cluster(world: World, tries: int = 40) -> Body:
    """Reconcile until the cluster is ready for its present spec."""
    for _ in range(tries):
        await reconcile_cluster(world)
        body = await world.body(world.cluster)
        ready = [c for c in body.get("status", {}).get("conditions", []) if c["type"] == "Ready"]
        if (
            ready
            and ready[0]["status"] == "True"
            and body["status"]["observedGeneration"] == body["metadata"]["generation"]
        ):
            return body
    raise AssertionError(f"not ready: {body.get('status')}")


async def _list_everything(world: World) -> Sequence[Body]:
    """Everything that the operator makes, and the cluster itworld."""
    kinds = [*MADE, (API_VERSION, "MessagingCluster")]
    return [body for version, kind in kinds for body in await world.list(kind, version)]


async def resource_versions(world: World) -> dict[str, str]:
    """Resource version of everything that the operator makes."""
    return {
        f"{body['kind']} {body['metadata']['name']}": body["metadata"]["resourceVersion"]
        for body in await _list_everything(world)
    }


async def cluster_shape(world: World) -> Sequence[str]:
    """What there is, in words that are the same for clusters of the same spec, without what is random."""
    return sorted(
        f"{body['kind']} {_HASH.sub('', meta['name'])} {sorted(meta.get('labels', {}).items())} "
        f"of {[owner['kind'] for owner in meta.get('ownerReferences', ())]}"
        for body in await _list_everything(world)
        for meta in [body["metadata"]]
    )


async def collect_garbage(world: World, most: int | None = None) -> int:
    """Delete (at most so many) objects whose owner is gone, and pods with their StatefulSets.

    Returns how many were deleted.
    """
    there = {body["metadata"]["uid"] for body in await world.list("MessagingCluster", API_VERSION)}
    orphans = [
        body
        for body in await _list_everything(world)
        if (owners := body["metadata"].get("ownerReferences")) and not any(o["uid"] in there for o in owners)
    ]
    for body in orphans[:most]:
        name = body["metadata"]["name"]
        await world.as_user.delete(body["apiVersion"], body["kind"], world.namespace, name)
        if body["kind"] == "StatefulSet":
            world.nodes.pods.pop(f"{name}-0", None)
            await world.as_user.delete("v1", "Pod", world.namespace, f"{name}-0")
    return len(orphans[:most])


async def reconcile_until_removed(world: World, name: str) -> Body:
    """Look until a node is gone, those with higher numbers before it."""
    for _ in range(20):
        await reconcile_cluster(world)
        body = await world.body(world.cluster)
        assert (await ready_condition(world))["status"] == "True", "clients notice nothing"
        if name not in {node["name"] for node in body["status"]["nodes"]}:
            return body
    raise AssertionError(f"{name} is still there: {body['status']}")
