"""The operator's in-memory cache of Sluice's custom resources, like an informer's store."""

import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum
from typing import Any, Final

from sluice.api.base import share_field_sets
from sluice.api.body import MutableBody
from sluice.api.objects import KINDS, Key, Resource, clusters_of, key_of, parse
from sluice.kube.client import version_of
from sluice.plan.ownership import name_in_kafka

Bodies = list[MutableBody]
Keys = list[Key]
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"

_KEPT_PARSED: Final = frozenset({"MessagingCluster", "ConsumerGroup"})
"""Kinds that are read often: a cluster for each object that refers to it, and a group every 15 seconds."""
_REMEMBERED: Final = 300.0
"""Seconds for which a deleted UID is remembered: longer than any response that still shows it may take."""


class IndexChange(Enum):
    """The kind of change in a body that was put into the index."""

    NONE = "none"
    """Seen before, or older than what is known."""
    STATUS = "status"
    """Only the status, or metadata that no reconciler uses, has changed."""
    OBJECT = "object"
    """New, another object of the same name, or spec, labels, annotations, finalizers or deletion have changed."""


Listener = Callable[[Key, IndexChange, MutableBody | None, MutableBody | None], None]
"""Called with an object's key, the kind of change, and its body before and after; None if it doesn't exist."""


