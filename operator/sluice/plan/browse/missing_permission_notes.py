"""Notes on what a view lacks because a permission is missing."""

from collections.abc import Sequence
from typing import Final

from sluice.plan.browse.user_acls import KafkaPermission, UserAcls
from sluice.plan.browse.user_combination import MOST_USERS
from sluice.plan.text import format_count, join_some, name_items

ADD_PERMISSIONS: Final = "To see more, add the missing permissions to the ACLs of a User."
ADD_PERMISSIONS_IN_KAFKA: Final = "To see more, add the missing permissions to that user's ACLs."
USE_PRIMARY: Final = "This cluster is a standby, so its Users have no ACLs until the promotion. Use the primary instead"


def as_sentence(text: str) -> str:
    """The text with a capital letter at its start and a full stop at its end."""
    return text[:1].upper() + text[1:] + ("" if text.endswith((".", "?")) else ".")


def describe_denial(
    identity: str | None, permission: KafkaPermission, effects: Sequence[str], *, is_cut: bool = False
) -> str:
    """A missing permission, and its ``effects`` on the view.

    Args:
        identity: the credentials that the person has named; None if Sluice has chosen the Users.
        is_cut: whether there were too many Users to ask them all.
    """
    if identity is not None:
        cause = f"{identity} is missing the permission {permission.describe_lack()}"
    elif is_cut:
        cause = f"none of the Users that Sluice tried has the permission {permission}"
    else:
        cause = f"none of the Users that you can use has the permission {permission}"
    return f"{cause}, so {', and '.join(effects)}" if effects else cause


def recommend_users(namespace: str, users: Sequence[UserAcls], permission: KafkaPermission) -> str | None:
    """Advice for a person whose ``--user`` lacks a permission that these Users have, on all of its names or on some."""
    names, topics = sorted(permission.names or ()), sorted(permission.topics or ())
    for user in users:
        on_names, on_topics = (
            user.cover(permission.operation, permission.resource, names),
            user.cover("Describe", "Topic", topics),
        )
        # `possible` has one bit for each name on which the User may have the permission.
        if (on_names.possible.bit_count(), on_topics.possible.bit_count()) == (len(names), len(topics)):
            return f"User {namespace}/{user.name} has that permission: choose it with --user"
    others = name_items("User", [f"{namespace}/{user.name}" for user in users], "have")
    return f"{others} that permission on some of those resources" if users else None


def describe_obstacles(obstacles: Sequence[str]) -> str:
    """The reasons that Users which would show more can't be used."""
    return f"{format_count(len(obstacles), 'User')} with more permissions can't be used: {join_some(obstacles)}"


def describe_left_out_users(count: int) -> str:
    """The note of a view for which there are too many Users."""
    return (
        f"Sluice combines the views of at most {MOST_USERS} Users, and skipped {count:,} more. To see everything, "
        "create one User with permissions for all topics and groups"
    )
