"""The data classes of a request to the API server, of its response, and of its entry in the journal."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, NamedTuple

from harness.simulation.kubernetes.kinds import ServedKind
from sluice.api.objects import Key

JSON = "application/json"
MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"


@dataclass(slots=True)
class ApiRequest:
    """``verb`` is get, list, create, update, patch, apply or delete; ``user`` is admission's ``userInfo``."""

    verb: str
    kind: ServedKind
    key: Key
    user: dict[str, Any]
    body: Any = None
    query: dict[str, str] = field(default_factory=dict)
    subresource: str = ""
    content_type: str = JSON
    warnings: list[str] = field(default_factory=list)

    @property
    def username(self):
        return self.user["username"]

    @property
    def is_dry_run(self):
        return "dryRun" in self.query


class ApiAnswer(NamedTuple):
    code: int
    data: bytes
    warnings: list[str]


class JournalEntry(NamedTuple):
    """A write that reached the API server, also one that it refused (``code``). Dry runs and reviews aren't writes."""

    time: datetime
    user: str
    verb: str
    key: Key
    changed: bool
    subresource: str
    code: int
    body: Any
    """What was sent: the object, the patch, or the options of a deletion."""
