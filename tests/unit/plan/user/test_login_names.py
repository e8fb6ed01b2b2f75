"""Names of logins: each belongs to one principal, fits a certificate, and stops the first release."""

import json
from dataclasses import replace

import pytest

from sluice.manifests.client_config import is_secret_of_user, user_secret
from sluice.plan.cluster.nodes import identity
from sluice.plan.user.login_names import is_login_of, login_name
from sluice.plan.user.refusal import MAX_CERTIFIED_NAME, is_plain_name


@pytest.mark.parametrize("user", ["a", "a.b", "u" * 55, "u" * 56, "u" * 64, "u" * 253])
def test_a_login_fits_a_certificate_and_is_no_other_users(user: str) -> None:
    login = login_name(user, b"\x01\x23\xab\xcd")
    assert len(login) <= MAX_CERTIFIED_NAME
    assert not is_plain_name(login)
    assert is_login_of(user, login)
    assert not any(is_login_of(other, login) for other in (user + "u", user[:-1] + "x", user[:22] + "-", "axb"))


def test_the_first_release_stops_at_an_identity_with_logins_and_says_why() -> None:
    before = identity.ClusterIdentity(
        cluster_id="id",
        pools={"nodes": 0},
        directories={0: "disk"},
        initial_controllers="",
        format_version="4.4.0",
        version="4.4.0",
        bootstrapped=True,
    )
    after = replace(before, logins=True)
    assert (identity.parse_identity(before.data()), identity.parse_identity(after.data())) == (before, after)
    with pytest.raises(ValueError, match="Keep this Secret, and upgrade Sluice again"):
        [int(node) for node in json.loads(after.data()["directories"])]  # as that release reads it


@pytest.mark.parametrize(("login", "as_before"), [("billing", True), ("billing~0123abcd", False)])
def test_the_first_release_takes_a_secret_with_a_login_for_somebody_elses(login: str, as_before: bool) -> None:
    secret = user_secret(
        name="s", namespace="ns", user="billing", cluster="c", data={"username": login}, annotations={}
    )
    assert is_secret_of_user(secret, "ns", "billing")
    assert (secret["metadata"]["annotations"]["sluice.dev/user"] == "ns/billing") == as_before
