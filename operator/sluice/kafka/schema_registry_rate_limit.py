"""Pace the requests to one schema registry, and wait when it answers with status 429."""

import asyncio
from typing import Any, Final

from sluice.kafka.schema_registry import RegistryBusyError, Send

REQUESTS_PER_SECOND: Final = 30
"""As many again may be sent at once after a quiet second. Confluent Cloud allows 75 reads, for all clients together."""
_BURST_SECONDS: Final = 1.0
_ATTEMPTS: Final = 4
_LONGEST_WAIT: Final = 5.0
"""Seconds for which a request waits after a 429. If the registry asks for more, requests fail at once meanwhile."""
_LONGEST_PAUSE: Final = 3600.0
_SHORTEST_WAIT: Final = 0.001


class RegistryPace:
    """The turns of all requests that one process sends to one registry. ``waits`` counts how often one was delayed."""

    def __init__(self) -> None:
        self.waits = 0
        self._line = asyncio.Lock()
        self._booked_until = self._paused_until = float("-inf")

    async def send(self, transport: Send, method: str, path: str, body: Any) -> tuple[int, Any]:
        """Send a request in its turn, and again after a 429. Raises RegistryBusyError if the registry stays busy."""
        for attempt in range(_ATTEMPTS):
            await self._wait_for_turn()
            try:
                return await transport(method, path, body)
            except RegistryBusyError as error:
                self._pause(2.0**attempt if error.seconds is None else error.seconds)
        raise RegistryBusyError(None)

    def _pause(self, seconds: float) -> None:
        end = asyncio.get_running_loop().time() + min(seconds, _LONGEST_PAUSE)
        self._paused_until = max(self._paused_until, end)
        # A burst after the pause would meet the limit again.
        self._booked_until = max(self._booked_until, end + _BURST_SECONDS)

    async def _wait_for_turn(self) -> None:
        clock = asyncio.get_running_loop().time
        async with self._line:
            while (delay := self._booked_until - _BURST_SECONDS - clock()) > _SHORTEST_WAIT:
                self.waits += 1
                if self._paused_until - clock() > _LONGEST_WAIT:
                    raise RegistryBusyError(self._paused_until - clock())
                await asyncio.sleep(delay)
            self._booked_until = max(self._booked_until, clock()) + 1 / REQUESTS_PER_SECOND
