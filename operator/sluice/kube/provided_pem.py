"""Parses the PEM keys and certificates that users provide. No message contains any part of a key."""

import hashlib
import re
import ssl
import warnings
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from functools import cache
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, ExtensionOID, PublicKeyAlgorithmOID

from sluice.function_result_cache import cache_recent
from sluice.kube import pki
from sluice.plan.cluster.keys.certificate_checks import (
    CertificateChain,
    CertificateDefect,
    ParsedCertificate,
    ProvidedKeys,
    chain_of,
)

_BLOCK: Final = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----", re.DOTALL)
_CURVES: Final = (ec.SECP256R1, ec.SECP384R1, ec.SECP521R1)
_FEWEST_RSA_BITS: Final = 2048
_PURPOSES: Final = {ExtendedKeyUsageOID.SERVER_AUTH: "server", ExtendedKeyUsageOID.CLIENT_AUTH: "client"}
_MAY_BE_CRITICAL: Final = frozenset(
    {
        ExtensionOID.BASIC_CONSTRAINTS,
        ExtensionOID.CERTIFICATE_POLICIES,
        ExtensionOID.CRL_DISTRIBUTION_POINTS,
        ExtensionOID.EXTENDED_KEY_USAGE,
        ExtensionOID.INHIBIT_ANY_POLICY,
        ExtensionOID.KEY_USAGE,
        ExtensionOID.NAME_CONSTRAINTS,
        ExtensionOID.POLICY_CONSTRAINTS,
        ExtensionOID.POLICY_MAPPINGS,
        ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
        x509.ObjectIdentifier("2.16.840.1.113730.1.1"),  # Netscape's certificate type
    }
)
"""Extensions that OpenSSL knows. Clients refuse a chain with another one that is critical (RFC 5280, 4.2)."""
_UNREADABLE: Final = (ValueError, TypeError, UnsupportedAlgorithm, x509.DuplicateExtension, x509.InvalidVersion)


class _UnreadableError(Exception):
    """A file can't be read; the text says which, and what to do."""


def read_chain(
    key: tuple[str, str], certificates: Mapping[str, str], now: datetime
) -> CertificateChain | CertificateDefect:
    """Build the certificate chain of a user's private key from PEM files, or describe their defect.

    ``key`` is the name and text of the key's file. ``certificates`` maps file names to texts; the first file should
    have the key's certificate.
    """
    files = tuple(certificates.items())
    try:
        provided = _read_provided_keys(key, files)
        return _key_of_an_issuer(key[0], provided.public_key, files) or chain_of(provided, now)
    except _UnreadableError as error:
        return CertificateDefect(str(error))


def stored_chain(key_pem: str, pem: str, now: datetime) -> CertificateChain | None:
    """Parse a key and certificate chain that Sluice has stored; None if they are missing or damaged."""
    chain = read_chain(("key", key_pem), {"own": "", "certificates": pem}, now)  # with those that it has signed
    return chain if isinstance(chain, CertificateChain) else None


@cache_recent(256)
def issuers_of(pem: str, known_pem: str) -> Sequence[str]:
    """The chain of CAs above a certificate, nearest first, as far as ``known_pem`` has them."""
    known = [x509.load_pem_x509_certificate(cert.encode()) for cert in pki.certificates_in(known_pem)]
    path = [x509.load_pem_x509_certificate(cert.encode()) for cert in pki.certificates_in(pem)[:1]]
    while path and not _has_signed(path[-1], path[-1]):
        issuer = next((cert for cert in known if cert not in path and _has_signed(cert, path[-1])), None)
        if issuer is None:
            break
        path.append(issuer)
    return [cert.public_bytes(serialization.Encoding.PEM).decode() for cert in path[1:]]


def with_issuers(pem: str, known_pem: str) -> str:
    """The certificates of ``pem``, then their issuers from ``known_pem``: OpenSSL needs an intermediate's root too."""
    given = pki.certificates_in(pem)
    return "".join(dict.fromkeys([*given, *(issuer for cert in given for issuer in issuers_of(cert, known_pem))]))


