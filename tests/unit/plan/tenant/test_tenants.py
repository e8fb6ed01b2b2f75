"""Which names a namespace may use in a cluster with tenants."""

import itertools
import re
from collections.abc import Iterator
from typing import Any

import pytest

from harness.manual.docs import ROOT
from sluice.api.crd import object_schema
from sluice.api.objects import KINDS, Cluster, Key, parse
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.admission.tenants import warn_of_foreign_names, warn_of_tenant_changes
from sluice.plan.kafka_types import AclBinding
from sluice.plan.ownership import find_owners
from sluice.plan.tenant.prefixes import Tenancy, narrow_acls
from sluice.plan.tenant.used_names import FIELDS
from tests.unit.plan.tenant.tenant_objects import Body, body, copy, user

TENANTS = {"shop": ["shop."], "billing": ["billing.", "invoices."]}


def cluster_body(tenants: dict[str, list[str]] = TENANTS, name: str = "demo", allowed: str = "*") -> Body:
    said = [{"namespace": namespace, "prefixes": prefixes} for namespace, prefixes in tenants.items()]
    external = {"bootstrapServers": ["a:1"]}
    return body(
        "MessagingCluster",
        "kafka",
        name,
        external=external,
        allowedNamespaces=[allowed],
        tenants=said,
        retention={"classes": [{"name": "a", "keep": "1d"}]},
    )


def cluster(tenants: dict[str, list[str]] = TENANTS, name: str = "demo") -> Cluster:
    return parse(cluster_body(tenants, name))


def refusal(new: Body, old: Body | None = None) -> str:
    return "; ".join(list_refusals(new, old, ClusterView(cluster=cluster())))


def _texts(schema: Body, path: str) -> Iterator[tuple[str, Body]]:
    if schema.get("type") == "string":
        yield path, schema
    if "items" in schema:
        yield from _texts(schema["items"], path)
    for name, part in schema.get("properties", {}).items():
        yield from _texts(part, f"{path}.{name}".lstrip("."))


@pytest.mark.parametrize("kind", KINDS)
def test_every_field_that_names_something_in_kafka_is_checked(kind: str) -> None:
    names = re.compile(r"(^|\.)(topics?|topicName|\w+Topics?|groups?|groupIds?|\w+Groups?|userName|transactionalId)$")
    fields = dict(_texts(object_schema(KINDS[kind])["properties"]["spec"], ""))
    checked = {field.path for field in FIELDS[kind]}
    assert checked <= fields.keys()
    if kind != "MessagingCluster":
        assert {path for path in fields if names.search(path)} <= checked, "add them to FIELDS"


def using(name: str) -> list[Body]:
    """Objects of tenant shop, each with this name in one place."""

    def waiting(**said: Any) -> Body:
        return copy(pace={"holdWhile": {"consumerGroup": {"group": "shop.g", "lagAbove": 1, **said}}})

    def redrive(**said: str) -> Body:
        said_of = {"format": "Connect", "topics": [said]}
        return body(
            "ReplayJob", "shop", mode="Redrive", source={"topic": "shop.dead"}, provenance="Headers", redrive=said_of
        )

    def rewind(**said: Any) -> Body:
        return body("ReplayJob", "shop", mode="Rewind", rewind={"group": "shop.g", "to": {"offset": 0}, **said})

    def several(source: str, target: str) -> Body:
        return copy(source={"topics": [{"topic": source}]}, target={"topics": [{"source": source, "topic": target}]})

    return [
        body("Topic", "shop", name),
        body("Topic", "shop", topicName=name),
        body("Topic", "shop", retention={"class": "a", "untilConsumedBy": {"groups": [name], "atMost": "9d"}}),
        body("ConsumerGroup", "shop", name, topics=["shop.a"]),
        body("ConsumerGroup", "shop", topics=["shop.a"], deadLetters={"topic": name}),
        body("ConsumerGroup", "shop", groupId=name, topics=["shop.a"]),
        body("ConsumerGroup", "shop", topics=["shop.a", name]),
        body("RetentionHold", "shop", topics=[name], reason="case"),
        body("User", "shop", name),
        body("User", "shop", userName=name),
        *(user("shop", resource, name) for resource in ("Topic", "Group", "TransactionalId")),
        user("shop", "Topic", name, pattern="Prefixed"),
        copy(source={"topic": name}),
        copy(target={"topic": name}),
        several(name, "shop.b"),
        several("shop.a", name),
        copy(validation={"onInvalid": "DeadLetter", "deadLetterTopic": name}),
        waiting(group=name),
        waiting(topics=[name]),
        redrive(origin=name, target="shop.a"),
        redrive(origin="shop.a", target=name),
        rewind(group=name),
        rewind(topics=[{"topic": name}]),
    ]


