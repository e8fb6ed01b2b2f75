"""Calculates how many topics, and how many days of their encryption keys, fit into the archive writer's Secret.

Kubernetes refuses a Secret of more than 1 MiB. The writer would then get no new keys, and stop for all topics.
"""

import zlib
from collections.abc import Collection
from dataclasses import replace
from typing import Final

from sluice.plan.archive.topic_selection import ArchiveSelection

_SECRET_BYTES: Final = 940_000
"""The rest is for requests of repairs."""
_ID_BYTES: Final = 18
"""A topic id after compression. That of an archived topic is in up to three lists, and any other in one."""
_KEY_BYTES: Final = 38
_MOST_KEYS: Final = 16_000
_MOST_DAYS: Final = 8
_FEWEST_DAYS: Final = 2
_NO_ROOM: Final = (
    "the archive writer's Secret has no room for the encryption keys of more topics. Select fewer topics, and archive"
    " the rest with a second Archive"
)


def count_key_days(selection: ArchiveSelection) -> int:
    """The number of days, from today on, for which the writer gets keys."""
    keys = min(_MOST_KEYS, _count_bytes_for_keys(selection) // _KEY_BYTES)
    return max(_FEWEST_DAYS, min(_MOST_DAYS, keys // max(1, len(selection.names))))


def count_excess_topics(selection: ArchiveSelection) -> int:
    """The number of selected topics that don't fit, even with the fewest days of keys."""
    lacking = len(selection.names) * _FEWEST_DAYS * _KEY_BYTES - _count_bytes_for_keys(selection)
    if lacking <= 0 or not selection.names:
        return 0
    each = 3 * _ID_BYTES + _FEWEST_DAYS * _KEY_BYTES + _count_name_bytes(selection) / len(selection.names)
    return int(lacking / each) + 1


def leave_out_excess_topics(selection: ArchiveSelection, archived: Collection[str]) -> ArchiveSelection:
    """The selection without the topics that don't fit. Sluice's own stay, and so do the names that are ``archived``."""
    new = [name for name in reversed(selection.user_names) if name not in archived]
    fitting = selection.leave_out(dict.fromkeys(new[: count_excess_topics(selection)], _NO_ROOM))
    # Their ids would take room too, and topics without a Topic would stay out when there is room again.
    return replace(fitting, all_ids={*selection.all_ids} - (selection.names.keys() - fitting.names.keys()))


def _count_bytes_for_keys(selection: ArchiveSelection) -> int:
    ids = len(selection.all_ids) + 2 * len(selection.names)
    return _SECRET_BYTES - ids * _ID_BYTES - _count_name_bytes(selection)


def _count_name_bytes(selection: ArchiveSelection) -> int:
    """The Secret has the names in the order of their ids, which compresses worse than their own order."""
    return len(zlib.compress("\n".join(name for _, name in sorted(selection.names.items())).encode(), 1))
