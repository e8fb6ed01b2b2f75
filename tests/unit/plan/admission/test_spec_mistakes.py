"""Mistakes that the CRDs let through: a new one is refused with what to set, and a stored one is a warning."""

from types import SimpleNamespace
from typing import Any

import pytest

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.keys import REVOKE_ANNOTATION
from sluice.api.objects import Cluster, parse
from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals
from sluice.plan.admission.spec_mistakes import SpecMistakes, find_spec_mistakes
from sluice.plan.topic.config_validation import describe_corrections
from sluice.plan.user.ineffective_acls import check_user_acls, find_host_problem
from sluice.versions import DEFAULT_KAFKA_VERSION

POOL = {"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}
LISTENERS = [{"name": "outside", "port": 9094, "authentication": "TLS"}]


def make_body(kind: str, **spec: Any) -> dict[str, Any]:
    metadata = {"namespace": "ns", "name": "demo", "uid": "1", "creationTimestamp": "2026-11-01T00:00:00Z"}
    reference = {} if kind == "MessagingCluster" else {"clusterRef": {"name": "demo"}}
    return {"kind": kind, "metadata": metadata, "spec": reference | spec}


def make_cluster(**spec: Any) -> Cluster:
    return parse(make_body("MessagingCluster", nodePools=[POOL], listeners=LISTENERS, **spec))


OWN = make_cluster()
EXTERNAL = parse(make_body("MessagingCluster", external={"bootstrapServers": ["a:1"]}))


def make_user(host: str) -> dict[str, Any]:
    acl = {"resource": "Topic", "name": "orders", "operations": ["Read"], "host": host}
    return make_body("User", authentication="TLS", acls=[acl])


@pytest.mark.parametrize(
    ("name", "value", "advice"),
    [
        ("retention.msec", 5, "did you mean retention.ms?"),
        ("CLEANUP_POLICY", "compact", "did you mean cleanup.policy?"),
        ("colour", "red", "isn't a topic setting in Apache Kafka 4: remove it"),
        ("log.retention.hours", 48, 'a broker setting: for a topic, set retention.ms: "172800000"'),
        ("retention.hours", 1, 'set retention.ms: "3600000"'),
        ("retention.days", 7, 'set retention.ms: "7d"'),
        ("replication.factor", 3, "set spec.replicas"),
        ("retention.ms", "6m", "set 183d for 6 months, or 6min for minutes"),
        ("retention.ms", "604,800,000", "as in 604800000"),
        ("retention.ms", "600.000", "as in 600000"),
        ("retention.ms", "2.550 days", "is ambiguous: write 2550 or 2.55"),
        ("retention.bytes", "1.125GiB", "is ambiguous: write 1125 or 1.1250"),
        ("retention.ms", "a week", "a time such as"),
        ("retention.ms", -5, "set at least -1"),
        ("retention.bytes", "1GB", "set 1GiB (powers of 1024) or 1000000000"),
        ("segment.bytes", "2GiB", "set at most 2147483647"),
        ("segment.bytes", "1KiB", "set at least 1048576"),
        ("cleanup.policy", "delete,compacted", "did you mean compact?"),
        ("compression.type", "none", "set uncompressed, zstd"),
        ("compression.gzip.level", 0, "set one of -1, 1, 2"),
        ("min.cleanable.dirty.ratio", "0,25", "such as 0.25"),
        ("min.cleanable.dirty.ratio", 50, "set at most 1"),
        ("preallocate", "maybe", "set true or false"),
    ],
)
def test_a_new_setting_that_kafka_would_refuse_is_refused_with_what_to_set(name: str, value: Any, advice: str) -> None:
    body = make_body("Topic", replicas=1, config={name: value})
    (refusal,) = list_refusals(body, None, ClusterView(cluster=OWN))
    assert advice in refusal
    changed = make_body("Topic", replicas=1, config={name: value, "segment.ms": "1d"})
    assert find_spec_mistakes(changed, body, OWN) == SpecMistakes([], [refusal])


def test_a_restored_topic_may_have_the_settings_that_it_had() -> None:
    body = make_body("Topic", config={"colour": "red"})
    window: Any = SimpleNamespace(spec=SimpleNamespace(former=SimpleNamespace(spec=body["spec"])))
    assert not find_spec_mistakes(body, None, OWN, [window]).refusals


@pytest.mark.parametrize("cluster", [EXTERNAL, None, make_cluster(image="other/kafka:4.4.0")])
def test_another_kafka_may_have_other_names_and_ranges_but_no_other_numbers(cluster: Cluster | None) -> None:
    config = {"vendor.placement": "east", "segment.bytes": 1024, "retention.bytes": "1GB"}
    mistakes = find_spec_mistakes(make_body("Topic", config=config), None, cluster)
    assert [sentence.split()[1] for sentence in mistakes.refusals] == ["retention.bytes"]
    assert [sentence.split()[1] for sentence in mistakes.warnings] == ["segment.bytes", "vendor.placement"]


def test_settings_that_only_kafka_3_has_take_units_and_are_refused_only_by_a_kafka_that_sluice_runs() -> None:
    config = {
        "message.downconversion.enable": "No",
        "message.format.version": "2.8-IV1",
        "message.timestamp.difference.max.ms": "1d",
    }
    body = make_body("Topic", config=config)
    assert list(parse(body).spec.config.values()) == ["false", "2.8-IV1", "86400000"]
    assert find_spec_mistakes(body, None, EXTERNAL) == SpecMistakes()
    assert find_spec_mistakes(body, None, OWN).refusals == [
        f"spec.config: Kafka {DEFAULT_KAFKA_VERSION} no longer supports {name}: remove it" for name in config
    ]


def test_the_name_of_another_products_setting_is_doubted_only_if_its_kafka_does_not_know_it() -> None:
    config = {"vendor.retention.ms": "1d"}
    assert describe_corrections(config, "Invalid value 1d for configuration vendor.retention.ms") == ""
    assert "isn't a topic setting" in describe_corrections(config, "Unknown topic config name: vendor.retention.ms")


def test_a_setting_of_a_later_kafka_names_the_version() -> None:
    body = make_body("Topic", config={"remote.copy.lag.ms": "1h"})
    assert find_spec_mistakes(body, None, make_cluster(version="4.4.0")) == SpecMistakes()
    assert "run Kafka 4.4.0" in find_spec_mistakes(body, None, make_cluster(version="4.3.1")).refusals[0]
    older = parse(make_body("MessagingCluster", nodePools=[POOL]) | {"status": {"version": "4.3.1"}})
    assert "run Kafka 4.4.0" in find_spec_mistakes(body, None, older).refusals[0]


@pytest.mark.parametrize(
    ("spec", "warning"),
    [
        ({"replicas": 1, "config": {"retention.ms": 7}}, "only 7 milliseconds"),
        ({"replicas": 1, "config": {"retention.ms": 86400}}, "about 1 minute. If you meant 1 day, set 1d"),
        ({"replicas": 1, "config": {"retention.ms": "604800"}}, "about 10 minutes. If you meant 7 days, set 7d"),
        ({"replicas": 1, "config": {"retention.ms": 31536000}}, "If you meant 365 days, set 365d"),
        ({"replicas": 1, "config": {"retention.bytes": 10}}, "as in 10GiB"),
        ({"replicas": 1, "config": {"cleanup.policy": ""}}, "is empty, so Kafka neither deletes nor compacts"),
        ({"replicas": 1, "deletionPolicy": "Delete", "deletionWindow": "1m"}, "is 1 minute. For 1 month, set 31d"),
        ({}, "spec.replicas is 3 unless you set it, but the cluster has 1 broker"),
    ],
)
def test_a_topic_that_probably_is_not_meant_so_is_admitted_with_a_warning(spec: dict[str, Any], warning: str) -> None:
    body = make_body("Topic", **spec)
    assert list_refusals(body, None, ClusterView(cluster=OWN)) == []
    (found,) = find_warnings(body, None, ClusterView(cluster=OWN))
    assert warning in found


@pytest.mark.parametrize("value", [-1, 60000, 100000, "3h", "6h", 43200000, 86400000, "7d", 2592000000])
def test_a_usual_retention_is_not_taken_for_seconds(value: object) -> None:
    assert not find_warnings(
        make_body("Topic", replicas=1, config={"retention.ms": value}), None, ClusterView(cluster=OWN)
    )


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        (
            make_body("MessagingCluster", nodePools=[POOL], retention={"classes": [{"name": "a", "keep": "8.760h"}]}),
            "spec.retention.classes[a].keep: 8.760h is ambiguous: it would be read as 8h45m36s, but"
            " the dot could also be a thousands separator. Set 8760h"
            " or 8.76h",
        ),
        (make_body("Topic", deletionPolicy="Delete", deletionWindow="1.000h"), "Set 1000h or 1h"),
        (make_body("User", keys={"maxOverlap": "1.125h30m"}), "Set 1125h30m or 1.1250h30m"),
        (
            make_body("ReplayJob", source={"topic": "a", "range": {"from": {"ago": "2.160h"}}}, target={"topic": "b"}),
            "spec.source.range.from.ago: 2.160h",
        ),
    ],
)
def test_a_duration_whose_point_may_separate_thousands_is_refused_unless_it_was_stored(
    body: dict[str, Any], advice: str
) -> None:
    (refusal,) = list_refusals(body, None, ClusterView())
    assert advice in refusal
    assert find_spec_mistakes(body, body, None) == SpecMistakes([], [refusal])


