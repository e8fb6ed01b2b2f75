"""Changes to a running cluster: static settings cause a rolling restart, dynamic ones don't, and brokers are added."""

import json

from harness.chaos.unaware import Unaware
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import Body, condition
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import wait_until


def _topics(trio: KafkaCluster, *names: str) -> None:
    reference, config = {"name": trio.name}, {"min.insync.replicas": "2"}
    trio.space.apply([objects.topic(name, reference, partitions=6, replicas=3, config=config) for name in names])
    for name in names:
        trio.space.wait_ready("topic", name)


def _transfers(body: Body) -> list[str]:
    """What becomes of brokers' replicas."""
    return [node["transfer"] for node in body["status"]["nodes"] if node.get("transfer")]


def test_a_dynamic_configuration_is_changed_without_a_restart(trio: KafkaCluster) -> None:
    before = trio.pod_uids()
    trio.patch({"config": {"log.cleaner.threads": "2"}})
    trio.wait_ready()
    brokers = [node["id"] for node in trio.body()["status"]["nodes"]]
    assert [kafka.broker_config(trio.client(), broker, "log.cleaner.threads") for broker in brokers] == ["2"] * 3
    assert trio.pod_uids() == before


def test_a_static_setting_causes_a_rolling_restart_under_load_that_no_client_notices(trio: KafkaCluster) -> None:
    before = trio.pod_uids()
    down_together = 0

    def watch(_: Body | None) -> None:
        nonlocal down_together
        up = sum(condition(pod, "Ready").get("status") == "True" for pod in trio.pods())
        down_together = max(down_together, len(before) - up)

    _topics(trio, "rolling", "rolling-orders")
    trio.produce("rolling-orders", numbered(20))  # waits until every broker has heard of the topics
    with Traffic(trio.client(), "rolling", rate=200) as traffic:
        others = Unaware(trio.client(), "rolling-orders", "rolling")
        # Kafka creates its topic for transactions when it is first needed, and can't while a broker is down.
        wait_until(others.are_working, "the consumer and the producer with transactions are working")
        # (How nodes are watched meanwhile has a scenario of its own.)
        watched = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
        trio.patch({"config": {"queued.max.requests": "400"}, "upgrade": watched})
        trio.space.wait(
            "messagingcluster",
            trio.name,
            lambda body: body is not None and not all(node["current"] for node in body["status"]["nodes"]),
        )
        trio.wait_ready(seen=watch)
        noticed = others.close()
    after = trio.pod_uids()
    assert set(before) == set(after)
    assert all(before[name] != after[name] for name in before), "every node was to be restarted"
    assert down_together <= 1
    assert not traffic.failed
    assert not noticed
    faults = lost_or_disordered(traffic.acknowledged, trio.read("rolling"))
    assert not faults
    print(f"longest gap between two acknowledgements: {traffic.longest_gap:.1f} s")


def test_brokers_are_added_as_a_new_node_pool_in_the_specified_rack(trio: KafkaCluster) -> None:
    # Every Kubernetes has this label, so each of its nodes is a rack here.
    rack = trio.space.list("nodes")[-1]["metadata"]["labels"]["kubernetes.io/hostname"]
    before = trio.pod_uids()
    pools = trio.body()["spec"]["nodePools"]
    more = {
        "name": "more",
        "roles": ["broker"],
        "replicas": 1,
        "rack": rack,
        "rackTopologyKey": "kubernetes.io/hostname",
        "storage": {"size": "1Gi"},
        "jvm": {"heap": "256m", "options": [objects.QUICK_START]},
        "resources": {"requests": {"cpu": "50m", "memory": "400Mi"}},
    }
    trio.space.run(
        "patch",
        "messagingcluster",
        trio.name,
        "--type=merge",
        "-p",
        # All brokers are on the disk of one machine, which may be fuller than a broker's is to get.
        json.dumps({"spec": {"nodePools": [*pools, more], "rebalance": {"diskLimitPercent": 99}}}),
    )
    trio.space.wait("messagingcluster", trio.name, lambda body: body is not None and body["status"].get("brokers") == 4)
    trio.wait_ready()
    assert before.items() <= trio.pod_uids().items(), "adding a broker was to restart no other"
    (added,) = (node for node in trio.body()["status"]["nodes"] if node["pool"] == "more")
    (pod,) = (pod for pod in trio.pods() if pod["metadata"]["name"].startswith(f"{added['name']}-"))
    host = trio.space.get("node", pod["spec"]["nodeName"]) or {}
    assert host["metadata"]["labels"]["kubernetes.io/hostname"] == rack
    assert kafka.broker_config(trio.client(), added["id"], "broker.rack") == rack
    trio.space.wait("messagingcluster", trio.name, lambda body: body is not None and not _transfers(body))
    assert kafka.replicas_of(trio.client(), added["id"]), "it was to get its share of what there is"
    trio.space.apply(objects.topic("wide", {"name": trio.name}, partitions=4, replicas=4))
    trio.space.wait_ready("topic", "wide")
