"""Decides which of the nodes' volumes are created or expanded, and which changes of their size are refused."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.base import FIELD_MANAGER
from sluice.api.body import status_of
from sluice.api.node_pool import Storage
from sluice.api.quantity import parse_quantity
from sluice.manifests import labels

_GIB: Final = 2**30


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
    has: str | None = (status_of(claim).get("capacity") or {}).get("storage")
    return requested if has is None or quantity_bytes(has) >= quantity_bytes(requested) else has


def round_up_size(size: int, limit: str) -> str:
    """A request for at least ``size`` bytes, in whole GiB as clouds allocate them, but for no more than ``limit``."""
    gib = -(-size // _GIB)
    return limit if gib * _GIB >= quantity_bytes(limit) else f"{gib}Gi"


def choose_first_size(storage: Storage, peers: Iterable[Mapping[str, Any]], previous: str | None) -> str:
    """The size of a new claim. With ``growTo`` it matches the pool's largest volume, so that the replicas fit.

    Args:
        peers: the claims of the pool.
        previous: the size of the node's lost disk. A pool may have only one node.
    """
    in_use = [claim for claim in peers if labels.RETIRED_ANNOTATION not in (claim["metadata"].get("annotations") or {})]
    largest, least = max(map(quantity_bytes, [*map(size_of, in_use), previous or "0"])), quantity_bytes(storage.size)
    if storage.grow_to is None or min(largest, quantity_bytes(storage.grow_to)) <= least:
        return storage.size
    return round_up_size(largest, storage.grow_to)


def read_size_annotation(body: Mapping[str, Any] | None, key: str) -> str | None:
    """The size in an object's annotation; None if the object or the annotation is missing, or it isn't a size."""
    size: str | None = ((body or {}).get("metadata", {}).get("annotations") or {}).get(key)
    try:
        return size if size is not None and quantity_bytes(size) > 0 else None
    except ValueError:
        return None


def is_own_step(claim: Mapping[str, Any]) -> bool:
    """Whether a claim's request is the one that Sluice has made because of ``growTo``."""
    return quantity_bytes(_read_grown_size(claim)) == quantity_bytes(claim["spec"]["resources"]["requests"]["storage"])


def _read_grown_size(claim: Mapping[str, Any]) -> str:
    """The latest size that Sluice has requested because of ``growTo``; 0 if there is none, or it was taken back."""
    grown: str = (claim["metadata"].get("annotations") or {}).get(labels.GROWN_TO_ANNOTATION, "0")
    try:
        is_valid = quantity_bytes(grown) <= quantity_bytes(claim["spec"]["resources"]["requests"]["storage"])
    except ValueError:
        return "0"
    return grown if is_valid else "0"


def plan_resize(claim: Mapping[str, Any], wanted: str) -> KeepVolume | GrowVolume | RefuseResize:
    """Decide whether to resize a PersistentVolumeClaim; ``wanted``, the size in the spec, is a minimum."""
    requested, actual = claim["spec"]["resources"]["requests"]["storage"], size_of(claim)
    wanted = max(wanted, _read_grown_size(claim), key=quantity_bytes)  # an automatic expansion isn't undone
    if quantity_bytes(wanted) > quantity_bytes(requested):
        return GrowVolume(wanted)
    if quantity_bytes(wanted) == quantity_bytes(requested) or not _is_requested_by_sluice(claim):
        return KeepVolume()
    # Sluice itself has asked for more, so the spec was lowered.
    if quantity_bytes(wanted) < quantity_bytes(actual):
        return RefuseResize(
            f"volume {claim['metadata']['name']} has a size of {actual}, but the spec requests {wanted}, and volumes "
            f"can't shrink: set storage.size back to {actual}, or add a pool with smaller volumes"
        )
    # Kubernetes lets a failed expansion be lowered, but not down to the volume's present size.
    return KeepVolume() if quantity_bytes(wanted) == quantity_bytes(actual) else GrowVolume(wanted)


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
_REFUSED: Final = ("Infeasible", "Failed")
"""Endings of ``allocatedResourceStatuses`` after a terminal error, in newer and in older releases of Kubernetes."""


def find_claim_condition(claim: Mapping[str, Any], type_: str) -> Mapping[str, Any]:
    """A claim's condition of this type; empty unless it is true."""
    conditions = status_of(claim).get("conditions") or ()
    return next((found for found in conditions if found["type"] == type_ and found["status"] == "True"), {})


def describe_resize(claim: Mapping[str, Any]) -> tuple[str, bool]:
    """The state of a claim's pending resize in words, and whether that state is an error."""
    type_ = next((type_ for type_ in _GROWS if find_claim_condition(claim, type_)), "")
    why, has_failed = _GROWS.get(type_, "the storage driver hasn't started to resize it"), type_.endswith("Error")
    state = (status_of(claim).get("allocatedResourceStatuses") or {}).get("storage", "")
    message = find_claim_condition(claim, type_).get("message") if has_failed else None
    if state.endswith(_REFUSED):
        why, has_failed = f"the storage driver has rejected the size with the status {state}", True
    return f"{why}: {message}" if message else why, has_failed


def explain_pending_resize(claim: Mapping[str, Any], wanted: str) -> str | None:
    """The reason that a volume is still below ``wanted``, the spec's size; None if it has it, or doesn't exist yet."""
    requested, present = claim["spec"]["resources"]["requests"]["storage"], size_of(claim)
    if quantity_bytes(present) >= min(quantity_bytes(wanted), quantity_bytes(requested)):
        return None
    return f"{claim['metadata']['name']} from {present} to {requested} ({describe_resize(claim)[0]})"
