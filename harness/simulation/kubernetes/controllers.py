"""The two controllers that delete: the garbage collector, and the one that empties namespaces."""

from harness.simulation.kubernetes.store import StoredObject
from sluice.api.objects import Key

GARBAGE_COLLECTOR = "system:serviceaccount:kube-system:generic-garbage-collector"
NAMESPACE_CONTROLLER = "system:serviceaccount:kube-system:namespace-controller"
_POLICIES = ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")


class DeletingControllers:
    """``delete(user, object, policy)`` says whether admission allowed it; ``update(user, new, old)`` stores."""

    def __init__(self, store, kinds, delete, update):
        self._store, self._kinds, self._delete, self._update = store, kinds, delete, update
        self._queue = {}
        self._refused = {}
        self._running = False
        store.watchers.append(self._notice)

    def run(self):
        """Do all that can be done now."""
        if self._running:
            return
        self._running = True
        try:
            while self._queue:
                key = next(iter(self._queue))
                del self._queue[key]
                if (one := self._store.find(key)) and key.kind == "Namespace" and "deletionTimestamp" in one.meta:
                    self._empty_namespace(one)
                elif one:
                    self._collect(one)
        finally:
            self._running = False

    def start_again(self):
        """Look at every object, as after a restart."""
        for one in self._store.snapshot().objects:
            if "ownerReferences" in one.meta or "deletionTimestamp" in one.meta:
                self._queue[one.key] = None

    def _notice(self, event, new, old):
        meta, key = new.meta, new.key
        if event == "DELETED" or "deletionTimestamp" in meta:
            self._queue[key] = None
            self._queue |= {one.key: None for one in self._store.find_dependents(meta["uid"])}
        references, previous = meta.get("ownerReferences", ()), old.meta.get("ownerReferences", ()) if old else ()
        if event == "DELETED" or references != previous:
            self._queue[key] = None
            self._queue |= {owner.key: None for one in previous if (owner := self._find_owner(new, one))}
        if self._refused and (key in self._refused or key.kind in _POLICIES):
            self._queue |= self._refused
            self._refused = {}
        if (namespace := self._store.find_namespace(key.namespace)) and "deletionTimestamp" in namespace.meta:
            self._queue[namespace.key] = None

    def _find_owner(self, dependent, reference):
        kind = self._kinds.get(reference["kind"])
        if kind is None:
            return None
        owner = self._store.find(Key(kind.name, dependent.key.namespace if kind.namespaced else "", reference["name"]))
        return owner if owner and owner.meta["uid"] == reference["uid"] else None

    def _collect(self, one):
        if "deletionTimestamp" in one.meta:
            self._finish_propagation(one)
            return
        references, kept, awaited = one.meta.get("ownerReferences", ()), [], False
        for reference in references:
            owner = self._find_owner(one, reference)
            if owner and _waits_for(owner, "foregroundDeletion"):
                awaited = True
            elif owner or reference["kind"] not in self._kinds:
                kept.append(reference)
        if len(kept) == len(references):
            return
        if kept:
            self._update(GARBAGE_COLLECTOR, one.with_metadata(ownerReferences=kept), one)
            return
        policy = "Foreground" if awaited and self._store.find_dependents(one.meta["uid"]) else "Background"
        if not self._delete(GARBAGE_COLLECTOR, one, policy):
            self._refused[one.key] = None

    def _finish_propagation(self, owner):
        uid = owner.meta["uid"]
        if _waits_for(owner, "orphan"):
            for one in self._store.find_dependents(uid):
                kept = [reference for reference in one.meta["ownerReferences"] if reference["uid"] != uid]
                self._update(GARBAGE_COLLECTOR, one.with_metadata(ownerReferences=kept or None), one)
            done = "orphan"
        elif _waits_for(owner, "foregroundDeletion"):
            for one in self._store.find_dependents(uid):
                if "deletionTimestamp" not in one.meta:
                    self._collect(one)
            references = (ref for one in self._store.find_dependents(uid) for ref in one.meta["ownerReferences"])
            if any(reference["uid"] == uid and reference.get("blockOwnerDeletion") for reference in references):
                return
            done = "foregroundDeletion"
        else:
            return
        rest = [name for name in owner.meta["finalizers"] if name != done]
        self._update(GARBAGE_COLLECTOR, owner.with_metadata(finalizers=rest or None), owner)

    def _empty_namespace(self, namespace):
        """Delete the pods, and when they are gone each other kind. A refusal ends the deletion of its kind."""
        name, is_empty = namespace.key.name, True
        for kind in sorted(self._store.by_kind, key=lambda kind: (kind != "Pod", kind)):
            for one in self._store.select(kind, name):
                if "deletionTimestamp" not in one.meta and not self._delete(NAMESPACE_CONTROLLER, one, "Background"):
                    self._refused[namespace.key] = None
                    break
            if self._store.select(kind, name):
                is_empty = False
                if kind == "Pod":
                    return
        if is_empty and namespace.body.get("spec"):
            self._update(
                NAMESPACE_CONTROLLER, StoredObject({**namespace.body, "spec": {}}, namespace.owners), namespace
            )


def _waits_for(owner, finalizer):
    return "deletionTimestamp" in owner.meta and finalizer in owner.meta.get("finalizers", ())
