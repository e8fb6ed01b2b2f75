"""Volumes of nodes: which are made, which grow, and what is refused."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.base import FIELD_MANAGER
from sluice.api.resources import parse_quantity


@dataclass(frozen=True)
class KeepVolume:
    """The volume is as it should be."""


@dataclass(frozen=True)
class GrowVolume:
    """The claim has to ask for ``size``."""

    size: str


@dataclass(frozen=True)
class RefuseResize:
    """The spec asks for what can't be done; ``message`` says what to do."""

    message: str


def quantity_bytes(text: str) -> int:
    """Bytes of a Kubernetes quantity. Raises as `parse_quantity`."""
    return int(parse_quantity(text))


def size_of(claim: Mapping[str, Any]) -> str:
    """The size of a claim's volume: its capacity while a resize is pending, otherwise the requested size."""
    requested: str = claim["spec"]["resources"]["requests"]["storage"]
    has: str | None = ((claim.get("status") or {}).get("capacity") or {}).get("storage")
    return requested if has is None or quantity_bytes(has) >= quantity_bytes(requested) else has


def plan_resize(claim: Mapping[str, Any], wanted: str) -> KeepVolume | GrowVolume | RefuseResize:
    """Decide whether to resize a PersistentVolumeClaim; ``wanted``, the size in the spec, is a minimum."""
    requested, has = claim["spec"]["resources"]["requests"]["storage"], size_of(claim)
    if quantity_bytes(wanted) > quantity_bytes(requested):
        return GrowVolume(wanted)
    if quantity_bytes(wanted) == quantity_bytes(requested) or not _is_requested_by_sluice(claim):
        return KeepVolume()
    # Sluice itself has asked for more, so the spec was lowered.
    if quantity_bytes(wanted) < quantity_bytes(has):
        return RefuseResize(
            f"volume {claim['metadata']['name']} has a size of {has}, but the spec requests {wanted}, and volumes "
            f"can't shrink: set storage.size back to {has}, or add a pool with smaller volumes"
        )
    # Kubernetes lets a failed expansion be lowered, but not down to the volume's present size.
    return KeepVolume() if quantity_bytes(wanted) == quantity_bytes(has) else GrowVolume(wanted)


def _is_requested_by_sluice(claim: Mapping[str, Any]) -> bool:
    """Whether Sluice was the last to set a claim's size, and not a user or a tool such as pvc-autoresizer."""
    for entry in claim["metadata"].get("managedFields") or ():
        requests = (entry.get("fieldsV1") or {}).get("f:spec", {}).get("f:resources", {}).get("f:requests", {})
        if entry.get("manager") == FIELD_MANAGER and "f:storage" in requests:
            return True
    return False


def waits_for_another_class(claim: Mapping[str, Any], wanted: str | None) -> bool:
    """Whether a claim is unbound and names another StorageClass than ``wanted``, so it must be created again.

    Such a claim is left from a cluster that had a wrong StorageClass. If ``wanted`` is None, the claim stays: it may
    name the default class.
    """
    spec = claim["spec"]
    return wanted is not None and not spec.get("volumeName") and spec.get("storageClassName") != wanted


_GROWS: Final = {
    "ControllerResizeError": "the storage driver reports an error",
    "NodeResizeError": "the pod's Kubernetes node reports an error",
    "FileSystemResizePending": (
        "waiting for the Kubernetes node to expand the file system, which some storage drivers do only when the pod "
        "restarts"
    ),
    "Resizing": "the storage driver is resizing it",
}
"""The meaning of a claim's conditions for its growth, the most informative first."""


def explain_pending_resize(claim: Mapping[str, Any], wanted: str) -> str | None:
    """The reason that a volume is still below ``wanted``, the spec's size; None if it has it, or doesn't exist yet."""
    requested, present = claim["spec"]["resources"]["requests"]["storage"], size_of(claim)
    if quantity_bytes(present) >= min(quantity_bytes(wanted), quantity_bytes(requested)):
        return None
    conditions = (claim.get("status") or {}).get("conditions") or ()
    active = {cond["type"]: cond.get("message") for cond in conditions if cond["status"] == "True"}
    condition_type = next((type_ for type_ in _GROWS if type_ in active), None)
    why = "the storage driver hasn't started to resize it" if condition_type is None else _GROWS[condition_type]
    if condition_type is not None and condition_type.endswith("Error") and active[condition_type]:
        why += f": {active[condition_type]}"
    return f"{claim['metadata']['name']} from {present} to {requested} ({why})"
