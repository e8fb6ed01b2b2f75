"""The values that all listings share: their JSON form, their notes, and the summary of an object and its problems."""

from dataclasses import dataclass
from datetime import datetime
from functools import cache
from typing import Any

from pydantic.alias_generators import to_camel

from sluice.api.base import Model
from sluice.api.body import Body
from sluice.api.objects import key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.plan.doctor.finding import Severity
from sluice.plan.doctor.object_advice import diagnose_object, is_standing_by
from sluice.plan.times import format_time

_json_key = cache(to_camel)


class JsonView:
    """Base of the dataclasses that the terminal and the page show."""

    def as_json(self) -> dict[str, Any]:
        """All fields, with keys in camelCase. An unknown value is null."""
        return {_json_key(name): _to_json(value) for name, value in vars(self).items()}


def _to_json(value: object) -> Any:
    if isinstance(value, JsonView):
        return value.as_json()
    if isinstance(value, tuple | list):
        return [_to_json(item) for item in value]
    if isinstance(value, datetime):
        return format_time(value)
    return value.model_dump(mode="json", by_alias=True) if isinstance(value, Model) else value


@dataclass(frozen=True, kw_only=True)
class SourcedView(JsonView):
    """A result that says whose view it is.

    Attributes:
        cluster: ``namespace/name`` of the MessagingCluster; None if a file has the credentials.
        seen_by: whose credentials have asked Kafka; None if Kafka wasn't asked, or didn't answer.
        complete: False if figures are missing that the command promises. ``notes`` has the reasons.
    """

    cluster: str | None = None
    seen_by: str | None = None
    complete: bool = True
    notes: tuple[str, ...] = ()


@dataclass(frozen=True)
class ObjectTrouble(JsonView):
    """Something that is wrong with an object."""

    reason: str
    message: str | None

    def __str__(self) -> str:
        return f"{self.reason}: {self.message}" if self.message else self.reason


@dataclass(frozen=True, kw_only=True)
class ObjectSummary(JsonView):
    """An object of Sluice, with reason and message of its condition Ready. ``ready`` is None while that is unknown."""

    kind: str
    namespace: str
    name: str
    ready: bool | None
    reason: str
    message: str | None
    troubles: tuple[ObjectTrouble, ...]
    """The reason that it isn't ready, and all else that the doctor warns of in this object."""


def summarise_object(body: Body, now: datetime) -> ObjectSummary:
    """Whether an object of any kind is ready, and its troubles."""
    condition = ready_condition(body)
    own = ObjectTrouble("Waiting", "the operator hasn't processed it yet")
    others = []
    if condition:
        own = ObjectTrouble(condition.get("reason", Reason.READY.value), condition.get("message") or None)
        others = [
            ObjectTrouble(finding.reason, finding.what)
            for finding in diagnose_object(body, now)
            if finding.severity is not Severity.NOTE and finding.reason != own.reason
        ]
    ready = {"True": True, "False": False}.get(condition.get("status", ""))
    troubles = others if ready or is_standing_by(body) else [own, *others]
    key = key_of(body)
    return ObjectSummary(
        kind=key.kind,
        namespace=key.namespace,
        name=key.name,
        ready=ready,
        reason=own.reason,
        message=own.message,
        troubles=tuple(troubles),
    )
