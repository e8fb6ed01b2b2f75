"""Which open listeners may act as a User."""

from dataclasses import replace

import pytest

from sluice.plan.user.listener_marks import ListenerMark, marks_in
from sluice.plan.user.login_names import placeholder_login
from sluice.plan.user.open_listeners import (
    explain_unfit_user,
    is_mark_allowed,
    is_placeholder_of,
    list_markable_listeners,
    list_own_listeners,
    may_have_lost_listener,
)
from tests.unit.plan.user.users_and_clusters import FIRST, make_own_cluster, make_ready, make_user, observe

NONE = {"authentication": "None"}
OPEN = {"tls": False, **NONE}
MARK = ListenerMark("plain", "billing")
CLUSTER = make_own_cluster(
    listeners=[
        {"name": "tls", "port": 9093},
        {"name": "plain", "port": 9092, "user": "billing", **OPEN},
        {"name": "other", "port": 9094, "user": "other", **OPEN},
    ]
)


def make_served(user):
    return {"listeners": [{"name": "served", "bootstrapServers": "kafka:1", "user": user, **OPEN}]}


def make_reported(user):
    return {"openListeners": [{"name": "reported", "user": user}]}


@pytest.mark.parametrize(
    ("user", "is_own", "is_allowed"),
    [
        pytest.param(make_user(NONE), True, True, id="new"),
        pytest.param(make_user(NONE, conditions=make_ready("False", "KafkaUnreachable")), True, True, id="not ready"),
        pytest.param(make_user(NONE, conditions=make_ready("False", "Conflict")), True, False, id="a conflict"),
        pytest.param(make_user(NONE, conditions=make_ready("False", "InvalidSpec")), True, False, id="rejected"),
        pytest.param(make_user(NONE, conditions=make_ready("False", "Conflict", 0)), True, True, id="edited since"),
        pytest.param(replace(make_user(NONE), deleting=True), False, False, id="deleted"),
        pytest.param(make_user(NONE | {"clusterRef": {"name": "another"}}), False, False, id="of another cluster"),
        pytest.param(make_user(), False, False, id="with credentials"),
    ],
)
def test_a_listener_acts_only_as_an_accepted_user_of_its_cluster_without_credentials(user, is_own, is_allowed):
    assert list_own_listeners(CLUSTER, user) == (["plain"] if is_own else [])
    assert (is_mark_allowed(CLUSTER, MARK, user), explain_unfit_user(CLUSTER, user) is None) == (is_allowed, is_allowed)


@pytest.mark.parametrize(
    ("mark", "user"),
    [
        (MARK, None),
        (MARK, make_user(NONE, namespace="shop")),
        (MARK, make_user(NONE | {"userName": "another"})),
        (ListenerMark("other", "billing"), make_user(NONE)),
    ],
)
def test_a_mark_has_to_join_the_listener_to_the_principal_of_the_user_that_it_names(mark, user):
    assert not is_mark_allowed(CLUSTER, mark, user)


def test_marks_are_looked_for_on_all_listeners_that_are_or_recently_were_open():
    status = make_served("billing") | make_reported("billing")
    status["listeners"].append({"name": "tls", "bootstrapServers": "kafka:1"})
    cluster = replace(CLUSTER, status=make_own_cluster(status).status)
    assert list_markable_listeners(cluster) == ["other", "plain", "reported", "served"]


@pytest.mark.parametrize(
    ("cluster", "name"),
    [
        (CLUSTER, "plain"),
        (make_own_cluster(make_served("billing")), "served"),
        (make_own_cluster(make_reported("billing")), "reported"),
    ],
)
def test_a_user_may_have_lost_a_listener_that_names_it_in_the_spec_or_the_status(cluster, name):
    assert may_have_lost_listener(cluster, make_user(), [])
    assert not may_have_lost_listener(cluster, make_user(), [name])
    assert not may_have_lost_listener(cluster, make_user(namespace="shop"), [])


def test_the_listeners_of_other_users_are_no_loss():
    assert not may_have_lost_listener(make_own_cluster(make_served("other") | make_reported("other")), make_user(), [])


def test_a_placeholder_proves_the_origin_only_for_a_user_without_credentials_in_the_clusters_namespace():
    marked = observe(logins={placeholder_login("billing"): {}})
    assert is_placeholder_of(CLUSTER, make_user(NONE), marked)
    assert not is_placeholder_of(CLUSTER, make_user(NONE), observe(logins={FIRST: {}}))
    assert not is_placeholder_of(CLUSTER, make_user(NONE, namespace="shop"), marked)
    assert not is_placeholder_of(CLUSTER, make_user(), marked)


def test_acls_that_only_resemble_marks_are_none():
    others = [MARK.acl._replace(name="a", principal="User:billing"), MARK.acl._replace(name="b", permission="Deny")]
    assert marks_in([*others, MARK.acl]) == [MARK]
