"""Kafka Streams applications, recognized by the names of their internal topics.

An application's id is also its group's id, and Streams names each internal topic ``<id>-<name>-<ending>``.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

_CHANGELOG: Final = "-changelog"
_REPARTITION: Final = re.compile(
    r"-(repartition|subscription-(registration|response)-topic"
    r"|KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$"
)
"""The subscription topics belong to foreign-key joins, with and without a name. Streams purges them too."""


class StreamsApplication(NamedTuple):
    """An application, and the sorted names of its internal topics."""

    id: str
    changelogs: tuple[str, ...]
    repartitions: tuple[str, ...]


def find_streams_applications(
    group_ids: Iterable[str],
    topic_names: Iterable[str],
    *,
    read_by: Mapping[str, Collection[str]] | None = None,
    settings: Mapping[str, Mapping[str, str]] | None = None,
) -> list[StreamsApplication]:
    """The groups that have internal topics, sorted by id. If several ids fit a topic, the longest one gets it.

    Names alone can mislead, so pass whatever else is known.

    Args:
        group_ids: the ids of all groups, since ``shop`` would otherwise get the topics of ``shop-eu``.
        topic_names: the topics to consider.
        read_by: by topic name, the groups that have committed offsets in the topic.
        settings: by topic name, the topic's own settings.
    """
    groups = set(group_ids)
    changelogs: dict[str, list[str]] = defaultdict(list)
    repartitions: dict[str, list[str]] = defaultdict(list)
    for topic in sorted(set(filter(has_internal_name, topic_names))):
        candidates = [group for group in _list_fitting_ids(topic) if group in groups]
        if not candidates:
            continue
        readers = [group for group in candidates if read_by is not None and group in read_by.get(topic, ())]
        topic_settings = None if settings is None else settings.get(topic)
        if topic.endswith(_CHANGELOG):
            # Streams commits no offsets in its changelogs, so such a topic is the group's input.
            writers = [group for group in candidates if group not in readers]
            if writers and (topic_settings is None or _has_changelog_settings(topic_settings)):
                changelogs[writers[0]].append(topic)
        elif readers:
            repartitions[readers[0]].append(topic)
        elif topic_settings is None or _has_repartition_settings(topic_settings):
            repartitions[candidates[0]].append(topic)
    return [
        StreamsApplication(group, tuple(changelogs[group]), tuple(repartitions[group]))
        for group in sorted({*changelogs, *repartitions})
    ]


def has_internal_name(topic: str) -> bool:
    """Whether a topic's name ends like that of a changelog or a repartition topic."""
    return _find_ending(topic) is not None


def is_repartition_of(group: str, topic: str) -> bool:
    """Whether a topic in which the group has committed offsets is one of the group's repartition topics."""
    return group in list_possible_owners(topic)


def list_possible_owners(topic: str) -> list[str]:
    """The ids of all groups whose repartition topic this could be; empty for any other name."""
    return [] if topic.endswith(_CHANGELOG) else _list_fitting_ids(topic)


def _find_ending(topic: str) -> int | None:
    """The index at which the ending of an internal topic's name begins."""
    if topic.endswith(_CHANGELOG):
        return len(topic) - len(_CHANGELOG)
    match = _REPARTITION.search(topic) if topic.endswith(("-repartition", "-topic")) else None
    return None if match is None else match.start()


def _list_fitting_ids(topic: str) -> list[str]:
    """The ids of all applications whose internal topic this could be, longest first."""
    ending = _find_ending(topic)
    if ending is None:
        return []
    # A changelog's name always includes the name of its store.
    end = topic.rfind("-", 0, ending) if topic.endswith(_CHANGELOG) else ending
    ids = []
    while end > 0:
        ids.append(topic[:end])
        end = topic.rfind("-", 0, end)
    return ids


def _has_changelog_settings(own: Mapping[str, str]) -> bool:
    """Streams sets the timestamp type on every topic that it creates, but doesn't compact every join's changelog."""
    return "compact" in own.get("cleanup.policy", "") or own.get("message.timestamp.type") == "CreateTime"


def _has_repartition_settings(own: Mapping[str, str]) -> bool:
    """Streams turns retention off, since it purges the records itself."""
    return own.get("retention.ms") == "-1" and "compact" not in own.get("cleanup.policy", "")
