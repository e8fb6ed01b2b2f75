"""A converted Strimzi cluster treats its clients as the old one did, and the report names everything else."""

from typing import Any

import pytest
import yaml

from sluice.cli.printing import format_documents
from sluice.plan.admission.manifest_check import store_manifest
from sluice.plan.cluster.config.broker_config import dynamic_config, static_defaults
from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.strimzi_cluster.repository import convert_repository
from sluice.plan.importing.strimzi_fields import UnconvertibleError
from tests.unit.plan.importing.strimzi_objects import (
    DISK,
    MUTUAL,
    PLAIN,
    READING,
    SIMPLE,
    build_kafka,
    build_object,
    build_pool,
    build_user,
)


def convert(*documents: Any) -> Conversion:
    result = convert_repository(documents, "main", None)
    for manifest in result.manifests:
        assert store_manifest(manifest)[1] == []
    return result


def find_spec(result: Conversion, name: str = "main") -> dict[str, Any]:
    (spec,) = [body["spec"] for body in result.manifests if body["metadata"]["name"] == name]
    return dict(spec)


def has_line(lines: list[str], *texts: str) -> bool:
    return any(all(text in line for text in texts) for line in lines)


def list_allowed(spec: dict[str, Any]) -> dict[str, list[str]]:
    return {acl["resource"]: acl["operations"] for acl in spec.get("acls", ()) if "permission" not in acl}


EVERYTHING = {
    "Topic": ["All"],
    "Group": ["All"],
    "TransactionalId": ["All"],
    "Cluster": ["Describe", "DescribeConfigs", "IdempotentWrite"],
}


def test_clients_keep_their_ports_logins_address_and_certificates() -> None:
    peers = [{"podSelector": {"matchLabels": {"app": "desk"}}}]
    scram = PLAIN | {"name": "scram", "port": 9095, "authentication": {"type": "scram-sha-512"}}
    result = convert(build_kafka(listeners=[PLAIN | {"networkPolicyPeers": peers}, MUTUAL, scram]), build_pool())
    spec = find_spec(result)
    inside = {"type": "ClusterIP"}
    anonymous = {"authentication": "None", "user": "anonymous-main", "clientPeers": peers}
    assert spec["listeners"] == [
        {"name": "plain", "port": 9092, **inside, "tls": False, **anonymous},
        {"name": "mutual", "port": 9093, **inside, "authentication": "TLS"},
        {"name": "scram", "port": 9095, **inside, "tls": False, "authentication": "SCRAM-SHA-512"},
    ]
    assert spec["bootstrapServices"] == [{"name": "library-kafka-bootstrap"}]
    assert spec["keys"] == {
        field: {"secretName": secret, "caSecretRef": {"name": f"{secret}-cert", "key": "ca.crt"}}
        for field, secret in (("ca", "library-cluster-ca"), ("clientsCa", "library-clients-ca"))
    }
    assert result.is_complete
    assert "clientsStoppedFor" in result.precautions[0]


def test_a_cluster_without_a_secure_listener_gets_one_for_the_workers() -> None:
    spec = find_spec(convert(build_kafka(listeners=[PLAIN, PLAIN | {"name": "2nd", "port": 9093}]), build_pool()))
    assert [(one["name"], one["port"]) for one in spec["listeners"]] == [
        ("plain", 9092),
        ("l2nd", 9093),
        ("sluice", 9094),
    ]
    assert spec["keys"] == {}


def test_the_listeners_of_the_oldest_api_version_have_fixed_ports() -> None:
    listeners = {"plain": {}, "tls": {"authentication": {"type": "tls"}}, "external": {"type": "loadbalancer"}}
    spec = find_spec(convert(build_kafka(listeners=listeners), build_pool()))
    assert [(one["port"], one.get("tls", True), one["authentication"]) for one in spec["listeners"]] == [
        (9092, False, "None"),
        (9093, True, "TLS"),
        (9094, True, "None"),
    ]


