"""The steps of a write to the API server. Admission runs between them, and only the last one changes the store."""

import uuid
from datetime import UTC, timedelta

import jsonpatch
import orjson

from harness.simulation.kubernetes import built_in, ownership, schema
from harness.simulation.kubernetes.errors import (
    ApiError,
    FieldError,
    refuse_as_conflict,
    refuse_as_invalid,
    refuse_as_missing,
)
from harness.simulation.kubernetes.requests import JSON_PATCH, MERGE_PATCH
from harness.simulation.kubernetes.store import StoredObject
from harness.simulation.kubernetes.values import copy_value, is_same, merge_patch, omit, take_from

PROPAGATION_FINALIZERS = {"Foreground": "foregroundDeletion", "Orphan": "orphan"}
_MODIFIED = "the object has been modified; please apply your changes to the latest version and try again"
_LARGEST_OBJECT = 1536 * 1024
_DELETION = ("deletionTimestamp", "deletionGracePeriodSeconds")


class ObjectWriter:
    def __init__(self, store, now, random):
        # A new object is stored without its default status, so even a write that changes nothing gives a new version.
        self._versions_without_status = set()
        self._store, self._now, self._random = store, now, random

    def make_timestamp(self, later=0):
        time = self._now() + timedelta(seconds=later) if later else self._now()
        return time.astimezone(UTC).isoformat()[:19] + "Z"

    def make_uid(self):
        return str(uuid.UUID(int=self._random.getrandbits(128), version=4))

    def propose(self, request, old):
        """The object that a request asks for, with defaults and owners, as mutating admission gets it."""
        kind, name = request.kind, request.key.name
        if old is None and (request.verb in ("update", "patch") or request.subresource):
            raise refuse_as_missing(kind, name)
        before, owners = (old.body, old.owners) if old else ({}, {})
        operation = "Apply" if request.verb == "apply" else "Update"
        manager = ownership.FieldManager(operation, request.query.get("fieldManager", "unknown"), request.subresource)
        if request.verb == "apply":
            body, owners = self._apply(request, before, owners, manager)
            body = decode(kind, body, before, [])
        else:
            body = _decode_request(request, before)
            if (owners or old is None) and kind.name != "Event":
                written = _keep_unwritable(request, body, before)
                owners = ownership.record_update(kind.schema, owners, before, written, manager, self.make_timestamp())
        meta = body["metadata"]
        if request.verb != "create" and meta.get("name") != name:
            words = f"the name of the object ({meta.get('name', '')}) does not match the name on the URL ({name})"
            raise ApiError(400, "BadRequest", words)
        if kind.namespaced and meta.get("namespace", request.key.namespace) != request.key.namespace:
            words = "the namespace of the provided object does not match the namespace sent on the request"
            raise ApiError(400, "BadRequest", words)
        if meta.get("namespace", "") != request.key.namespace:
            meta = {**meta, "namespace": request.key.namespace} if kind.namespaced else omit(meta, "namespace")
        if old is None:
            self._check_namespace(request)
            meta = omit(meta, "uid", "creationTimestamp", *_DELETION)
        elif request.verb == "update" and meta.get("uid", old.meta["uid"]) != old.meta["uid"]:
            raise _refuse_uid(kind, old, meta["uid"])
        return StoredObject({**body, "metadata": meta}, owners)

    def complete(self, request, proposed, old):
        """The valid object with the fields that the API server sets, as validating admission gets it."""
        kind = request.kind
        body = self._complete_update(request, proposed.body, old) if old else self._complete_new(request, proposed.body)
        before = old.body if old else {}
        errors = []
        if old is None or body["metadata"] is not old.meta:
            errors += built_in.validate_metadata(kind, body["metadata"], before.get("metadata", {}))
        if kind.crd:
            errors += schema.validate(kind.schema, body, before or None)
        else:
            errors += built_in.validate_built_in(kind, body, before)
        if errors:
            raise refuse_as_invalid(kind, body["metadata"].get("name", ""), errors)
        return StoredObject(body, proposed.owners)

    def commit(self, request, new, old):
        """Store the object unless it is as before. One that waited only for its finalizers is removed."""
        if old is None:
            if "resourceVersion" in new.meta:
                raise ApiError(500, "", "resourceVersion should not be set on objects to be created")
            if self._store.find(new.key):
                message = f'{request.kind.resource} "{new.key.name}" already exists'
                details = {"name": new.key.name, "kind": request.kind.resource.partition(".")[0]}
                raise ApiError(409, "AlreadyExists", message, details=details)
        elif (
            is_same(new.body, old.body)
            and ownership.has_same_paths(new.owners, old.owners)
            and old.meta["resourceVersion"] not in self._versions_without_status
        ):
            return old
        if request.is_dry_run:
            return new
        if len(orjson.dumps(new.body)) > _LARGEST_OBJECT:
            raise ApiError(500, "", "etcdserver: request is too large")
        saved = self.save(new, old)
        if old is None and request.kind.crd and "status" in request.kind.schema.defaults:
            self._versions_without_status.add(saved.meta["resourceVersion"])
        return saved

    def save(self, new, old):
        if old is not None and "deletionTimestamp" in old.meta and _is_free_to_go(new):
            self._store.remove(old)
            return new
        return self._store.save(new)

    def check_deletion(self, request, old):
        if old is None:
            raise refuse_as_missing(request.kind, request.key.name)
        wanted = (request.body or {}).get("preconditions", {})
        if wanted.get("uid", old.meta["uid"]) != old.meta["uid"]:
            raise _refuse_uid(request.kind, old, wanted["uid"])
        if wanted.get("resourceVersion", old.meta["resourceVersion"]) != old.meta["resourceVersion"]:
            raise refuse_as_conflict(request.kind, old.key.name, "the ResourceVersion in the precondition differs")

    def delete(self, old, options):
        """Remove an object, or mark it as being deleted. Returns what is left of it."""
        meta, policy = old.meta, options.get("propagationPolicy")
        finalizers = meta.get("finalizers", [])
        if policy and old.key.kind != "Namespace":
            wanted = PROPAGATION_FINALIZERS.get(policy)
            finalizers = [name for name in finalizers if name == wanted or name not in PROPAGATION_FINALIZERS.values()]
            if wanted and wanted not in finalizers:
                finalizers.append(wanted)
        grace = _find_grace(old, options)
        fields = {"finalizers": finalizers or None}
        if grace < meta.get("deletionGracePeriodSeconds", grace + 1):
            fields |= {"deletionTimestamp": self.make_timestamp(grace), "deletionGracePeriodSeconds": grace}
        if "deletionTimestamp" not in meta and "generation" in meta:
            fields["generation"] = meta["generation"] + 1
        new = old.with_metadata(**fields)
        if old.key.kind == "Namespace":
            new = old.with_metadata(deletionTimestamp=meta.get("deletionTimestamp") or self.make_timestamp())
            new = StoredObject(merge_patch(new.body, {"status": {"phase": "Terminating"}}), new.owners)
        if _is_free_to_go(new):
            self._store.remove(old)
            return None
        return old if new.body == old.body else self._store.save(new)

    def _apply(self, request, before, owners, manager):
        kind, applied = request.kind, request.body
        if "fieldManager" not in request.query:
            raise refuse_as_invalid(kind, "", [FieldError("fieldManager", "Required", "is required for apply patch")])
        if "managedFields" in applied.get("metadata", ()):
            raise ApiError(400, "BadRequest", "metadata.managedFields must be nil")
        if faults := list(schema.find_untyped(kind.schema, applied)):
            raise ApiError(500, "", f"failed to create typed patch object ({request.key}): {'; '.join(faults)}")
        if not before and (uid := applied.get("metadata", {}).get("uid")):
            why = f"uid mismatch: the provided object specified UID {uid}, and no existing object was found"
            raise refuse_as_conflict(kind, request.key.name, why)
        meta = applied.get("metadata", {})
        if request.subresource:
            applied = take_from(applied, {}, "status") | {"metadata": take_from(meta, {}, "resourceVersion")}
        elif kind.has_status:
            applied = omit(applied, "status")
        force = request.query.get("force") == "true"
        time, emptied = self.make_timestamp(), []
        result = ownership.apply_fields(
            kind.schema, owners, before, applied, manager, time, force=force, emptied=emptied
        )
        # A map or list that loses its last entry becomes null, which the schema of a CRD refuses.
        if kind.crd and (nulls := [path for path in emptied if not path.startswith("metadata")]):
            errors = [FieldError(path, "Invalid", f'"null": {path} in body must not be null') for path in nulls]
            raise refuse_as_invalid(kind, request.key.name, errors)
        return result

    def _check_namespace(self, request):
        if not request.kind.namespaced:
            return
        name = request.key.namespace
        namespace = self._store.find_namespace(name)
        if namespace is None:
            raise ApiError(
                404, "NotFound", f'namespaces "{name}" not found', details={"name": name, "kind": "namespaces"}
            )
        if "deletionTimestamp" in namespace.meta:
            cause = {"reason": "NamespaceTerminating", "field": "metadata.namespace"}
            cause["message"] = f"namespace {name} is being terminated"
            why = f"unable to create new content in namespace {name} because it is being terminated"
            raise ApiError(
                403, "Forbidden", f'{request.kind.resource} "{request.key.name}" is forbidden: {why}', [cause]
            )

    def _complete_new(self, request, body):
        kind = request.kind
        meta = {**body["metadata"], "uid": self.make_uid(), "creationTimestamp": self.make_timestamp()}
        if "name" not in meta and "generateName" in meta:
            meta["name"] = meta["generateName"][:58] + "".join(self._random.choices("bcdfghjklmnpqrstvwxz2456789", k=5))
        if request.verb == "apply":
            meta.pop("resourceVersion", None)
        if kind.has_generation:
            meta["generation"] = 1
        body = {**_keep_unwritable(request, body, {}), "metadata": meta}
        # A status that was dropped gets its default when the object is read.
        return _with_default_status(kind, body) if kind.crd else built_in.complete_new(kind, body, self._random)

    def _complete_update(self, request, body, old):
        kind, version = request.kind, body["metadata"].get("resourceVersion")
        if version is None and kind.crd:
            error = FieldError("metadata.resourceVersion", "Invalid", "0: must be specified for an update")
            raise refuse_as_invalid(kind, old.key.name, [error])
        if version not in (None, old.meta["resourceVersion"]):
            raise refuse_as_conflict(kind, old.key.name, _MODIFIED)
        given = body["metadata"]
        body = _keep_unwritable(request, body, old.body)
        if request.subresource:
            if not kind.crd and given.get("uid", old.meta["uid"]) != old.meta["uid"]:
                return {**body, "metadata": {**old.meta, "uid": given["uid"]}}  # validation refuses it
            return body
        meta = take_from(old.meta, given, "resourceVersion", "generation", "creationTimestamp")
        meta.setdefault("uid", old.meta["uid"])
        if "deletionTimestamp" in old.meta:
            meta = take_from(old.meta, meta, *_DELETION)
        if kind.name == "Namespace":
            body = take_from(old.body, body, "spec")
        if kind.has_generation and has_new_generation(body, old.body):
            meta["generation"] += 1
        return {**body, "metadata": meta}