AMBIGUOUS_TOPIC = make_body("Topic", replicas=1, deletionPolicy="Delete", deletionWindow="1.000h")
LOOPING_GROUP = make_body("ConsumerGroup", topics=["a"], deadLetters={"topic": "a"})


@pytest.mark.parametrize(
    ("stored", "edit"), [(AMBIGUOUS_TOPIC, {"partitions": 6}), (LOOPING_GROUP, {"topics": ["a", "b"]})]
)
def test_a_stored_mistake_has_to_be_fixed_with_the_next_edit(stored: dict[str, Any], edit: dict[str, Any]) -> None:
    edited = stored | {"spec": stored["spec"] | edit}
    assert list_refusals(edited, stored, ClusterView())


@pytest.mark.parametrize("stored", [AMBIGUOUS_TOPIC, LOOPING_GROUP, make_user("gateway.example.com")])
@pytest.mark.parametrize(
    "metadata",
    [
        {"deletionTimestamp": "2026-11-02T00:00:00Z"},
        {"finalizers": ["example.com/keep"]},
        {"annotations": {PAUSED_ANNOTATION: "true"}},
        {"annotations": {REVOKE_ANNOTATION: "leak"}},
    ],
)
def test_a_stored_mistake_blocks_no_change_of_metadata(stored: dict[str, Any], metadata: dict[str, Any]) -> None:
    changed = stored | {"metadata": stored["metadata"] | metadata}
    assert not list_refusals(changed, stored, ClusterView())


