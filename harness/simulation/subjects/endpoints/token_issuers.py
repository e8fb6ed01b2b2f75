"""Issuers of the tokens that listeners take: the API server, and OIDC servers with their public keys."""

import json
import ssl
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from harness.simulation.subjects.endpoints.certificates import is_server_trusted, issue
from harness.simulation.subjects.endpoints.company import put_secret
from harness.tls.company_pki import Issued
from sluice.observability.http_pages import FetchError

_DISCOVERY = "/.well-known/openid-configuration"


class SignedToken(NamedTuple):
    """``key`` stands for the signature: a broker verifies the token if it has this public key."""

    claims: dict
    key: dict


@dataclass
class TokenIssuer:
    """``root`` has signed the server's certificate; None is a public CA."""

    url: str
    root: Issued | None = None
    has_discovery: bool = True
    generation: int = 0

    @property
    def key(self):
        name = f"{self.url.encode().hex()}-{self.generation}"
        return {"kty": "RSA", "kid": name, "n": name, "e": "AQAB"}

    @property
    def keys_url(self):
        return f"{self.url.rstrip('/')}/certs"

    def write_pages(self):
        discovery = {self.url.rstrip("/") + _DISCOVERY: {"issuer": self.url, "jwks_uri": self.keys_url}}
        return {self.keys_url: {"keys": [self.key | {"use": "sig"}]}} | (discovery if self.has_discovery else {})

    def sign(self, audience, **claims):
        return SignedToken({"iss": self.url, "aud": [audience], "sub": "f81d4fae"} | claims, self.key)


@cache
def _read_system_authorities():
    return set(ssl.create_default_context().get_ca_certs(binary_form=True))


class TokenIssuers:
    def __init__(self, simulation):
        self._simulation, self._servers = simulation, []
        self.kubernetes = TokenIssuer("https://kubernetes.example")
        self.replace_keys()

    def draw_issuer(self, chance):
        """Start a server. Returns it, and the fields of ``oidc`` that lead to it."""
        name = f"login-{len(self._servers)}"
        root = issue(f"Root of {name}", self._simulation.now, 7000) if chance.random() < 0.7 else None
        url = f"https://{name}.example.com{chance.choice(('', '/', '/realms/apps'))}"
        self._servers.append(issuer := TokenIssuer(url, root, has_discovery=chance.random() < 0.5))
        fields = {"issuer": url} | ({} if issuer.has_discovery else {"jwksUri": issuer.keys_url})
        if root:
            put_secret(self._simulation, name, {"ca.crt": root.pem})
            fields["caSecretRef"] = {"name": name, "key": "ca.crt"}
        return issuer, fields

    def replace_keys(self):
        for issuer in (self.kubernetes, *self._servers):
            issuer.generation += 1
        keys, discovery = map(json.dumps, self.kubernetes.write_pages().values())
        self._simulation.kubernetes.pages |= {_DISCOVERY: discovery, "/openid/v1/jwks": keys}

    async def fetch_page(self, session, url, *_, **__):
        """In place of the product's function of this name."""
        issuer = next((one for one in self._servers if url.split("/")[2] == one.url.split("/")[2]), None)
        if issuer is None:
            raise FetchError("it can't be reached: Name or service not known")
        authorities, trusted = session.connector._ssl.get_ca_certs(binary_form=True), None
        if set(authorities) != _read_system_authorities():
            trusted = "".join(map(ssl.DER_cert_to_PEM_cert, authorities))
        if not is_server_trusted(issuer.root, trusted):
            raise FetchError("its certificate isn't trusted: unable to get local issuer certificate")
        page = issuer.write_pages().get(url)
        return (200, json.dumps(page).encode()) if page else (404, b"Not Found")
