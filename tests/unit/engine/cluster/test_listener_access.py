"""The NetworkPolicy, the status and the workers of a cluster with listeners that have no TLS or authentication."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sluice.api.base import ClusterReference
from sluice.engine.cluster.nodes import hash_upgrade_target
from sluice.engine.cluster.observation import ensure_nodes, observe_cluster
from sluice.engine.cluster.status import ClusterReport, assess_own_readiness, build_observed_status
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.workers.listener_choice import find_routes
from sluice.engine.workers.worker_set import WorkerCluster
from sluice.manifests import names
from tests.unit.engine.cluster.clusters import load_objects, make_cluster, make_cluster_body

TLS = {"name": "tls", "port": 9093}
PLAIN = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}
ANONYMOUS = {"name": "anonymous", "port": 9094, "authentication": "None", "user": "legacy"}
PASSWORD = {"name": "password", "port": 9095, "tls": False, "authentication": "SCRAM-SHA-512"}
SHOP, BILLING, GUESTS = ({"podSelector": {"matchLabels": {"app": app}}} for app in ("shop", "billing", "guests"))


async def observe(world, *listeners, **fields):
    """The report of a reconciliation that creates missing nodes, and restarts none."""
    cluster = make_cluster(listeners=list(listeners), keys={}, **fields)
    objects = await load_objects(world, cluster)
    observed = await observe_cluster(world.context, objects, AsyncMock())
    if not objects.all("StatefulSet"):
        observed = await ensure_nodes(objects, observed)
    assert objects.problems == []
    return cluster, ClusterReport.before_kafka(observed)


def read_sources(world, port):
    """The peers of the only rule for a port; None if it admits everyone."""
    rules = world.kubernetes.peek("NetworkPolicy", "ns", names.network_policy("demo"))["spec"]["ingress"]
    assert all(rule["ports"] for rule in rules), "a rule without ports opens all ports"
    (rule,) = [rule for rule in rules if port in [entry["port"] for entry in rule["ports"]]]
    return rule.get("from")


async def test_each_listener_admits_its_own_peers_and_only_those_of_sluices_pods_that_need_it(world):
    listeners = [TLS, PASSWORD | {"clientPeers": [BILLING]}, PLAIN | {"clientPeers": [BILLING]}, ANONYMOUS]
    await observe(world, *listeners, networkPolicy={"clientPeers": [SHOP]})
    _, operator = read_sources(world, names.REPLICATION_PORT)
    shop, *own_pods = read_sources(world, TLS["port"])
    assert shop == SHOP
    assert read_sources(world, PASSWORD["port"]) == [BILLING, *own_pods]
    assert read_sources(world, ANONYMOUS["port"]) == [SHOP, operator]
    assert read_sources(world, PLAIN["port"]) == [BILLING]


async def test_the_peers_of_the_only_listener_open_no_other_port(world):
    await observe(world, PLAIN | {"clientPeers": [SHOP]})
    assert read_sources(world, PLAIN["port"]) == [SHOP]


@pytest.mark.parametrize(
    "listeners",
    [[TLS], [TLS, PLAIN | {"port": 9099, "clientPeers": [SHOP]}], [TLS, PASSWORD | {"port": PLAIN["port"]}]],
    ids=["removed", "moved", "replaced"],
)
async def test_a_port_keeps_its_peers_while_a_broker_still_has_the_listener_there(world, listeners):
    await observe(world, TLS, PLAIN | {"clientPeers": [SHOP]})
    for _ in range(2):
        await observe(world, *listeners)
        assert read_sources(world, PLAIN["port"]) == [SHOP]
        assert read_sources(world, TLS["port"]) is None


@pytest.mark.parametrize(
    ("previous", "moved", "peers"),
    [
        (PASSWORD, False, [SHOP, BILLING]),
        (PASSWORD, True, [SHOP, BILLING]),
        (ANONYMOUS, False, [SHOP, BILLING]),
        (ANONYMOUS, True, [SHOP]),
    ],
    ids=["replaces a login", "follows a login", "replaces an open listener", "follows an open listener"],
)
async def test_an_open_listener_does_not_admit_the_peers_of_the_one_whose_port_it_takes(world, previous, moved, peers):
    previous = previous | {"clientPeers": [SHOP, GUESTS]}
    await observe(world, TLS, previous | {"port": PLAIN["port"]})
    for _ in range(2):
        await observe(world, TLS, PLAIN | {"clientPeers": [SHOP, BILLING]}, *([previous] if moved else []))
        _, operator = read_sources(world, names.REPLICATION_PORT)
        assert read_sources(world, PLAIN["port"]) == [*peers, operator]


async def test_the_status_reports_no_protection_that_the_brokers_do_not_have_yet(world):
    await observe(world, PLAIN)
    (entry,) = build_observed_status(*await observe(world, PLAIN)).listeners
    assert (entry.authentication, entry.tls, entry.user) == ("None", False, "legacy")
    cluster, report = await observe(world, {"name": "plain", "port": 9092}, status={"listeners": [entry.manifest()]})
    (entry,) = build_observed_status(cluster, report).listeners
    assert (entry.authentication, entry.tls, entry.user) == ("None", False, None)
    assert report.observed.desired.served == set()


async def test_another_user_or_other_peers_restart_no_node(world):
    before, first = await observe(world, PLAIN)
    after, second = await observe(world, PLAIN | {"user": "other", "clientPeers": [SHOP]})
    assert first.observed.desired.stateful_sets == second.observed.desired.stateful_sets
    assert len({hash_upgrade_target(one.spec, "4.4.0", world.context.settings) for one in (before, after)}) == 1


async def test_a_forbidden_listener_that_admission_did_not_see_is_reported(world):
    world.context.settings = replace(world.context.settings, allow_open_listeners=False)
    readiness = assess_own_readiness(*await observe(world, PLAIN, PASSWORD))
    assert (readiness.is_stalled, readiness.reason) == (True, "InvalidSpec")
    assert readiness.message.startswith("listener plain denies all requests")
    assert "allowOpenListeners" in readiness.message
    assert "listener password" not in readiness.message


@pytest.mark.parametrize(
    ("listener", "words"),
    [(PASSWORD, "has no listener that replay workers can use"), (PASSWORD | {"tls": True}, "TLS on every broker yet")],
)
async def test_workers_wait_for_a_listener_with_tls(world, listener, words):
    entry = {"name": "password", "bootstrapServers": "host:9095", "authentication": "SCRAM-SHA-512", "tls": False}
    world.store(make_cluster_body(listeners=[listener], status={"listeners": [entry]}))
    workers = SimpleNamespace(
        clusters=[WorkerCluster(cluster=ClusterReference(name="demo"), reads=())],
        owner=SimpleNamespace(namespace="ns"),
        kind=SimpleNamespace(noun="replay"),
    )
    with pytest.raises(WaitingError, match=words):
        await find_routes(world.context, workers, None)
