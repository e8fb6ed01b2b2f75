"""The spec fields of all CRDs, and a subject that records which of them a history sets."""

from fnmatch import fnmatchcase
from functools import cache

from pydantic import ValidationError

from harness.simulation.kubernetes.kinds import load_kinds
from harness.simulation.subject import Subject
from sluice.api.objects import KINDS

_OF_PODS_VOLUMES_AND_SERVICES = (
    "*.template.*",
    *(f"MessagingCluster.nodePools.{name}" for name in ("resources.*", "storage.*", "terminationGracePeriodSeconds")),
    *(f"MessagingCluster.listeners.{name}" for name in ("nodePorts", "annotations", "loadBalancer*")),
    "MessagingCluster.listeners.externalTrafficPolicy",
)
"""Sluice passes these on to Kubernetes. Tests of the manifests and scenarios show that, so they aren't counted here."""
_GROW_TO = "MessagingCluster.nodePools.storage.growTo"
"""Counted, unlike the other fields of ``storage``, because Sluice's own decisions depend on it."""


def matches(field, patterns):
    return any(fnmatchcase(field, pattern) for pattern in patterns)


def find_spec_schema(kind):
    return load_kinds()[kind].schema.properties["spec"]


@cache
def list_fields():
    """The schema of each field that has no fields of its own, by a path such as ``User.acls.host``."""
    fields = {path: schema for kind in KINDS for path, schema in _walk_schema(find_spec_schema(kind), kind)}
    passed_on = {path for path in fields if matches(path, _OF_PODS_VOLUMES_AND_SERVICES)} - {_GROW_TO}
    return {path: schema for path, schema in fields.items() if path not in passed_on}


@cache
def list_enum_values():
    """Each value of each field that is an enum, such as ``Topic.delivery=AtMostOnce``."""
    return [f"{path}={value}" for path, schema in list_fields().items() for value in schema.source.get("enum", ())]


def _walk_schema(schema, path):
    if schema.items:
        yield from _walk_schema(schema.items, path)
    elif schema.properties:
        for name, inner in schema.properties.items():
            yield from _walk_schema(inner, f"{path}.{name}")
    else:
        yield path, schema


def _walk_value(value, path):
    if isinstance(value, list) and value:
        for item in value:
            yield from _walk_value(item, path)
    elif path in list_fields():
        yield path, value
    elif isinstance(value, dict):
        for name, inner in value.items():
            yield from _walk_value(inner, f"{path}.{name}")


class FieldRecorder(Subject):
    """``fields`` have had a value other than their default, in an object that the API server accepted."""

    name = "field_recorder"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.fields = set()
        self.enum_values = set()
        self._seen = set()

    def prepare(self):
        self._watch(self.simulation)
        self.simulation.after_new_region.append(self._watch)

    def _watch(self, region):
        region.kubernetes.watch(lambda _, body: self._record(region, body), set(KINDS))

    def _record(self, region, body):
        kind, version = body["kind"], (region.label, body["metadata"]["uid"], body["metadata"]["generation"])
        if version in self._seen:
            return
        self._seen.add(version)
        try:
            spec = KINDS[kind].spec.model_validate(body["spec"])
        except ValidationError:  # the operator acts on no field of such an object
            return
        self.fields.update(path for path, _ in _walk_value(spec.dump_non_defaults(), kind))
        values = _walk_value(spec.manifest(), kind)
        self.enum_values.update(f"{path}={value}" for path, value in values if "enum" in list_fields()[path].source)
