"""Stories of Argo CD, which prunes before it applies. Most acts check their own outcome."""

from unittest.mock import patch

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster, share_without_tenants
from harness.simulation.themes import THEMES
from sluice.api.objects import Key

WITH_KEYS, WITHOUT_KEYS = 1, 2
TRACKED = {"argocd.argoproj.io/tracking-id": "shop:sluice.dev/User:shop/app"}
USER = Key("User", "shop", "app")
ACLS = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
USER_SPEC = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": ACLS}


@pytest.fixture
def external():
    with Simulation(THEMES["renames"], WITH_KEYS) as running:
        yield running


def create_tracked(simulation, key=USER, spec=USER_SPEC):
    simulation.apply(*key, spec, annotations=TRACKED)
    simulation.wait(5)
    simulation.expect_ready(key)


def revoke(simulation):
    return simulation.command("revoke", "user", USER.name, "-n", USER.namespace, "--reason", "a leak")


@pytest.mark.parametrize(("gap", "clock", "is_killed"), [(6, 0, False), (29.5, -90, False), (29.5, 90, True)])
def test_a_successor_within_30_seconds_keeps_records_offsets_and_password(external, gap, clock, is_killed):
    external.argo.rename_in_time(gap=gap, clock=clock, is_killed=is_killed, death=None)
    assert not [notice for notice in external.notices if notice.type == "Stalled=True"]


@pytest.mark.parametrize(("clock", "is_killed"), [(0, False), (90, False), (-90, True)])
def test_a_late_successor_gets_records_and_offsets_but_no_password_whatever_the_clocks_show(external, clock, is_killed):
    external.argo.rename_too_late(clock=clock, is_killed=is_killed)


@pytest.mark.parametrize(("hours", "is_consuming", "deaths"), [(0, True, (None, None)), (23, False, (3, 6))])
def test_a_move_to_another_application_keeps_records_and_offsets(external, hours, is_consuming, deaths):
    external.argo.move_to_another_application(hours=hours, is_consuming=is_consuming, deaths=deaths)


def test_a_successor_that_came_too_late_gets_no_credentials_from_an_operator_that_was_away(external):
    create_tracked(external)
    leaked = external.users.read_credentials(USER)
    external.tool.stop_operator()
    external.delete(USER)
    external.wait(32)
    external.apply("User", "shop", "late", USER_SPEC | {"userName": "app"})
    external.tool.settle()
    external.wait(20)
    assert not leaked.list_principals(external)


def test_an_operator_that_keeps_restarting_ends_the_access_after_five_minutes(external):
    create_tracked(external)
    external.delete(USER)
    for _ in range(16):
        external.start_operator()
        external.wait(20)
    assert external.get(USER) is None


def test_an_object_that_argo_cd_does_not_track_has_no_grace_period(external):
    external.tool.create(USER, authentication="SCRAM-SHA-512")
    external.delete(USER)
    external.wait(2)
    assert external.get(USER) is None


def test_a_group_that_is_retained_passes_its_status_on(external):
    group = Key("ConsumerGroup", "shop", "billing")
    spec = {"clusterRef": CLUSTER_REF, "topics": ["bills"], "startPosition": {"from": "Latest"}, "groupId": "billing"}
    external.tool.create(Key("Topic", "shop", "bills"), partitions=1)
    create_tracked(external, group, spec)
    external.delete(group)
    external.wait(3)
    external.edit(Key("Topic", "shop", "bills"), {"partitions": 2, "allowPartitions": 2})
    external.wait(3)
    external.kafka.produce("bills", 1, b"unread")
    external.apply("ConsumerGroup", "shop", "renamed", spec)
    external.wait(60)
    assert external.kafka.groups["billing"].offsets.get(("bills", 1), 0) == 0
    assert external.get(group) is None


def test_an_open_listener_stays_open_while_its_user_waits_for_a_successor():
    with Simulation(THEMES["renamed_logins"], 1) as simulation:
        user = Key("User", CLUSTER.namespace, "anonymous")
        create_tracked(simulation, user, USER_SPEC | {"authentication": "None"})
        client = simulation.cluster.nodes.connect_anonymously("plain")
        simulation.delete(user)
        simulation.wait(25)
        assert client.may("Read", "Topic", "orders")
        simulation.wait(12)
        assert not client.may("Read", "Topic", "orders")


@pytest.mark.parametrize("seed", [WITH_KEYS, WITHOUT_KEYS])
def test_a_revocation_ends_the_grace_period(seed):
    with Simulation(THEMES["renames"], seed) as simulation:
        for how in ("before the commit", "annotation", "command"):
            simulation.argo.revoke_while_pruned(how=how)


def test_a_finished_revocation_does_not_end_the_grace_period(external):
    create_tracked(external)
    assert revoke(external).exit_code == 0
    external.delete(USER)
    external.wait(20)
    assert "Argo CD may be renaming it" in external.get_condition(USER)["message"]


def test_revoke_fails_if_a_successor_may_have_the_credentials(external):
    create_tracked(external)
    external.delete(USER)
    external.apply("User", "shop", "renamed", USER_SPEC | {"userName": "app"})
    result = revoke(external)
    assert (result.exit_code, "Repeat this command for renamed" in result.output) == (1, True)


