"""Decides which object owns a topic, group or user in Kafka, and which Kafka cluster an object's status describes."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from functools import cache
from typing import Any, Final

from sluice.api.base import ConditionType
from sluice.api.body import Body, spec_of, status_of
from sluice.api.objects import KINDS, Cluster, ConsumerGroup, Key, User, find_condition, key_of

EVERY_NAMESPACE: Final = "*"


@cache
def _find_name_field(kind: str) -> str:
    """Field with the name in Kafka: in the spec, if it isn't the object's own, and in the status once it's applied."""
    return KINDS[kind].name_field if kind in KINDS else ""


def name_in_kafka(body: Body) -> str:
    """The name in Kafka that an object claims, without reading the whole object into types."""
    spec = spec_of(body)
    name: str = spec.get(_find_name_field(body["kind"])) or body["metadata"]["name"]
    return name


def find_owners(bodies: Iterable[Body], cluster: Cluster) -> dict[str, Key]:
    """Map each Kafka name to its owner: the object whose status has it, else the oldest, else the first by key.

    Objects of namespaces that the cluster doesn't allow claim nothing. Specs aren't parsed, so an object with an
    unreadable spec keeps its name.

    An object keeps a name outside its tenant's prefixes only if it has that already: a principal as long as the User
    exists, a topic or group until an object of the right tenant claims it.
    """
    from sluice.plan.tenant.prefixes import Tenancy  # late: it loads the models of several kinds

    # The best claim to each name so far, with its rank. The lowest rank wins.
    best: dict[str, tuple[tuple[bool, bool, bool, str, str, str], Body]] = {}
    tenancy = Tenancy(cluster)
    for body in bodies:
        namespace, name = body["metadata"]["namespace"], name_in_kafka(body)
        is_outside_prefixes = not tenancy.may_claim(body["kind"], namespace, name)
        if allows_namespace(cluster, namespace) and (not is_outside_prefixes or has_in_kafka(body, name)):
            rank = (is_outside_prefixes and body["kind"] != "User", *_rank(body, name))
            if name not in best or rank < best[name][0]:
                best[name] = rank, body
    return {name: key_of(body) for name, (_, body) in best.items()}


def describe_name_conflict(kind: str, name: str, owner: Key) -> str:
    """The message of an object that claims the name of another one."""
    noun = KINDS[kind].noun
    return (
        f"{noun} {name} belongs to {owner}, which claimed it first: delete one of the two objects, or use a different "
        f"spec.{_find_name_field(kind)}"
    )


def previous_owners(bodies: Iterable[Body], taken: Mapping[str, Key]) -> list[Key]:
    """Objects whose status still has a name in Kafka that now belongs to the object in ``taken``."""
    return [
        key_of(body)
        for body in bodies
        if taken.get(name := name_in_kafka(body), key_of(body)) != key_of(body) and has_in_kafka(body, name)
    ]


def has_in_kafka(body: Body, name: str) -> bool:
    """Whether the object's status shows that it manages the topic, group or user with this name."""
    return status_of(body).get(_find_name_field(body["kind"])) == name


def _rank(body: Body, name: str) -> tuple[bool, bool, str, str, str]:
    metadata = body["metadata"]
    has_name = has_in_kafka(body, name)
    # A renamed User may remain for a while after its successor has taken over.
    is_leaving = has_name and body["kind"] == "User" and "deletionTimestamp" in metadata
    return not has_name, is_leaving, metadata["creationTimestamp"], metadata["namespace"], metadata["name"]


def allows_namespace(cluster: Cluster, namespace: str) -> bool:
    """Whether objects of ``namespace`` may refer to ``cluster``."""
    allowed = cluster.spec.allowed_namespaces
    return namespace == cluster.namespace or namespace in allowed or EVERY_NAMESPACE in allowed


def find_meant_cluster(missing: Key, namespace: str, clusters: Iterable[Mapping[str, Any]]) -> str | None:
    """The advice for a reference to a missing cluster, if one of that name elsewhere allows ``namespace``."""
    places = sorted(
        body["metadata"]["namespace"]
        for body in clusters
        if body["metadata"]["name"] == missing.name
        and (
            body["metadata"]["namespace"] == namespace
            or {namespace, EVERY_NAMESPACE} & set(spec_of(body).get("allowedNamespaces") or ())
        )
    )
    if not places:
        return None
    return f"{places[0]}/{missing.name} allows namespace {namespace}: to use it, set clusterRef.namespace: {places[0]}"


def is_status_of_kafka(found: User | ConsumerGroup, cluster: Cluster, cluster_id: str) -> bool | None:
    """Whether the object's status was written for the Kafka cluster with this id; None if that is unknown.

    The first release wrote no cluster id. Its status counts if the object has been ready since a time at which the
    MessagingCluster existed already: that one has never led to another Kafka.
    """
    if found.status.cluster_id is not None:
        return found.status.cluster_id == cluster_id
    ready = find_condition(found, ConditionType.READY)
    if ready is None or ready.status != "True":
        return None
    return datetime.fromisoformat(ready.last_transition_time) > cluster.created or None
