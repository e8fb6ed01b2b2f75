"""Headers that mark replayed records."""

from typing import Final

JOB_HEADER: Final = "sluice-replay-job"
SOURCE_HEADER: Final = "sluice-replay-source"
COUNT_HEADER: Final = "sluice-replay-count"
_MOST_DIGITS: Final = 9


def parse_replay_count(value: bytes) -> int:
    """The number in a `COUNT_HEADER`; 0 if it is unreadable."""
    return int(value) if value.isdigit() and len(value) <= _MOST_DIGITS else 0
