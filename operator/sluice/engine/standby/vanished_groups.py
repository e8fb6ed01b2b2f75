"""Finds the last offsets of the primary's groups, if all of them have disappeared at once."""

from collections.abc import Callable
from contextlib import aclosing, suppress
from typing import Final

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.summaries import cover_commits
from sluice.engine.standby.step import StandbyPass
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.archive.commits import GapCause, PartitionId, RestorePoint
from sluice.plan.standby.vanished_groups import (
    VanishedGroups,
    list_application_groups,
    rewind_groups,
    save_last_offsets,
    select_still_vanished,
)

_KAFKA_RETENTION_MINUTES: Final = 7 * 24 * 60


async def find_vanished_groups(
    step: StandbyPass, point: RestorePoint, has_groups: Callable[[RestorePoint], object]
) -> VanishedGroups:
    """The groups of the last restore point before ``point`` that ``has_groups``, if the next one has no group at all.

    The standby sets its groups from only some restore points, and a busy group may be back by the next of these. So the
    search goes back in growing steps, and then halves the range.
    """
    first, later = await _find_range(step.repository.catalog, point)
    following = point
    last = None
    earlier = 0
    distance = 1
    while later > (first if last is None else earlier + 1):
        number = max(first, later - distance) if last is None else (earlier + later) // 2
        distance *= 2
        candidate = await read_sound_point(step, number)
        if candidate is not None and has_groups(candidate):
            last, earlier = candidate, number
        else:
            following, later = candidate or following, number
    if last is None or list_application_groups(following):
        return {}
    vanished = select_still_vanished(save_last_offsets(last, await _read_retention_ms(step)), point)
    if not vanished:
        return {}
    point_commit = (await step.repository.catalog.read_commit(earlier)).point_commit
    return rewind_groups(vanished, await _find_accepted_losses(step, point_commit))


async def _find_accepted_losses(step: StandbyPass, commit: int) -> dict[PartitionId, int]:
    """The first lost offset of each partition that was filled after a loss which followed this commit.

    Workers that are behind delay the search for groups, so a person can have accepted a loss before it runs.
    """
    record = step.record
    filled = {record.identify(place): fill.commit for place, fill in record.fills.items() if fill.commit > commit}
    blocks = cover_commits(commit + 1, max(filled.values(), default=commit))
    topic_ids = {place.topic_id for place in filled}
    tree = step.repository.catalog.tree
    walk = tree.walk(blocks, topic_ids, lambda summary: bool(summary.cut_places), on_damage=lambda *_: None)
    firsts: dict[PartitionId, int] = {}
    async with aclosing(walk) as commits:
        async for later in commits:
            for gap in later.gaps:
                if gap.cause is GapCause.REPLACED and later.number <= filled.get(gap.place, 0):
                    firsts[gap.place] = min(gap.first, firsts.get(gap.place, gap.first))
    return firsts


async def _find_range(catalog: Catalog, point: RestorePoint) -> tuple[int, int]:
    """The commits of the oldest restore point and of ``point``."""
    try:
        newest = await catalog.find_point(point.time_ms)
    except DamagedArchiveError:
        newest = catalog.head
    first = catalog.amendments.expiry.first_commit
    with suppress(DamagedArchiveError):
        oldest = await catalog.find_next_point(first)
        first = oldest.number if oldest else first
    return first, newest.number if newest else 0


async def read_sound_point(step: StandbyPass, commit: int) -> RestorePoint | None:
    """The newest restore point up to this commit, unless it has expired or is damaged."""
    try:
        found = await step.read_point_before(commit)
    except DamagedArchiveError:  # an old commit must not prevent a failover
        return None
    return found.point if found else None


async def _read_retention_ms(step: StandbyPass) -> int:
    """The archive doesn't contain the primary's setting, so the standby's own stands in for it."""
    minutes = None
    with suppress(KafkaRefusedError):  # some services hide their brokers
        minutes = await step.current.admin.describe_broker_value("offsets.retention.minutes")
    return int(minutes or _KAFKA_RETENTION_MINUTES) * 60_000
