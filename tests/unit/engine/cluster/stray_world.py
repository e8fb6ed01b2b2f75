"""A cluster whose broker 2 has stray folders, and the step that deletes them."""

from dataclasses import replace

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kafka.log import Partition
from sluice.api.placement import Transfer
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.reassignment import ReplicaMover
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodeDecision, NodesView, ObservedCluster
from sluice.engine.cluster.stray_folders import StrayFolderCleaner
from sluice.manifests import lost_broker_replica_records
from sluice.manifests.node import Node
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.replicas.stray_folders import StrayBatch, StrayEvidence, StrayFolder
from tests.unit.engine.cluster.clusters import POOL, load_objects
from tests.unit.engine.cluster.played_supervisors import PlayedSupervisors

IDENTITY = ClusterIdentity(
    cluster_id="c",
    pools={},
    directories={},
    initial_controllers="",
    format_version="4.4.0",
    version="4.4.0",
    bootstrapped=True,
)


def make_stray_world():
    """Three brokers. The two partitions of ``orders`` were moved off broker 2 while it was down."""
    world = World()
    world.merge(CLUSTER, {"spec": {"external": None, "nodePools": [POOL | {"replicas": 3}]}})
    world.start_nodes()
    world.disks = world.context.supervisors = PlayedSupervisors()
    world.cleaner = StrayFolderCleaner(world.context)
    world.kafka.create_topic("orders", placements=[[0, 1]] * 2)
    world.disks.folders = [leave_folder(world, "orders", index) for index in (0, 1)]
    return world


def leave_folder(world, topic, index, record="a record"):
    """Write a record, and return a folder that ends with it."""
    world.kafka.produce(topic, index, record)
    partition = world.kafka.find_partition(topic, index)
    batch = partition.batches[-1]
    evidence = StrayEvidence(StrayBatch(batch.last, batch.size, batch.encode()[:61]), topic_deleted=False)
    return StrayFolder(
        name=f"{topic}-{index}.{batch.last:032x}-stray",
        topic=topic,
        partition=index,
        topic_id=partition.topic.id,
        size_bytes=1024,
        evidence=evidence,
    )


def start_log_again(world, topic, index):
    """Empty a partition, as restored controllers do if they assign it to brokers that no longer have it."""
    partitions = world.kafka.topics[topic].partitions
    partitions[index] = Partition(partitions[index].topic, index, partitions[index].replicas)


async def reconcile(world, *, full=False, returns=False):
    """The cleaner's step. ``full``: broker 2 waits for room. ``returns``: it was replaced, and the mover follows."""
    cluster = world.resource(CLUSTER)
    nodes = [
        Node(cluster=CLUSTER.name, namespace=CLUSTER.namespace, pool=cluster.spec.node_pools[0], id=number)
        for number in range(3)
    ]
    states = [
        NodeState(id=node.id, name=node.name, controller=True, broker=True, health=NodeHealth.READY, disk_fails=full)
        for node in nodes
    ]
    view = NodesView(bodies={}, members=[UpgradeNode(node=state) for state in states])
    desired, transfers = (
        DesiredNodes(nodes=nodes, stateful_sets={}, addresses=Addresses(advertised={}, bootstrap={}, hosts={})),
        {2: Transfer.REPLACED} if returns else {},
    )
    observed = ObservedCluster(identity=IDENTITY, version="4.4.0", desired=desired, view=view, transfers=transfers)
    kafka = KafkaView(identity=IDENTITY, description=await (await world.admin()).describe_cluster())
    decided = NodeDecision(step=NodesUpToDate(), view=view)
    strays = await world.cleaner.advance(cluster, observed, kafka, decided)
    world.merge(CLUSTER, {"status": {"strayFolders": [entry.manifest() for entry in strays.entries]}})
    if returns:
        objects = await load_objects(world, cluster)
        before = {"orders": {0: (0, 2), 1: (0, 2)}}
        owner = cluster.owner_reference()
        await objects.ensure(
            lost_broker_replica_records.placements_record(CLUSTER.name, CLUSTER.namespace, 2, before, owner)
        )
        kafka = replace(kafka, clearing=strays.clearing, snapshot=KafkaSnapshot(await world.admin()))
        await ReplicaMover(world.context).advance(cluster, objects, observed, kafka, decided)
    return strays


def put_hold(world):
    return world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a lawsuit"})


def hold_by_id(world, topic_id):
    """A hold through another MessagingCluster for the same Kafka cluster."""
    key = world.put(
        "RetentionHold", "elsewhere", {"clusterRef": {"name": "other"}, "topics": ["x"], "reason": "a lawsuit"}
    )
    world.merge(
        key,
        {"status": {"topics": [{"name": "x", "topicId": topic_id, "cleanupPolicy": "delete", "overridden": False}]}},
    )
