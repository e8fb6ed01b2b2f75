"""Kubernetes objects as unparsed JSON, and the parts that they may lack. Imports no models, so it is quick to load."""

from collections.abc import Mapping
from typing import Any

Body = Mapping[str, Any]
"""A Kubernetes object, or a part of one, as unparsed JSON."""

MutableBody = dict[str, Any]
"""A `Body` that is a real dictionary, as the manifests build it and the API server's client returns it."""


def metadata_of(body: Body) -> Body:
    """The metadata of an object; empty if it has none."""
    return body.get("metadata") or {}


def spec_of(body: Body) -> Body:
    """The spec of an object; empty if it has none."""
    return body.get("spec") or {}


def status_of(body: Body) -> Body:
    """The status of an object; empty if it has none."""
    return body.get("status") or {}


def labels_of(body: Body) -> Mapping[str, str]:
    """The labels of an object that has metadata, as every stored object does; empty if it has no labels."""
    return body["metadata"].get("labels") or {}


def annotations_of(body: Body | None) -> Mapping[str, str]:
    """The annotations of an object; empty if it has none, and for None."""
    return metadata_of(body or {}).get("annotations") or {}
