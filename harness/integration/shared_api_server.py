"""An API server that tests share. A test's cluster-scoped objects are deleted before the next test starts.

The API server's audit log says which kinds a test has written, also if it has deleted the objects again. So the many
tests that write none cost no request.
"""

import json
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from harness.integration.served_crds import make_crds
from harness.local_kubernetes.embedded import control_plane
from harness.local_kubernetes.embedded.api import Api, ApiError, Body
from harness.waiting import wait_until

_ADMISSION: Final = "admissionregistration.k8s.io"
_POLICIES: Final = "validatingadmissionpolicies"
_BINDINGS: Final = "validatingadmissionpolicybindings"
_CRDS: Final = "customresourcedefinitions"
_GROUPS: Final = {
    _BINDINGS: _ADMISSION,
    _POLICIES: _ADMISSION,
    "validatingwebhookconfigurations": _ADMISSION,
    "mutatingwebhookconfigurations": _ADMISSION,
    "clusterrolebindings": "rbac.authorization.k8s.io",
    "clusterroles": "rbac.authorization.k8s.io",
    "storageclasses": "storage.k8s.io",
    "priorityclasses": "scheduling.k8s.io",
    "persistentvolumes": "",
    "nodes": "",
    _CRDS: "apiextensions.k8s.io",
}
"""The resources that are removed, with their API groups."""
_servers: dict[Path, SharedApiServer] = {}


def path_of(resource: str) -> str:
    """The path of one of these resources."""
    return f"/apis/{_GROUPS[resource]}/v1/{resource}" if _GROUPS[resource] else f"/api/v1/{resource}"


class SharedApiServer:
    """Knows what an API server had at its start. That stays, and so do Sluice's CRDs."""

    def __init__(self, kubeconfig: Path, audit_log: Path) -> None:
        self._api, self._audit_log, self._read_bytes = Api(kubeconfig), audit_log, 0
        self._crds = {body["metadata"]["name"]: body for body in make_crds()}
        self._lasting = {resource: self._list_names(resource) for resource in _GROUPS}
        self._lasting[_CRDS] |= self._crds.keys()

    def clean_up(self) -> None:
        """Remove what was made since the last call, and wait until admission acts on it no more.

        Raises AssertionError if a CRD of Sluice's was left changed, which is put right first.
        """
        written = self._read_written_resources()
        if not written:
            return
        for resource in written:
            self._remove_new_objects(resource)
        admitting = {resource for resource in written if _GROUPS[resource] == _ADMISSION}
        for resource in {_POLICIES if one == _BINDINGS else one for one in admitting}:
            self.wait_for_admission(resource)
        if "storageclasses" in written:
            wait_until(self._has_no_default_class, "admission knows no default StorageClass")
        changed = self._restore_crds() if _CRDS in written else []
        self._read_written_resources()  # these were our own
        assert not changed, f"the test has left CRDs changed on the API server that others share: {changed}"

    def _read_written_resources(self) -> set[str]:
        with self._audit_log.open("rb") as log:
            log.seek(self._read_bytes)
            lines = [line for line in log if line.endswith(b"\n")]
        self._read_bytes += sum(map(len, lines))
        return {json.loads(line)["objectRef"]["resource"] for line in lines}

    def _list(self, resource: str) -> list[Body]:
        return self._api.get(path_of(resource)).get("items") or []  # Kubernetes 1.30 may leave an empty list out

    def _list_names(self, resource: str) -> set[str]:
        return {body["metadata"]["name"] for body in self._list(resource)}

    def _remove_new_objects(self, resource: str) -> None:
        names = self._list_names(resource) - self._lasting[resource]
        for name in names:
            if resource == "persistentvolumes":  # no controller runs that would take its finalizer off
                self._api.patch(f"{path_of(resource)}/{name}", {"metadata": {"finalizers": None}})
            self._api.delete(f"{path_of(resource)}/{name}")
        if names:
            wait_until(lambda: names.isdisjoint(self._list_names(resource)), f"{resource} are gone: {names}")

    def wait_for_admission(self, resource: str) -> None:
        """Wait until admission knows all changes so far of policies and their bindings, or of one kind of webhooks.

        It compiles policies only once a second. But it learns of each kind's changes in order: so it knows them all
        once a new object refuses a request.
        """
        name = f"marker-{uuid.uuid4().hex}"
        markers = _make_markers(resource, name)
        for marked, body in markers.items():
            self._api.create(path_of(marked), {"metadata": {"name": name}, **body})
        wait_until(partial(self._is_refused_by, name), f"admission knows the newest of the {resource}")
        for marked in markers:
            self._api.delete(f"{path_of(marked)}/{name}")

    def _is_refused_by(self, marker: str) -> bool:
        body = {"metadata": {"name": "trial", "labels": {"marker": marker}}}
        try:
            self._api.try_out("/api/v1/namespaces/default/configmaps", body)
        except ApiError as error:
            if marker not in str(error):
                raise
            return True
        return False

    def _has_no_default_class(self) -> bool:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        path = "/api/v1/namespaces/default/persistentvolumeclaims"
        return "storageClassName" not in self._api.try_out(path, {"metadata": {"name": "trial"}, "spec": spec})["spec"]

    def _restore_crds(self) -> list[str]:
        """Give each CRD the schema and columns of the models; the names of those that had others."""
        changed = []
        for found in self._list(_CRDS):
            name = found["metadata"]["name"]
            versions = self._crds[name]["spec"]["versions"]
            if _describe_versions(found["spec"]["versions"]) != _describe_versions(versions):
                self._api.patch(f"{path_of(_CRDS)}/{name}", {"spec": {"versions": versions}})
                changed.append(name)
        return changed


