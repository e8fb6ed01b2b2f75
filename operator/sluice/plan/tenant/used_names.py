"""Every name in Kafka that an object uses.

Specs aren't parsed into models: thousands are scanned at once, and an unreadable spec still uses names.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from sluice.api.archive import WRITER_GROUPS
from sluice.api.body import Body
from sluice.api.objects import Key, clusters_of, with_source_topic
from sluice.api.user import Operation, PatternType, Permission, ResourceType


class NameKind(StrEnum):
    """Kinds of things in Kafka that have names."""

    TOPIC = "topic"
    GROUP = "group"
    TRANSACTIONAL_ID = "transactional id"
    PRINCIPAL = "principal"
    SUBJECT = "subject"
    CLUSTER = "cluster"
    """The cluster as a whole, and other resources of ACLs that no prefix divides."""


@dataclass(frozen=True)
class UsedName:
    """A name or prefix in Kafka that an object uses: of a topic, group, transactional id or principal.

    Attributes:
        noun: the kind of thing.
        text: its name; with ``prefix``, the beginning of many names.
        field: the place in the object.
        prefix: it stands for all names that begin with ``text``, which is empty for ``*``.
        operation: the permission that an ACL gives on it; also ``Read`` if the object only reads the topic.
    """

    noun: NameKind
    text: str
    field: str
    prefix: bool = False
    operation: str = ""

    def __str__(self) -> str:
        if self.noun is NameKind.CLUSTER:
            return f"{self.operation} on {self.text}"
        return f"{self.noun} prefix {self.text!r}" if self.prefix and self.text else f"{self.noun} {self.text or '*'}"


@dataclass(frozen=True)
class NameField:
    """A spec field that contains one Kafka name, or a list of them.

    Attributes:
        noun: the kind of thing.
        path: keys from the spec down; lists on the way are gone through.
        or_own: the object's own name counts if the field isn't set.
        in_target: the name is one of the cluster that ``target.clusterRef`` names, if that is set.
        is_read: the object only reads the topic, or its offsets.
    """

    noun: NameKind
    path: str
    or_own: bool = False
    in_target: bool = False
    is_read: bool = False


FIELDS: Final[Mapping[str, tuple[NameField, ...]]] = {
    "MessagingCluster": (),
    "Topic": (
        NameField(NameKind.TOPIC, "topicName", or_own=True),
        NameField(NameKind.GROUP, "retention.untilConsumedBy.groups"),
        NameField(NameKind.SUBJECT, "schema.subject"),
    ),
    "DeletedTopic": (
        NameField(NameKind.TOPIC, "topicName"),
        NameField(NameKind.GROUP, "former.retention.untilConsumedBy.groups"),
    ),
    "ConsumerGroup": (
        NameField(NameKind.GROUP, "groupId", or_own=True),
        NameField(NameKind.TOPIC, "topics", is_read=True),
        NameField(NameKind.TOPIC, "deadLetters.topic"),
    ),
    "User": (NameField(NameKind.PRINCIPAL, "userName", or_own=True),),
    "RetentionHold": (NameField(NameKind.TOPIC, "topics"),),
    "Erasure": (NameField(NameKind.TOPIC, "topic"),),
    "Archive": (NameField(NameKind.TOPIC, "topics.names"), NameField(NameKind.TOPIC, "topics.connectOffsets")),
    "ReplayJob": (
        NameField(NameKind.TOPIC, "source.topic", is_read=True),
        NameField(NameKind.TOPIC, "source.topics.topic", is_read=True),
        *(
            NameField(NameKind.GROUP, f"source.{part}.{bound}.snapshotAt.group")
            for part in ("range", "range.overrides", "topics")
            for bound in ("from", "to")
        ),
        NameField(NameKind.TOPIC, "target.topics.source", is_read=True),
        NameField(NameKind.TOPIC, "target.topic", in_target=True),
        NameField(NameKind.TOPIC, "target.topics.topic", in_target=True),
        NameField(NameKind.TOPIC, "validation.deadLetterTopic", in_target=True),
        NameField(NameKind.GROUP, "pace.holdWhile.consumerGroup.group", in_target=True),
        NameField(NameKind.TOPIC, "pace.holdWhile.consumerGroup.topics", in_target=True, is_read=True),
        NameField(NameKind.TOPIC, "redrive.topics.origin"),
        NameField(NameKind.TOPIC, "redrive.topics.target"),
        NameField(NameKind.GROUP, "rewind.group"),
        NameField(NameKind.TOPIC, "rewind.topics.topic", is_read=True),
    ),
}
"""Fields with names, by kind. A new kind or field joins here; a test finds those that are missing."""

_NOUNS: Final[Mapping[str, NameKind]] = {
    ResourceType.TOPIC: NameKind.TOPIC,
    ResourceType.GROUP: NameKind.GROUP,
    ResourceType.TRANSACTIONAL_ID: NameKind.TRANSACTIONAL_ID,
}


def names_used(body: Body) -> Iterator[tuple[Key, UsedName]]:
    """Each Kafka name that an object uses, paired with the key of the MessagingCluster in which it is used."""
    clusters = list(clusters_of(body))
    spec = with_source_topic(body)
    if not clusters:
        return
    for field in FIELDS.get(body["kind"], ()):
        cluster = clusters[-1] if field.in_target else clusters[0]
        for name in _list_names_in_field(body, spec, field):
            yield cluster, name
    for acl in spec.get("acls") or ():
        for name in _list_names_in_acl(acl):
            yield clusters[0], name


def _list_names_in_field(body: Body, spec: Body, field: NameField) -> Iterator[UsedName]:
    texts = list(_texts(spec, field.path.split(".")))
    # Redrives and dismissals change which dead letters are waiting, and an archive has records that Kafka has deleted.
    source = spec.get("source") or {}
    is_owners_job = field.path.startswith("source.") and (spec.get("mode", "Copy") != "Copy" or "archive" in source)
    operation = Operation.READ.value if field.is_read and not is_owners_job else ""
    for text in texts:
        # Any tenant's topic may wait for an archive's writer.
        is_archive_writer = field.path.endswith("untilConsumedBy.groups") and text.startswith(WRITER_GROUPS)
        if not is_archive_writer:
            yield UsedName(field.noun, text, f"spec.{field.path}", operation=operation)
    if field.or_own and not texts:
        yield UsedName(field.noun, body["metadata"]["name"], f"metadata.name, or spec.{field.path}")


def _list_names_in_acl(acl: Body) -> Iterator[UsedName]:
    if acl.get("permission") == Permission.DENY:  # a denial binds nobody but the User itself
        return
    for operation in acl.get("operations") or ():
        name = names_allowed_by(acl.get("resource", ""), acl.get("name", ""), acl.get("pattern"), operation)
        if name:
            yield name


def names_allowed_by(resource: str, name: str, pattern: str | None, operation: str) -> UsedName | None:
    """The name or prefix on which an ACL allows an operation; None if the ACL can't affect other tenants."""
    noun = _NOUNS.get(resource)
    if noun is None:
        harmless = resource == ResourceType.CLUSTER and operation == Operation.IDEMPOTENT_WRITE
        return None if harmless else UsedName(NameKind.CLUSTER, resource, "spec.acls", operation=operation)
    if noun is NameKind.GROUP and operation == Operation.ALTER_CONFIGS:
        # A share group's settings name a topic, into which brokers write its dead letters with their own permissions.
        return UsedName(NameKind.CLUSTER, resource, "spec.acls", operation=operation)
    prefixed = pattern == PatternType.PREFIXED
    every = name == "*" and not prefixed
    return UsedName(noun, "" if every else name, "spec.acls", prefix=prefixed or every, operation=operation)


def _texts(part: object, path: list[str]) -> Iterator[str]:
    if isinstance(part, list):
        for item in part:
            yield from _texts(item, path)
    elif path and isinstance(part, Mapping):
        yield from _texts(part.get(path[0]), path[1:])
    elif not path and isinstance(part, str):
        yield part
