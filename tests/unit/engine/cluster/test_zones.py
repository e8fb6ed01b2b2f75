"""Pools with ``zones``, and the default spread of new nodes."""

from datetime import timedelta

import pytest

from sluice.api.reasons import Reason
from sluice.engine.cluster import zones as engine
from sluice.engine.cluster.zones import check_zones
from sluice.manifests import labels
from sluice.manifests.first_start import find_machine_spread
from sluice.manifests.statefulset import files_of
from sluice.plan.cluster.nodes.zones import find_required_zone, warn_of_uneven_pools
from tests.unit.engine.cluster.clusters import DEMO, load_objects, make_cluster_body
from tests.unit.engine.cluster.zoned_nodes import (
    CLAIM,
    HOST,
    ZONE,
    add_machines,
    apply_pools,
    bind_volume,
    forbid_machines,
    list_zones,
    make_pool,
    read_revisions,
    schedule_pod,
    start_pools,
)

CONTROLLER = make_pool(1, "a", name="c", roles=["controller"])


@pytest.fixture(autouse=True)
def machines(world):
    add_machines(world, "a1", "b1", "c1")


def brokers(replicas, zones="", **more):
    return make_pool(replicas, zones, roles=["broker"], **more)


def read_properties(world, stateful_set):
    (name,) = (name for name in files_of(stateful_set) if "-config-" in name)
    text = world.kubernetes.get("ConfigMap", "ns", name)["data"]["server.properties"]
    return dict(line.split("=", 1) for line in text.splitlines() if "=" in line)


def list_refusals(observed):
    return [problem.message for problem in observed.problems if problem.reason is Reason.INVALID_SPEC]


def delete_stateful_sets(world):
    for body in world.kubernetes.peek_all("StatefulSet"):
        world.kubernetes.delete("StatefulSet", "ns", body["metadata"]["name"], force=True)


async def admit(world, pools, before):
    old = None if before is None else make_cluster_body(nodePools=before)
    return await check_zones(world.context.kube, make_cluster_body(nodePools=pools), old, world.now)


async def test_nodes_are_spread_evenly_kept_in_their_zones_and_serve_consumers_there(world):
    observed = await apply_pools(world, make_pool(5, "abc"))
    assert list_zones(observed) == "abcab"
    for node in observed.desired.nodes:
        stateful_set = world.kubernetes.get("StatefulSet", "ns", node.name)
        claim = world.kubernetes.get(CLAIM, "ns", node.volume_claim)
        properties = read_properties(world, stateful_set)
        assert find_required_zone(stateful_set["spec"]["template"], ZONE) == node.zone
        assert claim["metadata"]["annotations"][labels.ZONE_ANNOTATION] == properties["broker.rack"] == node.zone
        assert properties["replica.selector.class"].endswith(".RackAwareReplicaSelector")


async def test_controllers_of_several_pools_get_different_zones(world):
    observed = await apply_pools(world, *(make_pool(1, "abc", name=name) for name in "xyz"))
    assert list_zones(observed) == "abc"


async def test_a_reordered_or_longer_list_changes_no_node_and_new_nodes_fill_the_new_zone(world):
    first = await start_pools(world, CONTROLLER, brokers(4, "ab"))
    longer = await apply_pools(world, CONTROLLER, brokers(4, "cba"))
    assert read_revisions(longer) == read_revisions(first)
    (warning,) = warn_of_uneven_pools(longer.desired.nodes, ())
    assert "node pool n is spread unevenly (2 in a, 2 in b, 0 in c)" in warning
    grown = await apply_pools(world, CONTROLLER, brokers(6, "cba"))
    assert list_zones(grown) == "a" + "ababcc"
    assert not list(warn_of_uneven_pools(grown.desired.nodes, ()))


async def test_a_leaving_node_keeps_a_zone_that_left_the_list_and_so_does_its_retired_volume(world):
    add_machines(world, "d1")
    first = await start_pools(world, CONTROLLER, brokers(4, "abdc"))
    assert await admit(world, [CONTROLLER, brokers(3, "abd")], [CONTROLLER, brokers(4, "abdc")]) == ([], [])
    shrunk = await apply_pools(world, CONTROLLER, brokers(3, "abd"))
    assert read_revisions(shrunk) == read_revisions(first)
    assert not list_refusals(shrunk)
    retired = {"metadata": {"annotations": {labels.RETIRED_ANNOTATION: "2026-11-24T00:00:00Z"}}}
    world.kubernetes.merge(CLAIM, "ns", "data-demo-n-103", retired)
    world.kubernetes.delete("StatefulSet", "ns", "demo-n-103", force=True)

    refused = await apply_pools(world, CONTROLLER, brokers(4, "abd"))
    assert list_zones(refused) == "a" + "abd"
    assert "data-demo-n-103 is in c" in list_refusals(refused)[0]
    assert list_zones(await apply_pools(world, CONTROLLER, brokers(4, "dcba"))) == "a" + "abdc"


