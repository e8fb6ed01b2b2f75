"""A finding of the doctor: what is wrong, since when, what it blocks, and the next command."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import IntEnum
from typing import Any, Final

from sluice.api.objects import KINDS, Key
from sluice.plan.times import format_time, parse_zoned_time

_NEVER: Final = datetime.max.replace(tzinfo=UTC)
_ON_A_CLUSTER: Final = frozenset(KINDS) - {"MessagingCluster"}
"""Kinds of objects that need a cluster which works."""


class Severity(IntEnum):
    """Severity of a finding, the worst first."""

    CRITICAL = 0
    """Clients have no access, or no operator manages the cluster."""
    ERROR = 1
    """It doesn't get better by itself."""
    WARNING = 2
    """It needs attention, or is the consequence of another problem."""
    NOTE = 3
    """Worth knowing; nothing is wrong."""

    @property
    def label(self) -> str:
        """The name in lower case, as the report prints it."""
        return self.name.lower()


@dataclass(frozen=True, kw_only=True)
class DoctorFinding:
    """One problem that ``sluice doctor`` reports about an object.

    ``reason`` is one word, ``what`` describes the problem, ``blocks`` its effect, and ``next`` is the command to run.
    """

    severity: Severity
    about: Key
    reason: str
    what: str
    blocks: str
    next: str
    since: datetime | None = None

    def manifest(self) -> dict[str, Any]:
        """Serialize the finding for the JSON output."""
        return {
            "gravity": self.severity.label,
            "about": self.about._asdict(),
            "reason": self.reason,
            "what": self.what,
            "since": format_time(self.since) if self.since else None,
            "blocks": self.blocks,
            "next": self.next,
        }


def sort_findings(findings: Iterable[DoctorFinding]) -> list[DoctorFinding]:
    """Sort by severity; then clusters and pods before the objects that need them; then the oldest, a likely cause."""

    def rank(item: DoctorFinding) -> tuple[Any, ...]:
        dependent = item.about.kind in _ON_A_CLUSTER
        return item.severity, dependent, item.since or _NEVER, item.about, item.reason, item.what

    return sorted(set(findings), key=rank)


def is_healthy(findings: Iterable[DoctorFinding]) -> bool:
    """Whether all findings are mere notes."""
    return all(finding.severity is Severity.NOTE for finding in findings)


def parse_time(text: object) -> datetime | None:
    """Parse a Kubernetes timestamp; None if it is missing or invalid."""
    return parse_zoned_time(text, UTC) if isinstance(text, str) else None
