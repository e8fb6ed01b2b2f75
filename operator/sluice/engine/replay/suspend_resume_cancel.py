"""Control requests to a replay: suspend, resume, cancel and revoke.

The wanted state is written to the status before anything is done. From then on each reconciliation moves the replay
towards that state, so the operator may stop after any step.
"""

import asyncio
from collections.abc import Coroutine, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.api.objects import Key, ReplayJob
from sluice.api.replay import Wanted
from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import workers_of
from sluice.engine.replay.identity import objects_of, positions_of, run_name_of
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.workers.credentials import revoke_workers
from sluice.engine.workers.jobs import delete_worker_job, find_worker_job, suspend_worker_job
from sluice.journal.replay_positions import end_transactions, recommit_positions, renew_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay import suspend_resume_cancel
from sluice.plan.replay.parallelism_change import partitions_by_worker, producer_count
from sluice.plan.replay.planning.target import position_topics
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.replay.status_messages import ReplayReport

_UNMOVED_FOR: Final = timedelta(hours=6)
"""Time without progress after which Sluice commits for a worker that can't start. Kafka keeps offsets for days."""
_UNMOVED_AT_FIRST: Final = timedelta(minutes=15)
"""That time for an old replay after the operator's start, so that frequent restarts don't let positions expire."""
_ASKED_SECONDS: Final = 1.0
"""Between two checks for new requests while a replay is reconciled."""
_WITHOUT_SPEC: Final[Mapping[Wanted, str]] = {
    Wanted.RUN: "Its workers continue with their existing plan. To stop them, suspend, cancel or revoke the replay",
    Wanted.SUSPEND: "Its workers are suspended",
    Wanted.CANCEL: "Its workers are stopped, and the cancellation finishes once the spec can be read",
    Wanted.REVOKE: (
        "Its workers are stopped, and their credentials are deleted. Once the spec can be read, Sluice checks whether "
        "they still have ACLs in Kafka"
    ),
}


def report_requests(
    job: ReplayJob, acts: Sequence[suspend_resume_cancel.ControlAct] = suspend_resume_cancel.STEERING
) -> ReplayReport | None:
    """Report new requests in annotations, or None. The rest of the status stays until the wanted state is reached."""
    wanted = suspend_resume_cancel.apply_control_tokens(job.annotations, job.status.control, acts)
    return None if wanted is None or wanted is job.status.control else ReplayReport(fields={"control": wanted})


async def run_unless_stopped(context: Context, job: ReplayJob, work: Coroutine[Any, Any, Outcome]) -> Outcome:
    """Run ``work``, but abandon it if a user asks to stop the replay: a silent Kafka would delay that by minutes.

    An operator may die after any step, so it does no harm to interrupt the work.
    """
    task = asyncio.ensure_future(work)
    try:
        while not (await asyncio.wait({task}, timeout=_ASKED_SECONDS))[0]:
            body = context.index.get(job.key)  # not parsed: its plan may have thousands of partitions
            if body and _is_to_stop(job, replace(job, annotations=body["metadata"].get("annotations") or {})):
                return Outcome(requeue_after=0.0)
        return task.result()
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


def _is_to_stop(job: ReplayJob, now: ReplayJob) -> bool:
    """Whether the object as it is ``now`` has a request to stop that ``job`` didn't have."""
    new_control = suspend_resume_cancel.apply_control_tokens(now.annotations, job.status.control)
    changed = new_control is not job.status.control or now.paused is not job.paused
    return changed and suspend_resume_cancel.wanted_state(new_control, paused=now.paused) is not Wanted.RUN


async def stop_if_asked(context: Context, job: ReplayJob) -> None:
    """Stop the workers if they shouldn't run. That takes only Kubernetes, and works while Kafka is unreachable."""
    match suspend_resume_cancel.wanted_state(job.status.control, paused=job.paused):
        case Wanted.SUSPEND:
            await suspend_worker_job(context.kube, objects_of(job), on=True)
        case Wanted.CANCEL:
            await delete_worker_job(context.kube, objects_of(job))
        case Wanted.REVOKE:
            await revoke_replay(context, job)
        case _:
            pass


