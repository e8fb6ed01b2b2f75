"""The topics and partitions of a Rewind, as people type them in ``--topic`` and ``--to``."""

import re
from collections.abc import Sequence
from typing import Any, Final

from sluice.api.topic_names import TOPIC_NAME
from sluice.plan.browse.positions import looks_like_time_of_day, parse_position
from sluice.plan.replay.range_parsing import OFFSET

_PARTITIONS: Final = re.compile(r"[0-9]{1,9}(, ?[0-9]{1,9})*")


def parse_rewind_topics(texts: Sequence[str]) -> list[dict[str, Any]]:
    """Parse each ``TOPIC`` or ``TOPIC:0,1,2``, as Kafka's own tool takes them, into ``spec.rewind.topics``.

    Raises:
        ValueError: a text has neither form, or a topic is given both with and without partitions.
    """
    partitions_by_topic: dict[str, set[int]] = {}
    for text in texts:
        name, partitions = _parse_topic(text)
        known = partitions_by_topic.setdefault(name, partitions)
        if bool(known) != bool(partitions):
            raise ValueError(f"--topic {name} is set both with and without partitions: leave out one of the two")
        known.update(partitions)
    return [
        {"topic": name, "partitions": sorted(partitions)} if partitions else {"topic": name}
        for name, partitions in partitions_by_topic.items()
    ]


def _parse_topic(text: str) -> tuple[str, set[int]]:
    """The topic's name and its partitions, which are empty for the whole topic."""
    position = parse_position(text)
    if position is not None and position.topic is not None:
        topic = f"--topic {position.topic}:{position.partition}"
        raise ValueError(
            f"--topic {text} is the position of a record. To skip that record, use {topic} --to "
            f"{position.offset + 1}. To read it again, use {topic} --to {position.offset}"
        )
    name, separator, numbers = text.partition(":")
    has_valid_partitions = not separator or _PARTITIONS.fullmatch(numbers)
    if not re.fullmatch(TOPIC_NAME, name) or not has_valid_partitions:
        raise ValueError(
            f"--topic {text} isn't valid: use a topic's name, or a name with partitions, such as orders:2 or "
            "orders:0,1,2. For several topics, repeat --topic"
        )
    if not separator:
        return name, set()
    return name, {int(number) for number in numbers.split(",")}


def replace_position(to: str, topics: Sequence[str]) -> tuple[str, Sequence[str]]:
    """Turn a position in ``--to``, such as ``orders/2:38``, into its offset and a ``--topic`` with its partition.

    Raises:
        ValueError: the position has no topic, or ``--topic`` specifies another topic or partition.
    """
    position = parse_position(to)
    if position is None:
        return to, topics
    if looks_like_time_of_day(to):
        raise ValueError(
            f"--to {to} could be a time of day or a position: use a time with its date and time zone, such as "
            f"2026-11-01T{to:0>5}Z, or a position with its topic, such as orders/{to}"
        )
    named = parse_rewind_topics(topics)
    if position.topic is None and len(named) != 1:
        raise ValueError(f"--to {position} doesn't specify a topic: use --to TOPIC/{position}")
    name = position.topic or named[0]["topic"]
    if named not in ([], [{"topic": name}], [{"topic": name, "partitions": [position.partition]}]):
        raise ValueError(
            f"--to {position} is in partition {position.partition} of {name}, but --topic specifies other "
            "partitions: leave out --topic, or use an offset without a partition"
        )
    return f"{OFFSET}{position.offset}", [f"{name}:{position.partition}"]
