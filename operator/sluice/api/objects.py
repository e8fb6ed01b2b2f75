"""A watched object, read once into types: metadata that Sluice uses, the spec, and the last status."""

import datetime
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pydantic import ValidationError

from sluice.api.base import (
    API_VERSION,
    PAUSED_ANNOTATION,
    ClusterReference,
    Condition,
    ConditionType,
    Model,
    Status,
    problems,
)
from sluice.api.body import Body, spec_of, status_of
from sluice.api.kind import Kind
from sluice.api.reading import read, read_what_is_known, unknown_fields

if TYPE_CHECKING:  # for the aliases of `Resource`, in whose strings the linter sees no use
    from sluice.api.archive import ArchiveSpec, ArchiveStatus  # noqa: F401
    from sluice.api.cluster import MessagingClusterSpec, MessagingClusterStatus  # noqa: F401
    from sluice.api.deleted_topic import DeletedTopicSpec, DeletedTopicStatus  # noqa: F401
    from sluice.api.erasure import ErasureSpec, ErasureStatus  # noqa: F401
    from sluice.api.group import ConsumerGroupSpec, ConsumerGroupStatus  # noqa: F401
    from sluice.api.replay import ReplayJobSpec, ReplayJobStatus  # noqa: F401
    from sluice.api.retention_hold import RetentionHoldSpec, RetentionHoldStatus  # noqa: F401
    from sluice.api.topic import TopicSpec, TopicStatus  # noqa: F401
    from sluice.api.user import UserSpec, UserStatus  # noqa: F401


class Key(NamedTuple):
    """Identity of an object: the key of queues and indexes."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


class KindCatalog(Mapping[str, Kind]):
    """Kinds by name. Each is imported when it is first looked up: all together would slow every command's start."""

    def __init__(self, **places: str) -> None:
        """``places``: for each kind, the module of `sluice.api` and the constant that declare it."""
        self._places = places
        self._kinds: dict[str, Kind] = {}

    def __getitem__(self, name: str) -> Kind:
        if name not in self._kinds:
            module, _, constant = self._places[name].partition(".")
            self._kinds[name] = getattr(import_module(f"sluice.api.{module}"), constant)
        return self._kinds[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._places)

    def __len__(self) -> int:
        return len(self._places)


KINDS: Final = KindCatalog(
    MessagingCluster="cluster.MESSAGING_CLUSTER",
    Topic="topic.TOPIC",
    ConsumerGroup="group.CONSUMER_GROUP",
    ReplayJob="replay.REPLAY_JOB",
    User="user.USER",
    RetentionHold="retention_hold.RETENTION_HOLD",
    DeletedTopic="deleted_topic.DELETED_TOPIC",
    Erasure="erasure.ERASURE",
    Archive="archive.ARCHIVE",
)

OLDER_THAN_CRDS: Final = "this operator is older than the CRDs and doesn't know the field; upgrade the operator"
"""The reason that the operator ignores a field of a spec."""


class InvalidSpecError(Exception):
    """The stored spec can't be read; its text says which fields and why. Not retried until the object changes."""


@dataclass(frozen=True)
class Resource[SpecT: Model, StatusT: Status]:
    """A parsed custom resource of Sluice: the metadata that Sluice uses, its spec and its status."""

    key: Key
    uid: str
    generation: int
    resource_version: str
    created: datetime.datetime
    spec: SpecT
    status: StatusT
    deleting: bool = False
    finalizers: tuple[str, ...] = ()
    annotations: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    unknown: tuple[str, ...] = ()
    """Paths of spec fields that this release doesn't know, because the CRDs are of a later release."""

    @property
    def name(self) -> str:
        """Name of the object."""
        return self.key.name

    @property
    def namespace(self) -> str:
        """Namespace of the object."""
        return self.key.namespace

    @property
    def paused(self) -> bool:
        """Whether the annotation ``sluice.dev/paused`` suspends the object's reconciliation."""
        return self.annotations.get(PAUSED_ANNOTATION) == "true"

    def owner_reference(self) -> dict[str, Any]:
        """Reference that makes Kubernetes delete a dependent object with this one."""
        return {
            "apiVersion": API_VERSION,
            "kind": self.key.kind,
            "name": self.name,
            "uid": self.uid,
            "controller": True,
            "blockOwnerDeletion": False,
        }


AnyResource = Resource[Any, Any]
Cluster = Resource["MessagingClusterSpec", "MessagingClusterStatus"]
Topic = Resource["TopicSpec", "TopicStatus"]
DeletedTopic = Resource["DeletedTopicSpec", "DeletedTopicStatus"]
ConsumerGroup = Resource["ConsumerGroupSpec", "ConsumerGroupStatus"]
ReplayJob = Resource["ReplayJobSpec", "ReplayJobStatus"]
User = Resource["UserSpec", "UserStatus"]
RetentionHold = Resource["RetentionHoldSpec", "RetentionHoldStatus"]
Erasure = Resource["ErasureSpec", "ErasureStatus"]
Archive = Resource["ArchiveSpec", "ArchiveStatus"]


def is_paused(body: Body) -> bool:
    """Whether an unparsed object has the annotation that suspends its reconciliation."""
    return (body["metadata"].get("annotations") or {}).get(PAUSED_ANNOTATION) == "true"


