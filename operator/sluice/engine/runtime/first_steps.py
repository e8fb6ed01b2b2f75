"""The first steps of most reconcilers: read the due objects, find their cluster, check their names, and connect."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from sluice.api.objects import AnyResource, Cluster, InvalidSpecError, Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import cluster_key_of, lane_of
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.reconciler import Context, Results
from sluice.engine.runtime.steps import Scan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.ownership import describe_name_conflict, find_owners, name_in_kafka


class DueObjects[ResourceT: AnyResource]:
    """The objects of one reconciliation, grouped by what has to be done for them.

    Attributes:
        live: objects to reconcile normally.
        paused: objects with the pause annotation that aren't being deleted.
        deleting: objects with a deletion timestamp.
        gone: keys without an object.
        unreadable: errors of the objects with an invalid spec.
    """

    def __init__(self, context: Context, keys: Iterable[Key]) -> None:
        self.live: list[ResourceT] = []
        self.paused: list[ResourceT] = []
        self.deleting: list[ResourceT] = []
        self.gone: list[Key] = []
        self.unreadable: Results = {}
        for key in keys:
            try:
                resource: Any = context.index.resource(key)
            except InvalidSpecError as error:
                self.unreadable[key] = UserError(Reason.INVALID_SPEC, f"the spec can't be read: {error}")
                continue
            if resource is None:
                self.gone.append(key)
            elif resource.deleting:
                self.deleting.append(resource)
            elif resource.paused:
                self.paused.append(resource)
            else:
                self.live.append(resource)

    @property
    def finalizing(self) -> list[ResourceT]:
        """The deleted objects that still have Sluice's finalizer, and so may need a cleanup."""
        return [resource for resource in self.deleting if finalizer_of(resource.key.kind) in resource.finalizers]


@dataclass
class ClusterScan[ResourceT: AnyResource](Scan[ResourceT]):
    """One reconciliation of a batch of objects that refer to the same MessagingCluster.

    Attributes:
        cluster: set by `resolve_cluster`.
        admin: its client, set by `connect_to_cluster`.
    """

    cluster: Cluster = field(init=False)
    admin: KafkaAdmin = field(init=False)


async def resolve_cluster(scan: ClusterScan[Any]) -> Results:
    """Step: objects wait while their cluster is missing, is being deleted, or doesn't allow their namespace."""
    errors: Results = {}
    for resource in scan.resources:
        try:
            scan.cluster = scan.context.clusters.resolve(resource.spec.cluster_ref, resource.namespace)
        except WaitingError as error:
            errors[resource.key] = error
    return errors


async def connect_to_cluster(scan: ClusterScan[Any], *, allow_standby: bool = False) -> Results:
    """Step, after `resolve_cluster`: objects wait while their cluster isn't ready."""
    first = scan.resources[0]
    try:
        scan.admin = await scan.context.clusters.connect(
            first.spec.cluster_ref, first.namespace, allow_standby=allow_standby
        )
    except WaitingError as error:
        return {resource.key: error for resource in scan.resources}
    return {}


def find_name_conflicts[ResourceT: AnyResource](
    scan: ClusterScan[ResourceT], name_of: Callable[[ResourceT], str], claimants: Iterable[Mapping[str, Any]]
) -> Results:
    """Errors of the objects whose name in Kafka belongs to another of ``claimants``, the bodies that claim it."""
    owner_of = find_owners(claimants, scan.cluster)
    errors: Results = {}
    for resource in scan.resources:
        name = name_of(resource)
        owner = owner_of.get(name, resource.key)
        if owner != resource.key:
            errors[resource.key] = UserError(Reason.CONFLICT, describe_name_conflict(resource.key.kind, name, owner))
    return errors


class NameClaims:
    """Remembers the Kafka name that each object claims, so that other claimants are reconciled once it is deleted."""

    def __init__(self, context: Context, kind: str) -> None:
        self._context = context
        self._kind = kind
        self._known: dict[Key, tuple[Key, str]] = {}
        """Cluster and name in Kafka of each object."""

    def lane(self, key: Key) -> str:
        """The object's work queue lane: one per cluster, and a second for deletions. Also records the claimed name."""
        body = self._context.index.get(key)
        if body is not None:
            self._known[key] = cluster_key_of(body), name_in_kafka(body)
        return lane_of(self._known[key][0], body) if key in self._known else str(key)

    def release(self, key: Key) -> None:
        """Enqueue the other objects that claim the Kafka name of this deleted object."""
        gone = self._context.index.get(key) is None
        known = self._known.pop(key, None) if gone else self._known.get(key)
        if known is None:
            return
        cluster, name = known
        for body in self._context.index.claiming(cluster, self._kind, [name]):
            other = key_of(body)
            if other != key and "deletionTimestamp" not in body["metadata"]:
                self._context.enqueue(other)