async def test_a_list_without_the_zone_of_a_volume_is_refused_and_changes_nothing_if_it_is_stored(world):
    first = await start_pools(world, make_pool(3, "abc"))
    refusals, _ = await admit(world, [make_pool(5, "abd")], [make_pool(3, "abc")])
    assert "data-demo-n-2 is in c" in refusals[0]
    assert await admit(world, [make_pool(3, "abd")], None) == ([], refusals), "a restore is never refused"
    stored = await apply_pools(world, make_pool(5, "abd"))
    assert list_refusals(stored) == refusals
    assert read_revisions(stored) == read_revisions(first)


@pytest.mark.parametrize("has_shared_volume", [False, True])
async def test_a_mistyped_zone_can_be_corrected_while_no_volume_is_tied_to_it(world, has_shared_volume):
    first = await apply_pools(world, make_pool(3, "abx"))
    if has_shared_volume:
        bind_volume(world, first.desired.nodes[2])
    assert await admit(world, [make_pool(3, "abc")], [make_pool(3, "abx")]) == ([], [])
    assert list_zones(await apply_pools(world, make_pool(3, "abc"))) == "abc"
    claim = world.kubernetes.get(CLAIM, "ns", "data-demo-n-2")
    assert claim["metadata"]["annotations"][labels.ZONE_ANNOTATION] == "c"


@pytest.mark.parametrize(("key", "value"), [(ZONE, "{}"), (HOST, "{}1"), ("topology.example.com/zone", "disk-{}")])
async def test_existing_nodes_get_the_zones_of_their_volumes(world, key, value):
    first = await apply_pools(world, make_pool(3))
    for node, zone in zip(first.desired.nodes, "cca", strict=True):
        bind_volume(world, node, key, value.format(zone))
    refusals, _ = await admit(world, [make_pool(3, "ab")], [make_pool(3)])
    assert "data-demo-n-0 is in c, data-demo-n-1 is in c" in refusals[0]
    assert read_revisions(await apply_pools(world, make_pool(3, "ab"))) == read_revisions(first)
    assert list_zones(await apply_pools(world, make_pool(5, "abc"))) == "cca" + "ba"


async def test_without_the_right_to_read_volumes_their_zones_are_asked_for_and_never_guessed(world):
    first = await apply_pools(world, make_pool(1))
    bind_volume(world, first.desired.nodes[0], ZONE, "b")
    forbid_machines(world)
    refused = await apply_pools(world, make_pool(1, "abc"))
    assert "--field-manager=sluice-cli pvc data-demo-n-0 sluice.dev/zone=ZONE" in list_refusals(refused)[0]
    assert read_revisions(refused) == read_revisions(first)
    world.kubernetes.merge(CLAIM, "ns", "data-demo-n-0", {"metadata": {"annotations": {labels.ZONE_ANNOTATION: "b"}}})
    assert list_zones(await apply_pools(world, make_pool(1, "abc"))) == "b"


async def test_a_new_pool_and_one_that_had_a_rack_need_no_right_to_read_volumes(world):
    forbid_machines(world)
    first = await apply_pools(world, make_pool(1, rack="b"))
    bind_volume(world, first.desired.nodes[0], ZONE, "b")
    observed = await start_pools(world, make_pool(3, "abc"))
    assert list_zones(observed) == "bac"
    assert "data-demo-n-2 is in c" in list_refusals(await apply_pools(world, make_pool(3, "ab")))[0]


async def test_a_node_stays_in_its_zone_if_only_its_claim_or_only_its_stateful_set_is_left(world):
    await start_pools(world, make_pool(3, "abc"))
    forbid_machines(world)
    for number in range(3):
        world.kubernetes.delete(CLAIM, "ns", f"data-demo-n-{number}", force=True)
    assert list_zones(await start_pools(world, make_pool(3, "cab"))) == "abc"
    delete_stateful_sets(world)
    assert list_zones(await apply_pools(world, make_pool(3, "bca"))) == "abc"


async def test_a_node_follows_a_volume_that_was_restored_into_another_zone(world):
    node = (await start_pools(world, make_pool(1, "abc"))).desired.nodes[0]
    bind_volume(world, node, HOST, "c1")
    schedule_pod(world, node, None)
    assert list_zones(await apply_pools(world, make_pool(1, "abc"))) == "c"
    schedule_pod(world, node, "c1")
    assert list_zones(await apply_pools(world, make_pool(1, "abc"))) == "c"


async def test_a_node_with_a_regional_volume_waits_for_its_zone(world):
    node = (await start_pools(world, make_pool(1, "abc"))).desired.nodes[0]
    bind_volume(world, node, "topology.example.com/zone", "disk-a", "disk-b")
    schedule_pod(world, node, None)
    assert list_zones(await apply_pools(world, make_pool(1, "abc"))) == "a"
    world.kubernetes.delete("Node", "", "a1")
    world.now += timedelta(hours=1)
    assert list_zones(await apply_pools(world, make_pool(1, "abc"))) == "a"


