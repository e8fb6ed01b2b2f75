"""Names of logins: each belongs to one principal and fits a certificate, and the identity records their use."""

from dataclasses import replace

import pytest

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


def test_the_identity_stores_whether_the_cluster_has_logins() -> None:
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
