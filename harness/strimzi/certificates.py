"""CAs, certificates and PKCS#12 stores of the kinds that Strimzi creates."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs12,
)
from cryptography.x509.oid import NameOID

_VALIDITY: Final = timedelta(days=365)
_CA_USAGE: Final = x509.KeyUsage(
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=True,
    encipher_only=False,
    decipher_only=False,
)


@dataclass(frozen=True)
class RsaCredentials:
    """A certificate and its private key."""

    certificate: x509.Certificate
    key: rsa.RSAPrivateKey

    @property
    def certificate_pem(self) -> str:
        """The certificate, as in ``ca.crt`` or ``user.crt``."""
        return self.certificate.public_bytes(Encoding.PEM).decode()

    @property
    def key_pem(self) -> str:
        """The private key, as in ``ca.key`` or ``user.key``."""
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()

    def build_keystore(self, password: str) -> bytes:
        """The contents of ``user.p12``."""
        encryption = BestAvailableEncryption(password.encode())
        return pkcs12.serialize_key_and_certificates(b"user", self.key, self.certificate, None, encryption)

    def build_truststore(self, password: str) -> bytes:
        """The contents of ``ca.p12``."""
        trusted = pkcs12.PKCS12Certificate(self.certificate, b"ca.crt")
        return pkcs12.serialize_java_truststore([trusted], BestAvailableEncryption(password.encode()))


def create_ca(role: str) -> RsaCredentials:
    """Create the first generation of the ``cluster-ca`` or the ``clients-ca``."""
    key = rsa.generate_private_key(65537, 4096)
    subject = _name_in_strimzi(f"{role} v0")
    builder = (
        _begin_certificate(subject, subject, key)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_CA_USAGE, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    return RsaCredentials(builder.sign(key, hashes.SHA512()), key)


def issue_to_user(ca: RsaCredentials, user: str) -> RsaCredentials:
    """Issue a certificate whose principal is ``CN=<user>``."""
    key = rsa.generate_private_key(65537, 2048)
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, user)])
    builder = _begin_certificate(subject, ca.certificate.subject, key)
    return RsaCredentials(builder.sign(ca.key, hashes.SHA512()), key)


def issue_to_node(ca: RsaCredentials, common_name: str, hosts: Sequence[x509.GeneralName]) -> RsaCredentials:
    """Issue a certificate whose principal is ``CN=<common_name>,O=io.strimzi``."""
    key = rsa.generate_private_key(65537, 2048)
    builder = _begin_certificate(_name_in_strimzi(common_name), ca.certificate.subject, key)
    builder = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False)
    return RsaCredentials(builder.sign(ca.key, hashes.SHA512()), key)


def _name_in_strimzi(common_name: str) -> x509.Name:
    organization = x509.NameAttribute(NameOID.ORGANIZATION_NAME, "io.strimzi")
    return x509.Name([organization, x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _begin_certificate(subject: x509.Name, issuer: x509.Name, key: rsa.RSAPrivateKey) -> x509.CertificateBuilder:
    start = datetime.now(UTC) - timedelta(days=1)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(start + _VALIDITY)
    )
