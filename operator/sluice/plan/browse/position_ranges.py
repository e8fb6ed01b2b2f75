"""Lists of records as people type or paste them, such as ``0:3,0:7-9``."""

import re
from typing import Final

from sluice.api.replay_positions import DeadLetterPosition
from sluice.plan.browse.positions import RecordPosition, parse_position

_RANGE: Final = re.compile(r"(?P<first>[^:]+:[0-9]+)(?:-|\.\.)(?P<last>.+)")
_SEPARATORS: Final = re.compile(r"[,\s]+")
_FORM: Final = "use PARTITION:OFFSET as topic tail prints it, such as 0:41, or a range such as 0:41-45"


def parse_position_list(text: str, topic: str) -> list[DeadLetterPosition]:
    """Parse positions and ranges in ``topic``, separated by commas or white space. A range includes its last offset.

    Raises:
        ValueError: the text has no position, or has something else.
    """
    # The positions in Sluice's messages contain spaces and commas themselves.
    words = [text] if parse_position(text) else [word for word in _SEPARATORS.split(text) if word]
    if not words:
        raise ValueError(f"the list is empty: {_FORM}")
    return [_parse_word(word, topic) for word in words]


def _parse_word(word: str, topic: str) -> DeadLetterPosition:
    match = _RANGE.fullmatch(word)
    if match is None:
        only = _parse_bound(word, word, topic)
        return DeadLetterPosition(partition=only.partition, offset=only.offset)
    first = _parse_bound(match["first"], word, topic)
    has_partition = ":" in match["last"]
    last = _parse_bound(match["last"] if has_partition else f"{first.partition}:{match['last']}", word, topic)
    if last.partition != first.partition:
        raise ValueError(f"{word} includes two partitions: specify a range for each partition")
    if last.offset < first.offset:
        raise ValueError(f"{word} ends before it starts: put the lower offset first")
    return DeadLetterPosition(partition=first.partition, offset=first.offset, last_offset=last.offset)


def _parse_bound(text: str, word: str, topic: str) -> RecordPosition:
    position = parse_position(text)
    if position is None:
        raise ValueError(f"{word} isn't a position: {_FORM}")
    if position.topic not in (None, topic):
        raise ValueError(f"{word} is in topic {position.topic}: use the position of the dead letter in {topic}")
    return position
