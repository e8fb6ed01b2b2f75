"""Warnings of a zone or machine whose loss would stop the cluster: conditions, the metric and the doctor."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW
from sluice.api.base import API_VERSION
from sluice.api.objects import key_of
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.step_values import KafkaView, ReplicaProgress, VoterState
from sluice.engine.cluster.zone_spread_conditions import SpreadMonitor
from sluice.engine.runtime import conditions
from sluice.plan.admission.manifest_check import CheckLevel, ManifestChange, store_manifest
from sluice.plan.cluster.nodes.zone_spread import count_narrow_partitions
from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica, Reassignment, TopicPartition
from sluice.plan.replicas.move_selection import PlacementBrokers
from tests.unit.engine.cluster.clusters import DEMO, load_objects
from tests.unit.engine.cluster.zoned_nodes import add_machines, apply_pools, forbid_machines, make_pool, schedule_pod

CONTROL_PLANE = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}


async def check(world, pools, machines, monitor=None):
    """Run the nodes on these machines, and store the conditions. Returns them by their reasons."""
    observed = await apply_pools(world, *pools)
    nodes = observed.desired.nodes
    for node, machine in zip(nodes, machines, strict=True):
        schedule_pod(world, node, machine)
    admin = world.connect()
    voters = tuple(QuorumReplica(node.id, "", 0, 0, 0) for node in nodes if node.is_controller)
    kafka = KafkaView(
        identity=observed.identity,
        description=await admin.describe_cluster(),
        snapshot=KafkaSnapshot(admin),
        votes=VoterState(QuorumDescription(0, 1, 0, voters, ())),
    )
    cluster = world.context.index.resource(DEMO)
    objects, monitor = await load_objects(world, cluster), monitor or SpreadMonitor(world.context)
    found = await monitor.check(objects, observed.desired, kafka, ReplicaProgress())
    stored = conditions.ready_conditions(cluster, world.now, own=found)
    world.merge(DEMO, {"status": {"conditions": [condition.manifest() for condition in stored]}})
    return {condition.reason: condition for condition in found}


def ask_doctor(world):
    bodies = {kind: world.kubernetes.list(kind) for kind in ("Pod", "Node")}
    facts = ClusterFacts(key=DEMO, cluster=world.get(DEMO), pods=bodies["Pod"], machines=bodies["Node"])
    return {finding.reason: finding.severity.label for finding in diagnose_cluster(facts, world.now)}


def add_topic(world, name, *placements):
    world.kafka.create_topic(name, len(placements), replicas=1)
    for partition, replicas in zip(world.kafka.topics[name].partitions, placements, strict=True):
        partition.replicas = list(replicas)


def read_gauge(world):
    return world.read_metric("sluice_partitions_on_too_few_racks", namespace="ns", cluster="demo")


@pytest.mark.parametrize(
    ("machines", "running_on", "reason"),
    [
        ("a1 b1 c1", "a1 b1 c1", None),
        ("a1 a2 b1 c1", "a1 a2 b1", "MajorityInOneZone"),
        ("a1 a2 a3 b1", "a1 a2 a3", "MajorityInOneZone"),
        ("a1 b1 c1", "a1 a1 b1", "MajorityOnOneMachine"),
        ("a1 a2 b1 b2 c1", "a1 a2 b1 b2 c1", None),
        ("a1 a2 a3", "a1 a2 a3", None),  # Kubernetes has one zone
        ("a1", "a1 a1 a1", None),  # a laptop
        ("a1 b1 c1", "a1", None),
    ],
)
async def test_a_majority_in_one_place_is_reported_if_there_is_another(world, machines, running_on, reason):
    add_machines(world, *machines.split())
    add_machines(world, "z9", taints=[CONTROL_PLANE])
    found = await check(world, [make_pool(len(running_on.split()))], running_on.split())
    assert list(found) == ([reason] if reason else [])
    if reason:
        assert (found[reason].type, found[reason].status) == ("QuorumSpread", "False")
        assert "voting controllers (demo-n-0, demo-n-1" in found[reason].message
        assert ask_doctor(world)[reason] == "warning"


async def test_without_zones_only_machines_count(world):
    add_machines(world, "a1", "a2", "a3", zoned=False)
    add_topic(world, "orders", (0, 1))
    assert not await check(world, [make_pool(3)], ["a1", "a2", "a3"])
    assert list(await check(world, [make_pool(3)], ["a1", "a2", "a2"])) == ["MajorityOnOneMachine"]


async def test_the_warning_stays_while_a_voter_has_no_machine_and_ends_when_it_has_moved(world):
    add_machines(world, "a1", "a2", "b1", "c1")
    first = await check(world, [make_pool(3)], ["a1", "a2", "b1"])
    waiting = await check(world, [make_pool(3)], ["a1", None, "b1"])
    assert waiting["MajorityInOneZone"].message == first["MajorityInOneZone"].message
    assert not await check(world, [make_pool(3)], ["a1", "c1", "b1"])


async def test_an_operator_that_may_not_list_machines_says_so_and_the_doctor_looks_itself(world):
    add_machines(world, "a1", "a2", "b1")
    forbid_machines(world)
    found = await check(world, [make_pool(3)], ["a1", "a2", "b1"])
    assert [condition.status for condition in found.values()] == ["Unknown"]
    assert {"ZonesUnknown": "note", "MajorityInOneZone": "warning"}.items() <= ask_doctor(world).items()
    assert list(await check(world, [make_pool(3, "ab")], ["a1", "b1", "a2"])) == ["MajorityInOneZone"]


async def test_machines_are_listed_seldom_but_soon_for_a_new_one(world):
    add_machines(world, "a1")
    assert (await world.context.machines.read(NOW)).keys() == {"a1"}
    add_machines(world, "b1")
    later = NOW + timedelta(minutes=1)
    assert (await world.context.machines.read(later, ["a1"])).keys() == {"a1"}
    assert (await world.context.machines.read(later, ["b1"])).keys() == {"a1", "b1"}


async def test_partitions_on_too_few_racks_are_counted_until_they_are_spread(world):
    add_machines(world, "a1", "b1", "c1", "a2")
    pools, monitor = (
        [make_pool(3, "abc"), make_pool(1, "a", name="more", roles=["broker"])],
        SpreadMonitor(world.context),
    )
    add_topic(world, "orders", (0, 1, 2), (0, 100, 1), (100, 0))
    add_topic(world, "single", (0,))
    found = await check(world, pools, ["a1", "b1", "c1", "a2"], monitor)
    message = found["TooFewRacks"].message
    assert message.startswith("2 partitions are spread over fewer zones or racks than possible (topic orders)")
    assert message.endswith("To move their replicas, run kubectl sluice rebalance demo -n ns")
    assert (read_gauge(world), ask_doctor(world)["TooFewRacks"]) == (2, "warning")

    for partition in world.kafka.topics["orders"].partitions:
        partition.replicas = [0, 1, 2]
    assert await check(world, pools, ["a1", "b1", "c1", "a2"], monitor), "partitions aren't described each time"
    world.now += timedelta(minutes=1)
    assert not await check(world, pools, ["a1", "b1", "c1", "a2"], monitor)
    assert read_gauge(world) == 0
    monitor.reset(DEMO)
    assert read_gauge(world) is None


async def test_a_broker_without_a_rack_counts_for_the_zone_of_its_machine(world):
    add_machines(world, "a1", "b1", "c1", "a2")
    add_machines(world, "x1", zoned=False)
    pools = [make_pool(3, "abc"), make_pool(1, name="more", roles=["broker"])]
    add_topic(world, "orders", (0, 100, 1))
    found = await check(world, pools, ["a1", "b1", "c1", "a2"])
    assert "Kafka doesn't know the zones of broker demo-more-100: set zones" in found["TooFewRacks"].message
    found = await check(world, pools, ["a1", "b1", "c1", "x1"])
    assert (found["ZonesUnknown"].type, found["ZonesUnknown"].status) == ("PartitionsSpread", "Unknown")


async def test_a_moving_partition_counts_with_the_replicas_that_it_will_have(world):
    add_topic(world, "orders", (0, 1, 2))
    topics = (await world.connect().describe_topics()).values()
    brokers = PlacementBrokers(staying=frozenset(range(4)), serving=frozenset(), racks=dict(enumerate("aabc")))
    move = Reassignment(replicas=(0, 1, 2), adding=(1,), removing=(0,))
    assert count_narrow_partitions(topics, {}, brokers) == {"orders": 1}
    assert count_narrow_partitions(topics, {TopicPartition("orders", 0): move}, brokers) == {}


def check_manifest(pools, before=None):
    """The findings of ``kubectl sluice check``, which has the CRD's rules and admission's warnings."""

    def store(node_pools):
        metadata = {"namespace": "ns", "name": "demo"}
        body = {"apiVersion": API_VERSION, "kind": DEMO.kind, "metadata": metadata, "spec": {"nodePools": node_pools}}
        stored, findings = store_manifest(body)
        assert not findings
        return {key_of(stored): stored}

    change = ManifestChange(store(pools), store(before) if before else {}, {}, NOW)
    return [(finding.level, finding.message) for finding in change.check_object(DEMO)]


@pytest.mark.parametrize(
    ("pools", "before", "level", "words"),
    [
        ([make_pool(3, "abc", rack="a")], None, CheckLevel.ERROR, "set either zones or rack"),
        ([make_pool(3, "ab")], None, CheckLevel.WARNING, "the controllers are only in a and b"),
        (
            [make_pool(3, "abc"), make_pool(1, name="x", roles=["broker"])],
            None,
            CheckLevel.WARNING,
            "pool x has neither",
        ),
        ([make_pool(3, "abd")], [make_pool(3, "abc")], CheckLevel.UNCHECKED, "volumes is in another zone"),
        ([make_pool(3, "abc")], [make_pool(3)], CheckLevel.UNCHECKED, "volumes is in another zone"),
    ],
)
def test_manifests_are_checked_for_their_zones(pools, before, level, words):
    ((found_level, message),) = check_manifest(pools, before)
    assert found_level is level
    assert words in message


@pytest.mark.parametrize("pool", [make_pool(3, "dcba"), make_pool(3, "a")])
def test_more_zones_and_a_cluster_that_is_meant_for_one_zone_get_no_warning(pool):
    assert check_manifest([pool], [make_pool(3, "a")]) == []
