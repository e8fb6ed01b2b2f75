"""The Kafka nodes that Kubernetes may evict, depending on the observed state of Kafka."""

from datetime import timedelta
from itertools import count

import pytest

from harness.integration.world import World
from sluice.api.objects import parse
from sluice.engine.runtime.errors import UserError
from sluice.kube.errors import KubeError
from sluice.manifests import labels, pdb_and_network_policies
from sluice.plan.kafka_types import Reassignment, TopicPartition
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)


async def budget(world: World) -> tuple[int, list[str]]:
    """How many nodes may be evicted at once, and those that may be in any case."""
    [found] = await world.list("PodDisruptionBudget", "policy/v1")
    rules = found["spec"]["selector"].get("matchExpressions") or []
    return found["spec"]["maxUnavailable"], [value for rule in rules for value in rule["values"]]


async def evict(world: World, node: str, *, dry_run: bool = False) -> bool:
    """Ask the API server for an eviction. The budget's status is played, as its controller would count."""
    kube, namespace = world.as_user, world.namespace
    most, left_out = await budget(world)
    pods = [pod for pod in await world.list("Pod") if pod["metadata"]["labels"]["sluice.dev/node-id"] not in left_out]
    healthy, desired = sum(pod["status"]["conditions"][0]["status"] == "True" for pod in pods), len(pods) - most
    [present] = await world.list("PodDisruptionBudget", "policy/v1")
    status = {
        "observedGeneration": present["metadata"]["generation"],
        "expectedPods": len(pods),
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "disruptionsAllowed": max(0, healthy - desired),
        "disruptedPods": None,
    }
    await _set_budget_status(world, status)
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{node}-0"}}
    eviction["deleteOptions"] = {"dryRun": ["All"] if dry_run else []}
    try:
        await kube._request("POST", "Pod", f"/api/v1/namespaces/{namespace}/pods/{node}-0/eviction", body=eviction)
    except KubeError as error:
        if "disruption budget" not in str(error):
            raise
        return False
    await _set_budget_status(world, status)
    return True


async def _set_budget_status(world: World, status: dict) -> None:
    await world.as_user.patch(
        "policy/v1", "PodDisruptionBudget", world.namespace, "demo-nodes", {"status": status}, subresource="status"
    )


async def make_unready(world: World, node: str) -> None:
    since = world.now.strftime("%Y-%m-%dT%H:%M:%SZ")
    status = {"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": since}]}
    await world.as_user.patch("v1", "Pod", world.namespace, f"{node}-0", {"status": status}, subresource="status")
    await world.nodes.play_kubelet()


