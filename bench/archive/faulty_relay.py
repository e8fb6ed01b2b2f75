"""A relay that drops a response after the server has done its work, or that refuses all connections."""

import asyncio
import re

from harness.servers.relay import Relay


class FaultyRelay(Relay):
    """``has_hit``: since `end_faults`, it has lost an answer, or has refused or held any bytes."""

    def __init__(self, port: int, server: int) -> None:
        super().__init__(port, server)
        self.has_hit = False
        self.refuses = False
        self._doomed: re.Pattern[bytes] | None = None
        self._spared = 0

    def lose_answer(self, request: bytes, spared: int = 0) -> None:
        """Break a connection in place of the answer to a request that begins with this pattern, after so many."""
        self._spared, self._doomed = spared, re.compile(request)

    def end_faults(self) -> None:
        """Pass everything on again."""
        self._doomed, self.refuses = None, False
        self.heal()
        self.has_hit = False

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        loses_answer = False

        async def pass_requests() -> None:
            nonlocal loses_answer
            while data := await reader.read(65536):
                if self.refuses or not self._whole.is_set():
                    self.has_hit = True
                if self.refuses:
                    break
                if self._doomed is not None and self._doomed.match(data):
                    self._spared -= 1
                    if self._spared < 0:
                        self._doomed, loses_answer = None, True
                await self._whole.wait()
                forth.write(data)
                await forth.drain()
            raise ConnectionResetError("the client has closed, or is refused")

        async def pass_answers() -> None:
            while data := await back.read(65536):
                if loses_answer:
                    self.has_hit = True
                    break
                if not self._whole.is_set():
                    self.has_hit = True
                await self._whole.wait()
                writer.write(data)
                await writer.drain()
            raise ConnectionResetError("the server has closed, or its answer is lost")

        await asyncio.gather(pass_requests(), pass_answers())
