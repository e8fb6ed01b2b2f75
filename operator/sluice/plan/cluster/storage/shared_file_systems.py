"""Volumes that are directories in a larger file system, as local-path and hostPath provisioners create them.

Kafka then reports the size and usage of the whole file system, which other programs also write to. It can really fill
up, so the usual warnings apply. The exception is a small broker with far more free space than it has ever claimed, as
on a laptop, where each download would otherwise look like a disk that is about to be full.
"""

from collections.abc import Mapping
from typing import Any, Final

from sluice.api.body import status_of
from sluice.plan.cluster.storage.volumes import quantity_bytes

_SHARED_FROM: Final = 1.5
"""A file system is shared if it is larger than the volume by this factor."""
_AMPLE_CLAIMS: Final = 5
_AMPLE_BYTES: Final = 10 * 2**30
"""Free space is ample if it reaches both this multiple of the claim and this size."""
_MARGIN: Final = 1.5
"""A warning ends only with this much more free space, so that it doesn't come and go."""


def measure_claim(claim: Mapping[str, Any]) -> int:
    """The bytes that a claim requests or has received, whichever is more. They differ during an expansion."""
    requested = claim["spec"]["resources"]["requests"]["storage"]
    capacity = (status_of(claim).get("capacity") or {}).get("storage", requested)
    return max(quantity_bytes(requested), quantity_bytes(capacity))


def is_shared(size: int, claimed: int | None) -> bool:
    """Whether a file system of this size is more than the broker's own volume."""
    return claimed is not None and size > _SHARED_FROM * claimed


def has_ample_space(free: int, claimed: int, *, is_warning: bool) -> bool:
    """Whether a shared file system has so much free space that a broker within its claim needs no warning."""
    needed = max(_AMPLE_CLAIMS * claimed, _AMPLE_BYTES)
    return free >= (_MARGIN * needed if is_warning else needed)
