"""A network with a limited rate, for the bucket in memory."""

import asyncio

from sluice.archive.errors import BucketUnreachableError
from sluice.archive.store.upload_deadlines import UploadDeadlines

_SLICE_BYTES = 32 * 1024


class SlowLink:
    """Concurrent transfers share ``rate`` bytes a second evenly. Uploads have the deadlines of the real store."""

    def __init__(self, rate: float) -> None:
        self.rate = rate
        self.timeouts = 0
        self._turn = asyncio.Lock()
        self._deadlines = UploadDeadlines()

    async def carry(self, size: int) -> None:
        for at in range(0, size, _SLICE_BYTES):
            async with self._turn:
                await asyncio.sleep(min(_SLICE_BYTES, size - at) / self.rate)

    async def upload(self, name: str, size: int) -> None:
        try:
            async with self._deadlines.limit(size):
                await self.carry(size)
        except TimeoutError:
            self.timeouts += 1
            raise BucketUnreachableError(f"Sluice can't write {name}: the upload didn't finish in time") from None