@cache_recent(256)
def _read_provided_keys(key: tuple[str, str], files: tuple[tuple[str, str], ...]) -> ProvidedKeys:
    """Parse a key and its certificates. Cached: every reconciliation reads them, and checking an RSA key is slow."""
    key_pem, public_key = _key(*key)
    certificates = list(dict.fromkeys(cert for name, text in files for cert in _certificates(name, text)))
    try:
        related = [cert for cert in certificates if _digest(cert.public_key()) == public_key]
        for cert in related:  # grows: only issuers count, since a file may be a bundle of hundreds of roots
            issuers = [other for other in certificates if other.subject == cert.issuer] or _public(cert.issuer)
            related += [issuer for issuer in issuers if issuer not in related]
        return ProvidedKeys(key_pem, public_key, [_facts(cert, related) for cert in related])
    except _UNREADABLE as error:
        raise _UnreadableError(f"a certificate is malformed ({error}). Request a new certificate") from error


@cache_recent(256)
def _key_of_an_issuer(key_name: str, public_key: str, files: tuple[tuple[str, str], ...]) -> CertificateDefect | None:
    """Return a defect if the user has provided the key of a CA above the intended certificate, and otherwise None.

    The intended certificate is in the first of the ``files``, which are pairs of name and text. Without this check, the
    CA's certificate would be used instead. ``public_key`` is the digest of the provided key's public key.
    """
    by_file = [_certificates(name, text) for name, text in files]
    certificates = [cert for in_file in by_file for cert in in_file]
    matching_key = [cert for cert in certificates if _digest(cert.public_key()) == public_key]
    below = [cert for cert in _list_descendants(matching_key, certificates) if cert in by_file[0]]
    if not below:
        return None
    owner = matching_key[0].subject.rfc4514_string()
    meant = below[-1].subject.rfc4514_string() or "the certificate"
    return CertificateDefect(
        f"{key_name} is the key of the CA {owner}, which is above {meant} in the chain. Provide the key of {meant},"
        f" or remove the certificates below that CA from {files[0][0]}"
    )


def _list_descendants(
    ancestors: list[x509.Certificate], certificates: list[x509.Certificate]
) -> list[x509.Certificate]:
    """Return the other ``certificates`` that the ``ancestors`` have signed, directly or not, with the lowest last."""
    family = list(ancestors)
    for signer in family:  # the list grows in the loop, down to the lowest certificate
        family += [cert for cert in certificates if cert not in family and _has_signed(signer, cert)]
    return [cert for cert in family if cert not in ancestors]


def _blocks(text: str, label: str) -> list[tuple[str, str]]:
    """Labels and bodies of the PEM blocks whose label ends with ``label``. Text between blocks is ignored."""
    return [(found, body) for found, body in _BLOCK.findall(text) if found.endswith(label)]


def _tidy(label: str, body: str) -> bytes:
    return f"-----BEGIN {label}-----\n{''.join(body.split())}\n-----END {label}-----\n".encode()


def _key(name: str, text: str) -> tuple[str, str]:
    """A key as PKCS#8, and the digest of its public key."""
    blocks = _blocks(text, "PRIVATE KEY")
    if not blocks:
        raise _UnreadableError(
            f"{name} doesn't contain a PEM private key. Provide a file with a BEGIN PRIVATE KEY line"
        )
    if len(blocks) > 1:
        raise _UnreadableError(
            f"{name} contains several private keys. Keep only the key that belongs to the certificate"
        )
    label, body = blocks[0]
    if "ENCRYPTED" in label or "4,ENCRYPTED" in body:
        raise _UnreadableError(
            f"{name} is encrypted. Provide the key without a password, for example by converting it with openssl pkey"
        )
    try:
        key = serialization.load_pem_private_key(_tidy(label, body), password=None)
    except _UNREADABLE:
        raise _UnreadableError(
            f"{name} is damaged, or in an unknown format. Provide the key as PKCS#8, PKCS#1 or SEC 1"
        ) from None
    return pki.key_pem_of(key), _digest(key.public_key())


def _certificates(name: str, text: str) -> list[x509.Certificate]:
    blocks = _blocks(text, "CERTIFICATE")
    if not blocks and text.strip():
        raise _UnreadableError(
            f"{name} doesn't contain a PEM certificate. Provide a file with a BEGIN CERTIFICATE line"
        )
    damaged = _UnreadableError(f"{name} contains a damaged or truncated certificate. Provide the complete file again")
    if len(blocks) < text.count("-----BEGIN CERTIFICATE"):
        raise damaged
    try:
        with warnings.catch_warnings(action="ignore"):  # some old roots have the serial number 0
            return [x509.load_pem_x509_certificate(_tidy(*block)) for block in blocks]
    except _UNREADABLE as error:
        raise damaged from error


