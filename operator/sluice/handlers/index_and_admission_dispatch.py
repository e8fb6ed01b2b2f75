"""Passes kopf's events to the index and the queue, and checks objects for admission."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from sluice.api.base import ConditionType
from sluice.api.body import Body, spec_of, status_of
from sluice.api.objects import KINDS, Key, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_in_chunks
from sluice.engine.runtime.index import Index, IndexChange
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync
from sluice.manifests import names
from sluice.manifests.labels import CLUSTER, owner_label
from sluice.plan.admission.review import build_view, find_cluster_key, review_spec, warn_of_cluster_deletion
from sluice.plan.admission_verdict import AdmissionVerdict
from sluice.plan.hold.deletion_guard import POLICY
from sluice.plan.standby.started import reports_standby

_OWNERS: Final = {CLUSTER if kind == "MessagingCluster" else owner_label(kind): kind for kind in KINDS}
"""Kinds by the label that names an object's owner."""
_SETTLE: Final = 0.2
"""Seconds for which events of owned objects are gathered: one change of a pod is often several events."""

_CLUSTER_SETTINGS: Final = (
    "external",
    "allowedNamespaces",
    "tenants",
    "replayPolicy",
    "retention",
    "keys",
    "schemaRegistry",
)
_DEADLINES: Final = (("ca", "signsAt"), ("certificates", "signsAt"), ("clientsCa", "formerTrustedUntil"))
"""Fields of ``status.keys`` with the times by which clients have to be restarted."""


class Dispatcher:
    """Passes watch events to the index and the reconcile queue, and checks objects for admission (``memo.edge``)."""

    def __init__(
        self,
        index: Index,
        workers: ReconcileLoop,
        clusters: KafkaClients,
        resync: Resync,
        *,
        allow_open_listeners: bool = True,
    ) -> None:
        self._allow_open_listeners = allow_open_listeners
        self._index = index
        self._workers = workers
        self._clusters = clusters
        self._resync = resync
        index.subscribe(self._on_index_change)

    async def on_event(self, event: Mapping[str, Any]) -> None:
        """Update the index from a watch event of one of Sluice's kinds. The type is None for a listed object."""
        body = event["object"]
        key = key_of(body)
        if event["type"] == "DELETED":
            known = self._index.remove(key, body["metadata"]["uid"])
            if known and key.kind == "MessagingCluster":
                await self._clusters.forget(key)
        else:
            if event["type"] is None:
                self._resync.request_soon()
            self._index.put(body)
        await self._workers.wait_for_room()

    async def on_owned_event(self, event: Mapping[str, Any]) -> None:
        """Queue the owner of an object, such as a pod or a Secret, that has a watch event."""
        metadata = event["object"]["metadata"]
        labels = metadata.get("labels") or {}
        for label, kind in _OWNERS.items():
            if name := labels.get(label):
                key = Key(kind, metadata["namespace"], name)
                if kind == "MessagingCluster" and event["object"].get("kind") == "Secret":
                    self._clusters.invalidate(key)
                    if is_read_by_users(name, metadata["name"]):
                        self._wake(self._index.of_cluster(key, "User"))
                self._workers.enqueue(key, _SETTLE)
        if event["object"].get("kind") == "PersistentVolumeClaim":
            self._workers.enqueue(POLICY, _SETTLE)
        await self._workers.wait_for_room()

    def review(self, body: Body, old: Body | None, *, dry_run: bool = False) -> AdmissionVerdict:
        """Review the spec of an object that is being written, with the other objects in the index."""
        named = _add_name(body)
        view = replace(build_view(named, old, self._index), allow_open_listeners=self._allow_open_listeners)
        return review_spec(named, old, view, datetime.now(UTC), dry_run=dry_run)

    async def has_newer_cluster(self, body: Body) -> bool:
        """Read the object's MessagingCluster again; True if the index was outdated, as within one ``kubectl apply``."""
        key = find_cluster_key(body.get("spec"), body["metadata"]["namespace"])
        return key is not None and await self._resync.refresh_object(key)

    def deletion_warnings(self, cluster: Key) -> list[str]:
        """The admission warnings for deleting a MessagingCluster that other objects still refer to."""
        return warn_of_cluster_deletion(cluster, self._index)

    def _on_index_change(
        self, key: Key, change: IndexChange, before: Mapping[str, Any] | None, after: Mapping[str, Any] | None
    ) -> None:
        """Queue an object that has changed in the index, and for a cluster also the objects that depend on it."""
        if key.kind == "MessagingCluster":
            self._on_cluster_change(key, before, after)
        if change is IndexChange.OBJECT:
            self._workers.enqueue(key)

    def _on_cluster_change(self, key: Key, before: Mapping[str, Any] | None, after: Mapping[str, Any] | None) -> None:
        dependents: list[Mapping[str, Any]] = []
        reachability_changed = reachability_fields(before) != reachability_fields(after)
        if reachability_changed:
            self._clusters.invalidate(key)
            dependents += [body for kind in KINDS if kind != "User" for body in self._index.of_cluster(key, kind)]
        if access_fields(before) != access_fields(after):
            dependents += self._index.of_cluster(key, "User")
        elif reachability_changed:
            dependents += [user for user in self._index.of_cluster(key, "User") if not is_settled(user)]
        self._wake(dependents)

    def _wake(self, bodies: Iterable[Mapping[str, Any]]) -> None:
        call_in_chunks([key_of(body) for body in bodies], lambda key: self._workers.enqueue(key, _SETTLE))