def _describe_versions(versions: list[Body]) -> list[object]:
    return [(one["name"], one["schema"], [c["name"] for c in one["additionalPrinterColumns"]]) for one in versions]


def _make_markers(resource: str, name: str) -> dict[str, Body]:
    """Objects, by their resources, that refuse ConfigMaps with the label ``marker: name`` and nothing else."""
    rules = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}]
    selector = {"matchLabels": {"marker": name}}
    if resource == _POLICIES:
        constraints = {"resourceRules": rules, "objectSelector": selector}
        return {
            resource: {"spec": {"matchConstraints": constraints, "validations": [{"expression": "false"}]}},
            _BINDINGS: {"spec": {"policyName": name, "validationActions": ["Deny"]}},
        }
    webhook = {
        "name": f"{name}.sluice.dev",
        "rules": rules,
        "objectSelector": selector,
        "clientConfig": {"service": {"namespace": "default", "name": name}},  # there is none, so nothing is called
        "failurePolicy": "Fail",
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    return {resource: {"webhooks": [webhook]}}


@contextmanager
def start_shared_api_server(folder: Path, program: Path | None = None, flags: Sequence[str] = ()) -> Iterator[Path]:
    """As ``control_plane.start``, for an API server that is cleaned up after each test; its kubeconfig."""
    policy, log = folder / "audit-policy.json", folder / "audit.log"
    writes = {
        "level": "Metadata",
        "verbs": ["create", "update", "patch", "delete", "deletecollection"],
        "resources": [{"group": group, "resources": [resource]} for resource, group in _GROUPS.items()],
        "omitStages": ["ResponseComplete"],  # the line of a request is there before its answer
    }
    rules = [{"level": "None", "users": ["system:apiserver"]}, writes]
    policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules}))
    log.touch()
    audit_flags = [f"--audit-policy-file={policy}", f"--audit-log-path={log}"]
    with control_plane.start(folder, program, [*audit_flags, *flags]) as running:
        _servers[running.kubeconfig] = SharedApiServer(running.kubeconfig, log)
        try:
            yield running.kubeconfig
        finally:
            del _servers[running.kubeconfig]


def clean_up_api_servers() -> None:
    """Clean up those that run."""
    for server in _servers.values():
        server.clean_up()


def wait_for_webhooks(which: str) -> None:
    """Wait until those that run act on the present ``Mutating`` or ``Validating`` webhooks, and on no others."""
    for server in _servers.values():
        server.wait_for_admission(f"{which.lower()}webhookconfigurations")
