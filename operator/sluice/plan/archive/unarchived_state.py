"""The state of applications that an Archive doesn't protect, and the change to its spec that would."""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from sluice.plan.streams_applications import StreamsApplication
from sluice.plan.text import name_items

_MOST_PREFIXES: Final = 20
"""A longer list would be too long for a message."""
_SOURCE_OFFSET_KEY: Final = re.compile(rb'(\{"schema":null,"payload":)?\["[^"]+",\{')
"""A connector's name and a partition of its source, as in ``["orders",{"server":"db"}]``."""


def describe_unarchived_state(applications: Sequence[StreamsApplication], prefixes: Sequence[str]) -> str:
    """A sentence on applications whose internal topics aren't archived; empty without any."""
    if not applications:
        return ""
    ids = [application.id for application in applications]
    topics = sorted(topic for each in applications for topic in (*each.changelogs, *each.repartitions))
    wanted = [*prefixes, *(f"{group}-" for group in ids if f"{group}-" not in prefixes)]
    line = f"prefixes: {json.dumps(wanted)}" if len(wanted) <= _MOST_PREFIXES else "all: true"
    return (
        f"the Kafka Streams {name_items('application', ids)} would lose state in a restore or a failover, because the"
        f" input is archived without the internal {name_items('topic', topics)}. To archive the state too, set this"
        f" in spec.topics: {line}"
    )


def choose_likely_offsets(names: Iterable[str], most: int) -> list[str]:
    """The compacted topics to examine for Kafka Connect's offsets, starting with those whose names suggest that."""
    return sorted(names, key=lambda name: (not _is_named_like_offsets(name), name))[:most]


def find_connect_offsets(keys: Mapping[str, Sequence[bytes]]) -> list[str]:
    """The topics whose sampled ``keys`` are those of Kafka Connect's offsets. Without any keys, the name decides."""
    return sorted(
        name
        for name, sample in keys.items()
        if (any(map(_SOURCE_OFFSET_KEY.match, sample)) if sample else _is_named_like_offsets(name))
    )


def _is_named_like_offsets(name: str) -> bool:
    return "offset" in name.lower()
