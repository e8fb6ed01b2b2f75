"""Passwords on an external cluster without ``spec.keys``: revocations, backups, and the deletion of a whole folder."""

import itertools

import pytest

from harness.simulation.simulation import OPERATOR_PRINCIPAL, Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.gitops import GitOps
from harness.simulation.subjects.users.credentials import Credentials, encode_values
from harness.simulation.subjects.users.promises import to_secret_key
from sluice.api.objects import Key

APP, OTHER = Key("User", "shop", "app"), Key("User", "billing", "other")
LOGIN_SECRET = Key("Secret", CLUSTER.namespace, "sluice-login")
LOGIN_USER = Key("User", CLUSTER.namespace, "operator")
ACLS = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]


@pytest.fixture
def simulation():
    with Simulation((ExternalCluster, GitOps), 1) as running:
        yield running


def create_user(simulation, user, **spec):
    simulation.apply(*user, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": ACLS} | spec)
    simulation.wait(5)
    simulation.expect_ready(user)
    return read_credentials(simulation, user)


def read_credentials(simulation, user):
    return Credentials.read(user, None, simulation.get(to_secret_key(user)))


def works(simulation, credentials):
    return any(simulation.kafka.accepts(login, credentials.password) for login in simulation.kafka.credentials)


def run(simulation, verb):
    return simulation.command(verb, "user", APP.name, "-n", APP.namespace, "--reason", "a leak")


def delete_and_restore(simulation, *, statuses):
    simulation.delete(APP)
    simulation.wait(10)
    simulation.gitops.restore(statuses=statuses, then=30)


def test_a_revocation_needs_no_keys_and_changes_no_other_principal(simulation):
    leaked = create_user(simulation, APP)
    create_user(simulation, OTHER)
    secret = simulation.get(to_secret_key(OTHER))
    changes = len(simulation.kafka.journal)

    result = run(simulation, "revoke")

    assert result.exit_code == 0
    assert not works(simulation, leaked)
    assert read_credentials(simulation, APP).find_principal(simulation)
    assert "no effect" not in simulation.get_condition(APP).get("message", "")
    assert simulation.get(to_secret_key(OTHER)) == secret
    assert not [change for change in simulation.kafka.journal[changes:] if OTHER.name in str(change.subject)]


def test_a_rotation_still_needs_keys(simulation):
    create_user(simulation, APP)
    result = run(simulation, "rotate")
    assert "has no spec.keys" in result.output


def test_a_request_that_an_earlier_release_has_ignored_cuts_off_no_client(simulation):
    credentials = create_user(simulation, APP)
    request = {"sluice.dev/revoke": "long ago"}
    simulation.operator.kill()
    stored = simulation.get(APP)
    metadata = stored["metadata"] | {"annotations": request}
    simulation.kubernetes.put(
        stored | {"metadata": metadata, "status": stored["status"] | {"ignoredRequests": request}}
    )

    simulation.start_operator()
    simulation.wait(30)

    assert works(simulation, credentials)
    assert "Repeat the request" in simulation.get_condition(APP)["message"]


@pytest.mark.parametrize("statuses", [True, False])
@pytest.mark.parametrize("record", ["an ACL", "the audit log"])
def test_a_backup_of_a_user_that_was_revoked_and_deleted_gets_a_new_password(simulation, statuses, record):
    simulation.kafka.authorizer = record == "an ACL"
    leaked = create_user(simulation, APP, acls=ACLS if record == "an ACL" else [])
    simulation.gitops.back_up()
    run(simulation, "revoke")
    simulation.wait(10)

    delete_and_restore(simulation, statuses=statuses)

    assert not works(simulation, leaked)
    assert simulation.is_ready(APP)
    assert works(simulation, read_credentials(simulation, APP))


def test_a_password_that_a_rotation_had_replaced_before_the_revocation_stays_revoked_too(simulation):
    simulation.edit(CLUSTER, {"keys": {}})
    leaked = create_user(simulation, APP)
    simulation.gitops.back_up()
    run(simulation, "rotate")
    run(simulation, "revoke")

    delete_and_restore(simulation, statuses=True)

    assert not works(simulation, leaked)


@pytest.mark.parametrize("statuses", [True, False])
@pytest.mark.parametrize("was_revoked_before", [True, False])
def test_a_backup_brings_back_a_password_that_was_not_revoked(simulation, statuses, was_revoked_before):
    create_user(simulation, APP)
    if was_revoked_before:
        run(simulation, "revoke")
    credentials = read_credentials(simulation, APP)
    simulation.gitops.back_up()

    delete_and_restore(simulation, statuses=statuses)

    assert credentials.find_principal(simulation)


def test_a_tool_cannot_write_the_revoked_password_back_after_a_restore(simulation):
    leaked = create_user(simulation, APP)
    simulation.gitops.back_up()
    run(simulation, "revoke")
    simulation.gitops.restore(statuses=True, then=30)

    simulation.kubectl("patch", *to_secret_key(APP), {"data": encode_values({"password": leaked.password})})
    simulation.wait(30)

    assert not works(simulation, leaked)
    assert simulation.get_condition(APP)["reason"] == "Conflict"


def delete_folder(simulation, keys, pause):
    for key in keys:
        simulation.delete(key)
        simulation.wait(pause)
    simulation.wait(10)


@pytest.mark.parametrize("order", list(itertools.permutations([CLUSTER, APP, LOGIN_SECRET])))
def test_a_deleted_folder_with_the_secret_of_sluices_login_leaves_no_password_working(simulation, order):
    credentials = create_user(simulation, APP)

    delete_folder(simulation, order, pause=5)

    assert not works(simulation, credentials)
    assert not any(map(simulation.get, order))


def log_in_as_user(simulation, cluster):
    """Have ``cluster`` use the credentials of a User that Sluice has created."""
    login = create_user(simulation, LOGIN_USER)
    simulation.kafka.super_users = {OPERATOR_PRINCIPAL, f"User:{login.login}"}
    spec = simulation.get(CLUSTER)["spec"]
    authentication = {"type": "SCRAM-SHA-512", "secretName": to_secret_key(LOGIN_USER).name}
    simulation.apply(*cluster, spec | {"external": spec["external"] | {"authentication": authentication}})
    simulation.wait(5)
    return login


@pytest.mark.parametrize("order", list(itertools.permutations([CLUSTER, APP, LOGIN_USER])))
def test_the_user_of_sluices_login_loses_its_password_last(simulation, order):
    login = log_in_as_user(simulation, CLUSTER)
    credentials = create_user(simulation, APP)

    delete_folder(simulation, order, pause=5)

    assert not works(simulation, credentials)
    assert not works(simulation, login)
    assert not any(map(simulation.get, order))


def test_a_login_from_a_user_of_another_cluster_object_lasts_until_the_users_that_need_it_are_gone(simulation):
    second = CLUSTER._replace(name="second")
    login = log_in_as_user(simulation, second)
    credentials = create_user(simulation, APP, clusterRef=CLUSTER_REF | {"name": second.name})

    delete_folder(simulation, [LOGIN_USER, CLUSTER, second, APP], pause=5)

    assert not works(simulation, credentials)
    assert not works(simulation, login)


def test_sluices_own_password_remains_if_only_its_user_is_deleted(simulation):
    login = log_in_as_user(simulation, CLUSTER)

    simulation.delete(LOGIN_USER)
    simulation.wait(40)

    assert simulation.get(LOGIN_USER) is None
    assert works(simulation, login)


def test_a_folder_with_the_clusters_namespace_leaves_no_password_working(simulation):
    credentials = create_user(simulation, APP._replace(namespace=CLUSTER.namespace))

    simulation.delete(Key("Namespace", "", CLUSTER.namespace))
    simulation.wait(10)

    assert not works(simulation, credentials)


def test_a_deleted_login_is_not_used_while_nothing_else_is_deleted(simulation):
    create_user(simulation, APP)

    simulation.delete(LOGIN_SECRET)
    simulation.wait(180)

    assert "doesn't exist" in simulation.get_condition(CLUSTER)["message"]


def test_a_new_operator_without_a_login_gives_up_after_two_minutes_and_reports_the_password(simulation):
    create_user(simulation, APP)
    simulation.delete(LOGIN_SECRET)
    simulation.start_operator()

    delete_folder(simulation, [CLUSTER, APP], pause=0)
    simulation.wait(130)

    assert not any(map(simulation.get, (CLUSTER, APP)))
    assert [notice for notice in simulation.find_notices(APP) if notice.reason == "PrincipalKept"]