def test_a_load_balancer_stays_private_but_takes_no_address_of_the_old_cluster() -> None:
    private = {"service.beta.kubernetes.io/azure-load-balancer-internal": "true"}
    named = {"external-dns.alpha.kubernetes.io/hostname": "kafka.example.com"}
    configuration = {
        "class": "example.com/edge",
        "loadBalancerSourceRanges": ["192.0.2.0/24"],
        "bootstrap": {"annotations": private | named, "loadBalancerIP": "192.0.2.9"},
        "advertisedHostTemplate": "b{nodeId}.example.com",
    }
    outside = PLAIN | {"type": "loadbalancer", "configuration": configuration}
    result = convert(build_kafka(listeners=[outside]), build_pool())
    listener = find_spec(result)["listeners"][0]
    assert (listener["annotations"], listener["loadBalancerClass"]) == (private, "example.com/edge")
    assert listener["loadBalancerSourceRanges"] == ["192.0.2.0/24"]
    assert listener.keys().isdisjoint({"advertisedHost", "allowExternalAccess"})
    for field in ("external-dns", "bootstrap.loadBalancerIP", "advertisedHostTemplate"):
        assert has_line(result.stops, field)
    assert "bootstrapServices" not in find_spec(result)


def test_a_node_port_listener_keeps_its_host_but_not_the_ports_that_strimzi_occupies() -> None:
    brokers = [{"broker": id_, "advertisedHost": "edge.example.com", "nodePort": 30500 + id_} for id_ in (0, 1)]
    outside = MUTUAL | {"type": "nodeport", "configuration": {"brokers": brokers}}
    result = convert(build_kafka(listeners=[outside]), build_pool())
    listener = find_spec(result)["listeners"][0]
    assert (listener["advertisedHost"], "nodePorts" in listener) == ("edge.example.com", False)
    assert has_line(result.stops, "brokers.0.nodePort", "brokers.1.nodePort", "set the listener's nodePorts")


@pytest.mark.parametrize(
    ("change", "advice"),
    [
        ({"type": "route"}, '"type": "TLSRoute"'),
        ({"type": "ingress"}, "with type LoadBalancer"),
        ({"type": "tlsroute"}, "deleted those routes"),
        ({"type": "nodeport"}, "advertisedHost"),
        ({"authentication": {"type": "oauth", "clientId": "desk"}}, "authentication: OIDC"),
    ],
)
def test_a_listener_that_cannot_be_written_is_reported_first(change: dict[str, Any], advice: str) -> None:
    result = convert(build_kafka(listeners=[MUTUAL, MUTUAL | {"name": "far", "port": 9094} | change]), build_pool())
    assert [listener["name"] for listener in find_spec(result)["listeners"]] == ["mutual"]
    assert has_line(result.stops, "spec.kafka.listeners.1:", advice)
    assert not result.left_out


def test_without_an_authorizer_everybody_may_do_everything_but_change_the_cluster() -> None:
    result = convert(build_kafka(), build_pool(), build_user("desk", "scram-sha-512"))
    assert list_allowed(find_spec(result, "desk")) == EVERYTHING
    assert list_allowed(find_spec(result, "anonymous-main")) == EVERYTHING
    assert {acl["name"] for acl in find_spec(result, "desk")["acls"] if "permission" in acl} == {"sluice-"}
    assert has_line(result.notes, "KafkaUser desk", "don't start with sluice-")
    assert has_line(result.notes, "User anonymous-main", "don't start with sluice-", "__consumer_offsets")
    assert result.is_complete


def test_without_an_authorizer_users_with_acls_get_only_those_and_are_all_reported_as_rejected() -> None:
    readers = [build_user(f"desk{number}", "scram-sha-512", authorization=READING) for number in range(7)]
    empty = build_user("van", "tls", authorization=SIMPLE)
    result = convert(build_kafka(), build_pool(), *readers, empty, build_user("boss", "tls"))
    assert find_spec(result, "desk0")["acls"] == [{"resource": "Topic", "name": "loans", "operations": ["Read"]}]
    assert "acls" not in find_spec(result, "van")
    (line,) = result.rejections
    assert has_line([line], "KafkaUser desk6, KafkaUser van: Strimzi rejects", "Secret may be missing")
    assert "boss" not in line
    assert not has_line(result.notes, "desk0", "everything")


