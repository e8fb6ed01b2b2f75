"""A network namespace with only a loopback interface, for servers that insist on listening on all addresses."""

import asyncio
import fcntl
import os
import socket
import struct
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

from harness.processes.lifecycle import Process, server_listens
from harness.servers.relay import Relay

_SIOCSIFFLAGS: Final = 0x8914
_IFF_UP: Final = 1


class NetworkNamespace:
    """The namespace belongs to one thread, whose sockets and child processes are created in it.

    It has no name, so Linux removes it when the last of them is gone, even if the tests are killed.
    """

    def __init__(self, thread: ThreadPoolExecutor, stack: ExitStack) -> None:
        self._thread = thread
        self._stack = stack

    def start(self, command: Sequence[str], log: Path, environment: Mapping[str, str]) -> Process:
        """Start a process in the namespace. It is killed when the namespace is closed."""
        process = self._thread.submit(Process, command, log, environment).result()
        self._stack.callback(process.kill)
        return process

    def listens(self, process: Process, port: int) -> bool:
        """Whether a port in the namespace accepts connections. Raises RuntimeError if the process has ended."""
        return self._thread.submit(server_listens, process, f"tcp://127.0.0.1:{port}").result()

    def allow_port(self, port: int) -> None:
        """Let the namespace's processes reach a server on the loopback interface outside, at its usual address."""
        listener = self._thread.submit(socket.create_server, ("127.0.0.1", port)).result()
        self._stack.enter_context(_NamespaceRelay(listener, port))


class _NamespaceRelay(Relay):
    """Accepts connections in the namespace. Its own thread is outside, and connects to the server from there."""

    def __init__(self, listener: socket.socket, port: int) -> None:
        super().__init__(port, port)
        self._socket = listener

    async def _listen(self) -> asyncio.Server:
        return await asyncio.start_server(self._pass_on, sock=self._socket)


@contextmanager
def open_network_namespace() -> Iterator[NetworkNamespace]:
    """A new namespace. Raises OSError without root."""
    with ThreadPoolExecutor(1) as thread, ExitStack() as stack:
        thread.submit(_move_thread_to_new_namespace).result()
        yield NetworkNamespace(thread, stack)


def _move_thread_to_new_namespace() -> None:
    os.unshare(os.CLONE_NEWNET)
    with socket.socket() as control:
        fcntl.ioctl(control, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))
