"""Services and TLSRoutes remain while a broker may need them, and are deleted afterwards."""

import pytest

from harness.simulated_engine.world import refuse_writes
from sluice.api.objects import Key
from sluice.engine.cluster.bootstrap_services import list_kept_bootstrap_services
from sluice.engine.cluster.nodes import nodes_present
from sluice.engine.cluster.removed_listeners import RemovedListeners
from sluice.manifests import labels, services
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from tests.unit.engine.cluster.clusters import DEMO, load_objects
from tests.unit.engine.cluster.found_objects import OURS, load, make_object
from tests.unit.engine.cluster.zoned_nodes import CLAIM, apply_pools, make_pool

INSIDE = {"name": "tls", "port": 9093}
ROUTE = {"parentRefs": [{"name": "edge"}], "bootstrapHost": "k.example.com", "brokerHost": "k-{nodeId}.example.com"}
ROUTED = {"name": "old", "port": 9094, "type": "TLSRoute", "tlsRoute": ROUTE}
NODE_PORT = {
    "name": "old",
    "port": 9094,
    "type": "NodePort",
    "advertisedHost": "nodes.example.com",
    "nodePorts": {"0": 30100, "bootstrap": 30200},
}
BROKERS = make_pool(1, name="b", roles=["broker"])
OF_OLD = {"demo-old-0", "demo-old-bootstrap"}


@pytest.fixture(autouse=True)
def serve_routes(world):
    world.kubernetes.serve("gateway.networking.k8s.io/v1", "TLSRoute")


async def apply(world, *listeners, pools=()):
    world.merge(DEMO, {"spec": {"listeners": [INSIDE, *listeners]}})
    world.kubernetes.journal.clear()
    return await apply_pools(world, make_pool(1), *pools)


def restart_nodes(world, observed):
    for body in observed.desired.stateful_sets.values():
        world.kubernetes.put(body)


def list_deleted(world, kind):
    return {write.key.name for write in world.writes if write.verb == "delete" and write.key.kind == kind}


async def test_a_removed_listener_keeps_its_services_and_routes_until_no_broker_has_it(world):
    await apply(world, ROUTED)
    observed = await apply(world)
    assert (list_deleted(world, "Service"), list_deleted(world, "TLSRoute")) == (set(), set())
    assert (observed.desired.addresses.removed, observed.desired.addresses.abandoned) == ({"old"}, set())
    restart_nodes(world, observed)
    observed = await apply(world)
    assert (list_deleted(world, "Service"), list_deleted(world, "TLSRoute")) == (OF_OLD, OF_OLD)
    assert (observed.desired.addresses.removed, observed.desired.addresses.abandoned) == (set(), {"old"})


async def test_services_remain_while_their_routes_cannot_be_deleted(world):
    await apply(world, ROUTED)
    restart_nodes(world, await apply(world))
    refuse_writes(world.kubernetes, Key("TLSRoute", "ns", "demo-old-0"), 403, "Forbidden", "denied")
    observed = await apply(world)
    assert (list_deleted(world, "Service"), len(observed.desired.unapplied_network)) == (set(), 1)


async def test_a_service_whose_update_is_refused_is_reported(world):
    await apply(world, ROUTED)
    assert (await apply(world, ROUTED)).desired.unapplied_network == []
    refuse_writes(world.kubernetes, Key("Service", "ns", "demo-old-0"), 403, "Forbidden", "denied")
    [unapplied] = (await apply(world, ROUTED | {"port": 9095})).desired.unapplied_network
    assert "demo-old-0" in unapplied


async def test_a_listener_that_is_no_longer_routed_loses_its_routes_at_once(world):
    await apply(world, ROUTED)
    await apply(world, {"name": "old", "port": 9094})
    assert (list_deleted(world, "Service"), list_deleted(world, "TLSRoute")) == (set(), OF_OLD)


async def test_a_renamed_listener_takes_over_only_the_routes_with_its_host_names(world):
    await apply(world, ROUTED)
    await apply(world, ROUTED | {"name": "new"})
    assert (list_deleted(world, "Service"), list_deleted(world, "TLSRoute")) == (set(), {"demo-old-0"})
    assert world.get(Key("Service", "ns", "demo-new-0"))["spec"]["ports"][0]["targetPort"] == 9094


async def test_a_service_makes_way_for_the_one_that_takes_over_its_node_port(world):
    await apply(world, NODE_PORT)
    await apply(world, NODE_PORT | {"name": "new", "nodePorts": {"0": 30100, "bootstrap": 30201}})
    assert list_deleted(world, "Service") == {"demo-old-0"}


@pytest.mark.parametrize("listeners", [[ROUTED], []], ids=["in the spec", "removed"])
async def test_a_broker_of_a_removed_pool_keeps_its_services_and_routes_as_long_as_its_stateful_set(world, listeners):
    await apply(world, ROUTED, pools=[BROKERS])
    observed = await apply(world, *listeners)
    assert observed.desired.leftover == [LeftoverNode(100, "demo-b-100", "b", broker=True, controller=False)]
    assert (list_deleted(world, "Service"), list_deleted(world, "TLSRoute")) == (set(), set())
    world.kubernetes.delete("StatefulSet", "ns", "demo-b-100")
    assert (await apply(world, *listeners)).desired.leftover == []
    assert list_deleted(world, "Service") == {"demo-old-100", "demo-tls-100"}
    assert list_deleted(world, "TLSRoute") == {"demo-old-100"}


