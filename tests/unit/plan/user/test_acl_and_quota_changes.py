"""ACLs that are taken away early, the order of requests, and the ACLs that remain while none may be added."""

import pytest

from sluice.plan.user.acl_and_quota_changes import (
    acl_changes,
    gives_up_acls,
    group_by_permission,
    leave_out_new_permissions,
)
from tests.unit.plan.user.users_and_clusters import make_acl, make_ready, make_user

ACLS = {"acls": [{"resource": "Topic", "name": "bills", "operations": ["Read"]}]}


@pytest.mark.parametrize(
    ("user", "gives_up"),
    [
        pytest.param(make_user(), True, id="never applied"),
        pytest.param(make_user(conditions=make_ready("False"), observed_generation=1), True, id="failing"),
        pytest.param(make_user(conditions=make_ready(), observed_generation=0), True, id="edited"),
        pytest.param(make_user(conditions=make_ready(), observed_generation=1), False, id="applied"),
        pytest.param(make_user(annotations={"sluice.dev/paused": "true"}), False, id="paused"),
        pytest.param(make_user(ACLS), False, id="with ACLs"),
    ],
)
def test_only_an_unapplied_spec_without_acls_gives_them_up(user, gives_up):
    assert gives_up_acls(user) is gives_up


def test_denials_are_created_first_and_deleted_last_in_requests_of_their_own():
    allowed = [make_acl("a"), make_acl("c")]
    denied = [make_acl("b", permission="Deny"), make_acl("d", permission="Deny")]
    assert group_by_permission(acl_changes({*allowed, *denied}, set()).create) == [denied, allowed]
    assert group_by_permission(acl_changes(set(), {*allowed, *denied}).delete) == [allowed, denied]


def test_old_and_new_denials_both_apply_while_no_permission_may_be_added():
    old, new = make_acl("a", permission="Deny"), make_acl("b", permission="Deny")
    assert leave_out_new_permissions({new}, {old}) == {old, new}


def test_a_denial_that_overlaps_an_allowance_adds_no_acl():
    denial, wide = make_acl("bill", pattern="Prefixed", permission="Deny"), make_acl("bills")
    assert leave_out_new_permissions({wide}, {denial}) == leave_out_new_permissions({denial}, {wide}) == {denial}


def test_an_acl_that_remains_is_not_repeated_in_a_narrower_form():
    wide, narrow = make_acl("*"), make_acl("bills")
    assert leave_out_new_permissions({wide, narrow}, {wide}) == {wide}
    assert leave_out_new_permissions({wide}, {wide, narrow}) == {wide}


@pytest.mark.parametrize(
    ("wide", "narrow"),
    [
        (make_acl("*"), make_acl("*", pattern="Prefixed")),
        (make_acl("bills", pattern="Prefixed"), make_acl("bills")),
        (make_acl("bills", "All"), make_acl("bills")),
        (make_acl("bills"), make_acl("bills")._replace(host="10.0.0.1")),
    ],
)
def test_the_narrower_of_two_acls_with_the_same_name_remains(wide, narrow):
    assert leave_out_new_permissions({wide}, {narrow}) == leave_out_new_permissions({narrow}, {wide}) == {narrow}
