"""Chooses the User whose credentials a command uses if none was specified, by the ACLs in the Users' specs."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from sluice.api.body import Body
from sluice.api.choices import ExternalAuthenticationType
from sluice.plan.browse.user_acls import KafkaPermission, NameCoverage, UserAcls, is_allowing, list_sample_names
from sluice.plan.text import join_some

if TYPE_CHECKING:
    from sluice.api.objects import Key

_LOOKING: Final = frozenset({"Read", "Describe", "DescribeConfigs"})
_EVERY, _PREFIX = 1_000_000, 1_000
"""Weights of an ACL on all names and on a prefix, beside 1 for one name. A User has at most 200 ACLs."""


class KafkaAction(StrEnum):
    """The operation of Kafka's ACLs that a command needs."""

    READ = "Read"
    WRITE = "Write"
    DESCRIBE = "Describe"


@dataclass(frozen=True)
class KafkaNeed:
    """The right that a command needs: on one topic, by its name in Kafka, or with None on whatever there is."""

    action: KafkaAction
    topic: str | None = None

    def __str__(self) -> str:
        return f"{self.action.lower()} {'topics or groups' if self.topic is None else f'topic {self.topic}'}"

    @property
    def permission(self) -> KafkaPermission:
        """The right on the topic."""
        return KafkaPermission(self.action.value, "Topic", None if self.topic is None else (self.topic,))


def cover_need(user: UserAcls, need: KafkaNeed) -> NameCoverage:
    """Whether Kafka certainly, and whether it possibly, grants the need to this User. Each is 0 or 1."""
    if need.topic is not None:
        return user.cover(need.action, "Topic", [need.topic])
    parts = [user.cover(need.action, kind, list_sample_names([user], kind)) for kind in ("Topic", "Group", "Cluster")]
    return NameCoverage(any(part.certain for part in parts), any(part.possible for part in parts))


def rank_users(users: Iterable[UserAcls], need: KafkaNeed) -> list[UserAcls]:
    """Return the Users whose ACLs may allow what a command needs, with the best choice first.

    Users that certainly have the permission come first. To read or write, the User with the fewest permissions is best.
    To describe, a User that may also read the topic is best, because a timeline checks some records, and then the User
    that sees most.
    """

    def order(user: UserAcls) -> tuple[tuple[int, ...], str]:
        allowing = [acl for acl in user.acls if is_allowing(acl)]
        breadth = sum(map(_weigh_breadth, allowing))
        breadth_of_changes = sum(_weigh_breadth(acl) for acl in allowing if not _LOOKING.issuperset(acl["operations"]))
        certain = cover_need(user, need).certain
        if need.action != KafkaAction.DESCRIBE:
            return (-certain, breadth_of_changes, breadth), user.name
        reading = user.cover("Read", "Topic", [] if need.topic is None else [need.topic])
        return (-certain, -reading.certain, -reading.possible, -breadth, breadth_of_changes), user.name

    return sorted((user for user in users if cover_need(user, need).possible), key=order)


def describe_missing_user(namespace: str, cluster: str, need: KafkaNeed, obstacles: Sequence[str]) -> str:
    """The refusal if no User can serve; ``obstacles`` say why those with the right ACLs can't."""
    name = need.topic or "*"
    acl = f'{{resource: Topic, name: "{name}", operations: [{need.action}]}}'
    if need.topic is None:
        acl += ', {resource: Group, name: "*", operations: [Describe]}'
    return f"{_describe_absence(namespace, cluster, need, obstacles)}. Create a User with acls: [{acl}]"


def describe_unready_users(namespace: str, cluster: str, need: KafkaNeed, obstacles: Sequence[str]) -> str:
    """As `describe_missing_user`, if the Users with the right ACLs only have to become ready."""
    return (
        f"{_describe_absence(namespace, cluster, need, obstacles)}. To see why a User isn't ready, run kubectl "
        f"get users.sluice.dev -n {namespace}. If its cluster is restarting, try again afterwards"
    )


def describe_missing_credentials(
    namespace: str, cluster: Key, need: KafkaNeed, obstacles: Sequence[str], external: Body
) -> str:
    """As `describe_missing_user`, for an external cluster whose Kafka users Sluice doesn't seem to manage.

    A new User would get no access if the cluster is read-only, and another tool might delete its login.
    """
    absence = _describe_absence(namespace, str(cluster), need, obstacles)
    authentication = external.get("authentication")
    if authentication is None or ExternalAuthenticationType(authentication["type"]).by_token:
        return (
            f"{absence}. Use a command that accepts a file with the connection settings of an existing Kafka user, "
            "such as kubectl sluice topic list --config FILE (see docs/guides/laptop.md)"
        )
    form = "" if namespace == cluster.namespace else f", and write it as {cluster.namespace}/NAME"
    return (
        f"{absence}. To connect as an existing Kafka user, such as a Strimzi KafkaUser, specify its Secret with "
        f"--user SECRET{form}"
    )


def _describe_absence(namespace: str, cluster: str, need: KafkaNeed, obstacles: Sequence[str]) -> str:
    why = f" ({join_some(obstacles)})" if obstacles else ""
    return f"namespace {namespace} has no User of {cluster} that you can use and that may {need}{why}"


def _weigh_breadth(acl: Body) -> int:
    if acl["resource"] == "Cluster":
        return 1
    return _PREFIX if acl.get("pattern") == "Prefixed" else _EVERY if acl.get("name", "*") == "*" else 1
