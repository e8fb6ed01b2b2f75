"""Deadlines for uploads, which follow their sizes and the measured rate.

obstore doesn't report the progress of an upload, and its own timeouts are the same for every size. Without an estimate,
Sluice would either cut off each large upload on a slow network, or wait very long for a server that hangs.
"""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import lru_cache
from typing import Final

RESPONSE_SECONDS: Final = 30.0
"""Time that every request gets, in addition to the time for its bytes."""
_FIRST_RATE: Final = 128 * 1024
"""Bytes a second that are assumed until an upload has been measured."""
_LOWEST_RATE: Final = 2 * 1024
_MEASURABLE_BYTES: Final = 256 * 1024
"""The duration of a smaller upload is mostly latency, so it only shows how fast the network is at least."""
_MARGIN: Final = 8
"""An upload may be so many times slower than the previous one, which may have had the network to itself."""
_TIMEOUT_FACTOR: Final = 4
"""After a timeout, the bytes of the next upload get at least so many times as long."""


class UploadDeadlines:
    """The lowest rate that is expected of one upload to a server, and the deadlines that follow from it."""

    def __init__(self) -> None:
        self._rate: float = _FIRST_RATE

    @asynccontextmanager
    async def limit(self, size: int) -> AsyncIterator[None]:
        """Measure the upload of ``size`` bytes in this block. Raise `TimeoutError` if it takes too long."""
        rate = self._rate
        began = time.monotonic()
        try:
            async with asyncio.timeout(RESPONSE_SECONDS + size / rate):
                yield
        except TimeoutError:
            self._rate = max(_LOWEST_RATE, min(rate, _FIRST_RATE) / _TIMEOUT_FACTOR)
            raise
        seconds = max(time.monotonic() - began, 0.001)
        expected = size / seconds / _MARGIN
        if size >= _MEASURABLE_BYTES or expected > self._rate:
            self._rate = max(_LOWEST_RATE, expected)


@lru_cache(maxsize=100)
def get_upload_deadlines(server: str) -> UploadDeadlines:
    """Return the deadlines that all stores of a server share, because a store is opened again after a failure."""
    return UploadDeadlines()
