"""Servers on loopback that accept connections and never respond, like brokers behind a broken VPN."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager


@contextmanager
def silent_servers(count: int) -> Iterator[list[str]]:
    """The servers' addresses. The kernel accepts their connections."""
    with ExitStack() as stack:
        servers = [stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=1024)) for _ in range(count)]
        yield [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]
