"""Checks whether the operator can manage a watched namespace: it may be gone, and the operator's Role with it."""

from dataclasses import dataclass
from typing import Any

from sluice.api.base import API_VERSION
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError


@dataclass(frozen=True)
class NamespaceProblem:
    """The reason that the operator can't manage a namespace. Unless it is ``gone``, it may have unseen objects."""

    why: str
    gone: bool = False


async def find_namespace_problem(kube: Kube, namespace: str) -> NamespaceProblem | None:
    """The reason that the operator can't manage a namespace, or None. Raises `KubeError` without an answer."""
    # This placeholder remains if the operator may not even read the Namespace.
    namespace_body: dict[str, Any] | None = {"metadata": {}}
    try:
        namespace_body = await kube.get("v1", "Namespace", None, namespace)
        if namespace_body is None:
            return NamespaceProblem("it doesn't exist", gone=True)
        await kube.listing(API_VERSION, "MessagingCluster", namespace)
    except ForbiddenError as error:
        if namespace_body is not None and "deletionTimestamp" in namespace_body["metadata"]:
            return NamespaceProblem("it is being deleted, and the operator's Role in it has already been removed")
        return NamespaceProblem(
            f"the operator has no permissions in it; `helm upgrade` creates the operator's Role there ({error})"
        )
    except NotFoundError:
        pass  # the CRDs aren't installed yet; the operator waits for them elsewhere
    return None