def test_a_tenant_may_use_its_own_names_in_every_place() -> None:
    assert [refusal(one) for one in using("shop.x") if refusal(one)] == []


@pytest.mark.parametrize("name", ["billing.x", "nobodys", "shopping", "shop"])
def test_a_tenant_may_use_no_other_name_in_any_place(name: str) -> None:
    assert [one for one in using(name) if "is outside the prefixes of namespace shop" not in refusal(one)] == []


def test_a_namespace_that_is_no_tenant_may_use_what_is_no_tenants() -> None:
    for own, other in zip(using("nobodys"), using("invoices.x"), strict=True):
        view = ClusterView(cluster=cluster({"billing": TENANTS["billing"]}))
        assert list_refusals(own, None, view) == []
        assert "tenant billing" in list_refusals(other, None, view)[0]


def test_the_clusters_own_namespace_and_clusters_without_tenants_have_no_limits() -> None:
    assert refusal(user("kafka", "Topic", "*")) == ""
    assert list_refusals(user("shop", "Topic", "*"), None, ClusterView(cluster=cluster({}))) == []


@pytest.mark.parametrize("namespace", ["shop", "other"])
@pytest.mark.parametrize(
    ("resource", "name", "pattern"),
    [
        ("Topic", "*", "Literal"),
        ("Group", "*", "Literal"),
        ("TransactionalId", "*", "Literal"),
        ("Topic", "bill", "Prefixed"),
        ("Topic", "s", "Prefixed"),
        ("Topic", "__consumer_offsets", "Literal"),
        ("Topic", "sluice-audit", "Literal"),
        ("Group", "sluice-", "Prefixed"),
        ("Topic", "billing_x", "Literal"),
        ("Cluster", None, "Literal"),
        ("DelegationToken", "shop.x", "Literal"),
    ],
)
def test_acls_that_reach_others_are_refused_unless_they_deny(
    namespace: str, resource: str, name: str | None, pattern: str
) -> None:
    assert "spec.acls" in refusal(user(namespace, resource, name, pattern=pattern))
    assert refusal(user(namespace, resource, name, pattern=pattern, permission="Deny")) == ""


def test_idempotent_producers_need_no_exception() -> None:
    assert refusal(user("shop", "Cluster", None, operations=["IdempotentWrite"])) == ""


def test_each_name_of_a_replay_is_checked_in_its_own_cluster() -> None:
    view = ClusterView(cluster=cluster(), target=cluster({"shop": ["copy."]}, "far"))
    far = {"name": "far", "namespace": "kafka"}
    assert list_refusals(copy(target={"clusterRef": far, "topic": "copy.a"}), None, view) == []
    [said] = list_refusals(copy(target={"clusterRef": far, "topic": "shop.a"}), None, view)
    assert "kafka/far" in said
    [said] = list_refusals(copy(source={"topic": "copy.a"}, target={"clusterRef": far, "topic": "copy.b"}), None, view)
    assert "kafka/demo" in said


def test_what_was_accepted_may_be_changed_with_a_warning_but_gets_no_more() -> None:
    old = user("shop", "Topic", "billing.x")
    limited = old | {"spec": old["spec"] | {"quotas": {"producerByteRate": 1}}}
    assert refusal(limited, old) == ""
    assert "topic billing.x" in warn_of_foreign_names(limited, [cluster()])[0]
    assert refusal(user("shop", "Topic", "billing.x", operations=["Describe", "Read"]), old)
    assert refusal(user("shop", "Topic", "billing.x", pattern="Prefixed"), old)


@pytest.mark.parametrize(
    ("one", "other"), [("a.", "a."), ("a", "a.eu."), ("a.", "a_"), ("a.", "sluice"), ("a.", "sluice-x"), ("a.b", "a_")]
)
def test_overlapping_prefixes_are_refused(one: str, other: str) -> None:
    new = cluster_body({"one": [one, "a.a", "z"], "other": [other]})
    assert "overlaps with" in refusal(new)


def test_a_tenants_own_prefixes_may_overlap() -> None:
    assert refusal(cluster_body({"one": ["a", "a.b"], "other": ["b"]})) == ""


