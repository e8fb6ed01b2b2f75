"""A user's kubectl: the same requests, through admission."""

from typing import Any, NamedTuple

import orjson

from harness.simulation.kubernetes.requests import APPLY_PATCH, JSON, JSON_PATCH, MERGE_PATCH
from harness.simulation.kubernetes.values import copy_value, encode, is_same, omit

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


class KubectlResult(NamedTuple):
    body: dict[str, Any]
    warnings: list[str]


class KubectlError(Exception):
    """The API server refused, or didn't answer (``code`` 0). The text is its message."""

    def __init__(self, code, reason, message, warnings=()):
        super().__init__(message)
        self.code, self.reason, self.warnings = code, reason, list(warnings)


class Kubectl:
    """``send`` is ``ApiServer.request`` for one user. Each command returns a KubectlResult or raises KubectlError."""

    def __init__(self, send, kinds):
        self._send, self._kinds = send, kinds

    async def create(self, body, *, manager="kubectl-create", dry_run=False):
        body = {**body, "metadata": omit(body["metadata"], "resourceVersion")}
        path = self._make_path(body["kind"], body["metadata"].get("namespace"))
        return await self._ask("POST", path, body, JSON, _make_query(manager, dry_run, fieldValidation="Strict"))

    async def apply(self, body, *, server_side=False, force=False, manager=None, dry_run=False):
        """Apply a manifest. Without ``server_side`` it is merged with the object and with what was applied last."""
        path = self._make_path(body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"])
        if server_side:
            query = _make_query(manager or "kubectl", dry_run, fieldValidation="Strict", force=str(force).lower())
            return await self._ask("PATCH", path, body, APPLY_PATCH, query)
        manager, wanted = manager or "kubectl-client-side-apply", copy_value(body)
        annotations = wanted["metadata"]["annotations"] = omit(
            wanted["metadata"].get("annotations") or {}, LAST_APPLIED
        )
        annotations[LAST_APPLIED] = encode(wanted).decode() + "\n"
        try:
            current = (await self._ask("GET", path, None, JSON, {})).body
        except KubectlError as error:
            if error.code != 404:
                raise
            return await self.create(wanted, manager=manager, dry_run=dry_run)
        last = orjson.loads(current["metadata"].get("annotations", {}).get(LAST_APPLIED, "{}"))
        if not (patch := _make_three_way_patch(last, wanted, current)):
            return KubectlResult(current, [])
        return await self._ask(
            "PATCH", path, patch, MERGE_PATCH, _make_query(manager, dry_run, fieldValidation="Strict")
        )

    async def replace(self, body, *, manager="kubectl-replace", dry_run=False):
        path = self._make_path(body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"])
        if "resourceVersion" not in body["metadata"]:
            version = (await self._ask("GET", path, None, JSON, {})).body["metadata"]["resourceVersion"]
            body = {**body, "metadata": {**body["metadata"], "resourceVersion": version}}
        return await self._ask("PUT", path, body, JSON, _make_query(manager, dry_run, fieldValidation="Strict"))

    async def patch(self, kind, namespace, name, patch, *, subresource="", manager="kubectl-patch", dry_run=False):
        """A merge patch, or a JSON patch if it is a list."""
        path = self._make_path(kind, namespace, name) + (f"/{subresource}" if subresource else "")
        content_type = JSON_PATCH if isinstance(patch, list) else MERGE_PATCH
        return await self._ask("PATCH", path, patch, content_type, _make_query(manager, dry_run))

    async def annotate(self, kind, namespace, name, annotations):
        """Set annotations, as with ``--overwrite``; None removes one."""
        patch = {"metadata": {"annotations": annotations}}
        return await self.patch(kind, namespace, name, patch, manager="kubectl-annotate")

    async def delete(self, kind, namespace, name, *, cascade="background"):
        """Delete without waiting; ``cascade`` may also be ``foreground`` or ``orphan``."""
        options = {"propagationPolicy": cascade.capitalize()}
        return await self._ask("DELETE", self._make_path(kind, namespace, name), options, JSON, {})

    def _make_path(self, kind, namespace, name=""):
        return self._kinds[kind].make_path(namespace or "default", name)

    async def _ask(self, method, path, body, content_type, query):
        data = None if body is None else orjson.dumps(body)
        try:
            answer = await self._send(method, path, query=query, content_type=content_type, body=data)
        except OSError as error:
            raise KubectlError(0, "Unreachable", f"Unable to connect to the server: {error}") from error
        result = orjson.loads(answer.data)
        if answer.code >= 300:
            raise KubectlError(answer.code, result.get("reason", ""), result["message"], answer.warnings)
        return KubectlResult(result, answer.warnings)


def _make_query(manager, dry_run, **more):
    return {"fieldManager": manager, **more, **({"dryRun": "All"} if dry_run else {})}


def _make_three_way_patch(last, wanted, current):
    """A merge patch that removes what is no longer applied, and sets what differs from the object."""
    patch = {name: None for name in last if name not in wanted}
    for name, value in wanted.items():
        previous, present = last.get(name), current.get(name)
        if value is None:
            if name not in last or previous is not None:
                patch[name] = None
        elif type(value) is dict and type(present) is dict:
            if inner := _make_three_way_patch(previous if type(previous) is dict else {}, value, present):
                patch[name] = inner
        elif not is_same(value, present):
            patch[name] = value
    return patch