def find_condition(resource: AnyResource, type_: ConditionType) -> Condition | None:
    """The object's condition of this type, or None if its status has none."""
    return next((condition for condition in resource.status.conditions if condition.type == type_), None)


def has_true_condition(resource: AnyResource, type_: ConditionType) -> bool:
    """Whether the object's condition of this type is true."""
    condition = find_condition(resource, type_)
    return condition is not None and condition.status == "True"


def ready_condition(body: Body) -> Mapping[str, Any]:
    """The condition Ready of an unparsed object; empty if it has none."""
    conditions = status_of(body).get("conditions") or ()
    return next((condition for condition in conditions if condition.get("type") == ConditionType.READY), {})


def key_of(body: Body) -> Key:
    """Key of an object as it comes from the API server."""
    metadata = body["metadata"]
    return Key(body["kind"], metadata["namespace"], metadata["name"])


def cluster_key(reference: ClusterReference, namespace: str) -> Key:
    """Key of the MessagingCluster that an object in ``namespace`` refers to."""
    return Key("MessagingCluster", reference.namespace or namespace, reference.name)


def clusters_of(body: Body) -> Iterator[Key]:
    """Keys of the cluster that an object belongs to, and of the one that a replay copies into."""
    spec = spec_of(body)
    for section in (spec, spec.get("target") or {}):
        reference = section.get("clusterRef") or {}
        if reference.get("name"):
            yield Key(
                "MessagingCluster", reference.get("namespace") or body["metadata"]["namespace"], reference["name"]
            )


def with_source_topic(body: Body) -> Mapping[str, Any]:
    """The spec of an object. A Redrive that names a group gets the topic that was frozen in its status."""
    spec: Mapping[str, Any] = spec_of(body)
    topic = status_of(body).get("sourceTopic")
    if topic is None or "deadLettersOf" not in (spec.get("source") or {}):
        return spec
    return {**spec, "source": {**spec["source"], "topic": topic}}


def parse(body: Body, *, to_act: bool = True, to_stop: bool = False) -> Resource[Any, Any]:
    """Parse an object from the API server into a typed `Resource`, even if another release wrote its CRD or status.

    ``to_act``: the spec will be carried out, not only shown. ``to_stop``: its work will only be stopped, so unreadable
    parts of the spec are skipped.

    Raises:
        InvalidSpecError: the spec lacks what is needed, or has values that this release doesn't know.
    """
    key = key_of(body)
    kind = KINDS[key.kind]
    metadata = body["metadata"]
    deleting = "deletionTimestamp" in metadata
    spec, unknown = _spec(kind, with_source_topic(body), to_act=to_act, to_stop=to_stop or deleting)
    return Resource(
        key=key,
        uid=metadata["uid"],
        generation=metadata.get("generation", 1),
        resource_version=metadata.get("resourceVersion", ""),
        created=datetime.datetime.fromisoformat(metadata["creationTimestamp"]),
        spec=spec,
        status=known_status(kind, body),
        deleting=deleting,
        finalizers=tuple(metadata.get("finalizers", ())),
        annotations=metadata.get("annotations") or {},
        labels=metadata.get("labels") or {},
        unknown=unknown,
    )


def known_status(kind: Kind, body: Body) -> Status:
    """The status of an object of any kind, as `parse_status` reads it."""
    return parse_status(kind.status, body)


def parse_status[StatusT: Status](model: type[StatusT], body: Body) -> StatusT:
    """Parse an object's status, and skip the parts that this release can't read.

    A newer replica may have written it during an upgrade. Dropping the whole status would restart finished work.
    """
    return read_what_is_known(model, status_of(body)) or model()


def parse_spec[SpecT: Model](model: type[SpecT], body: Body) -> SpecT:
    """Parse only an object's spec, to show it. Raises `InvalidSpecError` as `parse` does."""
    spec, _ = _read_spec(model, with_source_topic(body), to_stop="deletionTimestamp" in body["metadata"])
    return spec


def _spec(kind: Kind, raw: Mapping[str, Any], *, to_act: bool, to_stop: bool) -> tuple[Model, tuple[str, ...]]:
    """Parse a spec as `_read_spec` does, and reject unknown fields if they may restrict what is to be done."""
    spec, unknown = _read_spec(kind.spec, raw, to_stop=to_stop)
    if unknown and kind.whole and to_act and not to_stop:
        raise InvalidSpecError(f"{', '.join(f'spec.{name}' for name in unknown)}: {OLDER_THAN_CRDS}")
    return spec, unknown


def _read_spec[SpecT: Model](model: type[SpecT], raw: Body, *, to_stop: bool) -> tuple[SpecT, tuple[str, ...]]:
    """Parse a spec; return it with the paths of its unknown fields.

    With ``to_stop``, unreadable parts are skipped, so that a deleted object can still be cleaned up in Kafka.
    """
    try:
        return read(model, raw)
    except ValidationError as error:
        if to_stop and (known := read_what_is_known(model, raw)) is not None:
            return known, unknown_fields(error)
        raise InvalidSpecError("; ".join(problems(error))) from error
