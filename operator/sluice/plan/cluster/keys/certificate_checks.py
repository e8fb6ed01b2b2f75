"""Checks of certificates that people provide. Kafka loads a keystore that can't work, and then refuses every client."""

import ipaddress
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from sluice.api.reasons import Reason
from sluice.plan.problem import Problem
from sluice.plan.text import join_some
from sluice.plan.times import format_time

_LONGEST_CHAIN: Final = 10
"""Java refuses longer ones."""


@dataclass(frozen=True, kw_only=True)
class ParsedCertificate:
    """The fields of an X.509 certificate that decide whether Kafka and its clients accept it.

    Attributes:
        public_key: digest of its public key.
        signed_by: digests of the keys that verify its signature, among the certificates that came with it.
        names: DNS names and IP addresses of its subjectAltName.
        signs: whether it may sign certificates.
        most_below: how many CAs may stand between it and a leaf; None if there is no limit.
        purposes: ``server`` and ``client``, as far as its extendedKeyUsage allows them.
        permitted: DNS domains to which its name constraints limit it; all if empty.
        excluded: DNS domains that its name constraints exclude.
        constrained: whether it has any name constraints.
        signs_handshakes: whether its keyUsage lets its key sign a TLS handshake.
        unknown_critical: OIDs of its critical extensions that TLS clients don't know.
        weakness: the algorithm or key for which Kafka or its clients refuse it; empty if there is none.
    """

    pem: str = field(repr=False)
    subject: str
    issuer: str
    public_key: str
    signed_by: frozenset[str]
    not_before: datetime
    not_after: datetime
    names: frozenset[str] = frozenset()
    signs: bool = False
    most_below: int | None = None
    purposes: frozenset[str] = frozenset({"server", "client"})
    permitted: Sequence[str] = ()
    excluded: Sequence[str] = ()
    constrained: bool = False
    signs_handshakes: bool = True
    unknown_critical: Sequence[str] = ()
    weakness: str = ""

    @property
    def is_root(self) -> bool:
        """Whether the certificate is self-signed."""
        return self.subject == self.issuer and self.public_key in self.signed_by


@dataclass(frozen=True)
class ProvidedKeys:
    """Contents of a Secret: a key (PKCS#8), the digest of its public key, and certificates in any order."""

    key_pem: str = field(repr=False)
    public_key: str
    certificates: Sequence[ParsedCertificate]


@dataclass(frozen=True)
class CertificateChain:
    """A key, its certificate, and the CAs above it in order."""

    key_pem: str = field(repr=False)
    certificates: Sequence[ParsedCertificate]

    @property
    def first(self) -> ParsedCertificate:
        """The leaf: the certificate that belongs to the key."""
        return self.certificates[0]

    @property
    def root(self) -> ParsedCertificate:
        """The certificate that clients have to trust."""
        return self.certificates[-1]

    @property
    def not_after(self) -> datetime:
        """The earliest expiry in the chain."""
        return min(cert.not_after for cert in self.certificates)

    @property
    def pem(self) -> str:
        """The whole chain as PEM, leaf first."""
        return "".join(cert.pem for cert in self.certificates)

    @property
    def presented_pem(self) -> str:
        """The certificates that a server presents: all but the root."""
        return "".join(cert.pem for cert in self.certificates[:-1] or self.certificates)

    def valid_at(self, now: datetime) -> bool:
        """Whether every certificate is valid at this time."""
        return all(cert.not_before <= now < cert.not_after for cert in self.certificates)


@dataclass(frozen=True)
class CertificateDefect:
    """The reason to refuse a certificate, with the remedy. ``transient``: it resolves itself with time."""

    message: str
    transient: bool = False

    def as_problem(self, subject: str, meanwhile: str) -> Problem:
        """Convert to a `Problem`. ``subject`` names the certificate; ``meanwhile`` says what is used instead."""
        reason = Reason.WAITING_FOR_CERTIFICATE if self.transient else Reason.CERTIFICATE_REFUSED
        return Problem(reason, f"{subject}: {self.message}. {meanwhile}", waiting=self.transient)


