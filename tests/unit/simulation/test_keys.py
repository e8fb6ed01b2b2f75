"""Stories of Users and CAs, which drawn histories may tell too."""

from datetime import UTC, datetime

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.users.promises import USERS, to_secret_key
from sluice.plan.doctor.object_advice import diagnose_object

WITHOUT_KEYS = 1
"""A seed whose external cluster begins without ``spec.keys``."""
WITH_KEYS = 2


def test_a_backup_from_before_an_external_cluster_had_keys_does_not_bring_a_revoked_password_back():
    with story("users", WITHOUT_KEYS) as simulation:
        simulation.gitops.back_up()
        simulation.users.set_keys(policy="on request")
        simulation.users.revoke(team="shop")
        simulation.gitops.restore(statuses=True, then=10)
        assert simulation.is_ready(USERS["shop"])
        assert simulation.users.find_present(USERS["shop"]).find_principal(simulation)


def test_a_restored_secret_whose_password_was_changed_since_is_rotated():
    with story("users", WITHOUT_KEYS) as simulation:
        simulation.users.set_keys(policy="on request")
        simulation.users.rotate(team="shop")
        simulation.faults.skip(time="8d")
        simulation.gitops.back_up()
        simulation.users.sync_password(team="shop")
        simulation.gitops.restore(statuses=True, then=10)
        assert not simulation.users.find_present(USERS["shop"]).find_principal(simulation)
        assert simulation.get_condition(USERS["shop"])["reason"] == "PasswordRefused"
        simulation.users.rotate(team="shop", then=10)
        assert simulation.users.find_present(USERS["shop"]).find_principal(simulation)
        assert simulation.is_ready(USERS["shop"])


@pytest.mark.parametrize("restore", ["Kubernetes", "the Secret alone"])
def test_a_user_says_that_its_restored_password_is_outdated_until_it_has_a_new_one(restore):
    with story("users", WITHOUT_KEYS) as simulation:
        user = USERS["shop"]
        saved = simulation.get(to_secret_key(user))
        simulation.gitops.back_up()
        simulation.users.delete_secret(team="shop")
        later = simulation.users.find_present(user)
        if restore == "Kubernetes":
            simulation.gitops.restore(statuses=True, then=10)
        else:
            patch = {"data": saved["data"], "metadata": {"annotations": saved["metadata"]["annotations"]}}
            simulation.kubectl("patch", *to_secret_key(user), patch)
            simulation.wait(5)
        assert simulation.get_condition(user)["reason"] == "PasswordRefused"
        assert later.find_principal(simulation)
        assert simulation.is_ready(USERS["billing"])
        restart = simulation.now
        simulation.start_operator()
        simulation.wait(130)
        assert not simulation.find_notices(user, restart)
        simulation.users.delete_secret(team="shop")
        assert simulation.is_ready(user)


def test_a_user_is_ready_again_when_kafka_accepts_its_password_after_all():
    with story("users", WITHOUT_KEYS) as simulation:
        user, kafka = USERS["shop"], simulation.kafka
        password = simulation.users.find_present(user).password
        simulation.users.upset(user)
        kafka.set_password(user.name, "another", iterations=8192)
        simulation.start_operator()
        simulation.wait(5)
        assert simulation.get_condition(user)["reason"] == "PasswordRefused"
        kafka.set_password(user.name, password, iterations=8192)
        simulation.wait(65)
        assert simulation.is_ready(user)


def test_a_backup_without_statuses_and_keys_does_not_bring_a_revoked_password_back():
    with story("users", WITHOUT_KEYS) as simulation:
        simulation.gitops.back_up()
        simulation.users.set_keys(policy="on request")
        simulation.users.revoke(team="shop")
        simulation.gitops.restore(statuses=False, then=10)
        assert "has principals from rotations" in simulation.get_condition(USERS["shop"])["message"]
        assert simulation.is_ready(USERS["billing"])


