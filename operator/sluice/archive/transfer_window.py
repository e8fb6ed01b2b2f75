"""The number of bytes that are sent or requested at the same time, which follows the speed of the network.

Concurrent transfers share the network, so none of them finishes until nearly all bytes have arrived. On a slow network,
a smaller window lets commits continue at their usual interval, and little work is lost in a restart.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format.packs import PACK_BYTES

TRANSFERS: Final = 4
"""A window has room for so many transfers of full size."""
_FIRST_BYTES: Final = 1024 * 1024
FIRST_READ_BYTES: Final = 256 * 1024
"""Readers start with one chunk at a time. A worker gives up if its first requests take five minutes."""
_LEAST_BYTES: Final = 64 * 1024
_TARGET_SECONDS: Final = 5.0
"""The intended duration of a transfer. It is long compared with any latency, so a fast network gets the full size."""
_LONGEST_SECONDS: Final = 10.0
"""After a longer transfer, the size shrinks."""
_STEP: Final = 4
"""The factor by which the size grows at most, and by which it shrinks after a failure."""


class TransferWindow:
    """``transfer_bytes`` is the size of each concurrent transfer. It starts small, and grows up to `PACK_BYTES`."""

    def __init__(self, first_bytes: int = _FIRST_BYTES) -> None:
        self.transfer_bytes = min(PACK_BYTES, first_bytes)

    @property
    def total_bytes(self) -> int:
        """The size of all unfinished transfers from which no further one should start."""
        return TRANSFERS * self.transfer_bytes

    @contextmanager
    def measure(self, size: int) -> Iterator[None]:
        """Adjust the window to the duration or the failure of this block, which transfers ``size`` bytes."""
        began = time.monotonic()
        try:
            yield
        except BucketUnreachableError:
            self._resize(min(self.transfer_bytes, _FIRST_BYTES) // _STEP)
            raise
        # The lower limit on the duration keeps the size from growing by more than `_STEP` times in one step.
        seconds = max(time.monotonic() - began, _TARGET_SECONDS / _STEP)
        fitting = int(size * _TARGET_SECONDS / seconds)
        if seconds > _LONGEST_SECONDS or fitting > self.transfer_bytes:
            self._resize(fitting)

    def _resize(self, size: int) -> None:
        self.transfer_bytes = min(PACK_BYTES, max(_LEAST_BYTES, size))
