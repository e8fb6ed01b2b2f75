"""Stories of Users and CAs, which drawn histories may tell too."""

from tests.simulation.history import story
from tests.simulation.subjects.users.promises import USERS

WITHOUT_KEYS = 1
"""A seed whose cluster begins without ``spec.keys``."""


def test_a_backup_from_before_an_external_cluster_had_keys_does_not_bring_a_revoked_password_back():
    with story("users", WITHOUT_KEYS) as simulation:
        simulation.gitops.back_up()
        simulation.users.set_keys(policy="on request")
        simulation.users.revoke(team="shop")
        simulation.gitops.restore(statuses=True, then=10)
        assert "Set keys: {} in the MessagingCluster" in simulation.get_condition(USERS["shop"])["message"]
        simulation.users.set_keys(policy="on request", then=10)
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
        simulation.users.rotate(team="shop", then=10)
        assert simulation.users.find_present(USERS["shop"]).find_principal(simulation)
