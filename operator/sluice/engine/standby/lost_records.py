"""Notes in a standby's record where the primary has lost records. `plan.standby.lost_records` has the rules.

The operator looks for these gaps itself. A worker may be far behind, or may have stopped at an earlier gap, while the
operator already deletes records and topics by the newest restore point.
"""

from collections.abc import Mapping
from contextlib import aclosing
from dataclasses import replace
from typing import NamedTuple

from sluice.api.reasons import Reason
from sluice.archive.format.summaries import CommitSummary, cover_commits
from sluice.engine.standby.fill_ranges import read_needed_starts
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.vanished_groups import find_vanished_groups, read_sound_point
from sluice.journal import audit
from sluice.plan.archive.commits import GapCause, PartitionId, RestorePoint
from sluice.plan.standby.lost_records import (
    add_primary_losses,
    announce_erased_copies,
    assess_kept_copy,
    describe_ways_out,
    list_earlier_stops,
    list_stopped_by_loss,
    list_unaffected_commits,
    make_primary_loss,
)
from sluice.plan.standby.record import PrimaryLoss
from sluice.plan.standby.vanished_groups import list_application_groups, select_still_vanished, with_vanished_groups


class _LossInArchive(NamedTuple):
    """The last archive commit before a loss, and the first lost offset if that is known."""

    commit: int
    first: int | None


async def note_primary_losses(step: StandbyPass) -> None:
    """Add the losses that the archive has recorded since the last call to the standby's record."""
    catalog = step.repository.catalog
    checks = step.known.checks
    unaffected = list_unaffected_commits(step.record, step.positions, audit.TOPIC)
    stopped = list_stopped_by_loss(step.record, step.positions) & unaffected.keys()
    if stopped:  # the workers look for commits more often, and may have read one that was damaged for a while
        await catalog.refresh()
        checks.losses_commit = 0
    last = step.record.last_commit or (catalog.head.number if catalog.head else 0)

    # If the commit with the gap can no longer be read, only the worker's note is left.
    found = {place: _LossInArchive(unaffected[place], None) for place in stopped}
    found |= await _find_losses(step, unaffected, last)
    if found:
        await step.save(add_primary_losses(step.record, await _read_state_before(step, found)))
        ids = {place.topic_id for place in found}
        topics = [topic for _, topic in sorted(step.record.topics.items()) if topic.source_id in ids]
        _publish_warning(step, describe_ways_out(assess_kept_copy(topic, step.positions, "") for topic in topics))
    checks.losses_commit = last
    await _note_earlier_stops(step)


async def _find_losses(
    step: StandbyPass, unaffected: Mapping[PartitionId, int], last: int
) -> dict[PartitionId, _LossInArchive]:
    """The first loss of each partition after its ``unaffected`` commit, up to the commit ``last``."""
    catalog = step.repository.catalog
    searched = max(step.known.checks.losses_commit, min(unaffected.values(), default=last))
    blocks = cover_commits(max(searched + 1, catalog.first_commit), last)
    found: dict[PartitionId, _LossInArchive] = {}

    def may_have_loss(summary: CommitSummary) -> bool:
        return any(place not in found and unaffected.get(place, last) < summary.last for place in summary.cut_places)

    # The workers report a damaged commit, and don't get past it.
    topic_ids = {place.topic_id for place in unaffected}
    async with aclosing(catalog.tree.walk(blocks, topic_ids, may_have_loss, on_damage=lambda *_: None)) as commits:
        async for commit in commits:
            if commit.timeline != step.record.timeline:
                break
            for gap in commit.gaps:
                if gap.cause is GapCause.REPLACED and unaffected.get(gap.place, last) < commit.number:
                    found.setdefault(gap.place, _LossInArchive(commit.number - 1, gap.first))
    return found


async def _read_state_before(
    step: StandbyPass, found: Mapping[PartitionId, _LossInArchive]
) -> dict[PartitionId, PrimaryLoss]:
    losses = {}
    for commit in {loss.commit for loss in found.values()}:
        point = await read_sound_point(step, commit)
        starts = await read_needed_starts(step.repository.catalog, point) if point else {}
        point = point and await _add_vanished_groups(step, point)
        for place, loss in found.items():
            if loss.commit == commit:
                losses[place] = make_primary_loss(place, loss.first, commit, point, starts)
    return losses


async def _add_vanished_groups(step: StandbyPass, point: RestorePoint) -> RestorePoint:
    """The primary may have lost its groups just before its records, so that the standby hasn't noticed that yet."""
    vanished = dict(select_still_vanished(step.record.vanished_groups, point))
    if not list_application_groups(point):
        vanished |= await find_vanished_groups(step, point, list_application_groups)
    return with_vanished_groups(point, vanished)


async def _note_earlier_stops(step: StandbyPass) -> None:
    """Lower the time up to which a copy is complete, if its worker will never reach the loss."""
    record = step.record
    stops = list_earlier_stops(record, step.positions)
    points = {commit: await read_sound_point(step, commit) for commit in set(stops.values())}
    lowered = {}
    for place, commit in stops.items():
        point = points[commit]
        complete_ms = point.complete_ms if point else None
        lowered[record.identify(place)] = replace(record.losses[place], commit=commit, complete_ms=complete_ms)
    if lowered:
        await step.save(add_primary_losses(record, lowered))


def announce_deletions(step: StandbyPass, names: set[str]) -> set[str]:
    """Announce that an Erasure takes these kept copies. Returns those that no earlier reconciliation has announced."""
    checks = step.known.checks
    unannounced = names - checks.announced
    checks.announced = names
    step.known.warnings["erased copies"] = [announce_erased_copies(sorted(names))] if names else []
    if unannounced:
        _publish_warning(step, announce_erased_copies(sorted(unannounced)))
    return unannounced


def _publish_warning(step: StandbyPass, message: str) -> None:
    step.current.context.events.publish(step.current.cluster, "Warning", Reason.RECORDS_MISSED, message)
