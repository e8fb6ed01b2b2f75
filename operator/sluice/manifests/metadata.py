"""Helpers that all builders of objects share: ``metadata``, ConfigMaps, Secrets and their base64 encoding."""

import base64
import binascii
from collections.abc import Mapping
from typing import Any

from sluice.api.body import MutableBody


def metadata(
    name: str,
    namespace: str,
    labels: Mapping[str, str],
    *,
    owner: Mapping[str, Any] | None = None,
    annotations: Mapping[str, str] | None = None,
) -> MutableBody:
    """``metadata`` of an object; with ``owner``, Kubernetes deletes it together with its owner."""
    built: MutableBody = {"name": name, "namespace": namespace, "labels": dict(labels)}
    if annotations:
        built["annotations"] = dict(annotations)
    if owner is not None:
        built["ownerReferences"] = [dict(owner)]
    return built


def make_config_map(meta: MutableBody, data: Mapping[str, str], *, immutable: bool = False) -> MutableBody:
    """Build a ConfigMap."""
    frozen = {"immutable": True} if immutable else {}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, **frozen, "data": dict(data)}


def secret(meta: MutableBody, data: Mapping[str, str], *, immutable: bool = False) -> MutableBody:
    """A Secret with text values."""
    body = {"apiVersion": "v1", "kind": "Secret", "metadata": meta, "type": "Opaque", "data": encode_secret_data(data)}
    return {**body, "immutable": True} if immutable else body


def encode_secret_data(data: Mapping[str, str]) -> dict[str, str]:
    """Encode text values as base64, for a Secret's ``data``."""
    return {key: base64.b64encode(value.encode()).decode() for key, value in sorted(data.items())}


def decode_secret(body: Mapping[str, Any] | None) -> dict[str, str]:
    """Decode a Secret's ``data``, without values that aren't text; empty for None."""
    decoded: dict[str, str] = {}
    for key, value in ((body or {}).get("data") or {}).items():
        try:
            decoded[key] = base64.b64decode(value, validate=True).decode()
        except binascii.Error, UnicodeDecodeError:
            continue
    return decoded
