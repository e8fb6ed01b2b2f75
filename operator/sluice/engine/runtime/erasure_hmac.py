"""The secret with which Sluice hashes erased keys. A plain hash of an e-mail address could be guessed."""

import base64
import secrets
from typing import Any, Final

from sluice.api.erasure import SECRET_KEY
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.manifests.metadata import metadata, secret

HMAC_SECRET: Final = "sluice-erasure-hmac"  # noqa: S105 - a name
"""Name of each namespace's Secret with the HMAC key."""


async def read_hmac_key(context: Context, namespace: str) -> bytes:
    """Read the namespace's HMAC key, which is created if it doesn't exist. Raises `UserError` if it is empty."""
    body = await context.kube.get("v1", "Secret", namespace, HMAC_SECRET)
    if body is None:
        new = secret(metadata(HMAC_SECRET, namespace, {}), {SECRET_KEY: secrets.token_hex(32)}, immutable=True)
        body, _ = await context.kube.create_if_absent(new)
    value = decode_key_entry(body)
    if not value:
        message = f"Secret {HMAC_SECRET} has no field {SECRET_KEY}: delete the Secret, so that Sluice creates a new one"
        raise UserError(Reason.INVALID_SPEC, message, 60.0)
    return value


def decode_key_entry(body: dict[str, Any]) -> bytes:
    """The bytes in a Secret's entry ``key``; empty if it has none."""
    return base64.b64decode((body.get("data") or {}).get(SECRET_KEY) or "")