def chain_of(provided: ProvidedKeys, now: datetime) -> CertificateChain | CertificateDefect:
    """The best chain from the key's certificate upwards. Files may have old certificates, and cross-signed ones."""
    chains = [
        CertificateChain(provided.key_pem, path)
        for first in provided.certificates
        if first.public_key == provided.public_key
        for path in _paths((first,), provided.certificates)
    ]
    if not chains:
        return CertificateDefect(
            "the key doesn't match any of the certificates. Provide a key and a certificate that belong together"
        )
    return max(
        chains, key=lambda path: (path.root.is_root, path.valid_at(now), path.not_after, -len(path.certificates))
    )


def _paths(
    begun: tuple[ParsedCertificate, ...], known: Sequence[ParsedCertificate]
) -> Iterator[tuple[ParsedCertificate, ...]]:
    """Yield every chain that extends ``begun`` upwards with issuers from ``known``, as far as it can be extended."""
    last, used = begun[-1], {(cert.subject, cert.public_key) for cert in begun}
    issuers = [
        cert
        for cert in known
        if cert.subject == last.issuer
        and cert.public_key in last.signed_by
        and (cert.subject, cert.public_key) not in used
    ]
    if not issuers or len(begun) == _LONGEST_CHAIN:
        yield begun
        return
    for issuer in issuers:
        yield from _paths((*begun, issuer), known)


def server_defect(chain: CertificateChain, now: datetime) -> CertificateDefect | None:
    """The reason why clients would refuse this chain from a broker, whatever name they ask for."""
    if outside := sorted(name for name in chain.first.names if any(_forbids(ca, name) for ca in chain.certificates)):
        return CertificateDefect(
            f"the name constraints of its CA don't allow {join_some(outside)}. Request a certificate from another CA"
        )
    if not chain.first.signs_handshakes:
        return CertificateDefect(
            f"{_label(chain.first)} doesn't have the key usage digitalSignature, so Java clients reject it. Request a "
            "certificate with that usage"
        )
    return _chain_defect(chain, "server", now)


def listeners_authority_defect(chain: CertificateChain, now: datetime) -> CertificateDefect | None:
    """The reason why this CA can't sign the certificates of nodes and operator."""
    if constrained := next((cert for cert in chain.certificates if cert.constrained), None):
        return CertificateDefect(
            f"{_label(constrained)} has name constraints, but nodes need certificates for the short names of their "
            "Services. Provide a CA without constraints, or set listeners[].certificate instead"
        )
    return (
        _not_an_authority(chain)
        or _chain_defect(chain, "server", now, below=1)
        or _chain_defect(chain, "client", now, below=1)
    )


def clients_authority_defect(chain: CertificateChain, now: datetime) -> CertificateDefect | None:
    """The reason why this CA can't sign the certificates of Users. Brokers trust it alone, so it needs no chain."""
    return _not_an_authority(chain) or _certificate_defect(chain.first, "client", now)


def shared_ca_defect(chain: CertificateChain, other: CertificateChain) -> CertificateDefect | None:
    """A refusal if the CA of listeners and that of clients are the same, or one has signed the other."""
    keys, other_keys = ({cert.public_key for cert in each.certificates} for each in (chain, other))
    signed = other.first.public_key in chain.first.signed_by or chain.first.public_key in other.first.signed_by
    if not signed and chain.first.public_key not in other_keys and other.first.public_key not in keys:
        return None
    return CertificateDefect(
        "the listeners' CA and the clients' CA are the same, or one has signed the other, so nodes would accept "
        "Users' certificates on their internal ports. Provide two separate CAs, which may have the same root"
    )


def short_ca_defect(chain: CertificateChain) -> CertificateDefect | None:
    """A refusal if a CA ends before the certificate below it: clients would fail before anything is renewed."""
    ending = min(chain.certificates, key=lambda cert: cert.not_after)
    if ending is chain.first:
        return None
    return CertificateDefect(
        f"its CA {ending.subject} expires at {format_time(ending.not_after)}, before the certificate does "
        f"({format_time(chain.first.not_after)}). Renew the CA, or request a certificate with a shorter duration"
    )


