"""The choice of a User for a person who has named none, by the ACLs in the Users' specs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

from sluice.plan.text import join_some

Body = Mapping[str, Any]

_LOOKING: Final = frozenset({"Read", "Describe", "DescribeConfigs"})
_IMPLY_DESCRIBE: Final = frozenset({"Describe", "Read", "Write", "Delete", "Alter"})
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
        return f"{self.action.lower()} {'topics' if self.topic is None else f'topic {self.topic}'}"


def allows_need(acls: Sequence[Body], need: KafkaNeed) -> bool:
    """Whether Kafka grants the need by these ACLs, as they stand in a User's spec.

    A denial for one host is ignored, since the address that brokers see isn't known here.
    """
    describes = need.action == KafkaAction.DESCRIBE
    granting = {"All", *(_IMPLY_DESCRIBE if describes else {need.action})}
    kinds = ("Topic", "Group", "Cluster") if describes and need.topic is None else ("Topic",)
    about = [acl for acl in acls if acl["resource"] in kinds]
    allowed = any(
        _allows(acl) and granting & set(acl["operations"]) and (need.topic is None or _covers(acl, need.topic))
        for acl in about
    )
    return allowed and not any(
        not _allows(acl)
        and acl["resource"] == "Topic"
        and acl.get("host", "*") == "*"
        and {"All", need.action} & set(acl["operations"])
        and _covers(acl, need.topic or "*")
        for acl in about
    )


def rank_users(users: Iterable[Body], need: KafkaNeed) -> list[Body]:
    """The Users whose ACLs allow the need, best first: to describe, who sees most; otherwise who may do least."""

    def order(user: Body) -> tuple[int, int, int, str]:
        allowing = [acl for acl in _acls_of(user) if _allows(acl)]
        sight = sum(map(_breadth, allowing))
        power = sum(_breadth(acl) for acl in allowing if not _LOOKING.issuperset(acl["operations"]))
        settings = sum(_breadth(acl) for acl in allowing if {"All", "DescribeConfigs"} & set(acl["operations"]))
        name = user["metadata"]["name"]
        return (-sight, -settings, power, name) if need.action == KafkaAction.DESCRIBE else (power, sight, 0, name)

    return sorted((user for user in users if allows_need(_acls_of(user), need)), key=order)


def describe_missing_user(namespace: str, cluster: str, need: KafkaNeed, obstacles: Sequence[str]) -> str:
    """The refusal if no User can serve; ``obstacles`` say why those with the right ACLs can't."""
    name = need.topic or "*"
    acl = f'{{resource: Topic, name: "{name}", operations: [{need.action}]}}'
    why = f" ({join_some(obstacles)})" if obstacles else ""
    return (
        f"you can use no User of {cluster} in namespace {namespace} that may {need}{why}. Create a User with"
        f" acls: [{acl}], or name one with --user [NAMESPACE/]NAME"
    )


def _acls_of(user: Body) -> Sequence[Body]:
    return user["spec"].get("acls") or ()


def _allows(acl: Body) -> bool:
    return bool(acl.get("permission", "Allow") == "Allow")


def _covers(acl: Body, topic: str) -> bool:
    name: str = acl.get("name", "*")
    return topic.startswith(name) if acl.get("pattern") == "Prefixed" else name in ("*", topic)


def _breadth(acl: Body) -> int:
    return _PREFIX if acl.get("pattern") == "Prefixed" else _EVERY if acl.get("name", "*") == "*" else 1
