"""Names in a cluster's spec.config that brokers would ignore."""

from datetime import UTC, datetime

import pytest

from sluice.api.objects import key_of, parse
from sluice.api.topic_settings import load_definitions
from sluice.engine.runtime.conditions import ready_conditions
from sluice.plan.admission.crd_validation import apply_crd, find_broken_rules
from sluice.plan.admission.review import review_spec
from sluice.plan.admission.rules import ClusterView
from sluice.plan.cluster.config.broker_config import DYNAMIC_KEYS, static_config, static_defaults
from sluice.plan.cluster.config.setting_names import CLIENT_COUNTERPARTS, find_misplaced_settings, load_setting_names
from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster
from sluice.plan.doctor.finding import Severity
from sluice.versions import KAFKA_VERSIONS

NOW = datetime(2027, 1, 1, tzinfo=UTC)
POOL = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
RETENTION = "retention.ms in spec.config is a topic setting, which brokers ignore: set log.retention.ms instead"


def make_cluster(config, **spec):
    metadata = {"namespace": "kafka", "name": "demo", "uid": "1", "creationTimestamp": "2026-11-01T00:00:00Z"}
    return {"kind": "MessagingCluster", "metadata": metadata, "spec": {"nodePools": [POOL], "config": config, **spec}}


def review(body, old=None):
    verdict = review_spec(body, old, ClusterView(), NOW)
    return verdict.refusals, [warning for warning in verdict.warnings if "spec.config" in warning]


@pytest.mark.parametrize(
    ("name", "ending"),
    [
        ("retention.ms", "a topic setting, which brokers ignore: set log.retention.ms instead"),
        ("segment.ms", "a topic setting, which brokers ignore: set log.roll.ms instead"),
        ("max.message.bytes", "a topic setting, which brokers ignore: set message.max.bytes instead"),
        ("remote.storage.enable", "remove it, and set it on the Topic objects that need it"),
        ("max.request.size", "set it in your clients, or set message.max.bytes for the brokers"),
        ("auto.offset.reset", "a client setting, which brokers ignore: remove it, and set it in your clients"),
    ],
)
def test_a_new_cluster_with_a_topic_or_client_setting_is_rejected_with_what_to_set(name, ending):
    [refusal], _ = review(make_cluster({name: "1"}))
    assert refusal.startswith(f"{name} in spec.config is ")
    assert refusal.endswith(ending)


@pytest.mark.parametrize("version", KAFKA_VERSIONS)
def test_broker_settings_pass_although_topics_or_clients_have_the_same_names(version):
    shared = ["min.insync.replicas", "compression.type", "request.timeout.ms", "fetch.max.bytes"]
    of_plugins = ["rsm.config.chunk.size", "config.providers.file.class"]
    config = dict.fromkeys([*DYNAMIC_KEYS, *shared, *of_plugins], "1") | static_defaults(3)
    assert review(make_cluster(config, version=version)) == ([], [])


def test_every_name_that_a_rejection_recommends_is_a_broker_setting():
    names = load_setting_names()
    synonyms = {setting.synonyms[0] for setting in load_definitions().values() if setting.synonyms}
    assert {*synonyms, *CLIENT_COUNTERPARTS.values()} <= names.of_brokers.keys()
    assert CLIENT_COUNTERPARTS.keys() <= names.of_clients


def test_a_stored_setting_causes_a_warning_until_its_value_changes():
    old = make_cluster({"retention.ms": 1000})
    assert review(old, old) == ([], [RETENTION])
    assert review(make_cluster({"retention.ms": "1000", "num.partitions": "6"}), old) == ([], [RETENTION])
    assert review(make_cluster({"retention.ms": "2000"}), old)[0] == [RETENTION]
    [refusal], _ = review(make_cluster({"retention.ms": 1000, "segment.ms": "1"}), old)
    assert refusal.startswith("segment.ms ")


def test_a_stored_setting_remains_in_the_nodes_files_so_that_no_node_restarts():
    assert static_config({"retention.ms": "1000"}) == {"retention.ms": "1000"}


@pytest.mark.parametrize(
    ("name", "ending"),
    [
        ("cruise.control.metrics.topic", "only if a plugin reads it"),
        ("message.format.version", "only if a plugin reads it"),
        ("log.retention.byte", "only if a plugin reads it. You may have meant log.retention.bytes"),
    ],
)
def test_an_unknown_name_causes_only_a_warning(name, ending):
    refusals, [warning] = review(make_cluster({name: "1"}, version="4.4.0"))
    assert refusals == []
    assert warning.startswith(f"{name} in spec.config isn't a broker setting in Kafka 4.4.0")
    assert warning.endswith(ending)


def test_a_broker_setting_of_a_later_version_causes_a_warning_although_topics_have_it_too():
    config = {"max.decompressed.message.bytes": "1"}
    warning = (
        "max.decompressed.message.bytes in spec.config has no effect in Kafka 4.3.1: remove it, or run Kafka 4.3.2"
    )
    assert review(make_cluster(config, version="4.3.1")) == ([], [warning])
    assert review(make_cluster(config, version="4.4.0")) == ([], [])


def test_the_ready_condition_reports_stored_settings_but_not_those_of_plugins():
    def read_message(*names):
        [ready] = ready_conditions(parse(make_cluster(dict.fromkeys(names, "1"))), NOW, "3 nodes are ready")
        return ready.message

    assert read_message("cruise.control.metrics.topic") == "3 nodes are ready"
    assert read_message("retention.ms") == f"3 nodes are ready; {RETENTION}"
    assert "which brokers ignore: acks, retention.ms. To see" in read_message("retention.ms", "acks")


def test_the_doctor_has_a_note_on_each_name():
    cluster = make_cluster({"retention.ms": "1", "cruise.control.metrics.topic": "x", "num.partitions": "6"})
    findings = diagnose_cluster(ClusterFacts(key=key_of(cluster), cluster=cluster), NOW)
    notes = {finding.reason: finding.what for finding in findings if finding.severity is Severity.NOTE}
    assert notes["IgnoredSetting"] == RETENTION
    assert notes["UnknownSetting"].startswith("cruise.control.metrics.topic ")


@pytest.mark.parametrize(
    "name", ["inter.broker.protocol.version", "node.id", "listener.name.tls.max.connections", "sasl.mechanism"]
)
def test_the_rejection_of_a_setting_that_sluice_manages_identifies_the_key(name):
    config = {"num.partitions": "6", name: "1", "controller.quorum.fetch.timeout.ms": "2000"}
    stored, _ = apply_crd(make_cluster(config))
    [fault] = find_broken_rules(stored, None)
    assert fault.message.startswith(f"config contains a setting that Sluice manages itself: remove {name} (use ")
    assert find_misplaced_settings(config) == {}
