"""The Users that a listing combines, for drawn ACLs. The double of Kafka judges what each of them sees."""

from itertools import product
from types import SimpleNamespace

from hypothesis import example, given, settings
from hypothesis import strategies as st

from harness.simulation.kafka.security import Acl, SecurityActs
from sluice.plan.browse.user_acls import KafkaPermission, UserAcls
from sluice.plan.browse.user_combination import MOST_USERS, combine_users

NAMES = ("a", "ab", "abc", "abx", "ax", "b", "bx", "c", "x")
PERMISSIONS = [
    KafkaPermission("Describe", "Topic"),
    KafkaPermission("Read", "Topic", ("ab", "b", "x")),
    KafkaPermission("DescribeConfigs", "Topic", ("abc",)),
    KafkaPermission("Describe", "Group"),
    KafkaPermission("Describe", "Group", None, ("ab",)),
    KafkaPermission("Describe", "Group", ("a", "bx")),
]


def acl(resource, name, pattern="Literal", operation="Read", permission="Allow", host="*"):
    return {"resource": resource, "name": name, "pattern": pattern, "operations": [operation]} | {
        "permission": permission,
        "host": host,
    }


ACLS = st.sampled_from(
    [
        acl(*parts)
        for parts in product(
            ("Topic", "Group"),
            ("*", "a", "ab", "abc", "b", "c"),
            ("Literal", "Prefixed"),
            ("Read", "Describe", "All", "AlterConfigs"),
            ("Allow", "Allow", "Allow", "Deny"),
            ("*", "*", "*", "*", "here", "elsewhere"),
        )
    ]
)
USERS = st.lists(st.tuples(st.lists(ACLS, min_size=1, max_size=5), st.integers(0, 5)), min_size=2, max_size=9)


def make_users(acls):
    """Users in the order of their creation, which isn't that of their names."""
    return [UserAcls(f"user-{999 - number}", own, f"{number:04}") for number, own in enumerate(acls)]


def see(user, permission):
    """The topics, or the groups and their offsets in each topic, that Kafka shows to a User."""
    acls = [
        Acl(one["resource"], one["name"], one["pattern"], "User:me", one["host"], *one["operations"], one["permission"])
        for one in user.acls
    ]
    kafka = SimpleNamespace(authorizer=True, super_users=(), acls=acls, client_host="here", setting=lambda _: "false")

    def list_allowed(operation, resource, names):
        return {name for name in names or NAMES if SecurityActs.allows(kafka, "me", operation, resource, name)}

    names = list_allowed(permission.operation, permission.resource, permission.names)
    if permission.resource == "Topic":
        return names
    return set(product(names, list_allowed("Describe", "Topic", permission.topics))) | (
        set() if permission.topics else names
    )


@settings(max_examples=300, deadline=None)
@given(USERS, st.sampled_from(PERMISSIONS), st.integers(1, 3))
@example([([acl("Topic", "b")], 1), ([acl("Topic", "a", "Prefixed")], 1)], PERMISSIONS[0], 1)
@example([([acl("Topic", "b")], 1), ([acl("Topic", "*", host="elsewhere")], 1)], PERMISSIONS[0], 1)
def test_a_new_user_never_shows_less_and_whatever_is_left_out_is_said(drawn, permission, most):
    users = make_users(acls for acls, _ in drawn)
    unusable = {user.name for user, (_, chance) in zip(users, drawn, strict=True) if chance == 0}
    seen = {user.name: set() if user.name in unusable else see(user, permission) for user in users}
    before = set()
    for count in range(1, len(users) + 1):
        combination = combine_users(users[:count], permission, unusable, most)
        shown = set().union(*(seen[user.name] for user in combination.users))
        assert len(combination.users) <= most
        assert shown >= before
        assert combination.left_out or shown == set().union(*(seen[user.name] for user in users[:count]))
        assert not combination.sees_all or shown == see(
            UserAcls("all", [acl(kind, "*", operation="All") for kind in ("Topic", "Group")]), permission
        )
        before = shown


def test_of_hundreds_of_applications_the_oldest_are_asked_until_a_viewer_replaces_them():
    apps = [[acl(kind, f"app-{number}.", "Prefixed") for kind in ("Topic", "Group")] for number in range(500)]
    viewer = [acl(kind, "*", operation="Describe") for kind in ("Topic", "Group")]
    users, permission = make_users([*apps, viewer]), KafkaPermission("Describe", "Group")
    without = combine_users(users[:-1], permission)
    assert (list(without.users), without.left_out) == (users[:MOST_USERS], 500 - MOST_USERS)
    combination = combine_users(users, permission)
    assert (combination.relied_on, combination.left_out, combination.sees_all) == ((users[-1].name,), 0, True)


def test_places_that_become_free_go_to_users_that_were_left_out():
    users = make_users([[acl("Topic", name)] for name in ("a1", "a2", "b")] + [[acl("Topic", "a", "Prefixed")]])
    combination = combine_users(users, PERMISSIONS[0], most=2)
    assert ({user.name for user in combination.users}, combination.left_out) == ({users[2].name, users[3].name}, 0)