def test_names_under_overlapping_prefixes_that_came_past_admission_are_nobodys() -> None:
    tenancy = Tenancy(cluster({"one": ["a", "sluice-x"], "other": ["a.eu."]}))
    assert tenancy.may_claim("Topic", "one", "a.us.x")
    assert not any(tenancy.may_claim("Topic", namespace, "a.eu.x") for namespace in ("one", "other"))
    assert not tenancy.may_claim("Topic", "one", "sluice-x")


def test_the_clusters_own_namespace_is_no_tenant() -> None:
    assert "the cluster's own namespace" in refusal(cluster_body({"kafka": ["a."]}))


def test_who_changes_the_list_is_told_what_does_not_fit_it() -> None:
    objects = [body("Topic", "shop", f"t{number}") for number in range(12)] + [body("Topic", "shop", "shop.a")]
    new = cluster_body(allowed="shop")
    told = warn_of_tenant_changes(new, cluster_body({}), objects)
    assert told[0].startswith("spec.tenants lists billing, which spec.allowedNamespaces doesn't allow")
    assert told[1].startswith("Topic shop/t0 uses topic t0")
    assert told[-1].startswith("12 objects use names outside")
    assert warn_of_tenant_changes(new, new, objects) == []


def test_a_name_goes_to_the_tenant_whoever_had_it_first_but_a_principal_stays() -> None:
    for kind, field, winner in (("Topic", "topicName", "shop"), ("User", "userName", "other")):
        had, wants = body(kind, "other") | {"status": {field: "shop.a"}}, body(kind, "shop")
        assert find_owners([had, wants], cluster()) == {"shop.a": Key(kind, winner, "shop.a")}
        assert find_owners([body(kind, "other")], cluster()) == {}


def kafka_allows(acls: set[AclBinding], name: str) -> bool:
    """Kafka's rule: some ACL allows it, and none denies it."""
    found = {
        acl.permission
        for acl in acls
        if (name.startswith(acl.name) if acl.pattern == "Prefixed" else acl.name in (name, "*"))
    }
    return found == {"Allow"}


@pytest.mark.parametrize("tenants", [TENANTS, {"shop": ["s.", "b"], "billing": ["b.a", "s.a."]}])
@pytest.mark.parametrize("namespace", ["shop", "billing", "other"])
def test_narrowed_acls_allow_exactly_what_was_allowed_on_own_names(
    tenants: dict[str, list[str]], namespace: str
) -> None:
    tenancy = Tenancy(cluster(tenants))
    limits = tenancy.of(namespace)
    words = ["shop.", "billing.", "invoices.", "sluice-", "__", "s.a.", "b.a", "x"]
    names = {word[:end] + tail for word in words for end in range(1, len(word) + 1) for tail in ("", "a")}
    for name, pattern in itertools.product([*names, "*"], ("Literal", "Prefixed")):
        asked = {AclBinding("Group", name, pattern, "User:u", "*", "Read", "Allow")}
        given = narrow_acls(asked, limits)
        assert narrow_acls(given, limits) == given
        expected = {
            one for one in names if kafka_allows(asked, one) and tenancy.may_claim("ConsumerGroup", namespace, one)
        }
        assert {one for one in names if kafka_allows(given, one)} == expected, (name, pattern)


def test_a_tenant_can_not_point_its_share_group_to_the_dead_letters_of_another() -> None:
    rule = {"resource": "Group", "name": "shop.", "pattern": "Prefixed", "operations": ["AlterConfigs"]}
    assert "AlterConfigs on Group (spec.acls) affects all tenants" in refusal(body("User", "shop", acls=[rule]))
    limits = Tenancy(cluster(TENANTS)).of("shop")
    everything = AclBinding("Group", "shop.", "Prefixed", "User:u", "*", "All", "Allow")
    alter = everything._replace(operation="AlterConfigs")
    given = narrow_acls({everything, alter}, limits)
    assert given == {everything, alter._replace(permission="Deny")} == narrow_acls(given, limits)


def test_a_principal_with_credentials_from_elsewhere_is_for_the_owner_and_for_tenants() -> None:
    assert "can't verify that it belongs" in refusal(body("User", "other", "admin", authentication="External"))
    for namespace in ("shop", "kafka"):
        assert not list_refusals(
            body("User", namespace, authentication="External"), None, ClusterView(cluster=cluster(TENANTS))
        )


def test_the_guide_shows_the_real_refusal() -> None:
    said = refusal(body("Topic", "shop", "billing.payments"))
    assert f"\n{said}\n" in (ROOT / "docs/guides/tenants.md").read_text()