def missing_names(certificate: ParsedCertificate, needed: Iterable[str]) -> list[str]:
    """Names for which a certificate isn't valid. Its common name doesn't count, as many clients ignore it."""
    valid = {normalize_host(name) for name in certificate.names}
    return sorted(name for name in needed if not _covers(valid, normalize_host(name)))


def normalize_host(name: str) -> str:
    """Normalize a host name or IP address for comparison."""
    return str(ipaddress.ip_address(name)) if is_address(name) else name.lower().removesuffix(".")


def is_address(name: str) -> bool:
    """Whether a name is an IP address."""
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


def _covers(valid: Collection[str], name: str) -> bool:
    # (OpenSSL wants two labels after a wildcard.)
    domain = name.partition(".")[2]
    return name in valid or (not is_address(name) and "." in domain and f"*.{domain}" in valid)


def _forbids(authority: ParsedCertificate, name: str) -> bool:
    def within(domains: Sequence[str]) -> bool:
        return any(
            f".{normalize_host(name)}".endswith(f".{normalize_host(zone).removeprefix('.')}") for zone in domains
        )

    if is_address(name):
        return False
    return within(authority.excluded) or (bool(authority.permitted) and not within(authority.permitted))


def _not_an_authority(chain: CertificateChain) -> CertificateDefect | None:
    if chain.first.signs:
        return None
    return CertificateDefect(
        f"{_label(chain.first)} isn't a CA. Provide a certificate with CA:TRUE and the usage keyCertSign"
    )


def _chain_defect(chain: CertificateChain, purpose: str, now: datetime, below: int = 0) -> CertificateDefect | None:
    """Return the first reason that clients would reject a chain for a ``purpose`` (server or client), or None.

    ``below`` is the number of certificates that Sluice adds below the chain: 1 if the chain is a CA's, and otherwise 0.
    """
    for certificate in chain.certificates:
        if defect := _certificate_defect(certificate, purpose, now):
            return defect
        if certificate.unknown_critical:
            return CertificateDefect(
                f"{_label(certificate)} has the critical extension {certificate.unknown_critical[0]}, which clients "
                "don't recognize, so they reject the certificate. Request a certificate in which the extension isn't "
                "marked as critical"
            )
    if not chain.root.is_root:
        return CertificateDefect(
            f"the chain is incomplete, because the certificate of {chain.root.issuer} is missing. Add the CAs up to "
            "the root to tls.crt or ca.crt, or set caSecretRef"
        )
    for cas_below, authority in enumerate(chain.certificates[1:], start=below):
        if not authority.signs:
            return CertificateDefect(
                f"{_label(authority)} was used as an issuer, but isn't a CA. Request a certificate that is signed "
                "by a CA"
            )
        if authority.most_below is not None and cas_below > authority.most_below:
            return CertificateDefect(
                f"the chain is longer than the path length of {authority.subject} allows. Request a certificate from "
                "a CA that is closer to the root"
            )
    return None


def _certificate_defect(certificate: ParsedCertificate, purpose: str, now: datetime) -> CertificateDefect | None:
    called = _label(certificate)
    if certificate.weakness:
        return CertificateDefect(
            f"{called} has {certificate.weakness}, which Kafka or its clients reject. Request a certificate that is "
            "signed with SHA-256 and has an RSA key of at least 2048 bits or an ECDSA key (P-256, P-384 or P-521)"
        )
    if not certificate.issuer:
        return CertificateDefect(f"{called} has an empty issuer name, which Java rejects. Give its CA a subject")
    if now >= certificate.not_after:
        return CertificateDefect(f"{called} expired at {format_time(certificate.not_after)}. Renew it")
    if now < certificate.not_before:
        return CertificateDefect(
            f"{called} isn't valid before {format_time(certificate.not_before)}. Sluice will use it from that time",
            transient=True,
        )
    if purpose not in certificate.purposes:
        return CertificateDefect(
            f"{called} doesn't have the extended key usage {purpose}Auth. Request a certificate with that usage"
        )
    return None


def _label(certificate: ParsedCertificate) -> str:
    return f"certificate {certificate.subject}" if certificate.subject else "the certificate"
