"""Creates and reads a cluster's private keys and X.509 certificates. Keys are random, so this isn't in `plan`."""

import ipaddress
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import lru_cache
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from sluice.plan.cluster.keys.certificates import AUTHORITY_LIFETIME, LIFETIME, CertificateFacts, KeysInUse

_BACKDATED: Final = timedelta(minutes=10)
"""Clocks of nodes may be behind ours."""
_LONGEST_CURVE_KEY: Final = 500
"""Characters of PEM. Only longer (RSA) keys are cached: thousands of Users' keys would evict them."""

_Signer = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


class AuthorityError(Exception):
    """A CA's certificate or key can't be used; the text says which and why."""


@dataclass(frozen=True)
class KeyPair:
    """A certificate and its key (PKCS#8, as Kafka wants it), both PEM."""

    cert_pem: str
    key_pem: str = field(repr=False)


def make_authority(common_name: str, now: datetime, lifetime: timedelta = AUTHORITY_LIFETIME) -> KeyPair:
    """Create a self-signed CA that may sign only leaf certificates."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name(common_name)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _BACKDATED)
        .not_valid_after(now + lifetime)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(authority=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return KeyPair(_pem(certificate), key_pem_of(key))


def issue_certificate(
    authority: KeyPair, common_name: str, names: Iterable[str], now: datetime, lifetime: timedelta = LIFETIME
) -> KeyPair:
    """Issue a server and client certificate for these DNS names and IP addresses. It never outlives its CA.

    Raises `AuthorityError` if the CA is unreadable, has expired, or doesn't match its key.
    """
    try:
        issuer = x509.load_pem_x509_certificate(authority.cert_pem.encode())
        signer = _private_key(authority.key_pem)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise AuthorityError(f"the CA's certificate or key can't be read: {error}") from error
    if not isinstance(signer, _Signer) or signer.public_key() != issuer.public_key():
        raise AuthorityError(_why_mismatched(signer, authority.cert_pem))
    if issuer.not_valid_after_utc <= now:
        raise AuthorityError(f"the CA expired on {issuer.not_valid_after_utc:%Y-%m-%d}")
    key = ec.generate_private_key(ec.SECP256R1())
    builder = (
        x509.CertificateBuilder()
        .subject_name(_name(common_name))
        .issuer_name(issuer.subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _BACKDATED)
        .not_valid_after(min(now + lifetime, issuer.not_valid_after_utc))
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(authority=False), critical=True)
        .add_extension(
            x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]), critical=False
        )
        .add_extension(_identifier(issuer, signer), critical=False)
    )
    alternatives = [_general_name(name) for name in sorted(names)]
    if alternatives:
        builder = builder.add_extension(x509.SubjectAlternativeName(alternatives), critical=False)
    return KeyPair(_pem(builder.sign(signer, hashes.SHA256())), key_pem_of(key))


def _why_mismatched(key: PrivateKeyTypes, pem: str) -> str:
    with suppress(ValueError, UnsupportedAlgorithm):
        first, *others = x509.load_pem_x509_certificates(pem.encode())
        for other in others:
            if other.public_key() == key.public_key() != first.public_key():
                return (
                    f"the CA's key belongs to {other.subject.rfc4514_string()}, but it must belong to the first "
                    f"certificate of the chain, which is {first.subject.rfc4514_string()}"
                )
    return "the CA's key isn't the RSA or elliptic-curve key of its certificate"


def inspect_certificate(pair: KeyPair, authority_pem: str) -> CertificateFacts | None:
    """A certificate's names and validity, and whether this CA signed it and the key fits; None if unreadable."""
    try:
        certificate = x509.load_pem_x509_certificate(pair.cert_pem.encode())
        key = _private_key(pair.key_pem)
        authority = x509.load_pem_x509_certificate(authority_pem.encode())
    except ValueError, TypeError, UnsupportedAlgorithm:
        return None
    try:
        certificate.verify_directly_issued_by(authority)
        trusted = certificate.public_key() == key.public_key()
    except ValueError, TypeError, InvalidSignature:
        trusted = False
    common = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return CertificateFacts(
        common_name=str(common[0].value) if common else "",
        names=certificate_names(certificate),
        not_before=certificate.not_valid_before_utc,
        not_after=certificate.not_valid_after_utc,
        trusted=trusted,
        latest=authority.not_valid_after_utc,
    )


def certificates_in(pem: str) -> list[str]:
    """All certificates of a PEM text, each normalized so that it can be compared; empty if any is unreadable."""
    try:
        return [_pem(certificate) for certificate in x509.load_pem_x509_certificates(pem.encode())]
    except ValueError:
        return []


