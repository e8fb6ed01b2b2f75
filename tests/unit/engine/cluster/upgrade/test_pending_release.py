"""Nodes may wait for months for a maintenance window. Changes that can't wait happen all the same."""

from dataclasses import replace

import pytest

from sluice.engine.cluster import nodes
from sluice.engine.cluster.controllers import observe_departure
from sluice.engine.cluster.objects import record_identity
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.runtime.settings import Settings
from tests.unit.engine.cluster.clusters import DEMO, load_objects
from tests.unit.engine.cluster.zoned_nodes import apply_pools, make_pool, schedule_pod

BROKERS = make_pool(2, name="brokers", roles=["broker"])
READY = {
    "phase": "Running",
    "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}],
    "containerStatuses": [
        {"name": "kafka", "ready": True, "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}
    ],
}


def controllers(replicas, name="controllers"):
    return make_pool(replicas, name=name, roles=["controller"])


def assign_address(world, service, address):
    world.kubernetes.merge("Service", "ns", service, {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})


def list_requested(observed):
    """Ids of the nodes whose restart doesn't wait for a window."""
    return [member.node.id for member in observed.view.members if member.why_target and not member.release_only]


@pytest.fixture
async def world(world, monkeypatch):
    """Five controllers, and two brokers behind load balancers. All run the image of an earlier release."""
    world.merge(DEMO, {"spec": {"listeners": [{"name": "out", "port": 9095, "type": "LoadBalancer"}]}})
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(nodes, "__version__", "0.1.0")
        earlier_release.setattr(Settings, "broker_image_for", lambda *_: "broker:earlier")
        await apply_pools(world, controllers(5), BROKERS)
        for number, name in enumerate(["bootstrap", "100", "101"]):
            assign_address(world, f"demo-out-{name}", f"192.0.2.{number + 1}")
        observed = await apply_pools(world, controllers(5), BROKERS)
    for node in observed.desired.nodes:
        schedule_pod(world, node, "a1")
        world.kubernetes.merge("Pod", "ns", node.pod, {"status": READY})
    await record_identity(
        await load_objects(world, world.resource(DEMO)), replace(observed.identity, bootstrapped=True)
    )
    return world


async def test_the_release_alone_waits_also_if_brokers_are_added(world):
    observed = await apply_pools(world, controllers(5), BROKERS)
    assert all(member.why_target and member.release_only for member in observed.view.members)
    assert list_requested(await apply_pools(world, controllers(5), BROKERS | {"replicas": 3})) == []


async def test_pull_secrets_of_the_installation_wait_like_a_release(world, monkeypatch):
    monkeypatch.setattr(nodes, "__version__", "0.1.0")
    monkeypatch.setattr(Settings, "broker_image_for", lambda *_: "broker:earlier")
    observed = await apply_pools(world, controllers(5), BROKERS)
    assert not any(member.why_target for member in observed.view.members)

    monkeypatch.setitem(vars(world.context.settings), "broker_pull_secrets", ("mirror",))
    observed = await apply_pools(world, controllers(5), BROKERS)
    assert all(member.why_target and member.release_only for member in observed.view.members)

    more = BROKERS | {"replicas": 3, "template": {"imagePullSecrets": ["own"]}}
    await apply_pools(world, controllers(5), more)
    assign_address(world, "demo-out-102", "192.0.2.9")
    await apply_pools(world, controllers(5), more)
    added = (await load_objects(world, world.resource(DEMO))).get("StatefulSet", "demo-brokers-102")
    assert added["spec"]["template"]["spec"]["imagePullSecrets"] == [{"name": "mirror"}, {"name": "own"}]


async def test_a_broker_whose_load_balancer_has_another_address_does_not_wait(world):
    assign_address(world, "demo-out-101", "192.0.2.99")
    assert list_requested(await apply_pools(world, controllers(5), BROKERS)) == [101]


async def test_nodes_do_not_wait_to_learn_of_new_controllers(world):
    observed = await apply_pools(world, BROKERS, controllers(3, "successors"))
    assert list_requested(observed) == [100, 101]
    assert not await may_remove_controllers(world, observed)


async def test_controllers_are_removed_while_only_the_release_is_pending(world):
    assert await may_remove_controllers(world, await apply_pools(world, controllers(3), BROKERS))


async def may_remove_controllers(world, observed):
    objects = await load_objects(world, world.resource(DEMO))
    return observe_departure(objects, observed.desired, KafkaView(identity=observed.identity), observed.view).settled
