"""Refusals of the API server, with its codes, reasons and words."""

from typing import NamedTuple

import orjson

_WORDS = {
    "FieldValueInvalid": "Invalid value",
    "FieldValueTypeInvalid": "Invalid value",
    "FieldValueRequired": "Required value",
    "FieldValueNotSupported": "Unsupported value",
    "FieldValueDuplicate": "Duplicate value",
    "FieldValueForbidden": "Forbidden",
    "FieldValueTooLong": "Too long",
    "FieldValueTooMany": "Too many",
}


class ApiError(Exception):
    """An answer that is no success. A fault's hook may raise one, too."""

    def __init__(self, code, reason, message, causes=(), details=None):
        super().__init__(message)
        self.code, self.reason, self.causes = code, reason, list(causes)
        self.details = details

    def to_status(self):
        status = {"apiVersion": "v1", "kind": "Status", "metadata": {}, "status": "Failure", "code": self.code}
        status["message"] = str(self)
        if self.reason:
            status["reason"] = self.reason
        if details := (self.details or {}) | ({"causes": self.causes} if self.causes else {}):
            status["details"] = details
        return status


class FieldError(NamedTuple):
    """A fault of one field; ``reason`` is Kubernetes' without ``FieldValue``."""

    field: str
    reason: str
    detail: str = ""

    def to_cause(self):
        reason = f"FieldValue{self.reason}"
        message = f"{_WORDS[reason]}: {self.detail}" if self.detail else _WORDS[reason]
        return {"reason": reason, "message": message, "field": self.field or "<nil>"}


def quote(value):
    return orjson.dumps(value).decode()


def refuse_as_invalid(kind, name, errors):
    causes = [error.to_cause() for error in errors]
    texts = list(dict.fromkeys(f"{cause['field']}: {cause['message']}" for cause in causes))
    text = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
    subject = f"{kind.name}.{kind.group}" if kind.group else kind.name
    return ApiError(422, "Invalid", f'{subject} "{name}" is invalid: {text}', causes)


def refuse_as_missing(kind, name):
    return ApiError(404, "NotFound", f'{kind.resource} "{name}" not found')


def refuse_as_conflict(kind, name, why):
    return ApiError(409, "Conflict", f'Operation cannot be fulfilled on {kind.resource} "{name}": {why}')
