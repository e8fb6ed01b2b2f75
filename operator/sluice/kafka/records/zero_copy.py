"""Passes bytes from one socket to another through kernel pipes (splice(2)), without copying them.

It works only without TLS. There, large records are copied at less than nine tenths of the broker's limit without it.
"""

import errno
import fcntl
import os
from typing import Final

_BYTES: Final = 1024 * 1024
"""Capacity of a pipe: Linux's default limit for unprivileged processes."""
_MOST: Final = 48
"""Most pipes at a time. Together they stay below the 64 MiB that Linux allows a user."""
_REFUSED: Final = frozenset({errno.EINVAL, errno.ENOSYS, errno.EPERM})


class Pipe:
    """A kernel pipe with bytes on their way between sockets; ``len`` counts them. It can't be refilled once empty."""

    __slots__ = ("_in", "_mine", "_out", "_pool", "_size")

    def __init__(self, pool: Pipes, ends: tuple[int, int]) -> None:
        self._pool = pool
        self._out, self._in = ends
        self._mine = True
        self._size = 0

    def __len__(self) -> int:
        return self._size

    def fill(self, source: int, most: int) -> int:
        """Move up to ``most`` bytes from a socket into the pipe. Returns their number; 0 if the peer has closed.

        Raises:
            BlockingIOError: nothing has come, or there is no room for it.
            OSError: the connection is broken.
        """
        try:
            count = os.splice(source, self._in, most, flags=os.SPLICE_F_NONBLOCK | os.SPLICE_F_MOVE)
        except OSError as error:
            if error.errno not in _REFUSED:
                raise
            self._pool.usable = False  # in a sandbox, say
            raise BlockingIOError(errno.EAGAIN, "splice isn't allowed here") from error
        self._size += count
        return count

    def drain(self, target: int, *, more: bool) -> None:
        """Move as many bytes to the socket ``target`` as it takes; ``more`` sets SPLICE_F_MORE. Raises as `fill`."""
        flags = os.SPLICE_F_NONBLOCK | os.SPLICE_F_MOVE | (os.SPLICE_F_MORE if more else 0)
        self._took(os.splice(self._out, target, self._size, flags=flags))

    def read_into(self, memory: memoryview) -> None:
        """Move all bytes of the pipe to the beginning of ``memory``."""
        at = 0
        while self._size:
            count = os.readv(self._out, [memory[at : at + self._size]])
            at += count
            self._took(count)

    def _took(self, count: int) -> None:
        self._size -= count
        if not self._size:
            self._mine = False
            self._pool.take_back((self._out, self._in))

    def __del__(self) -> None:
        """Close the pipe, which discards the data that is no longer needed."""
        if self._mine:
            self._pool.close((self._out, self._in))


class Pipes:
    """A worker's pool of pipes for zero-copy transfer."""

    def __init__(self) -> None:
        self.usable = True
        """Whether they should be used at all."""
        self._free: list[tuple[int, int]] = []
        self._made = 0

    def take(self) -> Pipe | None:
        """An empty pipe; None if the pool is exhausted, or pipes can't be used here."""
        if not self.usable:
            return None
        if self._free:
            return Pipe(self, self._free.pop())
        if self._made >= _MOST:
            return None
        ends = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._made += 1
        try:
            fcntl.fcntl(ends[1], fcntl.F_SETPIPE_SZ, _BYTES)
        except OSError:  # others of this user have taken the room
            self.usable = False
            self.close(ends)
            return None
        return Pipe(self, ends)

    def take_back(self, ends: tuple[int, int]) -> None:
        """Return an emptied pipe to the pool."""
        self._free.append(ends)

    def close(self, ends: tuple[int, int]) -> None:
        """Close a pipe, discarding its contents."""
        self._made -= 1
        for end in ends:
            os.close(end)