def _add_name(body: Mapping[str, Any]) -> Mapping[str, Any]:
    """The object with ``generateName`` as its name, if the API server hasn't generated the name yet."""
    return {**body, "metadata": {"name": body["metadata"].get("generateName", ""), **body["metadata"]}}


def reachability_fields(cluster: Body | None) -> object:
    """The fields of a cluster that decide whether, and how, other objects can use it."""
    if cluster is None:
        return None
    nodes = [(node.get("name"), node.get("ready")) for node in status_of(cluster).get("nodes") or ()]
    return _terms_of_use(cluster), ready_condition(cluster).get("status"), nodes


def access_fields(cluster: Body | None) -> object:
    """The fields of a cluster whose change requires reconciling all its Users, even ready ones.

    Each reconciliation of a User reads its Secret. So a node that comes or goes doesn't count while Kafka answers.
    """
    if cluster is None:
        return None
    spec = spec_of(cluster)
    status = status_of(cluster)
    ready = ready_condition(cluster)
    if spec.get("external") is not None:
        return _terms_of_use(cluster), ready.get("status")
    is_reachable = ready.get("reason") != Reason.KAFKA_UNREACHABLE.value
    has_ready_node = any(node.get("ready") for node in status.get("nodes") or ())
    deadlines = [((status.get("keys") or {}).get(subject) or {}).get(field) for subject, field in _DEADLINES]
    conditions = status.get("conditions") or ()
    open_listener_support = [
        (entry.get("status"), entry.get("observedGeneration"))
        for entry in conditions
        if entry.get("type") == ConditionType.OPEN_LISTENERS_SUPPORTED
    ]
    return (
        _terms_of_use(cluster),
        is_reachable,
        has_ready_node,
        spec.get("listeners"),
        status.get("listeners"),
        deadlines,
        open_listener_support,
    )


def is_settled(user: Body) -> bool:
    """Whether a User waits for no broker: it is ready, and has no previous login whose use brokers must report."""
    return ready_condition(user).get("status") == "True" and not status_of(user).get("formerLogins")


def is_read_by_users(cluster: str, secret: str) -> bool:
    """Whether this Secret of a cluster is an input of Users' Secrets: its public CA, or the CA that signs clients."""
    return secret in (names.ca_cert_secret(cluster), names.clients_issuer_secret(cluster))


def _terms_of_use(cluster: Body) -> object:
    spec = spec_of(cluster)
    logins = status_of(cluster).get("logins") and [spec.get("maintenanceWindows")]
    issuers = [listener["oidc"] for listener in spec.get("listeners") or () if "oidc" in listener]
    settings = [spec.get(name) for name in _CLUSTER_SETTINGS]
    # A standby can be ready before and after its promotion, so its conditions don't show that change.
    return settings, logins, issuers, reports_standby(cluster), "deletionTimestamp" in cluster["metadata"]
