"""A TCP relay that a test can cut like a network, so that data in transit arrives late or is lost."""

import asyncio
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self


class Relay:
    """Passes connections to ``port`` on to ``server``, another port of this machine; ``with`` starts and ends it.

    ``address``: another address of the loopback interface to listen at. ``source``: one to connect from.
    """

    def __init__(self, port: int, server: int, address: str = "127.0.0.1", source: str | None = None) -> None:
        self._source = (source, 0) if source else None
        self.port = port
        self.address = address
        self.server = server
        self.connections = 0
        """How many have been made."""
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._whole = asyncio.Event()
        self._whole.set()
        self._listener: asyncio.Server | None = None
        self._ways: set[asyncio.StreamWriter] = set()

    def cut(self) -> None:
        """From now on nothing comes through, and nobody is told."""
        self._call(self._whole.clear)

    def heal(self) -> None:
        """What is under way arrives now, late, as with TCP."""
        self._call(self._whole.set)

    def lose(self) -> None:
        """Forget all connections, with what is under way in them, as a firewall that was restarted does."""
        self._call(lambda: [way.transport.abort() for way in self._ways])

    def __enter__(self) -> Self:
        self._thread.start()
        self._listener = asyncio.run_coroutine_threadsafe(self._listen(), self._loop).result(10)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        async def end() -> None:
            assert self._listener is not None
            self._listener.close()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)

        asyncio.run_coroutine_threadsafe(end(), self._loop).result(10)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)
        self._loop.close()

    def _call(self, act: Callable[[], object]) -> None:
        done = threading.Event()

        def run() -> None:
            act()
            done.set()

        self._loop.call_soon_threadsafe(run)
        done.wait(10)

    async def _listen(self) -> asyncio.Server:
        return await asyncio.start_server(self._pass_on, self.address, self.port)

    async def _pass_on(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        try:
            back, forth = await asyncio.open_connection("127.0.0.1", self.server, local_addr=self._source)
        except OSError:
            writer.transport.abort()
            return
        self._ways |= {writer, forth}
        try:
            await self._converse(reader, writer, back, forth)
        except OSError:
            pass  # one end has gone: so does the other
        finally:
            self._ways -= {writer, forth}
            writer.transport.abort()
            forth.transport.abort()

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        """Carry one connection: the client's side is ``reader`` and ``writer``."""
        await asyncio.gather(self._pump(reader, forth), self._pump(back, writer))

    async def _pump(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while data := await source.read(65536):
            await self._whole.wait()
            sink.write(data)
            await sink.drain()
        raise ConnectionResetError("the other end has closed")
