"""A held topic shows its hold wherever its retention is shown."""

import json

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from sluice.plan.browse.hold_views import summarise_hold

HOLD = {"clusterRef": CLUSTER_REF, "topics": ["sales"], "reason": "incident 4711"}


@pytest.fixture
def shop():
    with Simulation([ExternalCluster], 1) as simulation:
        for name in ("sales", "clicks"):
            simulation.apply("Topic", "shop", name, {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 1})
        acls = [{"resource": "Topic", "name": "*", "operations": ["Describe", "DescribeConfigs"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply("User", "shop", "viewer", user)
        simulation.wait(10)
        simulation.apply("RetentionHold", CLUSTER.namespace, "evidence", HOLD)
        simulation.wait(20)
        yield simulation


def read(shop, *words, **options):
    shown = shop.command("topic", *words, "-n", "shop", **options)
    return " ".join(shown.output.split())


def test_a_hold_is_shown_with_its_topic_until_it_is_released(shop):
    shown = read(shop, "show", "sales")
    assert "Held by: kafka/evidence until it is released" in shown
    assert "cleanup.policy topic empty (Kafka neither deletes nor compacts records)" in shown
    assert "(7d), not in effect" in shown
    assert "Held by" not in read(shop, "show", "clicks")
    assert "shop/clicks - sales" in read(shop, "list")
    assert "shop/sales kafka/evidence" in read(shop, "list")
    topics = json.loads(shop.command("topic", "list", "-n", "shop", "-o", "json").stdout)["topics"]
    assert [[hold["name"] for hold in topic["holds"]] for topic in topics] == [[], ["evidence"]]

    released = shop.command("hold", "release", "evidence", "-n", CLUSTER.namespace, "--yes", "--reason", "closed")
    assert released.exit_code == 0, released.output
    shop.wait(20)
    assert "HELD BY" not in read(shop, "list")
    assert "not in effect" not in read(shop, "show", "sales")


def test_somebody_who_may_not_list_the_hold_learns_that_there_may_be_one(shop):
    def allow_holds_of(*namespaces):
        shop.kubernetes.allows = lambda user, request: (
            user["username"] != "guest"
            or request["resource"] != "retentionholds"
            or request.get("namespace") in namespaces
        )

    allow_holds_of(CLUSTER.namespace)
    assert "Held by: kafka/evidence" in read(shop, "show", "sales", user="guest")
    allow_holds_of("shop")
    assert "may be a RetentionHold that you can't list" in read(shop, "show", "sales", user="guest")
    assert "RetentionHold" not in read(shop, "show", "clicks", user="guest")


def make_hold(reason, **status):
    conditions = [{"type": "Ready", "status": "False", "reason": reason}]
    metadata = {"namespace": "legal", "name": "case"}
    spec = HOLD | {"until": "2030-01-01"}
    return {"kind": "RetentionHold", "metadata": metadata, "spec": spec, "status": {"conditions": conditions, **status}}


def test_a_hold_that_cant_be_relied_on_says_so_and_a_rejected_one_isnt_shown():
    held = {"topics": [{"name": "sales"}], "heldSince": "2027-01-01T00:00:00Z"}
    assert summarise_hold(make_hold("KafkaUnreachable", **held)).describe() == "legal/case until 2030-01-01"
    assert summarise_hold(make_hold("KafkaUnreachable")).label == "legal/case (not in effect yet)"
    assert summarise_hold(make_hold("HoldBroken", **held)).label == "legal/case (broken)"
    assert summarise_hold(make_hold("TopicNotFound")) is None


def test_a_hold_concerns_the_namespaces_of_itself_its_cluster_and_its_topics():
    hold = summarise_hold(make_hold("Progressing"))

    def make_topic(name, cluster=CLUSTER_REF):
        return {"kind": "Topic", "metadata": {"namespace": "shop", "name": name}, "spec": {"clusterRef": cluster}}

    assert hold.concerns("legal", [])
    assert hold.concerns(CLUSTER.namespace, [])
    assert hold.concerns("shop", [make_topic("sales")])
    assert not hold.concerns("shop", [make_topic("clicks"), make_topic("sales", {"name": "other"})])
