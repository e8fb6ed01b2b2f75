"""Reads the claims of a JSON Web Token, without verifying them."""

import base64
import json
from collections.abc import Mapping
from typing import Any


def read_claims(token: str) -> Mapping[str, Any]:
    """The claims of a JWT. Any other kind of token has none."""
    try:
        _, payload, _ = token.split(".")
        claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
    except ValueError, RecursionError:
        return {}
    return claims if isinstance(claims, dict) else {}
