"""ACL names of other tools match nothing in Kafka: they are refused with what to write."""

from typing import Any

import pytest

from sluice.api.user import Acl, Operation, ResourceType
from sluice.plan.user.ineffective_acls import check_user_acls, name_problem, problems_of


@pytest.mark.parametrize(
    ("resource", "name", "pattern"),
    [
        ("Topic", "*", "Literal"),
        ("Topic", "orders", "Literal"),
        ("Topic", "orders-", "Prefixed"),
        ("Topic", "__consumer.offsets-1", "Literal"),
        ("Cluster", None, "Literal"),
        ("Group", "billing (EU)", "Literal"),
        ("User", "User:*", "Literal"),
    ],
)
def test_what_may_match_is_taken(resource: str, name: str | None, pattern: str) -> None:
    assert name_problem(resource, name, pattern) is None


@pytest.mark.parametrize(
    ("resource", "name", "pattern", "advice"),
    [
        ("Topic", "*", "Prefixed", "for every Topic, set pattern: Literal"),
        ("Group", "*", "Prefixed", "for every Group, set pattern: Literal"),
        ("Topic", ".*", "Literal", "for every Topic, set name: '*'"),
        ("Topic", "^.+$", "Prefixed", "for every Topic, set name: '*'"),
        ("Topic", "orders-*", "Literal", "set name: orders- and pattern: Prefixed"),
        ("Topic", "orders-*", "Prefixed", "set name: orders- and pattern: Prefixed"),
        ("Topic", "orders-.*", "Literal", "set name: orders- and pattern: Prefixed"),
        ("Group", "console-consumer-*", "Literal", "set name: console-consumer- and pattern: Prefixed"),
        ("TransactionalId", "payments*", "Literal", "set name: payments and pattern: Prefixed"),
        ("Topic", "orders|billing", "Literal", "write an ACL for each topic"),
        ("Topic", "or*ers", "Literal", "write an ACL for each topic"),
    ],
)
def test_what_matches_nothing_is_told_with_what_to_write(resource: str, name: str, pattern: str, advice: str) -> None:
    problem = name_problem(resource, name, pattern)
    assert problem is not None
    assert name in problem
    assert problem.endswith(advice) or advice in problem


def user(*names: str, **metadata: Any) -> dict[str, Any]:
    acls = [{"resource": "Topic", "name": name, "operations": ["Read"]} for name in names]
    return {"metadata": metadata, "spec": {"acls": acls}}


def test_a_stored_mistake_has_to_be_fixed_before_a_user_gets_more_access() -> None:
    (refusal,), _ = check_user_acls(user("orders-*", "fine"), user("orders-*"))
    assert "orders-*" in refusal


def test_a_stored_mistake_keeps_nobody_from_removing_or_denying_access() -> None:
    before, after = user("orders-*", "fine"), user("orders-*")
    after["spec"]["acls"].append({"resource": "Topic", "name": "a", "operations": ["All"], "permission": "Deny"})
    refusals, (warning,) = check_user_acls(after, before)
    assert not refusals
    assert "orders-*" in warning


@pytest.mark.parametrize(
    ("wide", "narrow"),
    [
        ({"operations": ["All"]}, {"operations": ["Read"]}),
        ({"operations": ["Read"]}, {"operations": ["Read"], "host": "10.0.0.1"}),
        ({"operations": ["Read", "Write", "Alter"]}, {"operations": ["Read", "Write"]}),
    ],
)
def test_a_stored_mistake_keeps_nobody_from_narrowing_an_acl_but_from_widening_it(wide, narrow) -> None:
    before, after = user("orders-*"), user("orders-*")
    before["spec"]["acls"].append({"resource": "Group", "name": "billing", **wide})
    after["spec"]["acls"].append({"resource": "Group", "name": "billing", **narrow})
    assert check_user_acls(after, before)[0] == []
    assert check_user_acls(before, after)[0] != []


def test_narrowing_all_operations_to_one_without_effect_is_refused() -> None:
    before, after = user(), user()
    before["spec"]["acls"].append({"resource": "Group", "name": "billing", "operations": ["All"]})
    after["spec"]["acls"].append({"resource": "Group", "name": "billing", "operations": ["Write"]})
    assert check_user_acls(after, before)[0]


def test_a_mistake_in_a_new_deny_acl_is_refused() -> None:
    after = user("orders-*")
    after["spec"]["acls"][0]["permission"] = "Deny"
    assert check_user_acls(after, user())[0]


def test_a_mistake_is_refused_in_a_new_user_but_not_in_a_deleted_one() -> None:
    assert check_user_acls(user("orders-*"), None)[0]
    assert check_user_acls(user("orders-*", deletionTimestamp="2026-01-01T00:00:00Z"), None) == ([], [])


def test_defaults_written_out_are_no_other_acl() -> None:
    before = user("orders-*")
    before["spec"]["acls"][0]["pattern"] = "Literal"
    assert check_user_acls(user("orders-*"), before)[0] == []


def group(*operations: str) -> dict[str, Any]:
    acls = [{"resource": "Group", "name": "billing", "operations": list(operations)}]
    return {"metadata": {}, "spec": {"acls": acls}}


def test_a_new_acl_with_an_operation_that_has_no_effect_is_refused_with_those_that_have_one() -> None:
    (refusal,), _ = check_user_acls(group("Read", "Write"), group("Read"))
    assert refusal == (
        "the ACL on Group billing has Write, which Kafka never checks for a Group: set operations to "
        "one or more of Read, Delete, Describe, DescribeConfigs, AlterConfigs, or to All (Read also lets a "
        "consumer commit offsets)"
    )
    assert check_user_acls(group("Write"), group("Read", "Write")) == ([], [refusal])
    assert len(check_user_acls(group("Write", "Create"), group("Write"))[0]) == 1
    assert problems_of([Acl.model_validate(group("Write", "Read")["spec"]["acls"][0])]) == [refusal]


@pytest.mark.parametrize(
    ("resource", "operations"),
    [
        ("Topic", {"Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs"}),
        ("Group", {"Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs"}),
        ("TransactionalId", {"Write", "Describe", "TwoPhaseCommit"}),
        ("DelegationToken", {"Describe"}),
        ("User", {"CreateTokens", "DescribeTokens"}),
    ],
)
def test_what_kafkas_own_tool_takes_is_taken(resource: str, operations: set[str]) -> None:
    taken = {
        one.value
        for one in Operation
        if not problems_of([Acl(resource=ResourceType(resource), name="a", operations=[one])])
    }
    assert taken == operations | {"All"}


def test_whoever_may_delete_every_topic_of_a_cluster_still_may() -> None:
    """``kafka-acls`` refuses it, and brokers check it."""
    assert not problems_of([Acl(resource=ResourceType.CLUSTER, operations=[Operation.DELETE])])


def test_what_only_a_later_release_knows_is_not_judged() -> None:
    later = {"metadata": {}, "spec": {"acls": [{"resource": "Shelf", "name": "a", "operations": ["Read"]}]}}
    assert check_user_acls(later, None) == ([], [])
    assert check_user_acls(group("Dust"), None) == ([], [])
