"""Whether a group in Kafka is deleted with its ConsumerGroup."""

import pytest

from sluice.api.group import GroupOrigin
from sluice.api.objects import parse
from sluice.plan.group.deletion import explain_kept_group, explain_protected_group, group_origin
from tests.unit.plan.stored_objects import body

CREATED = {"groupId": "g", "clusterId": "here", "origin": "Created"}


def make_body(name="g", status=CREATED, *, is_deleted=False, **spec):
    found = body("ConsumerGroup", name, {"clusterRef": {"name": "demo"}, "topics": ["a"], **spec}, status=status)
    if is_deleted:
        found["metadata"]["deletionTimestamp"] = "2026-11-02T00:00:00Z"
    return found


@pytest.mark.parametrize(("absent", "seen"), [(True, GroupOrigin.CREATED), (False, GroupOrigin.ADOPTED)])
def test_the_origin_is_decided_in_the_first_scan_of_each_kafka(absent, seen):
    def find(status):
        return group_origin(parse(make_body(status=status)), "here", absent=absent)

    assert find({}) is find({"groupId": "g", "clusterId": "there"}) is seen
    assert find(CREATED) is GroupOrigin.CREATED
    assert find({"groupId": "g"}) is None


def test_no_confirmation_deletes_one_of_sluices_own_groups():
    name = "sluice-replay-0123456789ab"
    assert explain_protected_group(parse(make_body(name, allowRemovalOf=name)), GroupOrigin.CREATED)


@pytest.mark.parametrize("change", [{"groupId": "another"}, {"clusterId": "there"}, {"origin": "Adopted"}])
def test_a_group_is_kept_unless_the_status_shows_that_it_was_created_in_this_kafka(change):
    assert explain_kept_group(parse(make_body(status=CREATED | change)), "here", [], [])


@pytest.mark.parametrize(
    ("of_cluster", "elsewhere", "is_kept"),
    [
        ([make_body(is_deleted=True)], [], False),
        ([make_body("another")], [], False),
        ([make_body(is_deleted=True), make_body("rival", {}, groupId="g")], [], True),
        ([], [make_body("rival", groupId="g")], True),
        ([], [make_body("rival", groupId="g", is_deleted=True)], False),
        ([], [make_body("rival", {"clusterId": "there"}, groupId="g")], False),
    ],
)
def test_a_group_is_kept_for_another_object_that_remains_and_uses_the_same_kafka(of_cluster, elsewhere, is_kept):
    assert bool(explain_kept_group(parse(make_body()), "here", of_cluster, elsewhere)) is is_kept