def test_a_super_user_keeps_all_rights_although_its_kafkauser_has_acls() -> None:
    kafka = build_kafka(authorization=SIMPLE | {"superUsers": ["CN=boss"]})
    result = convert(kafka, build_pool(), build_user("boss", "tls", authorization=READING))
    assert list_allowed(find_spec(result, "boss")) == EVERYTHING
    assert has_line(result.left_out, "KafkaUser boss: spec.authorization", "super user")
    assert not result.rejections


def test_an_annotation_that_strimzi_reads_only_on_topics_does_not_pause_a_user() -> None:
    unmanaged = {"annotations": {"strimzi.io/managed": "false"}}
    topic, user = (
        build_object("KafkaTopic", "loans", {}, **unmanaged),
        build_object("KafkaUser", "van", {}, **unmanaged),
    )
    result = convert(build_kafka(), build_pool(), topic, user)
    assert [body["metadata"]["name"] for body in result.manifests if "annotations" in body["metadata"]] == ["loans"]


@pytest.mark.parametrize(
    ("resources", "options", "heap"),
    [
        ({}, {}, "1g"),
        ({"requests": {"memory": "1Gi"}, "limits": {"cpu": 2}}, {}, "1g"),
        ({"requests": {"memory": "3Gi"}}, {}, "1536m"),
        ({"requests": {"memory": "32Gi"}}, {}, "5g"),
        ({}, {"-Xms": "8G"}, "8g"),
        ({"limits": {"memory": "8Gi"}}, {"-Xms": "6g"}, "6g"),
        ({"limits": {"memory": "32Gi"}}, {"-Xms": "8g"}, "8g"),
        ({"limits": {"memory": "8Gi"}}, {"-XX": {"MaxRAMPercentage": "75.0", "InitialRAMPercentage": 10}}, "6g"),
    ],
)
def test_a_heap_that_sluices_default_would_shrink_is_written_and_reported(
    resources: dict[str, Any], options: dict[str, Any], heap: str
) -> None:
    result = convert(build_kafka(), build_pool(resources=resources, jvmOptions=options))
    assert find_spec(result)["nodePools"][0]["jvm"] == {"heap": heap}
    assert has_line(result.notes, f"pool mixed: jvm.heap is {heap},")
    assert result.is_complete


@pytest.mark.parametrize(
    ("pool", "jvm"),
    [
        ({"resources": {"limits": {"memory": "4Gi"}}, "jvmOptions": {"-Xms": "1g"}}, None),
        ({"jvmOptions": {"-Xms": "128m", "-Xmx": "256m"}}, {"heap": "256m"}),
    ],
)
def test_a_memory_limit_or_xmx_decides_the_heap_and_xms_and_probes_are_ignored(pool: dict[str, Any], jvm: Any) -> None:
    probe = {"initialDelaySeconds": 15}
    result = convert(build_kafka(livenessProbe=probe, readinessProbe=probe), build_pool(**pool))
    assert find_spec(result)["nodePools"][0].get("jvm") == jvm
    assert not has_line(result.notes, "jvm.heap")
    assert has_line(result.ignored, "spec.jvmOptions.-Xms")
    assert has_line(result.ignored, "spec.kafka.livenessProbe, spec.kafka.readinessProbe")
    assert result.is_complete


def test_with_an_authorizer_only_super_users_may_do_everything() -> None:
    supers = ["CN=boss", "desk", "CN=auditor", "night", "CN=far,O=Example"]
    users = [build_user("boss", "tls"), build_user("desk", "tls", authorization=READING)]
    result = convert(build_kafka(authorization=SIMPLE | {"superUsers": supers}), build_pool(), *users)
    for name in ("boss", "auditor", "night"):
        assert list_allowed(find_spec(result, name)) == EVERYTHING
    assert find_spec(result, "auditor")["authentication"] == "External"
    assert list_allowed(find_spec(result, "desk")) == {"Topic": ["Read"]}, "its principal was CN=desk"
    assert list_allowed(find_spec(result, "anonymous-main")) == {}
    for text in ("User:ANONYMOUS", "super user desk", "super user night", "super user CN=far,O=Example"):
        assert has_line(result.stops, text)


def test_anonymous_clients_that_were_super_users_keep_their_access() -> None:
    result = convert(build_kafka(authorization=SIMPLE | {"superUsers": ["ANONYMOUS"]}), build_pool())
    assert list_allowed(find_spec(result, "anonymous-main")) == EVERYTHING
    assert not result.stops


