"""Serves lists of objects, with selectors and pagination, and the API server's version, discovery and schemas."""

import re

import orjson

from harness.simulation.kubernetes.errors import ApiError
from harness.simulation.kubernetes.values import matches_labels

_VERSION = {"major": "1", "minor": "34", "gitVersion": "v1.34.3"}
_TERM = re.compile(r"\s*(!?)([\w./-]+)\s*(?:(==?|!=)\s*([\w.-]*)|\s(in|notin)\s*\(([^)]*)\))?\s*(?:,|$)")


class ObjectLister:
    def __init__(self, store):
        self._store = store
        self._rests = {}
        self._tokens = 0

    def forget_pages(self):
        self._rests.clear()

    def list_page(self, request):
        """One page of a list. All its pages show the same moment."""
        kind, query = request.kind, request.query
        if unknown := query.keys() & {"watch", "resourceVersion"}:
            raise NotImplementedError(f"the double lists without {sorted(unknown)}")
        if token := query.get("continue"):
            if token not in self._rests:
                raise ApiError(410, "Expired", "The provided continue parameter is too old")
            version, found = self._rests[token]
        else:
            version, found = self._store.version, self._store.select(kind.name, request.key.namespace)
            if text := query.get("labelSelector"):
                selector = _parse_selector(text)
                found = [one for one in found if matches_labels(selector, one.meta.get("labels", {}))]
            for term in filter(None, query.get("fieldSelector", "").split(",")):
                path, _, value = term.partition("=")
                if (kind.name, path) != ("Event", "regarding.uid"):
                    raise NotImplementedError(f"the double doesn't select {kind.plural} by {path}")
                found = [one for one in found if one.body["regarding"].get("uid") == value]
        meta, limit = {"resourceVersion": str(version)}, int(query.get("limit", 0)) or len(found)
        if len(found) > limit:
            self._tokens += 1
            meta["continue"] = str(self._tokens)
            self._rests[meta["continue"]] = version, found[limit:]
        items = [orjson.Fragment(one.encode()) for one in found[:limit]]
        return orjson.dumps(
            {"apiVersion": kind.api_version, "kind": f"{kind.name}List", "metadata": meta, "items": items}
        )


def describe_api(kinds, path):
    """The version, the kinds of a group or their schemas; None for another path."""
    if path == "/version":
        return _VERSION
    version = path.removeprefix("/openapi/v3").removeprefix("/apis/").removeprefix("/api/")
    served = [kind for kind in kinds.values() if kind.api_version == version]
    if not served:
        return None
    if path.startswith("/openapi/"):
        schemas = {}
        for kind in served:
            names = {"group": kind.group, "version": kind.version, "kind": kind.name}
            schemas[kind.name] = {**kind.schema.source, "x-kubernetes-group-version-kind": [names]}
        return {"components": {"schemas": schemas}}
    resources = [{"name": kind.plural, "kind": kind.name, "namespaced": kind.namespaced} for kind in served]
    return {"kind": "APIResourceList", "groupVersion": version, "resources": resources}


def _parse_selector(text):
    terms, at = [], 0
    while at < len(text):
        found = _TERM.match(text, at)
        if found is None:
            raise ApiError(400, "BadRequest", f"unable to parse requirement: {text[at:]}")
        absent, key, comparison, value, membership, values = found.groups()
        if comparison or membership:
            operator = "NotIn" if comparison == "!=" or membership == "notin" else "In"
            allowed = [value] if comparison else [one.strip() for one in values.split(",")]
            terms.append({"key": key, "operator": operator, "values": allowed})
        else:
            terms.append({"key": key, "operator": "DoesNotExist" if absent else "Exists"})
        at = found.end()
    return {"matchExpressions": terms}
