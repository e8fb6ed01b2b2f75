"""Records that only an earlier restore point contains, because Kafka lost them, or their topic was created again.

The archive follows Kafka through such an accident, so its newest restore point is complete, but may be nearly empty.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from sluice.plan.archive.commits import ArchiveCommit, Gap, GapCause, RestorePoint, TopicAtPoint
from sluice.plan.text import join_some, name_items
from sluice.plan.times import format_ms

RECENT_MS: Final = 86_400_000
"""Only losses within this time before the chosen restore point are reported."""
_SAME_ACCIDENT_MS: Final = 600_000

MORE_LOSSES: Final = (
    "more topics were created again or lost records in the day before the restore point than Sluice has examined. An"
    " earlier restore point may contain their records. To list the restore points, run sluice archive read --points"
)


class TopicLoss(NamedTuple):
    """The loss of the offsets in ``gap``, or without one of a whole topic, which the archive noted at ``time_ms``.

    No restore point after ``last_commit`` contains the lost records.
    """

    last_commit: int
    time_ms: int
    name: str
    topic_id: str
    gap: Gap | None = None


def list_truncations(
    commit: ArchiveCommit, names: Mapping[str, str], restored: Mapping[str, TopicAtPoint]
) -> list[TopicLoss]:
    """The logs that an archive commit reports as shortened. ``names`` and ``restored`` are by topic id.

    Offsets that retention has passed by the chosen restore point wouldn't have been restored anyway.
    """
    losses = []
    for gap in commit.gaps:
        topic_id, partition = gap.place
        starts = restored[topic_id].starts if topic_id in restored else ()
        has_expired = partition < len(starts) and gap.end <= starts[partition]
        if gap.cause is GapCause.REPLACED and topic_id in names and not has_expired:
            losses.append(TopicLoss(commit.number - 1, commit.time_ms, names[topic_id], topic_id, gap))
    return losses


def select_contained(point: RestorePoint, losses: Iterable[TopicLoss]) -> list[TopicLoss]:
    """Those of the losses of which a restore point contains any records."""
    topics = {topic.topic_id: topic for topic in point.topics}
    return [loss for loss in losses if loss.topic_id in topics and _has_lost_offsets(topics[loss.topic_id], loss.gap)]


def _has_lost_offsets(topic: TopicAtPoint, gap: Gap | None) -> bool:
    ranges = list(zip(topic.starts, topic.ends, strict=True))
    if gap is None:
        return any(start < end for start, end in ranges)
    if gap.place.partition >= len(ranges):
        return False
    start, end = ranges[gap.place.partition]
    return max(start, gap.first) < end


def select_same_accident(losses: Sequence[TopicLoss]) -> list[TopicLoss]:
    """The first loss, and those that followed soon after it. One restore point from before all of them is enough."""
    return [loss for loss in losses if loss.time_ms - losses[0].time_ms <= _SAME_ACCIDENT_MS]


def warn_of_earlier_records(point_ms: int, losses: Collection[TopicLoss]) -> str:
    """The warning about losses whose records the restore point from ``point_ms`` contains."""
    time = format_ms(point_ms)
    causes = []
    if shortened := sorted({loss.name for loss in losses if loss.gap is not None}):
        causes.append(f"Kafka lost records of {name_items('topic', shortened)}")
    if replaced := sorted((loss.name, loss.topic_id) for loss in losses if loss.gap is None):
        old_ids = join_some([f"{topic_id} for {name}" for name, topic_id in replaced])
        named = name_items("topic", sorted({name for name, _ in replaced}))
        causes.append(f"a new topic of the same name replaced {named} (previous id: {old_ids})")
    return (
        f"the restore point from {time} contains records that this restore leaves out. After that time,"
        f" {', and '.join(causes)}. To restore that earlier state of all topics instead, start over with an empty"
        f' cluster, set spec.restoreFrom.time: "{time}", and confirm it with allowOlderThan'
    )


def warn_of_unchecked_losses(error: str) -> str:
    """The warning if the earlier restore points can't be read."""
    return (
        "a topic was created again or has lost records, and Sluice couldn't check whether an earlier restore point"
        f" contains them: {error}"
    )
