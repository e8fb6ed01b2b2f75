"""The quickstart becomes ready although it is applied in the wrong order, and clients connect from outside."""

import json

import pytest

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl


def test_all_objects_become_ready_although_the_cluster_is_applied_last(trio: KafkaCluster) -> None:
    for body in objects.quickstart(trio.space.namespace, "unused"):
        trio.space.wait_ready(f"{body['kind'].lower()}.sluice.dev", body["metadata"]["name"])


def test_the_status_reports_the_running_nodes_and_the_addresses_for_clients(trio: KafkaCluster) -> None:
    status = trio.body()["status"]
    assert status["brokers"] == 3
    assert status["version"] == "4.4.0"
    assert [node["ready"] for node in status["nodes"]] == [True] * 3
    assert {listener["name"] for listener in status["listeners"]} == {"tls", "scram", "outside"}


def test_a_client_with_a_certificate_connects_through_the_node_port(trio: KafkaCluster) -> None:
    assert trio.produce("departures", numbered(500)) == 500
    found = kafka.read_topic(trio.client("auditor"), "departures")
    assert {read.value for read in found} >= {b"%d" % number for number in range(500)}


def test_a_user_can_do_only_what_its_acls_allow(trio: KafkaCluster) -> None:
    with pytest.raises(kafka.ProduceError, match=r"(?i)authoriz"):
        kafka.produce(trio.client("auditor"), "departures", numbered(1))


def test_a_group_starts_at_the_first_record_regardless_of_auto_offset_reset(trio: KafkaCluster) -> None:
    trio.produce("departures-february", numbered(300))
    trio.space.wait_ready("consumergroup", "departure-board")
    latest = trio.client("auditor") | {"auto.offset.reset": "latest"}
    assert kafka.consume_as_group(latest, "departure-board", "departures-february", 100) == 100


def test_the_viewer_sees_topics_with_their_sizes(trio: KafkaCluster) -> None:
    trio.space.wait_ready("user.sluice.dev", "viewer")
    listing = json.loads(trio.space.attempt("sluice", "topic", "list", "-o", "json").stdout)
    sized = {row["name"] for row in listing["topics"] if row["bytes"] is not None}
    assert sized >= {"departures", "departures-february"}


def test_the_examples_are_all_accepted_by_the_api_server(environment: Environment, space: Kubectl) -> None:
    for folder in ("external", "production"):
        space.apply(objects.QUICKSTART.parent / folder, "--dry-run=server")


def test_the_operator_measures_brokers_disks_and_its_own_work(environment: Environment, trio: KafkaCluster) -> None:
    own = {"namespace": trio.space.namespace, "cluster": trio.name}
    for broker in ("0", "1", "2"):
        # The series exists only if the broker's supervisor has answered.
        environment.wait_for_metric("sluice_stray_bytes", own | {"broker": broker}, lambda size: size == 0)
        for measured in ("produce", "end_to_end", "commit"):
            name, labels = f"sluice_probe_{measured}_seconds_count", own | {"broker": broker}
            environment.wait_for_metric(name, labels, lambda count: count > 0)
        environment.wait_for_metric("sluice_disk_free_bytes", own | {"broker": broker}, lambda free: free > 0)
    environment.wait_for_metric("sluice_reconciles_total", {"kind": "Topic", "outcome": "success"}, lambda n: n > 0)
