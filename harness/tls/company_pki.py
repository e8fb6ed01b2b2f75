"""A company's PKI for tests: roots, intermediates and leaves, also with faults."""

import ipaddress
import os
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import NameOID

from sluice.kube import provided_pem
from sluice.kube.pki import key_pem_of
from sluice.plan.cluster.keys.certificate_checks import CertificateChain, CertificateDefect, is_address

NOW: Final = datetime.now(UTC).replace(microsecond=0)
Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
_CRITICAL: Final = (x509.BasicConstraints, x509.UnrecognizedExtension)


@dataclass(frozen=True)
class Issued:
    """A certificate, its key, and its CA."""

    certificate: x509.Certificate
    key: Key
    by: Issued | None

    @property
    def pem(self) -> str:
        return self.certificate.public_bytes(serialization.Encoding.PEM).decode()

    @property
    def chain(self) -> list[Issued]:
        return [self, *(self.by.chain if self.by else ())]

    def files(self) -> dict[str, str]:
        """Its Secret as cert-manager writes it."""
        presented = "".join(one.pem for one in self.chain[:-1] or self.chain)
        return {"tls.crt": presented, "tls.key": key_pem_of(self.key), "ca.crt": self.chain[-1].pem}


def authority(
    name: str,
    by: Issued | None = None,
    *,
    days: float = 3000,
    key: Key | None = None,
    path_length: int | None = None,
    extensions: Sequence[x509.ExtensionType] = (),
) -> Issued:
    """A CA. Its key identifier isn't the SHA-1 of its key, as with those that Go creates."""
    own = [x509.BasicConstraints(ca=True, path_length=path_length), x509.SubjectKeyIdentifier(os.urandom(20))]
    return _issue(name, by, key, -100, days, [*own, *extensions])


def leaf(
    by: Issued | None,
    names: Sequence[str] = ("kafka.example.com",),
    *,
    days: float = 90,
    from_day: float = -1,
    key: Key | None = None,
    extensions: Sequence[x509.ExtensionType] = (),
) -> Issued:
    """A server's certificate, which is valid between two days that are counted from now."""
    general = [x509.IPAddress(ipaddress.ip_address(one)) if is_address(one) else x509.DNSName(one) for one in names]
    own = [x509.SubjectAlternativeName(general)] if names else []
    return _issue("kafka", by, key, from_day, days, [*own, *extensions])


def read(files: dict[str, str]) -> CertificateChain | CertificateDefect:
    certificates = {name: text for name, text in files.items() if name != "tls.key"}
    return provided_pem.read_chain(("tls.key", files["tls.key"]), certificates, NOW)


def chain(issued: Issued, **files: str) -> CertificateChain:
    found = read(issued.files() | {name.replace("_", "."): text for name, text in files.items()})
    assert isinstance(found, CertificateChain), found
    return found


def _issue(
    name: str, by: Issued | None, key: Key | None, first: float, last: float, extensions: Sequence[x509.ExtensionType]
) -> Issued:
    key = key or ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)] if name else [])
    builder = x509.CertificateBuilder(
        issuer_name=by.certificate.subject if by else subject,
        subject_name=subject,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
    )
    builder = builder.not_valid_before(NOW + timedelta(days=first)).not_valid_after(NOW + timedelta(days=last))
    for extension in extensions:
        builder = builder.add_extension(extension, critical=isinstance(extension, _CRITICAL))
    return Issued(builder.sign(by.key if by else key, hashes.SHA256()), key, by)
