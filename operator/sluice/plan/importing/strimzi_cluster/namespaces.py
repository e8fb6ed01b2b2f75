"""The namespaces of a converted cluster's Topics and Users."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import Body
from sluice.plan.importing.strimzi_cluster.report import FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields
from sluice.plan.importing.strimzi_objects import get_part, name_object
from sluice.plan.text import join_some

_OPERATORS: Final = {"KafkaTopic": "topicOperator", "KafkaUser": "userOperator"}


@dataclass(frozen=True)
class ClusterNamespaces:
    """The namespaces that are known for a cluster.

    Attributes:
        old: that of the Kafka object.
        new: that of the MessagingCluster.
        requested: the one that replaces ``old`` in Topics and Users.
    """

    old: str | None
    new: str | None
    requested: str | None


def place_topics_and_users(
    bodies: Iterable[Body], spec: StrimziFields, namespaces: ClusterNamespaces, report: FieldReport
) -> list[Body]:
    """Copies of KafkaTopics and KafkaUsers, with the namespaces that their converted objects will have.

    Objects in the namespace of the old Kafka object move to the requested one. Objects elsewhere remain there, since
    their Secrets are there. Objects in a namespace that Strimzi doesn't watch for this cluster are reported.
    """
    watched = {kind: _read_watched_namespace(spec, operator, report) for kind, operator in _OPERATORS.items()}
    placed: list[Body] = []
    unwatched: dict[tuple[str, str], list[str]] = {}
    for body in bodies:
        namespace = get_part(body, "metadata").get("namespace") or watched[body["kind"]]
        expected = watched[body["kind"]] or namespaces.old or namespaces.new
        if namespace and expected and namespace != expected:
            unwatched.setdefault((str(namespace), expected), []).append(name_object(body))
        is_beside_kafka = namespace in (None, namespaces.old)
        if is_beside_kafka:
            namespace = namespaces.requested or namespace or namespaces.new
        placed.append(place_in(body, namespace))
    report.conversion.rejections += [
        f"{join_some(objects)}: in namespace {own}, but Strimzi watches {expected} for this cluster. Remove the"
        f" objects that belong to another cluster of the same name, and check that {own} should be in allowedNamespaces"
        for (own, expected), objects in unwatched.items()
    ]
    return placed


def place_in(body: Body, namespace: str | None) -> dict[str, Any]:
    """A copy of an object that is in this namespace."""
    metadata = get_part(body, "metadata")
    if namespace is None or not metadata:
        return dict(body)
    return {**body, "metadata": {**metadata, "namespace": namespace}}


def _read_watched_namespace(spec: StrimziFields, operator: str, report: FieldReport) -> str | None:
    operators = spec.inside("entityOperator")
    if not operators.peek(operator):
        return None
    fields = operators.inside(operator)
    namespace = fields.take_text("watchedNamespace")
    report.add(FieldOutcome.HARMLESS, fields, "watchedNamespace", "used only to place the converted objects")
    return namespace
