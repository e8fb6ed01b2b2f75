"""Credentials as clients have them, and what Kafka lets them do."""

import base64
from dataclasses import dataclass, field
from functools import lru_cache

from cryptography import x509

from sluice.api.objects import Key


@lru_cache(maxsize=1024)
def _decode_value(text):
    return base64.b64decode(text).decode(errors="surrogateescape")  # a keystore is no text


def read_secret(body):
    return {key: _decode_value(text) for key, text in ((body or {}).get("data") or {}).items()}


def encode_values(values):
    return {key: base64.b64encode(text.encode()).decode() for key, text in values.items()}


@lru_cache(maxsize=1024)
def read_certificate(pem):
    return x509.load_pem_x509_certificate(pem.encode())


@dataclass(frozen=True)
class Credentials:
    """One version of a User's Secret. ``uid`` is that of the User which got it."""

    user: Key
    login: str
    password: str | None
    certificate: str | None
    uid: str | None = field(compare=False)
    secret: dict = field(compare=False, repr=False)

    @classmethod
    def read(cls, user, uid, secret):
        """None if the Secret has neither a password nor a certificate."""
        data = read_secret(secret)
        if certificate := data.get("user.crt"):
            login = read_certificate(certificate).subject.rfc4514_string().removeprefix("CN=")
            return cls(user, login, None, certificate, uid, secret)
        if data.get("username") and data.get("password"):
            return cls(user, data["username"], data["password"], None, uid, secret)
        return None

    def find_principal(self, simulation, login=None):
        """Their principal, under their own login or another; None if they are refused or have no permission."""
        kafka, nodes, login = simulation.kafka, getattr(simulation.cluster, "nodes", None), login or self.login
        if self.password is not None:
            accepted = kafka.accepts(login, self.password)
        else:
            accepted = nodes is not None and login == self.login and nodes.accepts_client(self.certificate)
        name = nodes.find_principal(login) if nodes else login
        has_permissions = any(acl.principal == f"User:{name}" and acl.permission == "Allow" for acl in kafka.acls)
        return f"User:{name}" if accepted and has_permissions else None

    def list_principals(self, simulation):
        """All that a thief could log in as: the names of logins are no secret."""
        logins = {self.login, *(name for name in simulation.kafka.credentials if name.startswith(self.user.name))}
        return sorted({principal for login in logins if (principal := self.find_principal(simulation, login))})