def _public(subject: x509.Name) -> list[x509.Certificate]:
    return [root for root in public_roots() if root.subject == subject]


@cache
def public_roots() -> Sequence[x509.Certificate]:
    """Roots that the operator's image trusts. Public CAs, such as those of ACME, leave theirs out of the chain."""
    roots = []
    for der in ssl.create_default_context().get_ca_certs(binary_form=True):
        with warnings.catch_warnings(action="ignore"):
            try:
                roots.append(x509.load_der_x509_certificate(der))
            except _UNREADABLE:
                continue
    return roots


def _facts(certificate: x509.Certificate, known: Iterable[x509.Certificate]) -> ParsedCertificate:
    """Extract the properties by which a certificate is validated. ``known`` contains its possible issuers."""
    basic = _extension(certificate, x509.BasicConstraints)
    usage = _extension(certificate, x509.KeyUsage)
    extended = _extension(certificate, x509.ExtendedKeyUsage)
    limits = _extension(certificate, x509.NameConstraints)
    self_issued = certificate.subject == certificate.issuer
    # A version 1 root has no extensions that could mark it as a CA.
    old_root = certificate.version is x509.Version.v1 and self_issued
    return ParsedCertificate(
        pem=certificate.public_bytes(serialization.Encoding.PEM).decode(),
        subject=certificate.subject.rfc4514_string(),
        issuer=certificate.issuer.rfc4514_string(),
        public_key=_digest(certificate.public_key()),
        signed_by=frozenset(_digest(item.public_key()) for item in known if _has_signed(item, certificate)),
        not_before=certificate.not_valid_before_utc,
        not_after=certificate.not_valid_after_utc,
        names=pki.certificate_names(certificate),
        signs=old_root or (basic is not None and basic.ca and (usage is None or usage.key_cert_sign)),
        most_below=basic.path_length if basic is not None else None,
        purposes=frozenset(name for oid, name in _PURPOSES.items() if extended is None or oid in extended),
        permitted=_domains(limits.permitted_subtrees if limits else None),
        excluded=_domains(limits.excluded_subtrees if limits else None),
        constrained=limits is not None,
        signs_handshakes=usage is None or usage.digital_signature,
        unknown_critical=tuple(
            item.oid.dotted_string
            for item in certificate.extensions
            if item.critical and item.oid not in _MAY_BE_CRITICAL
        ),
        weakness=_weakness(certificate, is_root=self_issued),
    )


def _has_signed(issuer: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        if issuer.subject != certificate.issuer:
            return False
        if issuer is certificate and _old_hash(certificate):
            return True  # `cryptography` doesn't verify these, and no client verifies the signature of a root
        certificate.verify_directly_issued_by(issuer)
    except (*_UNREADABLE, InvalidSignature):
        return False
    return True


def _weakness(certificate: x509.Certificate, *, is_root: bool) -> str:
    """Describe a certificate's weak or unsupported key or signature, or return an empty string if both are fine.

    A root's signature is ignored, because no client verifies it.
    """
    key = certificate.public_key()
    if isinstance(key, rsa.RSAPublicKey) and certificate.public_key_algorithm_oid != PublicKeyAlgorithmOID.RSASSA_PSS:
        if key.key_size < _FEWEST_RSA_BITS:
            return f"an RSA key of {key.key_size} bits"
    elif not isinstance(key, ec.EllipticCurvePublicKey):
        return "a key that is neither RSA nor ECDSA"
    elif not isinstance(key.curve, _CURVES):
        return f"a key on the curve {key.curve.name}"
    return f"a signature with {name.upper()}" if not is_root and (name := _old_hash(certificate)) else ""


def _old_hash(certificate: x509.Certificate) -> str:
    algorithm = certificate.signature_hash_algorithm
    return algorithm.name if algorithm is not None and algorithm.name in ("md5", "sha1") else ""


def _extension[ExtensionT: x509.ExtensionType, Extension: x509.ExtensionType](
    certificate: x509.Certificate, kind: type[ExtensionT]
) -> ExtensionT | None:
    try:
        return certificate.extensions.get_extension_for_class(kind).value
    except x509.ExtensionNotFound:
        return None


def _domains(subtrees: Iterable[x509.GeneralName] | None) -> tuple[str, ...]:
    return tuple(name.value for name in subtrees or () if isinstance(name, x509.DNSName))


def _digest(key: PublicKeyTypes) -> str:
    der = key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(der).hexdigest()
