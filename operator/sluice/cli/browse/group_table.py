"""The table of groups in ``group list``, ``topic show`` and ``status``."""

from collections.abc import Iterable

from sluice.cli.printing import format_table
from sluice.plan.browse.group_views import GroupRow, TopicLag
from sluice.plan.browse.object_views import ObjectSummary


def format_groups(groups: Iterable[GroupRow], topic: str | None = None) -> str:
    """The table of groups, with their whole lag, or with that in one topic."""
    rows = (
        (
            group.name,
            group.state,
            group.members,
            _format_group_lag(group, topic),
            format_number(group.dead_letters.waiting) if group.dead_letters else "-",
            name_owner(group.object),
            ", ".join(list_trouble_reasons(group.object)),
        )
        for group in groups
    )
    return format_table(("GROUP", "STATE", "MEMBERS", "LAG", "DEAD LETTERS", "OBJECT", "TROUBLE"), rows, wrap_last=True)


def _format_group_lag(group: GroupRow, topic: str | None) -> str | None:
    for consumed in group.topics:
        if consumed.topic == topic:
            return _lag(consumed)
    return _lag(group) if group.topics else None


def list_trouble_reasons(owner: ObjectSummary | None) -> list[str]:
    """The reason of each of an object's troubles."""
    return [trouble.reason for trouble in owner.troubles] if owner else []


def _lag(row: GroupRow | TopicLag) -> str | None:
    """A lag as a number. If that of some partitions is unknown, it is at least that of the rest."""
    return f">={row.known_lag:,}" if row.lag is None and row.known_lag else format_number(row.lag)


def name_owner(owner: ObjectSummary | None) -> str:
    """The cell for the object of a topic or a group, which may have none."""
    return "-" if owner is None else f"{owner.namespace}/{owner.name}"


def format_number(number: int | None) -> str | None:
    """The cell for a number, which may be unknown."""
    return None if number is None else f"{number:,}"
