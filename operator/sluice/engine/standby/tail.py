"""The tail of a failover's restore point: the committed records behind open transactions.

A standby can't append these records while it follows, because an open transaction's records belong before them if it
commits. So the workers append the tail only in the last stage of a failover.
"""

from dataclasses import replace

from sluice.api.reasons import Reason
from sluice.archive.reading.tails import include_readable_tail
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.workers import StandbyWorkers
from sluice.plan.standby.record import ApprovedPromotion, StandbyRecord
from sluice.plan.standby.tail import SKIPPED_TAIL, TAIL_PATIENCE, mark_appended_topics, watch_tail
from sluice.plan.times import describe_duration


async def find_tail_commit(step: StandbyPass, last_commit: int) -> int:
    """The commit with the restore point of a failover, if that point has a tail that can be read; otherwise 0."""
    last = await step.read_point_before(last_commit)
    if last is None or (await include_readable_tail(step.repository, last.point)).tail is None:
        return 0
    return last.commit


async def skip_overdue_tail(step: StandbyPass, approved: ApprovedPromotion) -> bool:
    """Record that the failover no longer waits for its tail if the workers' time is up, and return whether it is."""
    now = step.current.context.clock()
    step.known.tail_watch = watch_tail(step.known.tail_watch, approved, step.positions, now)
    if not step.known.tail_watch.is_overdue(now):
        return False
    await step.save(replace(step.record, promotion=replace(approved, skips_tail=True)))
    message = f"the workers have made no progress for {describe_duration(TAIL_PATIENCE)}, so {SKIPPED_TAIL}"
    step.publish(Reason.PROMOTING, message)
    return True


async def give_up_tail(step: StandbyPass, workers: StandbyWorkers) -> StandbyRecord:
    """Stop a cancelled failover's workers. Return the record in which topics that got a tail are filled again."""
    if not step.record.tail_commit:
        return step.record
    await workers.fence(step.current, step.record)
    await step.read_positions(require_stable=True)
    last = await step.read_point_before(step.record.tail_commit)
    return mark_appended_topics(step.record, step.positions, last.point) if last else step.record