def test_another_authorizer_grants_nothing() -> None:
    kafka = build_kafka(authorization={"type": "opa", "url": "http://opa"})
    result = convert(kafka, build_pool(), build_user("desk", "tls"))
    assert list_allowed(find_spec(result, "desk")) == {}
    assert has_line(result.stops, "spec.kafka.authorization.type, spec.kafka.authorization.url")


def test_users_keep_the_credentials_in_strimzis_secrets() -> None:
    quotas = {"type": "kafka", "producerByteRate": 5, "consumerByteRate": 6}
    kafka = build_kafka(beside={"entityOperator": {"userOperator": {"secretPrefix": "lib-"}}}, quotas=quotas)
    short = build_object("KafkaUser", "van", {"authentication": {"type": "tls", "validityDays": 30, "renewalDays": 5}})
    desk = build_user("desk", "scram-sha-512", quotas={"producerByteRate": 9})
    result = convert(kafka, build_pool(), desk, short, build_user("partner", "tls-external"))
    assert find_spec(result, "desk")["passwordSecretRef"] == {"name": "lib-desk", "key": "password"}
    assert find_spec(result, "desk")["quotas"] == {"producerByteRate": 9, "consumerByteRate": 6}
    assert find_spec(result, "van").keys() == {"clusterRef", "authentication", "strimziKeys", "acls", "quotas"}
    assert has_line(result.left_out, "KafkaUser van: spec.authentication.validityDays")
    assert find_spec(result, "partner").keys() == {"clusterRef", "authentication", "acls", "quotas"}


def test_sluices_secret_never_has_the_name_of_one_of_strimzis() -> None:
    result = convert(build_kafka(), build_pool(), build_user("desk", "tls"), build_user("desk-kafka", "tls"))
    assert find_spec(result, "desk")["secretName"] == "desk-client"


def test_a_user_that_the_new_cluster_would_not_have_is_reported_first() -> None:
    paused = build_user("van", "tls")
    paused["metadata"]["annotations"] = {"strimzi.io/pause-reconciliation": "true"}
    result = convert(build_kafka(), build_pool(), build_user("desk", "kerberos"), paused)
    assert has_line(result.stops, "KafkaUser desk has no User")
    assert has_line(result.stops, "User van is paused")


def test_a_user_without_a_listener_for_its_login_is_reported() -> None:
    result = convert(build_kafka(), build_pool(), build_user("desk", "scram-sha-512"), build_user("van", "tls"))
    assert [note for note in result.notes if "Ready" in note] == [
        "User desk won't be Ready until you add a listener with authentication SCRAM-SHA-512"
    ]


def test_each_default_of_sluices_that_clients_notice_is_replaced_by_strimzis() -> None:
    config = find_spec(convert(build_kafka(), build_pool()))["config"]
    assert config == {
        "auto.create.topics.enable": "true",
        "default.replication.factor": "1",
        "min.insync.replicas": "1",
        "num.partitions": "1",
        "offsets.retention.minutes": "10080",
    }
    others = (static_defaults(3) | dynamic_config({}, 3)).keys() - config.keys()
    unnoticed = ("controller.", "replica.fetch.", "socket.")
    same_as_kafkas = ("offsets.topic.", "share.coordinator.", "transaction.state.", "unclean.")
    assert all(key.startswith((*unnoticed, *same_as_kafkas)) for key in others)


def test_a_topic_with_sluices_prefix_is_reported_first_and_one_of_kafkas_is_skipped() -> None:
    gates = build_object("KafkaTopic", "gates", {"topicName": "sluice-gates"})
    offsets = build_object("KafkaTopic", "offsets", {"topicName": "__consumer_offsets"})
    result = convert(build_kafka(), build_pool(), gates, offsets)
    assert has_line(result.stops, "KafkaTopic gates: topic sluice-gates", "another name")
    assert result.skipped == ["KafkaTopic offsets: topic __consumer_offsets is an internal topic"]
    assert not any(body["kind"] == "Topic" for body in result.manifests)