def test_revoke_fails_if_the_deletion_does_not_finish(external):
    create_tracked(external)
    external.kubectl("patch", *USER, {"metadata": {"finalizers": ["sluice.dev/user", "example.com/slow"]}})
    external.delete(USER)
    result = revoke(external)
    assert (result.exit_code, "may still work" in result.output) == (1, True)


def test_revoke_confirms_nothing_on_a_read_only_cluster(external):
    create_tracked(external)
    external.edit(CLUSTER, {"external": {"readOnly": True}, "keys": None})
    external.delete(USER)
    result = revoke(external)
    assert (result.exit_code, "can't confirm" in result.output) == (1, True)


@pytest.mark.parametrize("policy", ["Retain", "Delete"])
def test_a_replay_needs_its_approvals_while_its_topic_is_renamed(external, policy):
    external.argo.replay_while_pruned(policy=policy, gap=29)


def test_a_retained_topic_has_a_finalizer_only_while_it_is_tracked_and_restricts_replays(external):
    topic = Key("Topic", "shop", "bills")
    external.tool.create(topic, partitions=1, delivery="AtMostOnce")
    assert not external.get(topic)["metadata"].get("finalizers")
    external.annotate(topic, TRACKED)
    external.wait(3)
    assert external.get(topic)["metadata"]["finalizers"] == ["sluice.dev/topic"]
    external.kubectl("patch", *topic, {"spec": {"delivery": None}})
    external.wait(3)
    assert not external.get(topic)["metadata"].get("finalizers")


def test_a_hold_that_is_placed_in_the_grace_period_keeps_the_topic(external):
    external.argo.hold_while_pruned(after=29)


@pytest.mark.parametrize(("users_after", "loses_login"), [(-5, False), (0, False), (20, False), (0, True)])
def test_a_deleted_application_ends_its_users_access(external, users_after, loses_login):
    external.argo.delete_application(users_after=users_after, loses_login=loses_login, death=None)


def test_a_user_keeps_its_secret_if_a_cluster_that_sluice_runs_is_deleted_just_after_it():
    with Simulation(THEMES["renamed_logins"], 1) as simulation:
        create_tracked(simulation)
        before = simulation.users.read_credentials(USER)
        simulation.delete(USER)
        simulation.wait(2)
        simulation.delete(CLUSTER)
        simulation.wait(5)
        assert simulation.get(USER) is None
        assert simulation.users.read_credentials(USER).password == before.password


def test_a_cluster_whose_users_remain_is_deleted_after_30_seconds(external):
    create_tracked(external)
    external.delete(CLUSTER)
    assert any("within the next 30 seconds still lose their access" in notice.text for notice in external.notices)
    external.wait(35)
    assert external.get(CLUSTER) is None
    assert external.users.read_credentials(USER).list_principals(external)


def test_a_deleted_cluster_waits_for_as_long_as_its_users_keep_disappearing(external):
    """The deletion of an Application with thousands of objects takes minutes."""
    users = [USER._replace(name=f"app-{number}") for number in range(8)]
    for user in users:
        create_tracked(external, user)
    credentials = [external.users.read_credentials(user) for user in users]
    external.delete(CLUSTER)
    for user in users:
        external.wait(20)
        external.delete(user)
    external.wait(5)
    assert external.get(CLUSTER) is None
    assert [one.login for one in credentials if one.list_principals(external)] == []


def test_a_cluster_loses_its_finalizer_with_its_last_user(external):
    create_tracked(external)
    assert external.get(CLUSTER)["metadata"]["finalizers"]
    external.delete(USER)
    external.wait(120)
    assert not external.get(CLUSTER)["metadata"].get("finalizers")


def test_a_namespace_does_not_wait_for_a_successor(external):
    create_tracked(external)
    credentials = external.users.read_credentials(USER)
    external.delete(Key("Namespace", "", "shop"))
    external.wait(5)
    assert external.get(USER) is None
    assert not credentials.list_principals(external)


def count_acl_requests(simulation, seconds):
    with patch.object(simulation.kafka, "before_request") as hook:
        simulation.wait(seconds)
    return sum(call.args[0].api == "DescribeAcls" for call in hook.call_args_list)


@pytest.mark.parametrize(
    ("has_principal", "has_tenants", "most_requests"), [(False, True, 0), (True, False, 30), (True, True, 36)]
)
def test_users_that_wait_for_the_names_of_secrets_do_not_each_list_all_acls(has_principal, has_tenants, most_requests):
    """The Users are retried together 12 times a minute. With tenants, each attempt also looks for forbidden ACLs."""
    with Simulation((ExternalCluster,), WITHOUT_KEYS) as simulation:
        if not has_tenants:
            share_without_tenants(simulation)
        users = [USER._replace(name=f"app-{number}") for number in range(6)]
        for user in users:
            if has_principal:
                create_tracked(simulation, user)
            simulation.kubernetes.put({"kind": "Secret", "metadata": {"namespace": "shop", "name": user.name}})
            simulation.apply(*user, USER_SPEC | {"secretName": user.name})
            simulation.wait(0.7)
        simulation.wait(10)
        assert count_acl_requests(simulation, 60) <= most_requests

        for user in users:
            simulation.delete(Key("Secret", "shop", user.name))
        simulation.wait(7)
        simulation.expect_ready(*users)
