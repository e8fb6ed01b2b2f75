"""The volumes that contain brokers' records, including those that no broker uses any longer.

A claim can't be found once it is deleted, but its PersistentVolume may be retained. So the status remembers the
PersistentVolume of each claim for as long as that volume exists.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from sluice.api.body import spec_of
from sluice.api.storage_status import BrokerVolume, BrokerVolumeState
from sluice.manifests import labels


def list_claimed_volumes(claims: Iterable[Mapping[str, Any]]) -> list[BrokerVolume]:
    """The volumes of brokers among a cluster's claims. A claim that is being deleted still has its records."""
    volumes = []
    for claim in claims:
        meta = claim["metadata"]
        marks = meta.get("labels") or {}
        node = marks.get(labels.NODE_ID, "")
        if labels.BROKER not in marks or not node.isdigit():
            continue
        is_retired = labels.RETIRED_ANNOTATION in (meta.get("annotations") or {})
        volumes.append(
            BrokerVolume(
                broker=int(node),
                claim=meta["name"],
                persistent_volume=spec_of(claim).get("volumeName") or None,
                state=BrokerVolumeState.RETIRED if is_retired else BrokerVolumeState.IN_USE,
            )
        )
    return volumes


def list_released_volumes(before: Iterable[BrokerVolume], claimed: Sequence[BrokerVolume]) -> list[BrokerVolume]:
    """The PersistentVolumes that were recorded ``before``, and that no claim uses now. They may no longer exist."""
    in_use = {volume.persistent_volume for volume in claimed}
    return [
        volume.model_copy(update={"state": BrokerVolumeState.RELEASED})
        for volume in before
        if volume.persistent_volume is not None and volume.persistent_volume not in in_use
    ]


def keeps_records(body: Mapping[str, Any] | None, volume: BrokerVolume, namespace: str) -> bool:
    """Whether a released PersistentVolume still has its records. A provisioner reuses the name of one that it wiped."""
    claim = spec_of(body or {}).get("claimRef") or {}
    return (claim.get("namespace"), claim.get("name")) == (namespace, volume.claim)


def name_unused_volume(volume: BrokerVolume) -> str:
    """The object that a user has to delete to remove the records on a retired or released volume."""
    if volume.state is BrokerVolumeState.RELEASED:
        return f"PersistentVolume {volume.persistent_volume}"
    return f"PersistentVolumeClaim {volume.claim}"
