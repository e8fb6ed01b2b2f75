"""A record's partition and offset, in every form in which Sluice prints them, such as ``2:68`` or ``orders/2:68``."""

import re
from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime
from typing import Final

_LARGEST_PARTITION: Final = 2**31 - 1
_LARGEST_OFFSET: Final = 2**63 - 1

# Sluice prints no leading zeros, so 09:30 and 14:00 can only be times of day.
_PARTITION: Final = r"(?P<partition>0|[1-9][0-9]{0,9})"
_OFFSET: Final = r"(?P<offset>0|[1-9][0-9]{0,18})"
_TOPIC: Final = r"(?P<topic>[A-Za-z0-9._-]{1,249})"
_FORMS: Final = (
    rf"{_PARTITION}:{_OFFSET}",  # a line of topic tail
    rf"{_TOPIC}/{_PARTITION}:{_OFFSET}",  # the origin of a dead letter
    rf"{_TOPIC}/{_PARTITION}/{_OFFSET}",  # Sluice's headers, and the samples of a dry run
    rf"offset {_OFFSET} (?:of|in) partition {_PARTITION}(?: of (?:topic )?{_TOPIC})?",  # messages
    rf"offset {_OFFSET} (?:of|in) {_TOPIC}-{_PARTITION}",
    rf"{_TOPIC}-{_PARTITION}(?:[,:]| at) offset {_OFFSET}",  # the record at which a replay has failed or waits
    rf"[Pp]artition {_PARTITION}, offset {_OFFSET}",  # topic verify, and the dashboard
)
_LABEL: Final = re.compile(r"(?:from|sluice-[a-z-]+)=")
"""The word before the origin in a record's line, or the name of a header."""
_TIME_OF_DAY: Final = re.compile(r"(?:1?[0-9]|2[0-3]):[1-5][0-9]")
_DATE: Final = re.compile(r"20[0-9]{2}/[0-9]{1,2}/[0-9]{1,2}|[0-9]{1,2}/[0-9]{1,2}/20[0-9]{2}")
"""Text such as 2026/11/15 is far more likely to be a date than a record of a topic with the name 2026."""


@dataclass(frozen=True)
class RecordPosition:
    """The place of one record. ``topic`` is the name in Kafka, and None if the text didn't include it."""

    topic: str | None
    partition: int
    offset: int

    def __str__(self) -> str:
        place = f"{self.partition}:{self.offset}"
        return place if self.topic is None else f"{self.topic}/{place}"


def parse_position(text: str) -> RecordPosition | None:
    """The position that the text consists of; None for any other text.

    Brackets, quotes and punctuation that were copied with the position are ignored.
    """
    text = " ".join(text.split())
    text = text.lstrip("[(\"'").rstrip("])\"',;:.")
    if _DATE.fullmatch(text):
        return None
    if label := _LABEL.match(text):
        text = text[label.end() :]
    for form in _FORMS:
        match = re.fullmatch(form, text)
        if match is None:
            continue
        position = RecordPosition(match.groupdict().get("topic"), int(match["partition"]), int(match["offset"]))
        if position.partition <= _LARGEST_PARTITION and position.offset <= _LARGEST_OFFSET:
            return position
    return None


def looks_like_time_of_day(text: str | None) -> bool:
    """Whether a position, such as ``14:30``, could also be meant as a time of day."""
    return text is not None and _TIME_OF_DAY.fullmatch(text.strip()) is not None


def explain_time_of_day(flag: str, text: str | None, now: datetime) -> str | None:
    """A note for a command that reads a bound such as ``14:30`` as a position; None for other bounds."""
    if text is None or not looks_like_time_of_day(text):
        return None
    partition, offset = text.strip().split(":")
    return (
        f"{flag} {text} means offset {offset} of partition {partition}. If you meant a time of day, write "
        f"{_complete_time(text, now)}"
    )


def reject_times_of_day(start: str | None, end: str | None, now: datetime) -> None:
    """Raise `ValueError` if a bound could be a position or a time of day. A command that writes must not guess."""
    for flag, text in (("--from", start), ("--to", end)):
        if text is not None and looks_like_time_of_day(text):
            partition, offset = text.strip().split(":")
            raise ValueError(
                f"{flag} {text} may be a partition and an offset, or a time of day: write --partition {partition} "
                f"{flag} {offset}, or {flag} {_complete_time(text, now)}"
            )


def _complete_time(time_of_day: str, now: datetime) -> str:
    return f"{now:%Y-%m-%d}T{time_of_day.strip():0>5}Z"


@dataclass(frozen=True)
class PlainBounds:
    """``--from``, ``--to`` and ``--partition`` without positions. ``partitions`` is None for all partitions."""

    start: str | None
    end: str | None
    partitions: tuple[int, ...] | None


def replace_positions(
    topic: str | None, start: str | None, end: str | None, partitions: Collection[int] | None
) -> PlainBounds:
    """Turn a position in ``--from`` or ``--to`` into its offset, and limit the range to its partition.

    ``topic`` is None if the range is in several topics, or in one whose name isn't known yet.

    Raises:
        ValueError: a position is in another topic, or the flags specify different partitions.
    """
    chosen = tuple(sorted(set(partitions))) if partitions else None
    chosen_by = "--partition"
    plain = {"--from": start, "--to": end}
    for flag, text in list(plain.items()):
        position = parse_position(text or "")
        if position is None:
            continue
        if position.topic is not None and topic is None:
            raise ValueError(
                f"{flag} {position} includes a topic, which requires exactly one source topic: write --partition "
                f"{position.partition} {flag} {position.offset}"
            )
        if position.topic not in (None, topic):
            raise ValueError(f"{flag} {position} is in topic {position.topic}, not in {topic}: correct one of the two")
        if chosen not in (None, (position.partition,)):
            raise ValueError(
                f"{flag} {position} is in partition {position.partition}, but {chosen_by} specifies another "
                "partition: use the same partition in both, or an offset without a partition"
            )
        chosen = (position.partition,)
        chosen_by = f"{flag} {position}"
        plain[flag] = f"offset:{position.offset}"  # a large number alone could be an epoch time
    return PlainBounds(plain["--from"], plain["--to"], chosen)
