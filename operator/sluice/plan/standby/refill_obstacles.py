"""The reasons for which a standby keeps a copy that it would otherwise delete and fill again."""

from collections.abc import Mapping
from typing import Final

from sluice.plan.standby.ways_out import offer_giving_up
from sluice.plan.text import name_items

_HOW_TO_REPAIR: Final = "To have the archive repaired, run kubectl sluice archive verify for the primary's Archive"
INCOMPLETE: Final = f"the archive is missing some of its records. {_HOW_TO_REPAIR}"
NOT_ARCHIVED: Final = "the archive's newest restore point doesn't include it"
OTHER_RECORDS: Final = "it contains records that a client wrote to the standby"
LOST_ON_PRIMARY: Final = "it contains records that the primary has lost"
NO_WORKERS: Final = "no worker is running that could show that the refill would finish before the cluster opens"


def describe_damaged_object(name: str | None) -> str:
    """The obstacle for a topic that needs this object."""
    return f"{f'object {name}' if name else 'an object'} of the archive is missing or damaged. {_HOW_TO_REPAIR}"


def describe_blocked_refills(
    reasons: Mapping[str, str], obstacles: Mapping[str, str], *, blocks_failover: bool = False
) -> list[str]:
    """Messages about the topics that have both a reason for a refill and an obstacle. Both are by name."""
    grouped: dict[tuple[str, str], list[str]] = {}
    for name in sorted(reasons.keys() & obstacles.keys()):
        grouped.setdefault((reasons[name], obstacles[name]), []).append(name)
    messages = []
    for (reason, obstacle), names in grouped.items():
        message = (
            f"{name_items('topic', names)} should be filled again, because {reason}. Sluice keeps the copy instead,"
            f" because {obstacle}. If you can do without the copy, delete the topic on the standby"
        )
        messages.append(f"{message}. {offer_giving_up(names)}" if blocks_failover else message)
    return messages
