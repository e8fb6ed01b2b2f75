"""Sorts the writes of a release by their formats, and keeps a few that together have every field that was written."""

import base64
import json
import re
import zlib
from collections import defaultdict

from sluice.api.objects import KINDS

_FIELD = re.compile(r"[a-z][a-zA-Z_]*")
"""Other keys are data, such as topic ids and partition numbers."""
_CHOICE = re.compile(r"[A-Z][a-z]+([A-Z][a-z]+)*")
_DISTINCT = ("state", "fact", "stage", "kind")
"""Fields that tell the entries of a format apart. Each of their values gets its own samples of the other fields."""
_PACKED = {"topics": zlib.decompress, "plan.json": bytes, "pace.json": bytes, "options.json": bytes}
"""The keys of Secrets and ConfigMaps that contain JSON, each with the function that unpacks it."""
_ANNOTATIONS = (
    *("approved-by", "glass-broken-by", "steered-by", "released-by"),
    *("before-window", "login", "rotations", "previous"),
)


def select_samples(writes):
    """The chosen samples, each with its ``format``, its ``key`` and the ``stored`` value."""
    by_format = defaultdict(dict)
    for write in writes:
        for format_, key, stored in _sort_write(*write):
            features = frozenset(_list_features(stored, format_))
            by_format[format_].setdefault(features, {"format": format_, "key": key, "stored": stored})
    return [sample for format_ in sorted(by_format) for sample in _cover_features(by_format[format_])]


def _cover_features(samples):
    missing = frozenset().union(*samples)
    while missing:
        best = max(samples, key=lambda features: len(features & missing))
        missing -= best
        yield samples[best]


def _list_features(stored, path):
    if isinstance(stored, dict):
        path += "".join(f"[{stored[name]}]" for name in _DISTINCT if isinstance(stored.get(name), str))
        for name, value in stored.items():
            # Reasons are too many, and a condition has the same fields with each of them.
            if name != "conditions":
                yield from _list_features(value, f"{path}.{name if _FIELD.fullmatch(name) else '*'}")
    elif isinstance(stored, list):
        for value in stored:
            yield from _list_features(value, f"{path}[]")
    elif isinstance(stored, str) and path == "position":
        yield from re.findall(r"(?:^|;|\|)([a-z]+[=,]?[a-z]*)", stored.partition(";eg=")[0])
        yield str(";eg=" in stored)
    elif isinstance(stored, str):
        yield f"{path}={stored if _CHOICE.fullmatch(stored) else bool(stored)}"
    else:
        yield f"{path}={stored and True}"


def _sort_write(place, key, data):
    """The samples in one write. A write of an unknown place is an error, so that no new format is overlooked."""
    match place:
        case "kubernetes":
            yield from _sort_object(json.loads(data))
        case "offsets":
            yield from _sort_offset(key, json.loads(data)[1])
        case "sealed":
            yield f"archive's {key.partition('/')[0]}", key, json.loads(data)
        case "sluice-replay-ledger":
            yield _name_ledger_format(key, json.loads(data)), key, json.loads(data)
        case "sluice-restore":
            yield from _sort_restore_record(key, data)
        case "sluice-group-snapshots":
            yield "snapshot", key, json.loads(data)
        case "sluice-replay-audit":
            yield "audit entry", key, json.loads(data)
        case "sluice-standby-offsets":
            yield "offset map", key, json.loads(data)
        case "sluice-probe":
            pass  # nothing reads a probe's record after its measurement
        case _:
            raise LookupError(f"add the format of {key} in {place} to the samples")


def _name_ledger_format(key, stored):
    if "plan" in stored:
        return "replay's entry"
    if "rewind" in stored:
        return "Rewind's entry"
    return {"snapshot": "snapshot", "trimming": "trimming rule"}[key.partition(":")[0]]


def _sort_offset(key, metadata):
    if metadata.startswith("r="):
        yield "position", key, metadata


def _sort_restore_record(key, data):
    if key == "standby":
        yield "standby's record", key, json.loads(zlib.decompress(data))
    elif key.startswith("erased/"):
        yield "remaining key", key, json.loads(data)
    elif "/" in key:  # the other records only list these parts
        yield "restore's record", key, json.loads(data)


def _sort_object(body):
    kind, name = body["kind"], body["metadata"]["name"]
    if kind in KINDS:
        yield f"{kind}'s spec", name, body["spec"]
        if body.get("status"):
            yield f"{kind}'s status", name, body["status"]
    for annotation in _ANNOTATIONS:
        if text := body["metadata"].get("annotations", {}).get(f"sluice.dev/{annotation}"):
            yield f"annotation {annotation}", name, json.loads(text)
    files = {
        key: base64.b64decode(text) if kind == "Secret" else text.encode() for key, text in body.get("data", {}).items()
    }
    if "initial-controllers" in files:
        yield "identity", name, {key: data.decode() for key, data in files.items()}
    for key in _PACKED.keys() & files.keys():
        stored = json.loads(_PACKED[key](files[key]))
        is_of_writer = key == "plan.json" and "routes" not in stored
        yield f"{'writer' if is_of_writer or key == 'topics' else 'worker'}'s {key}", name, stored
