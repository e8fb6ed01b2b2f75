"""Certificates at the simulation's time: how a company issues them, and how a TLS client verifies them."""

from datetime import UTC, datetime
from functools import lru_cache
from ipaddress import ip_address

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec

from harness.simulation.subjects.own_cluster.nodes import list_certificates
from harness.tls.company_pki import Issued

HOUR, DAY = 3600, 86_400


def issue(name, now, days, by=None, *, hosts=(), is_ca=False):
    """A certificate with a new key. Without ``by``, it is a root."""
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name([x509.NameAttribute(x509.OID_COMMON_NAME, name)])
    start, end = (datetime.fromtimestamp(int(time), UTC) for time in (now, now + days * DAY))
    issuer, signer = (by.certificate.subject, by.key) if by else (subject, key)
    builder = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), start, end)
    builder = builder.add_extension(x509.BasicConstraints(ca=is_ca or by is None, path_length=None), critical=True)
    if hosts:
        builder = builder.add_extension(x509.SubjectAlternativeName(list(map(_to_general_name, hosts))), critical=False)
    return Issued(builder.sign(signer, hashes.SHA256()), key, by)


def read_first(text):
    return list_certificates(text)[0]


def read_end(certificate):
    return certificate.not_valid_after_utc.timestamp()


@lru_cache(maxsize=1024)
def is_issued_by(certificate, authority):
    try:
        certificate.verify_directly_issued_by(authority)
    except ValueError, InvalidSignature:
        return False
    return True


def find_fault(presented, trusted, now, host=None):
    """The reason that a client with these trusted certificates refuses a server; None if it accepts it.

    As in OpenSSL, the chain has to end at a trusted root.
    """
    leaf, *intermediates = list_certificates(presented)
    authorities, certificate = list_certificates(trusted), leaf
    while True:
        if not certificate.not_valid_before_utc.timestamp() <= now < read_end(certificate):
            return f"{certificate.subject.rfc4514_string()} isn't valid now"
        if certificate.issuer == certificate.subject:
            break
        issuer = next((one for one in (*authorities, *intermediates) if is_issued_by(certificate, one)), None)
        if issuer is None:
            return f"the issuer {certificate.issuer.rfc4514_string()} is unknown"
        certificate = issuer
    if certificate not in authorities:
        return f"the root {certificate.subject.rfc4514_string()} isn't trusted"
    return None if host is None or _has_name(leaf, host) else f"the certificate isn't valid for {host}"


def is_server_trusted(root, trusted):
    """Whether a client trusts a server under this root. None stands for a public root, and for the system's CAs."""
    return trusted is None if root is None else root.certificate in list_certificates(trusted or "")


def _has_name(certificate, host):
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return _to_general_name(host) in names or x509.DNSName(f"*.{host.partition('.')[2]}") in names


def _to_general_name(host):
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)