@pytest.mark.parametrize("keys_in_backup", [True, False])
@pytest.mark.parametrize("statuses", [True, False])
def test_a_restore_does_not_bring_back_the_revoked_password_of_a_user_that_awaits_its_next_one(
    statuses, keys_in_backup
):
    with story("users", WITHOUT_KEYS) as simulation:
        leaked = simulation.users.find_present(USERS["shop"])
        if keys_in_backup:
            simulation.users.set_keys(policy="on request")
        simulation.gitops.back_up()
        simulation.users.set_keys(policy="on request")
        simulation.users.make_mistake(team="shop", mistake="a listener that doesn't exist")
        simulation.users.revoke(team="shop", then=10)
        simulation.users.revoke(team="shop", then=10)
        simulation.gitops.restore(statuses=statuses, then=10)
        assert not leaked.list_principals(simulation)
        assert simulation.is_ready(USERS["shop"]) == statuses
        assert len([name for name in simulation.kafka.credentials if name.startswith("shop.app")]) == 1


def test_a_principal_without_a_user_stays_named_and_measured_when_the_operator_restarts():
    def count_series():
        labels = dict(zip(("kind", "namespace", "name"), CLUSTER, strict=True))
        labels |= {"type": "PrincipalsManaged", "status": "False", "reason": "PrincipalWithoutUser"}
        registry = simulation.operator.parts.context.metrics.registry
        return registry.get_sample_value("sluice_object_condition_failing", labels) or 0

    with story("keys", WITH_KEYS) as simulation:
        simulation.kubernetes.delete(*USERS["shop"], force=True)
        simulation.faults.skip(time="15m")
        assert "ACLs for shop.app, but no User" in simulation.get_condition(CLUSTER)["message"]
        restart = simulation.now
        simulation.start_operator()
        simulation.wait(38)
        assert not simulation.find_notices(CLUSTER, restart)
        assert count_series() == 1
        (finding,) = diagnose_object(simulation.get(CLUSTER), datetime.fromtimestamp(simulation.now, UTC))
        assert finding.what == simulation.get_condition(CLUSTER, "PrincipalsManaged")["message"]
        simulation.gitops.apply_again(target="/".join(USERS["shop"]))
        simulation.faults.skip(time="15m")
        assert not simulation.get_condition(CLUSTER, "PrincipalsManaged")
        assert count_series() == 0


def test_a_password_that_was_revoked_while_its_namespace_was_not_allowed_is_not_taken_from_the_secret():
    with story("keys", WITH_KEYS) as simulation:
        leaked = simulation.users.find_present(USERS["shop"])
        simulation.users.allow(allowed="billing", tenants=False)
        simulation.users.revoke(team="shop")
        simulation.users.delete_secret(team="shop")
        simulation.users.allow(allowed="shop billing", tenants=False)
        simulation.users.sync_password(team="shop")
        assert not leaked.list_principals(simulation)
        assert simulation.get_condition(USERS["shop"])["reason"] == "Conflict"


@pytest.mark.parametrize("secret_deleted", [True, False])
def test_a_revocation_from_a_time_when_the_namespace_was_not_allowed_outlasts_a_restore(secret_deleted):
    with story("keys", WITH_KEYS) as simulation:
        leaked = simulation.users.find_present(USERS["shop"])
        simulation.users.allow(allowed="billing", tenants=False)
        simulation.users.set_keys(policy="on request")
        simulation.faults.skip(time="15m")
        assert simulation.get_status(CLUSTER)["logins"]
        simulation.gitops.back_up()
        simulation.users.revoke(team="shop")
        if secret_deleted:
            simulation.users.delete_secret(team="shop")
        simulation.users.allow(allowed="shop billing", tenants=False, then=10)
        assert simulation.get_status(USERS["shop"])["revoke"]
        simulation.users.allow(allowed="billing", tenants=False, then=10)
        simulation.gitops.restore(statuses=True, then=10)
        simulation.users.allow(allowed="shop billing", tenants=False, then=10)
        assert simulation.is_ready(USERS["shop"])
        assert not leaked.list_principals(simulation)


def test_a_password_of_a_vault_stays_revoked_when_kubernetes_is_restored_without_statuses():
    with story("users", WITH_KEYS) as simulation:
        simulation.own_passwords.bring_password(team="shop")
        simulation.gitops.back_up()
        simulation.users.revoke(team="shop", then=10)
        assert simulation.own_passwords.revoked["shop"] == [simulation.own_passwords.read_vault("shop")]
        simulation.own_passwords.change_password(team="shop", then=40)
        assert simulation.is_ready(USERS["shop"])
        simulation.gitops.restore(statuses=False, then=40)
        assert not simulation.is_ready(USERS["shop"])
