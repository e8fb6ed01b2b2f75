"""Which connections go through the proxy of the environment."""

import asyncio
import json
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from kubernetes.aio.client.configuration import Configuration

from sluice.kube import client
from sluice.kube.errors import UnavailableError
from sluice.observability.http_pages import FetchError, fetch_page
from sluice.proxies import proxy_for

PROXY = "http://proxy.test:3128"


@pytest.mark.parametrize(
    ("entry", "direct", "proxied"),
    [
        ("10.96.0.0/12", "10.100.3.1", "10.112.0.1"),
        ("10.96.0.1/12", "10.100.3.1:6443", "ten.test"),
        ("10.96.0.1", "10.96.0.1:443", "10.96.0.11"),
        ("10.96.0.1:6443", "10.96.0.1:6443", "10.96.0.1"),
        ("fd00::/108", "[fd00::1]", "10.0.0.1"),
        ("fd00::1", "[fd00:0::1]:8443", "[fd00::2]"),
        ("[fd00::1]:443", "[fd00::1]", "[fd00::1]:8443"),
        ("corp.test", "corp.test", "megacorp.test"),
        ("CORP.test", "Login.Corp.test", "corp.test.org.test"),
        (".svc", "keycloak.sso.svc:8443", "svc"),
        ("*.corp.test", "login.corp.test", "corp.test"),
        ("corp.test:443", "login.corp.test", "login.corp.test:8443"),
        ("", "localhost:8443", "localhost.test"),
        ("10.0.0.0/99", "127.0.0.2", "10.0.0.1"),
    ],
)
def test_an_entry_of_no_proxy_exempts_what_it_exempts_in_go(entry: str, direct: str, proxied: str) -> None:
    environment = {"HTTPS_PROXY": PROXY, "NO_PROXY": f"other.test, {entry} ,"}
    assert proxy_for(f"https://{direct}/keys", environment) is None
    assert proxy_for(f"https://{proxied}/keys", environment) == PROXY


@pytest.mark.parametrize(
    ("environment", "proxy"),
    [
        ({}, None),
        ({"HTTP_PROXY": PROXY}, None),
        ({"https_proxy": PROXY}, PROXY),
        ({"HTTPS_PROXY": "proxy.test:3128", "https_proxy": "http://other.test"}, PROXY),
        ({"HTTPS_PROXY": PROXY, "no_proxy": "*"}, None),
    ],
)
def test_the_variable_of_the_scheme_counts_in_either_case(environment: dict[str, str], proxy: str | None) -> None:
    assert proxy_for("https://login.test", environment) == proxy


@dataclass
class RefusingServer:
    """Notes the first line of each request, and answers with status 403."""

    address: str = ""
    asked: list[str] = field(default_factory=list)

    async def refuse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.asked.append((await reader.readuntil(b"\r\n\r\n")).decode().partition(" HTTP/")[0])
        writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        writer.close()


@pytest.fixture
async def server() -> AsyncIterator[RefusingServer]:
    refusing = RefusingServer()
    async with await asyncio.start_server(refusing.refuse, "127.0.0.1", 0) as running:
        refusing.address = f"127.0.0.1:{running.sockets[0].getsockname()[1]}"
        yield refusing


@pytest.fixture
def behind_the_proxy(server: RefusingServer, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("KUBECONFIG", "https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HTTPS_PROXY", f"http://me:hunter2@{server.address}")
    monkeypatch.setenv("NO_PROXY", "10.96.0.0/12")


@pytest.mark.parametrize(
    ("address", "said"),
    [("{}", "refuses the connection (status 403)"), ("127.0.0.1:port", "is not a valid URL")],
)
async def test_trouble_with_the_proxy_is_told_without_its_password(
    server: RefusingServer, address: str, said: str
) -> None:
    environment = {"HTTPS_PROXY": f"http://me:hunter2@{address.format(server.address)}"}
    async with aiohttp.ClientSession() as session:
        with pytest.raises(FetchError, match="the proxy") as raised:
            await fetch_page(session, "https://login.test/keys", (), environment=environment)
    assert said in str(raised.value)
    assert "hunter2" not in str(raised.value)


@pytest.mark.usefixtures("behind_the_proxy")
async def test_a_kubeconfig_is_used_through_the_proxy(server: RefusingServer, tmp_path: Path) -> None:
    config = {
        "current-context": "it",
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "clusters": [{"name": "it", "cluster": {"server": "https://kubernetes.test:6443"}}],
        "users": [{"name": "it", "user": {"token": "mine"}}],
    }
    (tmp_path / "config").write_text(json.dumps(config))
    kube = await client.Kube.connect(kubeconfig=str(tmp_path / "config"))
    with pytest.raises(UnavailableError, match=f"the proxy {server.address} refuses"):
        await kube.version()
    await kube.close()
    assert server.asked == ["CONNECT kubernetes.test:6443"]


@pytest.mark.usefixtures("behind_the_proxy")
async def test_a_pod_asks_its_api_server_directly(server: RefusingServer, monkeypatch: pytest.MonkeyPatch) -> None:
    def load_service_account(client_configuration: Configuration) -> None:
        client_configuration.host = "https://kubernetes.test"

    asked: list[str] = []

    async def resolve_nothing(_: object, host: str, *__: Any, **___: Any) -> None:
        asked.append(host)
        raise OSError("no such host")

    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "kubernetes.test")
    monkeypatch.setattr(client, "load_incluster_config", load_service_account)
    monkeypatch.setattr(aiohttp.TCPConnector, "_resolve_host", resolve_nothing)
    kube = await client.Kube.connect()
    with pytest.raises(UnavailableError):
        await kube.version()
    await kube.close()
    assert (asked, server.asked) == (["kubernetes.test"], [])
