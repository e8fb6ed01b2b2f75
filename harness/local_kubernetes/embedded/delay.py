"""A slow network: a proxy that forwards redirected connections to their original destination with a delay.

The kernels that this runs on have no netem. Encrypted connections pass through as they are.
"""

import asyncio
import socket
import struct
import sys
from contextlib import suppress
from functools import partial
from typing import Final

PORT: Final = 10990
_SO_ORIGINAL_DST: Final = 80
_CHUNK: Final = 1 << 16


def original_destination(connection: socket.socket) -> tuple[str, int]:
    """Where a connection was going before iptables redirected it."""
    _, port, address = struct.unpack_from("!HH4s", connection.getsockopt(socket.SOL_IP, _SO_ORIGINAL_DST, 16))
    return socket.inet_ntoa(address), port


async def pass_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay: float) -> None:
    """Write what is read, ``delay`` seconds later and as fast as it came."""
    loop = asyncio.get_running_loop()
    waiting: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(maxsize=1000)

    async def read() -> None:
        while data := await reader.read(_CHUNK):
            await waiting.put((loop.time() + delay, data))
        await waiting.put((loop.time() + delay, b""))

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(read())
        while True:
            due, data = await waiting.get()
            await asyncio.sleep(due - loop.time())
            if not data:
                writer.write_eof()
                return
            writer.write(data)
            await writer.drain()


async def serve(delay: float, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """One connection. If either side hangs up without a word, so does the other."""
    ends = [writer]
    with suppress(OSError, ExceptionGroup):
        there, back = await asyncio.open_connection(*original_destination(writer.get_extra_info("socket")))
        ends.append(back)
        async with asyncio.TaskGroup() as ways:
            ways.create_task(pass_on(reader, back, delay))
            ways.create_task(pass_on(there, writer, delay))
    for end in ends:
        end.close()


async def main(delay: float) -> None:
    """Serve for ever."""
    server = await asyncio.start_server(partial(serve, delay), "0.0.0.0", PORT)  # noqa: S104 - any node's bridge
    async with server:
        await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(float(sys.argv[1])))
