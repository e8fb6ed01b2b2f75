"""PKCS #12 keystores with a client's certificate and key, for Java clients."""

from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import pkcs12

from sluice.kube.pki import AuthorityError, KeyPair, key_pem_of

_ROUNDS: Final = 2048
"""The password is long and random, so more rounds would only slow down each reconciliation of a User."""


def build_keystore(pair: KeyPair, alias: str, password: str) -> bytes:
    """Create a keystore with one entry. Its salts are random, so the result differs each time."""
    key = serialization.load_pem_private_key(pair.key_pem.encode(), password=None)
    if not isinstance(key, ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey):
        raise AuthorityError("the key of a client certificate is neither an RSA nor an elliptic-curve key")
    encryption = (
        serialization.PrivateFormat.PKCS12.encryption_builder()
        .kdf_rounds(_ROUNDS)
        .key_cert_algorithm(pkcs12.PBES.PBESv2SHA256AndAES256CBC)
        .hmac_hash(hashes.SHA256())
        .build(password.encode())
    )
    certificate = x509.load_pem_x509_certificate(pair.cert_pem.encode())
    return pkcs12.serialize_key_and_certificates(alias.encode(), key, certificate, None, encryption)


def keystore_contains(keystore: bytes, password: str, pair: KeyPair) -> bool:
    """Whether the password opens the keystore, and the keystore contains this certificate and its key."""
    try:
        key, certificate, _ = pkcs12.load_key_and_certificates(keystore, password.encode())
    except ValueError, TypeError, UnsupportedAlgorithm:
        return False
    if key is None or certificate is None:
        return False
    wanted_key = serialization.load_pem_private_key(pair.key_pem.encode(), password=None)
    wanted_certificate = x509.load_pem_x509_certificate(pair.cert_pem.encode())
    return certificate == wanted_certificate and key_pem_of(key) == key_pem_of(wanted_key)
