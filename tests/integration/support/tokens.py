"""An OIDC issuer on loopback, tokens of the API server, and clients that log in with tokens."""

import asyncio
import base64
import json
import ssl
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

from confluent_kafka import KafkaError, KafkaException, Producer
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from harness.tls.certificates import CertificateAuthority
from harness.waiting import PATIENCE
from sluice.kube.client import Kube, path_of

AUDIENCE, SECRET = "kafka-demo", "SECRET"


def _encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Issuer:
    """Publishes its key over HTTPS, and gives tokens to clients with `SECRET` at ``token_url``."""

    def __init__(self) -> None:
        self.authority = CertificateAuthority("company CA")
        self.url = self.token_url = ""
        self.down = False
        self.life = 900
        """Seconds for which tokens are valid."""
        self.issued: list[str] = []
        """The tokens that clients have fetched."""
        self.change_key()

    def change_key(self) -> None:
        self._key = rsa.generate_private_key(65537, 2048)
        self.key_id = f"key-{time.time_ns()}"

    def token(self, client: str, **claims: Any) -> str:
        now = int(time.time())
        usual = {
            "iss": self.url,
            "aud": AUDIENCE,
            "sub": "f81d4fae",
            "client_id": client,
            "iat": now,
            "exp": now + self.life,
        }
        parts = ({"alg": "RS256", "kid": self.key_id}, usual | claims)
        signed = ".".join(_encoded(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{_encoded(self._key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"

    def pages(self) -> dict[str, Any]:
        modulus = _encoded(self._key.public_key().public_numbers().n.to_bytes(256))
        return {
            "/apps/.well-known/openid-configuration": {"issuer": self.url, "jwks_uri": f"{self.url}/keys"},
            "/apps/keys": {"keys": [{"kty": "RSA", "kid": self.key_id, "use": "sig", "n": modulus, "e": "AQAB"}]},
        }


@contextmanager
def running_issuer(folder: Path) -> Iterator[Issuer]:
    """An issuer that serves until the end of the block."""
    issuer = Issuer()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.answer(None if issuer.down else issuer.pages().get(self.path))

        def do_POST(self) -> None:
            form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
            client, _, secret = (
                base64.b64decode(self.headers.get("Authorization", "Basic ")[6:]).decode().partition(":")
            )
            known = secret == SECRET and form["grant_type"] == ["client_credentials"]
            if issuer.down:
                self.answer(None)
            elif known:
                issuer.issued.append(token := issuer.token(client))
                self.answer({"access_token": token, "token_type": "Bearer"})
            else:
                self.answer({"error": "invalid_client"}, 401)

        def answer(self, page: object, status: int = 200) -> None:
            body = json.dumps(page).encode()
            self.send_response(503 if page is None else status)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            pass

    pair, context = issuer.authority.issue("issuer"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (folder / "issuer.pem").write_text(pair.key_pem + pair.cert_pem)
    context.load_cert_chain(folder / "issuer.pem")
    with ExitStack() as stack:
        secure, plain = (stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler)) for _ in range(2))
        secure.socket = context.wrap_socket(secure.socket, server_side=True)
        issuer.url = f"https://127.0.0.1:{secure.server_port}/apps"
        issuer.token_url = f"http://127.0.0.1:{plain.server_port}/token"
        for server in (secure, plain):
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
        yield issuer


async def token_of(kube: Kube, namespace: str, account: str, audience: str) -> str:
    """A token of a ServiceAccount, requested as the kubelet does for a projected volume."""
    metadata = {"name": account, "namespace": namespace}
    await kube.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
    path = f"{path_of('v1', 'ServiceAccount', namespace, account)}/token"
    asked = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"audiences": [audience]}}
    return str((await kube._request("POST", "TokenRequest", path, body=asked))["status"]["token"])


class Client:
    """A producer of librdkafka that keeps its connections."""

    def __init__(self, config: Mapping[str, Any], token: str | None = None) -> None:
        self._refused: list[str] = []
        login = {} if token is None else {"oauth_cb": lambda _: (token, time.time() + 900)}
        self._producer = Producer({**config, **login, "error_cb": self._note, "log_level": 0, "linger.ms": 0})

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self._producer.purge()
        self._producer.close()

    async def write(self, topic: str = "bills") -> str:
        """Write to both partitions: ``ok``, the errors, or the words with which a broker refuses the login."""
        return await asyncio.to_thread(self._write, topic)

    def _write(self, topic: str) -> str:
        answers: list[str] = []
        for partition in (0, 1):
            try:
                self._producer.produce(
                    topic,
                    b"bill",
                    partition=partition,
                    on_delivery=lambda no, _: answers.append(no.name() if no else "ok"),
                )
            except KafkaException as error:  # once it knows of a refusal, the client refuses by itself
                answers.append(error.args[0].name())
        end = time.monotonic() + PATIENCE
        while len(answers) < 2 and not self._refused:
            assert time.monotonic() < end
            self._producer.poll(0.02)
        return self._refused[0] if self._refused else " ".join(sorted(set(answers)))

    def _note(self, error: KafkaError) -> None:
        if error.code() == KafkaError._AUTHENTICATION:
            self._refused.append(error.str())