def test_a_stored_ambiguous_duration_blocks_no_failover() -> None:
    classes, standby = {"classes": [{"name": "a", "keep": "8.760h"}]}, {"archive": {"name": "main"}, "follow": True}
    stored = make_body("MessagingCluster", nodePools=[POOL], retention=classes, restoreFrom=standby)
    promote = {"mode": "Failover", "standbyId": "4e57635c7f", "reason": "INC-1"}
    edited = stored | {"spec": stored["spec"] | {"restoreFrom": standby | {"promote": promote}}}
    mistakes = find_spec_mistakes(edited, stored, None)
    assert (len(mistakes.refusals), len(mistakes.warnings)) == (0, 1)


@pytest.mark.parametrize("window", ["1.5h", "0.125h", "1.1250h", "1h2m3.456s", "1000.125s"])
def test_other_fractions_and_other_fields_have_one_meaning(window: str) -> None:
    body = make_body("Topic", topicName="8.760h", deletionPolicy="Delete", deletionWindow=window)
    assert find_spec_mistakes(body, None, OWN) == SpecMistakes()


def test_a_class_in_minutes_or_with_a_minimum_retention_in_years_gets_a_warning_once() -> None:
    classes = [{"name": "half", "keep": "6m"}, {"name": "books", "keep": "8y", "atLeast": "7y"}]
    body = make_body("MessagingCluster", retention={"classes": classes})
    assert find_spec_mistakes(body, None, None).warnings == [
        "keep of retention class half is 6 minutes. For 6 months, set 183d",
        "atLeast of retention class books is 2555 days, since 7y has no leap days. For calendar years, set 7y2d",
    ]
    assert find_spec_mistakes(body, body, None) == SpecMistakes()


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        (make_body("User", authentication="TLS", listener="outsde"), "The cluster's listeners with TLS: outside"),
        (make_body("User", authentication="SCRAM-SHA-512", listener="outside"), "with SCRAM-SHA-512: none"),
        (make_body("ConsumerGroup", topics=["a"], deadLetters={"topic": "a"}), "is also in spec.topics"),
        (make_user("10.0.0.0/8"), "in Kafka versions before 4.4"),
    ],
)
def test_a_reference_that_cannot_work_is_refused_unless_it_was_stored(body: dict[str, Any], advice: str) -> None:
    cluster = make_cluster(version="4.3.1")
    (refusal,) = list_refusals(body, None, ClusterView(cluster=cluster))
    assert advice in refusal
    assert find_spec_mistakes(body, body, cluster) == SpecMistakes([], [refusal])


def test_a_range_of_addresses_is_right_from_kafka_4_4_and_a_warning_where_the_version_is_unknown() -> None:
    body = make_user("10.0.0.0/8")
    assert find_spec_mistakes(body, None, make_cluster(version="4.4.0")) == SpecMistakes()
    mistakes = find_spec_mistakes(body, None, EXTERNAL)
    assert (len(mistakes.refusals), len(mistakes.warnings)) == (0, 1)


@pytest.mark.parametrize(
    ("host", "advice"),
    [
        ("gateway.example.com", "set the address that brokers see"),
        ("10.0.0.1:9092", "only IP addresses"),
        ("10.0.0.01", "only IP addresses"),
        ("10.0.0.0/33", "only IP addresses"),
        ("0.0.0.0", "set '*' for all clients"),  # noqa: S104 - nothing listens there
        ("::", "set '*' for all clients"),
        ("10.1.*", "set 10.1.0.0/16"),
        ("2001:DB8::1", 'set host: "2001:db8:0:0:0:0:0:1"'),
        ("::ffff:10.0.0.1", 'set host: "10.0.0.1"'),
    ],
)
def test_a_host_that_matches_no_client_is_refused_unless_it_was_stored(host: str, advice: str) -> None:
    (refusal,), _ = check_user_acls(make_user(host), make_user("*"))
    assert advice in refusal
    assert check_user_acls(make_user(host), make_user(host)) == ([], [refusal])


def test_addresses_as_kafka_prints_them_are_hosts() -> None:
    assert not any(map(find_host_problem, ("*", "10.0.0.1", "0:0:0:0:0:0:0:1", "10.0.0.0/8", "2001:db8::/32")))
