"""Passes kopf's events to the index and the queue, and checks objects for admission."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from sluice.api.objects import KINDS, Cluster, InvalidSpecError, Key, key_of, parse, ready_condition
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_in_chunks
from sluice.engine.runtime.index import Index, IndexChange
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync
from sluice.manifests import names
from sluice.manifests.labels import CLUSTER, owner_label
from sluice.plan.admission import ClusterView, find_warnings, list_refusals
from sluice.plan.ownership import find_meant_cluster, name_in_kafka
from sluice.plan.settings.without_cluster import warn_of_unfinished_changes
from sluice.plan.text import format_count
from sluice.plan.window.admission import warn_of_long_windows
from sluice.plan.window.lookup import DeletionWindows, parse_windows

_OWNERS: Final = {CLUSTER if kind == "MessagingCluster" else owner_label(kind): kind for kind in KINDS}
"""Kinds by the label that names an object's owner."""
_SETTLE: Final = 0.2
"""Seconds for which events of owned objects are gathered: one change of a pod is often several events."""
Body = Mapping[str, Any]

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

    def __init__(self, index: Index, workers: ReconcileLoop, clusters: KafkaClients, resync: Resync) -> None:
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
        await self._workers.wait_for_room()

    def refusals(self, body: Mapping[str, Any], old: Mapping[str, Any] | None, *, alone: bool = False) -> list[str]:
        """The reasons to refuse an object at admission, if any. With ``alone``, other objects are ignored."""
        new = _add_name(body)
        view = ClusterView() if alone else self._view(new)
        former, _ = self._find_cluster(new, (old or {}).get("spec"))
        if former not in (None, self._find_cluster(new, new.get("spec"))[0]) and former and self._index.get(former):
            view = replace(view, former_cluster=former)  # its status may not say yet that Sluice has found it
        return list_refusals(new, old, view)

    def typo_warnings(self, body: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[str]:
        """Admission warnings about values, names and cluster references that are probably mistakes."""
        new = _add_name(body)
        key, _ = self._find_cluster(new, new.get("spec"))
        is_missing = key is not None and self._index.get(key) is None
        clusters = self._index.list("MessagingCluster") if is_missing else ()
        meant = find_meant_cluster(key, new["metadata"]["namespace"], clusters) if key is not None else None
        return [*find_warnings(new, old, self._view(new)), *([f"{key} doesn't exist, but {meant}"] if meant else [])]

    async def has_newer_cluster(self, body: Mapping[str, Any]) -> bool:
        """Read the object's MessagingCluster again; True if the index was outdated, as within one ``kubectl apply``."""
        key, _ = self._find_cluster(body, body.get("spec"))
        return key is not None and await self._resync.refresh_object(key)

    def window_warnings(self, body: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[str]:
        """Warnings for an object that is admitted: deletion windows for which a disk may have no room."""
        return list(warn_of_long_windows(body, old, self._find_cluster(body, body.get("spec"))[1], datetime.now(UTC)))

    def deletion_warnings(self, cluster: Key) -> list[str]:
        """The admission warning for deleting a MessagingCluster that other objects still refer to."""
        numbers = {kind: len(self._index.of_cluster(cluster, kind)) for kind in KINDS}
        users = ", ".join(format_count(number, kind) for kind, number in numbers.items() if number)
        consequence = (
            "Without the cluster, deleting them changes nothing in Kafka: a User keeps its access, and a topic its"
            " records. Apply the cluster again before you delete them"
        )
        if not users:
            return []
        bodies = [body for kind in ("DeletedTopic", "Erasure") for body in self._index.of_cluster(cluster, kind)]
        return [f"{cluster} is still used by {users}. {consequence}", *warn_of_unfinished_changes(bodies)]

    def _view(self, body: Mapping[str, Any]) -> ClusterView:
        spec = body.get("spec") or {}
        if body["kind"] == "MessagingCluster":
            topics, deleted = (self._index.of_cluster(key_of(body), kind) for kind in ("Topic", "DeletedTopic"))
            dependents = [other for kind in KINDS for other in self._index.of_cluster(key_of(body), kind)]
            return ClusterView(topics=topics, windows=parse_windows(deleted), dependents=dependents)
        key, cluster = self._find_cluster(body, spec)
        if key is None:
            return ClusterView()
        if body["kind"] != "Topic":
            return ClusterView(cluster, target=self._find_cluster(body, spec.get("target"))[1])
        neighbours = []
        for other in self._index.named_like(key, "Topic", name_in_kafka(body)):
            try:
                neighbours.append(parse(other))
            except InvalidSpecError:
                continue
        windows = DeletionWindows(self._index.claiming(key, "DeletedTopic", [name_in_kafka(body)]))
        return ClusterView(cluster, neighbours, windows=windows.of(key, name_in_kafka(body), None))

    def _find_cluster(self, body: Mapping[str, Any], part: Any) -> tuple[Key | None, Cluster | None]:
        """The key of the ``clusterRef`` in ``part`` of a spec, and that cluster if it exists and can be parsed."""
        reference = part.get("clusterRef") if isinstance(part, Mapping) else None
        if not isinstance(reference, Mapping) or not isinstance(reference.get("name"), str):
            return None, None
        key = Key("MessagingCluster", reference.get("namespace") or body["metadata"]["namespace"], reference["name"])
        try:
            return key, self._index.resource(key)
        except InvalidSpecError:
            return key, None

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
    nodes = [(node.get("name"), node.get("ready")) for node in _status(cluster).get("nodes") or ()]
    return _terms_of_use(cluster), ready_condition(cluster).get("status"), nodes


def access_fields(cluster: Body | None) -> object:
    """The fields of a cluster whose change requires reconciling all its Users, even ready ones.

    Each reconciliation of a User reads its Secret. So a node that comes or goes doesn't count while Kafka answers.
    """
    if cluster is None:
        return None
    spec, status, ready = cluster.get("spec") or {}, _status(cluster), ready_condition(cluster)
    if spec.get("external") is not None:
        return _terms_of_use(cluster), ready.get("status")
    answers = ready.get("reason") != Reason.KAFKA_UNREACHABLE.value
    runs = any(node.get("ready") for node in status.get("nodes") or ())
    deadlines = [((status.get("keys") or {}).get(subject) or {}).get(field) for subject, field in _DEADLINES]
    return _terms_of_use(cluster), answers, runs, spec.get("listeners"), status.get("listeners"), deadlines


def is_settled(user: Body) -> bool:
    """Whether a User waits for no broker: it is ready, and has no former login whose use brokers must report."""
    return ready_condition(user).get("status") == "True" and not _status(user).get("formerLogins")


def is_read_by_users(cluster: str, secret: str) -> bool:
    """Whether this Secret of a cluster is an input of Users' Secrets: its public CA, or the CA that signs clients."""
    return secret in (names.ca_cert_secret(cluster), names.clients_issuer_secret(cluster))


def _terms_of_use(cluster: Body) -> object:
    spec = cluster.get("spec") or {}
    logins = _status(cluster).get("logins") and [spec.get("maintenanceWindows")]
    issuers = [listener["oidc"] for listener in spec.get("listeners") or () if "oidc" in listener]
    return [spec.get(name) for name in _CLUSTER_SETTINGS], logins, issuers, "deletionTimestamp" in cluster["metadata"]


def _status(body: Body) -> Body:
    return body.get("status") or {}
