"""The last stage of a failover, in which all partitions are brought to one archive commit, and no further.

The primary's archive writer may still be running. If the workers kept following it, applications' state would move on
after the groups were set. So once the workers have reached the approved commit, the failover fixes its *last commit*.
From then on, the operator and the workers ignore all later commits. Cancelling the failover removes that limit.
"""

from dataclasses import replace

from sluice.archive.errors import DamagedArchiveError
from sluice.engine.restore.step import JOURNAL
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.tail import find_tail_commit
from sluice.engine.standby.workers import StandbyWorkers
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.standby.late_topics import LateTopics, find_late_topics
from sluice.plan.standby.record import ApprovedPromotion


async def fix_last_commit(step: StandbyPass, workers: StandbyWorkers, approved: ApprovedPromotion) -> None:
    """Stop the workers, and then record the archive's newest commit, which they therefore can't have passed."""
    await workers.fence(step.current, step.record)
    await step.repository.catalog.refresh()
    last = await read_last_commit(step)
    fixed = replace(approved, last_commit=last.number, tail_commit=await find_tail_commit(step, last.number))
    await step.save(replace(step.record, promotion=fixed))


async def read_last_commit(step: StandbyPass) -> ArchiveCommit:
    """The last commit of a failover that has fixed it, and otherwise the archive's newest."""
    catalog = step.repository.catalog
    if catalog.head is None:
        raise DamagedArchiveError("the archive's commits are missing; verify the archive")
    if 0 < step.record.last_commit < catalog.head.number:
        return await catalog.read_commit(step.record.last_commit)
    return catalog.head


async def read_late_topics(step: StandbyPass, newest: NumberedPoint, last: ArchiveCommit) -> LateTopics:
    """The topics and partitions that a failover copies in addition to those of the ``newest`` restore point."""
    at_point = await step.repository.catalog.read_commit(newest.commit)
    with_state = {*JOURNAL, *(step.archive.spec.topics.connect_offsets or ())}
    return find_late_topics(newest.point, at_point, last, with_state)
