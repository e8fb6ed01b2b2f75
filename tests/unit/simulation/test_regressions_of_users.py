"""Histories that once found defects in Users and their credentials.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_a_principal_that_a_script_has_created_is_left_alone():
    with story("users", 3) as simulation:
        simulation.users.create_scram_user(team="shop", by="the first script")
        simulation.users.review_access()


def test_a_revoked_password_remains_revoked_when_it_is_synced_again():
    with story("users", 15) as simulation:
        simulation.users.revoke(team="billing")
        simulation.users.sync_password(team="billing")


def test_a_revocation_is_carried_out_despite_an_invalid_schedule():
    with story("users", 6) as simulation:
        simulation.users.make_mistake(team="billing", mistake="a schedule from a web page")
        simulation.users.revoke(team="billing")


def test_the_private_key_of_a_provided_ca_does_not_leave_its_namespace():
    with story("keys", 4) as simulation:
        simulation.authorities.put_own(authority="ca", file="certificate and key")


def test_a_user_leaves_the_principal_of_an_administrator_alone():
    with story("users", 10) as simulation:
        simulation.users.limit_administrator(team="shop")


def test_a_client_whose_user_is_invalid_is_reported_before_a_ca_rotation_cuts_it_off():
    with story("keys", 10) as simulation:
        simulation.users.make_mistake(team="billing", mistake="a schedule from a web page")
        simulation.authorities.rotate(authority="ca")
        simulation.faults.skip(time="4d")
        simulation.faults.skip(time="4d")


def test_a_replaced_ca_remains_untrusted_when_its_first_secret_is_applied_again():
    with story("keys", 14) as simulation:
        simulation.authorities.rotate(authority="ca")
        simulation.faults.skip(time="8d")
        simulation.authorities.apply_first_secret()


def test_a_rotation_finishes_although_the_old_secret_is_put_back_repeatedly():
    with story("users", 5) as simulation:
        simulation.faults.skip(time="40d")
        simulation.users.set_keys(policy="monthly")
        simulation.users.put_secret_back(team="billing", times=8)


def test_a_client_is_reported_before_a_change_of_policy_after_a_revocation_cuts_it_off():
    with story("users", 28) as simulation:
        simulation.users.revoke(team="shop")
        simulation.users.set_keys(policy="on request")


def test_a_revocation_is_carried_out_although_the_user_refers_to_a_missing_listener():
    with story("keys", 5) as simulation:
        simulation.users.set_keys(policy="on request")
        simulation.users.make_mistake(team="shop", mistake="a listener that doesn't exist")
        simulation.users.revoke(team="shop")


def test_a_warning_arrives_before_max_overlap_ends_a_login():
    with story("access", 8) as simulation:
        simulation.rotations.overlap(
            unused="3d", overlap="20d", level="user", client="stays", authentication="TLS", death=8
        )
