"""Chooses the failure that a dead letter is about, if its headers describe several.

A record gets further headers in each retry topic. But many frameworks also pass a record's headers on to the records
that an application writes, so earlier failures may be those of another record, in another topic.
"""

import re
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

_RETRY_SUFFIX: Final = re.compile(rb"[-._]?(?:retry|dlt|dlq)(?:[-._]?\d++[a-z]{0,3})?", re.IGNORECASE)
"""A retry topic's name without that of its main topic."""
_SMALL_RYE_RETRY: Final = re.compile(rb".+_retry_\d+", re.IGNORECASE)
_INT_BYTES: Final = 4


class FailureHeaders[Value](NamedTuple):
    """The names or the values of the headers that a client writes for one failure."""

    topic: Value
    partition: Value
    offset: Value
    time: Value
    group: Value


def name_headers(prefix: str, time: str = "", group: str = "") -> FailureHeaders[bytes]:
    """The names of a client's headers. Those of the topic, the partition and the offset begin with the ``prefix``."""
    names = (f"{prefix}topic", f"{prefix}partition", f"{prefix}offset", time, group)
    return FailureHeaders(*(name.encode() for name in names))


CLOUD_STREAM: Final = name_headers("x-original-", "x-original-timestamp")


def choose_failure(
    oldest_first: Iterable[tuple[bytes, bytes]],
    names_by_topic_header: Mapping[bytes, FailureHeaders[bytes]],
    listed: Collection[str] = (),
) -> tuple[FailureHeaders[bytes], FailureHeaders[bytes]] | None:
    """The names and values of the headers of the latest failure outside a retry topic, or else of the first failure.

    A topic such as ``payment-retry`` may have records of its own, so it is no retry topic of ``orders``. Nor is
    ``orders-retry``, if it is ``listed`` as an origin or as a group's topic. If in doubt, the later failure counts,
    because the record certainly was in that topic. A missing header has an empty value.
    """
    values: defaultdict[bytes, deque[bytes]] = defaultdict(deque)
    failures = []
    for name, value in oldest_first:
        values[name].append(value)
        if name in names_by_topic_header:
            failures.append(names_by_topic_header[name])
    chosen = None
    for names in failures:
        found = FailureHeaders(*(values[name].popleft() if name and values[name] else b"" for name in names))
        # Applications use the names of Spring Cloud Stream too, but not its binary form.
        if names == CLOUD_STREAM and len(found.partition) != _INT_BYTES:
            continue
        if chosen is None or not _is_retry(found.topic, chosen[1].topic, listed):
            chosen = names, found
    return chosen


def _is_retry(topic: bytes, earlier: bytes, listed: Collection[str]) -> bool:
    if topic == earlier or _SMALL_RYE_RETRY.fullmatch(topic):
        return True
    return bool(_RETRY_SUFFIX.fullmatch(topic.removeprefix(earlier))) and topic.decode(errors="replace") not in listed
