"""Makes a restore point although some partitions haven't reached their high watermarks.

Behind an open transaction there may be committed records, which a group already counts as done. The point's tail
has these records (see `tail_copy`). But a point may have no tail, and readers of release 0.4.0 ignore it. Kafka doesn't
report which group wrote the records. So outside the tail, all groups get their offsets of the last survey whose high
watermarks the point includes.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from sluice.plan.archive.commits import (
    MOST_OTHER_NAMES,
    Chunk,
    GroupMetadata,
    GroupOffsets,
    PartitionId,
    PointTail,
    RestorePoint,
    TopicAtPoint,
)
from sluice.plan.archive.point_metadata import select_point_metadata
from sluice.plan.archive.writer_full_copy_decisions import LONGEST_TRANSACTION_MS

_MOST_SURVEYS: Final = 12
"""Each has the offsets of all groups."""


@dataclass(frozen=True, slots=True, eq=False)
class _EarlierSurvey:
    """``unreached`` has the high watermarks of those partitions of ``topic_ids`` that the copy hadn't passed."""

    time_ms: int
    groups: GroupOffsets
    topic_ids: frozenset[str]
    unreached: Mapping[PartitionId, int]
    streams_metadata: GroupMetadata | None


class _SurveyMatches(NamedTuple):
    """The earlier surveys that fit the cut partitions of one restore point.

    Attributes:
        held_back: for each cut partition that stays in the point, the newest survey whose records it includes.
        left_out: the ids of the topics that the point can't include.
        has_unmatched: whether no survey fits one of the cut partitions.
    """

    held_back: dict[PartitionId, _EarlierSurvey]
    left_out: set[str]
    has_unmatched: bool


class PointHistory:
    """The topics of the last restore point, and the surveys that held-back partitions may still pass."""

    def __init__(self) -> None:
        self._topic_ids: frozenset[str] | None = None
        self._surveys: list[_EarlierSurvey] = []

    def resume(self, last: RestorePoint | None) -> None:
        """Begin a session. ``last`` is the newest point of this timeline, if there is one to go on from."""
        if last is None:
            self._topic_ids, self._surveys = None, []
        else:
            self._topic_ids = frozenset(topic.topic_id for topic in last.topics)
            stored = _EarlierSurvey(last.complete_ms, last.groups, self._topic_ids, {}, last.streams_metadata)
            self._surveys = self._surveys or [stored]

    def may_leave_out(self, topic_id: str) -> bool:
        """Whether a topic is new. The first point has all topics, since it replaces those of a previous timeline."""
        return self._topic_ids is not None and topic_id not in self._topic_ids

    def complete(
        self,
        point: RestorePoint,
        groups: GroupOffsets,
        stable_ends: Mapping[PartitionId, int],
        new: Collection[str],
        streams_metadata: GroupMetadata | None = None,
    ) -> RestorePoint | None:
        """Return the restore point with partitions cut at their ``stable_ends``, and without the ``new`` topic ids.

        A survey is one reading of Kafka's high watermarks and group offsets, and ``point`` comes from the latest one.
        A partition is cut before an open transaction. Groups may have counted later records as done, so they get their
        offsets from an earlier survey, at which the cut partitions had no later records. A topic without such a survey
        is left out. If the previous point had that topic, or if there is no previous point, the result is None.

        ``groups`` and ``streams_metadata`` cover all of Kafka's topics. They are remembered for later points, even if
        the result is None.
        """
        unreached_ends = _find_unreached_ends(point, stable_ends, new)
        surveyed_ids = frozenset(topic.topic_id for topic in point.topics)
        latest_survey = _EarlierSurvey(point.time_ms, groups, surveyed_ids, unreached_ends, streams_metadata)

        matches = self._match_earlier_surveys(stable_ends, new)
        self._surveys.append(latest_survey)
        # Kafka doesn't report which group wrote to which partition, so all groups go back to the oldest match.
        offsets_survey = min(matches.held_back.values(), key=self._surveys.index, default=latest_survey)
        # A partition without a match has yet to pass the first survey, however long that takes.
        if not matches.has_unmatched:
            self._forget_surveys_before(offsets_survey, keeps_recent=bool(new))
        self._thin_out_surveys(offsets_survey)

        if not all(self.may_leave_out(topic_id) for topic_id in matches.left_out):
            return None
        self._topic_ids = surveyed_ids - matches.left_out
        if not unreached_ends:
            return point
        return _cut_point(point, stable_ends, matches, offsets_survey)

    def _match_earlier_surveys(self, stable_ends: Mapping[PartitionId, int], new: Collection[str]) -> _SurveyMatches:
        """Find a survey for each cut partition. A topic is left out if it is ``new``, or if a partition has none."""
        matched: dict[PartitionId, _EarlierSurvey] = {}
        unmatched_ids: set[str] = set()
        for place, end in stable_ends.items():
            survey = self._find_passed(place, end)
            if survey is None:
                unmatched_ids.add(place.topic_id)
            else:
                matched[place] = survey
        left_out = {*new, *unmatched_ids}
        held_back = {place: survey for place, survey in matched.items() if place.topic_id not in left_out}
        return _SurveyMatches(held_back, left_out, has_unmatched=bool(unmatched_ids))

    def _find_passed(self, place: PartitionId, end: int) -> _EarlierSurvey | None:
        """The newest survey at which a partition had nothing from ``end`` on."""
        is_in_points = place.topic_id in (self._topic_ids or ())  # so it has passed a survey after its selection
        for survey in reversed(self._surveys):
            if (is_in_points or place.topic_id in survey.topic_ids) and survey.unreached.get(place, 0) <= end:
                return survey
        return None

    def _forget_surveys_before(self, needed: _EarlierSurvey, *, keeps_recent: bool) -> None:
        """Recent surveys serve a topic that is still being copied, in case its copy ends before an open transaction."""
        surveys, recent_ms = self._surveys, self._surveys[-1].time_ms - LONGEST_TRANSACTION_MS
        while surveys[0] is not needed and not (keeps_recent and surveys[0].time_ms >= recent_ms):
            del surveys[0]

    def _thin_out_surveys(self, needed: _EarlierSurvey) -> None:
        """Of too many surveys, drop the one whose neighbors are closest in time."""
        if len(surveys := self._surveys) > _MOST_SURVEYS:
            inner = (at for at in range(1, len(surveys) - 1) if surveys[at] is not needed)
            del surveys[min(inner, key=lambda at: surveys[at + 1].time_ms - surveys[at - 1].time_ms)]


