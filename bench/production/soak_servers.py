"""The servers that the operator uses in the soak: SeaweedFS, Vault, and stand-ins for the others.

They listen on loopback. Pods reach each through a relay at the nodes' address, which adds TLS, can be away, and sees
which credentials the operator sends.
"""

import asyncio
import base64
import json
import ssl
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from aiohttp import web
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from bench.production.soak_msk import StandInMsk
from harness.servers.object_store import S3Server, start_s3
from harness.servers.schema_registry import StandInRegistry
from harness.servers.vault import VaultServer, start_vault
from harness.tls import company_pki

AUDIENCE: Final = "kafka"
CLIENT_ID: Final = "watcher"
ACCESS_KEYS: Final = tuple(f"key-{number}" for number in range(400))
"""Further keys of SeaweedFS's administrator."""


class TlsRelay:
    """Passes TLS connections on to a plain server on loopback."""

    def __init__(self, upstream: str) -> None:
        self.url = ""
        self._port = urlsplit(upstream).port
        self._is_away = False
        self._clients: set[asyncio.StreamWriter] = set()
        self._awaited: dict[tuple[str, bytes], asyncio.Event] = {}

    @asynccontextmanager
    async def serve(self, host: str, tls: ssl.SSLContext) -> AsyncIterator[TlsRelay]:
        """Listen at ``host`` for the time of the block."""
        server = await asyncio.start_server(self._relay, host, 0, ssl=tls)
        self.url = f"https://{host}:{server.sockets[0].getsockname()[1]}"
        try:
            yield self
        finally:
            server.close()
            self.set_away(True)

    def set_away(self, is_away: bool) -> None:
        """While it is away, all connections are reset."""
        self._is_away = is_away
        for client in self._clients if is_away else ():
            client.transport.abort()

    async def wait_for_request(self, sender: str, text: str) -> None:
        """Wait until the pod with this address sends a request that contains the text."""
        seen = self._awaited[sender, text.encode()] = asyncio.Event()
        try:
            await seen.wait()
        finally:
            del self._awaited[sender, text.encode()]

    async def _relay(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        if self._is_away:
            client.transport.abort()
            return
        self._clients.add(client)
        try:
            answers, server = await asyncio.open_connection("127.0.0.1", self._port)
            sender = client.get_extra_info("peername")[0]
            await asyncio.gather(self._copy(requests, server, sender), self._copy(answers, client, None))
        finally:
            self._clients.discard(client)
            client.close()

    async def _copy(self, source: asyncio.StreamReader, target: asyncio.StreamWriter, sender: str | None) -> None:
        with suppress(OSError):  # either side may reset its connection, which ends both directions
            while data := await source.read(1 << 16):
                for (awaited_sender, text), seen in self._awaited.items():
                    if awaited_sender == sender and text in data:
                        seen.set()
                target.write(data)
                await target.drain()
        target.close()


class _Issuer:
    """An OAuth server that gives any client a signed token for `CLIENT_ID`."""

    def __init__(self) -> None:
        self.url = ""
        self._key = rsa.generate_private_key(65537, 2048)

    async def answer(self, request: web.BaseRequest) -> web.Response:
        await request.read()
        if request.path == "/token":
            return web.json_response({"access_token": self._sign(), "token_type": "Bearer", "expires_in": 600})
        if request.path == "/keys":
            modulus = _encode(self._key.public_key().public_numbers().n.to_bytes(256))
            key = {"kty": "RSA", "kid": "only", "use": "sig", "alg": "RS256", "n": modulus, "e": "AQAB"}
            return web.json_response({"keys": [key]})
        return web.json_response({"issuer": self.url, "jwks_uri": f"{self.url}/keys"})

    def _sign(self) -> str:
        now = int(time.time())
        claims = {"iss": self.url, "aud": AUDIENCE, "sub": CLIENT_ID, "iat": now, "exp": now + 600}
        parts: list[Mapping[str, object]] = [{"alg": "RS256", "kid": "only", "typ": "JWT"}, claims]
        signed = ".".join(_encode(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{_encode(self._key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


async def _answer_as_prometheus(_: web.BaseRequest) -> web.Response:
    return web.json_response({"status": "success", "data": {"resultType": "scalar", "result": [time.time(), "0"]}})


@dataclass(frozen=True)
class SoakServers:
    """The servers and their relays, whose certificate is from ``root``."""

    root: company_pki.Issued
    s3: S3Server
    vault: VaultServer
    msk: StandInMsk
    bucket_relay: TlsRelay
    vault_relay: TlsRelay
    registry_relay: TlsRelay
    issuer_relay: TlsRelay
    prometheus_relay: TlsRelay
    msk_relay: TlsRelay


@asynccontextmanager
async def start_servers(folder: Path, host: str) -> AsyncIterator[SoakServers]:
    """Run the servers with their files in ``folder``, and their relays at ``host``."""
    root, registry, issuer = company_pki.authority("Soak"), StandInRegistry(), _Issuer()
    files = company_pki.leaf(root, [host]).files()
    (pem := folder / "relays.pem").write_text(files["tls.crt"] + files["tls.key"])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pem)

    async def answer_as_registry(request: web.BaseRequest) -> web.Response:
        status, answer = registry.answer(request.method, request.raw_path, json.loads(await request.read() or "null"))
        return web.json_response(answer, status=status)

    async with AsyncExitStack() as stack:
        s3 = stack.enter_context(start_s3(folder / "s3", further_access_keys=ACCESS_KEYS))
        vault = stack.enter_context(start_vault(folder / "vault"))
        upstreams = [s3.endpoint, vault.address]
        for handler in (answer_as_registry, issuer.answer, _answer_as_prometheus):
            runner = web.ServerRunner(web.Server(handler, access_log=None), shutdown_timeout=0.1)
            await runner.setup()
            stack.push_async_callback(runner.cleanup)
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            upstreams.append(f"http://127.0.0.1:{runner.addresses[0][1]}")
        msk = await stack.enter_async_context(StandInMsk())
        upstreams.append(f"tcp://127.0.0.1:{msk.port}")
        relays = [await stack.enter_async_context(TlsRelay(upstream).serve(host, tls)) for upstream in upstreams]
        servers = SoakServers(root, s3, vault, msk, *relays)
        issuer.url = servers.issuer_relay.url
        msk.advertise(servers.msk_relay.url)
        yield servers
