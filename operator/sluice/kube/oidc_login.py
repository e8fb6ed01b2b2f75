"""The token of a kubeconfig's user with ``auth-provider: oidc``, which Sluice uses but never renews.

The library would send the refresh token without verifying the issuer's certificate. It also wouldn't save the new
refresh token, so that an issuer that rotates them would reject kubectl afterwards.
"""

from collections.abc import Mapping
from typing import Any

from kubernetes.aio.config import ConfigException

from sluice.token_claims import read_claims


class ExpiredLoginError(ConfigException):  # type: ignore[misc]
    """The kubeconfig has no valid OIDC token."""


def find_valid_token(provider: Mapping[str, Any], now: float) -> str:
    """The ID token in a user's ``auth-provider``. Raises `ExpiredLoginError` unless it is valid at the Unix time."""
    token = (provider.get("config") or {}).get("id-token")
    if not token:
        raise ExpiredLoginError("the kubeconfig has no OIDC token yet")
    expiry = read_claims(str(token)).get("exp")
    if isinstance(expiry, int | float) and expiry <= now:
        raise ExpiredLoginError("the OIDC token in the kubeconfig has expired")
    return str(token)