def decode(kind, body, old, unknown):
    """An object as the API server reads it: pruned, with defaults. Adds the paths of pruned fields to ``unknown``."""
    meta = built_in.decode_metadata(body.get("metadata") or {}, unknown)
    body = {**body, "metadata": meta}
    return schema.coerce(kind.schema, body, old, "", unknown) if kind.crd else built_in.decode_built_in(kind, body)


def has_new_generation(body, old):
    return not is_same(body.get("spec"), old.get("spec"))


def _decode_request(request, before):
    kind, body, unknown = request.kind, request.body, []
    if request.verb == "patch":
        body = _patch(request, before)
    elif (body.get("apiVersion"), body.get("kind")) != (kind.api_version, kind.name):
        raise ApiError(400, "BadRequest", f"the object isn't a {kind.name} of {kind.api_version}")
    try:
        body = decode(kind, body, before, unknown)
        faults = [f'unknown field "{path}"' for path in sorted(unknown)]
        if faults and request.query.get("fieldValidation") == "Strict":
            raise ApiError(400, "BadRequest", f"strict decoding error: {', '.join(faults)}")
    except ApiError as error:
        if request.verb == "patch":
            raise refuse_as_invalid(kind, "", [FieldError("patch", "Invalid", str(error))]) from None
        words = f'{kind.name} in version "{kind.version}" cannot be handled as a {kind.name}: {error}'
        raise ApiError(400, "BadRequest", words) from None
    if request.query.get("fieldValidation") != "Ignore":
        request.warnings += faults
    return body


