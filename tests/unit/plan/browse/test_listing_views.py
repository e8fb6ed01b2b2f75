"""Listings count only what Kafka has told, and read ACLs as Kafka does."""

from datetime import UTC, datetime

import pytest

from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.browse.group_views import GroupAnswers, detail_group, summarise_group
from sluice.plan.browse.object_views import summarise_object
from sluice.plan.browse.topic_views import list_access, list_partition_rows, summarise_topic
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.group.members import AssignedMember, Membership
from sluice.plan.kafka_types import AclBinding, PartitionDescription, TopicDescription, TopicPartition

NOW = datetime(2026, 12, 1, tzinfo=UTC)
FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)
ORDERS = TopicDescription(
    "orders",
    "id",
    (
        PartitionDescription(id=0, leader=1, leader_epoch=0, replicas=(1, 2), isr=(1, 2)),
        PartitionDescription(id=1, leader=None, leader_epoch=0, replicas=(2, 1), isr=(2,)),
    ),
)
ENDS = {FIRST: PartitionEnds(10, 100), SECOND: PartitionEnds(0, 50)}


def manifest(kind, spec, status):
    return {"kind": kind, "metadata": {"namespace": "shop", "name": "one"}, "spec": spec, "status": status}


def facts(committed, **more):
    return GroupAnswers(**{"committed": {"g": committed}, "topics": {"orders": ORDERS}, "ends": ENDS, **more})


@pytest.mark.parametrize(
    ("known", "lag", "known_lag"),
    [
        pytest.param(facts({FIRST: 40, SECOND: 50}), 60, 60, id="committed everywhere"),
        pytest.param(facts({FIRST: 3, SECOND: 50}), 90, 90, id="deleted records are no lag"),
        pytest.param(facts({FIRST: 40}), None, 60, id="no commit where records are"),
        pytest.param(facts({FIRST: 40}, ends=ENDS | {SECOND: PartitionEnds(7, 7)}), 60, 60, id="no commit, no record"),
        pytest.param(facts({FIRST: 40, SECOND: 51}), None, 60, id="beyond the end"),
        pytest.param(facts({FIRST: 40, SECOND: 50}, ends={FIRST: ENDS[FIRST]}), None, 60, id="no leader"),
        pytest.param(facts({FIRST: 40, SECOND: 50}, topics={}), None, 0, id="a hidden topic"),
        pytest.param(
            facts({FIRST: 99, SECOND: 50}, batches={(FIRST, 99): BatchTime(99, 99, 0, True)}), 0, 0, id="only a marker"
        ),
        pytest.param(facts({FIRST: 99, SECOND: 50}, unread={(FIRST, 99)}), None, 0, id="perhaps only a marker"),
        pytest.param(facts({FIRST: 40, SECOND: 50}, share_lags={"g": {FIRST: 2}}), 2, 2, id="a share group"),
    ],
)
def test_a_lag_is_a_number_only_if_every_partitions_is_known(known, lag, known_lag):
    row = summarise_group("g", None, known, NOW)
    assert (row.lag, row.known_lag) == (lag, known_lag)


def test_a_group_that_kafka_hides_has_no_lag_even_in_an_empty_topic():
    empty = GroupAnswers(topics={"orders": ORDERS}, ends=dict.fromkeys(ENDS, PartitionEnds(0, 0)))
    row = summarise_group("g", manifest("ConsumerGroup", {"topics": ["orders"]}, {}), empty, NOW).as_json()
    assert (row["lag"], row["state"], row["members"]) == (None, None, None)


def test_a_topic_that_members_read_counts_although_the_object_lacks_it():
    members = {"g": Membership("Stable", "classic", (AssignedMember("m", "c", "h", None, (FIRST,)),))}
    body = manifest("ConsumerGroup", {"topics": ["other"]}, {})
    row = summarise_group("g", body, facts({FIRST: 40, SECOND: 50}, memberships=members), NOW)
    assert [(topic.topic, topic.lag) for topic in row.topics] == [("orders", 60), ("other", None)]


@pytest.mark.parametrize(("topic_id", "waiting"), [("id", 20 + 50), ("of a deleted topic", 90 + 50)])
def test_redriven_letters_dont_wait_unless_their_topic_was_created_again(topic_id, waiting):
    spec = {"topics": ["other"], "deadLetters": {"topic": "orders"}}
    body = manifest("ConsumerGroup", spec, {"deadLetters": {"topicId": topic_id, "redriven": {"0": 80}}})
    assert summarise_group("g", body, facts({}), NOW).dead_letters.waiting == waiting


