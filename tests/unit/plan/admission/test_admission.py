"""What the webhook and the engine refuse, and in which words."""

from typing import Any

import pytest

from sluice.api.objects import Resource, parse
from sluice.plan.admission.rules import ClusterView, broker_count, list_refusals
from sluice.plan.ownership import allows_namespace
from tests.unit.plan.stored_objects import body, cluster, topic


def external(brokers: int | None) -> Resource[Any, Any]:
    spec = {"external": {"bootstrapServers": ["kafka:9092"]}, "allowedNamespaces": ["*"]}
    return parse(body("MessagingCluster", "demo", spec, namespace="kafka", status={"brokers": brokers}))


def test_an_ordinary_topic_is_let_in() -> None:
    assert list_refusals(topic(replicas=3), None, ClusterView(cluster=cluster())) == []


def test_a_topic_that_does_not_say_its_replicas_may_be_one_that_exists_with_few() -> None:
    assert list_refusals(topic(replicas=None), None, ClusterView(cluster=cluster(1))) == []


def test_more_replicas_than_brokers_are_refused_with_both_numbers() -> None:
    [sentence] = list_refusals(topic(replicas=5), None, ClusterView(cluster=cluster(3)))
    assert "spec.replicas 5 is more than the 3 brokers of MessagingCluster kafka/demo" in sentence
    assert "lower it, or add brokers first" in sentence


def test_a_cluster_that_does_not_exist_yet_refuses_nothing() -> None:
    assert list_refusals(topic(replicas=99), None, ClusterView(cluster=None)) == []


def test_an_external_cluster_counts_once_its_brokers_are_known() -> None:
    assert list_refusals(topic(replicas=3), None, ClusterView(cluster=external(None))) == []
    assert "more than the 2 brokers" in list_refusals(topic(replicas=3), None, ClusterView(cluster=external(2)))[0]


def test_brokers_that_are_only_asked_for_count_too() -> None:
    """So that a cluster's growth and a topic that needs it can be applied in one go."""
    assert broker_count(cluster(5, status={"brokers": 3})) == 5
    assert broker_count(cluster(3, status={"brokers": 5})) == 3, "brokers that are leaving don't count"


def test_a_topic_that_was_let_in_can_still_be_edited_when_brokers_are_fewer() -> None:
    old, new = topic(replicas=5), topic(replicas=5, config={"retention.ms": "1"})
    assert list_refusals(new, old, ClusterView(cluster=cluster(3))) == []
    assert list_refusals(topic(replicas=6), old, ClusterView(cluster=cluster(3))) != []


def test_metadata_changes_and_deletions_go_through_whatever_the_world_looks_like() -> None:
    wrong = topic("a" * 250, replicas=99)
    assert list_refusals(wrong, wrong, ClusterView(cluster=cluster())) == []
    wrong["metadata"]["deletionTimestamp"] = "2026-11-02T00:00:00Z"
    assert list_refusals(wrong, None, ClusterView(cluster=cluster())) == []


def test_an_object_name_too_long_for_kafka_needs_a_topic_name() -> None:
    assert "spec.topicName" in list_refusals(topic("a" * 250), None, ClusterView())[0]
    assert list_refusals(topic("a" * 250, topicName="short"), None, ClusterView()) == []


def test_dot_and_underscore_collide_and_the_younger_topic_is_refused() -> None:
    elder, younger = topic("a.b", day=1), topic("second", topicName="a_b", day=2)
    around = ClusterView(cluster=cluster(), neighbours=[parse(elder), parse(younger)])
    [sentence] = list_refusals(younger, None, around)
    assert "a_b collides with a.b of Topic shop/a.b" in sentence
    assert list_refusals(elder, None, around) == []


def test_a_topic_of_a_namespace_that_the_cluster_refuses_stands_in_nobodys_way() -> None:
    stranger, younger = topic("a.b", namespace="elsewhere", day=1), topic("second", topicName="a_b", day=2)
    assert (
        list_refusals(younger, None, ClusterView(cluster=cluster(allowed=("shop",)), neighbours=[parse(stranger)]))
        == []
    )


def test_two_objects_for_one_topic_are_the_engines_business() -> None:
    elder, younger = topic("orders", day=1), topic("second", topicName="orders", day=2)
    assert list_refusals(younger, None, ClusterView(cluster=cluster(), neighbours=[parse(elder)])) == []


def test_a_namespace_needs_the_clusters_word() -> None:
    view = ClusterView(cluster=cluster(allowed=("billing",)))
    assert list_refusals(topic(namespace="billing"), None, view) == []
    assert list_refusals(topic(namespace="kafka"), None, view) == []
    [sentence] = list_refusals(topic(namespace="shop"), None, view)
    assert "add shop to spec.allowedNamespaces" in sentence


