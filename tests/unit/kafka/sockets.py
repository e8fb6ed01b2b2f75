"""Connected sockets on the loopback interface."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def open_socket_pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    """Two ends of a TCP connection; the second one doesn't block."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        one = socket.create_connection(server.getsockname())
        other, _ = server.accept()
    other.setblocking(False)
    with one, other:
        yield one, other
