"""The limits of kubectl and Kubernetes on the size of an object, which schemas with their imports can reach."""

import json
import re
from typing import Final

from sluice.api.body import Body

_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_MOST_ANNOTATION_BYTES: Final = 256 * 1024
_MOST_OBJECT_BYTES: Final = 1536 * 1024
"""The default of etcd."""


def warn_of_size(body: Body) -> str | None:
    """The warning about a valid manifest that is too large for a client-side ``kubectl apply``, or for any."""
    annotations = {
        name: text for name, text in (body["metadata"].get("annotations") or {}).items() if name != _LAST_APPLIED
    }
    applied = {**body, "metadata": {**body["metadata"], "annotations": annotations}}
    text = json.dumps(applied, ensure_ascii=False, separators=(",", ":")) + "\n"
    size = _count_bytes(text) + 5 * len(re.findall("[<>&]", text))  # Go writes these as \u003c and so on
    if size > _MOST_OBJECT_BYTES:
        return (
            f"the object's size is {size:,} bytes, and Kubernetes usually stores at most {_MOST_OBJECT_BYTES:,}: "
            "remove the comments from its schemas, or keep their earlier versions in a registry"
        )
    size += len(_LAST_APPLIED) + sum(_count_bytes(name + (value or "")) for name, value in annotations.items())
    if size > _MOST_ANNOTATION_BYTES:
        return (
            f"kubectl apply would fail, because it copies the object into an annotation: the copy needs {size:,} "
            f"bytes, but only {_MOST_ANNOTATION_BYTES:,} are allowed. Use kubectl apply --server-side, or "
            "ServerSideApply=true in Argo CD"
        )
    return None


def _count_bytes(text: str) -> int:
    return len(text.encode(errors="replace"))