def add_tail(cut: RestorePoint, surveyed: RestorePoint, chunks: Sequence[Chunk]) -> RestorePoint:
    """The point that `PointHistory.complete` has ``cut``, with its tail."""
    if not cut.held_back:
        return cut
    groups = {
        group: {place: surveyed.groups[group][place] for place in offsets} for group, offsets in cut.groups.items()
    }
    metadata = select_point_metadata(groups, surveyed.groups, surveyed.streams_metadata)
    return replace(cut, tail=PointTail([chunk for chunk in chunks if chunk.place in cut.held_back], groups, metadata))


def _cut_point(
    point: RestorePoint, stable_ends: Mapping[PartitionId, int], matches: _SurveyMatches, offsets_survey: _EarlierSurvey
) -> RestorePoint:
    """The point with its partitions cut, and with the groups' offsets moved back to those of ``offsets_survey``.

    The topics that are left out join the point's ``others``, which are the topics in Kafka that it doesn't include.
    """
    topics = [_cut(topic, stable_ends) for topic in point.topics if topic.topic_id not in matches.left_out]
    left_out_names = [topic.name for topic in point.topics if topic.topic_id in matches.left_out]
    offsets = _choose_offsets(point.groups, offsets_survey.groups, topics)
    return replace(
        point,
        topics=topics,
        groups=offsets,
        streams_metadata=select_point_metadata(offsets, offsets_survey.groups, offsets_survey.streams_metadata),
        others=point.others + len(left_out_names),
        other_names=(*left_out_names, *point.other_names)[:MOST_OTHER_NAMES],
        held_back={place: survey.time_ms for place, survey in matches.held_back.items()},
    )


def _cut(topic: TopicAtPoint, stable_ends: Mapping[PartitionId, int]) -> TopicAtPoint:
    ends = [stable_ends.get(PartitionId(topic.topic_id, number), end) for number, end in enumerate(topic.ends)]
    return replace(topic, ends=ends)


def _find_unreached_ends(
    point: RestorePoint, stable_ends: Collection[PartitionId], new: Collection[str]
) -> dict[PartitionId, int]:
    """The point's end offsets of the partitions that are cut at a stable end, or that belong to a ``new`` topic."""
    unreached = {}
    for topic in point.topics:
        for number, end in enumerate(topic.ends):
            place = PartitionId(topic.topic_id, number)
            if place in stable_ends or topic.topic_id in new:
                unreached[place] = end
    return unreached


def _choose_offsets(present: GroupOffsets, earlier: GroupOffsets, topics: Collection[TopicAtPoint]) -> GroupOffsets:
    """The lower of both offsets. A group that had none gets the start: without one, it may skip to the end."""
    starts = {topic.topic_id: topic.starts for topic in topics}
    chosen: dict[str, dict[PartitionId, int]] = {}
    for group, offsets in present.items():
        earlier_offsets = earlier.get(group, {})
        for place, offset in offsets.items():
            if place.topic_id not in starts:
                continue
            start = starts[place.topic_id][place.partition]
            chosen.setdefault(group, {})[place] = min(offset, earlier_offsets.get(place, start))
    return chosen
