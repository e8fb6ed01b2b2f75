"""Searches the archive for restore points from just before a topic was created again, or lost records.

The catalog's totals show whether there was any such loss, so an ordinary restore sends no request for this.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing
from typing import Final

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError
from sluice.archive.format.summaries import ArchivedTopic, CommitSummary, cover_commits
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.plan.archive.commits import GapCause
from sluice.plan.restore import earlier_records
from sluice.plan.restore.earlier_records import RECENT_MS, TopicLoss
from sluice.plan.restore.frozen_plan import NumberedPoint, RestoredTopic

_MOST_SUMMARIES: Final = 16
"""Looking into a summary takes up to 64 requests."""
_MOST_SEARCHES: Final = 8
_MOST_HIDDEN_POINTS: Final = 4


async def find_earlier_records(catalog: Catalog, chosen: NumberedPoint, topics: Sequence[RestoredTopic]) -> list[str]:
    """Warn of records of the restored ``topics`` that only a restore point shortly before the ``chosen`` one has."""
    since_ms = chosen.point.time_ms - RECENT_MS
    restored = {topic.name: topic for topic in topics if not topic.is_journal}
    losses = []
    truncated = {}
    try:
        async for topic in iterate_cooperatively(await catalog.topics()):
            if topic.name not in restored or not _is_recent_source(topic, restored[topic.name], chosen, since_ms):
                continue
            extents = (await catalog.extents(topic.topic_id, as_of=chosen.commit)).values()
            if topic.topic_id != restored[topic.name].source_id and any(extent.records for extent in extents):
                last_commit = min(topic.last_commit, chosen.commit)
                losses.append(TopicLoss(last_commit, topic.last_ms, topic.name, topic.topic_id))
            if any(gap.cause is GapCause.REPLACED for extent in extents for gap in extent.gaps):
                truncated[topic.topic_id] = topic.name
        truncations, are_all = await _find_truncations(catalog, chosen, truncated, since_ms)
        return await _describe_losses(catalog, [*losses, *truncations], are_all=are_all)
    except (DamagedArchiveError, ArchiveKeyError) as error:  # the restore itself doesn't need these objects
        return [earlier_records.warn_of_unchecked_losses(str(error))]


def _is_recent_source(topic: ArchivedTopic, restored: RestoredTopic, chosen: NumberedPoint, since_ms: int) -> bool:
    """Whether an archived topic is the restored one, or recently had its name without being restored into it."""
    if topic.topic_id == restored.source_id:
        return True
    return topic.topic_id not in restored.later_ids and topic.first_commit < chosen.commit and topic.last_ms >= since_ms


async def _find_truncations(
    catalog: Catalog, chosen: NumberedPoint, names: Mapping[str, str], since_ms: int
) -> tuple[list[TopicLoss], bool]:
    """The recent truncations of the topics whose ``names`` are given by id, and whether these are all of them."""
    if not names:
        return [], True
    summaries = 0

    def is_wanted(summary: CommitSummary) -> bool:
        nonlocal summaries
        if summary.latest_ms < since_ms or not summary.cut_places:
            return False
        summaries += 1
        return summaries <= _MOST_SUMMARIES

    at_point = {topic.topic_id: topic for topic in chosen.point.topics}
    losses = []
    blocks = cover_commits(catalog.amendments.expiry.first_commit, chosen.commit)
    async with aclosing(catalog.tree.walk(blocks, names, is_wanted)) as commits:
        async for commit in commits:
            if commit.time_ms >= since_ms:
                losses += earlier_records.list_truncations(commit, names, at_point)
    return losses, summaries <= _MOST_SUMMARIES


async def _describe_losses(catalog: Catalog, losses: Collection[TopicLoss], *, are_all: bool) -> list[str]:
    """One warning for each accident, the oldest first. A loss of records that no restore point contains gets none."""
    left = sorted(losses, key=lambda loss: loss.last_commit)
    found: dict[int, list[TopicLoss]] = {}
    for _ in range(_MOST_SEARCHES):
        if not left:
            break
        first = left[0]
        point = await _find_point_before(catalog, first)
        contained = []
        if point is not None:
            contained = earlier_records.select_contained(point.point, earlier_records.select_same_accident(left))
            if contained:
                found.setdefault(point.point.time_ms, []).extend(contained)
        settled = {first, *contained}
        if first.gap is not None:  # the truncations in one commit have the same restore point before them
            settled.update(loss for loss in left if loss.gap is not None and loss.last_commit == first.last_commit)
        left = [loss for loss in left if loss not in settled]
    warnings = [earlier_records.warn_of_earlier_records(time_ms, its) for time_ms, its in sorted(found.items())]
    if left or not are_all:
        warnings.append(earlier_records.MORE_LOSSES)
    return warnings


async def _find_point_before(catalog: Catalog, loss: TopicLoss) -> NumberedPoint | None:
    """The last restore point before a loss that ``restoreFrom.time`` can select."""
    last = loss.last_commit if loss.gap is not None else await _find_deletion(catalog, loss)
    for _ in range(_MOST_HIDDEN_POINTS):
        point = await _read_point(catalog, last)
        if point is None:
            return None
        # A time selects the last restore point of its second, which may be from after the loss.
        selected = await catalog.find_point(point.point.time_ms // 1000 * 1000 + 999)
        if selected is not None and selected.number == point.commit:
            return point
        last = point.commit - 1
    return None


async def _find_deletion(catalog: Catalog, loss: TopicLoss) -> int:
    """The last commit whose restore point is from before a topic's deletion.

    The writer lists a deleted topic in its commits until the operator tells it otherwise, which can take any time.
    """
    topic = await catalog.find_topic(loss.topic_id)
    first = topic.first_commit if topic else 0

    async def is_before(number: int) -> bool:
        point = await _read_point(catalog, number)
        if point is None or point.commit < first:
            return True
        return any(each.topic_id == loss.topic_id for each in point.point.topics)

    after = loss.last_commit + 1
    step = 1
    while not await is_before(after - step):
        after -= step
        step *= 2
    while step > 1:
        step //= 2
        if not await is_before(after - step):
            after -= step
    return after - 1


async def _read_point(catalog: Catalog, last: int) -> NumberedPoint | None:
    """The newest unexpired restore point in the commits up to ``last``."""
    first = catalog.amendments.expiry.first_commit
    if last < first:
        return None
    number = (await catalog.read_commit(last)).point_commit
    point = (await catalog.read_commit(number)).point if number >= first else None
    return None if point is None else NumberedPoint(number, point)
