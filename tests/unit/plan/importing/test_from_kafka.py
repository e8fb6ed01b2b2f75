"""What a Kafka has becomes manifests that change nothing in it; what can't is named."""

from collections.abc import Mapping
from typing import Any

import pytest

from sluice.api.objects import KINDS
from sluice.plan.importing.conversion import Conversion, is_object_name, object_names
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.importing.inventory import GroupFacts, Inventory, QuotaFacts
from sluice.plan.kafka_types import ConfigValue, PartitionDescription, TopicDescription
from sluice.plan.topic.changes import ObservedTopic, plan_topic
from sluice.plan.user.acl_and_quota_changes import acl_changes, desired_acls, quota_changes
from sluice.plan.user.login_names import LastRevocation, last_revocation_acl, login_acl
from sluice.plan.user.tokens import cutoff_acl, subject_owner_acl
from sluice.plan.user.user_provided_password import RevokedPassword
from tests.unit.plan.importing.kafka_facts import acl, topic


def made(present: list[Mapping[str, Any]] | None = None, **found: Any) -> Conversion:
    return Importer(Inventory(cluster_id="id", **found), "shared", "data", present or []).run()


def test_names_are_as_in_kafka_where_kubernetes_allows_it_and_no_two_are_alike() -> None:
    names = ["orders", "Orders", "ORDERS", "a_b", "a-b", "__x", "_", "0123", "x" * 300, "a..b"]
    found = object_names(names, taken=["0123"])
    assert found["orders"] == "orders"
    assert found["a-b"] == "a-b"
    assert found["a_b"].startswith("a-b-")
    assert found["0123"].startswith("0123-"), "another object has this name"
    assert len(set(found.values())) == len(names)
    assert all(map(is_object_name, found.values()))


def test_the_login_and_the_records_of_another_sluice_need_no_objects() -> None:
    records = [
        login_acl("reader", "reader~0123abcd"),
        last_revocation_acl("reader", LastRevocation(1, "reader~0123abcd")),
        RevokedPassword("reader~0123abcd", "00-00").build_acl("reader"),
        subject_owner_acl("shop/app", "reader"),
        cutoff_acl("shop/app", 1),
    ]
    found = made(acls=(acl("User:reader"), *records), own_names=("reader~0123abcd",))
    assert (found.manifests, found.left_out, found.undeclared) == ([], [], [])
    assert found.skipped == [
        "5 ACLs in which Sluice records logins, tokens and revocations",
        "User reader: reserved for Sluice",
    ]


def test_a_topic_has_what_was_set_on_it_and_applying_it_does_nothing() -> None:
    config = {"retention.ms": "1", "cleanup.policy": "compact,delete"}
    (manifest,) = made(topics={"Orders": topic(config=config)}).manifests
    assert manifest["metadata"] == {"name": "orders", "namespace": "data"}
    assert manifest["spec"]["topicName"] == "Orders"
    partitions = tuple(
        PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0, 1), isr=(0, 1), offline=()) for n in range(3)
    )
    values = {key: ConfigValue(value, overridden=True) for key, value in config.items()}
    seen = ObservedTopic(topic=TopicDescription("Orders", "id", partitions), config=values)
    spec = KINDS["Topic"].spec.model_validate(manifest["spec"])
    plan = plan_topic("Orders", spec, [], seen, [])  # type: ignore[arg-type]
    assert not plan.due
    assert plan.problem is None


def test_what_a_topic_cant_declare_stays_in_kafka_and_is_named() -> None:
    config = {"min.insync.replicas": "3", "unclean.leader.election.enable": "true", "retention.ms": "1", "x": None}
    found = made(topics={"orders": topic(config=config), "uneven": topic(replicas=(1, 2)), "__internal": topic()})
    assert found.manifests[0]["spec"]["config"] == {"retention.ms": "1"}
    assert "replicas" not in found.manifests[1]["spec"]
    assert len(found.notes) == 4
    assert found.undeclared == ["topic __internal: a Topic can't manage a topic whose name starts with __"]


