"""The topics and ACLs of RetentionHolds, read from their unparsed objects."""

import pytest

from sluice.api.objects import Key, key_of
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.hold.held_topics import (
    TopicHold,
    held_topic_names,
    held_topics,
    hold_acls,
    pending_hold_topics,
    undeletable_topics,
)
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.retention_check_findings import topics_named_by_holds
from tests.unit.plan.stored_objects import body

DEMO, TWIN = Key("MessagingCluster", "shop", "demo"), Key("MessagingCluster", "shop", "twin")
ORDERS = {"name": "orders", "topicId": "id", "cleanupPolicy": "compact", "overridden": True, "denied": ["Delete"]}
PLAIN = {"name": "plain", "cleanupPolicy": "delete", "overridden": False}


def hold(name="case", topics=("orders",), cluster="demo", **status):
    return body("RetentionHold", name, {"clusterRef": {"name": cluster}, "topics": list(topics)}, status=status)


def test_a_held_topic_is_found_by_its_name_in_its_cluster_and_by_its_id_in_any():
    holding, new = hold() | {"status": {"topics": [PLAIN, ORDERS]}}, hold("new", ["orders", "fresh"])
    for holds in ([holding, new], [new, holding]):
        held = held_topics([*holds, hold("elsewhere", ["far"], "twin")])
        orders = TopicHold(key_of(holding), ConfigValue("compact", True))
        assert held.find(DEMO, "orders", "other-id") == held.find(TWIN, "orders", "id") == orders
        assert held.find(DEMO, "plain", None) == TopicHold(key_of(holding), ConfigValue("delete", False))
        assert held.find(DEMO, "fresh", None) == TopicHold(key_of(new), None)
        assert held.find(TWIN, "plain", None) is None
        assert held.by_id.keys() == {"id"}
        assert held.within(DEMO) == ["fresh", "orders", "plain"]
    assert held_topic_names([holding, new]) == {"orders", "plain"}


@pytest.mark.parametrize(
    ("changes", "metadata", "pending"),
    [
        ({}, {"annotations": {"team": "legal"}}, ["orders"]),
        ({"status": {"conditions": [{"reason": "KafkaUnreachable"}]}}, {}, ["orders"]),
        ({"status": {"conditions": [{"reason": "Progressing"}, {"reason": "TopicNotFound"}]}}, {}, []),
        ({"status": {"topics": [ORDERS]}}, {}, []),
        ({"status": {"heldSince": "2026-11-01T00:00:00Z"}}, {}, []),
        ({}, {"deletionTimestamp": "2026-11-01T00:00:00Z"}, []),
        ({}, {"annotations": {RELEASED_BY: "{}"}}, []),
        ({"spec": {"topics": [{"prefix": "a"}, "orders"]}}, {}, ["orders"]),
        ({"spec": {"topics": {"all": True}}}, {}, []),
    ],
)
def test_a_hold_is_pending_until_it_is_in_place_refused_or_ended(changes, metadata, pending):
    changed = hold() | changes
    changed["metadata"] |= metadata
    assert pending_hold_topics(changed) == pending


def test_the_acls_of_all_holds_are_those_that_their_statuses_list():
    holds = [
        {"status": {"topics": [PLAIN, ORDERS], "clusterDenied": ["Alter"]}},
        {"status": {"clusterDenied": ["Delete"]}},
        hold(),
    ]
    assert hold_acls(holds) == topic_deny_acls("orders", ["Delete"]) | cluster_deny_acls(["Alter", "Delete"])


def test_only_an_acl_that_denies_its_deletion_makes_a_topic_undeletable():
    acls = topic_deny_acls("a", ["Delete"]) | topic_deny_acls("b", ["Write", "AlterConfigs"]) | cluster_deny_acls()
    assert undeletable_topics(acls) == {"a"}


def test_a_hold_lists_its_topics_unless_it_is_over_or_refused():
    holds = [
        hold(topics=["new"]),
        hold(topics=["released"], conditions=[{"reason": "Ready"}, {"reason": "Released"}]),
        hold(topics=["waiting"], conditions=[{"reason": "TopicNotFound"}]),
        {"spec": {}},
    ]
    assert topics_named_by_holds(holds) == {"new", "waiting"}
