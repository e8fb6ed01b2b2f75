"""Kafkas that lack something: the doctor tells what works, and the rest goes on."""

import json

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.faults import Faults
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key, key_of

DOCTOR = ("doctor", CLUSTER.name, "-n", CLUSTER.namespace)


def ask_doctor(simulation):
    return {one["name"]: one for one in json.loads(simulation.command(*DOCTOR, "-o", "json").stdout)["capabilities"]}


def test_the_doctor_says_what_is_missing_and_notices_an_upgrade_of_kafka():
    with story("topics", 0) as simulation:
        simulation.kafka.max_versions["Fetch"] = 11
        simulation.kafka.refuses["DescribeLogDirs"] = "CLUSTER_AUTHORIZATION_FAILED"
        simulation.start_operator()
        simulation.wait(2)
        verdicts = ask_doctor(simulation)
        assert [verdicts[name]["works"] for name in ("Topics", "Replays", "Backpressure")] == ["Yes", "No", "No"]
        assert "Snapshots no offset snapshots need Kafka 3.1" in " ".join(simulation.command(*DOCTOR).output.split())
        simulation.kafka.max_versions.clear()
        simulation.skip(700, looks=1)
        assert ask_doctor(simulation)["Replays"]["works"] == "Yes"


def test_a_trial_at_which_kafka_fails_leaves_only_its_features_unknown():
    with story("topics", 0) as simulation:
        simulation.kafka.refuses["DescribeLogDirs"] = "UNKNOWN_SERVER_ERROR"
        simulation.start_operator()
        simulation.wait(2)
        verdicts = ask_doctor(simulation)
        assert [verdicts[name]["works"] for name in ("Replays", "Backpressure")] == ["Yes", "Unknown"]
        assert "Kafka returned UNKNOWN_SERVER_ERROR" in verdicts["Backpressure"]["message"]


def test_the_doctor_promises_no_change_to_a_user_that_may_only_look():
    with story("topics", 0) as simulation:
        kafka = simulation.kafka
        kafka.authorizer = True
        kafka.super_users.clear()
        for operation in ("Describe", "DescribeConfigs"):
            kafka.add_acl("User:*", operation, "Cluster", "kafka-cluster")
            kafka.add_acl("User:*", operation, "Topic", "*")
        simulation.start_operator()
        simulation.wait(2)
        verdicts = ask_doctor(simulation)
        assert [name for name, one in verdicts.items() if one["works"] == "Yes"] == ["Lag", "Import"]
        assert "the AlterConfigs permission on the cluster" in verdicts["Quotas"]["message"]
        assert "the Create permission" in verdicts["Topics"]["message"]


def test_only_a_topic_with_config_waits_for_the_request_that_changes_it():
    with story("topics", 0) as simulation:
        simulation.kafka.unsupported |= {"IncrementalAlterConfigs", "AlterPartitionReassignments"}
        simulation.start_operator()
        specs = {
            "set": {"config": {"max.message.bytes": "9999"}},
            "copied": {"replicas": 3},
            "wider": {"partitions": 2},
        }
        for name, spec in specs.items():
            simulation.kafka.create_topic(name, 1, replicas=1)
            spec = {"clusterRef": {"name": CLUSTER.name}, "allowPartitionIncrease": True, **spec}
            assert simulation.apply("Topic", CLUSTER.namespace, name, spec), simulation.notices[-1]
        simulation.wait(5)
        verdicts = ask_doctor(simulation)
        for name, feature in (("set", "TopicChanges"), ("copied", "ReplicaChanges")):
            assert (
                simulation.get_condition(("Topic", CLUSTER.namespace, name))["message"] == verdicts[feature]["message"]
            )
        assert len(simulation.kafka.topics["wider"].partitions) == 2


def test_a_topic_without_config_works_where_kafka_shows_no_settings_and_its_window_can_be_given_up():
    with story("topics", 0) as simulation:
        simulation.kafka.unsupported.add("DescribeConfigs")
        simulation.start_operator()
        plain = Key("Topic", CLUSTER.namespace, "plain")
        simulation.apply(
            *plain, {"clusterRef": CLUSTER_REF, "deletionPolicy": "Delete", "deletionWindow": "1d", "partitions": 1}
        )
        simulation.apply(
            "Topic",
            CLUSTER.namespace,
            "set",
            {"clusterRef": CLUSTER_REF, "partitions": 1, "config": {"retention.ms": "9"}},
        )
        simulation.wait(65)
        assert simulation.is_ready(plain)
        assert "need the request DescribeConfigs" in simulation.get_condition(plain._replace(name="set"))["message"]
        simulation.delete(plain)
        simulation.wait(5)
        (window,) = map(key_of, simulation.kubernetes.peek_all("DeletedTopic"))
        assert "is left unchanged, and Sluice won't delete it" in simulation.get_condition(window)["message"]
        simulation.delete(window)
        simulation.wait(5)
        assert simulation.get(window) is None
        assert "plain" in simulation.kafka.topics


def test_workers_use_the_clusters_own_credentials_where_others_cant_be_given_permissions():
    with Simulation((ExternalCluster, Faults, ReplayWorkers), 0) as simulation:
        kafka, copy = simulation.kafka, Key("ReplayJob", CLUSTER.namespace, "copy")
        kafka.unsupported |= {"DescribeAcls", "CreateAcls", "DeleteAcls"}
        simulation.start_operator()
        for name in ("source", "target"):
            kafka.create_topic(name, 1)
        kafka.produce("source", 0, b"value")
        simulation.apply(
            *copy, {"clusterRef": CLUSTER_REF, "source": {"topic": "source"}, "target": {"topic": "target"}}
        )
        simulation.wait(30)
        assert [record.value for record in kafka.topics["target"].partitions[0].records()] == [b"value"]
        assert kafka.credentials.keys() == {"sluice"}


@pytest.mark.parametrize(
    ("topic", "refused"),
    [
        ("sluice-replay-ledger", {"Replays", "Rewinds", "DeletionWindows"}),
        ("sluice-group-snapshots", {"Snapshots"}),
        ("sluice-replay-audit", set()),
    ],
)
def test_the_doctor_says_no_where_a_topic_of_sluice_has_a_policy_that_stops_its_writes(topic, refused):
    with story("topics", 0) as simulation:
        simulation.kafka.create_topic(topic, 1, {"cleanup.policy": "compact,delete"})
        simulation.start_operator()
        simulation.wait(2)
        messages = {name: one["message"] for name, one in ask_doctor(simulation).items() if one["works"] == "No"}
        assert messages.keys() == refused
        assert all(f"topic {topic} has cleanup.policy=compact,delete" in message for message in messages.values())