@pytest.mark.parametrize(
    ("field", "texts"),
    [
        ("clientsCa", ("Secret library-clients-ca has", "remove keys.clientsCa", "ca.crt in Secret main-clients-ca")),
        ("clusterCa", ("Secret library-cluster-ca has", "remove keys.ca,")),
    ],
)
def test_a_ca_whose_key_strimzi_may_not_have_is_reported_first(field: str, texts: tuple[str, ...]) -> None:
    provided = {field: {"generateCertificateAuthority": False}}
    result = convert(build_kafka(beside=provided), build_pool())
    assert has_line(result.stops, f"spec.{field}.generateCertificateAuthority", *texts)
    assert not convert(build_kafka(beside=provided, listeners=[PLAIN]), build_pool()).stops
    assert not convert(build_kafka(beside={field: {"generateCertificateAuthority": True}}), build_pool()).stops


def test_a_cluster_that_deletes_no_topics_is_told_that_a_standby_has_to() -> None:
    result = convert(build_kafka(config={"delete.topic.enable": False}), build_pool())
    assert find_spec(result)["config"]["delete.topic.enable"] == "false"
    assert has_line(result.precautions, "delete.topic.enable=false", "after the switchover")
    allowing = convert(build_kafka(config={"delete.topic.enable": True}), build_pool())
    assert not has_line(allowing.precautions, "delete.topic.enable")


def test_topics_get_the_old_brokers_defaults() -> None:
    topic = build_object("KafkaTopic", "loans", {})
    result = convert(build_kafka(config={"num.partitions": 8}), build_pool(), topic)
    assert find_spec(result, "loans") == {"clusterRef": {"name": "main"}, "partitions": 8, "replicas": 1}


def test_settings_are_kept_unless_the_new_brokers_cannot_use_them() -> None:
    unusable = {
        "inter.broker.protocol.version": "3.7",
        "ssl.protocol": "TLSv1.3",
        "log.retension.ms": 5,
        "create.topic.policy.class.name": "com.example.Policy",
        "log.roll.ms": "${env:ROLL}",
        "allow.everyone.if.no.acl.found": True,
    }
    usable = {"message.max.bytes": 2.0e6, "transaction.state.log.replication.factor": 1}
    result = convert(build_kafka(version="3.7.1", config=usable | unusable), build_pool())
    spec = find_spec(result)
    assert (spec["config"]["message.max.bytes"], spec["config"]["transaction.state.log.min.isr"]) == ("2000000", "1")
    assert spec["config"]["log.message.timestamp.after.max.ms"] == str(2**63 - 1)
    assert spec["config"].keys().isdisjoint(unusable)
    for key in unusable:
        assert has_line([*result.stops, *result.left_out, *result.ignored], f"spec.kafka.config.{key}")
    assert "version" not in spec
    assert has_line(result.precautions, "older than Kafka 2.1")
    assert find_spec(convert(build_kafka(version="4.3.1"), build_pool()))["version"] == "4.3.1"


@pytest.mark.parametrize(("key", "value"), [("cordoned.log.dirs", "*"), ("log.dir.failure.timeout.ms", 1)])
def test_a_setting_that_strimzi_ignores_does_not_take_effect_in_the_new_cluster(key: str, value: object) -> None:
    result = convert(build_kafka(config={key: value}), build_pool())
    assert key not in find_spec(result)["config"]
    assert has_line(result.ignored, f"spec.kafka.config.{key}", "Strimzi ignores")


def test_inline_log_levels_are_converted_in_both_notations() -> None:
    loggers = {
        "rootLogger.level": "warn",
        "log4j.logger.kafka.log": "DEBUG",
        "logger.acl.name": "kafka.authorizer.logger",
        "logger.acl.level": "TRACE",
        "appender.console.type": "Console",
    }
    result = convert(build_kafka(logging={"type": "inline", "loggers": loggers}), build_pool())
    levels = {"root": "WARN", "kafka.log": "DEBUG", "kafka.authorizer.logger": "TRACE"}
    assert find_spec(result)["logging"] == {"levels": levels}
    assert has_line(result.left_out, "loggers.appender.console.type")