async def test_a_removed_controller_is_left_over_with_its_role_and_keeps_its_volume(world):
    await apply(world, pools=[make_pool(2, name="c", roles=["controller"])])
    world.kubernetes.merge(CLAIM, "ns", "data-demo-n-0", {"spec": {"volumeName": "disk"}})
    observed = await apply(world)
    assert [(node.broker, node.controller) for node in observed.desired.leftover] == [(False, True)] * 2
    assert not any(
        labels.RETIRED_ANNOTATION in (claim["metadata"].get("annotations") or {})
        for claim in world.kubernetes.list(CLAIM)
    )


async def test_a_listener_of_the_status_is_not_abandoned_while_no_broker_exists(world):
    world.merge(DEMO, {"status": {"listeners": [{"name": "old", "bootstrapServers": "a:1"}]}})

    async def list_abandoned():
        removed = RemovedListeners(await load_objects(world, world.resource(DEMO)))
        return removed.add_to(Addresses(advertised={}, bootstrap={}, hosts={})).abandoned

    assert await list_abandoned() == set()
    await apply(world)
    assert await list_abandoned() == {"old"}


async def test_a_listener_that_only_a_pod_still_has_keeps_its_services(world):
    await apply(world, ROUTED)
    template = world.get(Key("StatefulSet", "ns", "demo-n-0"))["spec"]["template"]
    meta = {**template["metadata"], "namespace": "ns", "name": "demo-n-0-0"}
    world.kubernetes.put({"kind": "Pod", "metadata": meta, "spec": template["spec"]})
    restart_nodes(world, await apply(world))
    await apply(world)
    assert list_deleted(world, "Service") == set()


def make_bootstrap_service(name, kafka_id, **marks):
    body = make_object("Service", name, OURS | {labels.PART: services.BOOTSTRAP_PART} | marks)
    body["metadata"]["annotations"] = {labels.CLUSTER_ID_ANNOTATION: kafka_id} if kafka_id else None
    return body


async def test_a_further_bootstrap_service_is_kept_if_it_is_listed_for_this_kafka_cluster_or_is_strimzis(world):
    listed = ["a-other-part", "listed", "of-another-kafka", "unmarked"]
    world.merge(DEMO, {"spec": {"bootstrapServices": [{"name": name} for name in listed]}})
    await load(
        world,
        make_bootstrap_service("a-other-part", "ours", **{labels.PART: "other"}),
        make_bootstrap_service("listed", "ours"),
        make_bootstrap_service("of-another-kafka", "theirs"),
        make_bootstrap_service("unmarked", None),
        make_bootstrap_service("unlisted", "ours"),
        make_bootstrap_service("taken-back", "theirs", **{"strimzi.io/cluster": "old"}),
    )
    assert list_kept_bootstrap_services(await load_objects(world, world.resource(DEMO)), "ours") == {
        "listed",
        "taken-back",
    }


async def test_a_further_bootstrap_service_is_deleted_when_it_leaves_the_list(world):
    kafka_id = (await apply(world)).identity.cluster_id
    world.merge(DEMO, {"spec": {"bootstrapServices": [{"name": "listed"}]}})
    for name in ("listed", "unlisted"):
        world.kubernetes.put(make_bootstrap_service(name, kafka_id))
    await apply(world)
    assert list_deleted(world, "Service") == {"unlisted"}


async def test_a_node_is_present_while_it_has_a_stateful_set_or_a_volume_that_is_in_use(world):
    def of_node(kind, id_, **metadata):
        body = make_object(kind, f"node-{id_}", OURS | {labels.NODE_ID: str(id_), labels.POOL: f"pool-{id_}"})
        body["metadata"] |= metadata
        return body

    objects = await load(
        world,
        of_node("StatefulSet", 0),
        of_node(CLAIM, 1),
        of_node(CLAIM, 2, annotations={labels.RETIRED_ANNOTATION: "earlier"}),
        of_node(CLAIM, 3, deletionTimestamp=world.now.isoformat(), finalizers=["example.com/wait"]),
        of_node(CLAIM, 4, labels=OURS),
        of_node(CLAIM, 5, labels=OURS | {labels.NODE_ID: "5"}),
    )
    assert nodes_present(objects) == {0: "pool-0", 1: "pool-1", 5: ""}


async def test_only_a_volume_without_a_stateful_set_or_a_pool_is_reported_as_orphaned(world):
    async def is_reported():
        return any("demo-b-100" in problem.message for problem in (await apply(world)).problems)

    await apply(world, pools=[BROKERS])
    assert not await is_reported()
    world.kubernetes.delete("StatefulSet", "ns", "demo-b-100")
    assert await is_reported()
