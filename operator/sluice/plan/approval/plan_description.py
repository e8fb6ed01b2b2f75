"""The description of a plan that people approve, which the terminal, the dashboard and the audit log's views render.

Texts may contain whatever users wrote, such as keys and expressions. Each renderer escapes them for its medium.
"""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class PlanFact:
    """One statement about a plan. Several facts can have the same label.

    ``is_background``: the fact identifies or measures the plan, so that a summary in one line leaves it out.
    """

    label: str
    text: str
    is_background: bool = False


@dataclass(frozen=True)
class PlanTable:
    """The offsets of a plan, with a row for each partition."""

    headings: tuple[str, ...] = ()
    rows: tuple[tuple[str, ...], ...] = ()


@dataclass(frozen=True)
class PlanDescription:
    """Everything that an approval covers. ``plan_hash`` is None while there is only a request, and no plan yet."""

    subject: str
    facts: tuple[PlanFact, ...]
    table: PlanTable = PlanTable()
    plan_hash: str | None = None
    planned_at: datetime | None = None