def test_controllers_take_the_place_of_zookeeper_and_their_number_is_odd() -> None:
    zookeeper = {"replicas": 2, "storage": {"type": "ephemeral"}, "jvmOptions": {"-Xmx": "512m", "-Xms": "512m"}}
    result = convert(build_kafka(beside={"zookeeper": zookeeper}, replicas=4, storage=DISK | {"class": "ssd"}))
    assert find_spec(result)["nodePools"] == [
        {
            "name": "brokers",
            "roles": ["broker"],
            "replicas": 4,
            "storage": {"size": "40Gi", "storageClassName": "ssd"},
            "jvm": {"heap": "1g"},
        },
        {
            "name": "controllers",
            "roles": ["controller"],
            "replicas": 3,
            "storage": {"size": "10Gi"},
            "jvm": {"heap": "512m"},
        },
    ]
    assert not result.left_out


def test_an_even_number_of_mixed_nodes_gets_a_controller_instead_of_a_broker() -> None:
    pools = find_spec(convert(build_kafka(), build_pool(replicas=2)))["nodePools"]
    assert [(pool["roles"], pool["replicas"]) for pool in pools] == [(["controller", "broker"], 2), (["controller"], 1)]


def test_several_disks_become_one_of_their_total_size() -> None:
    volumes = [DISK | {"id": 0, "deleteClaim": True}, DISK | {"id": 1, "size": "1Ti", "deleteClaim": True}]
    result = convert(build_kafka(), build_pool(storage={"type": "jbod", "volumes": volumes}))
    assert find_spec(result)["nodePools"][0]["storage"] == {"size": "1064Gi"}
    assert find_spec(result)["deletionPolicy"] == "Delete"
    assert has_line(result.notes, "volumes.0.deleteClaim", "volumes.1.deleteClaim", "deletionPolicy: Delete")


def test_volumes_are_kept_if_any_of_them_was() -> None:
    passing = build_pool("extra", roles=["broker"], storage=DISK | {"deleteClaim": True})
    result = convert(build_kafka(), build_pool(), passing)
    assert "deletionPolicy" not in find_spec(result)
    assert has_line(result.left_out, "KafkaNodePool extra: spec.storage.deleteClaim")


def test_pools_inherit_from_the_kafka_and_get_names_that_sluice_allows() -> None:
    jvm = {"-XX": {"UseZGC": True, "MaxGCPauseMillis": 9}, "javaSystemProperties": [{"name": "a", "value": "b"}]}
    shared = {"limits": {"memory": "4Gi"}}
    kafka = build_kafka(resources=shared, jvmOptions=jvm)
    long = "brokers-with-fast-disks-"
    pools = [build_pool(), *(build_pool(long + end, roles=["broker"]) for end in "ab"), build_pool("off", replicas=0)]
    pools[1]["spec"]["resources"] = {"limits": {"memory": "8Gi"}}
    result = convert(kafka, *pools)
    converted = find_spec(result)["nodePools"]
    assert [pool["name"] for pool in converted] == ["mixed", "brokers-with-fast-di", "brokers-with-fast-2"]
    assert [pool["resources"]["limits"]["memory"] for pool in converted] == ["4Gi", "8Gi", "4Gi"]
    assert converted[0]["jvm"] == {"options": ["-XX:+UseZGC", "-XX:MaxGCPauseMillis=9", "-Da=b"]}
    assert not any(isinstance(token, yaml.AnchorToken) for token in yaml.scan(format_documents(result.manifests)))


def build_affinity(selector: dict[str, Any]) -> dict[str, Any]:
    term = {"labelSelector": selector, "topologyKey": "kubernetes.io/hostname"}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def test_pods_keep_apart_from_the_new_nodes_and_never_get_strimzis_labels() -> None:
    pod = {
        "metadata": {"labels": {"strimzi.io/name": "library-kafka", "team": "books"}},
        "affinity": build_affinity({"matchLabels": {"strimzi.io/pool-name": "mixed"}}),
        "imagePullSecrets": [{"name": "registry"}],
        "hostAliases": [{"ip": "192.0.2.1"}],
    }
    container = {"env": [{"name": "TZ", "value": "UTC"}, {"name": "KAFKA_OPTS", "value": "-Dx"}]}
    result = convert(build_kafka(template={"pod": pod, "kafkaContainer": container}), build_pool())
    selector = {
        "matchLabels": {"app.kubernetes.io/name": "kafka", "sluice.dev/cluster": "main"},
        "matchExpressions": [{"key": "sluice.dev/pool", "operator": "In", "values": ["mixed"]}],
    }
    assert find_spec(result)["template"] == {
        "labels": {"team": "books"},
        "imagePullSecrets": ["registry"],
        "affinity": build_affinity(selector),
        "env": [{"name": "TZ", "value": "UTC"}],
    }
    assert has_line(result.left_out, "template.pod.hostAliases")
    assert has_line(result.left_out, "kafkaContainer.env.1")


