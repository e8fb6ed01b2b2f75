"""Listeners that accept tokens from Kubernetes or from a company's issuer."""

from typing import Any

from sluice.api.listener import Listener

ISSUER = "https://login.example.com"
PODS = Listener.model_validate({"name": "pods", "port": 9094, "authentication": "ServiceAccount"})


def company(**oidc: Any) -> Listener:
    said = {"issuer": ISSUER, "audience": "kafka", **oidc}
    return Listener.model_validate({"name": "company", "port": 9095, "authentication": "OIDC", "oidc": said})
