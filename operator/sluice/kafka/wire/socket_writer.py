"""Writes to a socket. Small buffers are joined, while large buffers and the contents of pipes aren't copied."""

import socket
import ssl
from collections import deque
from collections.abc import Iterable
from itertools import islice, takewhile
from typing import Final, cast

from sluice.kafka.records.zero_copy import Pipe

_PARTS_PER_WRITE: Final = 64
_TLS_RECORD: Final = 16 * 1024
"""The most that a TLS record holds."""

Part = bytes | bytearray | memoryview | Pipe


class SendQueue:
    """Queue of parts to send, in order. Parts must not change until they are sent."""

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._parts: deque[memoryview | Pipe] = deque()

    def add(self, parts: Iterable[Part]) -> None:
        """Append parts to the queue."""
        self._parts.extend(part if isinstance(part, Pipe) else memoryview(part) for part in parts if len(part))

    def clear(self) -> None:
        """Discard all unsent parts."""
        self._parts.clear()

    def flush(self) -> None:
        """Send everything.

        Raises:
            BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError: the socket takes no more for now.
            OSError: the connection is broken.
        """
        parts = self._parts
        while parts:
            first = parts[0]
            if isinstance(first, Pipe):
                first.drain(self._socket.fileno(), more=len(parts) > 1)
                if not len(first):
                    parts.popleft()
            elif isinstance(self._socket, ssl.SSLSocket):
                self._sent(self._socket.send(first_bytes(cast("deque[memoryview]", parts))))
            else:
                some = cast("list[memoryview]", list(takewhile(_in_memory, islice(parts, _PARTS_PER_WRITE))))
                flags = socket.MSG_MORE if len(some) < len(parts) else 0
                self._sent(self._socket.sendmsg(some, (), flags))

    def _sent(self, count: int) -> None:
        while count:
            first = self._parts[0]
            if count < len(first):
                self._parts[0] = first[count:]  # type: ignore[index]
                return
            self._parts.popleft()
            count -= len(first)


def _in_memory(part: memoryview | Pipe) -> bool:
    return not isinstance(part, Pipe)


def first_bytes(parts: deque[memoryview]) -> memoryview:
    """The next bytes to encrypt. Small parts are joined with the following ones, since each write makes a TLS record.

    They stay joined in ``parts``: a write that would block has to be tried again with the same bytes.
    """
    if len(parts) > 1 and len(parts[0]) < _TLS_RECORD:
        joined = bytearray()
        while parts and len(joined) < _TLS_RECORD:
            part = parts.popleft()
            room = _TLS_RECORD - len(joined)
            joined += part[:room]
            if len(part) > room:
                parts.appendleft(part[room:])
        parts.appendleft(memoryview(joined))
    return parts[0]
