"""Keeps a promoted standby closed until it has removed a key that was erased at the moment of its takeover."""

from dataclasses import replace
from typing import Final

from sluice.api.reasons import Reason
from sluice.engine.restore.step import block_restore
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.standby.last_commit import read_last_commit, read_late_topics
from sluice.engine.standby.offsets import follow_offsets
from sluice.engine.standby.settings import learn_broker_settings
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.topics import follow_topics
from sluice.engine.standby.workers import StandbyWorkers
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.standby.key_removal import find_erased_topics
from sluice.plan.standby.tail import include_failover_tail

_AGAIN_SECONDS: Final = 2.0


async def remove_late_erased_keys(step: StandbyPass, workers: StandbyWorkers, applied: NumberedPoint) -> None:
    """Keep a standby that has taken over at the point ``applied`` closed until it has applied the latest Erasures.

    The function returns when the cluster may open. Until then, it keeps the workers copying and raises an error. An
    Erasure that hides its key after this check finds the promotion in the agreement, and reports that it has failed.
    """
    # An earlier reconciliation has passed this check, or the cluster is an independent copy that Erasures don't reach.
    if step.handover.copied is not None or step.record.opened_commit:
        return
    catalog = step.repository.catalog
    await catalog.refresh_amendments()
    awaited = find_erased_topics(step.record, catalog.amendments.erased) - step.given_up
    if not step.record.has_late_erasure and not awaited:
        return

    # The flag makes later reconciliations continue here until the copying has finished.
    await step.save(replace(step.record, has_late_erasure=True))
    last = await read_last_commit(step)
    step.seen_commit = last.number
    if step.record.last_commit:
        step.late = await read_late_topics(step, applied, last)
    await learn_broker_settings(step)
    await follow_topics(step, workers, await catalog.read_commit(applied.commit), step.list_wanted(applied))
    progress = step.assess(applied)
    if not progress.has_reached(step.record.last_commit or applied.commit):
        stopped = await workers.keep_following(step)
        message = "this cluster has taken over, but it remains closed because a key was erased at the same time"
        if problems := [*step.problems, *filter(None, [stopped])]:
            raise block_restore(f"{message}: {'. Also, '.join(problems)}")
        waits = progress.list_waits() or ["the workers are copying the last archived records"]
        raise WaitingError(Reason.PROMOTING, f"{message}: {', and '.join(waits)}", _AGAIN_SECONDS)

    point = include_failover_tail(step.record, applied).point
    await follow_offsets(step, point, point, step.handover.final, is_last=True)  # a refill deletes the groups' offsets
    await step.save(replace(step.record, has_late_erasure=False))
