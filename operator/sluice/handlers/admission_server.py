"""The server of the admission webhooks. It answers validating reviews without kopf's handler machinery.

Each create or update waits for the answer. kopf would remember the object, diff it and copy it several times, which
takes longer than the validation.
"""

import base64
import json
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import aiohttp.web
import kopf

from sluice.api.base import API_VERSION
from sluice.api.body import status_of
from sluice.api.objects import KINDS, key_of
from sluice.handlers.admission import INVALID
from sluice.handlers.kinds import validate
from sluice.kube.errors import KubeError
from sluice.plan.admission.spec_mistakes import explain_mistyped_values, quote_settings
from sluice.plan.times import format_time

_LOG = logging.getLogger(__name__)

VALIDATION_PATHS: Final = frozenset(f"validate-{kind.plural}" for kind in KINDS.values())
"""Paths of the validating webhooks. kopf answers the mutating ones."""
MISTYPED_PATH: Final = "explain-types"
"""Path of the mutating webhook for mistyped values. Only mutating ones are asked before the schema refuses a value."""
DELETIONS_PATH: Final = "note-deletions"
"""Path of the validating webhook that is called for deletions."""
_FAILED: Final = 500
_LARGEST_REVIEW: Final = 8 * 1024 * 1024
"""Bytes. A review has the object, of up to 3 MiB, and what it was before."""
Answer = Callable[..., Awaitable[Any]]
_SAME_REQUEST: Final = timedelta(seconds=30)


class AdmissionServer(kopf.WebhookServer):
    """kopf's webhook server, with a flag for readiness, and a size limit that fits the largest objects."""

    serving = False

    async def __call__(self, fn: Any) -> AsyncIterator[Any]:
        """Serve; yields whenever the server has been started (again, after the certificate was renewed)."""
        try:
            async for config in super().__call__(fn):
                self.serving = True
                yield config
        finally:
            self.serving = False

    @staticmethod
    async def _serve(fn: Any, request: aiohttp.web.Request) -> aiohttp.web.Response:
        return await kopf.WebhookServer._serve(fn, request.clone(client_max_size=_LARGEST_REVIEW))


class ReviewServer(AdmissionServer):
    """The webhook server that answers validating reviews without kopf. ``memo`` is passed to the handlers."""

    def __init__(self, memo: Any, **options: Any) -> None:
        super().__init__(**options)
        self._memo = memo

    async def __call__(self, fn: Answer) -> AsyncIterator[Any]:
        """Serve; yields whenever the server has been started."""
        async for config in super().__call__(make_review_callback(self._memo, fn)):
            yield config


def make_review_callback(memo: Any, others: Answer) -> Answer:
    """Build the callback that answers AdmissionReviews. It passes those of other webhooks to ``others`` (kopf)."""

    async def answer(review: Mapping[str, Any], *, webhook: str | None = None, **kwargs: Any) -> Any:
        if webhook in VALIDATION_PATHS:
            return await _answer_validation(memo, review)
        if webhook == MISTYPED_PATH:
            return _answer_mistyped(review)
        if webhook == DELETIONS_PATH:
            warnings = await note_deletion(memo, review["request"])
            return _answer(review, {"uid": review["request"]["uid"], "allowed": True, "warnings": warnings})
        return await others(review, webhook=webhook, **kwargs)

    return answer


async def _answer_validation(memo: Any, review: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the object of an AdmissionReview, and build the response."""
    request = review["request"]
    warnings: list[str] = []
    response: dict[str, Any] = {"uid": request["uid"], "allowed": True}
    try:
        await validate(
            body=request["object"],
            old=request.get("oldObject"),
            operation=request.get("operation"),
            userinfo=request.get("userInfo"),
            dryrun=bool(request.get("dryRun")),
            warnings=warnings,
            memo=memo,
        )
    except kopf.AdmissionError as error:
        response |= {"allowed": False, "status": {"message": str(error), "code": error.code or _FAILED}}
    except Exception as error:  # noqa: BLE001 - whatever it is, the API server is answered
        _LOG.exception("an object couldn't be validated")
        why = f"Sluice failed to validate this object ({type(error).__name__}); the operator's log has details"
        response |= {"allowed": False, "status": {"message": why, "code": _FAILED}}
    if warnings:
        response["warnings"] = warnings
    return _answer(review, response)


def _answer_mistyped(review: Mapping[str, Any]) -> dict[str, Any]:
    """Answer an AdmissionReview: refuse mistyped values, and turn unquoted Kafka settings into strings."""
    request = review["request"]
    spec = request["object"].get("spec")
    refusals = explain_mistyped_values(spec)
    response: dict[str, Any] = {"uid": request["uid"], "allowed": not refusals}
    if refusals:
        response["status"] = {"message": "; ".join(refusals), "code": INVALID}
    elif patch := list(quote_settings(spec)):
        response |= {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}
    return _answer(review, response)


def _answer(review: Mapping[str, Any], response: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


async def note_deletion(memo: Any, request: Mapping[str, Any]) -> list[str]:
    """Record who deletes a Topic, or warn of a cluster that is in use; returns the warnings. Nothing is refused.

    A deletion can't change its object, so the user goes into the status, which users can't write. The API server then
    starts the deletion again with the changed object, unless the request has a resourceVersion precondition.
    """
    old = request["oldObject"]
    key = key_of(old)
    if key.kind == "MessagingCluster":
        return list(memo.edge.deletion_warnings(key))
    now = datetime.now(UTC)
    user = (request.get("userInfo") or {}).get("username", "")
    recorded = status_of(old).get("deletion") or {}
    is_recorded = recorded.get("by") == user and now - datetime.fromisoformat(recorded["at"]) < _SAME_REQUEST
    has_version_precondition = ((request.get("options") or {}).get("preconditions") or {}).get("resourceVersion")
    if request.get("dryRun") or is_recorded or has_version_precondition:
        return []
    patch = {"metadata": {"uid": old["metadata"]["uid"]}, "status": {"deletion": {"by": user, "at": format_time(now)}}}
    try:
        await memo.operator.own.patch(API_VERSION, key.kind, key.namespace, key.name, patch, subresource="status")
    except KubeError as error:
        _LOG.warning("%s: its deletion by %s isn't recorded: %s", key, user, error)
        return [f"the audit log won't record who deleted {key}: {error}"]
    return []
