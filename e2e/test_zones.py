"""Three machines in three zones: a cluster gets zones while it runs, and consumers read from their own zone."""

import json
import os

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.waiting import wait_until

ZONE = "topology.kubernetes.io/zone"
RECORDS = 10
RECORD_BYTES = 200_000
"""More than all other responses of a broker together."""


def _read_as(cluster: KafkaCluster, zone: str, topic: str) -> set[int]:
    """The brokers from which a consumer in this zone receives a topic's records, by its own statistics."""
    received: dict[int, int] = {}
    offsets = set()

    def note_statistics(text: str) -> None:
        brokers = json.loads(text)["brokers"].values()
        received.update({one["nodeid"]: one["rxbytes"] for one in brokers if one["nodeid"] >= 0})

    config = {"group.id": "unused", "enable.auto.commit": False, "client.rack": zone}
    consumer = Consumer(cluster.client() | config | {"statistics.interval.ms": 200, "stats_cb": note_statistics})

    def has_read_all() -> bool:
        offsets.update(message.offset() for message in consumer.consume(RECORDS, timeout=0.5) if not message.error())
        return len(offsets) == RECORDS and sum(received.values()) >= RECORDS * RECORD_BYTES

    try:
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        wait_until(has_read_all, f"a consumer in {zone} has read {topic}")
    finally:
        consumer.close()
    return {broker for broker, count in received.items() if count >= RECORD_BYTES}


def _list_replicas(admin: AdminClient, topic: str) -> list[int]:
    return list(admin.list_topics(topic, timeout=30).topics[topic].partitions[0].replicas)


def _is_balanced(body: Body | None) -> bool:
    status = (body or {}).get("status", {})
    return "rebalance" in status and not any(node.get("transfer") for node in status["nodes"])


def test_a_running_cluster_gets_zones_and_a_rebalance_spreads_its_partitions(
    environment: Environment, space: Kubectl
) -> None:
    labels = {node["metadata"]["name"]: node["metadata"]["labels"] for node in space.list("nodes")}
    zone_of = {machine: marks[ZONE] for machine, marks in labels.items() if ZONE in marks}
    zones = sorted(set(zone_of.values()))
    if len(zones) != 3:
        pytest.skip("it needs three zones: make cluster-up NODES=3")
    pool = objects.pool("nodes", "controller", "broker", replicas=3)
    more = objects.pool("more", "broker") | {"zones": zones}
    # All brokers are on the disk of one machine, which may be fuller than a broker's is to get.
    spec = {"rebalance": {"newBrokers": "Leave", "diskLimitPercent": 99}, "probe": {"enabled": False}}
    unwatched = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
    space.apply(objects.cluster("zoned", host=environment.node_address, nodePools=[pool], upgrade=unwatched, **spec))
    space.apply(objects.user("tester", {"name": "zoned"}))
    cluster = KafkaCluster(space, "zoned", "tester")

    def locate_nodes() -> dict[int, str]:
        pods = cluster.pods()
        return {int(pod["metadata"]["labels"]["sluice.dev/node-id"]): zone_of[pod["spec"]["nodeName"]] for pod in pods}

    # Without zones in the spec, the controllers are spread all the same.
    assert not condition(cluster.wait_ready(), "QuorumSpread")
    first = locate_nodes()
    assert sorted(first.values()) == zones

    too_few = json.dumps({"spec": {"nodePools": [pool | {"zones": zones[:2]}]}})
    refusal = space.attempt("patch", "messagingcluster", "zoned", "--type=merge", "-p", too_few)
    assert refusal.returncode
    assert f"is in {zones[2]}" in refusal.stderr

    # Each node gets the zone of its volume, whatever the order of the list.
    cluster.patch({"nodePools": [pool | {"zones": [first[id_] for id_ in (1, 2, 0)]}, more]})
    status = cluster.wait_ready(timeout=600)["status"]
    placed = locate_nodes()
    assert first.items() < placed.items()
    assert {node["id"]: node["zone"] for node in status["nodes"]} == placed
    space.wait_ready("user.sluice.dev", "tester")
    assert {id_: kafka.broker_config(cluster.client(), id_, "broker.rack") for id_ in placed} == placed

    admin = AdminClient(cluster.client())
    twin, other, _ = sorted(first, key=lambda id_: first[id_] != placed[100])
    admin.create_topics([NewTopic("narrow", 1, replica_assignment=[[twin, 100, other]])])["narrow"].result(60)
    cluster.produce("narrow", [kafka.Write(None, os.urandom(RECORD_BYTES)) for _ in range(RECORDS)])
    warned = space.wait_condition("messagingcluster", "zoned", "PartitionsSpread", "False", reason="TooFewRacks")
    assert "(topic narrow)" in condition(warned, "PartitionsSpread")["message"]
    own = {"namespace": space.namespace, "cluster": "zoned"}
    assert environment.wait_for_metric("sluice_partitions_on_too_few_racks", own, lambda count: count > 0) == 1
    findings = json.loads(space.attempt("sluice", "doctor", "zoned", "-o", "json").stdout)["findings"]
    assert "TooFewRacks" in [finding["reason"] for finding in findings]

    space.run("sluice", "rebalance", "zoned")
    space.wait("messagingcluster", "zoned", lambda body: _is_balanced(body) and not condition(body, "PartitionsSpread"))
    replicas = _list_replicas(admin, "narrow")
    assert sorted(placed[replica] for replica in replicas) == zones

    # Two of the three are followers.
    for replica in replicas:
        assert _read_as(cluster, placed[replica], "narrow") == {replica}
