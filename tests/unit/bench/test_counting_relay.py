"""The relay with which the archive benchmark counts and delays the requests to a bucket."""

from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from unittest.mock import AsyncMock, call, patch

import pytest

from bench.archive.counting_relay import CountingRelay
from harness.processes.lifecycle import free_port


class EchoingHandler(BaseHTTPRequestHandler):
    """Responds with the request's body, and keeps the connection open."""

    protocol_version = "HTTP/1.1"

    def do_PUT(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.do_PUT()


@pytest.fixture
def server_port():
    with ThreadingHTTPServer(("127.0.0.1", 0), EchoingHandler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def test_each_request_of_a_connection_is_counted_and_delayed_once_even_if_its_body_looks_like_requests(server_port):
    large = b"GET /bucket/pack HTTP/1.1\r\n\r\n" * 10_000
    requests = [("GET", "/bucket/pack", None), ("PUT", "/bucket/pack", large), ("GET", "/bucket?list-type=2", None)]
    with patch("asyncio.sleep", AsyncMock()) as sleep, CountingRelay(free_port(), server_port, 0.02) as relay:
        connection = HTTPConnection(relay.address, relay.port, timeout=10)
        for method, path, body in requests:
            connection.request(method, path, body)
            assert connection.getresponse().read() == (body or b"")
        connection.close()
    assert [request.kind for request in relay.requests] == ["GET", "PUT", "LIST"]
    assert (relay.connections, sleep.await_args_list) == (1, [call(0.02)] * 3)
