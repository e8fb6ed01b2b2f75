"""Strimzi's manifests become ours, and nothing is dropped without a word."""

from typing import Any

import pytest

from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.from_strimzi import convert_strimzi


def converted(kind: str, spec: dict[str, Any], **metadata: Any) -> Conversion:
    body = {"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": {"name": "shop", **metadata}, "spec": spec}
    return convert_strimzi([{"kind": "List", "items": [body]}, None], "shared", None)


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
    assert [note.partition(" for a new topic")[0].partition(" in Apache")[0] for note in found.notes] == [
        "KafkaTopic shop: spec.replicas isn't set, so Sluice uses 3",
        "KafkaTopic shop: in a cluster that Sluice runs, the Topic will be rejected until you correct spec.config:"
        " x isn't a topic setting",
    ]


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
        "passwordSecretRef": {"name": "mine", "key": "password"},
        "acls": [
            {"resource": "TransactionalId", "name": "t-", "pattern": "Prefixed", "operations": ["Write"]},
            {"resource": "Cluster", "operations": ["Alter"], "permission": "Deny", "host": "10.0.0.1"},
        ],
        "quotas": {"producerByteRate": 1},
    }
    assert {line.split()[2] for line in found.left_out} == {
        "spec.template",
        "spec.quotas.controllerMutationRate",
    }


def test_a_paused_object_stays_paused() -> None:
    found = converted("KafkaTopic", {}, annotations={"strimzi.io/managed": "false"})
    assert found.manifests[0]["metadata"]["annotations"] == {"sluice.dev/paused": "true"}


