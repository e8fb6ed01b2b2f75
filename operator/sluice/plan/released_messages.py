"""Facts that releases up to 0.4.0 have stored only in the wording of a message, translated into values.

The phrases here are those of these releases, so they must never change. Callers use a translation only where the
field that stores the fact today is missing. `stored_warnings` does the same for the warnings of replays' plans.
"""

import re
from collections.abc import Sequence
from typing import Final

from sluice.api.erasure_terms import CopyPlace
from sluice.api.group_lag import LagExcess, LagLimit

_LAG_EXCESS: Final = re.compile(
    r"lag is (?P<state>above|still near) lagObjective\.(?P<limit>maxRecords|maxSeconds) \((?P<value>[\d,]+)\): "
    r"[^;]*?about (?P<lag>[\d,]+) [^;]*?(?:(?P<records>[\d,]+) of them )?in (?P<topic>[^; ]+)-(?P<partition>\d+)"
)
_DEAD_LETTERS_EXCESS: Final = re.compile(r"than (?P<limit>[\d,]+) [a-z ]+ \(spec\.deadLetters\.(?P<field>\w+)\)")
_INVALID_VALUE: Final = re.compile(r"(?P<invalid>the value is invalid: )(?P<detail>[^\r\n]*+)")
_SHOWN_KEY: Final = re.compile("; key (?:['\"]|None)")
_AFTER_SHOWN_RECORD: Final = ". It isn't copied"
_PLACES: Final = {"topic": CopyPlace.TOPIC, "Archive": CopyPlace.ARCHIVE, "standby": CopyPlace.STANDBY}


def translate_lag_message(message: str) -> list[LagExcess]:
    """The limits in the message of a false ``LagWithinObjective`` condition."""
    return [
        LagExcess(
            limit=LagLimit(found["limit"]),
            limit_value=_read_number(found["value"]),
            above=found["state"] == "above",
            lag=_read_number(found["lag"]),
            topic=found["topic"],
            partition=int(found["partition"]),
            partition_lag=_read_number(found["records"] or found["lag"]),
        )
        for found in _LAG_EXCESS.finditer(message)
    ]


def translate_dead_letters_message(message: str) -> dict[str, int]:
    """The exceeded limits in the message of a ``DeadLettersWithinLimit`` condition, by the names of their fields."""
    return {found["field"]: _read_number(found["limit"]) for found in _DEAD_LETTERS_EXCESS.finditer(message)}


def _read_number(text: str) -> int:
    return int(text.replace(",", ""))


def translate_copy_place(where: str) -> CopyPlace:
    """The kind of place in an entry of an Erasure's ``status.copies``."""
    return _PLACES.get(where.partition(" ")[0], CopyPlace.OTHER)


def is_released_rack_refusal(message: str) -> bool:
    """Whether the message of a refused drain says that only the loss of a rack prevents the drain."""
    return message.endswith("To give up the rack, remove the broker from the spec")


def is_released_unchecked_drain(message: str) -> bool:
    """Whether the message of a waiting drain says that the broker's replicas haven't been read yet."""
    return message == "Sluice hasn't been able to read the broker's replicas from Kafka yet"


def is_released_withdrawal(evidence: Sequence[str]) -> bool:
    """Whether the evidence of a rollback says that the user has removed the change from the spec."""
    return list(evidence) == ["the spec no longer asks for it"]


def replace_unmarked_records(message: str, replacement: str) -> str:
    """Replace the invalid records that the first release's workers quoted without marks (``samples: Full``)."""

    def replace_record(found: re.Match[str]) -> str:
        detail = found["detail"]
        if _SHOWN_KEY.search(detail) is None:
            return found[0]
        end = detail.rfind(_AFTER_SHOWN_RECORD)
        return f"{found['invalid']}{replacement}{detail[end:] if end >= 0 else ''}"

    return _INVALID_VALUE.sub(replace_record, message)
