"""Canary upgrades with automatic rollback, on a real API server. Pods, Kafka and the probe are simulated."""

from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from prometheus_client import CollectorRegistry, Gauge, start_http_server

from harness.integration.world import Body, Killed, World
from harness.processes.lifecycle import free_port
from harness.servers.prometheus import prometheus, values
from harness.waiting import wait_until
from sluice.api.base import API_VERSION
from sluice.kube.pki import inspect_certificate, parse_keystore
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.pods.log_recovery import LogRecovery
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    resource_versions,
    settle_cluster,
)

WATCHED = {"canary": {"soakSeconds": 60}, "soakSeconds": 30}
WELL = ProbeResults({"produce": [0.005] * 5, "end_to_end": [0.01] * 5, "commit": [0.005] * 5})
SLOW = ProbeResults({"produce": [0.4] * 5, "end_to_end": [0.5] * 5})
BROKEN = "registry.invalid/broken:1"


async def images(world: World) -> dict[str, str]:
    """Image by pod, in short: what stands after the last dash or slash."""
    return {
        pod["metadata"]["name"].removeprefix("demo-nodes-")[0]: pod["spec"]["containers"][0]["image"].rsplit("-")[-1]
        for pod in await world.list("Pod")
    }


async def upgrade(world: World) -> Body:
    found: Body = (await world.body(world.cluster))["status"]["upgrade"]
    return found


async def reach_phase(world: World, phase: str, *, looks: int = 60, lives: int | None = None) -> None:
    """Reconcile, each time five seconds later, until the upgrade is in this phase.

    ``lives``: each operator does so many writes, and dies.
    """
    for number in range(looks):
        if lives is not None:
            world.restart_operator()
            world.fence.writes, world.fence.limit = 0, number % lives
        try:
            await reconcile_cluster(world)
        except Killed:
            await world.nodes.play_kubelet()
        world.now += timedelta(seconds=5)
        if ((await world.body(world.cluster))["status"].get("upgrade") or {}).get("phase") == phase:
            world.fence.limit = None
            return
    raise AssertionError(f"not {phase}: {(await world.body(world.cluster))['status']}")


async def restart_canary(world: World) -> None:
    """Reconcile until the cluster has been sampled, and the first node has the change."""
    for _ in range(20):
        await reconcile_cluster(world)
        world.now += timedelta(seconds=5)
        if (await upgrade(world)).get("nodes"):
            return
    raise AssertionError(await upgrade(world))


