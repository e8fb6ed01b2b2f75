"""Which addresses a User's Secret has, in a cluster that Sluice runs."""

import base64
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.user.reconciler import UserReconciler

POOL = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
INSIDE = {"name": "inside", "port": 9094, "authentication": "SCRAM-SHA-512"}
OUTSIDE = {
    "name": "outside",
    "port": 9095,
    "authentication": "SCRAM-SHA-512",
    "type": "NodePort",
    "advertisedHost": "nodes.example.com",
}


@pytest.fixture
def world() -> World:
    made = World(UserReconciler)
    data = {"ca.crt": base64.b64encode(b"the authority").decode()}
    made.kubernetes.put({"kind": "Secret", "metadata": {"namespace": "kafka", "name": "demo-ca-cert"}, "data": data})
    return made


def serve(world: World, *listeners: dict[str, Any]) -> None:
    """Set the listeners of the cluster, all of which every broker has."""
    spec = {"nodePools": [POOL], "allowedNamespaces": ["ns"], "listeners": list(listeners)}
    told = [{"name": found["name"], "bootstrapServers": f"{found['name']}:{found['port']}"} for found in listeners]
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    world.merge(CLUSTER, {"status": {"listeners": told}})
    world.start_nodes()


def user(world: World, **spec: Any) -> Key:
    return world.put("User", "alice", {"authentication": "SCRAM-SHA-512", **spec})


def secret(world: World) -> dict[str, Any]:
    return world.get(Key("Secret", "ns", "alice-kafka"))


def servers(world: World) -> str:
    return base64.b64decode(secret(world)["data"]["bootstrap.servers"]).decode()


async def test_a_new_listener_at_the_top_of_the_list_changes_no_secret(world: World) -> None:
    serve(world, INSIDE)
    key = user(world)
    await world.settle(key)
    serve(world, OUTSIDE, INSIDE)
    await world.settle(key)
    assert servers(world) == "inside:9094"


@pytest.mark.parametrize("first_release", [True, False])
async def test_who_is_outside_stays_there_also_at_another_port(world: World, first_release: bool) -> None:
    serve(world, OUTSIDE)
    key = user(world)
    await world.settle(key)
    if first_release:
        del secret(world)["metadata"]["annotations"]["sluice.dev/listener"]
        serve(world, INSIDE, OUTSIDE)
        await world.settle(key)
    serve(world, INSIDE, {**OUTSIDE, "port": 9195})
    await world.settle(key)
    assert servers(world) == "outside:9195"


async def test_a_user_can_name_its_listener(world: World) -> None:
    serve(world, INSIDE, OUTSIDE)
    key = user(world, listener="outside")
    await world.settle(key)
    assert servers(world) == "outside:9095"
    user(world, listener="typo")
    waiting = await world.try_reconcile(key)
    assert isinstance(waiting, WaitingError)
    assert (waiting.reason, "no listener typo" in waiting.message) == ("InvalidSpec", True)
    assert servers(world) == "outside:9095"


async def test_an_external_cluster_has_no_listeners_to_name(world: World) -> None:
    key = user(world, listener="tls")
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert result.reason is Reason.INVALID_SPEC
    assert "remove spec.listener" in result.message


async def test_an_external_address_without_port_gets_the_one_that_is_used(world: World) -> None:
    world.network.add("kafka.example.com:9092", world.kafka)
    spec = {"external": {"bootstrapServers": ["kafka.example.com", "b:9094"]}, "allowedNamespaces": ["ns"]}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    await world.settle(user(world))
    assert servers(world) == "kafka.example.com:9092,b:9094"
    properties = base64.b64decode(secret(world)["data"]["client.properties"]).decode()
    assert "bootstrap.servers=kafka.example.com:9092,b:9094" in properties
