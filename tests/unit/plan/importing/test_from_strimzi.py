"""Strimzi's manifests become ours, and nothing is dropped without a word."""

from __future__ import annotations

from typing import Any

from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.from_strimzi import convert


def converted(kind: str, spec: dict[str, Any], **metadata: Any) -> Conversion:
    body = {"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": {"name": "shop", **metadata}, "spec": spec}
    return convert([{"kind": "List", "items": [body]}, None], "shared", None)


def test_a_topic() -> None:
    config = {"retention.ms": 7200000, "cleanup.policy": ["compact", "delete"], "preallocate": True, "x": "1e3"}
    marks = {"strimzi.io/cluster": "my", "team": "shop"}
    found = converted("KafkaTopic", {"topicName": "Shop", "partitions": 3, "config": config}, labels=marks)
    (manifest,) = found.manifests
    assert manifest["metadata"] == {"name": "shop", "labels": {"team": "shop"}}
    assert manifest["spec"] == {
        "clusterRef": {"name": "shared"},
        "topicName": "Shop",
        "partitions": 3,
        "config": {"retention.ms": "7200000", "cleanup.policy": "compact,delete", "preallocate": "true", "x": "1e3"},
    }
    assert not (found.left_out)
    assert not (found.notes)


def test_a_whole_number_that_yaml_has_read_as_a_decimal_one_is_written_whole() -> None:
    (manifest,) = converted("KafkaTopic", {"config": {"retention.ms": 6.048e8, "ratio": 0.5}}).manifests
    assert manifest["spec"]["config"] == {"retention.ms": "604800000", "ratio": "0.5"}


def test_a_user_and_every_field_without_a_counterpart() -> None:
    acls = [
        {"resource": {"type": "transactionalId", "name": "t-", "patternType": "prefix"}, "operation": "Write"},
        {"resource": {"type": "cluster"}, "type": "deny", "operations": ["Alter"], "host": "10.0.0.1"},
    ]
    secret = {"valueFrom": {"secretKeyRef": {"name": "mine", "key": "password"}}}
    spec = {
        "authentication": {"type": "scram-sha-512", "password": secret},
        "authorization": {"type": "simple", "acls": acls},
        "quotas": {"producerByteRate": 1, "controllerMutationRate": 2},
        "template": {},
    }
    found = converted("KafkaUser", spec)
    assert found.manifests[0]["spec"] == {
        "clusterRef": {"name": "shared"},
        "authentication": "SCRAM-SHA-512",
        "acls": [
            {"resource": "TransactionalId", "name": "t-", "pattern": "Prefixed", "operations": ["Write"]},
            {"resource": "Cluster", "operations": ["Alter"], "permission": "Deny", "host": "10.0.0.1"},
        ],
        "quotas": {"producerByteRate": 1},
    }
    assert {line.split()[2] for line in found.left_out} == {
        "spec.template",
        "spec.authentication.password",
        "spec.quotas.controllerMutationRate",
    }


def test_a_paused_object_stays_paused() -> None:
    found = converted("KafkaTopic", {}, annotations={"strimzi.io/managed": "false"})
    assert found.manifests[0]["metadata"]["annotations"] == {"sluice.dev/paused": "true"}


def test_other_kinds_and_what_cant_be_read_are_named() -> None:
    for kind, spec, why in (
        ("Kafka", {}, "only Strimzi's"),
        ("KafkaUser", {"authorization": {"type": "opa"}}, "opa"),
        ("KafkaUser", {"authentication": "tls"}, "isn't an object"),
        ("KafkaTopic", {"topicName": 83}, "put it in quotes"),
        ("KafkaTopic", {"partitions": "many"}, "spec.partitions"),
    ):
        found = converted(kind, spec)
        assert not found.manifests
        assert why in found.left_out[-1]


def test_what_the_api_server_would_refuse_is_left_out_and_named() -> None:
    own = converted("KafkaTopic", {"topicName": "__consumer_offsets", "partitions": 50})
    assert not own.manifests
    assert own.skipped == ["KafkaTopic shop: reserved for Kafka or Sluice"]

    config = {"min.insync.replicas": 2, "unclean.leader.election.enable": True, "retention.ms": 1}
    topic = converted("KafkaTopic", {"replicas": 1, "config": config})
    assert topic.manifests[0]["spec"]["config"] == {"retention.ms": "1"}
    assert len(topic.left_out) == 2

    acls = [
        {"resource": {"type": "topic", "name": "orders-*"}, "operations": ["Read"]},
        {"resource": {"type": "group", "name": "shop"}, "operations": ["Read", "Write"]},
    ]
    user = converted("KafkaUser", {"authorization": {"type": "simple", "acls": acls}})
    assert user.manifests[0]["spec"]["acls"] == [{"resource": "Group", "name": "shop", "operations": ["Read"]}]
    assert [word in line for word, line in zip(("orders-*", "Write"), user.left_out, strict=True)] == [True, True]


def test_topics_of_several_kafkas_dont_end_up_in_one() -> None:
    objects = [
        {
            "apiVersion": "kafka.strimzi.io/v1",
            "kind": "KafkaTopic",
            "metadata": {"name": name, "labels": {"strimzi.io/cluster": name}},
        }
        for name in ("shop", "test")
    ]
    found = convert(objects, "shared", None)
    assert not found.manifests
    assert "-l strimzi.io/cluster=shop" in found.left_out[0]
    assert len(convert(objects[:1], "shared", None).manifests) == 1


def test_no_spelling_of_deny_allows() -> None:
    def with_type(word: str) -> Conversion:
        acls = [{"resource": {"type": "topic", "name": "orders"}, "type": word, "operations": ["Read"]}]
        spec = {"authentication": {"type": "tls"}, "authorization": {"type": "simple", "acls": acls}}
        return converted("KafkaUser", spec)

    assert with_type("Deny").manifests[0]["spec"]["acls"][0]["permission"] == "Deny"
    assert not with_type("denied").manifests