def test_a_rule_about_pods_that_sluice_does_not_have_is_left_out() -> None:
    affinity = build_affinity({"matchLabels": {"strimzi.io/name": "another-kafka"}})
    result = convert(build_kafka(), build_pool(template={"pod": {"affinity": affinity}}))
    assert "template" not in find_spec(result)
    assert has_line(result.left_out, "spec.template.pod.affinity.podAntiAffinity")


def test_zones_come_from_an_affinity_or_are_asked_for() -> None:
    rule = {"key": "example.com/hall", "operator": "In", "values": ["east", "west"]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    kafka = build_kafka(rack={"topologyKey": "example.com/hall"})
    placed = convert(kafka, build_pool(template={"pod": {"affinity": {"nodeAffinity": required}}}))
    pool = find_spec(placed)["nodePools"][0]
    assert (pool["rackTopologyKey"], pool["zones"], placed.left_out) == ("example.com/hall", ["east", "west"], [])
    assert has_line(convert(kafka, build_pool()).left_out, "spec.kafka.rack.topologyKey", "zones")


def test_an_unknown_field_is_named_at_any_depth() -> None:
    kafka = build_kafka(listeners=[MUTUAL | {"configuration": {"bootstrap": {"colour": "red"}}}], novelty={"a": 1})
    result = convert(kafka | {"stray": 1}, build_pool(storage=DISK | {"speed": 3}))
    for path in ("configuration.bootstrap.colour", "spec.kafka.novelty", "stray", "spec.storage.speed"):
        assert has_line(result.left_out, path)


def test_other_objects_are_named() -> None:
    others = [
        build_object("KafkaConnect", "feeds", {}),
        build_object("KafkaNodepool", "typo", {}),
        {"kind": "Template", "metadata": {"name": "bundle"}, "objects": [build_user("desk", "tls")]},
        build_object("KafkaTopic", "lost", {}, of="libary"),
        {"kind": "ConfigMap", "metadata": {"name": "rules"}},
        *({"kind": "Role", "metadata": {"name": name}} for name in "abcd"),
    ]
    result = convert({"kind": "List", "items": [build_kafka(), build_pool(), *others]})
    assert [line.partition(":")[0] for line in result.left_out] == [
        "KafkaConnect feeds",
        "KafkaNodepool typo",
        "Template bundle",
        "KafkaTopic lost",
    ]
    assert "other kinds: ConfigMap rules, Role a, Role b and 2 more" in result.ignored


def test_one_of_several_clusters_is_chosen_with_its_own_pools() -> None:
    documents = [build_kafka(), build_pool(), build_kafka("museum"), build_pool(of="museum", replicas=1)]
    with pytest.raises(UnconvertibleError, match="--strimzi-cluster library"):
        convert(*documents)
    result = convert_repository(documents, "main", None, "museum")
    assert [pool["replicas"] for pool in find_spec(result)["nodePools"]] == [1]
    assert has_line(result.ignored, "Kafka library, KafkaNodePool mixed")


def test_the_cluster_stays_in_strimzis_namespace_and_allows_those_of_its_users() -> None:
    kafka, user = build_kafka(), build_user("desk", "tls")
    kafka["metadata"]["namespace"] = "streams"
    user["metadata"]["namespace"] = "front"
    documents = [kafka, build_pool(), user, build_object("KafkaTopic", "loans", {})]
    result = convert(*documents)
    assert [body["metadata"]["namespace"] for body in result.manifests] == ["streams", "streams", "front", "streams"]
    assert find_spec(result)["allowedNamespaces"] == ["front"]
    assert find_spec(result)["tenants"] == [{"namespace": "front", "allNames": True}]
    assert any("ACLs on the Cluster resource, have to move" in note for note in result.notes)
    assert find_spec(result, "desk")["clusterRef"] == {"name": "main", "namespace": "streams"}
    assert has_line(convert_repository(documents, "library", "far").stops, "Secrets are in streams")


@pytest.mark.parametrize("written", [{}, {"namespace": "front"}])
def test_a_user_stays_with_its_password_in_the_namespace_that_strimzi_watches(written: dict[str, str]) -> None:
    kafka = build_kafka(beside={"entityOperator": {"userOperator": {"watchedNamespace": "front"}}})
    user = build_user("desk", "scram-sha-512")
    user["metadata"] |= written
    result = convert_repository([kafka, build_pool(), user, build_object("KafkaTopic", "loans", {})], "main", "streams")
    assert [body["metadata"]["namespace"] for body in result.manifests] == ["streams", "streams", "front", "streams"]
    assert find_spec(result)["allowedNamespaces"] == ["front"]
    assert result.is_complete


@pytest.mark.parametrize("requested", [None, "prod"])
def test_a_user_of_another_environment_does_not_get_in_without_a_word(requested: str | None) -> None:
    kafka, user = build_kafka(), build_user("tester", "tls")
    kafka["metadata"]["namespace"] = "prod"
    user["metadata"]["namespace"] = "staging"
    result = convert_repository([kafka, build_pool(), user], "main", requested)
    assert has_line(result.rejections, "KafkaUser tester: in namespace staging, but Strimzi watches prod")


def test_the_report_says_that_the_records_and_the_network_policies_need_steps_of_their_own() -> None:
    precautions = convert(build_kafka(), build_pool()).precautions
    assert has_line(precautions, "add restoreFrom before you apply")
    assert has_line(precautions, "NetworkPolicies", "sluice.dev/cluster: main")


def test_a_cluster_that_leaves_its_version_to_an_old_strimzi_keeps_accepting_future_timestamps() -> None:
    result = convert(build_kafka() | {"apiVersion": "kafka.strimzi.io/v1beta2"}, build_pool())
    assert find_spec(result)["config"]["log.message.timestamp.after.max.ms"] == str(2**63 - 1)
    assert has_line(result.precautions, "older than Kafka 2.1")


@pytest.mark.parametrize("name", ["library", "library-cluster", "library-clients", "library-kafka"])
def test_a_name_that_collides_with_strimzis_objects_is_refused(name: str) -> None:
    with pytest.raises(UnconvertibleError, match="Choose another name"):
        convert_repository([build_kafka(), build_pool()], name, None)


@pytest.mark.parametrize(
    ("documents", "said"),
    [
        ([build_pool()], "contains no Kafka object"),
        (
            [
                build_kafka(template={"pod": {"affinity": build_affinity({"matchExpressions": [{"values": 7}]})}}),
                build_pool(),
            ],
            "values isn't a list",
        ),
        ([build_kafka()], "Add the cluster's KafkaNodePools"),
        ([build_kafka(), build_kafka(version="4.0.0"), build_pool()], "kubectl kustomize"),
        ([build_kafka(), build_pool(replicas="many")], "KafkaNodePool mixed: spec.replicas is many"),
        ([build_kafka(), build_pool(storage=DISK | {"size": "${SIZE}"})], "Render it first"),
        ([build_kafka(), build_pool(storage=DISK | {"size": "4 GB"})], "set a quantity"),
        ([build_kafka(), build_pool(resources={"requests": {"memory": "4 GB"}})], "requests.memory is 4 GB"),
        ([build_kafka(), build_pool(jvmOptions={"-Xms": "2Gi"})], "-Xms is 2Gi: set a size"),
        ([build_kafka(), build_pool(jvmOptions={"-XX": {"MaxRAMPercentage": "75%"}})], "set a percentage"),
        ([build_kafka(listeners=[PLAIN | {"tls": "maybe"}]), build_pool()], "set true or false"),
        ([build_kafka(listeners=[MUTUAL | {"authentication": {"typ": "tls"}}]), build_pool()], "type is missing"),
        ([build_kafka(authorization={"superUsers": ["a"]}), build_pool()], "authorization.type is missing"),
    ],
)
def test_a_cluster_that_is_not_clear_is_not_guessed(documents: list[Any], said: str) -> None:
    with pytest.raises(UnconvertibleError, match=said):
        convert(*documents)