async def annotate(world: World, name: str, token: str) -> None:
    patch = {"metadata": {"annotations": {f"sluice.dev/{name}": token}}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", patch)


async def test_a_new_version_is_tried_on_one_follower_and_reaches_the_other_nodes_if_the_canary_is_healthy(
    world: World,
) -> None:
    await apply_cluster(world, version="4.3.1", upgrade=WATCHED)
    await settle_cluster(world)
    assert set((await images(world)).values()) == {"4.3.1"}
    await apply_cluster(world, upgrade=WATCHED)
    await restart_canary(world)
    for _ in range(20):
        await reconcile_cluster(world)
        world.now += timedelta(seconds=5)
    assert await images(world) == {"0": "4.3.1", "1": "4.4.0", "2": "4.3.1"}, "0 is the active controller"
    ready = await ready_condition(world)
    assert ready["reason"] == "UpgradePaused", "what isn't measured is no success"
    assert "has measured brokers 0, 1, 2 fewer than 3 times" in ready["message"]
    assert (await world.body(world.cluster))["status"]["version"] == "4.3.1"
    assert [node["id"] for node in (await upgrade(world))["nodes"]] == [1]

    world.probing.found = dict.fromkeys(range(3), WELL)
    world.nodes.most_down = 0
    await reach_phase(world, "Complete")
    assert set((await images(world)).values()) == {"4.4.0"}
    assert world.nodes.most_down <= 1
    assert [node["id"] for node in (await upgrade(world))["nodes"]] == [1, 2, 0]
    body = await settle_cluster(world)
    assert body["status"]["version"] == "4.4.0"
    await reconcile_cluster(world)
    for stateful_set in await world.list("StatefulSet", "apps/v1"):
        assert "sluice.dev/previous" not in stateful_set["metadata"]["annotations"]
    before, writes = await resource_versions(world), world.fence.writes
    await reconcile_cluster(world)
    assert (await resource_versions(world), world.fence.writes) == (before, writes), "looking again writes nothing"


async def test_irreversible_feature_levels_wait_for_finalization_which_then_prevents_a_downgrade(world: World) -> None:
    world.nodes.kafka.features = {"kraft.version": (1, 2), "group.version": (1, 1), "metadata.version": (30, 30)}
    await apply_cluster(world, version="4.3.1")
    await settle_cluster(world)
    await annotate(world, "upgrade-finalize", "of-an-earlier-upgrade")
    await apply_cluster(world)
    await settle_cluster(world)
    world.nodes.kafka.features |= {"group.version": (1, 2), "metadata.version": (30, 33)}
    await apply_cluster(world, config={"queued.max.requests": "400"})
    await settle_cluster(world)
    await reconcile_cluster(world)
    assert (await upgrade(world))["fromVersion"] == "4.4.0", "another upgrade is the latest"
    left = (await world.body(world.cluster))["status"]["features"]
    assert [(f["name"], f["to"], f["irreversible"]) for f in left] == [
        ("metadata.version", 33, True),
        ("group.version", 2, False),
    ]
    assert (await world.body(world.cluster))["status"]["formatVersion"] == "4.3.1", "there is a way back"

    await annotate(world, "upgrade-finalize", "now")
    for life in range(8):
        world.restart_operator()
        world.fence.writes, world.fence.limit = 0, life % 2
        try:
            await reconcile_cluster(world)
        except Killed:
            continue
    world.fence.limit = None
    await reconcile_cluster(world)
    assert world.nodes.kafka.features == {
        "kraft.version": (1, 2),
        "group.version": (2, 2),
        "metadata.version": (33, 33),
    }
    assert not (await world.body(world.cluster))["status"].get("features")
    await apply_cluster(world, version="4.3.1", config={"queued.max.requests": "400"})
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "VersionNotReachable"
    assert set((await images(world)).values()) == {"4.4.0"}


async def test_an_image_that_cannot_be_pulled_is_rolled_back_and_not_retried_although_the_operator_is_killed(
    world: World,
) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    pods, configs = world.nodes.revisions(), {body["metadata"]["name"] for body in await world.list("ConfigMap")}
    templates = {b["metadata"]["name"]: b["spec"]["template"] for b in await world.list("StatefulSet", "apps/v1")}
    world.nodes.no_images = {"broken"}
    broken: dict[str, Any] = {"image": BROKEN, "config": {"queued.max.requests": "400"}}
    await apply_cluster(world, **broken)
    await reach_phase(world, "RolledBack", lives=4)
    world.restart_operator()
    await reconcile_cluster(world)
    found = await upgrade(world)
    assert "ImagePullBackOff" in found["evidence"][0]
    after = {b["metadata"]["name"]: b["spec"]["template"] for b in await world.list("StatefulSet", "apps/v1")}
    assert after == templates
    changed = {name for name, uid in world.nodes.revisions().items() if pods[name] != uid}
    assert changed == {"demo-nodes-1-0"}, "nobody else was touched"
    assert configs <= {body["metadata"]["name"] for body in await world.list("ConfigMap")}
    assert world.nodes.ready_ids() == {0, 1, 2}
    ready = await ready_condition(world)
    assert (ready["status"], ready["reason"]) == ("False", "UpgradeRolledBack")

    rested = world.nodes.revisions()
    for _ in range(5):
        await reconcile_cluster(world)
        world.now += timedelta(minutes=5)
    assert world.nodes.revisions() == rested, "it isn't tried again"

    await annotate(world, "upgrade-retry", "once-more")
    await reach_phase(world, "RolledBack")
    assert (await upgrade(world))["retry"] == "once-more"
    assert world.nodes.revisions()["demo-nodes-1-0"] != rested["demo-nodes-1-0"]

    world.nodes.no_images = set()
    await apply_cluster(world)
    await settle_cluster(world)
    assert (await upgrade(world))["phase"] == "Reverted"
    await apply_cluster(world, **broken)
    await reach_phase(world, "Complete")
    assert set((await images(world)).values()) == {BROKEN}


async def test_a_broker_that_is_added_after_a_failed_upgrade_does_not_run_the_failed_version(world: World) -> None:
    nodes = {"name": "nodes", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    more = {"name": "more", "roles": ["broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[nodes, more])
    await settle_cluster(world)
    world.nodes.no_images = {"broken"}
    await apply_cluster(world, nodePools=[nodes, more], image=BROKEN)
    await reach_phase(world, "RolledBack")
    pools = [nodes, more | {"replicas": 2}]
    await apply_cluster(world, nodePools=pools, image=BROKEN)
    await reconcile_cluster(world)
    assert len(await world.list("StatefulSet", "apps/v1")) == 4
    ready = await ready_condition(world)
    assert (ready["status"], ready["reason"]) == ("False", "UpgradeRolledBack")
    assert "hasn't created demo-more-101 yet. The spec contains an upgrade that was rolled back" in ready["message"]
    await apply_cluster(world, nodePools=pools)
    await settle_cluster(world)
    assert len(await world.list("StatefulSet", "apps/v1")) == 5


async def test_a_canary_that_is_slower_than_the_other_nodes_is_rolled_back(world: World) -> None:
    await apply_cluster(world, upgrade=WATCHED)
    await settle_cluster(world)
    world.probing.found = dict.fromkeys(range(3), WELL)
    await apply_cluster(world, config={"queued.max.requests": "400"}, upgrade=WATCHED)
    await restart_canary(world)
    world.probing.found = {0: WELL, 1: SLOW, 2: WELL}
    await reach_phase(world, "RolledBack")
    assert "latency on broker 1 was 500 ms; the limit is " in " ".join((await upgrade(world))["evidence"])
    assert world.nodes.ready_ids() == {0, 1, 2}


async def test_a_canary_is_evaluated_with_prometheus_queries(world: World, tmp_path: Path) -> None:
    registry, exposed, port = CollectorRegistry(), free_port(), free_port()
    failing = Gauge(
        "shop_failing_orders", "Orders that fail, by the broker that they go to", ["pod"], registry=registry
    )
    server, thread = start_http_server(exposed, "127.0.0.1", registry)
    address = f"http://127.0.0.1:{port}"
    query = {"name": "failing orders", "query": 'shop_failing_orders{pod="{{ pod }}"}', "max": 3}
    analysis = {"prometheus": {"address": address, "queries": [query]}}
    policy = {**WATCHED, "analysis": analysis}
    world.probing.found = dict.fromkeys(range(3), WELL)

    def orders_fail(**pods: int) -> None:
        for node, count in pods.items():
            failing.labels(f"demo-nodes-{node[1:]}-0").set(count)
        wait_until(lambda: sorted(values(address, "shop_failing_orders")) == sorted(pods.values()), "a scrape")

    async def paused() -> str:
        for _ in range(16):
            await reconcile_cluster(world)
            world.now += timedelta(seconds=5)
        ready = await ready_condition(world)
        assert (ready["reason"], [node["id"] for node in (await upgrade(world))["nodes"]]) == ("UpgradePaused", [1])
        return str(ready["message"])

    try:
        await apply_cluster(world, upgrade=policy)
        await settle_cluster(world)
        await apply_cluster(world, upgrade=policy, config={"queued.max.requests": "400"})
        assert f"Prometheus at {address}: it can't be reached" in await paused()
        with prometheus(tmp_path / "prometheus", port, f"127.0.0.1:{exposed}"):
            assert '"failing orders of demo-nodes-1-0" has no result: Prometheus returned no series' in await paused()
            orders_fail(_0=1, _1=2, _2=1)
            await reach_phase(world, "Complete")

            orders_fail(_0=1, _1=40, _2=1)
            await apply_cluster(world, upgrade=policy, config={"queued.max.requests": "300"})
            await reach_phase(world, "RolledBack")
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
    assert (await upgrade(world))["evidence"] == [
        (
            'the query "failing orders of demo-nodes-1-0" was outside its limit 3 times, and failureLimit is 2. '
            "Latest result: 40, above the maximum of 3"
        )
    ]
    assert world.nodes.ready_ids() == {0, 1, 2}


async def test_reverting_the_spec_during_an_upgrade_rolls_back_the_canary(world: World) -> None:
    await apply_cluster(world, upgrade=WATCHED)
    await settle_cluster(world)
    pods = world.nodes.revisions()
    await apply_cluster(world, config={"queued.max.requests": "400"}, upgrade=WATCHED)
    await restart_canary(world)
    assert (await upgrade(world))["phase"] == "Progressing"
    await apply_cluster(world, upgrade=WATCHED)
    await settle_cluster(world)
    assert (await upgrade(world))["phase"] == "Reverted"
    changed = {name for name, uid in world.nodes.revisions().items() if pods[name] != uid}
    assert changed == {"demo-nodes-1-0"}


async def test_an_upgrade_waits_for_a_canary_that_recovers_its_logs_as_long_as_it_makes_progress(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    remaining = iter([*range(5, 0, -1), *[1] * 100])

    async def read_recovery(_address: str) -> LogRecovery:
        return LogRecovery(next(remaining), 3)

    await apply_cluster(world)
    await settle_cluster(world)
    monkeypatch.setattr("harness.integration.world.no_recovery", read_recovery)
    world.restart_reconcilers()
    world.nodes.no_images = {"broken"}  # so that the played kubelet leaves the canary unready
    await apply_cluster(world, image=BROKEN)
    while (await images(world))["1"] != BROKEN:
        await reconcile_cluster(world)
    running = {"name": "kafka", "image": BROKEN, "imageID": "", "ready": False, "restartCount": 0}
    status = {"status": {"containerStatuses": [running | {"state": {"running": {}}}]}}
    await world.as_user.patch("v1", "Pod", world.namespace, "demo-nodes-1-0", status, subresource="status")
    pods = world.nodes.revisions()
    for _ in range(6):
        await reconcile_cluster(world)
        world.now += timedelta(minutes=9)
    assert ((await upgrade(world))["phase"], world.nodes.revisions()) == ("Progressing", pods)
    await reach_phase(world, "RolledBack")
    assert "its log recovery is making no progress (1 log left)" in (await upgrade(world))["evidence"][0]


async def upgrade_two_nodes(world: World, **spec: Any) -> None:
    """Upgrade a cluster from 4.3.1 until two of its three nodes have the new version."""
    await apply_cluster(world, version="4.3.1", **spec)
    await settle_cluster(world)
    world.probing.found = dict.fromkeys(range(3), WELL)
    await apply_cluster(world, **spec)
    for _ in range(60):
        await reconcile_cluster(world)
        world.now += timedelta(seconds=5)
        if list((await images(world)).values()).count("4.4.0") == 2:
            return
    raise AssertionError(await upgrade(world))


async def count_restarts(world: World, phase: str) -> int:
    """Reconcile until the upgrade is in this phase, and count the pods that are replaced."""
    pods, restarts = world.nodes.revisions(), 0
    for _ in range(60):
        await reconcile_cluster(world)
        world.now += timedelta(seconds=5)
        before, pods = pods, world.nodes.revisions()
        restarts += sum(before[name] != uid for name, uid in pods.items())
        if (await upgrade(world))["phase"] == phase:
            return restarts
    raise AssertionError(await upgrade(world))


async def test_a_second_change_during_a_rolling_restart_restarts_each_node_once_more(world: World) -> None:
    await upgrade_two_nodes(world, upgrade=WATCHED)
    await apply_cluster(world, upgrade=WATCHED, template={"labels": {"team": "shop"}})
    assert await count_restarts(world, "Complete") == 3
    assert {pod["metadata"]["labels"]["team"] for pod in await world.list("Pod")} == {"shop"}
    assert (await settle_cluster(world))["status"]["version"] == "4.4.0"


async def test_a_failed_second_change_rolls_back_both_changes_although_the_operator_is_killed(
    world: World,
) -> None:
    await upgrade_two_nodes(world, upgrade=WATCHED)
    world.nodes.no_images = {"broken"}
    await apply_cluster(world, upgrade=WATCHED, image=BROKEN)
    await reach_phase(world, "RolledBack", lives=4, looks=90)
    assert set((await images(world)).values()) == {"4.3.1"}


async def test_a_release_installed_during_a_rolling_restart_does_not_restart_upgraded_nodes_again(world: World) -> None:
    await upgrade_two_nodes(world, upgrade=WATCHED)
    world.restart_operator(broker_image="registry.invalid/next-{version}-next")
    assert await count_restarts(world, "Complete") == 1
    assert (await settle_cluster(world))["status"]["version"] == "4.4.0"
    assert await images(world) == {"0": "next", "1": "4.4.0", "2": "4.4.0"}
    assert "2 nodes run pods from another Sluice release" in (await ready_condition(world))["message"]


async def test_a_new_sluice_release_restarts_nothing_automatically_and_a_requested_restart_starts_immediately(
    world: World,
) -> None:
    at_once = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
    await apply_cluster(world, upgrade=at_once)
    await settle_cluster(world)
    before = world.nodes.revisions()
    world.restart_operator(broker_image="registry.invalid/next-{version}-next")
    body = await settle_cluster(world)
    assert world.nodes.revisions() == before
    ready = await ready_condition(world)
    assert ready["status"] == "True"
    assert "3 nodes run pods from another Sluice release" in ready["message"]
    assert "no maintenance window is scheduled" in ready["message"]
    assert not any(node["current"] for node in body["status"]["nodes"])

    await annotate(world, "roll", "now")
    await reach_phase(world, "Complete")
    assert set((await images(world)).values()) == {"next"}
    assert ((await upgrade(world))["cause"], (await world.body(world.cluster))["status"]["roll"]) == ("Release", "now")

    world.restart_operator(broker_image="registry.invalid/later-{version}-later")
    await settle_cluster(world)
    assert set((await images(world)).values()) == {"next"}, "a word counts once"
    opened = world.now - timedelta(minutes=1)
    window = {"schedule": f"{opened.minute} {opened.hour} * * *", "durationMinutes": 90}
    await apply_cluster(world, upgrade=at_once, maintenanceWindows=[window])
    await reach_phase(world, "Complete")
    assert set((await images(world)).values()) == {"later"}

    world.restart_operator(broker_image="registry.invalid/last-{version}-last")
    await apply_cluster(world, upgrade=at_once, config={"num.partitions": "7"})
    await reach_phase(world, "Complete")
    assert set((await images(world)).values()) == {"last"}, "a change of the spec takes the release with it"
    assert (await upgrade(world))["cause"] == "Spec"


async def test_changing_the_advertised_host_is_one_upgrade_with_a_canary_and_restarts_each_node_once(
    world: World,
) -> None:
    outside = {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": "192.0.2.1"}
    await apply_cluster(world, listeners=[outside], upgrade=WATCHED)
    await settle_cluster(world)
    pods, restarts = world.nodes.revisions(), 0
    world.probing.found = dict.fromkeys(range(3), WELL)
    await apply_cluster(world, listeners=[{**outside, "advertisedHost": "192.0.2.2"}], upgrade=WATCHED)
    for _ in range(60):
        await reconcile_cluster(world)
        world.now += timedelta(seconds=5)
        before, pods = pods, world.nodes.revisions()
        restarts += sum(before[name] != uid for name, uid in pods.items())
        if restarts == 1:
            assert (await upgrade(world))["phase"] == "Progressing", "the first one is the canary"
        if ((await world.body(world.cluster))["status"].get("upgrade") or {}).get("phase") == "Complete":
            break
    await settle_cluster(world)
    assert restarts == 3
    assert world.nodes.revisions() == pods
    for node in range(3):
        files = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, f"demo-nodes-{node}-listeners"))
        pair = parse_keystore(files["keystore-outside.pem"])
        ca = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-cluster-ca"))["ca.crt"]
        assert pair is not None
        facts = inspect_certificate(pair, ca)
        assert facts is not None
        assert "192.0.2.2" in facts.names


async def test_rolled_back_nodes_get_the_certificates_for_their_previous_advertised_addresses(world: World) -> None:
    outside = {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": "192.0.2.1"}
    await apply_cluster(world, listeners=[outside], upgrade=WATCHED)
    await settle_cluster(world)
    before = {pod["metadata"]["name"]: pod["spec"]["volumes"] for pod in await world.list("Pod")}
    await apply_cluster(world, listeners=[{**outside, "advertisedHost": "192.0.2.2"}], upgrade=WATCHED)
    await restart_canary(world)
    world.probing.found = dict.fromkeys(range(3), WELL) | {1: SLOW}
    await reach_phase(world, "RolledBack")
    assert {pod["metadata"]["name"]: pod["spec"]["volumes"] for pod in await world.list("Pod")} == before