def first_certificate(pem: str) -> str:
    """The first certificate of a PEM text, normalized; empty if there is none."""
    return next(iter(certificates_in(pem)), "")


def leaf_certificates(pem: str) -> dict[str, str]:
    """Map the first certificate of a PEM text, and each one that issued no other one in it, to its subject."""
    found = {cert: x509.load_pem_x509_certificate(cert.encode()) for cert in certificates_in(pem)}
    above = {cert.issuer for cert in found.values() if cert.issuer != cert.subject}
    return {
        text: cert.subject.rfc4514_string()
        for place, (text, cert) in enumerate(found.items())
        if place == 0 or cert.subject not in above
    }


def parse_keystore(keystore_pem: str) -> KeyPair | None:
    """Certificate and key of a node's keystore; None if they can't be read."""
    try:
        key = serialization.load_pem_private_key(keystore_pem.encode(), password=None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        return None
    certificates = certificates_in(keystore_pem)
    return KeyPair(certificates[0], key_pem_of(key)) if certificates else None


def explain_bad_keystore(pair: KeyPair, now: datetime) -> str | None:
    """The reason that a listener can't serve TLS with this key and chain, or None. Kafka would load them anyway."""
    try:
        certificate = x509.load_pem_x509_certificates(pair.cert_pem.encode())[0]
        key = _private_key(pair.key_pem)
    except ValueError, TypeError, UnsupportedAlgorithm:
        return "can't be read"
    if "BEGIN PRIVATE KEY" not in pair.key_pem:
        return "has a private key that isn't in PKCS#8 format"
    if certificate.public_key() != key.public_key():
        return "doesn't match its key"
    if not certificate.not_valid_before_utc <= now < certificate.not_valid_after_utc:
        return "isn't valid at this time"
    return None


def find_keys_in_use(pair: KeyPair, trusted_pem: str, wanted_pem: str = "") -> KeysInUse | None:
    """The trusted CAs, issuer and expiry of a node with this key pair; None if its certificate is unreadable.

    A CA that was renewed with the same key matches twice: then its certificate in ``wanted_pem`` counts as the issuer.
    """
    wanted = certificates_in(wanted_pem)[:1]
    trusted = sorted(certificates_in(trusted_pem), key=lambda authority: authority not in wanted)
    end = certificate_expiry(pair.cert_pem)
    facts = ((authority, inspect_certificate(pair, authority)) for authority in trusted)
    issuer = next((authority for authority, leaf_facts in facts if leaf_facts is not None and leaf_facts.trusted), None)
    return None if end is None else KeysInUse(frozenset(trusted), issuer, end)


def certificate_expiry(pem: str) -> datetime | None:
    """Expiry of the first certificate in a text; None if none is readable."""
    try:
        return x509.load_pem_x509_certificate(pem.encode()).not_valid_after_utc
    except ValueError:
        return None


def certificate_start(pem: str) -> datetime | None:
    """The time at which `issue_certificate` created the first certificate in a text; None if none is readable."""
    try:
        return x509.load_pem_x509_certificate(pem.encode()).not_valid_before_utc + _BACKDATED
    except ValueError:
        return None


def certificate_names(certificate: x509.Certificate) -> frozenset[str]:
    """DNS names and IP addresses that a certificate is valid for."""
    try:
        alt_names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return frozenset()
    addresses = (str(address) for address in alt_names.get_values_for_type(x509.IPAddress))
    return frozenset((*alt_names.get_values_for_type(x509.DNSName), *addresses))


def _private_key(pem: str) -> PrivateKeyTypes:
    # Checking an RSA key takes a tenth of a second, and a cluster's reconciliation reads its keys many times.
    return _checked_key(pem) if len(pem) > _LONGEST_CURVE_KEY else _checked_key.__wrapped__(pem)


@lru_cache(maxsize=256)
def _checked_key(pem: str) -> PrivateKeyTypes:
    return serialization.load_pem_private_key(pem.encode(), password=None)


def _identifier(issuer: x509.Certificate, signer: _Signer) -> x509.AuthorityKeyIdentifier:
    """The CA's own key identifier, which OpenSSL looks for. Each PKI calculates it in its own way."""
    try:
        own = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    except x509.ExtensionNotFound:
        return x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(own)


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _usage(*, authority: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=authority,
        crl_sign=authority,
        encipher_only=False,
        decipher_only=False,
    )


def _pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(serialization.Encoding.PEM).decode()


def key_pem_of(key: PrivateKeyTypes) -> str:
    """Serialize a private key as unencrypted PKCS#8 PEM."""
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    ).decode()