@pytest.mark.parametrize(("allowed", "expected"), [((), False), (("shop",), True), (("*",), True)])
def test_allowed_namespaces(allowed: tuple[str, ...], expected: bool) -> None:
    assert allows_namespace(cluster(allowed=allowed), "shop") is expected


def test_users_cannot_take_the_operators_principals() -> None:
    spec = {"clusterRef": {"name": "demo"}}
    assert "sluice-" in list_refusals(body("User", "sluice-operator", spec), None, ClusterView())[0]
    assert "sluice-" in list_refusals(body("User", "me", spec | {"userName": "sluice-node"}), None, ClusterView())[0]
    assert list_refusals(body("User", "sluice-fan", spec | {"userName": "fan"}), None, ClusterView()) == []


def test_a_principal_has_to_fit_into_a_certificate() -> None:
    spec = {"clusterRef": {"name": "demo"}}
    assert "64 characters" in list_refusals(body("User", "u" * 65, spec), None, ClusterView())[0]
    assert list_refusals(body("User", "u" * 65, spec | {"authentication": "SCRAM-SHA-512"}), None, ClusterView()) == []


def cluster_body(version: str, formatted: str | None = None) -> dict[str, Any]:
    pools = [{"name": "n", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}]
    made = body("MessagingCluster", "demo", {"version": version, "nodePools": pools})
    return made | {"status": {"formatVersion": formatted}} if formatted else made


def test_a_version_below_the_one_of_the_format_is_refused() -> None:
    [sentence] = list_refusals(cluster_body("4.3.1", "4.4.0"), cluster_body("4.4.0", "4.4.0"), ClusterView())
    assert "Stay at 4.4.0 or above" in sentence
    assert list_refusals(cluster_body("4.3.1", "4.3.1"), None, ClusterView()) == []
    assert list_refusals(cluster_body("4.3.1"), None, ClusterView()) == []


def test_an_unknown_version_is_refused_even_where_the_crd_is_an_older_one() -> None:
    assert "runs Kafka" in list_refusals(cluster_body("3.9.0"), None, ClusterView())[0]


@pytest.mark.parametrize(
    ("config", "brokers", "why"),
    [
        (
            {"offsets.topic.replication.factor": "3"},
            1,
            "replication.factor to 3, but spec.nodePools defines only 1 broker:",
        ),
        ({"default.replication.factor": "5"}, 3, "replication.factor to 5, but spec.nodePools defines only 3 brokers"),
        ({"min.insync.replicas": "4"}, 3, "min.insync.replicas to 4, but default.replication.factor is only 3"),
        (
            {"transaction.state.log.min.isr": "3"},
            2,
            "min.isr to 3, but transaction.state.log.replication.factor is only 2",
        ),
        ({"share.coordinator.state.topic.min.isr": "two"}, 3, "must be a whole number, at least 1"),
    ],
)
def test_a_cluster_cannot_be_told_to_keep_more_copies_than_it_has_brokers(
    config: dict[str, str], brokers: int, why: str
) -> None:
    (sentence,) = list_refusals(cluster_with(config, brokers), None, ClusterView())
    assert why in sentence


def test_fewer_copies_than_by_default_are_the_users_choice() -> None:
    config = {"default.replication.factor": "1", "offsets.topic.replication.factor": "1", "min.insync.replicas": "1"}
    assert list_refusals(cluster_with(config, 3), None, ClusterView()) == []


def cluster_with(config: dict[str, str], brokers: int) -> dict[str, Any]:
    pool = {"name": "kafka", "roles": ["controller", "broker"], "replicas": brokers, "storage": {"size": "1Gi"}}
    return body("MessagingCluster", "demo", {"nodePools": [pool], "config": config})


@pytest.mark.parametrize("bound", ["offset", "time", "ago"])
def test_an_override_may_not_end_before_the_range_starts(bound: str) -> None:
    early, late = {"offset": (5, 100), "time": ("2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z"), "ago": ("2h", "1h")}[
        bound
    ]
    for range_ in (
        {"to": {bound: early}, "overrides": [{"partition": 1, "from": {bound: late}}]},
        {"from": {bound: late}, "overrides": [{"partition": 1, "to": {bound: early}}]},
    ):
        spec = {"clusterRef": {"name": "demo"}, "source": {"topic": "a", "range": range_}, "target": {"topic": "b"}}
        (sentence,) = list_refusals(body("ReplayJob", "again", spec), None, ClusterView())
        assert (
            f"partition 1 ends before it starts, because its override sets only one of from.{bound} and to.{bound}"
        ) in sentence


