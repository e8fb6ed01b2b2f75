"""Log levels reach the nodes through a file that changes no pod, and a condition reports what the nodes use."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sluice.engine.cluster.log_levels import check_log_levels
from sluice.engine.runtime import conditions
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster
from tests.unit.engine.cluster.clusters import DEMO
from tests.unit.engine.cluster.played_nodes import read_secret
from tests.unit.engine.cluster.zoned_nodes import apply_pools, make_pool, read_revisions

POOLS = make_pool(1, roles=["controller"]), make_pool(1, name="b", roles=["broker"])
CONTROLLER, BROKER = "demo-n-0-0.demo-nodes.ns.svc:9090", "demo-b-100-0.demo-nodes.ns.svc:9091"
DEBUG = {"kafka.authorizer.logger": "DEBUG"}


@pytest.fixture(autouse=True)
def stub_admin_client(world, monkeypatch):
    admin = SimpleNamespace(settings=ConnectionSettings(bootstrap_servers=("demo:9091",)))
    monkeypatch.setattr(world.context.clusters, "admin_of", AsyncMock(return_value=admin))


async def set_levels(world, levels):
    world.merge(DEMO, {"spec": {"logging": None}})
    if levels is not None:
        world.merge(DEMO, {"spec": {"logging": {"levels": levels}}})
    return await apply_pools(world, *POOLS)


def load_file(world):
    """The loggers of a node that has read the present file."""
    lines = read_secret(world, "demo-identity").get("log-levels", "").splitlines()
    return {"sluice.levels": "INFO"} | dict(line.split("=") for line in lines)


async def check(world, observed, nodes):
    """Store and return the condition for ready nodes with these loggers, by address. Others don't answer."""

    async def read(address, _tls, _node, loggers):
        if address not in nodes:
            raise KafkaUnreachableError(address)
        return {name: level for name, level in nodes[address].items() if name in loggers}

    members = [replace(one, node=replace(one.node, health=NodeHealth.READY)) for one in observed.view.members]
    observed, cluster = (
        replace(observed, view=replace(observed.view, members=members)),
        world.context.index.resource(DEMO),
    )
    found = await check_log_levels(world.context, cluster, observed, read)
    stored = conditions.ready_conditions(cluster, world.now, own=found)
    world.merge(DEMO, {"status": {"conditions": [condition.manifest() for condition in stored]}})
    return found[0] if found else None


async def test_setting_changing_and_removing_levels_changes_only_the_file(world):
    before, identity = await set_levels(world, None), read_secret(world, "demo-identity")
    assert "log-levels" not in identity
    for levels in (DEBUG, {"root": "WARN"}, None):
        after = await set_levels(world, levels)
        assert (read_revisions(after), after.view.target) == (read_revisions(before), before.view.target)
        assert {key: value for key, value in load_file(world).items() if "sluice" not in key} == (levels or {})
    assert read_secret(world, "demo-identity") == identity
    assert await check(world, after, {}) is None


async def test_the_condition_waits_for_every_node_also_when_an_entry_is_only_removed(world):
    await set_levels(world, DEBUG | {"root": "WARN"})
    previous = load_file(world)
    observed = await set_levels(world, DEBUG)
    waiting = await check(world, observed, {BROKER: load_file(world), CONTROLLER: previous})
    assert (waiting.status, waiting.reason) == ("False", "LogLevelsPending")
    assert "to node demo-n-0," in waiting.message
    done = await check(world, observed, dict.fromkeys((BROKER, CONTROLLER), load_file(world)))
    assert (done.status, done.message) == ("True", "2 ready nodes use spec.logging.levels")


async def test_a_node_with_an_older_image_is_reported_also_by_the_doctor(world):
    observed = await set_levels(world, DEBUG)
    found = await check(world, observed, {BROKER: {"root": "INFO"}, CONTROLLER: load_file(world)})
    assert (found.status, found.reason) == ("False", "LogLevelsIgnored")
    assert found.message.startswith("node demo-b-100 ignores spec.logging.levels")
    findings = diagnose_cluster(ClusterFacts(key=DEMO, cluster=world.get(DEMO)), world.now)
    assert [one.severity.label for one in findings if one.reason == "LogLevelsIgnored"] == ["warning"]


async def test_a_level_that_was_overridden_by_hand_is_reported(world):
    observed = await set_levels(world, DEBUG)
    overridden = load_file(world) | {"kafka.authorizer.logger": "ERROR"}
    found = await check(world, observed, {BROKER: overridden, CONTROLLER: load_file(world)})
    assert found.reason == "LogLevelsIgnored"
    assert "demo-b-100 has kafka.authorizer.logger=ERROR" in found.message


async def test_a_silent_node_leaves_new_levels_unknown_and_applied_ones_applied(world):
    observed = await set_levels(world, DEBUG)
    assert (await check(world, observed, {BROKER: load_file(world)})).status == "Unknown"
    await check(world, observed, dict.fromkeys((BROKER, CONTROLLER), load_file(world)))
    assert (await check(world, observed, {BROKER: load_file(world)})).status == "True"
    observed = await set_levels(world, {"root": "WARN"})
    assert (await check(world, observed, {BROKER: load_file(world)})).status == "Unknown"
