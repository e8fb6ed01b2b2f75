"""Which ACLs lock others out of a cluster that allows everybody where there are none."""

import cProfile
import pstats

import pytest

from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_coverage import acl_covers
from sluice.plan.user.acl_lockout import ExistingAcls, lockout_warning, name_without_acls


def acl(name: str, pattern: str = "Literal", resource: str = "Topic") -> AclBinding:
    return AclBinding(resource, name, pattern, "User:a", "*", "Read", "Allow")


@pytest.mark.parametrize(
    ("existing", "wanted", "covered"),
    [
        (acl("orders"), acl("orders"), True),
        (acl("orders"), acl("orders-eu"), False),
        (acl("*"), acl("orders"), True),
        (acl("*"), acl("orders", "Prefixed"), True),
        (acl("ord", "Prefixed"), acl("orders"), True),
        (acl("ord", "Prefixed"), acl("orders", "Prefixed"), True),
        (acl("orders", "Prefixed"), acl("ord", "Prefixed"), False),
        (acl("orders"), acl("orders", "Prefixed"), False),
        (acl("ord", "Prefixed"), acl("*"), False),
        (acl("orders", resource="Group"), acl("orders"), False),
    ],
)
def test_an_acl_covers_another_if_it_applies_to_all_of_its_resources(
    existing: AclBinding, wanted: AclBinding, covered: bool
) -> None:
    assert acl_covers(existing, wanted) is covered
    theirs = existing._replace(principal="User:b")
    assert ExistingAcls([theirs, wanted]).find_first_acls([wanted]) == (set() if covered else {wanted})


def test_acls_of_replays_do_not_count_as_existing_since_they_go_with_them() -> None:
    theirs = acl("orders")._replace(principal="User:sluice-replay-0123456789ab")
    assert ExistingAcls([theirs]).find_first_acls([acl("orders")]) == {acl("orders")}


def test_the_work_of_judging_users_grows_with_their_number_and_not_with_its_square() -> None:
    """They are judged at each resync, by one process that has other things to do."""

    def calls_for(users: int) -> int:
        wanted = [[acl(f"team-{n}-{k}")._replace(principal=f"User:{n}") for k in range(5)] for n in range(users)]
        with cProfile.Profile() as profile:
            existing = ExistingAcls(one for acls in wanted for one in acls)
            assert all(existing.find_first_acls(acls) == set(acls) for acls in wanted)
        return pstats.Stats(profile).total_calls

    assert calls_for(2000) < 20 * calls_for(200)


def test_the_name_to_ask_about_has_no_acls() -> None:
    first = name_without_acls("Topic", [acl("orders")])
    assert first is not None
    other = name_without_acls("Topic", [acl(first[:2], "Prefixed")])
    assert other is not None
    assert not other.startswith(first[:2])
    assert name_without_acls("Topic", [acl("*")]) is None
    assert name_without_acls("Group", [acl("*")]) == first


def test_a_warning_names_each_resource_once() -> None:
    found = lockout_warning({acl("orders"), acl("bill", "Prefixed", "Group")}, certain=True)
    assert "only this User has ACLs on Group bill*, Topic orders, so all other clients are denied access" in found
    assert lockout_warning((), certain=True) == ""