async def revoke_replay(context: Context, job: ReplayJob) -> None:
    """Delete the ACLs, the login, the pods and the Secret of a replay's workers. Raises as `revoke_workers`."""
    await revoke_workers(context, workers_of(job), partial(ReplayAudit(context).record_requests, job))


async def fence_workers(
    context: Context, job: ReplayJob, admin: KafkaAdmin, plan: ReplayPlan
) -> dict[Place, CommittedPosition]:
    """Abort open transactions, fence the workers, and return the final positions."""
    if plan.partitions:
        await end_transactions(admin, context.fence, run_name_of(job), producer_count(plan), written_topics(job.spec))
    return await positions_of(admin, job)


async def describe_workers_without_spec(context: Context, job: ReplayJob) -> str:
    """A sentence on the workers of a replay whose spec can't be read."""
    wanted = suspend_resume_cancel.wanted_state(job.status.control, paused=job.paused)
    workers = await find_worker_job(context.kube, objects_of(job))
    if wanted is Wanted.RUN and workers is not None and spec_of(workers).get("suspend"):
        return "Its workers stay suspended until the spec can be read"
    return _WITHOUT_SPEC[wanted]


class PositionKeeper:
    """Commits positions again for workers that are suspended, done or stuck, since Kafka would let them expire."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._last_moves: dict[Key, dict[Place, tuple[int, datetime]]] = {}

    async def keep_alive(
        self,
        job: ReplayJob,
        admin: KafkaAdmin,
        plan: ReplayPlan,
        positions: Mapping[Place, CommittedPosition],
        steady: frozenset[int] | None,
    ) -> None:
        """Commit the positions again that no worker is committing, so that Kafka doesn't expire them.

        These are the positions of a suspended replay, of finished partitions, and of stalled workers. ``steady`` has
        the shards whose workers commit by themselves, and is None if that is unknown. Committing for another worker
        fences it, so this is done only after hours without progress.
        """
        topics = position_topics(job.spec)
        suspended = suspend_resume_cancel.wanted_state(job.status.control, paused=job.paused) is Wanted.SUSPEND
        unmoved = self._find_unmoved(job, positions)

        def in_kafka(part: PartitionRange) -> TopicPartition:
            return TopicPartition(topics[part.place[0]], part.partition)

        def is_finished(part: PartitionRange) -> bool:
            return positions[part.place].offset >= part.end

        def is_stalled(shard: int, parts: Sequence[PartitionRange]) -> bool:
            if steady is None or shard in steady or all(map(is_finished, parts)):
                return False
            return all(part.place in unmoved for part in parts)

        to_renew = {}
        for shard, parts in partitions_by_worker(plan, positions).items():
            if suspended or is_stalled(shard, parts):
                to_renew[shard] = [in_kafka(part) for part in parts]
        if to_renew:
            await renew_positions(admin, self._context.fence, run_name_of(job), to_renew)
            self._last_moves[job.key] = {}
        if suspended:
            return

        ended = {in_kafka(part): positions[part.place] for part in plan.partitions if is_finished(part)}
        if ended:
            await recommit_positions(admin, run_name_of(job), ended)

    def forget(self, key: Key) -> None:
        """Drop the state of a replay that was deleted, or whose workers start again."""
        self._last_moves.pop(key, None)

    def _find_unmoved(self, job: ReplayJob, positions: Mapping[Place, CommittedPosition]) -> set[Place]:
        """Partitions whose positions haven't moved for hours."""
        now = self._context.clock()
        key = job.key
        moved_at = now
        if key not in self._last_moves and now - job.created >= _UNMOVED_FOR:
            moved_at -= _UNMOVED_FOR - _UNMOVED_AT_FIRST
        before = self._last_moves.get(key, {})
        moves = {place: (at.offset, moved_at) for place, at in positions.items()}
        moves |= {place: known for place, known in before.items() if place in moves and moves[place][0] == known[0]}
        self._last_moves[key] = moves
        return {place for place, (_, since) in moves.items() if now - since >= _UNMOVED_FOR}