def test_what_cant_be_read_is_named() -> None:
    for kind, spec, why in (
        ("Kafkatopic", {}, "converts the kinds KafkaTopic and KafkaUser"),
        ("KafkaTopic", {"config": [{"retention.ms": 1}]}, "spec.config is a list"),
        ("KafkaTopic", {"replicas": True}, "set a whole number"),
        ("KafkaTopic", {"config": {"retention.ms": "{{ .Values.ms }}"}}, "Render it first"),
        ("KafkaTopic", {"topicName": "${STAGE}-orders"}, "placeholder ${STAGE}"),
        ("KafkaUser", {"authentication": {"type": "scram-sha-512", "password": {}}}, "needs valueFrom.secretKeyRef"),
        ("KafkaUser", {"authorization": {"acls": 1}}, "isn't a list"),
        ("KafkaUser", {"authorization": {"acls": [{"resource": {"type": "topic"}}]}}, "no resource.name"),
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
    assert own.skipped == ["KafkaTopic shop: topic __consumer_offsets is an internal topic"]
    assert converted("KafkaTopic", {"topicName": "__strimzi_store_topic"}).is_complete
    heartbeat = converted("KafkaTopic", {"topicName": "__debezium-heartbeat.shop"})
    assert (heartbeat.manifests, heartbeat.skipped) == ([], [])
    assert "topic __debezium-heartbeat.shop gets no Topic" in heartbeat.left_out[0]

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
    found = convert_strimzi(objects, "shared", None)
    assert not found.manifests
    assert "--strimzi-cluster shop" in found.left_out[0]
    chosen = convert_strimzi(objects, "shared", None, "test")
    assert ([one["metadata"]["name"] for one in chosen.manifests], chosen.left_out) == (["test"], [])
    assert chosen.ignored == ["other Kafka clusters: shop (1)"]
    assert "one of shop, test" in convert_strimzi(objects, "shared", None, "prod").left_out[0]
    assert len(convert_strimzi(objects[:1], "shared", None).manifests) == 1


def test_no_spelling_of_deny_allows() -> None:
    def with_type(word: str) -> Conversion:
        acls = [{"resource": {"type": "topic", "name": "orders"}, "type": word, "operations": ["Read"]}]
        spec = {"authentication": {"type": "tls"}, "authorization": {"type": "simple", "acls": acls}}
        return converted("KafkaUser", spec)

    assert with_type("Deny").manifests[0]["spec"]["acls"][0]["permission"] == "Deny"
    assert not with_type("denied").manifests


def build_topic(name: str = "orders", **parts: Any) -> dict[str, Any]:
    body = {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": {"name": name}}
    return body | {"spec": {"partitions": 4, "replicas": 2}} | parts


def test_other_kinds_are_counted_in_one_line_and_name_no_second_kafka() -> None:
    topic = build_topic(metadata={"name": "orders", "labels": {"strimzi.io/cluster": "main"}})
    connector = build_topic(kind="KafkaConnector", metadata={"labels": {"strimzi.io/cluster": "connect"}})
    found = convert_strimzi([topic, connector, {"kind": "Service"}, {"kind": "Service"}], "shared", None)
    assert (len(found.manifests), found.left_out) == (1, [])
    assert found.ignored == ["other kinds: KafkaConnector (1), Service (2)"]


def test_the_racks_of_a_kafka_are_noted_since_it_is_not_converted() -> None:
    racked = build_topic("main", kind="Kafka", spec={"kafka": {"rack": {"topologyKey": "example.com/rack"}}})
    found = convert_strimzi([build_topic(), racked, build_topic("plain", kind="Kafka")], "shared", None)
    (note,) = found.notes
    assert "set rackTopologyKey: example.com/rack on each node pool, and list the values of that label in zones" in note
    assert not found.left_out


def test_the_kinds_of_event_streams_are_strimzis() -> None:
    metadata = {"name": "orders", "labels": {"eventstreams.ibm.com/cluster": "es"}}
    theirs = build_topic(apiVersion="eventstreams.ibm.com/v1beta2", metadata=metadata)
    assert convert_strimzi([theirs], "shared", None, "es") == convert_strimzi([build_topic()], "shared", None)


def test_numbers_in_quotes_are_numbers_and_an_empty_setting_is_named() -> None:
    config = {"min.insync.replicas": 2, "segment.ms": None, "retention": {"ms": 1}}
    found = converted("KafkaTopic", {"partitions": "4", "replicas": "1", "config": config})
    assert found.manifests[0]["spec"] == {"clusterRef": {"name": "shared"}, "partitions": 4, "replicas": 1}
    assert [line.split()[2] for line in found.left_out] == [f"spec.config.{key}" for key in config]


@pytest.mark.parametrize(
    ("parts", "said"),
    [
        ({"spec": None, "partitions": 4}, "field partitions is in the wrong place"),
        ({"metadata": {"name": "orders", "spec": {}}}, "field metadata.spec is in the wrong place"),
        ({"metadata": "orders"}, "metadata isn't an object"),
        ({"metadata": None}, "metadata.name is missing"),
        ({"metadata": {"name": "Orders"}}, "Kubernetes doesn't allow"),
        ({"metadata": {"name": 1.1}}, "put it in quotes"),
        ({"apiVersion": "kafka.example.com/v1"}, "this object has apiVersion kafka.example.com/v1"),
    ],
)
def test_an_object_of_the_wrong_shape_gets_no_manifest(parts: dict[str, Any], said: str) -> None:
    found = convert_strimzi([build_topic(**parts)], "shared", None)
    assert not found.manifests
    assert said in found.left_out[0]


def test_a_name_gets_one_manifest_or_none() -> None:
    assert convert_strimzi([build_topic(), build_topic()], "shared", None) == convert_strimzi(
        [build_topic()], "shared", None
    )
    for other in (build_topic(spec={"partitions": 8}), build_topic("again", spec={"topicName": "orders"})):
        found = convert_strimzi([build_topic(), other], "shared", None)
        assert (found.manifests, len(found.left_out)) == ([], 2)
    apart = [build_topic(metadata={"name": "orders", "namespace": stage}) for stage in ("test", "live")]
    assert len(convert_strimzi(apart, "shared", None).manifests) == 2


def test_labels_stay_unless_they_name_the_owner_of_the_old_object() -> None:
    labels = {"app.kubernetes.io/name": "till", "app.kubernetes.io/instance": "old", "version": 1.1}
    annotations = {"argocd.argoproj.io/sync-wave": "2", "meta.helm.sh/release-name": "old"}
    found = converted("KafkaUser", {}, labels=labels, annotations=annotations)
    assert found.manifests[0]["metadata"] == {
        "name": "shop",
        "labels": {"app.kubernetes.io/name": "till"},
        "annotations": {"argocd.argoproj.io/sync-wave": "2"},
    }
    assert found.notes[0].endswith("app.kubernetes.io/instance, meta.helm.sh/release-name")
    assert "version in metadata.labels isn't a string" in found.left_out[0]


def test_a_certificates_validity_becomes_lifetime_and_overlap() -> None:
    found = converted("KafkaUser", {"authentication": {"type": "tls", "validityDays": 60, "renewalDays": 10}})
    assert found.manifests[0]["spec"]["keys"] == {"certificateLifetime": "50d", "maxOverlap": "10d"}
    found = converted("KafkaUser", {"authentication": {"type": "tls", "validityDays": 900, "renewalDays": 10}})
    assert "set keys.certificateLifetime" in found.left_out[0]


def test_sluice_gets_another_secret_if_its_own_would_be_the_one_with_the_password() -> None:
    password = {"valueFrom": {"secretKeyRef": {"name": "shop-kafka", "key": "pw"}}}
    found = converted("KafkaUser", {"authentication": {"type": "scram-sha-512", "password": password}})
    assert found.manifests[0]["spec"]["secretName"] == "shop-client"


def build_user(name: str, namespace: str, **spec: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": namespace, "labels": {"strimzi.io/cluster": "my-cluster"}}
    return {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaUser", "metadata": metadata, "spec": spec}


def test_a_field_that_only_the_second_of_two_copies_has_is_named_once() -> None:
    limited = build_user("shop", "prod", quotas={"controllerMutationRate": 2})
    found = convert_strimzi([build_user("shop", "prod"), limited, limited], "shared", None)
    assert len(found.manifests) == 1
    (line,) = found.left_out
    assert line.startswith(
        "KafkaUser shop: spec.quotas.controllerMutationRate has no equivalent in Sluice. To restrict"
    )


def test_objects_of_several_namespaces_are_not_given_to_one_cluster_without_a_word() -> None:
    users = [build_user("tester", "dev"), build_user("shop", "prod")]
    (note,) = convert_strimzi(users, "shared", "kafka").notes
    assert "namespaces dev, prod" in note
    assert not convert_strimzi(users, "shared", None).notes
    assert not convert_strimzi(users[1:], "shared", "kafka").notes


def test_a_setting_that_admission_would_refuse_stays_and_is_named() -> None:
    config = {"retention.bytes": "1GB", "min.insync.replicas": "two", "unclean.leader.election.enable": "False"}
    found = converted("KafkaTopic", {"partitions": 1, "replicas": 3, "config": config})
    assert found.manifests[0]["spec"]["config"].keys() == {"retention.bytes", "unclean.leader.election.enable"}
    assert found.left_out == ["KafkaTopic shop: spec.config.min.insync.replicas two: set a whole number, at least 1"]
    (note,) = found.notes
    assert "the Topic will be rejected until you correct spec.config: retention.bytes can't be" in note


@pytest.mark.parametrize("host", [10, 10.1, ["10.0.0.1"], {"ip": "10.0.0.1"}])
def test_a_host_that_is_no_text_is_named(host: object) -> None:
    acl = {"resource": {"type": "cluster"}, "operations": ["Describe"], "host": host}
    found = converted("KafkaUser", {"authorization": {"acls": [acl]}})
    assert (found.manifests, "the host of an ACL" in found.left_out[0]) == ([], True)


def test_namespaces_that_share_a_cluster_cannot_both_have_a_topic() -> None:
    bodies = [
        {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": {"name": "orders", "namespace": one}}
        for one in ("test", "live")
    ]
    found = convert_strimzi(bodies, "shared", None, home="kafka")
    assert (found.manifests, "the name orders in Kafka" in found.left_out[0]) == ([], True)
    assert found.notes[0].startswith("the objects from namespaces live, test all refer to the same cluster")
