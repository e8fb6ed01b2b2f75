"""The defaults and validation that Kubernetes has built in, for every object's metadata and for its own kinds."""

import base64
import binascii
import re

from harness.simulation.kubernetes.errors import ApiError, FieldError, quote
from harness.simulation.kubernetes.values import merge_patch, omit

_LABEL = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = rf"{_LABEL}(\.{_LABEL})*"
_WORD = r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_QUALIFIED, _LABEL_VALUE = re.compile(rf"({_SUBDOMAIN}/)?{_WORD}"), re.compile(rf"({_WORD})?")
_DATA_KEY = re.compile(r"(?!\.$|\.\.)[-._a-zA-Z0-9]{1,253}")
_ANY_NAME = (re.compile(_SUBDOMAIN), 253, "a lowercase RFC 1123 subdomain")
_NAMES = {
    "Namespace": (re.compile(_LABEL), 63, "a lowercase RFC 1123 label"),
    "StatefulSet": (re.compile(_LABEL), 63, "a lowercase RFC 1123 label"),
    "Service": (re.compile(rf"(?=[a-z]){_LABEL}"), 63, "a DNS-1035 label"),
    "Job": (_ANY_NAME[0], 63, _ANY_NAME[2]),
    **dict.fromkeys(("Role", "RoleBinding"), (re.compile(r"[^/%]+"), 253, "a segment of a path")),
}
_METADATA = {"name", "generateName", "namespace", "uid", "resourceVersion", "generation", "creationTimestamp", "labels"}
_METADATA |= {"annotations", "finalizers", "ownerReferences", "deletionTimestamp", "deletionGracePeriodSeconds"}
_EMPTY = (None, {}, [], "")
_IMMUTABLE = {
    "Job": ("template", "selector", "completionMode", "podFailurePolicy", "backoffLimitPerIndex"),
    "StatefulSet": ("selector", "serviceName", "volumeClaimTemplates", "podManagementPolicy"),
    "Deployment": ("selector",),
    "DaemonSet": ("selector",),
    "PersistentVolumeClaim": ("accessModes",),
}


def decode_metadata(metadata, unknown):
    """Metadata as Go's struct keeps it: without empty and unknown fields."""
    unknown += [f"metadata.{name}" for name in metadata if name not in _METADATA and name != "managedFields"]
    result = {name: value for name, value in metadata.items() if name in _METADATA and value not in _EMPTY}
    for part in ("labels", "annotations"):
        if part in result:
            result[part] = _decode_strings(result[part], f"metadata.{part}")
    return result


def decode_built_in(kind, body):
    """An object of a built-in kind with the defaults that matter to Sluice."""
    body = {name: value for name, value in body.items() if value not in _EMPTY or name == "metadata"}
    if kind.name == "Secret":
        data = _decode_strings(body.get("data", {}), "data")
        try:
            data = {key: base64.b64encode(binascii.a2b_base64(v, strict_mode=True)).decode() for key, v in data.items()}
        except ValueError as error:
            raise ApiError(400, "BadRequest", f"illegal base64 data: {error}") from None
        for key, text in _decode_strings(body.pop("stringData", {}), "stringData").items():
            data[key] = base64.b64encode(text.encode()).decode()
        return {"type": "Opaque", **body, **({"data": data} if data else {})}
    if kind.name == "ConfigMap" and "data" in body:
        body["data"] = _decode_strings(body["data"], "data")
    elif kind.name == "Namespace" and "name" in body["metadata"]:
        return merge_patch(body, {"metadata": {"labels": {"kubernetes.io/metadata.name": body["metadata"]["name"]}}})
    elif kind.name == "Service":
        body["spec"] = {"type": "ClusterIP", **body.get("spec", {})}
    elif kind.name in ("StatefulSet", "Deployment"):
        body["spec"] = {"replicas": 1, **body.get("spec", {})}
    return body


