"""The reconciliation of a cluster on a real API server. Pods and Kafka are simulated."""

import pytest

from harness.integration.world import Killed, World
from sluice.api.base import API_VERSION
from sluice.api.body import MutableBody
from sluice.api.objects import parse
from sluice.engine.runtime.errors import WaitingError
from sluice.manifests import labels, pdb_and_network_policies
from sluice.manifests.metadata import decode_secret
from tests.integration.support.clusters import (
    RETAINED,
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    reconcile_until_removed,
    resource_versions,
    settle_cluster,
)


async def test_a_new_cluster_is_created_and_a_second_reconciliation_writes_nothing(world: World) -> None:
    await apply_cluster(world)
    body = await settle_cluster(world)
    status = body["status"]
    assert [node["name"] for node in status["nodes"]] == ["demo-nodes-0", "demo-nodes-1", "demo-nodes-2"]
    assert status["version"] == "4.4.0"
    assert status["brokers"] == 3
    servers = {item["name"]: item["bootstrapServers"] for item in status["listeners"]}
    assert servers["tls"] == f"demo-tls-bootstrap.{world.namespace}.svc:9093"
    assert servers["outside"].startswith("192.0.2.1:3")
    assert world.nodes.kafka.settings is not None
    assert world.nodes.kafka.settings.bootstrap_servers[0] == f"demo-nodes-0-0.demo-nodes.{world.namespace}.svc:9091"
    assert world.nodes.kafka.defaults["min.insync.replicas"].value == "2"
    identity = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-identity"))
    assert identity["bootstrapped"] == "true"
    assert status["clusterId"] == identity["cluster-id"]
    before, writes = await resource_versions(world), world.fence.writes
    outcome = await reconcile_cluster(world)
    assert outcome.requeue_after == 60
    assert await resource_versions(world) == before
    assert world.fence.writes == writes
    assert not any(metric.samples for metric in world.metrics.follower_lag.collect()), "no replica lags"
    ends = {
        sample.labels["secret"]: (sample.value - world.context.clock().timestamp()) / 86400
        for metric in world.metrics.registry.collect()
        if metric.name == "sluice_certificate_not_after_timestamp_seconds"
        for sample in metric.samples
    }
    years = {name: round(days / 365.25) for name, days in ends.items()}
    of_brokers = {f"demo-nodes-{node}-listeners": 1 for node in range(3)}
    assert (
        years == {"demo-cluster-ca": 10, "demo-clients-ca": 10, "demo-quorum-ca": 10, "demo-operator": 1} | of_brokers
    )
    assert status["logins"]


