"""Finds the certificates in a PEM text without parsing them, for which ``cryptography`` would have to be imported."""

import re
from typing import Final

_CERTIFICATE: Final = re.compile(r"-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----[^-]*-----END \1-----")


def only_certificates(pem: str) -> str:
    """The certificate blocks of a user's PEM file, unchanged, without the private key that it may also contain."""
    return "".join(f"{block[0]}\n" for block in _CERTIFICATE.finditer(pem))
