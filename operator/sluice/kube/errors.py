"""Errors of the Kubernetes API, classified by the way that callers have to handle them."""

import json
import re
from typing import Any, Final


class KubeError(Exception):
    """A request that the API server refused or didn't answer.

    Attributes:
        code: HTTP status; 0 if there was no answer.
        reason: the ``reason`` of the API's Status, such as ``AlreadyExists``.
        body: the ``Status`` object, where there was one.
    """

    def __init__(self, code: int, reason: str, message: str, body: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.body = body or {}

    @property
    def is_refusal(self) -> bool:
        """Whether validation, a policy, a quota or RBAC refuses the request, so that a user has to change something."""
        return self.code in (400, 403, 422) and not self.namespace_terminating

    @property
    def is_webhook_failure(self) -> bool:
        """Whether an admission webhook can't be reached. The API server has no code or reason of its own for that."""
        return self.code == 500 and "failed calling webhook" in str(self)

    @property
    def namespace_terminating(self) -> bool:
        """Whether the refusal is because the namespace is being deleted."""
        causes = (self.body.get("details") or {}).get("causes") or ()
        return any(cause.get("reason") == "NamespaceTerminating" for cause in causes)


class NotFoundError(KubeError):
    """The object, or its kind, isn't there (404)."""


class AlreadyExistsError(KubeError):
    """An object of that name is there already (409 on create)."""


class ConflictError(KubeError):
    """The object has changed since it was read, or has another UID than expected (409): read again and retry."""


class InvalidError(KubeError):
    """The API server refuses the object's content (400, 422, some 500): retrying the same doesn't help."""


class ForbiddenError(KubeError):
    """RBAC, an admission webhook or a terminating namespace forbids it (401, 403)."""


class UnavailableError(KubeError):
    """No answer, too many requests, or a failure of the server (408, 429, 5xx): retry later."""


_UNTYPED: Final = ("failed to create typed patch object", "unable to convert unstructured object")
"""Messages of server-side apply, sent as HTTP 500, for unknown fields and unreadable values."""
_PATTERN_CLAUSE: Final = "regex used for validation is '[^'\"]*'"
_SHOWN_PATTERN: Final = re.compile(rf", {_PATTERN_CLAUSE}| \({_PATTERN_CLAUSE}\)")
"""The regular expression that Kubernetes appends to a rule that it has just explained in words."""


def classify_api_error(code: int, text: str, asked: str) -> KubeError:
    """Turn a failed response of the API server into the fitting subclass of `KubeError`.

    Args:
        text: body of the answer: a ``Status`` object as JSON, or anything that a proxy put there.
        asked: the request, for the message, such as ``PATCH topics default/orders``.
    """
    # Callers also show parts of the body, so the patterns are removed before it is parsed.
    text = _SHOWN_PATTERN.sub("", text)
    try:
        parsed = json.loads(text)
    except ValueError:
        parsed = None
    body: dict[str, Any] = parsed if isinstance(parsed, dict) else {}
    reason = str(body.get("reason") or "")
    explanation = body.get("message") or text[:500] or "no message"
    message = f"{asked}: {explanation} (HTTP {code})"
    if code == 404:
        return NotFoundError(code, reason, message, body)
    if code == 409:
        kind = AlreadyExistsError if reason == "AlreadyExists" else ConflictError
        return kind(code, reason, message, body)
    if code in (401, 403):
        return ForbiddenError(code, reason, message, body)
    if code in (400, 405, 406, 413, 415, 422) or (code == 500 and any(words in message for words in _UNTYPED)):
        return InvalidError(code, reason, message, body)
    return UnavailableError(code, reason, message, body)