def test_only_internal_topics_and_those_of_sluice_are_said_to_need_no_object() -> None:
    found = made(
        topics={name: topic() for name in ("__amazon_msk_canary", "__debezium-heartbeat.shop", "sluice-audit")}
    )
    assert [line.partition(":")[0] for line in found.skipped] == ["Topic __amazon_msk_canary", "Topic sluice-audit"]
    assert [line.partition(":")[0] for line in found.undeclared] == ["topic __debezium-heartbeat.shop"]


def test_a_user_keeps_password_acls_and_quotas() -> None:
    rules = (
        acl("User:Shop"),
        acl("User:Shop", "Describe"),
        acl("User:Shop", "Alter", resource="Cluster", name="kafka-cluster", host="10.0.0.1", permission="Deny"),
    )
    limits = {"producer_byte_rate": 1048576.0, "controller_mutation_rate": 1.5}
    found = made(acls=rules, quotas=(QuotaFacts(entity=(("user", "Shop"),), limits=limits),))
    (manifest,) = found.manifests
    assert manifest["spec"]["authentication"] == "External"
    spec: Any = KINDS["User"].spec.model_validate(manifest["spec"])
    changes = acl_changes(desired_acls(spec, "Shop"), set(rules))
    assert not (changes.create)
    assert not (changes.delete)
    assert not quota_changes(spec, limits)
    assert found.undeclared == ["quota controller_mutation_rate of user Shop: a User can't declare this quota"]


def test_principals_that_a_user_cant_be_are_named() -> None:
    found = made(
        acls=(acl("User:*"), acl("Group:them"), acl("User:sluice-operator"), acl("User:admin")),
        own_names=("admin",),
        passwords={"half": {"SCRAM-SHA-512": 4096}},
        quotas=(
            QuotaFacts(entity=(("user", "half"),), limits={"request_percentage": 0.5}),
            QuotaFacts(entity=(("user", None),), limits={"request_percentage": 5}),
            QuotaFacts(entity=(("user", "shop"), ("client-id", "web")), limits={"request_percentage": 5}),
        ),
    )
    assert not found.manifests
    assert [line.partition(":")[0] for line in found.left_out] == ["User half"]
    assert len(found.skipped) == 2
    assert len(found.undeclared) == 4


@pytest.mark.parametrize(("name", "pattern"), [("*", "Literal"), ("kafka", "Prefixed")])
def test_a_user_whose_acl_names_the_cluster_otherwise_is_left_out(name: str, pattern: str) -> None:
    found = made(acls=(acl("User:shop", "Describe", resource="Cluster", name=name, pattern=pattern),))
    assert not found.manifests
    assert found.left_out[0].startswith(f"User shop: it has an ACL on the cluster with the name {name},")


def test_all_that_keeps_a_user_out_is_named_at_once_with_the_remedy_in_kafka() -> None:
    useless = (
        acl("User:shop", "Write", resource="Group", name="shop"),
        acl("User:shop", host="gateway"),
        acl("User:shop", name="orders-*"),
    )
    quota = QuotaFacts(entity=(("user", "shop"),), limits={"request_percentage": 12.5})
    found = made(acls=(acl("User:shop"), *useless), quotas=(quota,))
    assert not found.manifests
    assert found.left_out == [
        "User shop: a User can't declare ACLs that have no effect: Allow Write on Group shop, which Kafka never checks;"
        " Allow Read on Topic orders for host gateway, which Kafka never matches with a client's address; Allow Read on"
        " Topic orders-* (Literal), because Kafka matches the name literally. Delete or correct these in Kafka, and"
        " import again",
        "User shop: its quota request_percentage is 12.5, not a whole number of at least 1. Change it in Kafka, and"
        " import again",
    ]