def _patch(request, before):
    if request.content_type == MERGE_PATCH:
        return merge_patch(before, request.body)
    if request.content_type != JSON_PATCH:
        raise NotImplementedError(f"the double takes no patch of the type {request.content_type}")
    try:
        return jsonpatch.apply_patch(copy_value(before), request.body, in_place=True)
    except jsonpatch.JsonPatchException, jsonpatch.JsonPointerException:
        raise ApiError(422, "Invalid", "the server rejected our request due to an error in our request") from None


def _keep_unwritable(request, body, old):
    """The object with those parts as before that this path doesn't write: the status, or all but the status."""
    if request.subresource:
        return take_from(body, old, "status")
    return take_from(old, body, "status") if request.kind.has_status else body


def _with_default_status(kind, body):
    if "status" not in kind.schema.defaults:
        return body
    return {
        **body,
        "status": schema.coerce(kind.schema.properties["status"], kind.schema.defaults["status"], None, "", []),
    }


def _refuse_uid(kind, old, uid):
    why = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {old.meta['uid']}"
    return refuse_as_conflict(kind, old.key.name, why)


def _find_grace(old, options):
    """Seconds that the kubelet gets to stop a pod that runs on its node."""
    spec, phase = old.body.get("spec", {}), old.body.get("status", {}).get("phase")
    if old.key.kind != "Pod" or not spec.get("nodeName") or phase in ("Succeeded", "Failed"):
        return 0
    return options.get("gracePeriodSeconds", spec.get("terminationGracePeriodSeconds", 30))


def _is_free_to_go(one):
    if one.meta.get("finalizers") or one.meta.get("deletionGracePeriodSeconds"):
        return False
    return one.key.kind != "Namespace" or not one.body.get("spec", {}).get("finalizers")