class Index:
    """The latest version of each object from the API server, without ``managedFields``.

    Updates arrive in any order from watches, lists and responses to the operator's own writes. Listeners are notified
    once of each change, whichever source reports it first. The index tracks UIDs: the deletion of an object doesn't
    remove a new object of the same name, and a late update doesn't bring a deleted object back.
    """

    def __init__(self, *, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._bodies: dict[str, dict[Key, MutableBody]] = {kind: {} for kind in KINDS}
        self._references = ReferenceIndex()
        self._parsed: dict[Key, tuple[MutableBody, Resource[Any, Any]]] = {}
        """Objects of `_KEPT_PARSED` as they were read last."""
        self._gone: dict[str, float] = {}  # UIDs, and since when; oldest first
        self._listeners: list[Listener] = []
        self._monotonic = monotonic

    def subscribe(self, listener: Listener) -> None:
        """Call ``listener`` whenever a cached object is added, changed or removed."""
        self._listeners.append(listener)

    def make_cache(self, kind: str) -> dict[Key, Any]:
        """A dict by the keys of objects of one kind, from which an object's entry is removed when it is deleted.

        A reconciliation that is still running may add the entry again. Such an entry is removed when the next object
        of the kind is deleted, or when another object gets the same name.
        """
        cache: dict[Key, Any] = {}

        def drop_deleted(key: Key, _: IndexChange, before: MutableBody | None, after: MutableBody | None) -> None:
            if key.kind != kind:
                return
            # The object is new, so an entry under its name is left over from a predecessor.
            if before is None:
                cache.pop(key, None)
            elif after is None or _uid(before) != _uid(after):
                for gone in [known for known in cache if known == key or self.get(known) is None]:
                    del cache[gone]

        self.subscribe(drop_deleted)
        return cache

    def make_cluster_cache(self) -> dict[Key, Any]:
        """The result of `make_cache` for MessagingClusters."""
        return self.make_cache("MessagingCluster")

    def get(self, key: Key) -> MutableBody | None:
        """Body of the object, or None."""
        return self._bodies[key.kind].get(key)

    def resource(self, key: Key) -> Resource[Any, Any] | None:
        """The cached object, parsed into its model; None if there is none.

        Raises:
            InvalidSpecError: its spec can't be read.
        """
        body = self.get(key)
        if body is None or key.kind not in _KEPT_PARSED:
            return None if body is None else parse(body)
        known = self._parsed.get(key)
        if known is None or known[0] is not body:
            known = self._parsed[key] = body, parse(body)
            share_field_sets([known[1].spec, known[1].status])
        return known[1]

    def list(self, kind: str) -> Bodies:
        """All objects of a kind."""
        return list(self._bodies[kind].values())

    def keys(self, kind: str) -> Keys:
        """Keys of all objects of a kind."""
        return list(self._bodies[kind])

    def clusters_of(self, kind: str) -> Keys:
        """Keys of all MessagingClusters, there or not, that objects of a kind refer to."""
        return self._references.clusters(kind)

    def of_cluster(self, cluster: Key, kind: str) -> Bodies:
        """Objects of a kind whose ``spec.clusterRef``, or whose target's, names this MessagingCluster."""
        bodies = self._bodies[kind]
        return [bodies[key] for key in self._references.to(cluster, kind)]

    def claiming(self, cluster: Key, kind: str, names: Iterable[str]) -> Bodies:
        """Objects of a kind in this cluster whose name in Kafka is one of ``names``."""
        return [b for name in {*names} for b in self.named_like(cluster, kind, name) if name_in_kafka(b) == name]

    def named_like(self, cluster: Key, kind: str, name: str) -> Bodies:
        """Objects of a kind in this cluster whose name in Kafka is ``name``, taking ``.`` and ``_`` as equal."""
        return [self._bodies[kind][key] for key in self._references.named_like(cluster, kind, name)]

    def put(self, body: Mapping[str, Any], *, quietly: bool = False) -> IndexChange:
        """Cache an object from the API server, unless a newer version is cached. ``quietly``: notify no listener."""
        key = key_of(body)
        new = strip_body(body)
        old = self.get(key)
        change = self._compare(old, new)
        if change is IndexChange.NONE:
            return change
        if old is not None and _uid(old) != _uid(new):
            self._remember_deletion(_uid(old))
        new = _intern_strings(new)
        self._bodies[key.kind][key] = new
        self._references.change(key, old, new)
        if not quietly:
            self._notify_subscribers(key, change, old, new)
        return change

    def remove(self, key: Key, uid: str) -> bool:
        """Remove the object with this UID from the cache; True if it was cached."""
        self._remember_deletion(uid)
        old = self.get(key)
        if old is None or _uid(old) != uid:
            return False
        del self._bodies[key.kind][key]
        self._parsed.pop(key, None)
        self._references.change(key, old, None)
        self._notify_subscribers(key, IndexChange.OBJECT, old, None)
        return True

    def deduplicate(self, body: Mapping[str, Any]) -> MutableBody:
        """The cached body if it has the same version, else a stripped copy. So a long LIST needs little memory."""
        known = self.get(key_of(body))
        metadata = body["metadata"]
        if known is not None and all(known["metadata"][name] == metadata[name] for name in ("uid", "resourceVersion")):
            return known
        return strip_body(body)

    def replace(
        self,
        kind: str,
        bodies: Iterable[Mapping[str, Any]],
        namespaces: Iterable[str] | None = None,
        version: int | None = None,
    ) -> set[Key]:
        """Update the cache from a LIST of one kind, and return the keys of the objects that no longer exist.

        Args:
            namespaces: the namespaces that were listed; None: all.
            version: the list's resource version. Newer cached objects stay though it lacks them. None: none is newer.
        """
        listed = set()
        # Listed bodies that are the cache's own objects, as `deduplicate` returns them, don't have to be put again.
        as_known = {id(body): body for body in self._bodies[kind].values()}
        for body in bodies:
            listed.add(_uid(body))
            if id(body) not in as_known:
                self.put(body)

        listed_namespaces = None if namespaces is None else set(namespaces)
        gone = {}
        for key, known in self._bodies[kind].items():
            is_covered = listed_namespaces is None or key.namespace in listed_namespaces
            if not is_covered or _uid(known) in listed:
                continue
            if version is None or version_of(known["metadata"]) <= version:
                gone[key] = _uid(known)
        for key, uid in gone.items():
            self.remove(key, uid)
        return set(gone)

    def _compare(self, old: MutableBody | None, new: MutableBody) -> IndexChange:
        if self._is_gone(_uid(new)):
            return IndexChange.NONE
        if old is None:
            return IndexChange.OBJECT
        known = version_of(old["metadata"])
        new_version = version_of(new["metadata"])
        if _uid(old) != _uid(new):  # a late update of a predecessor, or a successor
            return IndexChange.NONE if new_version < known else IndexChange.OBJECT
        if new_version <= known:
            return IndexChange.NONE
        return IndexChange.STATUS if _relevant_parts(old) == _relevant_parts(new) else IndexChange.OBJECT

    def _notify_subscribers(
        self, key: Key, change: IndexChange, before: MutableBody | None, after: MutableBody | None
    ) -> None:
        for listener in self._listeners:
            listener(key, change, before, after)

    def _remember_deletion(self, uid: str) -> None:
        self._gone.pop(uid, None)  # so that it comes last
        self._gone[uid] = self._monotonic()

    def _is_gone(self, uid: str) -> bool:
        since = self._monotonic() - _REMEMBERED
        while self._gone and next(iter(self._gone.values())) < since:
            del self._gone[next(iter(self._gone))]
        return uid in self._gone


def strip_body(body: Mapping[str, Any]) -> MutableBody:
    """A copy of an object without ``managedFields`` and kubectl's last-applied annotation, to save memory."""
    metadata = {k: v for k, v in body["metadata"].items() if k != "managedFields"}
    annotations = metadata.get("annotations")
    if annotations and _LAST_APPLIED in annotations:
        metadata["annotations"] = {k: v for k, v in annotations.items() if k != _LAST_APPLIED}
    return {**body, "metadata": metadata}


def _intern_strings(part: Any) -> Any:
    """A copy that shares its strings with other bodies: most names and values are the same in thousands of them."""
    if isinstance(part, dict):
        return {_intern_strings(name): _intern_strings(value) for name, value in part.items()}
    if isinstance(part, list):
        return [_intern_strings(item) for item in part]
    return sys.intern(part) if type(part) is str else part


def _relevant_parts(body: MutableBody) -> tuple[Any, ...]:
    metadata = body["metadata"]
    return body.get("spec"), *map(metadata.get, ("labels", "annotations", "finalizers", "deletionTimestamp"))


def _uid(body: Mapping[str, Any]) -> str:
    uid: str = body["metadata"]["uid"]
    return uid


class ReferenceIndex:
    """Keys of objects by the cluster that they refer to, and by their name in Kafka.

    Names are compared with ``.`` and ``_`` as equal, as in Kafka's metrics.
    """

    def __init__(self) -> None:
        self._referring: dict[tuple[Key, str], dict[Key, str]] = {}
        self._named: dict[tuple[Key, str], dict[str, tuple[Key, ...]]] = {}

    def change(self, key: Key, before: Mapping[str, Any] | None, after: Mapping[str, Any] | None) -> None:
        """Update the index for an object that was changed, created (no ``before``) or deleted (no ``after``).

        The object is listed under each cluster that it refers to, with its name in Kafka. Empty entries are removed.
        """
        old = _places(before)
        new = _places(after)
        if old == new:
            return
        for cluster, name in old:
            place = cluster, key.kind
            names = self._named[place]
            names[name] = tuple(other for other in names[name] if other != key)
            if not names[name]:
                del names[name]
            del self._referring[place][key]
            if not names:
                del self._named[place], self._referring[place]
        for cluster, name in new:
            self._referring.setdefault((cluster, key.kind), {})[key] = name
            names = self._named.setdefault((cluster, key.kind), {})
            names[name] = (*names.get(name, ()), key)

    def clusters(self, kind: str) -> list[Key]:
        """Clusters that objects of a kind refer to."""
        return [cluster for cluster, referring_kind in self._referring if referring_kind == kind]

    def to(self, cluster: Key, kind: str) -> Iterator[Key]:
        """Objects of a kind that refer to a cluster."""
        return iter(self._referring.get((cluster, kind), ()))

    def named_like(self, cluster: Key, kind: str, name: str) -> tuple[Key, ...]:
        """Keys of a cluster's objects of a kind with this name in Kafka, taking ``.`` and ``_`` as equal."""
        return self._named.get((cluster, kind), {}).get(_fold_name(name), ())


def _places(body: Mapping[str, Any] | None) -> set[tuple[Key, str]]:
    if body is None:
        return set()
    name = _fold_name(name_in_kafka(body))
    return {(cluster, name) for cluster in clusters_of(body)}


def _fold_name(name: str) -> str:
    return name.replace(".", "_")
