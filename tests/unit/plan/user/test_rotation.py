"""The reason for which a User has to get a new login, in the order of precedence."""

import pytest

from sluice.api.keys import ASKED_BY, REVOKE_ANNOTATION, ROTATE_ANNOTATION, Cause, NextLogin
from sluice.plan.user.login_names import placeholder_login
from sluice.plan.user.rotation import FoundCredentials, IssuedLogin, forced_replacement, revocation_due
from tests.unit.plan.user.users_and_clusters import FIRST, NOW, SECOND, make_user

REVOKE = {REVOKE_ANNOTATION: "1"}


def find(**changes):
    """A valid login in the Secret, unless ``changes`` say otherwise."""
    return FoundCredentials(
        **{"issued": IssuedLogin(login=FIRST, since=NOW), "listed": [FIRST], "ours": True} | changes
    )


def begin(cause, revoke=None, name=SECOND):
    return NextLogin(name=name, cause=cause, revoke=revoke)


NOTHING = find(issued=None, listed=[], ours=False)


@pytest.mark.parametrize(
    ("annotations", "status", "found", "cause"),
    [
        pytest.param({}, {}, find(), None, id="nothing to do"),
        pytest.param({}, {}, NOTHING, Cause.FIRST, id="new"),
        pytest.param({}, {"secret_name": "s"}, NOTHING, Cause.FIRST, id="new in this Kafka"),
        pytest.param(REVOKE, {}, NOTHING, Cause.FIRST, id="new, with a request"),
        pytest.param(REVOKE, {"secret_name": "s"}, NOTHING, Cause.REVOCATION, id="a backup may have its Secret"),
        pytest.param(REVOKE, {}, find(adopting=True), Cause.FIRST, id="adopting"),
        pytest.param({}, {"next_login": begin(Cause.FIRST)}, find(), Cause.FIRST, id="an interrupted first login"),
        pytest.param({}, {"next_login": begin(Cause.FIRST, name=FIRST)}, find(), None, id="a finished first login"),
        pytest.param({}, {}, find(listed=[FIRST, placeholder_login("billing")]), Cause.FIRST, id="had no credentials"),
        pytest.param({}, {}, find(issued=None), Cause.ROTATION, id="a deleted Secret"),
        pytest.param({}, {}, find(listed=[], ours=False), None, id="a Secret for an empty Kafka"),
        pytest.param({ROTATE_ANNOTATION: "1"}, {}, find(), Cause.ROTATION, id="a rotation"),
        pytest.param(REVOKE | {ROTATE_ANNOTATION: "1"}, {}, find(), Cause.REVOCATION, id="both requests"),
        pytest.param(REVOKE, {}, find(issued=None), Cause.REVOCATION, id="a revocation without a Secret"),
        pytest.param(REVOKE, {"revoke": "1"}, find(), None, id="revoked according to the status"),
        pytest.param(
            REVOKE, {}, find(issued=IssuedLogin(login=FIRST, since=NOW, revoke="1")), None, id="according to the Secret"
        ),
        pytest.param(
            {}, {"next_login": begin(Cause.REVOCATION, "1")}, find(), Cause.REVOCATION, id="withdrawn too late"
        ),
        pytest.param({}, {"next_login": begin(Cause.REVOCATION, "1", FIRST)}, find(), None, id="a finished revocation"),
        pytest.param({}, {"next_login": begin(Cause.REVOCATION)}, find(), None, id="begun without a request"),
    ],
)
def test_only_a_first_login_or_a_revocation_ends_the_other_logins(annotations, status, found, cause):
    replacement = forced_replacement(make_user(annotations=annotations, **status), found)
    assert (replacement and replacement.cause) is cause
    assert cause is None or replacement.ends_others is (cause is not Cause.ROTATION)


@pytest.mark.parametrize("begun", [None, begin(Cause.REVOCATION, "1 leaked")])
def test_a_revocation_has_the_reason_and_the_requester_for_the_audit_log(begun):
    annotations = {REVOKE_ANNOTATION: "1 leaked", ASKED_BY[REVOKE_ANNOTATION]: "alice"}
    replacement = forced_replacement(make_user(annotations=annotations, next_login=begun), find())
    assert (replacement.why, replacement.by) == ("leaked", "alice")


@pytest.mark.parametrize(
    ("annotations", "status", "due"),
    [
        ({}, {}, None),
        (REVOKE, {}, "1"),
        (REVOKE, {"revoke": "1"}, None),
        (REVOKE, {"ignored_requests": REVOKE}, None),
        (REVOKE, {"next_login": begin(Cause.FIRST, "1")}, None),
        (REVOKE, {"next_login": begin(Cause.ROTATION)}, "1"),
        (REVOKE, {"next_login": begin(Cause.REVOCATION, "0")}, "1"),
        ({}, {"revoke": "0", "next_login": begin(Cause.REVOCATION, "1")}, "1"),
    ],
)
def test_a_revocation_is_due_from_its_request_until_it_is_finished(annotations, status, due):
    assert revocation_due(make_user(annotations=annotations, **status)) == due
