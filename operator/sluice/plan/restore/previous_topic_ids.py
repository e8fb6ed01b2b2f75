"""The ids that the topics of a point have had in other Kafkas. The newest ledger and statuses may have any of them."""

from __future__ import annotations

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
    """
    restored = {timeline.number: timeline.restored_commit for timeline in timelines}
    by_name: dict[str, list[TopicLifetime]] = {}
    origins: dict[str, str] = {}
    ids: dict[str, list[str]] = {}
    for topic in sorted(lifetimes):
        earlier, point = by_name.setdefault(topic.name, []), restored.get(topic.timeline)
        origin = topic.topic_id
        if point is not None and all(lifetime.timeline != topic.timeline for lifetime in earlier):
            sources = (
                lifetime for lifetime in reversed(earlier) if lifetime.first_commit <= point <= lifetime.last_commit
            )
            origin = next((origins[source.topic_id] for source in sources), origin)
        origins[topic.topic_id] = origin
        earlier.append(topic)
        ids.setdefault(origin, []).append(topic.topic_id)
    return {id_: tuple(other for other in ids[origin] if other != id_) for id_, origin in origins.items()}
