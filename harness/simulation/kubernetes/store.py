"""A stand-in for etcd, which stores objects by key, assigns resource versions, and notifies watchers."""

from collections import defaultdict
from typing import NamedTuple

import orjson

from harness.simulation.kubernetes.ownership import write_managed_fields
from harness.simulation.kubernetes.values import encode
from sluice.api.objects import Key


class StoredObject:
    """One version of an object. ``body`` lacks ``managedFields``, and nobody changes it."""

    __slots__ = ("_bytes", "body", "key", "matches", "meta", "owners")

    def __init__(self, body, owners):
        self.body, self.owners, self.meta = body, owners, body["metadata"]
        self.key = Key(body["kind"], self.meta.get("namespace", ""), self.meta.get("name", ""))
        self.matches = {}
        """For a configuration of admission: its webhooks that match a kind of request."""
        self._bytes = None

    def encode(self):
        """The object as the API server sends it."""
        if self._bytes is None:
            body = self.body
            if self.owners:
                fields = write_managed_fields(self.owners, body["apiVersion"])
                body = {**body, "metadata": {**self.meta, "managedFields": fields}}
            self._bytes = encode(body)
        return self._bytes

    def copy_body(self):
        return orjson.loads(self.encode())

    def with_metadata(self, **fields):
        """This object with other metadata; None removes a field."""
        meta = {name: value for name, value in (self.meta | fields).items() if value is not None}
        return StoredObject({**self.body, "metadata": meta}, self.owners)


class EtcdSnapshot(NamedTuple):
    version: int
    objects: tuple[StoredObject, ...]


class ObjectStore:
    def __init__(self):
        self.version = 0
        self.by_kind = defaultdict(dict)
        self.watchers = []
        """Functions of the event's type, the object, and its previous version."""
        self._dependents = defaultdict(dict)

    def find(self, key):
        return self.by_kind[key.kind].get(key)

    def find_namespace(self, name):
        return self.find(Key("Namespace", "", name))

    def select(self, kind, namespace=None):
        """Objects in the order of etcd's keys."""
        found = [one for key, one in self.by_kind[kind].items() if not namespace or key.namespace == namespace]
        return sorted(found, key=lambda one: f"{one.key.namespace}/{one.key.name}")

    def find_dependents(self, uid):
        return list(self._dependents.get(uid, {}).values())

    def save(self, new):
        """Store an object with the next version."""
        self.version += 1
        new, old = new.with_metadata(resourceVersion=str(self.version)), self.find(new.key)
        self._index(old, new)
        self._announce("MODIFIED" if old else "ADDED", new, old)
        return new

    def remove(self, old):
        self.version += 1
        self._index(old, None)
        self._announce("DELETED", old.with_metadata(resourceVersion=str(self.version)), old)

    def snapshot(self):
        return EtcdSnapshot(self.version, tuple(one for kind in self.by_kind.values() for one in kind.values()))

    def restore(self, snapshot):
        self.version = snapshot.version
        self.by_kind.clear()
        self._dependents.clear()
        for one in snapshot.objects:
            self._index(None, one)

    def _index(self, old, new):
        if old:
            for reference in old.meta.get("ownerReferences", ()):
                self._dependents[reference["uid"]].pop(old.key, None)
        if new is None:
            del self.by_kind[old.key.kind][old.key]
            return
        self.by_kind[new.key.kind][new.key] = new
        for reference in new.meta.get("ownerReferences", ()):
            self._dependents[reference["uid"]][new.key] = new

    def _announce(self, event, new, old):
        for watcher in tuple(self.watchers):
            watcher(event, new, old)