def test_the_name_in_a_certificate_is_a_users() -> None:
    (manifest,) = made(acls=(acl("User:CN=shop,O=Example"),)).manifests
    assert (manifest["metadata"]["name"], manifest["spec"]["userName"]) == ("cn-shop-o-example", "CN=shop,O=Example")


def test_without_a_look_at_acls_no_user_is_written_since_it_would_remove_them() -> None:
    found = made(passwords={"shop": {}}, unread={"ACLs": "a right is missing"})
    assert not found.manifests
    assert found.left_out == [
        "ACLs couldn't be read: a right is missing",
        "User shop: its ACLs can't be read, and applying a manifest without them would delete them from Kafka",
    ]


def test_a_group_commits_nothing() -> None:
    groups = {
        "My readers": GroupFacts(type="classic", topics=("gone", "orders")),
        "new": GroupFacts(type="consumer", topics=()),
        "sluice-probe-1": GroupFacts(type="classic", topics=("orders",)),
    }
    found = made(topics={"orders": topic()}, groups=groups)
    spec = found.manifests[1]["spec"]
    assert (spec["groupId"], spec["topics"], spec["startPosition"]) == ("My readers", ["orders"], {"from": "Client"})
    assert found.undeclared == ["group new: it has no committed offsets in existing topics"]


def test_what_an_object_declares_already_isnt_written_again() -> None:
    def present(name: str, cluster: str, real: str) -> dict[str, Any]:
        spec = {"clusterRef": {"name": cluster}, "topicName": real}
        return {"kind": "Topic", "metadata": {"name": name, "namespace": "data"}, "spec": spec}

    objects = [present("mine", "shared", "orders"), present("flights", "other", "flights")]
    found = made(objects, topics={"orders": topic(), "flights": topic()})
    assert found.skipped == ["Topic orders: data/mine already manages it"]
    (manifest,) = found.manifests
    assert manifest["metadata"]["name"] != "flights", "that object belongs to another cluster"
    assert manifest["spec"]["topicName"] == "flights"


def test_principals_from_rotations_become_no_users_of_their_own() -> None:
    spec = {"clusterRef": {"name": "shared"}}
    present: Any = [{"kind": "User", "metadata": {"namespace": "data", "name": "shop"}, "spec": spec}]
    found = made(present, acls=(acl("User:shop~0123abcd"), acl("User:gone~0123abcd")))
    assert found.manifests == []
    assert found.skipped == ["User shop~0123abcd: it is a login of shop, which already has a User object"]
    assert "rotated the credentials of gone" in found.undeclared[0]
    (lookalike,) = made(present, passwords={"shop~20260302": {"SCRAM-SHA-512": 8192}}).manifests
    assert lookalike["spec"]["userName"] == "shop~20260302"


def test_the_empty_cleanup_policy_of_a_hold_isnt_declared() -> None:
    found = made(topics={"orders": topic(config={"cleanup.policy": ""})})
    assert "config" not in found.manifests[0]["spec"]
    assert "RetentionHold" in found.notes[0]


def test_groups_keep_their_topics_if_topics_may_not_be_read() -> None:
    found = made(groups={"billing": GroupFacts(type="classic", topics=("orders",))}, unread={"topics": "refused"})
    assert found.manifests[0]["spec"]["topics"] == ["orders"]
    assert not any("doesn't exist" in note for note in found.notes)


def test_of_several_objects_for_one_topic_the_report_names_the_one_that_has_it() -> None:
    spec = {"clusterRef": {"name": "shared"}, "topicName": "orders"}
    objects: list[dict[str, Any]] = [
        {"kind": "Topic", "metadata": {"name": name, "namespace": "data"}, "spec": spec} for name in "abc"
    ]
    objects[1]["status"] = {"topicName": "orders"}
    assert made(objects, topics={"orders": topic()}).skipped == ["Topic orders: data/b already manages it"]
