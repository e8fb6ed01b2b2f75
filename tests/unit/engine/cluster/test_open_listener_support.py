"""A listener without authentication may be given to a User only after every node has reported its support."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sluice.engine.cluster.open_listener_support import check_open_listener_support
from sluice.engine.runtime import conditions
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.listeners.open_listener_support import explain_missing_support
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster
from tests.unit.engine.cluster.clusters import DEMO
from tests.unit.engine.cluster.zoned_nodes import apply_pools, make_pool

POOLS = make_pool(1, roles=["controller"]), make_pool(1, name="b", roles=["broker"])
CONTROLLER, BROKER = "demo-n-0-0.demo-nodes.ns.svc:9090", "demo-b-100-0.demo-nodes.ns.svc:9091"
NEW, OLD = {"sluice.open-listeners": "INFO"}, {}
OPEN = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}


@pytest.fixture(autouse=True)
def stub_admin_client(world, monkeypatch):
    admin = SimpleNamespace(settings=ConnectionSettings(bootstrap_servers=("demo:9091",)))
    monkeypatch.setattr(world.context.clusters, "admin_of", AsyncMock(return_value=admin))


@pytest.fixture
async def observed(world):
    observed = await apply_pools(world, *POOLS)
    world.merge(DEMO, {"spec": {"keys": {}, "listeners": [OPEN]}})
    return observed


async def check(world, observed, nodes, unready=()):
    """Store and return the conditions for nodes with these loggers, by address. Others don't answer."""

    async def read(address, _tls, _node, _loggers):
        if address not in nodes:
            raise KafkaUnreachableError(address)
        return nodes[address]

    members = [
        one if one.node.name in unready else replace(one, node=replace(one.node, health=NodeHealth.READY))
        for one in observed.view.members
    ]
    observed = replace(observed, view=replace(observed.view, members=members))
    cluster = world.context.index.resource(DEMO)
    found = await check_open_listener_support(world.context, cluster, observed, read)
    stored = conditions.ready_conditions(cluster, world.now, own=found)
    world.merge(DEMO, {"status": {"conditions": [condition.manifest() for condition in stored]}})
    return [condition.status for condition in found]


def obstacle(world):
    return explain_missing_support(world.context.index.resource(DEMO))


async def test_a_cluster_without_an_open_listener_has_no_condition_and_no_permission(world):
    observed = await apply_pools(world, *POOLS)
    assert await check(world, observed, {BROKER: NEW, CONTROLLER: NEW}) == []
    assert "hasn't checked" in obstacle(world)


async def test_a_controller_with_older_classes_is_waited_for_and_reported_by_the_doctor(world, observed):
    assert await check(world, observed, {BROKER: NEW, CONTROLLER: OLD}) == ["False"]
    assert "waiting for node demo-n-0 to restart with a broker image" in obstacle(world)
    findings = diagnose_cluster(ClusterFacts(key=DEMO, cluster=world.get(DEMO)), world.now)
    assert [one.severity.label for one in findings if one.reason == "OpenListenersPending"] == ["warning"]

    assert await check(world, observed, {BROKER: NEW, CONTROLLER: NEW}) == ["True"]
    assert obstacle(world) is None


async def test_a_node_that_is_down_or_silent_is_waited_for_only_the_first_time(world, observed):
    both = {BROKER: NEW, CONTROLLER: NEW}
    assert await check(world, observed, both, unready=["demo-n-0"]) == ["Unknown"]
    assert await check(world, observed, {BROKER: NEW}) == ["Unknown"]
    assert "waiting for node demo-n-0 to respond" in obstacle(world)
    await check(world, observed, both)
    assert await check(world, observed, {BROKER: NEW}) == ["True"]


async def test_a_node_that_returns_to_older_classes_withdraws_the_support_until_it_answers_again(world, observed):
    await check(world, observed, {BROKER: NEW, CONTROLLER: NEW})
    assert await check(world, observed, {CONTROLLER: OLD}) == ["False"]
    assert await check(world, observed, {BROKER: NEW}) == ["Unknown"]
