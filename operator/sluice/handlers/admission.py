"""Admission of objects: refusals and warnings, the checks of a user's permissions, and the record of who created them.

Handlers are ``async`` even if they await nothing: kopf runs other functions in threads, and the index may only be used
in the event loop.
"""

import asyncio
from collections.abc import Mapping, MutableMapping
from dataclasses import asdict, dataclass
from typing import Any, Final

import kopf

from sluice.api.base import GROUP, REQUESTED_BY
from sluice.api.body import annotations_of, status_of
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.plan.admission_verdict import AdmissionVerdict

INVALID: Final = 422
FORBIDDEN: Final = 403
_UNKNOWN: Final = 503
_REVIEW_SECONDS: Final = 5.0
"""Timeout of a SubjectAccessReview: less than the webhook's own timeout (ten seconds in the chart)."""


@dataclass(frozen=True)
class ReviewedAction:
    """The ``resourceAttributes`` of a SubjectAccessReview; an empty ``name`` means any object."""

    verb: str
    group: str
    resource: str
    namespace: str
    name: str = ""


def enforce_verdict(verdict: AdmissionVerdict, warnings: list[str] | None = None, *, code: int = INVALID) -> None:
    """Add a verdict's warnings to those of the response, and raise `kopf.AdmissionError` if it has refusals."""
    if warnings is not None:
        warnings += verdict.warnings
    if verdict.refusals:
        raise kopf.AdmissionError("; ".join(verdict.refusals), code=code)


def record_requester(
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    operation: str,
    userinfo: Mapping[str, Any],
    patch: MutableMapping[str, Any],
) -> None:
    """Record in an annotation the user who created the object, and undo edits of that record."""
    made_now = operation == "CREATE"
    keep_annotation(
        body, patch, REQUESTED_BY, userinfo.get("username", "") if made_now else annotations_of(old).get(REQUESTED_BY)
    )


async def require_verb(
    kube: Kube, userinfo: Mapping[str, Any], verb: str, plural: str, metadata: Mapping[str, Any]
) -> None:
    """Raise `kopf.AdmissionError` unless RBAC gives the requesting user ``verb`` on this object."""
    attributes = ReviewedAction(verb, GROUP, plural, metadata["namespace"], metadata.get("name", ""))
    if not await is_allowed(kube, userinfo, attributes):
        raise kopf.AdmissionError(
            f"{userinfo.get('username')} may not {verb} {plural} in namespace {metadata['namespace']}: this requires "
            f"a role in that namespace with the verb {verb} on {plural} of {GROUP}",
            code=FORBIDDEN,
        )


async def is_allowed(kube: Kube, userinfo: Mapping[str, Any], attributes: ReviewedAction) -> bool:
    """Whether RBAC allows the requesting user an action; raise `kopf.AdmissionError` if the check fails.

    ``kube`` must not be fenced, since every replica answers admission requests.
    """
    user = {key: userinfo[key] for key in ("uid", "groups", "extra") if userinfo.get(key)}
    spec = {"user": userinfo.get("username", ""), **user, "resourceAttributes": asdict(attributes)}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "metadata": {}, "spec": spec}
    try:
        async with asyncio.timeout(_REVIEW_SECONDS):
            answer = await kube.create(review)
    except (KubeError, TimeoutError) as error:
        why = str(error) or f"no answer within {_REVIEW_SECONDS:g} s"
        raise kopf.AdmissionError(
            f"Sluice couldn't check whether {userinfo.get('username')} may {attributes.verb}, so nothing was"
            f" changed. Try again: {why}",
            code=_UNKNOWN,
        ) from error
    return bool(status_of(answer).get("allowed"))


def keep_annotation(body: Mapping[str, Any], patch: MutableMapping[str, Any], name: str, value: str | None) -> None:
    """Add to an admission ``patch`` what forces an annotation to ``value``; None removes the annotation."""
    if annotations_of(body).get(name) != value:
        patch.setdefault("metadata", {}).setdefault("annotations", {})[name] = value
