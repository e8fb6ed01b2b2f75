"""TLS over a route is verified as over a direct connection, by both clients of Kafka."""

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from sluice.browse.broker_port_forwarding import PodRoute
from sluice.browse.route import open_route
from sluice.browse.session import NoRouteError
from sluice.kafka.admin import requests
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import connect_socket
from sluice.kube.pki import issue_certificate, make_authority

HOST = "demo-tls-0.shop.svc"


class OneServer:
    """A route on which every address leads to one server, which has a certificate for `HOST`."""

    def __init__(self, port: int, ca_pem: str, handshakes: list[bool]) -> None:
        self.port, self.ca_pem, self.handshakes = port, ca_pem, handshakes
        self.hang_ups = 0

    async def connect(self, host: str, port: int, _: ConnectionSettings) -> socket.socket:
        if self.hang_ups:
            self.hang_ups -= 1
            sock, far_end = socket.socketpair()
            far_end.close()
            return sock
        sock = socket.socket()
        sock.setblocking(False)
        await asyncio.get_running_loop().sock_connect(sock, ("127.0.0.1", self.port))
        return sock

    def settings(self, host: str) -> ConnectionSettings:
        return ConnectionSettings(bootstrap_servers=(f"{host}:9093",), tls=True, ca_pem=self.ca_pem, route=self.connect)


@pytest.fixture
async def route(tmp_path: Path) -> AsyncIterator[OneServer]:
    now = datetime.now(UTC)
    authority = make_authority("ca", now)
    pair = issue_certificate(authority, "broker", [HOST], now)
    (tmp_path / "server.pem").write_text(pair.cert_pem + pair.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    handshakes: list[bool] = []

    def accept(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        handshakes.append(True)
        writer.close()

    async with await asyncio.start_server(accept, "127.0.0.1", 0, ssl=context) as server:
        yield OneServer(server.sockets[0].getsockname()[1], authority.cert_pem, handshakes)


async def test_records_go_only_to_a_server_with_the_brokers_name(route: OneServer) -> None:
    (await connect_socket(HOST, 9093, route.settings(HOST))).close()
    with pytest.raises(ssl.SSLCertVerificationError, match="Hostname mismatch"):
        await connect_socket("demo-tls-1.shop.svc", 9093, route.settings(HOST))


async def test_a_pod_that_hangs_up_gets_the_route_asked_once_more(route: OneServer) -> None:
    route.hang_ups = 1
    (await connect_socket(HOST, 9093, route.settings(HOST))).close()
    route.hang_ups = 2
    with pytest.raises(ConnectionError, match="may be restarting"):
        await connect_socket(HOST, 9093, route.settings(HOST))


async def test_admin_requests_go_only_to_a_server_with_the_brokers_name(
    route: OneServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(requests, "BOOTSTRAP_SECONDS", 0.3)
    admin = KafkaAdmin(route.settings("demo-tls-1.shop.svc"))
    with pytest.raises(KafkaUnreachableError, match="Hostname mismatch"):
        await admin.describe_cluster()
    await admin.close()
    assert not route.handshakes


@pytest.mark.parametrize(
    ("tls", "refusal", "is_forwarded"), [(True, None, False), (False, None, True), (False, NoRouteError("no"), False)]
)
async def test_without_tls_a_name_inside_kubernetes_is_trusted_only_if_there_is_no_port_forward(
    monkeypatch: pytest.MonkeyPatch, tls: bool, refusal: Exception | None, is_forwarded: bool
) -> None:
    monkeypatch.setattr("sluice.browse.route.find_direct_obstacle", AsyncMock(return_value=None))
    monkeypatch.setattr(PodRoute, "survey", AsyncMock(side_effect=refusal))
    inside = ConnectionSettings(bootstrap_servers=("demo-plain-bootstrap.shop.svc:9092",), tls=tls)
    async with open_route(Mock(), Mock(), inside) as settings:
        assert (settings.route is not None) == is_forwarded
