"""Finds the ids that a restore point's topics had in other Kafka clusters.

The newest ledger and the objects' statuses may contain any of these ids.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from sluice.plan.archive.amendments import NewTimeline


class TopicLifetime(NamedTuple):
    """The commits that follow a topic with one id, and their timeline."""

    first_commit: int
    last_commit: int
    timeline: int
    name: str
    topic_id: str


def find_other_ids(lifetimes: Iterable[TopicLifetime], timelines: Sequence[NewTimeline]) -> dict[str, tuple[str, ...]]:
    """For each topic id, the ids that the same topic had before or after restores.

    Only the first topic of its name in a timeline was restored. One that was created again is another topic.

    A timeline is an archive generation. If it began with a restore, its topics continue the topics of the same name
    that existed at the restored commit. Ids that lead back to the same original id belong to one topic.
    """
    restored_commits = {timeline.number: timeline.restored_commit for timeline in timelines}
    by_name: dict[str, list[TopicLifetime]] = {}
    original_ids: dict[str, str] = {}
    ids_by_original: dict[str, list[str]] = {}
    for topic in sorted(lifetimes):
        earlier = by_name.setdefault(topic.name, [])
        restored_commit = restored_commits.get(topic.timeline)
        origin = topic.topic_id
        is_first_in_timeline = all(lifetime.timeline != topic.timeline for lifetime in earlier)
        if restored_commit is not None and is_first_in_timeline:
            for source in reversed(earlier):
                if source.first_commit <= restored_commit <= source.last_commit:
                    origin = original_ids[source.topic_id]
                    break
        original_ids[topic.topic_id] = origin
        earlier.append(topic)
        ids_by_original.setdefault(origin, []).append(topic.topic_id)
    return {
        id_: tuple(other for other in ids_by_original[origin] if other != id_) for id_, origin in original_ids.items()
    }