def pools(*broker_pools: str, brokers: int = 1) -> list[dict]:
    """Three combined nodes, and pools of brokers."""
    combined = {"name": "nodes", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    return [combined, *({**combined, "name": name, "roles": ["broker"], "replicas": brokers} for name in broker_pools)]


async def test_a_follower_that_falls_behind_blocks_the_eviction_of_other_nodes(world: World) -> None:
    """As with a slow disk: no pod was ever down."""
    await apply_cluster(world)
    await settle_cluster(world)
    assert await budget(world) == (1, [])
    world.nodes.kafka.isr = {0, 1}
    await reconcile_cluster(world)
    assert await budget(world) == (0, ["2"]), "its own machine may be drained: that may be why"
    writes = world.fence.writes
    world.restart_operator()
    await reconcile_cluster(world)
    assert world.fence.writes == writes
    world.nodes.kafka.isr = None
    await reconcile_cluster(world)
    assert await budget(world) == (1, [])


async def test_nodes_are_protected_while_the_spec_cannot_be_applied(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    await world.as_user.delete("v1", "Secret", world.namespace, "demo-identity")
    damaged = {"name": "demo-identity", "namespace": world.namespace, "labels": labels.cluster_labels("demo")}
    await world.as_user.create({"apiVersion": "v1", "kind": "Secret", "metadata": damaged})
    for isr, evictable in (({0, 1}, (0, ["2"])), (None, (1, []))):
        world.nodes.kafka.isr = isr
        with pytest.raises(UserError) as refused:
            await reconcile_cluster(world)
        assert refused.value.reason == "IdentityMismatch"
        assert refused.value.retry_after is not None
        assert await budget(world) == evictable


async def test_an_eviction_before_any_request_of_a_restart_leaves_one_node_down(world: World, monkeypatch) -> None:
    await apply_cluster(world)
    owner = parse(await settle_cluster(world)).owner_reference()
    await apply_cluster(world, config={"queued.max.requests": "400"})
    await reconcile_cluster(world)  # records the upgrade
    send, requests, granted = world.kube._answer, count(), []

    async def drain_and_send(*arguments, **options):
        if next(requests) == 0:
            granted.append(await evict(world, "demo-nodes-2"))
        return await send(*arguments, **options)

    while all(granted):
        await world.kube.ensure(
            pdb_and_network_policies.disruption_budget("demo", world.namespace, owner, evictable=True)
        )
        before, requests = world.nodes.revisions(), count(-len(granted))
        with monkeypatch.context() as patched:
            patched.setattr(world.kube, "_answer", drain_and_send)
            await reconcile_cluster(world)
        restarted = [name for name, uid in world.nodes.revisions().items() if uid != before[name]]
        assert restarted == ["demo-nodes-2-0" if granted[-1] else "demo-nodes-1-0"]
    assert len(granted) > 5


async def test_an_eviction_that_is_granted_but_not_finished_delays_a_restart(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    await _set_budget_status(world, {"disruptedPods": {"demo-nodes-2-0": "2026-01-01T00:00:00Z"}})
    await apply_cluster(world, config={"queued.max.requests": "400"})
    for _ in range(2):
        await reconcile_cluster(world)
    assert "pod demo-nodes-2-0 has just been evicted" in (await ready_condition(world))["message"]
    assert world.nodes.revisions() == before


async def test_the_brokers_of_a_removed_pool_are_protected_from_evictions_and_restarts(world: World) -> None:
    await apply_cluster(world, nodePools=pools("old", brokers=3))
    await settle_cluster(world)
    kafka = world.nodes.kafka
    kafka.placed, kafka.isr = (100, 101, 102), {101, 102}
    kafka.moving = {TopicPartition("orders", 0): Reassignment((100, 101, 102), (), ())}
    await apply_cluster(world, nodePools=pools())
    await reconcile_cluster(world)
    assert await budget(world) == (0, ["100"])
    assert not await evict(world, "demo-old-101")
    await make_unready(world, "demo-old-100")
    before = world.nodes.revisions()
    await apply_cluster(world, nodePools=pools(), config={"queued.max.requests": "400"})
    for _ in range(3):
        await reconcile_cluster(world)
    assert "demo-old-100 isn't ready" in (await ready_condition(world))["message"]
    assert world.nodes.revisions() == before


async def test_an_absent_broker_without_replicas_blocks_neither_drains_nor_an_upgrade(world: World) -> None:
    await apply_cluster(world, nodePools=pools("more"))
    await settle_cluster(world)
    await make_unready(world, "demo-more-100")
    await reconcile_cluster(world)
    assert not await evict(world, "demo-more-100"), "it may be about to recover its logs"
    assert not await evict(world, "demo-nodes-0")
    world.now += timedelta(minutes=6)
    await reconcile_cluster(world)
    assert await evict(world, "demo-more-100", dry_run=True)
    assert await evict(world, "demo-nodes-0", dry_run=True)
    writes = world.fence.writes
    await reconcile_cluster(world)
    assert world.fence.writes == writes

    world.nodes.admits = lambda stateful_set: stateful_set["metadata"]["name"] != "demo-more-100"
    before, world.nodes.most_down = world.nodes.revisions(), 0
    await apply_cluster(world, nodePools=pools("more"), config={"queued.max.requests": "400"})
    for _ in range(14):
        await reconcile_cluster(world)
    assert (await world.status(world.cluster))["upgrade"]["phase"] == "Complete"
    assert not set(world.nodes.revisions().values()) & set(before.values())
    assert world.nodes.most_down == 2
    assert await budget(world) == (1, ["100"])
