"""The labels, annotations and VolumeAttributesClass that a pool's spec gives to its PersistentVolumeClaims.

A claim records which of its keys came from the spec. So a key that leaves the spec is removed, and the keys of other
tools are kept. ``managedFields`` wouldn't do, since backups don't keep them.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import status_of
from sluice.api.node_pool import NodePool, Storage
from sluice.api.reasons import Reason
from sluice.manifests import labels
from sluice.plan.cluster.storage.volumes import find_claim_condition
from sluice.plan.problem import Problem

ATTRIBUTES_CLASS: Final = "volumeAttributesClassName"
_PARTS: Final = ("labels", "annotations")
_RESERVED_PREFIXES: Final = (f"{GROUP}/", "pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/")
_RESERVED_LABELS: Final = (labels.NAME, labels.MANAGED_BY, labels.INSTANCE)
"""Sluice finds its claims by the first two. With the third, Argo CD would prune them."""
_WORD: Final = r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_DNS_LABEL: Final = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_KEY: Final = re.compile(rf"((?=[^/]{{1,253}}/){_DNS_LABEL}(\.{_DNS_LABEL})*/)?{_WORD}")
_LABEL_VALUE: Final = re.compile(rf"({_WORD})?")


def list_metadata_conflicts(pool: NodePool) -> Iterator[str]:
    """Messages on the labels and annotations of a pool's storage that Sluice doesn't put on claims."""
    for part in _PARTS:
        for key, value in (getattr(pool.storage, part) or {}).items():
            if (why := _explain_unusable(part, key, value)) is not None:
                yield f"node pool {pool.name} can't set {key} in storage.{part}, because {why}"


def plan_metadata(claim: Mapping[str, Any], storage: Storage) -> dict[str, dict[str, str | None]]:
    """Return the merge patch for a claim's ``metadata`` that applies the spec's labels and annotations.

    An annotation on the claim records which keys came from the spec. Keys that have left the spec can thus be removed,
    while the keys of other tools remain. The patch is empty if nothing has to change.
    """
    recorded = _read_record(claim)
    target: dict[str, dict[str, str | None]] = {}
    record = {}
    for part in _PARTS:
        wanted = _list_usable(part, getattr(storage, part) or {})
        applied_earlier = _list_usable(part, dict.fromkeys(recorded.get(part, ()), ""))
        # In a merge patch, None removes a key that the spec no longer has.
        target[part] = {**dict.fromkeys(applied_earlier), **wanted}
        if wanted:
            record[part] = sorted(wanted)
    target["annotations"][labels.SPEC_KEYS_ANNOTATION] = json.dumps(record, separators=(",", ":")) if record else None
    patch = {}
    for part in _PARTS:
        present = claim["metadata"].get(part) or {}
        changed = {key: value for key, value in target[part].items() if present.get(key) != value}
        if changed:
            patch[part] = changed
    return patch


def with_settings(claim: Mapping[str, Any], storage: Storage) -> dict[str, Any]:
    """A new claim with the spec's labels, annotations and VolumeAttributesClass."""
    meta = claim["metadata"]
    added = {part: {**meta.get(part, {}), **values} for part, values in plan_metadata(claim, storage).items()}
    spec = dict(claim["spec"])
    if storage.volume_attributes_class_name:
        spec[ATTRIBUTES_CLASS] = storage.volume_attributes_class_name
    return {**claim, "metadata": meta | added, "spec": spec}


def needs_attributes_class(claim: Mapping[str, Any], wanted: str | None) -> bool:
    """Whether to set a claim's VolumeAttributesClass now. Kubernetes allows that only once the claim is bound."""
    return wanted is not None and claim["spec"].get(ATTRIBUTES_CLASS) != wanted and _is_bound(claim)


def explain_attributes_class(claim: Mapping[str, Any], wanted: str | None) -> Problem | None:
    """The reason that a volume doesn't have the ``wanted`` VolumeAttributesClass after Sluice has requested it."""
    status, present = status_of(claim), claim["spec"].get(ATTRIBUTES_CLASS)
    reason = Reason.VOLUME_ATTRIBUTES_NOT_APPLIED
    if wanted is None or (present == wanted and not _is_bound(claim)):
        return None
    if not _is_bound(claim):
        message = (
            f"Sluice can set VolumeAttributesClass {wanted} only after the claim is bound. If the claim remains "
            "Pending, delete the claim and its pod"
        )
        return Problem(reason, message, waiting=True)
    if present != wanted:
        return Problem(
            reason,
            f"Kubernetes dropped {ATTRIBUTES_CLASS} from the claim, so VolumeAttributesClass {wanted} has no effect. "
            "Upgrade to Kubernetes 1.34, enable the VolumeAttributesClass feature gate, or remove "
            f"storage.{ATTRIBUTES_CLASS}",
        )
    if status.get("currentVolumeAttributesClassName") == wanted:
        return None
    change = status.get("modifyVolumeStatus") or {}
    state = change.get("status") if change.get("targetVolumeAttributesClassName") == wanted else None
    error = find_claim_condition(claim, "ModifyVolumeError") if state else {}
    detail = f": {error['message']}" if error.get("message") else ""
    if state == "Infeasible":
        message = f"the storage driver rejected VolumeAttributesClass {wanted}{detail}. Choose another class"
        return Problem(reason, message)
    if state == "InProgress":
        detail = detail and f", and reports an error{detail}"
        return Problem(reason, f"the storage driver is applying VolumeAttributesClass {wanted}{detail}", waiting=True)
    message = (
        f"the storage driver hasn't started to apply VolumeAttributesClass {wanted}. If this persists, check that the "
        "class exists, and that the driver supports it"
    )
    return Problem(reason, message, waiting=True)


def _is_bound(claim: Mapping[str, Any]) -> bool:
    return status_of(claim).get("phase") == "Bound"


def _list_usable(part: str, values: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in values.items() if _explain_unusable(part, key, value) is None}


def _explain_unusable(part: str, key: str, value: str) -> str | None:
    is_label = part == "labels"
    if key.startswith(_RESERVED_PREFIXES) or (is_label and key in _RESERVED_LABELS):
        return "that key is reserved for Sluice and Kubernetes. Use another key"
    if not _KEY.fullmatch(key if is_label else key.lower()):
        return "Kubernetes doesn't accept that key. Use a key such as team or example.com/team"
    if is_label and not _LABEL_VALUE.fullmatch(value):
        return (
            "Kubernetes doesn't accept its value. Use at most 63 letters, digits, hyphens, underscores and dots, and "
            "start and end with a letter or digit"
        )
    return None


def _read_record(claim: Mapping[str, Any]) -> dict[str, list[str]]:
    try:
        record = json.loads(claim["metadata"]["annotations"][labels.SPEC_KEYS_ANNOTATION])
        return {part: [str(key) for key in record.get(part, ())] for part in _PARTS}
    except KeyError, ValueError, TypeError, AttributeError:
        return {}  # without a readable record, no key is removed
