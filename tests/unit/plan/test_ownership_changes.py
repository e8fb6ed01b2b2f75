"""Names that pass from one object to another, and statuses that may be of another Kafka cluster."""

import pytest

from sluice.api.objects import Key, key_of, parse
from sluice.plan.ownership import find_owners, is_status_of_kafka, name_in_kafka, previous_owners
from tests.unit.plan.stored_objects import body, cluster

FIELDS = {"Topic": "topicName", "User": "userName", "ConsumerGroup": "groupId"}
TENANTS = [{"namespace": "shop", "prefixes": ["shop."]}, {"namespace": "billing", "prefixes": ["billing."]}]
SPEC = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["*"], "tenants": TENANTS}
WITH_TENANTS = parse(body("MessagingCluster", "demo", SPEC, namespace="kafka"))


def claim(name, kind="Topic", wants="billing.x", *, has=False, **where):
    return body(kind, name, {FIELDS[kind]: wants}, status={FIELDS[kind]: wants} if has else {}, **where)


def test_an_object_of_an_unknown_kind_claims_its_own_name():
    assert name_in_kafka(body("Secret", "own", {"topicName": "other"})) == "own"


@pytest.mark.parametrize("kind", FIELDS)
def test_a_name_of_another_tenant_is_kept_until_that_tenant_claims_it_and_a_principal_even_then(kind):
    holder, rightful = claim("holder", kind, has=True), claim("rightful", kind, namespace="billing", day=2)
    assert find_owners([claim("new", kind)], WITH_TENANTS) == {}
    assert find_owners([holder], WITH_TENANTS) == {"billing.x": key_of(holder)}
    assert find_owners([holder, rightful], WITH_TENANTS) == {
        "billing.x": key_of(holder if kind == "User" else rightful)
    }


@pytest.mark.parametrize(
    ("kind", "has", "is_deleted", "owner"),
    [
        ("User", True, True, "new"),
        ("User", True, False, "old"),
        ("User", False, True, "old"),
        ("Topic", True, True, "old"),
    ],
)
def test_only_a_deleted_user_yields_to_a_successor_that_has_taken_over(kind, has, is_deleted, owner):
    old, new = claim("old", kind, has=has), claim("new", kind, has=has, day=2)
    if is_deleted:
        old["metadata"]["deletionTimestamp"] = "2026-11-03T00:00:00Z"
    assert find_owners([old, new], cluster()) == {"billing.x": Key(kind, "shop", owner)}


def test_objects_of_the_same_age_are_ranked_by_namespace_and_then_by_name():
    claims = [claim("a", namespace="z"), claim("c"), claim("b"), claim("d")]
    assert find_owners(claims, cluster()) == {"billing.x": Key("Topic", "shop", "b")}


def test_a_previous_owner_still_has_a_name_that_another_object_has_taken():
    owner, previous = claim("owner", has=True), claim("previous", has=True)
    claims = [owner, previous, claim("waiting"), claim("unrelated", wants="y", has=True)]
    assert previous_owners(claims, {"billing.x": key_of(owner)}) == [key_of(previous)]


def ready(status, since):
    condition = {"type": "Ready", "status": status, "reason": "Ready", "message": "", "lastTransitionTime": since}
    return {"conditions": [condition]}


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"clusterId": "ours"}, True),
        ({"clusterId": "another", **ready("True", "2026-11-02T00:00:00Z")}, False),
        ({}, None),
        (ready("True", "2026-11-01T00:00:01Z"), True),
        (ready("True", "2026-11-01T00:00:00Z"), None),
        (ready("False", "2026-11-02T00:00:00Z"), None),
    ],
)
def test_a_status_without_a_cluster_id_counts_only_if_it_became_ready_under_this_cluster(status, expected):
    group = parse(body("ConsumerGroup", "billing", {"clusterRef": {"name": "demo"}, "topics": ["a"]}, status=status))
    assert is_status_of_kafka(group, cluster(), "ours") is expected