async def test_nodes_with_volumes_prefer_other_zones_and_machines_but_require_none(world):
    pools = make_pool(3, name="c", roles=["controller"]), brokers(1)
    for node in (await apply_pools(world, *pools)).desired.nodes:
        bind_volume(world, node)
    observed = await apply_pools(world, *pools)
    controller, broker = (observed.desired.stateful_sets[id_]["spec"]["template"]["spec"] for id_ in (0, 100))
    for pod, peers in ((controller, labels.controllers_selector("demo")), (broker, labels.brokers_selector("demo"))):
        spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"}
        assert pod["topologySpreadConstraints"] == [spread | {"labelSelector": {"matchLabels": peers}}]
        assert "required" not in str(pod["affinity"])
    terms = controller["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert [
        (t["podAffinityTerm"]["topologyKey"], t["podAffinityTerm"]["labelSelector"]["matchLabels"]) for t in terms
    ] == [
        (HOST, labels.nodes_selector("demo")),
        (HOST, labels.controllers_selector("demo")),
        (ZONE, labels.controllers_selector("demo")),
    ]


def requires_other_machine(observed):
    return find_machine_spread(observed.desired.stateful_sets[0]["spec"]["template"]) is not None


DEDICATED = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "dedicated", "operator": "Exists"}]}]}
ON_DEDICATED = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": DEDICATED}}


@pytest.mark.parametrize(
    ("affinity", "is_required"), [(ON_DEDICATED, True), (ON_DEDICATED | {"podAntiAffinity": {}}, False), ({}, False)]
)
async def test_a_new_node_avoids_its_peers_if_the_affinity_only_selects_machines(world, affinity, is_required):
    observed = await apply_pools(world, make_pool(1, template={"affinity": affinity}))
    assert requires_other_machine(observed) is is_required


async def start_first_pod(world):
    """A node whose pod has the constraint of its first start, and whose StatefulSet has lost it."""
    (node,) = (await apply_pools(world, make_pool(1))).desired.nodes
    schedule_pod(world, node, "a1")
    bind_volume(world, node)
    await apply_pools(world, make_pool(1))
    world.kubernetes.merge("Pod", "ns", node.pod, {"metadata": {"labels": {"controller-revision-hash": "first"}}})
    world.kubernetes.merge("StatefulSet", "ns", node.name, {"status": {"updateRevision": "second"}})
    return node


async def end_first_start(world, node):
    """Return the revision of the StatefulSet that Kubernetes then assigns the node's pod to."""
    await engine.end_first_starts(await load_objects(world, world.context.index.resource(DEMO)), world.now)
    return world.kubernetes.get("Pod", "ns", node.pod)["metadata"]["labels"]["controller-revision-hash"]


async def test_kubernetes_reports_no_unfinished_update_after_a_first_start(world):
    node = await start_first_pod(world)
    assert await end_first_start(world, node) == "second"


async def test_a_first_pod_that_waits_for_a_restart_still_counts_as_outdated(world):
    node = await start_first_pod(world)
    world.kubernetes.merge("StatefulSet", "ns", node.name, {"metadata": {"annotations": {"sluice.dev/revision": "x"}}})
    assert await end_first_start(world, node) == "first"


async def test_a_node_whose_volume_is_replaced_does_not_wait_for_an_empty_machine(world):
    node = await start_first_pod(world)
    world.kubernetes.delete(CLAIM, "ns", node.volume_claim, force=True)

    observed = await apply_pools(world, make_pool(1))

    assert not requires_other_machine(observed)


async def test_constraints_in_the_template_replace_the_default(world):
    own = [{"maxSkew": 2, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule"}]
    observed = await apply_pools(world, make_pool(1, template={"topologySpreadConstraints": own}))
    assert observed.desired.stateful_sets[0]["spec"]["template"]["spec"]["topologySpreadConstraints"] == own


async def test_nodes_of_an_earlier_release_keep_their_pods_and_only_new_nodes_are_spread(world, monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(engine, "_is_spread", lambda *_: False)
        first = await apply_pools(world, make_pool(3))
    for node in first.desired.nodes:
        bind_volume(world, node)
        schedule_pod(world, node, "a1")
    grown = await apply_pools(world, make_pool(3), brokers(1, name="more"))
    assert [node.spreads for node in grown.desired.nodes] == [False, False, False, True]
    assert read_revisions(first).items() <= read_revisions(grown).items()
    world.kubernetes.delete("StatefulSet", "ns", "demo-n-0", force=True)
    assert read_revisions(await apply_pools(world, make_pool(3), brokers(1, name="more"))) == read_revisions(grown)
