"""The audit log names who destroyed records, and tells of its own losses."""

import json

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key
from sluice.journal.audit import TOPIC as AUDIT

LEDGER = Key("Topic", "shop", "ledger")
HOUR = 3600


def create_topic(simulation, **spec):
    simulation.apply(*LEDGER, {"clusterRef": CLUSTER_REF, "partitions": 1, "deletionPolicy": "Delete", **spec})
    simulation.wait(5)
    simulation.kafka.produce("ledger", 0, b"first")


def delete_topic(simulation, user="admin"):
    simulation.delete(LEDGER, user=user)
    simulation.wait(5)


def read_entries(simulation, fact):
    entries = (json.loads(one.value) for one in simulation.kafka.topics[AUDIT].partitions[0].records())
    return [one for one in entries if one["fact"] == fact]


def test_a_log_that_nobody_writes_to_is_repaired_and_each_loss_is_reported_once():
    with story("topics", 1) as simulation:
        create_topic(simulation)
        delete_topic(simulation)
        simulation.kafka.set_config(AUDIT, {"retention.ms": "604800000"})
        simulation.kafka.delete_records(AUDIT, 0, 1)
        for _ in range(2):
            simulation.skip(3 * HOUR)
            simulation.start_operator()
        shortened, emptied = (one["message"] for one in read_entries(simulation, "FactsLost"))
        assert "retention.ms=604800000" in shortened
        assert "lost its first" in emptied
        assert simulation.kafka.topics[AUDIT].setting("retention.ms") == "-1"
        assert [one.text for one in simulation.find_notices(CLUSTER) if one.reason == "FactsLost"] == [
            shortened,
            emptied,
        ]


def test_the_log_of_a_read_only_cluster_is_left_alone():
    with story("topics", 1) as simulation:
        create_topic(simulation)
        delete_topic(simulation)
        simulation.edit(CLUSTER, {"external": {"readOnly": True}})
        simulation.kafka.set_config(AUDIT, {"retention.ms": "604800000"})
        simulation.skip(3 * HOUR)
        assert simulation.kafka.topics[AUDIT].setting("retention.ms") == "604800000"


def test_a_deletion_window_names_who_deleted_the_topic():
    with story("topics", 1) as simulation:
        create_topic(simulation, deletionWindow="1h")
        delete_topic(simulation, "ann")
        simulation.skip(3 * HOUR)
        assert [one["by"] for fact in ("WindowOpened", "TopicDeleted") for one in read_entries(simulation, fact)] == [
            "ann",
            "ann",
        ]


def test_a_shorter_class_names_who_confirmed():
    with story("topics", 1) as simulation:
        simulation.edit(CLUSTER, {"retention": {"classes": [{"name": "week", "keep": "7d"}]}})
        create_topic(simulation, retention={"class": "week"})
        shorter = {"name": "week", "keep": "3d", "allowShorterKeep": "3d"}
        simulation.edit(CLUSTER, {"retention": {"classes": [shorter]}}, user="ann")
        simulation.wait(10)
        assert [one["by"] for one in read_entries(simulation, "RetentionShortened")] == ["ann"]