def complete_new(kind, body, random):
    """A new object of a built-in kind with the fields that the API server fills in."""
    meta = body["metadata"]
    if kind.name == "Namespace":
        return decode_built_in(kind, body) | {"spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
    if kind.name in ("Pod", "PersistentVolumeClaim"):
        return {**body, "status": {"phase": "Pending"}}
    if kind.name == "Service" and "clusterIP" not in body["spec"]:
        body = merge_patch(body, {"spec": {"clusterIP": f"10.96.{random.randrange(256)}.{random.randrange(2, 255)}"}})
    elif kind.name == "Job":
        labels = {"controller-uid": meta["uid"], "job-name": meta.get("name", "")}
        labels |= {f"batch.kubernetes.io/{name}": value for name, value in labels.items()}
        selector = {"matchLabels": {"batch.kubernetes.io/controller-uid": meta["uid"]}}
        body = merge_patch(body, {"spec": {"selector": selector, "template": {"metadata": {"labels": labels}}}})
    return {**body, "status": {}} if kind.has_status else body


def validate_metadata(kind, meta, old):
    """The faults of an object's metadata; ``old`` is empty for a new object."""
    if not old:
        pattern, longest, words = _NAMES.get(kind.name, _ANY_NAME)
        if "name" not in meta:
            yield FieldError("metadata.name", "Required", "name or generateName is required")
        elif len(meta["name"]) > longest or not pattern.fullmatch(meta["name"]):
            yield FieldError("metadata.name", "Invalid", f"{quote(meta['name'])}: must be {words} of at most {longest}")
    else:
        for name in ("uid", "deletionTimestamp", "deletionGracePeriodSeconds"):
            if meta.get(name) != old.get(name):
                yield FieldError(f"metadata.{name}", "Invalid", f"{quote(meta.get(name))}: field is immutable")
        added = [name for name in meta.get("finalizers", ()) if name not in old.get("finalizers", ())]
        if added and "deletionTimestamp" in old:
            words = f"no new finalizers can be added if the object is being deleted, found new finalizers {added}"
            yield FieldError("metadata.finalizers", "Forbidden", words)
    if (labels := meta.get("labels", {})) != old.get("labels", {}):
        yield from _check_words("metadata.labels", labels, _QUALIFIED, "a qualified name")
        yield from _check_words("metadata.labels", labels.values(), _LABEL_VALUE, "a valid label of at most 63 bytes")
    if (annotations := meta.get("annotations", {})) != old.get("annotations", {}):
        yield from _check_words("metadata.annotations", map(str.lower, annotations), _QUALIFIED, "a qualified name")
        if sum(len(key) + len(value.encode()) for key, value in annotations.items()) > 262144:
            yield FieldError("metadata.annotations", "TooLong", "may not be more than 262144 bytes")
    yield from _check_words("metadata.finalizers", meta.get("finalizers", ()), _QUALIFIED, "a qualified name")
    references = meta.get("ownerReferences", ())
    for name in ("apiVersion", "kind", "name", "uid"):
        if not all(reference.get(name) for reference in references):
            yield FieldError(f"metadata.ownerReferences.{name}", "Invalid", f'"": {name} must not be empty')
    if sum(bool(reference.get("controller")) for reference in references) > 1:
        yield FieldError("metadata.ownerReferences", "Invalid", "Only one reference can have Controller set to true")


def validate_built_in(kind, body, old):
    """The faults of an object of a built-in kind; ``old`` is empty for a new one."""
    if kind.name in ("Secret", "ConfigMap"):
        yield from _validate_data(kind, body, old)
    elif kind.name == "Event" and len(body.get("note", "").encode()) > 1024:
        yield FieldError("message", "Invalid", '"": can have at most 1024 characters')
    elif old:
        spec, before = body.get("spec", {}), old.get("spec", {})
        for name in _IMMUTABLE.get(kind.name, ()):
            if spec.get(name) != before.get(name):
                yield FieldError(f"spec.{name}", "Invalid", "field is immutable")


def _validate_data(kind, body, old):
    data = body.get("data", {})
    for key in data:
        yield from _check_words(f"data[{key}]", [key], _DATA_KEY, "a valid config key")
    size = sum(map(len, data.values()))
    if (size * 3 // 4 if kind.name == "Secret" else size) > 2**20:
        yield FieldError("data", "TooLong", "may not be more than 1048576 bytes")
    if body.get("type") == "kubernetes.io/tls":
        yield from (FieldError(f"data[{key}]", "Required") for key in ("tls.crt", "tls.key") if key not in data)
    if old and body.get("type") != old.get("type"):
        yield FieldError("type", "Invalid", f"{quote(body.get('type'))}: field is immutable")
    if old.get("immutable"):
        for name in omit(old | body, "metadata", "type"):
            if body.get(name) != old.get(name):
                yield FieldError(name, "Forbidden", "field is immutable when `immutable` is set")


def _check_words(field, words, pattern, what):
    return (
        FieldError(field, "Invalid", f"{quote(word)}: must be {what}") for word in words if not pattern.fullmatch(word)
    )


def _decode_strings(values, path):
    if type(values) is not dict or any(value is not None and type(value) is not str for value in values.values()):
        raise ApiError(400, "BadRequest", f"json: cannot unmarshal {path} into a map of strings")
    return {key: value or "" for key, value in values.items()}
