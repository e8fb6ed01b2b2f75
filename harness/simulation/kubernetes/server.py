"""The simulated API server, which handles HTTP-like requests and gives tests direct access to its objects."""

import asyncio
import inspect
import random as random_module
from datetime import UTC, datetime
from functools import cache, partial

import orjson

from harness.simulation.kubernetes import built_in, chart, ownership
from harness.simulation.kubernetes.admission import AdmissionChain
from harness.simulation.kubernetes.claims import ClaimRules
from harness.simulation.kubernetes.client import make_client
from harness.simulation.kubernetes.controllers import NAMESPACE_CONTROLLER, DeletingControllers
from harness.simulation.kubernetes.errors import ApiError, refuse_as_missing
from harness.simulation.kubernetes.kinds import ServedKind, load_kinds
from harness.simulation.kubernetes.kubectl import Kubectl
from harness.simulation.kubernetes.reads import ObjectLister, describe_api
from harness.simulation.kubernetes.requests import APPLY_PATCH, JSON, ApiAnswer, ApiRequest, JournalEntry
from harness.simulation.kubernetes.store import EtcdSnapshot, ObjectStore, StoredObject
from harness.simulation.kubernetes.values import copy_value, is_same, matches_labels, merge_patch, omit
from harness.simulation.kubernetes.writes import ObjectWriter, decode, has_new_generation
from sluice.api.objects import Key

OPERATOR = f"system:serviceaccount:{chart.NAMESPACE}:sluice"
_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
_INSTALLED = datetime(2026, 1, 1, tzinfo=UTC)