async def test_settings_for_pods_ports_and_network_peers_are_applied_and_written_once(world: World) -> None:
    spread = {"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "ScheduleAnyway"}
    template = {
        "labels": {"team": "data"},
        "annotations": {"example.com/note": "yes"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "dedicated", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}],
        "topologySpreadConstraints": [{**spread, "labelSelector": {"matchLabels": {"team": "data"}}}],
        "imagePullSecrets": ["registry"],
        "priorityClassName": "system-cluster-critical",
    }
    brokers = {
        "name": "b",
        "roles": ["broker"],
        "replicas": 2,
        "storage": {"size": "1Gi"},
        "rack": "zone-a",
        "rackTopologyKey": "example.com/rack",
        "resources": {"requests": {"cpu": 1, "memory": "1024Mi"}, "limits": {"memory": "2048Mi"}},
        "jvm": {"heap": "700m", "options": ["-XX:+AlwaysPreTouch"]},
        "template": {"labels": {"team": "other"}},
    }
    controllers = {"name": "c", "roles": ["controller"], "replicas": 3, "storage": {"size": "1Gi"}}
    outside = {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": "192.0.2.1"}
    port = 30007  # other tests' Services stay on this API server, which draws their ports from 30086 on
    peers = [
        {"podSelector": {"matchLabels": {"app": "shop"}}, "namespaceSelector": {}},
        {"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}},
    ]
    await apply_cluster(
        world,
        nodePools=[controllers, brokers],
        template=template,
        listeners=[{"name": "tls", "port": 9093}, {**outside, "nodePorts": {"100": port}, "annotations": {"a": "b"}}],
        networkPolicy={"clientPeers": peers},
    )
    body = await settle_cluster(world)
    pods = {pod["metadata"]["name"]: pod for pod in await world.list("Pod")}
    spec = pods["demo-c-0-0"]["spec"]
    assert pods["demo-c-0-0"]["metadata"]["labels"]["team"] == "data"
    assert spec["nodeSelector"] == {"disk": "ssd"}
    assert template["tolerations"][0] in spec["tolerations"]
    assert spec["topologySpreadConstraints"] == template["topologySpreadConstraints"]
    assert spec["imagePullSecrets"] == [{"name": "registry"}]
    assert spec["priorityClassName"] == "system-cluster-critical"
    broker = pods["demo-b-100-0"]
    assert broker["metadata"]["labels"]["team"] == "other", "a pool's template replaces the cluster's"
    assert "nodeSelector" not in broker["spec"]
    [kafka] = broker["spec"]["containers"]
    assert kafka["resources"] == {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"memory": "2Gi"}}
    environment = {entry["name"]: entry["value"] for entry in kafka["env"]}
    assert environment["KAFKA_HEAP_OPTS"] == "-Xms700m -Xmx700m"
    assert environment["KAFKA_JVM_OPTS"] == "-XX:+AlwaysPreTouch"
    assert "example.com/rack" in str(broker["spec"]["affinity"]["nodeAffinity"])
    [policy] = await world.list("NetworkPolicy", "networking.k8s.io/v1")
    assert [peer for rule in policy["spec"]["ingress"] for peer in rule.get("from", ()) if peer in peers] == peers
    service = await world.as_user.get("v1", "Service", world.namespace, "demo-outside-100")
    assert service is not None
    assert service["spec"]["ports"][0]["nodePort"] == port
    assert service["metadata"]["annotations"] == {"a": "b"}
    assert f"OUTSIDE://192.0.2.1:{port}" in str(await world.list("ConfigMap")), "the broker tells clients this port"
    assert all(node["current"] for node in body["status"]["nodes"])
    before, writes = await resource_versions(world), world.fence.writes
    await reconcile_cluster(world)
    assert await resource_versions(world) == before
    assert world.fence.writes == writes, "what Kubernetes writes in other words is no difference"


async def test_the_network_policy_is_updated_when_a_peer_or_one_of_its_fields_is_removed(world: World) -> None:
    async def peers(*wanted: MutableBody) -> list[MutableBody]:
        await apply_cluster(world, networkPolicy={"clientPeers": list(wanted)})
        await settle_cluster(world)
        writes = world.fence.writes
        await reconcile_cluster(world)
        assert world.fence.writes == writes
        [policy] = await world.list("NetworkPolicy", "networking.k8s.io/v1")
        return list(policy["spec"]["ingress"][1].get("from", ()))

    shop = {"podSelector": {"matchLabels": {"app": "shop"}}}
    for peer in (
        {"podSelector": {"matchLabels": {"app": "shop", "tier": "web"}}},
        shop,
        {**shop, "namespaceSelector": {}},
        shop,
    ):
        assert (await peers(peer))[0] == peer
    assert await peers() == []


async def test_a_node_that_was_excluded_from_the_disruption_budget_is_protected_again(world: World) -> None:
    await apply_cluster(world)
    owner = parse(await settle_cluster(world)).owner_reference()
    for left_out, written in (({1, 2}, True), ({1}, True), (set(), True), (set(), False)):
        budget = pdb_and_network_policies.disruption_budget(
            "demo", world.namespace, owner, evictable=False, unprotected=left_out
        )
        assert await world.kube.ensure(budget) is written
        [present] = await world.list("PodDisruptionBudget", "policy/v1")
        assert pdb_and_network_policies.unprotected_node_ids(present) == left_out


async def test_a_static_setting_restarts_one_node_at_a_time_although_the_operator_is_killed_at_any_step(
    world: World,
) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    await apply_cluster(world, config={"queued.max.requests": "400", "log.cleaner.threads": "2"})
    world.nodes.most_down = 0
    deaths = 0
    for step in range(60):
        world.restart_operator()
        world.fence.writes, world.fence.limit = 0, step % 4
        try:
            await reconcile_cluster(world)
        except Killed:
            deaths += 1
            await world.nodes.play_kubelet()
    world.fence.limit = None
    world.restart_operator()
    await settle_cluster(world)
    assert deaths > 5
    after = world.nodes.revisions()
    assert set(before) == set(after)
    assert all(before[name] != after[name] for name in before)
    assert world.nodes.most_down <= 1
    assert world.nodes.kafka.defaults["log.cleaner.threads"].value == "2"
    held = [
        body["metadata"]["name"] for body in await world.list("ConfigMap") if "-config-" in body["metadata"]["name"]
    ]
    assert len(held) == 3, "old revisions are deleted when nothing refers to them"


async def test_a_dynamic_setting_restarts_nothing_and_is_reset_when_it_is_removed_from_the_spec(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    await apply_cluster(world, config={"message.max.bytes": "2000000"})
    await settle_cluster(world)
    assert world.nodes.kafka.defaults["message.max.bytes"].value == "2000000"
    await apply_cluster(world)
    await settle_cluster(world)
    assert "message.max.bytes" not in world.nodes.kafka.defaults
    assert world.nodes.revisions() == before


async def test_thread_counts_are_written_to_the_config_files_of_new_and_old_releases_without_a_restart(
    world: World,
) -> None:
    async def read_files() -> list[str]:
        data = [body["data"] for body in await world.list("ConfigMap")]
        return [files["server.properties"] for files in data if "server.properties" in files]

    await apply_cluster(world)
    await settle_cluster(world)
    before, files = world.nodes.revisions(), await read_files()
    name = next(
        body["metadata"]["name"] for body in await world.list("ConfigMap") if "-config-" in str(body["metadata"])
    )
    await world.as_user.patch("v1", "ConfigMap", world.namespace, name, {"immutable": True})
    await settle_cluster(world)
    await apply_cluster(world, config={"num.replica.fetchers": "4"})
    await settle_cluster(world)
    assert await read_files() == [f"{text}num.replica.fetchers=4\n" for text in files]
    await apply_cluster(world)
    await settle_cluster(world)
    assert (await read_files(), world.nodes.revisions()) == (files, before)


async def test_reordering_listeners_restarts_nothing(world: World) -> None:
    await apply_cluster(world)
    listeners = (await settle_cluster(world))["spec"]["listeners"]
    before = world.nodes.revisions()
    turned = {"spec": {"listeners": listeners[::-1]}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", turned)
    assert (await settle_cluster(world))["spec"]["listeners"] == listeners[::-1]
    assert world.nodes.revisions() == before


async def test_a_rolling_restart_waits_while_a_partition_would_lose_too_many_replicas(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    world.nodes.kafka.isr = {0, 1}
    await apply_cluster(world, config={"queued.max.requests": "400"})
    for _ in range(5):
        outcome = await reconcile_cluster(world)
    [ready] = [c for c in (await world.body(world.cluster))["status"]["conditions"] if c["type"] == "Ready"]
    assert ready["reason"] == "RollBlocked"
    assert "orders-0 (1 of 2)" in ready["message"]
    assert outcome.requeue_after == 3
    # Node 2 isn't in sync, so that nothing is lost by its restart.
    assert {name for name in before if world.nodes.revisions()[name] != before[name]} == {"demo-nodes-2-0"}
    world.nodes.kafka.isr = None
    await settle_cluster(world)


async def test_a_listener_whose_port_changes_is_served_at_both_until_all_nodes_have_the_new_one(world: World) -> None:
    async def ports(name: str) -> list[tuple[int, str]]:
        service = await world.as_user.get("v1", "Service", world.namespace, name)
        assert service is not None
        return [(port["port"], port["targetPort"]) for port in service["spec"]["ports"]]

    await apply_cluster(world)
    before = {item["name"]: item["bootstrapServers"] for item in (await settle_cluster(world))["status"]["listeners"]}
    world.nodes.kafka.isr = {0, 1}  # so that the roll stops after the first node
    outside = {"name": "outside", "port": 9195, "type": "NodePort", "advertisedHost": "192.0.2.1"}
    await apply_cluster(world, listeners=[{"name": "new", "port": 9293}, {"name": "tls", "port": 9193}, outside])
    for _ in range(5):
        await reconcile_cluster(world)
    told = {item["name"] for item in (await world.body(world.cluster))["status"]["listeners"]}
    assert told == {"tls", "outside"}, "most brokers don't have the new listener yet"
    for name in ("demo-tls-bootstrap", "demo-tls-0", "demo-tls-2"):
        assert await ports(name) == [(9193, "client-tls"), (9093, "client-tls")]
    assert await ports("demo-outside-0") == [(9195, "client-outside")]
    [policy] = await world.list("NetworkPolicy", "networking.k8s.io/v1")
    assert {port["port"] for rule in policy["spec"]["ingress"] for port in rule["ports"]} >= {9093, 9095, 9193, 9195}
    writes = world.fence.writes
    await reconcile_cluster(world)
    assert world.fence.writes == writes
    world.nodes.kafka.isr = None
    after = {item["name"]: item["bootstrapServers"] for item in (await settle_cluster(world))["status"]["listeners"]}
    assert after["outside"] == before["outside"], "Kubernetes nodes keep their port"
    assert "new" in after
    await reconcile_cluster(world)
    assert await ports("demo-tls-0") == [(9193, "client-tls")]


async def test_no_further_pod_can_be_evicted_until_the_last_evicted_broker_is_in_sync(world: World) -> None:
    async def evictable() -> int:
        [budget] = await world.list("PodDisruptionBudget", "policy/v1")
        found: int = budget["spec"]["maxUnavailable"]
        return found

    await apply_cluster(world)
    await settle_cluster(world)
    assert await evictable() == 1
    world.nodes.kafka.isr = {0, 1}
    await world.as_user.delete("v1", "Pod", world.namespace, "demo-nodes-2-0")
    await reconcile_cluster(world)
    assert await evictable() == 0
    world.restart_operator()
    for _ in range(3):
        outcome = await reconcile_cluster(world)
    assert len(world.nodes.ready_ids()) == 3
    assert await evictable() == 0, "it is ready, and lacks records"
    assert (outcome.requeue_after or 0) <= 10, "nothing but Kafka tells when it has them"
    world.nodes.kafka.isr = None
    await reconcile_cluster(world)
    assert await evictable() == 1


async def test_objects_that_someone_deletes_are_created_again(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    identity = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-identity"))
    for version, kind, name in (
        ("v1", "Secret", "demo-identity"),
        ("v1", "Secret", "demo-operator"),
        ("v1", "Service", "demo-tls-bootstrap"),
        ("policy/v1", "PodDisruptionBudget", "demo-nodes"),
        ("apps/v1", "StatefulSet", "demo-nodes-1"),
    ):
        assert await world.as_user.delete(version, kind, world.namespace, name)
    await settle_cluster(world)
    recovered = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-identity"))
    assert recovered["cluster-id"] == identity["cluster-id"]
    assert recovered["bootstrapped"] == "true"
    assert {body["metadata"]["name"] for body in await world.list("StatefulSet", "apps/v1")} == {
        "demo-nodes-0",
        "demo-nodes-1",
        "demo-nodes-2",
    }
    assert world.nodes.revisions() == before


async def test_a_lost_ca_is_reported_and_not_replaced_because_that_would_break_every_connection(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    for name in ("demo-cluster-ca", "demo-cluster-issuer"):
        await world.as_user.delete("v1", "Secret", world.namespace, name)
    for _ in range(2):
        await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "IdentityMismatch"
    assert "Restore one of them from a backup" in ready["message"]
    assert await world.as_user.get("v1", "Secret", world.namespace, "demo-cluster-ca") is None
    assert world.nodes.revisions() == before


async def test_a_rejection_by_kubernetes_is_reported_with_its_original_message(world: World) -> None:
    # A mistake in the metadata, because Kubernetes 1.30 accepts a StatefulSet whose pods have an invalid toleration.
    await apply_cluster(world, template={"annotations": {"Sometimes not": "valid"}})
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "InvalidSpec"
    assert "Sometimes" in ready["message"]


async def test_a_cluster_that_is_deleted_and_applied_again_keeps_its_identity(world: World) -> None:
    await apply_cluster(world)
    first = await settle_cluster(world)
    kept = {name: decode_secret(await world.as_user.get("v1", "Secret", world.namespace, name)) for name in RETAINED}
    claims = {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")}
    await world.as_user.delete(API_VERSION, "MessagingCluster", world.namespace, "demo")
    world.restart_operator()
    world.nodes.pods.clear()
    await apply_cluster(world)
    with pytest.raises(WaitingError, match="is being deleted"):
        await reconcile_cluster(world)
    # (No controller collects garbage here.)
    for version, kind in _OWNED:
        for body in await world.list(kind, version):
            if body["metadata"].get("ownerReferences"):
                await world.as_user.delete(version, kind, world.namespace, body["metadata"]["name"])
    for pod in await world.list("Pod"):
        await world.as_user.delete("v1", "Pod", world.namespace, pod["metadata"]["name"])
    second = await settle_cluster(world)
    assert second["metadata"]["uid"] != first["metadata"]["uid"]
    assert second["status"]["clusterId"] == first["status"]["clusterId"]
    for name in RETAINED:
        assert decode_secret(await world.as_user.get("v1", "Secret", world.namespace, name)) == kept[name]
    assert {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")} == claims


async def test_brokers_are_added_and_removed_without_a_restart(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = world.nodes.revisions()
    pools = (await world.body(world.cluster))["spec"]["nodePools"]
    more = {"name": "more", "roles": ["broker"], "replicas": 2, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[*pools, more])
    body = await settle_cluster(world)
    assert [node["id"] for node in body["status"]["nodes"]] == [0, 1, 2, 100, 101]
    assert before.items() <= world.nodes.revisions().items()
    await apply_cluster(world, nodePools=[*pools, {**more, "replicas": 1}])
    body = await reconcile_until_removed(world, "demo-more-101")
    assert [node["id"] for node in body["status"]["nodes"]] == [0, 1, 2, 100]
    assert world.nodes.kafka.registered == {0, 1, 2, 100}
    claim = await world.as_user.get("v1", "PersistentVolumeClaim", world.namespace, "data-demo-more-101")
    assert claim is not None, "volumes are kept"
    assert before.items() <= world.nodes.revisions().items()

    # Added again, it has its volume again; and goes with it, if that is the policy.
    await apply_cluster(world, nodePools=[*pools, more])
    body = await settle_cluster(world)
    assert [node["id"] for node in body["status"]["nodes"]] == [0, 1, 2, 100, 101]
    again = await world.as_user.get("v1", "PersistentVolumeClaim", world.namespace, "data-demo-more-101")
    assert again is not None
    assert again["metadata"]["uid"] == claim["metadata"]["uid"]
    assert labels.RETIRED_ANNOTATION not in again["metadata"]["annotations"]
    await apply_cluster(world, nodePools=pools, deletionPolicy="Delete")
    await reconcile_until_removed(world, "demo-more-100")
    # Kubernetes lets go of a volume that is being deleted when no pod uses it; nobody does that here.
    kept = [body for body in await world.list("PersistentVolumeClaim") if "deletionTimestamp" not in body["metadata"]]
    assert {body["metadata"]["name"] for body in kept} == {f"data-demo-nodes-{node}" for node in range(3)}


async def test_controllers_are_added_and_removed_and_the_quorum_always_keeps_its_majority(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    pools = (await world.body(world.cluster))["spec"]["nodePools"]
    more = {"name": "more", "roles": ["controller"], "replicas": 2, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[*pools, more])
    await settle_cluster(world)
    assert world.nodes.kafka.voters == {0, 1, 2, 100, 101}
    await world.events.flush()
    events = await world.list("Event", "events.k8s.io/v1")
    told = sorted(event["note"] for event in events if event["reason"] == "VotersChanged")
    assert told == [f"demo-more-{node} was added to the controller quorum as a voter" for node in (100, 101)]

    async def move_to(wanted: list[dict[str, object]], voters: set[int]) -> None:
        await apply_cluster(world, nodePools=wanted)
        while {node["id"] for node in (await world.body(world.cluster))["status"]["nodes"]} != voters:
            await reconcile_cluster(world)
            quorum = await world.nodes.kafka.describe_quorum()
            assert len(quorum.caught_up) >= quorum.majority
        await settle_cluster(world)
        assert world.nodes.kafka.voters == voters

    await move_to([*pools, {**more, "name": "other"}], {0, 1, 2, 200, 201})
    world.nodes.most_down = 0
    await move_to(pools, {0, 1, 2})
    assert world.nodes.most_down <= 1
    named = str(await world.list("ConfigMap"))
    assert "demo-nodes-0-0.demo-nodes" in named
    assert "demo-other-200" not in named
    assert "demo-more-100" not in named, "nobody looks for them any more"


async def test_brokers_that_topics_need_are_not_removed(world: World) -> None:
    controllers = {"name": "c", "roles": ["controller"], "replicas": 1, "storage": {"size": "1Gi"}}
    brokers = {"name": "b", "roles": ["broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[controllers, brokers])
    world.nodes.kafka.placed = (100, 101, 102)
    await settle_cluster(world)
    await apply_cluster(world, nodePools=[controllers, {**brokers, "replicas": 2}])
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "ScaleDownRefused"
    assert "demo-b-102 can't be removed" in ready["message"]
    assert "orders (3)" in ready["message"]
    assert len(await world.list("StatefulSet", "apps/v1")) == 4
    await apply_cluster(world, nodePools=[controllers, brokers])
    await settle_cluster(world)


_OWNED = (
    ("v1", "Secret"),
    ("v1", "ConfigMap"),
    ("v1", "Service"),
    ("apps/v1", "StatefulSet"),
    ("policy/v1", "PodDisruptionBudget"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
)
