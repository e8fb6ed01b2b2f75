"""Which principals of an external cluster belong to a User, and when a previous one may end."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.api.keys import MOST_MEMBERS, FormerLogin, FormerMember, UserKeys
from sluice.api.restarts import Restart
from sluice.plan.user.external_rotation import (
    PresentMembers,
    assess_previous_principal,
    drop_foreign_principal,
    earliest_end,
    explain_rotation_wait,
    has_leftovers,
    joinable_groups,
    logins_in_status,
    may_have_principals,
    valid_principals,
)
from sluice.plan.user.scram import PASSWORD_ITERATIONS, PLACEHOLDER_ITERATIONS, iterations_for
from tests.unit.plan.user.users_and_clusters import (
    FIRST,
    NOW,
    SECOND,
    THIRD,
    make_acl,
    make_external_cluster,
    make_own_cluster,
    make_user,
    name_logins,
    observe,
)

MINUTE, HOUR = timedelta(minutes=1), timedelta(hours=1)
POLICY = UserKeys(unused_for="1h")
ROTATED = {FIRST: observe(iterations=iterations_for(FIRST))}
DENIAL = make_acl(permission="Deny")
OLD, OLDER, NEW = (FormerMember(group="g", id=id_, host=f"host-{id_}") for id_ in ("b", "a", "c"))


@pytest.mark.parametrize(
    ("cluster", "logins", "expected"),
    [
        (make_external_cluster(keys={}), {}, True),
        (make_external_cluster(), {}, False),
        (make_external_cluster(), name_logins(FIRST), True),
        (make_external_cluster(), name_logins(following=FIRST), True),
        (make_own_cluster(keys={}), name_logins(FIRST), False),
    ],
)
def test_principals_are_expected_on_an_external_cluster_that_has_or_had_keys(cluster, logins, expected):
    assert may_have_principals(make_user(**logins), cluster) is expected


def test_the_status_lists_the_current_the_next_and_the_previous_logins():
    assert logins_in_status(make_user(**name_logins(SECOND, FIRST, following=THIRD))) == {FIRST, SECOND, THIRD}
    assert logins_in_status(make_user()) == set()


@pytest.mark.parametrize(
    ("authentication", "logins", "principals", "iterations", "is_own"),
    [
        pytest.param("SCRAM-SHA-512", {}, {}, 4096, True, id="never rotated"),
        pytest.param("SCRAM-SHA-512", name_logins(FIRST, "billing"), ROTATED, 4096, True, id="a previous login"),
        pytest.param("SCRAM-SHA-512", name_logins(FIRST), ROTATED, PASSWORD_ITERATIONS, False, id="ended"),
        pytest.param("SCRAM-SHA-512", name_logins(FIRST), {}, 4096, False, id="ended, and all passwords gone"),
        pytest.param("SCRAM-SHA-512", {}, ROTATED, 4096, False, id="no status, a stranger's password"),
        pytest.param("SCRAM-SHA-512", {}, ROTATED, PASSWORD_ITERATIONS, True, id="no status, Sluice's password"),
        pytest.param("SCRAM-SHA-512", {}, {FIRST: observe(make_acl())}, 4096, True, id="a rotation without password"),
        pytest.param("SCRAM-SHA-512", name_logins(following=FIRST), ROTATED, 4096, True, id="the first rotation"),
        pytest.param("External", name_logins(FIRST), {}, 4096, True, id="no longer rotated"),
        pytest.param("External", name_logins(FIRST), ROTATED, 4096, False, id="no longer rotated, with principals"),
    ],
)
def test_the_plain_name_is_somebody_elses_once_it_has_stopped_being_a_login(
    authentication, logins, principals, iterations, is_own
):
    user = make_user({"authentication": authentication}, **logins)
    found = observe(
        make_acl(), iterations=iterations, quotas={"producer_byte_rate": 1}, principals=principals, lookalikes=[THIRD]
    )
    cleared = observe(principals=principals, lookalikes=["billing", THIRD])
    assert drop_foreign_principal(user, found) == (found if is_own else cleared)


@pytest.mark.parametrize(("acls", "kept"), [(None, None), (frozenset({DENIAL}), frozenset())])
def test_a_plain_name_without_access_is_no_lookalike(acls, kept):
    found = observe(acls=acls, principals=ROTATED)
    assert drop_foreign_principal(make_user(**name_logins(FIRST)), found) == replace(found, acls=kept)


@pytest.mark.parametrize(
    ("logins", "acl", "is_valid"),
    [
        ({}, make_acl(), True),
        ({}, DENIAL, False),
        (name_logins(FIRST, "billing"), make_acl(), True),
        (name_logins(FIRST, SECOND), make_acl(), False),
    ],
)
def test_a_plain_name_without_a_password_is_valid_by_its_acls_until_it_ends(logins, acl, is_valid):
    assert valid_principals(make_user(**logins), observe(acl), None) == ({"billing"} if is_valid else set())


@pytest.mark.parametrize(("in_secret", "valid"), [(FIRST, {FIRST}), (SECOND, {FIRST, SECOND}), (None, {FIRST, SECOND})])
def test_the_next_principal_is_valid_only_if_a_secret_may_have_had_it(in_secret, valid):
    principals = ROTATED | {SECOND: ROTATED[FIRST], THIRD: observe(iterations=PLACEHOLDER_ITERATIONS)}
    user = make_user(**name_logins(FIRST, following=SECOND))
    assert valid_principals(user, observe(principals=principals), in_secret) == valid


def test_a_password_a_quota_or_an_allowance_is_a_leftover_but_a_denial_is_not():
    states = observe(iterations=1), observe(quotas={"producer_byte_rate": 1}), observe(make_acl()), observe(DENIAL)
    assert list(map(has_leftovers, states)) == [True, True, True, False]


@pytest.mark.parametrize(("used", "end"), [(None, 60), (-5, 60), (5, 65)])
def test_a_rotation_waits_until_the_previous_principal_has_been_unused_for_long_enough(used, end):
    previous = FormerLogin(name=SECOND, replaced_at=NOW, last_used=used and NOW + used * MINUTE)
    both, due = [FormerLogin(name=FIRST, replaced_at=NOW - HOUR), previous], NOW + end * MINUTE
    assert earliest_end(previous, POLICY) == due
    assert SECOND in explain_rotation_wait(both, POLICY, due - timedelta(seconds=1))
    assert explain_rotation_wait(both, POLICY, due) is None


def test_a_rotation_waits_for_a_principal_in_use_however_old_it_is():
    assert explain_rotation_wait([FormerLogin(name=FIRST, replaced_at=NOW, in_use=True)], POLICY, NOW + 9 * HOUR)


def test_a_client_can_join_the_groups_that_it_may_read_by_name_or_prefix():
    acls = [
        make_acl("read", resource="Group"),
        make_acl("all-", "All", resource="Group", pattern="Prefixed"),
        make_acl("described", "Describe", resource="Group"),
        make_acl("denied", resource="Group", permission="Deny"),
        make_acl("*", resource="Group"),
        make_acl("topic"),
    ]
    groups = ["read", "reader", "all-1", "all", "described", "denied", "topic"]
    assert joinable_groups(acls, groups) == ["all-1", "read"]


def assess(present, later=timedelta(), policy=POLICY, restarts=(), **recorded):
    """The verdict on a principal that was replaced at `NOW`."""
    previous = [FormerLogin(name=THIRD, replaced_at=NOW - HOUR), FormerLogin(name=FIRST, replaced_at=NOW, **recorded)]
    user = make_user(former_logins=previous, restarts=list(restarts))
    return assess_previous_principal(user, FIRST, present, policy, NOW + later)


def test_the_members_at_the_rotation_count_as_clients_of_the_previous_principal():
    other_group = FormerMember(group="h", id="0", host="elsewhere")
    now = NOW + timedelta(seconds=70, microseconds=5)
    verdict = assess_previous_principal(make_user(), FIRST, PresentMembers([other_group, OLD, OLDER]), POLICY, now)
    assert verdict.login == FormerLogin(
        name=FIRST,
        replaced_at=NOW + timedelta(seconds=70),
        members=[OLDER, OLD, other_group],
        in_use=True,
        last_used=NOW + MINUTE,
        last_client="host-a",
    )
    assert (verdict.ends, len(verdict.users), verdict.check_at) == (None, 3, now + 5 * MINUTE)


def test_members_that_joined_after_the_rotation_are_no_clients_of_the_previous_principal():
    assert assess(PresentMembers([OLD, NEW]), members=[OLDER, OLD]).login.members == [OLD]
    verdict = assess(PresentMembers([NEW]), HOUR, members=[OLD], in_use=True, last_used=NOW, last_client="host-b")
    assert verdict.login == FormerLogin(name=FIRST, replaced_at=NOW, members=[], last_used=NOW, last_client="host-b")


@pytest.mark.parametrize("recorded", [None, [OLD]])
def test_members_that_can_not_be_listed_are_not_taken_for_gone(recorded):
    verdict = assess(PresentMembers(error="refused"), members=recorded)
    assert (verdict.login.members, bool(verdict.login.in_use), verdict.list_error) == (
        recorded,
        bool(recorded),
        "refused",
    )


def test_the_status_lists_a_limited_number_of_members():
    many = [FormerMember(group="g", id=str(number), host="h") for number in range(MOST_MEMBERS + 1)]
    assert len(assess(PresentMembers(many)).login.members) == MOST_MEMBERS


@pytest.mark.parametrize(("login", "due", "in_use"), [(FIRST, NOW, True), (FIRST, None, None), (SECOND, NOW, None)])
def test_a_workload_uses_its_principal_until_it_is_restarted(login, due, in_use):
    restart = Restart(workload="Deployment/app", state="Manual", login=login, due_since=due)
    verdict = assess(PresentMembers(), restarts=[restart])
    assert (verdict.login.in_use, verdict.login.last_client) == (in_use, None)
    assert verdict.users == (["Deployment/app"] if in_use else [])


@pytest.mark.parametrize("members", [[], [OLD]])
def test_a_previous_principal_ends_exactly_after_the_longest_overlap_even_if_it_is_used(members):
    policy = UserKeys(unused_for="1h", max_overlap="2h")
    before, after = (assess(PresentMembers(members), minutes * MINUTE, policy) for minutes in (119, 120))
    assert (before.ends, before.check_at, before.login.ends_at_latest) == (None, NOW + 2 * HOUR, NOW + 2 * HOUR)
    assert after.ends
    assert after.check_at > NOW + 2 * HOUR


@pytest.mark.parametrize(("minutes", "next_check"), [(0, 5), (58, 60), (60, 65)])
def test_a_previous_principal_is_checked_again_when_a_rotation_may_displace_it(minutes, next_check):
    assert assess(PresentMembers(), minutes * MINUTE).check_at == NOW + next_check * MINUTE
