"""A relay with a limited rate."""

import asyncio
import time

from harness.servers.relay import Relay

_SLICE_BYTES = 16 * 1024
_CATCH_UP_SECONDS = 0.05
"""A timer that fires this much too late costs no capacity."""


class SlowRelay(Relay):
    """All connections share ``rate`` bytes a second in each direction."""

    def __init__(self, port: int, server: int, rate: float) -> None:
        super().__init__(port, server)
        self.rate = rate
        self._busy_until = {"requests": 0.0, "responses": 0.0}

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        await asyncio.gather(self._carry("requests", reader, forth), self._carry("responses", back, writer))

    async def _carry(self, direction: str, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while data := await source.read(_SLICE_BYTES):
            now = time.monotonic()
            start = max(self._busy_until[direction], now - _CATCH_UP_SECONDS)
            self._busy_until[direction] = start + len(data) / self.rate
            await asyncio.sleep(self._busy_until[direction] - now)
            await self._whole.wait()
            sink.write(data)
            await sink.drain()
        raise ConnectionResetError("the other end has closed")