@pytest.mark.parametrize("source", ["sluice-replay-audit", "sluice-replay-ledger", "__consumer_offsets"])
def test_a_new_replay_does_not_read_what_kafka_and_sluice_keep_for_themselves(source: str) -> None:
    spec = {"clusterRef": {"name": "demo"}, "source": {"topic": source}, "target": {"topic": "b"}}
    (sentence,) = list_refusals(body("ReplayJob", "again", spec), None, ClusterView())
    assert f"{source} is an internal topic of Kafka or Sluice" in sentence
    slower = body("ReplayJob", "again", {**spec, "pace": {"recordsPerSecond": 1}})
    assert list_refusals(slower, body("ReplayJob", "again", spec), ClusterView()) == [], "it was let in before"
    spec["source"] = {"topic": "__debezium-heartbeat.shop"}
    assert list_refusals(body("ReplayJob", "again", spec), None, ClusterView()) == []


COPY = {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}}


@pytest.mark.parametrize(
    "written",
    [
        topic(novelty=1),
        topic(deletionPolicy="Archive"),
        body("User", "billing", {"clusterRef": {"name": "demo"}, "authentication": "OAuth"}),
        body("ReplayJob", "again", {**COPY, "mode": "Mirror"}),
        # A later release may need no topic where it has a new field.
        body("ReplayJob", "again", {**COPY, "source": {"pattern": "orders-.*"}}),
        body("ReplayJob", "again", {**COPY, "source": {"topic": "__consumer_offsets", "internal": True}}),
        cluster_body("9.0.0"),
    ],
    ids=lambda written: f"{written['kind']} {written['spec']}",
)
def test_what_only_a_later_release_knows_is_the_crds_to_judge(written: dict[str, Any]) -> None:
    assert list_refusals(written, None, ClusterView()) == []


def test_what_this_release_knows_is_judged_beside_what_it_does_not_know() -> None:
    [sentence] = list_refusals(topic(novelty=1, replicas=5), None, ClusterView(cluster=cluster(3)))
    assert "more than the 3 brokers" in sentence


def test_rules_that_no_crd_has_are_judged_here() -> None:
    spec = {**COPY, "mode": "Rewind"}
    [sentence] = list_refusals(body("ReplayJob", "again", spec), None, ClusterView())
    assert "rewind" in sentence


def test_a_replay_needs_the_word_of_the_cluster_that_it_writes_to_as_well() -> None:
    source, target = {"name": "near"}, {"name": "demo", "namespace": "kafka"}
    spec = {"clusterRef": source, "source": {"topic": "a"}, "target": {"topic": "a", "clusterRef": target}}
    replay = body("ReplayJob", "again", spec)
    (sentence,) = list_refusals(replay, None, ClusterView(target=cluster(allowed=("other",))))
    assert "MessagingCluster kafka/demo doesn't allow objects from namespace shop" in sentence
    assert list_refusals(replay, None, ClusterView(target=cluster(allowed=("shop",)))) == []


@pytest.mark.parametrize(
    ("ready", "observed", "size", "refused"),
    [
        ("True", 4, "1Gi", True),
        ("True", 4, "2048Mi", False),
        ("True", 4, "3Gi", False),
        # The volumes could not grow, or nobody has seen yet whether they can.
        ("False", 4, "1Gi", False),
        ("True", 3, "1Gi", False),
    ],
)
def test_storage_shrinks_only_as_long_as_volumes_may_not_have_it(
    ready: str, observed: int, size: str, refused: bool
) -> None:
    def sized(size: str) -> dict[str, Any]:
        pool = {"name": "n", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": size}}
        return body("MessagingCluster", "demo", {"nodePools": [pool]})

    status = {"observedGeneration": observed, "conditions": [{"type": "Ready", "status": ready}]}
    old = sized("2Gi") | {"status": status}
    old["metadata"]["generation"] = 4
    said = list_refusals(sized(size), old, ClusterView())
    assert [("Kubernetes can't shrink volumes" in one, "2Gi" in one) for one in said] == (
        [(True, True)] if refused else []
    )
    assert list_refusals(sized(size), None, ClusterView()) == []


def test_settings_that_cannot_work_together_are_refused_where_they_are_new() -> None:
    pool = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    greedy = {**pool, "jvm": {"heap": "4g"}, "resources": {"limits": {"memory": "2Gi"}}}
    before = body("MessagingCluster", "demo", {"nodePools": [greedy]})
    [sentence] = list_refusals(before, None, ClusterView())
    assert "Set the heap to half of the limit" in sentence
    assert list_refusals(before, body("MessagingCluster", "demo", {"nodePools": [pool]}), ClusterView()) == [sentence]
    changed = body("MessagingCluster", "demo", {"nodePools": [greedy], "config": {"num.partitions": "6"}})
    assert list_refusals(changed, before, ClusterView()) == [], "a stored cluster can be changed in everything else"
