"""Principals that can log in although no User claims them."""

import pytest

from sluice.plan.user.login_names import login_acl, revocation_acl
from sluice.plan.user.orphaned_principals import find_orphaned_principals, subject_namespace
from sluice.plan.user.tokens import subject_owner_acl
from tests.unit.plan.user.users_and_clusters import make_acl


def test_only_unclaimed_principals_with_logins_or_tokens_are_orphans():
    acls = [
        subject_owner_acl("realm/a", "team:app"),
        subject_owner_acl("realm/b", "team:app"),
        login_acl("left", "left~00000001"),
        subject_owner_acl("realm/c", "claimed"),
        revocation_acl("revoked"),
        make_acl(),
    ]
    assert find_orphaned_principals(acls, {"claimed"}) == {"team:app": ["realm/a", "realm/b"], "left": []}


@pytest.mark.parametrize(
    ("subject", "namespace"),
    [("kubernetes/system:serviceaccount:shop:app", "shop"), ("oidc-1/system:serviceaccount:shop:app", None)],
)
def test_only_the_subjects_of_service_accounts_have_a_namespace(subject, namespace):
    assert subject_namespace(subject) == namespace
