"""Reads responses from a socket, each into its own buffer. Parts of a response can go into kernel pipes instead."""

import contextlib
import socket
import ssl
import struct
from collections.abc import Callable, Iterator
from typing import Final

from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.records.zero_copy import Pipe

_HEAD: Final = struct.Struct(">ii")
_NOTHING_THERE: Final = (BlockingIOError, InterruptedError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_MOST_BYTES: Final = 512 * 1024 * 1024
_AT_ONCE: Final = 8 * 1024 * 1024
"""Bytes read from one connection before others get their turn."""
_WORTH_WAKING: Final = 256 * 1024
"""The socket's low-water mark in a large response. A wake-up costs as much as decrypting 50 kB; brokers send 16 kB."""
_LARGEST_TLS_RECORD: Final = 17 * 1024
"""Margin for a partly received TLS record, whose bytes have left the socket's buffer already."""
Steps = Iterator[tuple[int, Pipe | None]]
"""Steps to read a response: the next position to read up to, and the pipe to read into (None: memory).

All earlier bytes have arrived when a step is requested.
"""
Layout = Callable[[memoryview], Steps]
"""A function that gives the steps to read a response into its still empty buffer."""
_LARGE: Final = 1024 * 1024


class ReceiveBuffers:
    """One connection's memory for large responses. It is used again: new memory costs nearly as much as to fill it."""

    def __init__(self) -> None:
        self._blocks: list[bytearray] = []

    def take(self, size: int) -> memoryview:
        """An unused buffer of ``size`` bytes, with arbitrary contents."""
        if size < _LARGE:
            return memoryview(bytearray(size))
        free = [block for block in self._blocks if _free(block)]
        for block in free:
            if size <= len(block) <= size + size // 2:
                return memoryview(block)[:size]
        # Drop the free blocks, since none fits, so that little more memory is kept than is in use.
        self._blocks = [block for block in self._blocks if not any(block is unused for unused in free)]
        self._blocks.append(bytearray(size + size // 4))
        return memoryview(self._blocks[-1])[:size]


def _free(block: bytearray) -> bool:
    """Whether no view of it is left: until then Python lets nobody change its size."""
    try:
        block.append(block.pop())
    except BufferError:
        return False
    return True


class ConnectionLostError(KafkaUnreachableError):
    """The connection ended; whatever was asked may or may not have been done."""


class ResponseReader:
    """Reader of incoming responses, one after the other."""

    def __init__(self, sock: socket.socket, address: str, next_layout: Callable[[], Layout | None]) -> None:
        """``next_layout`` is asked when a response begins."""
        self._socket = sock
        self._address = address
        self._next_layout = next_layout
        self._head = memoryview(bytearray(_HEAD.size))
        self._memory = ReceiveBuffers()
        self._correlation = 0
        # The body of the current response, or None while its head is being read.
        self._body: memoryview | None = None
        self._steps: Steps = iter(())
        # The current step fills `_target`, which ends at the body's position `_until` and has `_filled` bytes so far.
        self._until = 0
        self._target = self._head
        self._filled = 0
        self._pipe: Pipe | None = None
        # The upper limit for the socket's low-water mark, and the mark's current value, in bytes.
        self._worth_waking = _WORTH_WAKING
        self._woken_by = 1
        self.received = 0
        """Bytes, in all."""

    @property
    def waits(self) -> bool:
        """Whether the socket's low-water mark is raised above one byte."""
        return self._woken_by > 1

    def wait_for_less(self) -> None:
        """Lower the socket's low-water mark for later reads."""
        self._worth_waking //= 4

    def receive(self) -> Iterator[tuple[int, memoryview]]:
        """Read the available bytes, and yield each complete response: its correlation id, and the bytes after that.

        The socket isn't readable again before there is enough to be worth it.

        Raises:
            ConnectionLostError: the connection has ended, or isn't one to Kafka.
            OSError: it is broken.
        """
        yield from self._receive()
        # Raise the socket's low-water mark while much is still expected, to save wake-ups of the event loop.
        left = len(self._target) - self._filled if self._pipe is None else 0  # pipes take pages, however few
        woken_by = max(1, min(self._worth_waking, left - _LARGEST_TLS_RECORD))
        if woken_by != self._woken_by:
            self._woken_by = woken_by
            with contextlib.suppress(OSError):  # sandboxes may not know it, and wake us more often
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, woken_by)

    def _receive(self) -> Iterator[tuple[int, memoryview]]:
        """Read until the socket is empty or `_AT_ONCE` bytes have arrived, and yield each response that is complete.

        Bytes go to ``_target``, or to ``_pipe`` if that is set. When the target is full, `_go_on` chooses the next one.
        """
        budget = _AT_ONCE
        has_read = False
        while budget > 0:
            try:
                count = self._read()
            except _NOTHING_THERE:
                if not has_read and self._pipe is not None:
                    # The socket was readable but nothing was read, so the pipe is full. Read the rest into memory.
                    self._target = self._target[self._filled :]
                    self._filled = 0
                    self._pipe = None
                return
            if count == 0:
                raise ConnectionLostError(f"{self._address} closed the connection")
            has_read = True
            budget -= count
            self.received += count
            self._filled += count
            if self._filled == len(self._target):
                if (response := self._go_on()) is not None:
                    yield response
            elif not isinstance(self._socket, ssl.SSLSocket):
                return  # after a short read the socket is empty, so wait for the event loop's next call

    def _read(self) -> int:
        if self._pipe is not None:
            return self._pipe.fill(self._socket.fileno(), len(self._target) - self._filled)
        if isinstance(self._socket, ssl.SSLSocket):
            return self._read_decrypted(self._socket)
        return self._socket.recv_into(self._target[self._filled :])

    def _read_decrypted(self, sock: ssl.SSLSocket) -> int:
        """Read all available bytes into the rest of ``_target``, and return their number.

        One call returns at most one TLS record, so this reads in a loop.
        """
        read, wanted = sock.recv_into, self._target[self._filled :]
        count, size = 0, len(wanted)
        try:
            while count < size and (more := read(wanted[count:])):
                count += more
        except _NOTHING_THERE:
            if not count:
                raise
        return count

    def _go_on(self) -> tuple[int, memoryview] | None:
        """Choose where the next bytes are read to, now that ``_target`` is full. Return the response if it is complete.

        A response is read as its head (size and correlation id), and then as its body. The request's layout may divide
        the body into steps, each with the position to read up to and an optional pipe.
        """
        self._filled = 0
        # Without a body, it was the head that has just been read.
        if self._body is None:
            size, self._correlation = _HEAD.unpack(self._head)
            if not 4 < size <= _MOST_BYTES:
                raise ConnectionLostError(
                    f"{self._address}: a response of {size} bytes doesn't look like a Kafka response"
                )
            self._body = self._memory.take(size - 4)
            layout = self._next_layout()
            self._steps, self._until = iter(()) if layout is None else layout(self._body), 0
        body = self._body
        while self._until < len(body):
            begin = self._until
            until, self._pipe = next(self._steps, (len(body), None))
            self._until = min(max(begin, until), len(body))
            if self._until > begin:
                self._target = body[begin : self._until]
                return None
        # The body is complete, so prepare for the head of the next response.
        self._body, self._target, self._pipe, self._steps = None, self._head, None, iter(())
        return self._correlation, body