class ApiServer:
    """Kubernetes with Sluice's chart installed. The package's docstring describes its use."""

    def __init__(self, now=lambda: _INSTALLED, random=None):
        self.webhooks = None
        self.allows = None
        self.unreachable = False
        self.latency = None
        self.before_read = self.before_write = self.after_write = self.after_request = None
        self.runs_controllers = True
        self.pages = {}
        self.journal = []
        self.kinds = dict(load_kinds())
        self._now = now
        self._routes = {(kind.api_version, kind.plural): kind for kind in self.kinds.values()}
        self._store = ObjectStore()
        self._store.restore(_install())
        self._writer = ObjectWriter(self._store, now, random or random_module.Random(0))  # noqa: S311
        self._lister = ObjectLister(self._store)
        self._admission = AdmissionChain(self._store)
        self.claims = ClaimRules(self._store)
        self._controllers = DeletingControllers(self._store, self.kinds, self._delete_as, self._update_as)

    # Clients

    def client(self, user=OPERATOR, groups=(), **options):
        """The product's client; ``options`` are ``field_manager``, ``fence`` and ``count``."""
        return make_client(self, _describe_user(user, groups), **options)

    def kubectl(self, user="admin", groups=()):
        return Kubectl(partial(self.request, user=_describe_user(user, groups)), self.kinds)

    def watch(self, callback, kinds=None):
        """Call ``callback(type, object)`` with a copy at each change of these kinds, or of all. Returns ``stop``."""

        def tell(event, new, old):
            if kinds is None or new.key.kind in kinds:
                callback(event, new.copy_body())

        self._store.watchers.append(tell)
        return partial(self._store.watchers.remove, tell)

    async def request(self, method, path, *, user, query=None, content_type=JSON, body=None):
        """Answer one request; ``body`` is bytes. Raises OSError where a client would get no answer."""
        await asyncio.sleep(self.latency() if self.latency else 0)
        if self.unreachable:
            raise ConnectionRefusedError("connection refused")
        request, warnings = None, []
        try:
            request = self._route(method, path, user, query or {}, content_type, body)
            if request is None:
                return ApiAnswer(200, self._read_page(path), [])
            warnings = request.warnings
            code, data = await self._answer(request)
        except ApiError as error:
            code, data = error.code, orjson.dumps(error.to_status())
        if self.after_request and request is not None:
            self.after_request(request)
        return ApiAnswer(code, data, list(dict.fromkeys(warnings)))

    # Direct access: without admission, validation, faults and journal

    @property
    def version(self):
        """The latest resource version."""
        return self._store.version

    def get(self, kind, namespace, name):
        """A copy of the object, or None."""
        found = self._store.find(Key(kind, namespace or "", name))
        return found and found.copy_body()

    def list(self, kind, namespace=None, labels=None):
        """Copies of the objects that have these labels."""
        selector = {"matchLabels": labels or {}}
        found = self._store.select(kind, namespace)
        return [one.copy_body() for one in found if matches_labels(selector, one.meta.get("labels", {}))]

    def peek(self, kind, namespace, name):
        """The stored object itself, without ``managedFields``, or None. It never changes, and nobody may change it."""
        found = self._store.find(Key(kind, namespace or "", name))
        return found and found.body

    def peek_all(self, kind, namespace=None):
        return [one.body for one in self._store.select(kind, namespace)]

    def put(self, body, *, manager="test"):
        """Store an object as it is, with its status, and add defaults, missing metadata and its namespace."""
        kind = self.kinds[body["kind"]]
        body = decode(kind, {"apiVersion": kind.api_version, **copy_value(body)}, {}, [])
        meta = body["metadata"]
        if kind.namespaced and self._store.find_namespace(meta["namespace"]) is None:
            self.put({"kind": "Namespace", "metadata": {"name": meta["namespace"]}})
        old = self._store.find(Key(kind.name, meta.get("namespace", ""), meta["name"]))
        if old and meta.get("uid", old.meta["uid"]) != old.meta["uid"]:
            self._store.remove(old)
            old = None
        return self._put(kind, body, old, manager).copy_body()

    def merge(self, kind, namespace, name, patch, *, manager="test"):
        """Change any part of an object by a merge patch, such as a status. Raises KeyError if there is none."""
        old = self._store.by_kind[kind][Key(kind, namespace or "", name)]
        body = decode(self.kinds[kind], merge_patch(old.body, copy_value(patch)), old.body, [])
        self._put(self.kinds[kind], body, old, manager)

    def delete(self, kind, namespace, name, *, force=False, gracefully=False):
        """Delete an object if it is there; a pod gets time only ``gracefully``. ``force``: in spite of finalizers."""
        if old := self._store.find(Key(kind, namespace or "", name)):
            if force:
                self._store.remove(old)
            else:
                self._writer.delete(old, {} if gracefully else {"gracePeriodSeconds": 0})
            self._let_controllers_run()

    def serve(self, api_version, kind):
        """Serve another project's kind, such as cert-manager's Certificate, without a schema."""
        served = self.kinds[kind] = ServedKind(api_version, kind)
        self._routes[api_version, served.plural] = served

    def run_controllers(self):
        """Collect garbage and empty namespaces now; for those who turned ``runs_controllers`` off."""
        self._controllers.run()

    def snapshot(self):
        return self._store.snapshot()

    def restore(self, snapshot, *, bump=0):
        """Restore etcd: versions go back, unless ``bump`` raises the counter. Watchers aren't told."""
        self._store.restore(snapshot._replace(version=snapshot.version + bump))
        self._lister.forget_pages()
        self._controllers.start_again()
        self._let_controllers_run()

    def _put(self, kind, body, old, manager):
        time, before = self._writer.make_timestamp(), old.body if old else {}
        if old is None:
            meta = {"uid": self._writer.make_uid(), "creationTimestamp": time}
            if kind.has_generation:
                meta |= {"generation": 1}
            body = {**body, "metadata": meta | body["metadata"]}
            if kind.name == "Namespace":
                body = built_in.complete_new(kind, body, None) | body
        else:
            kept = ("uid", "creationTimestamp", "generation", "deletionTimestamp", "deletionGracePeriodSeconds")
            meta = {name: old.meta[name] for name in kept if name in old.meta} | body["metadata"]
            meta["resourceVersion"] = old.meta["resourceVersion"]
            if kind.has_generation and has_new_generation(body, before):
                meta["generation"] = max(meta["generation"], old.meta["generation"] + 1)
            body = {**body, "metadata": meta}
            if is_same(body, before):
                return old
        writer = ownership.FieldManager("Update", manager)
        owners = ownership.record_update(kind.schema, old.owners if old else {}, before, body, writer, time)
        stored = self._writer.save(StoredObject(body, owners), old)
        self._let_controllers_run()
        return stored

    # Requests

    def _route(self, method, path, user, query, content_type, body):
        """The request for an object or a list; None for another page."""
        root, *parts = path[1:].split("/")
        length = {"api": 1, "apis": 2}.get(root)
        if length is None or len(parts) <= length or path in self.pages:
            return None
        version, parts, namespace = "/".join(parts[:length]), parts[length:], ""
        if parts[0] == "namespaces" and len(parts) > 2 and parts[2] != "status":
            namespace, parts = parts[1], parts[2:]
        plural, name, subresource = (*parts, "", "")[:3]
        kind = self._routes.get((version, plural))
        if kind is None or (subresource and not (subresource == "status" and kind.has_status)):
            return None
        body = orjson.loads(body) if body else None
        verb = "apply" if content_type == APPLY_PATCH else _VERBS.get(method) or ("get" if name else "list")
        if verb == "create":
            name = (body.get("metadata") or {}).get("name", "")
        elif verb == "delete" and (not name or "dryRun" in query or "dryRun" in (body or {})):
            raise NotImplementedError("the double deletes no collections, and has no dry run of a deletion")
        return ApiRequest(verb, kind, Key(kind.name, namespace, name), user, body, query, subresource, content_type)

    def _read_page(self, path):
        if path in self.pages:
            return self.pages[path].encode()
        if (page := describe_api(self.kinds, path)) is None:
            raise ApiError(404, "NotFound", "the server could not find the requested resource")
        return orjson.dumps(page)

    async def _answer(self, request):
        is_review = request.kind.group == "authorization.k8s.io"
        if is_review or request.is_dry_run or request.verb in ("get", "list"):
            if self.before_read:
                await _call_hook(self.before_read, request)
            if is_review:
                return 201, self._review_access(request)
            self._authorize(request)
            return await self._write(request) if request.is_dry_run else (200, self._read(request))
        if self.before_write:
            await _call_hook(self.before_write, request)
        try:
            self._authorize(request)
            answer = await self._write(request)
        except ApiError as error:
            self._note(request, request.key, False, error.code)
            answer = error.code, orjson.dumps(error.to_status())
        entry = self.journal[-1]
        self._let_controllers_run()
        if self.after_write:
            await _call_hook(self.after_write, entry)
        return answer

    def _read(self, request):
        if request.verb == "list":
            return self._lister.list_page(request)
        if (found := self._store.find(request.key)) is None:
            raise refuse_as_missing(request.kind, request.key.name)
        return found.encode()

    async def _write(self, request):
        """Like etcd's transaction, it begins again if the object has changed while a webhook was asked."""
        store, writer, admission = self._store, self._writer, self._admission
        while True:
            old = None if request.verb == "create" else store.find(request.key)
            if request.verb == "delete":
                writer.check_deletion(request, old)
                new = await admission.mutate(self.webhooks, request, None, old)
            else:
                new = await admission.mutate(self.webhooks, request, writer.propose(request, old), old)
                new = self.claims.admit(request, writer.complete(request, new, old), old)
            await admission.validate(self.webhooks, request, new, old)
            if request.verb == "create" or store.find(request.key) is old:
                break
        version, code = store.version, 200 if old else 201
        stored = writer.commit(request, new, old) if new else writer.delete(old, request.body or {})
        if not request.is_dry_run:
            self._note(request, (new or old).key, store.version != version, code)
        return code, stored.encode() if stored else b'{"apiVersion":"v1","kind":"Status","status":"Success"}'

    def _note(self, request, key, changed, code):
        facts = (request.username, request.verb, key, changed, request.subresource, code, request.body)
        self.journal.append(JournalEntry(self._now(), *facts))

    def _authorize(self, request):
        if self.allows is None:
            return
        kind, key, verb = request.kind, request.key, "patch" if request.verb == "apply" else request.verb
        attributes = {"verb": verb, "group": kind.group, "resource": kind.plural, "subresource": request.subresource}
        if not self.allows(request.user, attributes | {"namespace": key.namespace, "name": key.name}):
            why = f'User "{request.username}" cannot {verb} resource "{kind.plural}" in the namespace "{key.namespace}"'
            raise ApiError(403, "Forbidden", f"{kind.resource} is forbidden: {why}")

    def _review_access(self, request):
        spec = request.body["spec"]
        user = {"username": spec["user"], "groups": spec.get("groups", [])} if "user" in spec else request.user
        attributes = dict.fromkeys(("group", "subresource", "namespace", "name"), "") | spec["resourceAttributes"]
        allowed = self.allows is None or bool(self.allows(user, attributes))
        return orjson.dumps({**request.body, "status": {"allowed": allowed}})

    # Controllers

    def _let_controllers_run(self):
        if self.runs_controllers:
            self._controllers.run()

    def _delete_as(self, user, old, policy):
        # The namespace's controller deletes collections, and such a request has no name.
        key = Key(old.key.kind, old.key.namespace, "") if user == NAMESPACE_CONTROLLER else old.key
        request = ApiRequest("delete", self.kinds[key.kind], key, _describe_user(user), {"propagationPolicy": policy})
        asked = (self._admission.find_webhooks(which, request, None, old) for which in ("Mutating", "Validating"))
        if any(one.get("failurePolicy") != "Ignore" for webhooks in asked for one in webhooks):
            raise NotImplementedError(
                "the double's controllers ask no webhook before they delete, and this one insists"
            )
        try:
            self._admission.check_policies(request, None, old)
        except ApiError as error:
            self._note(request, old.key, False, error.code)
            return False
        self._note(request, old.key, self._writer.delete(old, request.body) is not old, 200)
        return True

    def _update_as(self, user, new, old):
        time, writer = self._writer.make_timestamp(), ownership.FieldManager("Update", "kube-controller-manager")
        kind = self.kinds[old.key.kind]
        owners = old.owners and ownership.record_update(kind.schema, old.owners, old.body, new.body, writer, time)
        self._writer.save(StoredObject(new.body, owners), old)
        self._note(ApiRequest("patch", kind, old.key, _describe_user(user)), old.key, True, 200)


async def _call_hook(hook, argument):
    if inspect.isawaitable(result := hook(argument)):
        await result


def _describe_user(name, groups=()):
    if name.startswith("system:serviceaccount:"):
        groups = (*groups, "system:serviceaccounts", f"system:serviceaccounts:{name.split(':')[2]}")
    return {"username": name, "groups": [*groups, "system:authenticated"]}


@cache
def _install():
    """etcd after the chart's installation, as far as the API server acts on it."""
    kind, objects = load_kinds()["Namespace"], []
    namespaces = (
        built_in.complete_new(kind, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}, None)
        for name in ("default", "kube-system", chart.NAMESPACE)
    )
    for number, body in enumerate((*namespaces, *chart.load_crds(), *chart.load_admission_objects()), 1):
        meta = {"uid": f"00000000-0000-4000-8000-{number:012}", "resourceVersion": str(number), "generation": 1}
        meta |= {"creationTimestamp": _INSTALLED.strftime("%Y-%m-%dT%H:%M:%SZ")}
        meta = omit(meta, "generation") if body["kind"] == "Namespace" else meta
        objects.append(StoredObject({**body, "metadata": body["metadata"] | meta}, {}))
    return EtcdSnapshot(len(objects), tuple(objects))