def test_a_partition_without_a_leader_leaves_the_topics_sums_unknown():
    parts = list_partition_rows(ORDERS, {FIRST: ENDS[FIRST]}, {("orders", 0, 1): 500, ("orders", 0, 2): 400})
    assert [(part.end, part.bytes) for part in parts] == [(100, 500), (None, None)]
    row = summarise_topic("orders", None, parts, NOW, missing=False).as_json()
    assert [row[key] for key in ("offsets", "bytes", "offline", "underReplicated")] == [None, None, 1, 1]


def acl(who, operation, name="orders", pattern="Literal", permission="Allow", host="*", resource="Topic"):
    return AclBinding(resource, name, pattern, f"User:{who}", host, operation, permission)


@pytest.mark.parametrize(
    ("acls", "expected"),
    [
        ([acl("a", "Read", "ord", "Prefixed"), acl("b", "Write", "*")], {"a": (("*",), ()), "b": ((), ("*",))}),
        ([acl("a", "Read", "ord"), acl("b", "Describe"), acl("c", "Read", resource="Group")], {}),
        ([acl("a", "All", "*"), acl("a", "Write", permission="Deny")], {"a": (("*",), ())}),
        ([acl("a", "Read"), acl("*", "All", permission="Deny")], {}),
        ([acl("*", "Read"), acl("a", "Read", permission="Deny")], {"*": (("*",), ()), "a": ((), ())}),
        ([acl("a", "Read", host="10.0.0.1")], {"a": (("10.0.0.1",), ())}),
        ([acl("a", "Read"), acl("a", "Read", permission="Deny", host="::1")], {"a": (("*", "!::1"), ())}),
    ],
)
def test_a_denial_wins_and_hosts_are_named(acls, expected):
    rows = list_access("orders", acls, {})
    assert {row.principal.removeprefix("User:"): (row.read, row.write) for row in rows} == expected


def test_an_object_without_a_message_has_null():
    body = manifest(
        "Topic", {}, {"conditions": [{"type": "Ready", "status": "True", "reason": "Ready", "message": ""}]}
    )
    assert summarise_object(body, NOW).as_json()["message"] is None


def test_a_cluster_lists_the_certificate_first_that_ends_first():
    keys = {"ca": {"expires": "2027-01-01T00:00:00Z"}, "certificates": {"expires": "2027-06-01T00:00:00Z"}}
    node = {"id": 3, "name": "demo-a-3", "pool": "a", "ready": False, "current": True}
    disk = {"broker": 3, "room": "Low", "size": "10Gi", "used": "9.5Gi"}
    spec = {"nodePools": [{"name": "a", "roles": ["broker"]}]}
    shown = summarise_cluster(
        manifest("MessagingCluster", spec, {"keys": keys, "nodes": [node], "storage": [disk]}), NOW
    )
    assert [one["expires"][:7] for one in shown.as_json()["certificates"]] == ["2027-01", "2027-06"]
    assert shown.as_json()["nodes"] == [
        {
            "id": 3,
            "name": "demo-a-3",
            "roles": ["broker"],
            "ready": False,
            "disk": disk | {"fullAt": None, "shared": None},
            "requests": [],
            "drain": None,
        }
    ]


def test_a_node_has_the_state_of_its_drain():
    node = {"id": 3, "name": "demo-a-3", "pool": "a", "ready": True, "current": True}
    status = {"nodes": [node | {"drain": {"state": "Moving", "replicas": 7}}]}
    [shown] = summarise_cluster(manifest("MessagingCluster", {}, status), NOW).as_json()["nodes"]
    assert (shown["drain"], shown["requests"]) == ("Moving", ["being drained (7 replicas left)"])


@pytest.mark.parametrize(("lag", "deleted"), [(97, 7), (90, None), (0, None), (None, None)])
def test_a_share_group_has_lost_only_the_deleted_records_that_it_had_not_finished(lag, deleted):
    members = {"g": Membership("Empty", "share", ())}
    known = facts({FIRST: 3, SECOND: 50}, share_lags={"g": {FIRST: lag, SECOND: 0}}, memberships=members)

    details = detail_group("g", None, known, NOW)

    assert details.lag_report.deleted == deleted
